apiVersion: pilotmesh.io/v1
kind: CassandraCluster
metadata:
  name: Orders
spec:
  members: "3"
  memory: 8Gi
  image: "-bad image"
  imagePullPolicy: always
  storage:
    size: 10GB
    klass: fast
  resources:
    requests: { memory: 4Gi }
    limits: { memory: 2Gi }
  heap: 1.5G
  grace: 1500ms
  grace: 300s
  spread: { zones: sometimes }
  settings:
    storage_port: 7001
    client_encryption_options: { enabled: true }
    server_encryption_options: { internode_encryption: all, cipher_suites: [] }
  tls:
    client: { secret: a, optional: "yes" }
    internode: { secret: a, plainText: accept, encryption: all }
  policy:
    scale: { bounds: { min: 5, max: 3 } }
    backup: {}
    rollout: { setle: 3s }
  network: { clients: all }
