{{/* The templates of the family "mongodb". */}}

{{/* The comment above the ConfigMap with driver.yaml. */}}
{{- define "pilotmesh.mongodb.driverComment" -}}
# How MongoDB is run. `overrides` holds your own mongod.conf settings. A change takes effect in a new pod.
{{- end -}}

{{/* The content of driver.yaml. */}}
{{- define "pilotmesh.mongodb.driver" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
volume: {{ $db.dataDir }}
config: /var/run/pilot/config
{{- if .Values.authentication }}
credentials: /etc/pilot/credentials
superuser: /etc/pilot/superuser
key_file: /etc/pilot/key-file/key
{{- end }}
{{- if .Values.tls }}
tls:
  client:
    secret: {{ $db.tlsDir }}/client
{{- end }}
{{ include "pilotmesh.driverLayout" . }}
replica_set: {{ .Values.clusterName | default (include "pilotmesh.name" .) | quote }}
{{- with .Values.settings }}
overrides: |
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The agent needs no additional arguments. */}}
{{- define "pilotmesh.mongodb.agentArgs" -}}
{{- end -}}

{{/* A digest of the user's settings, so that a change starts a rolling restart. Nothing if there are none. */}}
{{- define "pilotmesh.mongodb.settingsDigest" -}}
{{- with .Values.settings }}{{ dict "settings" . | toJson | sha256sum | trunc 16 }}{{ end -}}
{{- end -}}

{{/* Drops nothing, but restores the mode `off`, which Helm reads as false. */}}
{{- define "pilotmesh.mongodb.dropStockSettings" -}}
{{- $profiling := .settings.operationProfiling -}}
{{- if and (kindIs "map" $profiling) (eq (toJson $profiling.mode) "false") }}{{ $_ := set $profiling "mode" "off" }}{{ end -}}
{{- end -}}

{{/* The warnings in the release's notes. */}}
{{- define "pilotmesh.mongodb.warnings" -}}
{{- $members := int64 .Values.members -}}
{{- if and .Release.IsInstall (le $members 7) (eq (mod $members 2) 0) -}}
members is {{ $members }}, which tolerates no more failures than {{ sub $members 1 }}: use an odd number.
{{- end -}}
{{- end -}}

{{/* The rules that the schema cannot express. */}}
{{- define "pilotmesh.mongodb.check" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- include "pilotmesh.mongodb.checkNames" (dict "owned" $db.reservedSettings "prefix" "" "settings" .Values.settings) -}}
{{- if contains " " (.Values.clusterName | default "") -}}
{{- fail "clusterName must have no spaces, because it is part of connection strings: choose another name" -}}
{{- end -}}
{{- range (include "pilotmesh.given" . | fromJson).all -}}
{{- if and (eq .field "env") (regexMatch "^MONGO(DB)?_\\w*(FLAGS|ARGS)(_FILE)?$" .name) -}}
{{- fail (printf "variable %s must be omitted, because the image's scripts are not run, and its flags would have no effect: use `settings`, `authentication` and `tls`" .name) -}}
{{- end -}}
{{- end -}}
{{- with lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-settings" (include "pilotmesh.name" .)) -}}
{{- $before := dig "data" "driver.yaml" "" . | fromYaml -}}
{{- if and $before.replica_set (ne (toString $before.replica_set) ($.Values.clusterName | default (include "pilotmesh.name" $))) -}}
{{- fail (printf "clusterName cannot be changed, because the members belong to the replica set %v: set it to that" $before.replica_set) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "pilotmesh.mongodb.checkNames" -}}
{{- range $key, $value := .settings -}}
{{- $name := print $.prefix $key -}}
{{- if and (contains "." $key) (ne $.prefix "setParameter.") -}}
{{- fail (printf "settings.%s is a name with dots but must be nested: write each section as a mapping, as in mongod.conf" $name) -}}
{{- else if eq $name "sharding" -}}
{{- fail "settings.sharding is a part of a sharded cluster but must be omitted, because only replica sets are supported: remove it" -}}
{{- else if kindIs "map" $value -}}
{{- include "pilotmesh.mongodb.checkNames" (dict "owned" $.owned "prefix" (print $name ".") "settings" $value) -}}
{{- else -}}
{{- range $.owned -}}
{{- if or (eq . $name) (and (hasSuffix "*" .) (hasPrefix (trimSuffix "*" .) $name)) (hasPrefix (print $name ".") .) -}}
{{- fail (printf "settings.%s is managed by the pilot: remove it; for passwords use `authentication`, and for encryption `tls`" $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
