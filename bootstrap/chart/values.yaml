# These values are the `spec` of a CassandraCluster, or with `database` that of an OpenSearchCluster,
# ElasticsearchCluster, EtcdCluster, MongoDBCluster, MySQLCluster or PostgreSQLCluster. The comments here describe
# Cassandra. The pages in docs/reference list every field of each resource with its limits and default. Unknown fields are
# rejected.
#
# pilot.image is required. Without `secure`, so are storage.size and resources.limits.memory.

# Generates the passwords and certificates that `authentication` and `tls` do not name (docs/tasks/secure.md).
# secure: true
# certificates: { lifetime: 30d, names: [orders.example.com] }

# The number of members. Without `followMembers`, it is used only when the StatefulSet is created, and you scale with
# `kubectl scale` or an autoscaler.
members: 3
# The same under its Kubernetes name. It takes precedence.
# replicas: 3

# Whether all members are stopped. They keep their data.
# stopped: true

# The pilot image. None is published: docs/start/cli-and-image.md explains how to build it.
pilot: {}
  # image: registry.example/pilot:0.5.0
  # resources:
  #   requests: { cpu: 20m, memory: 32Mi }
  #   limits: { memory: 128Mi }
  # sidecar: plain          # before Kubernetes 1.33

# Each member's PVC. Only its size can change (docs/tasks/expand-volumes.md).
storage: {}
  # size: 100Gi
  # class: fast

# A second PVC for the commit log. Choose it at creation.
# commitLog: { size: 16Gi, class: fast }

# The Cassandra container's resources. The heap size is derived from limits.memory.
resources: {}
  # requests: { cpu: 2, memory: 8Gi }
  # limits: { memory: 8Gi }

# The Cassandra version, 4.1 or 5.0.
# version: "5.0"
# The Cassandra image. Default: cassandra:VERSION.
# image: cassandra:5.0
# imagePullPolicy: IfNotPresent
# imagePullSecrets: [registry]

# The Java heap size. Default: half the memory limit, up to 31 GiB.
# heap: 2G
# jvmOptions: [-Dcassandra.available_processors=4]

# Your own cassandra.yaml settings, merged over the image's file and the pilot's defaults.
# settings:
#   concurrent_reads: 32
# Whether unknown and malformed settings are rejected.
# checkSettings: false

# Password authentication. Create two Secrets with `username` and `password`, one for the pilots' role and one for your
# superuser. The pilots create both roles (docs/databases/cassandra/security.md).
# authentication:
#   secret: orders-pilot-role
#   superuser: orders-superuser

# TLS, from Secrets with `tls.crt`, `tls.key` and `ca.crt`, as cert-manager writes them. On a running cluster, enable
# `internode` in three steps (docs/databases/cassandra/security.md).
# tls:
#   client:
#     secret: orders-tls
#     requireClientCertificate: true
#   internode:
#     secret: orders-tls

# Choose these at creation. Members with data keep their datacenter and rack, and do not start under another cluster name.
# clusterName: Shop
# dataCenter: datacenter1
# rack: rack1

# Alternatively, one StatefulSet per rack, with the members spread evenly (docs/databases/cassandra/racks.md). Requires `document:
# true`.
# racks:
#   - { name: a, zone: eu-west-1a }
#   - { name: b, zone: eu-west-1b }
#   - { name: c, zone: eu-west-1c }

# Makes the cluster one datacenter of a larger ring. With `seeds`, a new cluster joins that ring, and its pods are not ready
# until the rebuild has finished, so install it without --wait. A change restarts no member.
# ring:
#   clusterName: Shop               # exactly as in the ring
#   seeds: [seeds.dc1.example]
#   datacenters: [dc1]              # the other datacenters
#   peerCidrs: [10.8.0.0/16]        # their addresses, for the NetworkPolicy
#   excludedKeyspaces: [scratch]    # deliberately not replicated here
#   seedTls: false                  # whether the seeds' CQL port uses TLS; by default as this cluster's

# For OpenSearch and Elasticsearch only (docs/databases/search/configure.md). Pools replace `members`, and require `document: true`.
# pools:
#   - { name: managers, members: 3, roles: [cluster_manager], resources: { limits: { memory: 2Gi } } }
#   - { name: data, members: 5, roles: [data, ingest], heap: 3G, nodeSelector: { disk: ssd }, settings: { node.attr.tier: hot } }
# clusterSettings: { indices.recovery.max_bytes_per_sec: 80mb }
# plugins: [repository-s3]
# keystore: [orders-s3-keys]

# The pods' termination grace period, from 60s to 24h, such as 300s, 10m or 1h.
# grace: 300s

# How strictly to spread members over nodes and zones (preferred, required or "off"). With `racks: zones`, each zone is
# a Cassandra rack. Choose that at creation (docs/databases/cassandra/racks.md).
# spread:
#   nodes: preferred
#   zones: preferred
#   racks: one

# What the pilots may do automatically, as the `spec` of a policy (docs/reference/policy.md). Changes apply without a
# restart. Validate a policy with `pilot policy check`.
# policy:
#   scale: { bounds: { min: 3, max: 12 } }

