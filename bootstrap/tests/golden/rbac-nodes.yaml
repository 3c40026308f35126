apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: shop:orders-pilot
  labels:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
    app.kubernetes.io/part-of: pilotmesh
rules:
  # Find the node that a member's volume is bound to, which is the only node the member can run on.
  - apiGroups:
      - ""
    resources:
      - persistentvolumes
    verbs:
      - get
  # Check whether that node is tainted out-of-service. If so, deleting the member's PVC replaces it without manual approval.
  - apiGroups:
      - ""
    resources:
      - nodes
    verbs:
      - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: shop:orders-pilot
  labels:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
    app.kubernetes.io/part-of: pilotmesh
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: shop:orders-pilot
subjects:
  - kind: ServiceAccount
    name: orders-pilot
    namespace: shop
