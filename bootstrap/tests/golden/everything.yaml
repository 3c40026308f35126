# Every setting of a cluster document, none with its default. Lines marked so can be taken out one at a time.
apiVersion: pilotmesh.io/v1alpha1
kind: CassandraCluster
metadata:
  name: orders
  namespace: shop # may be left out
spec:
  secure: false
  members: 5
  followMembers: false # may be left out
  version: "5.0.9" # may be left out
  image: registry.example/cassandra:tuned # may be left out
  imagePullPolicy: Always # may be left out
  imagePullSecrets: [registry, other] # may be left out
  pilot:
    image: registry.example/pilot:0.5.0
    resources: { requests: { cpu: 10m, memory: 48Mi }, limits: { cpu: 1, memory: 96Mi } } # may be left out
  storage:
    size: 1.5Ti
    class: fast # may be left out
  resources:
    requests: { cpu: 2, memory: 16Gi } # may be left out
    limits: { cpu: 4, memory: 16Gi }
  heap: 6G # may be left out
  jvmOptions: [-Dcassandra.available_processors=4] # may be left out
  settings: { concurrent_reads: 64, num_tokens: 16 } # may be left out
  authentication: { secret: orders-pilot-role, superuser: orders-superuser } # may be left out
  tls:
    client: { secret: orders-tls, optional: true, requireClientCertificate: true } # may be left out
    internode: { secret: orders-members-tls, plainText: accepted } # may be left out
  dataCenter: eu-west # may be left out
  rack: r1 # may be left out
  grace: 10m # may be left out
  spread: { nodes: preferred, zones: off } # may be left out
  policy: { scale: { bounds: { min: 3, max: 9 } }, rollout: { settle: 1m } } # may be left out
  keys: { secret: orders-keys } # may be left out
  network: { clients: labelled } # may be left out
  pod:
    nodeSelector: { disk: ssd } # may be left out
    tolerations: [{ key: dedicated, operator: Equal, value: db, effect: NoSchedule }] # may be left out
    priorityClass: database # may be left out
