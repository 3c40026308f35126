{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- if .Values.document }}
{{- $pools := get .Values $db.poolsField | default list }}
{{- with (lookup "pilotmesh.io/v1alpha1" $db.kind .Release.Namespace (include "pilotmesh.name" .)).spec }}
{{- $had := get . $db.poolsField | default list | len | max 1 }}
{{- if and (gt $had 1) (not $pools) }}
{{- fail (printf "%[1]s is not set but the cluster has several %[1]s: the pilots would lose their RBAC permissions for them; list them in the values" $db.poolsField) }}
{{- end }}
{{- if and .members (not $.Values.pools) (not $.Values.followMembers) (ne $had ($pools | len | max 1)) (ne (int64 .members) (int64 $.Values.members)) }}
{{- fail (printf "this upgrade changes the number of %[1]s with members set to %[2]d, but upgrades never change the member count: the existing %[3]d members would be redistributed. Set members: %[3]d if you intend that, or change %[1]s and members in the %[4]s first (%[5]s)" $db.poolsField (int64 $.Values.members) (int64 .members) $db.kind $db.poolsGuide) }}
{{- end }}
{{- end }}
{{- $spec := include "pilotmesh.document" . }}
{{- if .Values.pools }}
{{- else if .Values.followMembers }}
{{- $spec = set (fromJson $spec) "members" (int64 .Values.members) | toJson }}
{{- else }}
# `members` is omitted so that upgrades and rollbacks cannot reset it. The Job in first-size.yaml sets it once;
# afterwards, `kubectl scale` and autoscalers own it.
{{- end }}
apiVersion: pilotmesh.io/v1alpha1
kind: {{ $db.kind }}
metadata:
  name: {{ include "pilotmesh.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
spec: {{ $spec }}
{{- end }}
