{{/* The templates of the family "mysql". */}}

{{/* The comment above the ConfigMap with driver.yaml. */}}
{{- define "pilotmesh.mysql.driverComment" -}}
# How MySQL is run. `overrides` holds your own my.cnf options. A change takes effect in a new pod.
{{- end -}}

{{/* The content of driver.yaml. */}}
{{- define "pilotmesh.mysql.driver" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
volume: {{ $db.dataDir }}
config: /var/run/pilot/config
credentials: /etc/pilot/credentials
superuser: /etc/pilot/superuser
{{- if .Values.tls }}
tls: { client: { secret: {{ $db.tlsDir }}/client } }
{{- end }}
{{- if (.Values.authentication).application }}
application: /etc/pilot/application
{{- end }}
{{ include "pilotmesh.driverLayout" . }}
{{- with .Values.settings }}
overrides: |
  [mysqld]
  {{- range $name, $value := . }}
  {{- /* In a my.cnf, a repeated line replaces the earlier one. */}}
  {{- if and $value (kindIs "slice" $value) (not $.SettingsAreText) (include "pilotmesh.matches" (list $db.rendering.joinedSettings $name)) }}
  {{- $words := list }}
  {{- range $value }}{{ $words = append $words (kindIs "bool" . | ternary (empty . | ternary "OFF" "ON") (include "pilotmesh.scalar" (list .))) }}{{ end }}
  {{- $value = join "," $words }}
  {{- end }}
  {{- range kindIs "slice" $value | ternary $value (list $value) }}
  {{ include "pilotmesh.mysql.option" (list $name .) }}
  {{- end }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* Takes a name and a value. Prints their line in an option file. */}}
{{- define "pilotmesh.mysql.option" -}}
{{- $name := first . -}}
{{- $text := include "pilotmesh.scalar" (rest .) -}}
{{- if kindIs "bool" (last .) -}}
{{- $name }}{{ if not (last .) }}=OFF{{ else if not (regexMatch "^(loose_)?(skip_.*|ansi)$" $name) }}=ON{{ end -}}
{{- else if regexMatch "^[-A-Za-z0-9_.,/:+]+$" $text -}}
{{- $name }}={{ $text -}}
{{- else -}}
{{- $name }}="{{ $text | replace "\\" "\\\\" | replace "\"" "\\\"" }}"
{{- end -}}
{{- end -}}

{{/* Takes the values, and replaces the text of a my.cnf in `settings` with its server options. */}}
{{- define "pilotmesh.mysql.readSettings" -}}
{{- $options := dict -}}
{{- $isForServer := true -}}
{{- range $index, $raw := splitList "\n" .settings -}}
  {{- $line := trim $raw -}}
  {{- $where := printf "settings is a my.cnf in which line %d is" (add1 $index) -}}
  {{- if regexMatch "^([#;]|$)" $line -}}
  {{- else if hasPrefix "!include" $line -}}
    {{- fail (print $where " an include: write those options out") -}}
  {{- else if regexMatch "^(?i)\\[ *mysqld-[0-9.]+ *\\]" $line -}}
    {{- fail (print $where " a group for one server version: move the options that apply to [mysqld]") -}}
  {{- else if regexMatch "^\\[.*\\]" $line -}}
    {{- $isForServer = regexMatch "^(?i)\\[ *(mysqld|server) *\\]" $line -}}
  {{- else if $isForServer -}}
    {{- $option := regexFind "^([^#\"']|\"[^\"]*\"|'[^']*')*" $line -}}
    {{- $parts := regexSplit "\\s*=\\s*" (trim $option) 2 -}}
    {{- if not (and (regexMatch "^[a-z][-a-z0-9_.]*$" (first $parts)) (regexMatch "^(#|$)" (trimPrefix $option $line))) -}}
      {{- fail (print $where " not an option: write NAME or NAME=VALUE, with the name in lower case") -}}
    {{- else if contains "\\" $option -}}
      {{- fail (print $where " an option with a backslash, which the chart cannot read: write settings as a mapping") -}}
    {{- end -}}
    {{- $name := first $parts | replace "-" "_" -}}
    {{- $value := eq (len $parts) 1 | ternary true (regexReplaceAll "^\"(.*)\"$|^'(.*)'$" (last $parts) "${1}${2}") -}}
    {{- if hasKey $options $name -}}
      {{- $earlier := get $options $name -}}
      {{- $value = append (kindIs "slice" $earlier | ternary $earlier (list $earlier)) $value -}}
    {{- end -}}
    {{- $_ := set $options $name $value -}}
  {{- end -}}
{{- end -}}
{{- $_ := set . "settings" $options -}}
{{- end -}}

