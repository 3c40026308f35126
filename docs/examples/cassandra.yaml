# A three-member Cassandra cluster. `pilot render` turns this file into cassandra-statefulset.yaml.
# docs/reference/cassandracluster.md and shared-fields.md list every field.
apiVersion: pilotmesh.io/v1alpha1
kind: CassandraCluster
metadata:
  name: cassandra
spec:
  members: 3
  followMembers: true
  version: "5.0"
  imagePullPolicy: IfNotPresent
  pilot:
    image: registry.example/pilot:0.5.0
  storage:
    size: 10Gi
  resources:
    requests: { cpu: 500m, memory: 2Gi }
    limits: { memory: 2Gi }
  dataCenter: dc1
  settings:
    concurrent_reads: 32
  policy:
    scale: { bounds: { min: 3, max: 12 } }
