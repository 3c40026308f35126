apiVersion: v1
kind: ServiceAccount
metadata:
  name: orders-pilot
  namespace: shop
  labels:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
    app.kubernetes.io/part-of: pilotmesh
# The pilot's container mounts a token of its own; the database has none.
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: orders-pilot
  namespace: shop
  labels:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
    app.kubernetes.io/part-of: pilotmesh
rules:
  # Which pods there are, and the pilot's own: whether it is ending, and how long that may take. `patch` writes
  # the coordinator's epoch on a pod before it is evicted, and gives its pilot another image. Names of pods to come
  # are not known here.
  - apiGroups:
      - ""
    resources:
      - pods
    verbs:
      - get
      - list
      - patch
  # Restarting members one after the other when the template has changed, within the disruption budget.
  - apiGroups:
      - ""
    resources:
      - pods/eviction
    verbs:
      - create
  # The size that is wanted, and a greater one until members have left. The coordinator's epoch on the set fences writes
  # of an earlier coordinator.
  - apiGroups:
      - apps
    resources:
      - statefulsets
    resourceNames:
      - orders
    verbs:
      - get
      - patch
  # From which template a pod was made: what admission changes in pods is no reason to restart them.
  - apiGroups:
      - apps
    resources:
      - controllerrevisions
    verbs:
      - get
  # Which volume is whose: cluster and identity are written on each claim. Names of claims to come are not
  # known here.
  - apiGroups:
      - ""
    resources:
      - persistentvolumeclaims
    verbs:
      - get
      - list
      - patch
  # The record of the cluster: who its members are, and the operation under way.
  - apiGroups:
      - ""
    resources:
      - configmaps
    resourceNames:
      - orders-pilots
    verbs:
      - get
      - update
  # Making the record when the cluster is founded. Kubernetes cannot narrow `create` to a name.
  - apiGroups:
      - ""
    resources:
      - configmaps
    verbs:
      - create
  # Electing the coordinator: its Lease.
  - apiGroups:
      - coordination.k8s.io
    resources:
      - leases
    resourceNames:
      - orders-pilots
    verbs:
      - get
      - update
  # Making the Lease at the first election. Kubernetes cannot narrow `create` to a name.
  - apiGroups:
      - coordination.k8s.io
    resources:
      - leases
    verbs:
      - create
  # Telling people what is done and why.
  - apiGroups:
      - events.k8s.io
    resources:
      - events
    verbs:
      - create
  # The cluster's document: how many members it asks for.
  - apiGroups:
      - pilotmesh.io
    resources:
      - cassandraclusters
    resourceNames:
      - orders
    verbs:
      - get
  # Telling in the document how the cluster stands.
  - apiGroups:
      - pilotmesh.io
    resources:
      - cassandraclusters/status
    resourceNames:
      - orders
    verbs:
      - patch
  # Telling in an object for each pilot how it is: `kubectl get pilots`.
  - apiGroups:
      - pilotmesh.io
    resources:
      - pilots
    verbs:
      - list
      - create
      - patch
  # Keeping the Services as they were rendered. One that is missing is made by server-side apply, which names it.
  - apiGroups:
      - ""
    resources:
      - services
    resourceNames:
      - orders
      - orders-members
    verbs:
      - get
      - patch
      - create
  # Keeping the disruption budget as it was rendered, likewise.
  - apiGroups:
      - policy
    resources:
      - poddisruptionbudgets
    resourceNames:
      - orders
    verbs:
      - get
      - patch
      - create
  # A set for each further rack of the document, kept in step with the first. Names of racks to come are not known here.
  - apiGroups:
      - apps
    resources:
      - statefulsets
    verbs:
      - list
      - create
      - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: orders-pilot
  namespace: shop
  labels:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
    app.kubernetes.io/part-of: pilotmesh
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: orders-pilot
subjects:
  - kind: ServiceAccount
    name: orders-pilot
    namespace: shop
