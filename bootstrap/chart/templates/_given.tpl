{{/*
What the values hand to the database besides the pilot's own configuration, as JSON: under `all`, each setting, variable, assignment in
a command line and mount path, with its `field`, its `name` and, if that is known, its `value`.
*/}}
{{- define "pilotmesh.given" -}}
{{- $given := dict "all" list -}}
{{- $database := first (include "pilotmesh.podTemplate" . | fromYaml).spec.containers -}}
{{- $lines := dict "jvmOptions" (.Values.jvmOptions | default list | join " ") -}}
{{- $_ := set $lines "podTemplate" (concat ($database.command | default list) ($database.args | default list) | join " ") -}}
{{- range $database.env -}}
  {{- $variable := dict "field" "env" "name" .name -}}
  {{- if not .valueFrom }}{{ $_ := set $variable "value" (.value | default "" | toString) }}{{ end -}}
  {{- $_ := set $given "all" (append $given.all $variable) -}}
  {{- if regexMatch "(OPTS|OPTIONS)$" .name }}{{ $_ := set $lines .name ($variable.value | default "") }}{{ end -}}
{{- end -}}
{{- range $field, $line := $lines -}}
  {{- range regexFindAll "\\S+=\\S*" $line -1 -}}
    {{- $parts := regexSplit "=" (regexReplaceAll "^[\"']*(-[DE])?" . "") 2 -}}
    {{- $_ := set $given "all" (append $given.all (dict "field" $field "name" (first $parts) "value" (last $parts | trimAll "\"';"))) -}}
  {{- end -}}
{{- end -}}
{{- range $database.volumeMounts -}}
  {{- $_ := set $given "all" (append $given.all (dict "field" "volumeMounts" "name" .mountPath)) -}}
{{- end -}}
{{- range $field, $settings := include "pilotmesh.allSettings" . | fromJson -}}
  {{- include "pilotmesh.addSettings" (dict "given" $given "field" $field "prefix" "" "settings" $settings) -}}
{{- end -}}
{{- toJson $given -}}
{{- end -}}

{{/* The mappings with database settings, by their path in the values, as JSON. */}}
{{- define "pilotmesh.allSettings" -}}
{{- $all := pick .Values "settings" "clusterSettings" -}}
{{- range $number, $pool := .Values.pools }}{{ with .settings }}{{ $_ := set $all (printf "pools.%d.settings" $number) . }}{{ end }}{{ end -}}
{{- toJson $all -}}
{{- end -}}

{{- define "pilotmesh.addSettings" -}}
{{- range $key, $value := .settings -}}
  {{- if kindIs "map" $value -}}
    {{- include "pilotmesh.addSettings" (dict "given" $.given "field" $.field "prefix" (print $.prefix $key ".") "settings" $value) -}}
  {{- else -}}
    {{- range kindIs "slice" $value | ternary $value (list $value) -}}
      {{- $setting := dict "field" $.field "name" (print $.prefix $key) "value" (include "pilotmesh.scalar" (list .)) -}}
      {{- $_ := set $.given "all" (append $.given.all $setting) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Takes a table of the profile and a name. The first row that matches the name, as JSON. */}}
{{- define "pilotmesh.rowFor" -}}
{{- $found := dict -}}
{{- range first . -}}
  {{- if and (not $found) (mustRegexMatch (printf "^(?:%s)$" .names) (last $)) }}{{ $found = . }}{{ end -}}
{{- end -}}
{{- toJson $found -}}
{{- end -}}

{{/* Requests for passwords or TLS that the values do not meet, settings that stop the database, and a missing backup plugin. */}}
{{- define "pilotmesh.givenErrors" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml }}
{{- $all := (include "pilotmesh.given" . | fromJson).all }}
{{- $provided := dict "authentication" .Values.authentication "tls.client" (.Values.tls).client "tls.internode" (.Values.tls).internode }}
{{- $mounts := list }}
{{- range $all }}{{ if eq .field "volumeMounts" }}{{ $mounts = append $mounts (trimSuffix "/" .name) }}{{ end }}{{ end }}
{{- range $one := $all }}
  {{- $value := .value | default "" }}
  {{- with include "pilotmesh.rowFor" (list $db.rules.requests .name) | fromJson }}
    {{- if not (or (get $provided .needs) (and (hasKey $one "value") (include "pilotmesh.matches" (list .unless $value)))) }}
      {{ $one.field }} has a request for security ({{ $one.name }}) but must come with `{{ .needs }}`, or the cluster would run without it: {{ $db.rules.securityRemedy }}
    {{- end }}
  {{- end }}
  {{- with include "pilotmesh.rowFor" (list $db.rules.harmful .name) | fromJson }}
    {{- $isHarmless := or (eq (toString $.Values.checkSettings) "false") (contains "$" $value) (include "pilotmesh.matches" (list .unless $value)) }}
    {{- if not (hasSuffix "_PATH_CONF" $one.name) }}
      {{- range $mounts }}{{ $isHarmless = or $isHarmless (hasPrefix (print . "/") (print $value "/")) }}{{ end }}
    {{- end }}
    {{- if not $isHarmless }}
      {{ $one.field }} sets {{ $one.name }}, which must {{ .rule }}: {{ .remedy }}. If it does work in your pods, set checkSettings to false
    {{- end }}
  {{- end }}
{{- end }}
{{- $isOfficial := or (not .Values.image) (hasSuffix $db.image (include "pilotmesh.imageFacts" . | fromYaml).repository) }}
{{- $plugins := .Values.plugins | default list | join " " }}
{{- range $db.rules.backupPlugins }}
  {{- $isNeeded := hasPrefix (first .) (($.Values.backup).destination | default "") }}
  {{- if and $isNeeded $isOfficial (not (contains (last .) $plugins)) (not (contains "/plugins" (join " " $mounts))) }}
    backup.destination must come with the plugin {{ last . }}, which the official image lacks: add {{ last . }} to `plugins`, or use an `image` of your own that has it
  {{- end }}
{{- end }}
{{- end -}}
