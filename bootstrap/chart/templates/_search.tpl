{{/* The templates of the family "search": OpenSearch and Elasticsearch. */}}

{{/* The comment above the ConfigMap with driver.yaml. */}}
{{- define "pilotmesh.search.driverComment" -}}
# How the server is run. `overrides` holds your own server settings. A change is read when a pilot starts and takes
# effect at the server's next start.
{{- end -}}

{{/* The content of driver.yaml. */}}
{{- define "pilotmesh.search.driver" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
volume: {{ $db.dataDir }}
config: /var/run/pilot/config
seed_hosts:
  - {{ include "pilotmesh.name" . }}-members
{{- with .Values.tls }}
credentials: /etc/pilot/credentials
superuser: /etc/pilot/superuser
tls:
  internode:
    secret: {{ $db.tlsDir }}/internode
  {{- if .client }}
  client:
    secret: {{ $db.tlsDir }}/client
  {{- end }}
{{- end }}
{{- with .Values.heap }}
heap: {{ . }}
{{- end }}
{{- with .Values.jvmOptions }}
jvm_options:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.settings }}
overrides: |
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The agent needs no additional arguments. */}}
{{- define "pilotmesh.search.agentArgs" -}}
{{- end -}}

{{/* A digest of the values that reach the server only through driver.yaml, so that changing them starts a rolling restart. */}}
{{- define "pilotmesh.search.settingsDigest" -}}
{{- $values := dict -}}
{{- range $key := list "heap" "jvmOptions" "settings" }}{{ with get $.Values $key }}{{ $_ := set $values $key . }}{{ end }}{{ end -}}
{{- if $values }}{{ toJson $values | sha256sum | trunc 16 }}{{ end -}}
{{- end -}}

{{/* The dotted names of nested settings, one per line. */}}
{{- define "pilotmesh.search.settingNames" -}}
{{- range $key, $value := .settings -}}
{{- if kindIs "map" $value -}}
{{- include "pilotmesh.search.settingNames" (dict "prefix" (printf "%s%s." $.prefix $key) "settings" $value) -}}
{{- else -}}
{{- printf "%s%s\n" $.prefix $key -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The rules that the schema cannot express. */}}
{{- define "pilotmesh.search.check" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $errors := list -}}
{{- if ne (empty .Values.authentication) (empty .Values.tls) -}}
{{- $errors = append $errors "authentication and tls must be set together, because the server enables both at once: set both, or remove both" -}}
{{- end -}}
{{- with .Values.authentication -}}
{{- if eq .secret .superuser -}}
{{- $errors = append $errors "authentication.superuser must differ from authentication.secret: create a second Secret" -}}
{{- end -}}
{{- end -}}
{{- with dig "spec" "template" "spec" "volumes" list (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "pilotmesh.name" .)) -}}
{{- $isSecure := false -}}
{{- range . }}{{ $isSecure = or $isSecure (eq .name "pilot-internode-tls") }}{{ end -}}
{{- if eq $isSecure (empty $.Values.tls) -}}
{{- $errors = append $errors "security cannot be enabled or disabled in an existing cluster, because members with and without TLS cannot communicate: restore authentication and tls, or install a new cluster and migrate the data" -}}
{{- end -}}
{{- end -}}
{{- $seen := list -}}
{{- range $name := include "pilotmesh.search.settingNames" (dict "prefix" "" "settings" .Values.settings) | splitList "\n" | compact -}}
{{- range $db.reservedSettings -}}
{{- if or (eq $name .) (hasPrefix (printf "%s." (trimSuffix "." .)) $name) -}}
{{- $errors = append $errors (printf "settings.%s is managed by the pilot: remove it" $name) -}}
{{- end -}}
{{- end -}}
{{- if not (regexMatch "^[-a-z0-9_]+(\\.[-a-z0-9_]+)+$" $name) -}}
{{- $errors = append $errors (printf "settings.%s is not a setting name: use lower-case words that are joined by dots" $name) -}}
{{- end -}}
{{- if has $name $seen -}}
{{- $errors = append $errors (printf "settings.%s is set both dotted and nested: remove one of the two" $name) -}}
{{- end -}}
{{- $seen = append $seen $name -}}
{{- end -}}
{{- with $errors }}{{ fail (join "\n" .) }}{{ end -}}
{{- end -}}
