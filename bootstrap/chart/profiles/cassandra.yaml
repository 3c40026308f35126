# Generated from bootstrap/src/database. Regenerate: REGENERATE=1 cargo test -p bootstrap
name: cassandra
title: Cassandra
family: cassandra
kind: CassandraCluster
plural: cassandraclusters
image: cassandra
versions:
  default: "5.0"
  pattern: ^(4\.1|5\.0)(\.[0-9]{1,5})?$
  description: 4.1, 5.0, or a patch release such as 5.0.9
user: 999
group: 999
readOnlyRoot: true
grace: 300
dataDir: /var/lib/cassandra
tlsDir: null
backsUpItself: false
clientPort:
  name: cql
  number: 9042
peerPort:
  name: intra
  number: 7000
reservedSettings:
- auto_bootstrap
- broadcast_address
- broadcast_rpc_address
- cdc_raw_directory
- cluster_name
- commitlog_directory
- data_file_directories
- endpoint_snitch
- hints_directory
- initial_token
- listen_address
- listen_interface
- local_system_data_file_directory
- native_transport_port
- rpc_address
- rpc_interface
- saved_caches_directory
- seed_provider
- start_native_transport
- storage_port
roles: []
poolNoun: rack
poolsField: racks
poolsGuide: docs/databases/cassandra/racks.md
security:
  memory: 2Gi
  hasUsers: false
  declarations:
    fields:
    - users
    - keyspaces
    userNames: null
    databaseNames:
      pattern: ^[A-Za-z0-9_]{1,48}$
      rule: be up to 48 letters, digits and underscores
    defaultDatacenter: datacenter1
  hasExtensions: false
  hasInternodeTls: true
  hasKeyFile: false
rules:
  foreignImages: .*(bitnami|google[-_](samples|containers)/|dse-server|scylladb/).*
  tags: 4|5|(4\.1|5\.0)(\..*)?
  clusterNameSetting: cluster_name
  stockClusterName: Test Cluster
  ignoredSettings:
  - - >-
      (listen|rpc|broadcast|broadcast_rpc)_address|(listen|rpc)_interface|seed_provider
    - .*
  - - >-
      data_file_directories|(cdc_raw|commitlog|hints|local_system_data_file|saved_caches)_directory
    - .*
  - - auto_bootstrap|start_native_transport
    - "true"
  - - endpoint_snitch
    - (.*\.)?(Simple|GossipingPropertyFile)Snitch
  - - initial_token
    - ""
  - - native_transport_port
    - "9042"
  - - storage_port
    - "7000"
  invalidSettings: .*
  fixedHeap: false
  requests:
  - names: CASSANDRA_((ADMIN|SUPERUSER)_)?PASSWORD(_FILE)?
    unless: ""
    needs: authentication
  - names: >-
      (?i)cassandra[._](settings[._]|cfg_yaml_)?(authenticator|authorizer)([._]+class_name)?
    unless: "|.*AllowAll.*"
    needs: authentication
  - names: >-
      CASSANDRA_(PASSWORD_SEEDER|ENABLE_AUTH(ENTICATION)?|AUTH(ENTICATION)?(_ENABLED)?)
    unless: (?i)|false|no|none|0
    needs: authentication
  - names: >-
      (?i)cassandra[._](settings[._]|cfg_yaml_)?(client_encryption(_options[._]+enabled)?|enable_(ssl|tls)|(ssl|tls)_enabled)
    unless: (?i)|false|no|none|0
    needs: tls.client
  - names: >-
      (?i)cassandra[._](settings[._]|cfg_yaml_)?(server_encryption_options[._]+)?internode_encryption
    unless: (?i)|false|no|none|0
    needs: tls.internode
  securityRemedy: set `authentication` for passwords and `tls` for encryption, and then remove it
  harmful:
  - names: cassandra\.config
    unless: ""
    rule: >-
      not replace the configuration file in which the pilot sets addresses, passwords
      and TLS
    remedy: remove the option, and put the file's content in `settings`
  cautions:
    unlisted: .*
    risky: []
    directories: >-
      audit_logging_options\.audit_logs_dir|full_query_logging_options\.log_dir|heap_dump_path
    sizes: []
    reservedUsers: ""
    hasOneOwner: false
    connections: null
    needsImageUser: false
  writtenPaths: null
  jvmVariable: JVM_OPTS
  backupPlugins: []
lackingFacts: [heap.usedPercent, connections.usedPercent, requests.hotspotPercent, requests.rejectedPerSecond, locks.waiting, locks.longestWaitSeconds, transactions.oldestSeconds, lag.behind, lag.millis, log.syncMillis, log.unreadGiB, data.shards]
unsharedLoad: []
mostMembers: 4294967295
isDefault: true
