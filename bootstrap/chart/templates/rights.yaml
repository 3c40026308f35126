apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "pilotmesh.account" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
# The pilot's container mounts a token of its own; the database has none.
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "pilotmesh.account" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
rules:
  # Which pods there are, and the pilot's own: whether it is ending, and how long that may take. `patch` writes
  # the coordinator's epoch on a pod before it is evicted, and gives its pilot another image. Names of pods to come
  # are not known here.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, patch]
  # Restarting members one after the other when the template has changed, within the disruption budget.
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  # The size that is wanted, and a greater one until members have left. The coordinator's epoch on the set fences writes
  # of an earlier coordinator.
  # The Job of first-size.yaml gives the first size by it.
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ include "pilotmesh.name" . | quote }}]
    verbs: [get, patch]
  # From which template a pod was made: what admission changes in pods is no reason to restart them.
  - apiGroups: [apps]
    resources: [controllerrevisions]
    verbs: [get]
  # Which volume is whose: cluster and identity are written on each claim. Names of claims to come are not
  # known here.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, patch]
  # The record of the cluster: who its members are, and the operation under way.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ include "pilotmesh.name" . }}-pilots]
    verbs: [get, update]
  # Making the record when the cluster is founded. Kubernetes cannot narrow `create` to a name.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create]
  # Electing the coordinator: its Lease.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ include "pilotmesh.name" . }}-pilots]
    verbs: [get, update]
  # Making the Lease at the first election. Kubernetes cannot narrow `create` to a name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  # Telling people what is done and why.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create]
  {{- if .Values.document }}
  # The cluster's document: how many members it asks for.
  # The Job of first-size.yaml gives the first number.
  - apiGroups: [pilotmesh.io]
    resources: [cassandraclusters]
    resourceNames: [{{ include "pilotmesh.name" . | quote }}]
    verbs: [get, patch]
  # Telling in the document how the cluster stands.
  - apiGroups: [pilotmesh.io]
    resources: [cassandraclusters/status]
    resourceNames: [{{ include "pilotmesh.name" . | quote }}]
    verbs: [patch]
  # Telling in an object for each pilot how it is: `kubectl get pilots`.
  - apiGroups: [pilotmesh.io]
    resources: [pilots]
    verbs: [list, create, patch]
  # Keeping the Services as they were rendered. One that is missing is made by server-side apply, which names it.
  - apiGroups: [""]
    resources: [services]
    resourceNames: [{{ include "pilotmesh.name" . | quote }}, {{ include "pilotmesh.name" . }}-members]
    verbs: [get, patch, create]
  # Keeping the disruption budget as it was rendered, likewise.
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    resourceNames: [{{ include "pilotmesh.name" . | quote }}]
    verbs: [get, patch, create]
  {{- end }}
  {{- if .Values.racks }}
  # A set for each further rack of the document, kept in step with the first. Names of racks to come are not known here.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [list, create, patch]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "pilotmesh.account" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "pilotmesh.account" . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "pilotmesh.account" . }}
    namespace: {{ .Release.Namespace | quote }}
