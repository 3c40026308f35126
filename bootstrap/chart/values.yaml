# The values of the chart: the `spec` of a cluster document, word for word. Every setting with its bounds and its default:
# docs/reference/cassandracluster.md. A name that is not known is refused. Four things have no default and must be given:
#
#   pilot.image, storage.size, resources.limits.memory, and members, which is 3 here.

# How many members there are when the cluster is founded. Read once, when the set is made; afterwards the size is what
# `kubectl scale` or an autoscaler says, and no upgrade or rollback of the release touches it.
members: 3

# The pilot's image. None is published: docs/kubernetes.md tells how to make it.
pilot: {}
  # image: registry.example/pilot:0.1.0
  # resources:
  #   requests: { cpu: 20m, memory: 32Mi }
  #   limits: { memory: 128Mi }
  # sidecar: plain          # before Kubernetes 1.33

# The volume of each member. Kubernetes changes none of it once the set is there.
storage: {}
  # size: 100Gi
  # class: fast

# What each database may use. The heap goes by limits.memory.
resources: {}
  # requests: { cpu: 2, memory: 8Gi }
  # limits: { memory: 8Gi }

# The version of Cassandra, in quotes.
# version: "5.0"
# The database's image. Default: cassandra: and the version.
# image: cassandra:5.0
# imagePullPolicy: IfNotPresent
# imagePullSecrets: [registry]

# Least and greatest size of the Java heap. Default: a half of the memory limit up to 1 GiB, or a quarter up to 8 GiB.
# heap: 2G
# jvmOptions: [-Dcassandra.available_processors=4]

# A cassandra.yaml of your own, merged over the pilot's.
# settings:
#   concurrent_reads: 32

# That clients are asked for a password: Secrets with `username` and `password`, one of the role by which pilots look at their
# databases, one of the superuser that people use. The pilots make both roles: docs/security.md tells more.
# authentication:
#   secret: orders-pilot-role
#   superuser: orders-superuser

# TLS: Secrets with `tls.crt`, `tls.key` and `ca.crt`, as cert-manager writes them. In a cluster that runs already, `internode`
# is switched on in three steps: docs/security.md tells them.
# tls:
#   client:
#     secret: orders-tls
#     requireClientCertificate: true
#   internode:
#     secret: orders-tls

# Members with data stay in theirs: choose both at the beginning.
# dataCenter: datacenter1
# rack: rack1

# Or a StatefulSet for each of these racks, among which the members are shared out (docs/racks.md). Needs `document: true`.
# racks:
#   - { name: a, zone: eu-west-1a }
#   - { name: b, zone: eu-west-1b }
#   - { name: c, zone: eu-west-1c }

# How long a pod may take to end, 60s to 24h, in hours, minutes and seconds: 1h, 10m, 300s.
# grace: 300s

# How members are spread: preferred, required, or "off". With `racks: zones` each zone is a rack to Cassandra, which keeps the
# copies of a row in racks of their own: choose it at the beginning (docs/install.md).
# spread:
#   nodes: preferred
#   zones: preferred
#   racks: one

# What pilots may do on their own: the `spec` of a policy, docs/reference/policy.md. Taken over without a restart.
# `pilot policy check` tells beforehand whether pilots will take it.
# policy:
#   scale: { bounds: { min: 3, max: 12 } }

# The keys that seal what pilots tell each other. Without this section the Secret NAME-mesh-keys is made where there is
# none, with one key, and never touched again: not by an upgrade, a rollback or the end of the release. Name a Secret of
# your own where the chart is rendered without a cluster at hand (`helm template`, some GitOps tools): there each
# rendering would make another key.
# keys:
#   secret: orders-mesh-keys

# Who may connect to the database: namespace, anybody, or labelled (pods with the label pilotmesh.io/client-of: NAME).
# network:
#   clients: namespace

# pod:
#   nodeSelector: { disk: ssd }
#   tolerations: [{ key: dedicated, operator: Equal, value: db, effect: NoSchedule }]
#   priorityClass: database

# What follows is the chart's own.

# The name of the set, and the beginning of all other names. Default: the release's name. Never change it: another name
# is another cluster.
# name: orders

# Whether the cluster also has a document in the Kubernetes API (docs/document.md): `kubectl get cassandraclusters,pilots` tells how it
# stands, and its size is set there. The kinds must be there before: `pilot crd | kubectl apply -f -`.
document: false

# Whether a NetworkPolicy is made.
networkPolicy: true
