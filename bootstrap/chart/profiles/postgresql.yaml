# Generated from bootstrap/src/database. Regenerate: REGENERATE=1 cargo test -p bootstrap
name: postgresql
title: PostgreSQL
family: postgresql
kind: PostgreSQLCluster
plural: postgresqlclusters
image: postgres
versions:
  default: "18.6"
  pattern: ^(15\.(1[3-9]|[2-9][0-9])|16\.(9|[1-9][0-9])|(17|18)\.[0-9]{1,2})$
  description: a release of 15 (from 15.13), 16 (from 16.9), 17 or 18, such as 18.6
user: 999
group: 999
readOnlyRoot: true
grace: 120
dataDir: /var/lib/pgdata
tlsDir: /etc/pilot/tls
backsUpItself: false
clientPort:
  name: postgresql
  number: 5432
peerPort:
  name: postgresql
  number: 5432
reservedSettings:
- allow_alter_system
- archive_cleanup_command
- archive_command
- archive_library
- archive_mode
- archive_timeout
- config_file
- data_directory
- data_sync_retry
- external_pid_file
- fsync
- full_page_writes
- hba_file
- hot_standby
- hot_standby_feedback
- ident_file
- idle_replication_slot_timeout
- include
- include_dir
- include_if_exists
- listen_addresses
- logging_collector
- port
- primary_conninfo
- primary_slot_name
- recovery_end_command
- recovery_min_apply_delay
- recovery_target*
- restart_after_crash
- restore_command
- ssl
- ssl_ca_file
- ssl_cert_file
- ssl_key_file
- ssl_passphrase_command*
- sync_replication_slots
- synchronized_standby_slots
- synchronous_standby_names
- unix_socket_*
- wal_level
- wal_log_hints
- wal_receiver_create_temp_slot
- wal_receiver_status_interval
- wal_recycle
- wal_retrieve_retry_interval
roles: []
poolNoun: pool
poolsField: pools
poolsGuide: docs/databases/postgresql/index.md
hasPrimary: true
rendering:
  tagPrefix: ""
  metricsPort: null
  bindingListsMembers: false
  archivesLog: true
  bindingHasUri: true
  membersUri: target_session_attrs=read-write&connect_timeout=2
  hasOwnPodParts: true
  hasOwnFileFormat: true
  socketDir: /var/run/postgresql
security:
  memory: 1Gi
  hasUsers: true
  hasExtensions: true
  hasInternodeTls: false
  hasKeyFile: false
rules:
  foreignImages: >-
    .*(bitnami|cloudnative-pg|crunchy|enterprisedb|kartoza|percona|rhel[0-9]+/|sclorg/|spilo|timescaledb-ha).*
  tags: 15(\.(1[3-9]|[2-9][0-9]))?|16(\.(9|[1-9][0-9]))?|1[78](\..*)?
  clusterNameSetting: ""
  stockClusterName: ""
  ignoredSettings:
  - - (?i)data_directory|external_pid_file|unix_socket_.*|logging_collector
    - .*
  - - >-
      (?i)wal_level|wal_log_hints|hot_standby(_feedback)?|sync_replication_slots|archive_timeout
    - .*
  - - (?i)fsync|full_page_writes|restart_after_crash|allow_alter_system
    - .*
  - - (?i)wal_receiver_status_interval|wal_recycle|wal_retrieve_retry_interval
    - .*
  - - (?i)listen_addresses
    - \*|(0\.0\.0\.0|::)(, *(0\.0\.0\.0|::))?
  - - (?i)port
    - "5432"
  - - (?i)archive_mode|data_sync_retry|ssl
    - (?i)0|off|no|false
  - - (?i)recovery_target_timeline
    - latest
  invalidSettings: "[^.]+"
  fixedHeap: false
  requests:
  - names: ssl|ssl_(ca|cert|crl|key)_file|ssl_crl_dir
    unless: (?i)|0|off|no?|f(alse)?|disabled?
    needs: tls.client
  - names: POSTGRES(QL)?_(\w+_)?(TLS|SSL)(_\w+)?
    unless: (?i)|0|off|no?|f(alse)?|disabled?
    needs: tls.client
  securityRemedy: "remove `secure: false`, or set `tls`"
  harmful:
  - names: >-
      checkpoint_segments|db_user_namespace|force_parallel_mode|old_snapshot_threshold|promote_trigger_file|stats_temp_directory|vacuum_defer_cleanup_age|wal_keep_segments
    unless: ""
    rule: >-
      be omitted, because it is obsolete, and PostgreSQL 17 and later do not start
      with it
    remedy: remove it
  - names: max_wal_senders|max_replication_slots
    unless: "[1-9][0-9]+"
    rule: be at least 10, because standbys, clones and the archive each need their own
    remedy: remove it
  - names: max_slot_wal_keep_size
    unless: "[1-9].*"
    rule: be above 0, because slots must keep some WAL, and must not fill the volume
    remedy: remove it for a share of the volume
  - names: password_encryption
    unless: (?i)scram-sha-256
    rule: be scram-sha-256, because clients authenticate with SCRAM
    remedy: remove it
  - names: default_transaction_read_only
    unless: (?i)|0|off|no?|f(alse)?|disabled?
    rule: be off, because clients with several hosts would find no primary
    remedy: set it for single roles with ALTER ROLE
  - names: POSTGRES_HOST_AUTH_METHOD
    unless: "|scram-sha-256|md5|password"
    rule: require a password, because passwords are always on
    remedy: >-
      give your clients passwords, and remove it. On a running server, also replace
      `trust` in pg_hba.conf
  - names: POSTGRES_INITDB_WALDIR
    unless: ""
    rule: be omitted, because a member's WAL must be in its data directory
    remedy: >-
      remove it for a new cluster. If the server has data, load a dump into a new
      cluster
  - names: PGPORT
    unless: "|5432"
    rule: be 5432, which is the port of every member
    remedy: remove it together with any other targetPort in your Services
  cautions:
    unlisted: .*
    risky:
    - names: io_method
      unless: (?i)worker|sync
      rule: >-
        not be io_uring, which the seccomp profile RuntimeDefault of current container
        runtimes blocks, so that the server does not start
      remedy: remove it, unless your pods' profile allows io_uring
    directories: ""
    sizes:
    - names: shared_buffers|wal_buffers
      unit: 8192
      of: memory
      percent: 75
    - names: (maintenance_|autovacuum_|logical_decoding_)?work_mem
      unit: 1024
      of: memory
      percent: 50
    - names: (max|min)_wal_size|(max_slot_)?wal_keep_size
      unit: 1048576
      of: volume
      percent: 50
    reservedUsers: postgres|public|none|template[01]|pilotmesh_supervisor|pg_.*|/.*
    hasOneOwner: true
    connections:
      setting: max_connections
      default: 100
      reserved: 10
    needsImageUser: false
  writtenPaths: null
  jvmVariable: ""
  backupPlugins: []
lackingFacts: [heap.usedPercent, requests.hotspotPercent, requests.queued, requests.rejectedPerSecond, reads.latencyMillis, writes.latencyMillis, reads.tombstones, log.syncMillis, hints.files, data.shards]
unsharedLoad: []
mostMembers: 9
isDefault: false
