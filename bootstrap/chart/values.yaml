# Only `database` and `pilot.image` are required. Most values are the `spec` of the database's cluster resource, such as
# PostgreSQLCluster: the pages in docs/reference list every field with its limits and default. Unknown values are rejected.

# postgresql, mysql, mongodb, etcd, cassandra, opensearch or elasticsearch. It cannot be changed after the installation.
# database: postgresql

# The number of members, by default 3. To scale, change it and deploy (docs/tasks/scale.md).
# members: 3
# The same under its Kubernetes name.
# replicas: 3
# With false, `members` applies only at the installation, and `kubectl scale` or an autoscaler owns the size.
# followMembers: true

# The passwords and certificates that `authentication` and `tls` do not name are generated (docs/tasks/secure.md). With
# false nothing is generated, and the database has only the passwords and TLS that those two name.
# secure: true
# certificates: { lifetime: 30d, names: [orders.example.com] }

# Whether all members are stopped. They keep their data.
# stopped: true

# The pilot image. None is published: docs/start/cli-and-image.md explains how to build it.
pilot: {}
  # image: registry.example/pilot:0.5.0
  # resources:
  #   requests: { cpu: 20m, memory: 32Mi }
  #   limits: { memory: 128Mi }
  # sidecar: plain          # before Kubernetes 1.33

# Each member's PVC, by default of 10Gi. Only its size can change (docs/tasks/expand-volumes.md).
storage: {}
  # size: 100Gi
  # class: fast

# Cassandra only. A second PVC for the commit log. Choose it at creation.
# commitLog: { size: 16Gi, class: fast }

# The database container's resources. Its heap or cache is sized from limits.memory. The defaults suit only a trial.
resources: {}
  # requests: { cpu: 2, memory: 8Gi }
  # limits: { memory: 8Gi }

# The database's version (docs/reference/compatibility.md). Set the newest patch: the default never moves, because that would restart your members.
# version: "18.7"
# The database's image. Default: the official one of that version.
# image: postgres:18.7
# imagePullPolicy: IfNotPresent
# imagePullSecrets: [registry]

# Cassandra, OpenSearch and Elasticsearch only. The Java heap size. Default: half the memory limit, up to 31 GiB.
# heap: 2G
# jvmOptions: [-Dcassandra.available_processors=4]

# The database's own settings, merged over the pilot's defaults.
# settings:
#   max_connections: 200
# Whether unknown and malformed settings are rejected.
# checkSettings: false

# Your own Secrets with `username` and `password`, in place of generated ones: one for the pilots' login, and one for your
# superuser. The pilots create both logins (docs/tasks/secure.md).
# authentication:
#   secret: orders-pilot-role
#   superuser: orders-superuser

# Your own Secrets with `tls.crt`, `tls.key` and `ca.crt`, as cert-manager writes them, in place of the generated certificate.
# Only etcd, Cassandra, OpenSearch and Elasticsearch have `internode`.
# tls:
#   client:
#     secret: orders-tls
#   internode:
#     secret: orders-tls

# The database's own name for the cluster. Choose it at creation: members do not start under another.
# clusterName: Shop

# Cassandra only. Choose these at creation: members with data keep their datacenter and rack.
# dataCenter: datacenter1
# rack: rack1

# Alternatively, one StatefulSet per rack, with the members spread evenly (docs/databases/cassandra/racks.md). Install the CRDs first.
# racks:
#   - { name: a, zone: eu-west-1a }
#   - { name: b, zone: eu-west-1b }
#   - { name: c, zone: eu-west-1c }

# Cassandra only. Makes the cluster one datacenter of a larger ring. With `seeds`, a new cluster joins that ring, and its pods are not ready
# until the rebuild has finished, so install it without --wait. A change restarts no member.
# ring:
#   clusterName: Shop               # exactly as in the ring
#   seeds: [seeds.dc1.example]
#   datacenters: [dc1]              # the other datacenters
#   peerCidrs: [10.8.0.0/16]        # their addresses, for the NetworkPolicy
#   excludedKeyspaces: [scratch]    # deliberately not replicated here
#   seedTls: false                  # whether the seeds' CQL port uses TLS; by default as this cluster's

# For OpenSearch and Elasticsearch only (docs/databases/search/configure.md). Pools replace `members`, and need the CRDs.
# pools:
#   - { name: managers, members: 3, roles: [cluster_manager], resources: { limits: { memory: 2Gi } } }
#   - { name: data, members: 5, roles: [data, ingest], heap: 3G, nodeSelector: { disk: ssd }, settings: { node.attr.tier: hot } }
# clusterSettings: { indices.recovery.max_bytes_per_sec: 80mb }
# plugins: [repository-s3]
# keystore: [orders-s3-keys]

# The pods' termination grace period, from 60s to 24h, such as 300s, 10m or 1h.
# grace: 300s

# How strictly to spread members over nodes and zones (required, preferred or "off"). By default each member needs a node
# of its own: on kind or minikube, set `nodes: preferred`. With Cassandra's `racks: zones`, each zone is a rack. Choose that
# at creation (docs/databases/cassandra/racks.md).
# spread:
#   nodes: required
#   zones: preferred
#   racks: one

# What the pilots may do automatically, as the `spec` of a policy (docs/reference/policy.md). Changes apply without a
# restart. `pilot policy check` and `pilot policy test` take this file.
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
#   stateNamespaces: [monitoring]     # other namespaces that may read port 7300; metrics are open on 7303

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

# Where backups are stored. The policy sets their schedule and retention. A destination needs `encryptionSecret`, `kmsKey`
# or `encryption: none` (docs/tasks/backup.md).
# backup:
#   destination: s3://backups/shop
#   credentialsSecret: orders-s3
#   encryptionSecret: orders-backup-keys
#   storageClass: STANDARD_IA

# The backup from which a new cluster gets its data. It is in that destination, unless `source` names another.
# restoreFrom: { cluster: orders }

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

# The StatefulSet's name, and the prefix of all other names. Default: the release name. Do not change it, because a
# different name is a different cluster.
# name: orders

# Whether to create the cluster resource (docs/tasks/install.md). It then holds the member count, and `kubectl
# get postgresqlclusters,pilots` shows the status. Install the CRDs first with `pilot crd | kubectl apply -f -`. Racks and
# pools imply it.
# document: true

# How long Helm waits until the database serves with these values. Helm's --timeout must be longer.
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
