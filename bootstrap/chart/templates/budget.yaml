# Allows one eviction at a time. A pod that is not ready can always be evicted.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "pilotmesh.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "pilotmesh.selector" . | nindent 6 }}
