apiVersion: pilotmesh.io/v1alpha1
kind: OpenSearchCluster
metadata:
  name: orders
spec:
  members: 3
  pilot: { image: registry.example/pilot:0.5.0 }
  storage: { size: 10Gi }
  resources: { limits: { memory: 8Gi } }
  heap: 4G
  pools:
    - { name: data, members: 3, roles: [data] }
    - { name: data, members: 0, roles: [master, voting_only] }
    - { name: Hot, roles: [], zone: "a b", replicas: 2 }
    - { name: small, members: 1, resources: { limits: { memory: 2Gi } } }
    - { name: edge, members: 1, roles: [coordinating, ingest], resources: { limits: { cpu: 1 } } }
