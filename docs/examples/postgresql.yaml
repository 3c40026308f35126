# A cluster with generated passwords and certificates, and without backups.
apiVersion: pilotmesh.io/v1alpha1
kind: PostgreSQLCluster
metadata:
  name: orders
  # The namespace is part of the members' host names.
  namespace: shop
spec:
  members: 3
  version: "18.6"
  pilot:
    image: registry.example/pilot:0.5.0
  storage:
    size: 50Gi
  resources:
    requests: { cpu: "1", memory: 4Gi }
    limits: { memory: 4Gi }
  settings:
    # A change to this one starts a rolling restart.
    max_connections: 200
    # A change to this one is reloaded.
    log_min_duration_statement: 2s
  policy:
    replace: { after: 10m }
    scale: { bounds: { min: 3, max: 9 } }
