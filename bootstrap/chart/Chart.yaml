apiVersion: v2
name: pilotmesh
description: A PostgreSQL, MySQL, MongoDB, etcd, Apache Cassandra, OpenSearch or Elasticsearch cluster managed by pilot sidecars, with no operator and no cluster-scoped objects.
type: application
# The chart version. Raise it with every change to the chart.
version: 0.5.0
# The pilot version that the chart was written for.
appVersion: 0.5.0
# The oldest Kubernetes that supports every field used. Native sidecars need 1.33; before that, set pilot.sidecar to
# plain.
kubeVersion: ">=1.27.0-0"
annotations:
  licenses: Apache-2.0
