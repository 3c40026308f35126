# A three-member OpenSearch cluster with generated Secrets. `pilot render` turns this file into opensearch-statefulset.yaml.
# docs/reference/opensearchcluster.md and shared-fields.md list every field. An ElasticsearchCluster has the same fields.
apiVersion: pilotmesh.io/v1alpha1
kind: OpenSearchCluster
metadata:
  name: orders
spec:
  members: 3
  followMembers: true
  version: "2.19.6"
  imagePullPolicy: IfNotPresent
  pilot:
    image: registry.example/pilot:0.5.0
  storage:
    size: 10Gi
  resources:
    requests: { cpu: 500m, memory: 2Gi }
    limits: { memory: 2Gi }
  settings:
    indices.query.bool.max_clause_count: 2048
  policy:
    replace: { after: 10m }
    scale: { bounds: { min: 3, max: 12 } }
