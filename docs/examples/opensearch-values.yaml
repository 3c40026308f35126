# Helm values for an OpenSearch cluster with dedicated managers, passwords and TLS (docs/databases/search/security.md).
# For Elasticsearch, set `database: elasticsearch` and use the role `master`.
database: opensearch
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
      requests: { cpu: 500m, memory: 2Gi }
      limits: { memory: 2Gi }
  - { name: data, members: 2, roles: [data, ingest] }
authentication: { secret: orders-pilot-user, superuser: orders-admin }
tls:
  internode: { secret: orders-tls }
  client: { secret: orders-tls }
policy:
  replace: { after: 10m }
