{{/* The templates of the family "etcd". */}}

{{/* The comment above the ConfigMap with driver.yaml. */}}
{{- define "pilotmesh.etcd.driverComment" -}}
# How etcd is run. `overrides` holds your own flags. A change takes effect in a new pod.
{{- end -}}

{{/* The content of driver.yaml. */}}
{{- define "pilotmesh.etcd.driver" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
volume: {{ $db.dataDir }}
config: /var/run/pilot/config
domain: {{ include "pilotmesh.name" . }}-members.{{ .Release.Namespace }}.svc
{{- if .Values.authentication }}
credentials: /etc/pilot/credentials
superuser: /etc/pilot/superuser
{{- end }}
{{- with .Values.tls }}
tls:
  {{- range $side, $certificate := . }}
  {{- if $certificate }}
  {{ $side }}:
    secret: {{ $db.tlsDir }}/{{ $side }}
  {{- end }}
  {{- end }}
{{- end }}
{{- with .Values.settings }}
overrides: |
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The agent needs no additional arguments. */}}
{{- define "pilotmesh.etcd.agentArgs" -}}
{{- end -}}

{{/* A digest of the user's flags, so that a change starts a rolling restart. Nothing if there are none. */}}
{{- define "pilotmesh.etcd.settingsDigest" -}}
{{- with .Values.settings }}{{ dict "settings" . | toJson | sha256sum | trunc 16 }}{{ end -}}
{{- end -}}

{{/* No other value replaces a flag. */}}
{{- define "pilotmesh.etcd.dropStockSettings" -}}
{{- end -}}

{{/* The warnings in the release's notes. */}}
{{- define "pilotmesh.etcd.warnings" -}}
{{- $members := int64 .Values.members -}}
{{- if not .Release.IsInstall -}}
{{- else if gt $members 7 -}}
members is {{ $members }}: more than 7 members slow down every write, so use 3, 5 or 7.
{{- else if eq (mod $members 2) 0 -}}
members is {{ $members }}, which tolerates no more failures than {{ sub $members 1 }}: use an odd number.
{{- end -}}
{{- end -}}

{{/* The rules that the schema cannot express. */}}
{{- define "pilotmesh.etcd.check" -}}
{{- include "pilotmesh.etcd.checkFlags" . -}}
{{- if and (hasKey .Values "tls") (not (or .Values.tls.client .Values.tls.internode)) -}}
{{- fail "tls must have `client`, `internode` or both: for example, set tls.client.secret" -}}
{{- end -}}
{{- range (include "pilotmesh.given" . | fromJson).all -}}
{{- $isOff := and (hasKey . "value") (regexMatch "^(?i)(|0|f|false)$" (.value | default "")) -}}
{{- if and $.Values.authentication (has .name (list "client-cert-auth" "ETCD_CLIENT_CERT_AUTH")) (not $isOff) -}}
{{- fail "client-cert-auth must not be combined with passwords, because etcd's gateway, which the pilots use, then rejects certificates that have a Common Name: remove either it or authentication" -}}
{{- end -}}
{{- end -}}
{{- with lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-settings" (include "pilotmesh.name" .)) -}}
{{- $before := (dig "data" "driver.yaml" "" . | fromYaml).tls -}}
{{- if ne (empty ($before).internode) (empty ($.Values.tls).internode) -}}
{{- fail "tls.internode cannot be added or removed, because it is part of the members' URLs: restore a backup into a new cluster" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "pilotmesh.etcd.checkFlags" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $owned := join "|" $db.reservedSettings | replace "*" ".*" -}}
{{- $version := (include "pilotmesh.imageFacts" . | fromYaml).supported | default .Values.version | default $db.versions.default -}}
{{- range $name, $value := .Values.settings -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]*$" $name) -}}
{{- fail (printf "settings.%s must be the name of a flag: write it in lower case and without leading dashes, such as snapshot-count" $name) -}}
{{- end -}}
{{- if and (include "pilotmesh.matches" (list $owned $name)) (ne $name "initial-election-tick-advance") -}}
{{- fail (printf "settings.%s is managed by the pilot: remove it; the pilot sets names, URLs and directories, and tls the certificates" $name) -}}
{{- end -}}
{{- range kindIs "slice" $value | ternary $value (list $value) -}}
{{- if has (kindOf .) (list "map" "slice" "invalid") -}}
{{- fail (printf "settings.%s must be a string, a number, a boolean or a list of them: write the value as on etcd's command line; for TLS, use tls" $name) -}}
{{- end -}}
{{- end -}}
{{- if and (hasPrefix "experimental-" $name) (hasPrefix "3.7" $version) (ne (toString $.Values.checkSettings) "false") -}}
{{- fail (printf "settings.%s must be omitted, because etcd 3.7 has no experimental flags: use the flag or the entry of feature-gates that replaced it in 3.6" $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
