{{- /* The pilot image reads the policy before anything changes. The hook waits for no other workload. */ -}}
{{- $_ := include "pilotmesh.profile" . -}}
{{- if .Values.policy -}}
{{- $name := printf "%s-check" (include "pilotmesh.name" .) -}}
{{- $hook := "pre-install,pre-upgrade" -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  policy.yaml: |
    {{- include "pilotmesh.policy" . | nindent 4 }}
{{- $args := list "policy" "check" "/etc/pilot/binding/policy.yaml" -}}
{{- $sources := list (dict "configMap" (dict "name" $name)) -}}
{{- include "pilotmesh.job" (dict "root" . "purpose" "check" "hook" $hook "attempts" 1 "rules" list "args" $args "sources" $sources) }}
{{- end }}
