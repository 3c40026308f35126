# The manual's example cluster, as input for `pilot render`. All fields: docs/reference/cassandracluster.md and shared-fields.md.
apiVersion: pilotmesh.io/v1alpha1
kind: CassandraCluster
metadata:
  name: orders
spec:
  members: 3
  followMembers: true
  pilot:
    image: registry.example/pilot:0.5.0
  storage:
    size: 100Gi
  resources:
    requests: { cpu: 2, memory: 8Gi }
    limits: { memory: 8Gi }
  policy:
    scale: { bounds: { min: 3, max: 12 } }
    replace: { after: 10m }