{{/* The agent needs no additional arguments. */}}
{{- define "pilotmesh.mysql.agentArgs" -}}
{{- end -}}

{{/* A digest of the user's options, so that a change starts a rolling restart. Nothing if there are none. */}}
{{- define "pilotmesh.mysql.settingsDigest" -}}
{{- with .Values.settings }}{{ dict "settings" . | toJson | sha256sum | trunc 16 }}{{ end -}}
{{- end -}}

{{/* Drops nothing, but gives each name the spelling of the catalogs. */}}
{{- define "pilotmesh.mysql.dropStockSettings" -}}
{{- range keys .settings -}}
{{- if contains "-" . }}{{ include "pilotmesh.rename" (list $.settings . (replace "-" "_" .)) }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* The warnings in the release's notes. */}}
{{- define "pilotmesh.mysql.warnings" -}}
{{- $members := int64 .Values.members -}}
{{- if and .Release.IsInstall (eq (mod $members 2) 0) -}}
members is {{ $members }}, which tolerates no more failures than {{ sub $members 1 }}: use an odd number.
{{ end -}}
{{- range (include "pilotmesh.given" . | fromJson).all -}}
{{- if regexMatch "^MYSQL_(ROOT_PASSWORD(_FILE)?|RANDOM_ROOT_PASSWORD|ALLOW_EMPTY_PASSWORD)$" .name -}}
Variable {{ .name }} has no effect: the password is that of authentication.superuser.
{{ end -}}
{{- end -}}
{{- end -}}

{{/* The rules that the schema cannot express. */}}
{{- define "pilotmesh.mysql.check" -}}
{{- include "pilotmesh.mysql.checkOptions" . -}}
{{- $secrets := values (.Values.authentication | default dict) | compact -}}
{{- if ne (len $secrets) (len (uniq $secrets)) -}}
{{- fail "each field of authentication must name a Secret of its own, because each account has other privileges: create one with another username" -}}
{{- end -}}
{{- range (include "pilotmesh.given" . | fromJson).all -}}
{{- if and (eq .field "volumeMounts") (regexMatch "^/etc/(my\\.cnf.*|mysql(/|/my\\.cnf|/(mysql\\.)?conf\\.d(/.*)?)?)$" .name) -}}
{{- fail (printf "the mount at %s must be omitted, because the server reads only the pilot's option file: put the file's text in `settings`" .name) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "pilotmesh.mysql.checkOptions" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $owned := printf "((loose|skip|disable|enable|maximum)_)*(%s)" (join "|" $db.reservedSettings | replace "*" ".*") -}}
{{- range $name, $value := .Values.settings -}}
{{- if not (regexMatch "^[a-z][a-z0-9_.]*$" $name) -}}
{{- fail (printf "settings.%s must be the name of an option: write it in lower case and without leading dashes, such as max_connections" $name) -}}
{{- else if include "pilotmesh.matches" (list $owned $name) -}}
{{- fail (printf "settings.%s is managed by the pilot: remove it; for accounts use `authentication`, and for certificates `tls`" $name) -}}
{{- end -}}
{{- range kindIs "slice" $value | ternary $value (list $value) -}}
{{- if or (has (kindOf .) (list "map" "slice" "invalid")) (regexMatch "\\p{Cc}" (toString .)) -}}
{{- fail (printf "settings.%s must be one line of text, a number, a boolean or a list of them: write options directly below `settings`, and `true` for one that has no value" $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
