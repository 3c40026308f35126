{{- if .Values.document }}
{{- with (lookup "pilotmesh.io/v1alpha1" "CassandraCluster" .Release.Namespace (include "pilotmesh.name" .)).spec }}
{{- $had := .racks | default list | len | max 1 }}
{{- if and (gt $had 1) (not $.Values.racks) }}
{{- fail "racks is not set but the cluster has several racks: the pilots would lose their RBAC permissions for them; list them in the values" }}
{{- end }}
{{- if and .members (ne $had ($.Values.racks | default list | len | max 1)) (ne (int64 .members) (int64 $.Values.members)) }}
{{- fail (printf "this upgrade changes the number of racks with members set to %d, but upgrades never change the member count: the existing %d members would be redistributed. Set members: %d if you intend that, or change racks and members in the CassandraCluster first (docs/cassandra/racks.md)" (int64 $.Values.members) (int64 .members) (int64 .members)) }}
{{- end }}
{{- end }}
# `members` is omitted so that upgrades and rollbacks cannot reset it. The Job in first-size.yaml sets it once;
# afterwards, `kubectl scale` and autoscalers own it.
apiVersion: pilotmesh.io/v1alpha1
kind: CassandraCluster
metadata:
  name: {{ include "pilotmesh.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
spec: {{ include "pilotmesh.document" . }}
{{- end }}
