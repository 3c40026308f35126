{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- include "pilotmesh.check" . -}}
{{- include "pilotmesh.checkPolicy" . -}}
# The policy: what the pilots may do automatically. Changes apply without a restart, once the kubelet syncs them (about
# a minute).
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "pilotmesh.name" . }}-policy
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
data:
  policy.yaml: |
    {{- include "pilotmesh.policy" . | nindent 4 }}
  {{- with include "pilotmesh.access" . }}
  access.json: {{ toJson . }}
  {{- end }}
---
{{ include (printf "pilotmesh.%s.driverComment" $db.family) . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "pilotmesh.name" . }}-settings
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
data:
  driver.yaml: |
    {{- include (printf "pilotmesh.%s.driver" $db.family) . | nindent 4 }}
    {{- if has (.Values.tls).mode (list "offer" "use") }}
    tls_mode: {{ .Values.tls.mode }}
    {{- end }}
    {{- if (.Values.authentication).optional }}
    optional_passwords: true
    {{- end }}
