apiVersion: pilotmesh.io/v1alpha1
kind: OpensearchCluster
metadata:
  name: orders
spec:
  members: 0
  version: "1.3.20"
  storage: { size: 100Mi }
  resources: { limits: { memory: 2Gi } }
  heap: 2G
  jvmOptions: ["-Da=b -Dc=d"]
  settings:
    discovery:
      type: single-node
    node.roles: [data]
    cluster.routing.allocation.exclude._id: abc
    plugins.security.ssl.http.enabled: true
    PATH: /bin
    action.auto_create_index: false
    action: { auto_create_index: true }
  clusterSettings: { cluster.routing.allocation.enable: none }
  plugins: [--silent, analysis-icu, analysis-icu]
  keystore: [s3.client.default.access_key=x]
  dataCenter: dc1
  spread: { racks: zones }
  tls: { client: { secret: orders-tls, optional: true } }
