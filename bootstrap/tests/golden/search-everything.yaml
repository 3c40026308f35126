# Every field but `pools`, none with its default. Marked lines can be removed one at a time.
apiVersion: pilotmesh.io/v1alpha1
kind: ElasticsearchCluster
metadata:
  name: orders
  namespace: shop # may be left out
spec:
  secure: false
  members: 5
  followMembers: false # may be left out
  version: "9.2.4" # may be left out
  image: registry.example/elasticsearch:tuned # may be left out
  imagePullPolicy: Always # may be left out
  imagePullSecrets: [registry, other] # may be left out
  pilot:
    image: registry.example/pilot:0.5.0
    resources: { requests: { cpu: 10m, memory: 48Mi }, limits: { cpu: 1, memory: 96Mi } } # may be left out
    sidecar: plain # may be left out
  storage:
    size: 1.5Ti
    class: fast # may be left out
  resources:
    requests: { cpu: 2, memory: 16Gi } # may be left out
    limits: { cpu: 4, memory: 16Gi }
  heap: 6G # may be left out
  jvmOptions: [-XX:+AlwaysPreTouch] # may be left out
  settings: { action.auto_create_index: false, thread_pool: { write: { queue_size: 2000 } } } # may be left out
  clusterSettings: { indices.recovery.max_bytes_per_sec: 80mb } # may be left out
  plugins: [analysis-icu, "https://plugins.example/a.zip?x=1&y=2"] # may be left out
  keystore: [orders-s3, orders.mail] # may be left out
  authentication: { secret: orders-pilot-user, superuser: orders-admin }
  tls:
    internode: { secret: orders-members-tls }
    client: { secret: orders-tls } # may be left out
  grace: 30m # may be left out
  spread: { nodes: preferred, zones: off } # may be left out
  policy: { scale: { bounds: { min: 3, max: 9 } }, rollout: { settle: 1m } } # may be left out
  keys: { secret: orders-keys } # may be left out
  network: { clients: labelled } # may be left out
  pod:
    nodeSelector: { disk: ssd } # may be left out
    tolerations: [{ key: dedicated, operator: Equal, value: db, effect: NoSchedule }] # may be left out
    priorityClass: database # may be left out
