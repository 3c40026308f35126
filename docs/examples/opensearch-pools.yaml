# An OpenSearch cluster with dedicated managers, passwords and TLS. docs/databases/search/security.md explains the Secrets.
# Apply it with `pilot render -f opensearch-pools.yaml | kubectl apply -f -`.
apiVersion: pilotmesh.io/v1alpha1
kind: OpenSearchCluster
metadata:
  name: orders
spec:
  followMembers: true
  pilot:
    image: registry.example/pilot:0.5.0
  storage: { size: 100Gi }
  resources:
    requests: { cpu: 2, memory: 8Gi }
    limits: { memory: 8Gi }
  pools:
    - name: managers
      members: 3
      roles: [cluster_manager]
      storage: { size: 5Gi }
      resources:
        requests: { cpu: 0.5, memory: 2Gi }
        limits: { memory: 2Gi }
    - { name: data-a, members: 2, roles: [data, ingest], zone: eu-west-1a }
    - { name: data-b, members: 2, roles: [data, ingest], zone: eu-west-1b }
  clusterSettings:
    cluster.routing.allocation.awareness.attributes: zone
  authentication: { secret: orders-pilot-user, superuser: orders-admin }
  tls:
    internode: { secret: orders-tls }
    client: { secret: orders-tls }
  policy:
    replace: { after: 10m }
