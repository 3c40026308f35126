# A new datacenter, dc2, that joins the existing ring "Shop". Input for `pilot render`; its `spec` also serves as chart values.
# Pods and the nodes of dc1 must be able to reach each other's addresses.
apiVersion: pilotmesh.io/v1alpha1
kind: CassandraCluster
metadata:
  name: orders
spec:
  # The ring's members would not trust a generated certificate. Name your own below.
  secure: false
  members: 3
  followMembers: true
  pilot:
    image: registry.example/pilot:0.5.0
  storage:
    size: 100Gi
  resources:
    requests: { cpu: 2, memory: 8Gi }
    limits: { memory: 8Gi }
  # It must not be in the ring yet.
  dataCenter: dc2
  ring:
    # As `nodetool describecluster` shows it.
    clusterName: Shop
    # If dc1 has pilots, use its headless Service, such as orders-members.shop.svc.
    seeds: [10.8.0.11, 10.8.0.12]
    datacenters: [dc1]
    peerCidrs: [10.8.0.0/16]
  authentication:
    # A new role for this datacenter's pilots. Roles are shared by all datacenters, so name it after this one: pilot_dc2.
    secret: orders-pilot-role
    # A superuser that the ring already has.
    superuser: orders-superuser
  # Only if the ring encrypts its internode traffic. Each datacenter must trust the CA of the other's certificates.
  tls:
    internode:
      secret: orders-tls
