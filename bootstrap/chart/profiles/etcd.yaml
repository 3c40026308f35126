# Generated from bootstrap/src/database. Regenerate: REGENERATE=1 cargo test -p bootstrap
name: etcd
title: etcd
family: etcd
kind: EtcdCluster
plural: etcdclusters
image: gcr.io/etcd-development/etcd
versions:
  default: "3.6.16"
  pattern: ^3\.[4-7]\.[0-9]{1,3}$
  description: a release from 3.4 to 3.7, such as 3.6.16
user: 65532
group: 65532
readOnlyRoot: true
grace: 60
dataDir: /var/lib/etcd
tlsDir: /etc/pilot/tls
backsUpItself: false
clientPort:
  name: client
  number: 2379
peerPort:
  name: peer
  number: 2380
reservedSettings:
- advertise-client-urls
- auto-tls
- ca-file
- cert-file
- client-cert-file
- client-key-file
- config-file
- data-dir
- discovery*
- enable-grpc-gateway
- experimental-peer-skip-client-san-verification
- force-new-cluster*
- initial-*
- key-file
- listen-*
- name
- peer-auto-tls
- peer-ca-file
- peer-cert-file
- peer-client-cert-auth
- peer-client-cert-file
- peer-client-key-file
- peer-key-file
- peer-skip-client-san-verification
- peer-trusted-ca-file
- proxy*
- strict-reconfig-check
- trusted-ca-file
- unsafe-no-fsync
- wal-dir
roles: []
poolNoun: pool
poolsField: pools
poolsGuide: docs/databases/etcd/index.md
rendering:
  tagPrefix: v
  metricsPort:
    name: metrics
    number: 2381
  bindingListsMembers: true
security:
  memory: 1Gi
  hasUsers: false
  hasExtensions: false
  hasInternodeTls: true
  hasKeyFile: false
rules:
  foreignImages: .*gardener.*
  tags: 3|3\.[4-7](\..*)?
  clusterNameSetting: initial-cluster-token
  stockClusterName: etcd-cluster
  ignoredSettings: []
  invalidSettings: ""
  fixedHeap: false
  requests:
  - names: ETCD_ROOT_PASSWORD(_FILE)?
    unless: ""
    needs: authentication
  - names: ALLOW_NONE_AUTHENTICATION
    unless: (?i)yes|true|1
    needs: authentication
  - names: >-
      (?i)(ETCD_(CFG_)?)?peer.(auto.tls|client.cert.auth|(client.)?(cert|key).file|(trusted.)?ca.file)
    unless: (?i)|0|f|false
    needs: tls.internode
  - names: >-
      (?i)(ETCD_(CFG_)?)?(auto.tls|client.cert.auth|(client.)?(cert|key).file|(trusted.)?ca.file)
    unless: (?i)|0|f|false
    needs: tls.client
  - names: ETCD_(LISTEN|INITIAL_ADVERTISE)_PEER_URLS
    unless: (http://[^,]*,?)*
    needs: tls.internode
  - names: ETCD_(LISTEN|ADVERTISE)_CLIENT_URLS
    unless: (http://[^,]*,?)*
    needs: tls.client
  securityRemedy: >-
    set `authentication` for passwords and `tls` for encryption. `tls.internode`
    can be set only when the cluster is created
  harmful:
  - names: enable-v2|ETCD_ENABLE_V2
    unless: (?i)|0|f|false
    rule: be false, because no backup or recovery has the keys of the v2 API
    remedy: move those keys and their clients to the v3 API first
  cautions:
    unlisted: experimental-.*
    risky: []
    directories: log-outputs
    sizes:
    - names: quota-backend-bytes
      unit: 1
      of: volume
      percent: 50
    reservedUsers: ""
    hasOneOwner: false
    connections: null
    needsImageUser: false
  writtenPaths: null
  jvmVariable: ""
  backupPlugins: []
lackingFacts: [heap.usedPercent, connections.open, connections.usedPercent, connections.shared, requests.hotspotPercent, requests.latencyMillis, requests.rejectedPerSecond, reads.latencyMillis, writes.latencyMillis, reads.tombstones, locks.waiting, locks.longestWaitSeconds, transactions.oldestSeconds, lag.millis, log.unreadGiB, hints.files, data.shards]
unsharedLoad: [cpu.usedPercent, cpu.cores, cpu.sharedPercent, cpu.throttledPercent, heap.usedPercent, connections.open, connections.usedPercent, connections.shared, requests.perSecond, requests.latencyMillis, requests.queued, requests.rejectedPerSecond, reads.perSecond, writes.perSecond, reads.latencyMillis, writes.latencyMillis, locks.waiting, locks.longestWaitSeconds]
mostMembers: 4294967295
isDefault: false
