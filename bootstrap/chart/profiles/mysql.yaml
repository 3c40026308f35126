# Generated from bootstrap/src/database. Regenerate: REGENERATE=1 cargo test -p bootstrap
name: mysql
title: MySQL
family: mysql
kind: MySQLCluster
plural: mysqlclusters
image: mysql
versions:
  default: "8.4.10"
  pattern: ^(8\.4|9\.[0-9])(\.[0-9]{1,3}){1,2}$
  description: a release of 8.4 or 9, such as 8.4.10
user: 999
group: 999
readOnlyRoot: true
grace: 120
dataDir: /var/lib/mysql
tlsDir: /etc/pilot/tls
backsUpItself: false
clientPort:
  name: mysql
  number: 3306
peerPort:
  name: mysql
  number: 3306
reservedSettings:
- admin_address
- admin_port
- admin_ssl*
- auto_generate_certs
- basedir
- bind_address
- binlog_do_db
- binlog_encryption
- binlog_expire_logs_auto_purge
- binlog_format
- binlog_ignore_db
- chroot
- clone
- clone_ssl_*
- clone_valid_donor_list
- daemonize
- datadir
- defaults_*
- enforce_gtid_consistency
- grant_tables
- group_replication
- group_replication_advertise_recovery_endpoints
- group_replication_autorejoin_tries
- group_replication_bootstrap_group
- group_replication_clone_threshold
- group_replication_communication_stack
- group_replication_enforce_update_everywhere_checks
- group_replication_exit_state_action
- group_replication_force_members
- group_replication_group_name
- group_replication_group_seeds
- group_replication_gtid_assignment_block_size
- group_replication_ip_allowlist
- group_replication_local_address
- group_replication_recovery_get_public_key
- group_replication_recovery_public_key_path
- group_replication_recovery_ssl_*
- group_replication_recovery_use_ssl
- group_replication_single_primary_mode
- group_replication_ssl_mode
- group_replication_start_on_boot
- group_replication_tls_source
- group_replication_view_change_uuid
- gtid_mode
- init_file
- initialize*
- innodb_data_home_dir
- innodb_directories
- innodb_doublewrite_dir
- innodb_flush_log_at_trx_commit
- innodb_log_group_home_dir
- innodb_read_only
- innodb_undo_directory
- log_bin
- log_bin_index
- log_error
- log_replica_updates
- log_slave_updates
- networking
- no_defaults
- offline_mode
- performance_schema
- persisted_globals_load
- pid_file
- plugin_load
- port
- read_only
- relay_log
- relay_log_index
- replica_preserve_commit_order
- replica_skip_errors
- replica_start
- replicate_*
- report_host
- report_port
- require_secure_transport
- server_id
- slave_preserve_commit_order
- slave_skip_errors
- slave_start
- socket
- ssl
- ssl_ca
- ssl_capath
- ssl_cert
- ssl_key
- super_read_only
- sync_binlog
- user
roles: []
poolNoun: pool
poolsField: pools
poolsGuide: docs/databases/mysql/index.md
hasPrimary: true
rendering:
  tagPrefix: ""
  metricsPort: null
  bindingListsMembers: false
  archivesLog: true
  bindingHasUri: true
  hasOwnFileFormat: true
  joinedSettings: >-
    (loose_)?(sql_mode|log_output|optimizer_(switch|trace|trace_features)|myisam_recover_options|(admin_|group_replication_recovery_)?tls_version|disabled_storage_engines|(protocol|group_replication_recovery)_compression_algorithms|authentication_policy|session_track_system_variables|log_error_suppression_list|innodb_monitor_enable|(replica|slave)_type_conversions)
  socketDir: /var/run/mysqld
security:
  memory: 2Gi
  hasUsers: true
  hasExtensions: false
  hasInternodeTls: false
  hasKeyFile: false
