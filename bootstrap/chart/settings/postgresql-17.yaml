# The settings of PostgreSQL 17, from `pg_settings`. types.yaml describes the format.
allow_alter_system: switch
allow_in_place_tablespaces: switch
allow_system_table_mods: switch
application_name: any
archive_cleanup_command: any
archive_command: any
archive_library: any
archive_mode: any static
archive_timeout: time-units
array_nulls: switch
authentication_timeout: time-units
autovacuum: switch
autovacuum_analyze_scale_factor: number
autovacuum_analyze_threshold: integer
autovacuum_freeze_max_age: integer static
autovacuum_max_workers: integer static
autovacuum_multixact_freeze_max_age: integer static
autovacuum_naptime: time-units
autovacuum_vacuum_cost_delay: time-units
autovacuum_vacuum_cost_limit: integer
autovacuum_vacuum_insert_scale_factor: number
autovacuum_vacuum_insert_threshold: integer
autovacuum_vacuum_scale_factor: number
autovacuum_vacuum_threshold: integer
autovacuum_work_mem: memory-units
backend_flush_after: memory-units
backslash_quote: enum=safe_encoding|on|off|true|false|yes|no|1|0
backtrace_functions: any
bgwriter_delay: time-units
bgwriter_flush_after: memory-units
bgwriter_lru_maxpages: integer
bgwriter_lru_multiplier: number
bonjour: switch static
bonjour_name: any static
bytea_output: enum=escape|hex
check_function_bodies: switch
checkpoint_completion_target: number
checkpoint_flush_after: memory-units
checkpoint_timeout: time-units
checkpoint_warning: time-units
client_connection_check_interval: time-units
client_encoding: any
client_min_messages: enum=debug5|debug4|debug3|debug2|debug1|log|notice|warning|error|debug|info|fatal|panic
cluster_name: any static
commit_delay: integer
commit_siblings: integer
commit_timestamp_buffers: memory-units static
compute_query_id: enum=auto|regress|on|off|true|false|yes|no|1|0
config_file: any static
constraint_exclusion: enum=partition|on|off|true|false|yes|no|1|0
cpu_index_tuple_cost: number
cpu_operator_cost: number
cpu_tuple_cost: number
createrole_self_grant: any
cursor_tuple_fraction: number
data_directory: any static
data_sync_retry: switch static
datestyle: any
deadlock_timeout: time-units
debug_discard_caches: integer
debug_io_direct: any static
debug_logical_replication_streaming: enum=buffered|immediate
debug_parallel_query: enum=off|on|regress|true|false|yes|no|1|0
debug_pretty_print: switch
debug_print_parse: switch
debug_print_plan: switch
debug_print_rewritten: switch
default_statistics_target: integer
default_table_access_method: any
default_tablespace: any
default_text_search_config: any
default_toast_compression: enum=pglz|lz4
default_transaction_deferrable: switch
default_transaction_isolation: any
default_transaction_read_only: switch
dynamic_library_path: any
dynamic_shared_memory_type: enum=posix|sysv|mmap static
effective_cache_size: memory-units
effective_io_concurrency: integer
enable_async_append: switch
enable_bitmapscan: switch
enable_gathermerge: switch
enable_group_by_reordering: switch
enable_hashagg: switch
enable_hashjoin: switch
enable_incremental_sort: switch
enable_indexonlyscan: switch
enable_indexscan: switch
enable_material: switch
enable_memoize: switch
enable_mergejoin: switch
enable_nestloop: switch
enable_parallel_append: switch
enable_parallel_hash: switch
enable_partition_pruning: switch
enable_partitionwise_aggregate: switch
enable_partitionwise_join: switch
enable_presorted_aggregate: switch
enable_seqscan: switch
enable_sort: switch
enable_tidscan: switch
escape_string_warning: switch
event_source: any static
event_triggers: switch
exit_on_error: switch
external_pid_file: any static
extra_float_digits: integer
file_extend_method: enum=posix_fallocate|write_zeros
from_collapse_limit: integer
fsync: switch
full_page_writes: switch
geqo: switch
geqo_effort: integer
geqo_generations: integer
geqo_pool_size: integer
geqo_seed: number
geqo_selection_bias: number
geqo_threshold: integer
gin_fuzzy_search_limit: integer
gin_pending_list_limit: memory-units
gss_accept_delegation: switch
hash_mem_multiplier: number
hba_file: any static
hot_standby: switch static
hot_standby_feedback: switch
huge_page_size: memory-units static
huge_pages: enum=off|on|try|true|false|yes|no|1|0 static
icu_validation_level: enum=disabled|debug5|debug4|debug3|debug2|debug1|log|notice|warning|error|debug|info
ident_file: any static
idle_in_transaction_session_timeout: time-units
idle_session_timeout: time-units
ignore_checksum_failure: switch
ignore_invalid_pages: switch static
ignore_system_indexes: switch
intervalstyle: enum=postgres|postgres_verbose|sql_standard|iso_8601
io_combine_limit: memory-units
jit: switch
jit_above_cost: number
jit_debugging_support: switch
jit_dump_bitcode: switch
jit_expressions: switch
jit_inline_above_cost: number
jit_optimize_above_cost: number
jit_profiling_support: switch
jit_provider: any static
jit_tuple_deforming: switch
join_collapse_limit: integer
krb_caseins_users: switch
krb_server_keyfile: any
lc_messages: any
lc_monetary: any
lc_numeric: any
lc_time: any
listen_addresses: any static
lo_compat_privileges: switch
local_preload_libraries: any
lock_timeout: time-units
log_autovacuum_min_duration: time-units
log_checkpoints: switch
log_connections: switch
log_destination: any
log_directory: any
log_disconnections: switch
log_duration: switch
log_error_verbosity: enum=terse|default|verbose
log_executor_stats: switch
log_file_mode: integer
log_filename: any
log_hostname: switch
log_line_prefix: any
log_lock_waits: switch
log_min_duration_sample: time-units
log_min_duration_statement: time-units
log_min_error_statement: enum=debug5|debug4|debug3|debug2|debug1|info|notice|warning|error|log|fatal|panic|debug
log_min_messages: enum=debug5|debug4|debug3|debug2|debug1|info|notice|warning|error|log|fatal|panic|debug
log_parameter_max_length: memory-units
log_parameter_max_length_on_error: memory-units
log_parser_stats: switch
log_planner_stats: switch
log_recovery_conflict_waits: switch
log_replication_commands: switch
log_rotation_age: time-units
log_rotation_size: memory-units
log_startup_progress_interval: time-units
log_statement: enum=none|ddl|mod|all
log_statement_sample_rate: number
log_statement_stats: switch
log_temp_files: memory-units
log_timezone: any
log_transaction_sample_rate: number
log_truncate_on_rotation: switch
logging_collector: switch static
logical_decoding_work_mem: memory-units
maintenance_io_concurrency: integer
maintenance_work_mem: memory-units
max_connections: integer static
max_files_per_process: integer static
max_locks_per_transaction: integer static
max_logical_replication_workers: integer static
max_notify_queue_pages: integer static
max_parallel_apply_workers_per_subscription: integer
max_parallel_maintenance_workers: integer
max_parallel_workers: integer
max_parallel_workers_per_gather: integer
max_pred_locks_per_page: integer
max_pred_locks_per_relation: integer
max_pred_locks_per_transaction: integer static
max_prepared_transactions: integer static
max_replication_slots: integer static
max_slot_wal_keep_size: memory-units
max_stack_depth: memory-units
max_standby_archive_delay: time-units
max_standby_streaming_delay: time-units
max_sync_workers_per_subscription: integer
max_wal_senders: integer static
max_wal_size: memory-units
max_worker_processes: integer static
min_dynamic_shared_memory: memory-units static
min_parallel_index_scan_size: memory-units
min_parallel_table_scan_size: memory-units
min_wal_size: memory-units
multixact_member_buffers: memory-units static
multixact_offset_buffers: memory-units static
notify_buffers: memory-units static
parallel_leader_participation: switch
parallel_setup_cost: number
parallel_tuple_cost: number
password_encryption: enum=md5|scram-sha-256
plan_cache_mode: enum=auto|force_generic_plan|force_custom_plan
port: integer static
post_auth_delay: time-units
pre_auth_delay: time-units
primary_conninfo: any
primary_slot_name: any
quote_all_identifiers: switch
random_page_cost: number
recovery_end_command: any
recovery_init_sync_method: enum=fsync|syncfs
recovery_min_apply_delay: time-units
recovery_prefetch: enum=off|on|try|true|false|yes|no|1|0
recovery_target: any static
recovery_target_action: enum=pause|promote|shutdown static
recovery_target_inclusive: switch static
recovery_target_lsn: any static
recovery_target_name: any static
recovery_target_time: any static
recovery_target_timeline: any static
recovery_target_xid: any static
recursive_worktable_factor: number
remove_temp_files_after_crash: switch
reserved_connections: integer static
restart_after_crash: switch
restore_command: any
restrict_nonsystem_relation_kind: any
row_security: switch
scram_iterations: integer
search_path: any
send_abort_for_crash: switch
send_abort_for_kill: switch
seq_page_cost: number
serializable_buffers: memory-units static
session_preload_libraries: any
session_replication_role: enum=origin|replica|local
shared_buffers: memory-units static
shared_memory_type: enum=sysv|mmap static
shared_preload_libraries: any static
ssl: switch
ssl_ca_file: any
ssl_cert_file: any
ssl_ciphers: any
ssl_crl_dir: any
ssl_crl_file: any
ssl_dh_params_file: any
ssl_ecdh_curve: any
ssl_key_file: any
ssl_max_protocol_version: any
ssl_min_protocol_version: any
ssl_passphrase_command: any
ssl_passphrase_command_supports_reload: switch
ssl_prefer_server_ciphers: switch
standard_conforming_strings: switch
statement_timeout: time-units
stats_fetch_consistency: enum=none|cache|snapshot
subtransaction_buffers: memory-units static
summarize_wal: switch
superuser_reserved_connections: integer static
sync_replication_slots: switch
synchronize_seqscans: switch
synchronized_standby_slots: any
synchronous_commit: enum=local|remote_write|remote_apply|on|off|true|false|yes|no|1|0
synchronous_standby_names: any
syslog_facility: enum=local0|local1|local2|local3|local4|local5|local6|local7
syslog_ident: any
syslog_sequence_numbers: switch
syslog_split_messages: switch
tcp_keepalives_count: integer
tcp_keepalives_idle: time-units
tcp_keepalives_interval: time-units
tcp_user_timeout: time-units
temp_buffers: memory-units
temp_file_limit: memory-units
temp_tablespaces: any
timezone: any
timezone_abbreviations: any
trace_connection_negotiation: switch static
trace_notify: switch
trace_sort: switch
track_activities: switch
track_activity_query_size: memory-units static
track_commit_timestamp: switch static
track_counts: switch
track_functions: enum=none|pl|all
track_io_timing: switch
track_wal_io_timing: switch
transaction_buffers: memory-units static
transaction_deferrable: switch
transaction_isolation: any
transaction_read_only: switch
transaction_timeout: time-units
transform_null_equals: switch
unix_socket_directories: any static
unix_socket_group: any static
unix_socket_permissions: integer static
update_process_title: switch
vacuum_buffer_usage_limit: memory-units
vacuum_cost_delay: time-units
vacuum_cost_limit: integer
vacuum_cost_page_dirty: integer
vacuum_cost_page_hit: integer
vacuum_cost_page_miss: integer
vacuum_failsafe_age: integer
vacuum_freeze_min_age: integer
vacuum_freeze_table_age: integer
vacuum_multixact_failsafe_age: integer
vacuum_multixact_freeze_min_age: integer
vacuum_multixact_freeze_table_age: integer
wal_buffers: memory-units static
wal_compression: enum=pglz|lz4|zstd|on|off|true|false|yes|no|1|0
wal_consistency_checking: any
wal_decode_buffer_size: memory-units static
wal_init_zero: switch
wal_keep_size: memory-units
wal_level: any static
wal_log_hints: switch static
wal_receiver_create_temp_slot: switch
wal_receiver_status_interval: time-units
wal_receiver_timeout: time-units
wal_recycle: switch
wal_retrieve_retry_interval: time-units
wal_sender_timeout: time-units
wal_skip_threshold: memory-units
wal_summary_keep_time: time-units
wal_sync_method: any
wal_writer_delay: time-units
wal_writer_flush_after: memory-units
work_mem: memory-units
xmlbinary: enum=base64|hex
xmloption: enum=content|document
zero_damaged_pages: switch
