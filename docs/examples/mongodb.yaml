# A cluster with generated passwords and certificates, and without backups.
apiVersion: pilotmesh.io/v1alpha1
kind: MongoDBCluster
metadata:
  name: orders
  # The namespace is part of the members' host names.
  namespace: shop
spec:
  members: 3
  followMembers: true
  version: "8.0.23"
  pilot:
    image: registry.example/pilot:0.5.0
  storage:
    size: 50Gi
  resources:
    requests: { cpu: "1", memory: 4Gi }
    limits: { memory: 4Gi }
  settings:
    storage:
      oplogMinRetentionHours: 24
  policy:
    replace: { after: 10m }
    scale: { bounds: { min: 3, max: 7 } }
