# Generated from bootstrap/src/database. Regenerate: REGENERATE=1 cargo test -p bootstrap
name: mongodb
title: MongoDB
family: mongodb
kind: MongoDBCluster
plural: mongodbclusters
image: mongo
versions:
  default: "8.0.23"
  pattern: ^(7\.0|8\.[0-9])\.[0-9]{1,3}$
  description: a release of 7.0 or 8, such as 8.0.23
user: 999
group: 999
readOnlyRoot: true
grace: 60
dataDir: /var/lib/mongodb
tlsDir: /etc/pilot/tls
backsUpItself: false
clientPort:
  name: mongodb
  number: 27017
peerPort:
  name: mongodb
  number: 27017
reservedSettings:
- net.bindIp
- net.bindIpAll
- net.ipv6
- net.port
- net.ssl.*
- net.tls.CAFile
- net.tls.allowInvalid*
- net.tls.certificate*
- net.tls.cluster*
- net.tls.mode
- net.tls.tlsOnNormalPorts
- net.unixDomainSocket.*
- processManagement.fork
- processManagement.pidFilePath
- replication.replSet
- replication.replSetName
- security.authorization
- security.clusterAuthMode
- security.keyFile
- security.transitionToAuth
- setParameter.clusterAuthMode
- setParameter.enableLocalhostAuthBypass
- setParameter.recoverFromOplogAsStandalone
- setParameter.sslMode
- setParameter.takeUnstableCheckpointOnShutdown
- setParameter.tlsMode
- sharding.*
- storage.dbPath
- storage.engine
- systemLog.destination
- systemLog.logAppend
- systemLog.logRotate
- systemLog.path
roles: []
poolNoun: pool
poolsField: pools
poolsGuide: docs/databases/mongodb/index.md
hasPrimary: true
rendering:
  tagPrefix: ""
  metricsPort: null
  bindingListsMembers: false
  clusterParameter: replicaSet
  archivesLog: true
security:
  memory: 1Gi
  hasUsers: true
  hasExtensions: false
  hasInternodeTls: false
  hasKeyFile: true
rules:
  foreignImages: .*mongodb-(agent|atlas|enterprise-database).*
  tags: 7|7\.0(\..*)?|8(\..*)?
  clusterNameSetting: replication.replSetName
  stockClusterName: ""
  ignoredSettings:
  - - >-
      storage\.dbPath|systemLog\.(destination|path|logAppend|logRotate)|processManagement\.(fork|pidFilePath)
    - .*
  - - storage\.engine
    - wiredTiger
  - - net\.port
    - "27017"
  - - net\.bindIp
    - 0\.0\.0\.0
  - - net\.bindIpAll
    - "true"
  invalidSettings: "[^.]*"
  fixedHeap: false
  requests:
  - names: MONGO(DB)?_(\w+_)?(TLS|SSL)(_\w+)?
    unless: (?i)|0|no|false|disabled
    needs: tls.client
  - names: MONGO(DB)?_(\w+_)?(PASS|PASSWORDS?|KEY|KEYFILE|INITDB_ROOT_USERNAME)(_FILE)?
    unless: ""
    needs: authentication
  - names: (MONGO(DB)?_)?AUTH(_ENABLED)?
    unless: (?i)|0|no|false|disabled
    needs: authentication
  - names: ALLOW_EMPTY_PASSWORD
    unless: (?i)yes|true|1
    needs: authentication
  - names: >-
      security\.(authorization|keyFile|clusterAuthMode|transitionToAuth|clusterIpSource\w+|(ldap|sasl)\..*)
    unless: (?i)|0|no|false|disabled
    needs: authentication
  - names: setParameter\.(authenticationMechanisms|clusterAuthMode)
    unless: ""
    needs: authentication
  - names: net\.(tls|ssl)(\..*)?|setParameter\.(tls|ssl)Mode
    unless: disabled
    needs: tls.client
  securityRemedy: >-
    set `authentication` for passwords and `tls` for encryption. Both can be set
    only when the cluster is created
  harmful:
  - names: setParameter\.authenticationMechanisms
    unless: (.*,)?SCRAM-SHA-256(,.*)?
    rule: include SCRAM-SHA-256, with which the pilots log in
    remedy: add it to the list
  - names: storage\.journal\.enabled
    unless: ""
    rule: >-
      be omitted, because MongoDB 7.0 and later always have a journal and reject this
      setting
    remedy: remove it
  cautions:
    unlisted: setParameter\.featureFlag.*
    risky:
    - names: auditLog\.destination
      unless: ""
      rule: >-
        be omitted, because the official image has no audit log, and does not start
        with it
      remedy: remove auditLog, unless your image has it
    directories: >-
      setParameter\.(diagnosticDataCollectionDirectoryPath|trafficRecordingDirectory|backtraceLogFile)
    sizes:
    - names: storage\.wiredTiger\.engineConfig\.cacheSizeGB
      unit: 1073741824
      of: memory
      percent: 80
    - names: replication\.oplogSizeMB
      unit: 1048576
      of: volume
      percent: 50
    reservedUsers: ""
    hasOneOwner: false
    connections: null
    needsImageUser: false
  writtenPaths: null
  jvmVariable: ""
  backupPlugins: []
lackingFacts: [heap.usedPercent, requests.hotspotPercent, requests.queued, requests.rejectedPerSecond, reads.tombstones, log.syncMillis, log.unreadGiB, hints.files, data.shards]
unsharedLoad: []
mostMembers: 50
isDefault: false
