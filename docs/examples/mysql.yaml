# A cluster with generated passwords and certificates, and without backups.
apiVersion: pilotmesh.io/v1alpha1
kind: MySQLCluster
metadata:
  name: orders
  # The namespace is part of the members' host names.
  namespace: shop
spec:
  members: 3
  version: "8.4.10"
  pilot:
    image: registry.example/pilot:0.5.0
  storage:
    size: 50Gi
  resources:
    requests: { cpu: "1", memory: 4Gi }
    limits: { memory: 4Gi }
  settings:
    max_connections: 500
  policy:
    replace: { after: 10m }
    scale: { bounds: { min: 3, max: 9 } }
