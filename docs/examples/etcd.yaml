# A three-member etcd cluster with generated passwords and certificates. docs/reference/etcdcluster.md and shared-fields.md list every field.
apiVersion: pilotmesh.io/v1alpha1
kind: EtcdCluster
metadata:
  name: orders
  # The namespace is part of the members' URLs.
  namespace: shop
spec:
  members: 3
  followMembers: true
  version: "3.6.16"
  pilot:
    image: registry.example/pilot:0.5.0
  storage:
    size: 20Gi
  resources:
    requests: { cpu: 500m, memory: 2Gi }
    limits: { memory: 2Gi }
  settings:
    quota-backend-bytes: 4294967296
  policy:
    replace: { after: 10m }
    scale: { bounds: { min: 3, max: 7 } }
