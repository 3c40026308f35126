# Allows one eviction at a time. A pod that is not ready can always be evicted.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "pilotmesh.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
spec:
  {{- if .Values.followMembers }}
  # The pilots own `maxUnavailable`, because a spare raises it. Until they have set it, no ready pod can be evicted.
  {{- else }}
  maxUnavailable: 1
  {{- end }}
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "pilotmesh.selector" . | nindent 6 }}
