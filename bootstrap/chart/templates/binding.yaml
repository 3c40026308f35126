{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- if hasKey .Values "binding" -}}
{{- if and .Values.authentication (not .Values.binding.credentialsSecret) -}}
{{- fail "binding.credentialsSecret must be set with authentication: name the Secret with the applications' username and password" -}}
{{- end -}}
{{- $name := printf "%s-binding" (include "pilotmesh.name" .) -}}
{{- $host := printf "%s.%s.svc" (include "pilotmesh.clientService" .) .Release.Namespace -}}
{{- $tls := (.Values.tls).client -}}
# How applications connect, in the Service Binding format. A Job adds the credentials and the CA certificate.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
type: servicebinding.io/{{ $db.name }}
stringData:
  type: {{ $db.name }}
  provider: pilotmesh
  host: {{ $host }}
  port: {{ $db.clientPort.number | quote }}
  ssl: {{ empty $tls | not | quote }}
  {{- $addresses := list }}
  {{- range until (int .Values.members) }}
  {{- $addresses = append $addresses (printf "%s-%d.%s.%s.svc:%v" (include "pilotmesh.name" $) . (include "pilotmesh.serviceName" $) $.Release.Namespace $db.clientPort.number) }}
  {{- end }}
  {{- if ($db.rendering).clusterParameter }}
  {{- $cluster := .Values.clusterName | default (include "pilotmesh.name" .) }}
  uri: {{ printf "%s://%s/?%s=%s%s" $db.name (join "," $addresses) $db.rendering.clusterParameter $cluster (empty $tls | ternary "" "&tls=true") | quote }}
  {{- else if ($db.rendering).bindingListsMembers }}
  {{- $scheme := empty $tls | ternary "http" "https" }}
  {{- $urls := list }}
  {{- range until (int .Values.members) }}
  {{- $urls = append $urls (printf "%s://%s-%d.%[2]s-members.%[4]s.svc:%[5]v" $scheme (include "pilotmesh.name" $) . $.Release.Namespace $db.clientPort.number) }}
  {{- end }}
  uri: {{ $scheme }}://{{ $host }}:{{ $db.clientPort.number }}
  endpoints: {{ join "," $urls }}
  {{- else if ($db.rendering).bindingHasUri }}
  uri: {{ $db.name }}://{{ $host }}:{{ $db.clientPort.number }}
  {{- with $db.rendering.membersUri }}
  members-uri: {{ printf "%s://%s/?%s" $db.name (join "," $addresses) . | quote }}
  {{- end }}
  {{- else if eq $db.clientPort.name "http" }}
  uri: http{{ if $tls }}s{{ end }}://{{ $host }}:{{ $db.clientPort.number }}
  uris: http{{ if $tls }}s{{ end }}://{{ $host }}:{{ $db.clientPort.number }}
  {{- else }}
  contact-points: {{ $host }}
  {{- end }}
{{- $sources := list }}
{{- $account := list .Values.binding.credentialsSecret "username" "password" }}
{{- if eq (toString .Values.binding.credentialsSecret) (toString (.Values.authentication).application) }}{{ $account = append $account "database" }}{{ end }}
{{- range list $account (list ($tls).secret "ca.crt") }}
{{- $items := list }}
{{- range rest . }}{{ $items = append $items (dict "key" . "path" .) }}{{ end }}
{{- with first . }}{{ $sources = append $sources (dict "secret" (dict "name" . "items" $items)) }}{{ end }}
{{- end }}
{{- $rule := dict "apiGroups" (list "") "resources" (list "secrets") "resourceNames" (list $name) "verbs" (list "patch") }}
{{- $args := list "setup" "binding" $name "/etc/pilot/binding" }}
{{- /*
The first Job is not a hook: with --wait, a hook runs only once every pod is ready, which an application that needs the credentials
never is. The hook copies them again, in case they have changed.
*/}}
{{- include "pilotmesh.job" (dict "root" . "purpose" "bind" "rules" (list $rule) "args" $args "sources" $sources) }}
{{- include "pilotmesh.job" (dict "root" . "purpose" "rebind" "hook" "post-upgrade,post-rollback" "rules" (list $rule) "args" $args "sources" $sources) }}
{{- end }}
