{{- if .Values.document }}
{{- with (lookup "pilotmesh.io/v1alpha1" "CassandraCluster" .Release.Namespace (include "pilotmesh.name" .)).spec }}
{{- $had := .racks | default list | len | max 1 }}
{{- if and (gt $had 1) (not $.Values.racks) }}
{{- fail "racks is absent but the cluster has several: its pilots would lose the right to see them; name them among the values" }}
{{- end }}
{{- if and .members (ne $had ($.Values.racks | default list | len | max 1)) (ne (int64 .members) (int64 $.Values.members)) }}
{{- fail (printf "the number of racks changes and members is %d, but no upgrade changes the size: the cluster's %d would be shared out anew. Say members: %d if that is meant, or change racks and members in the document first (docs/racks.md)" (int64 $.Values.members) (int64 .members) (int64 .members)) }}
{{- end }}
{{- end }}
# Without `members`: Helm would write back whatever a revision says. The Job of first-size.yaml gives them once, afterwards
# `kubectl scale` and autoscalers do.
apiVersion: pilotmesh.io/v1alpha1
kind: CassandraCluster
metadata:
  name: {{ include "pilotmesh.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
spec: {{ include "pilotmesh.document" . }}
{{- end }}