rules:
  foreignImages: >-
    .*(bitnami|mariadb|percona|sclorg/|rhel[0-9]+/|mysql-router|mysql-operator|mysql-cluster).*|(.*/)?mysql/mysql-server
  tags: 8|8\.4(\..*)?|9(\..*)?
  clusterNameSetting: ""
  stockClusterName: ""
  ignoredSettings:
  - - >-
      datadir|socket|pid.file|user|log.error|server.id|report.(host|port)|relay.log(.index)?
    - .*
  - - >-
      (skip.|disable.)?log.bin|log.bin.index|binlog.format|binlog.expire.logs.auto.purge
    - .*
  - - >-
      gtid.mode|enforce.gtid.consistency|log.(replica|slave).updates|(replica|slave).preserve.commit.order
    - .*
  - - >-
      sync.binlog|innodb.flush.log.at.trx.commit|(skip.)?performance.schema|skip.(replica|slave).start
    - .*
  - - basedir
    - /usr/?
  - - port
    - "3306"
  - - bind.address
    - "\\*|0\\.0\\.0\\.0|::"
  - - (super.)?read.only|require.secure.transport|skip.networking|binlog.encryption
    - (?i)0|off|false
  - - auto.generate.certs|persisted.globals.load
    - (?i)1|on|true
  invalidSettings: >-
    (binlog|character|collation|default|group_replication|innodb|log|max|performance_schema|relay|replica|slow|sql|table)_\w+|mysql_native_password
  fixedHeap: false
  requests:
  - names: (loose_|enable_)*(ssl_(ca|capath|cert|key|crl|crlpath)|require_secure_transport)
    unless: (?i)|0|off|no|false|disabled
    needs: tls.client
  - names: MYSQL_(\w+_)?(TLS|SSL|SECURE_TRANSPORT)(_\w+)?
    unless: (?i)|0|off|no|false|disabled
    needs: tls.client
  securityRemedy: "remove `secure: false`, or set `tls`"
  harmful:
  - names: default_authentication_plugin
    unless: ""
    rule: be omitted, because MySQL 8.4 and later do not start with it
    remedy: >-
      remove it. On 8.4, mysql_native_password=ON admits accounts that use the old
      plugin
  - names: >-
      query_cache_\w+|skip_character_set_client_handshake|abort_slave_event_count|avoid_temporal_upgrade|binlog_transaction_dependency_tracking|bootstrap|character_set_client_handshake|date_format|datetime_format|default_authentication_plugin|des_key_file|disable_partition_engine_check|disconnect_slave_event_count|expire_logs_days|ignore_builtin_innodb|ignore_db_dir|innodb|innodb_checksums|innodb_file_format|innodb_file_format_check|innodb_file_format_max|innodb_large_prefix|innodb_locks_unsafe_for_binlog|innodb_stats_sample_pages|innodb_support_xa|innodb_undo_logs|internal_tmp_disk_storage_engine|language|log_bin_use_v1_row_events|log_builtin_as_identified_by_password|log_syslog|log_syslog_facility|log_syslog_include_pid|log_syslog_tag|log_warnings|master_info_file|master_info_repository|max_tmp_tables|metadata_locks_cache_size|metadata_locks_hash_instances|multi_range_count|myisam_repair_threads|new|no_dd_upgrade|old|old_passwords|old_style_user_limits|partition|query_cache_limit|query_cache_min_res_unit|query_cache_size|query_cache_type|query_cache_wlock_invalidate|relay_log_info_file|relay_log_info_repository|secure_auth|show_compatibility_56|show_old_temporals|skip_host_cache|slave_rows_search_algorithms|ssl|sync_frm|temp_pool|time_format|transaction_write_set_extraction
    unless: ""
    rule: be omitted, because MySQL 8.4 and later do not start with it
    remedy: remove it
  - names: (loose_)?default_storage_engine
    unless: (?i)innodb
    rule: be InnoDB, the only engine that Group Replication supports
    remedy: remove it
  - names: (loose_)?sql_mode
    unless: (?i)(,| |[^p, ][^,]*|pi[^,]*)*
    rule: >-
      not have PAD_CHAR_TO_FULL_LENGTH, with which MySQL leaves each new primary
      read-only
    remedy: set that mode in the sessions that need it
  - names: (loose_)?tls_version
    unless: (?i).*TLSv1\.[23].*
    rule: include TLSv1.2 or TLSv1.3, because members always use TLS with each other
    remedy: remove it
  - names: (loose_)?group_replication_unreachable_majority_timeout
    unless: "[1-9][0-9]*"
    rule: be above 0, or a member without a majority blocks clients indefinitely
    remedy: remove it
  - names: (loose_)?innodb_force_recovery
    unless: "0"
    rule: be omitted, because a member in that mode cannot apply the group's transactions
    remedy: remove it once the data is repaired
  - names: (loose_)?(default_table_encryption|innodb_(redo|undo)_log_encrypt|keyring_\w+)
    unless: (?i)|0|off|no|false|disabled
    rule: be omitted, because a backup does not include the keyring
    remedy: use an encrypted StorageClass. Decrypt any existing tables before you remove it
  cautions:
    unlisted: (loose|skip|disable|enable|maximum)_.*|.*\..*
    risky: []
    directories: >-
      (loose_)?((innodb_|(replica|slave)_load_)?tmpdir|innodb_temp_tablespaces_dir|(slow_query|general)_log_file)
    sizes:
    - names: >-
        (loose_)?(innodb_(buffer_pool|log_buffer)_size|key_buffer_size|temptable_max_ram|group_replication_message_cache_size)
      unit: 1
      of: memory
      percent: 80
    - names: (loose_)?innodb_(redo_log_capacity|log_file_size)
      unit: 1
      of: volume
      percent: 50
    reservedUsers: root|(mysql\.|pilotmesh_(replication|private|local)).*
    hasOneOwner: false
    connections: null
    needsImageUser: false
  writtenPaths: null
  jvmVariable: ""
  backupPlugins: []
lackingFacts: [heap.usedPercent, requests.hotspotPercent, requests.queued, requests.rejectedPerSecond, reads.latencyMillis, writes.latencyMillis, reads.tombstones, log.syncMillis, log.unreadGiB, hints.files, data.shards]
unsharedLoad: []
mostMembers: 9
isDefault: false