# The keys that encrypt and authenticate traffic between pilots. By default a Job creates the Secret NAME-mesh-keys if it
# is missing, and upgrades, rollbacks and uninstalls leave it alone.
# keys:
#   secret: orders-mesh-keys

# Which clients may connect (namespace, anybody or labelled). `labelled` admits pods with the label
# pilotmesh.io/client-of=NAME.
# network:
#   clients: namespace
#   stateNamespaces: [monitoring]     # who may read port 7300; by default any client

# Additions to the pods and Services (docs/tasks/customize.md).
# pod:
#   nodeSelector: { disk: ssd }
#   tolerations: [{ key: dedicated, operator: Equal, value: db, effect: NoSchedule }]
#   priorityClass: database
#   labels: { team: web }
#   platformIds: true       # on OpenShift
# env: [{ name: TZ, value: UTC }]
# envFrom: [{ configMapRef: { name: orders-env } }]
# podTemplate: { spec: { runtimeClassName: gvisor } }
# service: { type: LoadBalancer, annotations: {} }
# headlessService: { labels: {} }
# serviceAccount: { annotations: {} }
# volumeClaims: { labels: {}, annotations: {} }     # choose them at creation

# Adds the Secret NAME-binding, in the Service Binding format.
# binding: { credentialsSecret: orders-application }

# Where backups are stored. The policy sets their schedule and retention.
# backup:
#   destination: s3://backups/shop
#   credentialsSecret: orders-s3
#   kmsKey: alias/backups
#   storageClass: STANDARD_IA

# The backup from which a new cluster gets its data. It is in that destination, unless `source` names another.
# restoreFrom: { cluster: orders, time: latest }

# For every database but etcd. Each user gets a Secret for an application (docs/tasks/users.md).
# users: [{ name: shop, database: shop, access: owner }]

# Cassandra only (docs/databases/cassandra/keyspaces.md).
# keyspaces: [{ name: shop, replicationFactor: 3 }]

# OpenSearch and Elasticsearch only (docs/databases/search/configure.md).
# ingestPipelines: [{ name: shop, body: { processors: [{ lowercase: { field: email } }] } }]
# componentTemplates: [{ name: small, body: { template: { settings: { number_of_shards: 1 } } } }]
# indexTemplates: [{ name: shop, body: { index_patterns: [shop-*], composed_of: [small] } }]

# PostgreSQL, MySQL and MongoDB only.
# databases: [{ name: shop }]
# readService: { type: LoadBalancer }

# For the same three: import databases from another server (docs/tasks/import.md).
# follow: { server: { secret: old-orders, databases: [shop] } }
# Or be the standby of another cluster (docs/tasks/standby.md). This needs `backup`, and in place of `server`:
# `archive: { cluster: orders, destination: s3://east/shop, credentialsSecret: east-read-only }`

# PostgreSQL only. PgBouncer for those users (docs/databases/postgresql/configure.md).
# pooler: { image: registry.example/pgbouncer:1.24, disruptionBudget: true }

# PostgreSQL only. How long a silent primary is waited for (docs/databases/postgresql/failover.md).
# failoverTimeout: 4s

# PostgreSQL only. The lines of pg_hba.conf for clients (docs/databases/postgresql/security.md).
# hba: [host shop shop 10.0.0.0/8 scram-sha-256]

# PostgreSQL only. The image of the previous major version, during an upgrade (docs/databases/postgresql/operations.md).
# upgradeFrom: postgres:17.10

# The remaining values exist only in the chart.

# For the `condition` of a parent chart. This chart ignores it.
# enabled: true

# The database (cassandra, opensearch, elasticsearch, etcd, mongodb, mysql or postgresql). It cannot be changed after the
# installation.
# database: cassandra

# The StatefulSet's name, and the prefix of all other names. Default: the release name. Do not change it, because a
# different name is a different cluster.
# name: orders

# Whether to create a CassandraCluster resource (docs/tasks/install.md). It then holds the member count, and `kubectl
# get cassandraclusters,pilots` shows the status. Install the CRDs first with `pilot crd | kubectl apply -f -`.
document: false

# Whether every upgrade and rollback scales the cluster to `members` (docs/tasks/gitops.md). Recommended.
# followMembers: true

# How long Helm waits until the database serves with these values. It needs `followMembers`, and a longer --timeout.
# wait: 4m

# Whether the pilots may change the CPU and memory of running pods (docs/reference/resizing.md). Recommended, if you may grant it.
# resizeInPlace: true

# Labels for the pods of the pooler and the Jobs.
# helperLabels: { team: web }

# NetworkPolicies for outgoing traffic (docs/tasks/customize.md).
# egress: { apiServer: [10.0.0.1/32], rules: [{ ports: [{ port: 443 }] }] }

# PostgreSQL, MySQL and MongoDB only. Where an adopted server has its data. Take it from `pilot adopt --values`
# (docs/tasks/adopt.md).
# adopted: { selector: { app: orders }, serviceName: orders, domain: orders.shop.svc, claimTemplate: data, mountPath: /data, directory: db }

# Whether to create a NetworkPolicy.
networkPolicy: true

# Objects for the Prometheus Operator and Grafana (docs/tasks/monitor.md).
# monitoring: { podMonitor: true, alerts: true, dashboard: true, labels: { release: kube-prometheus-stack } }
