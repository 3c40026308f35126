{{/*
Rewrites the values in place to the spelling of the cluster resource: Kubernetes' and Java's names and units are translated, and
`settings` may be a whole configuration file. Takes `values` and the profile `db`, and prints the names of dropped settings.
*/}}
{{- define "pilotmesh.normalize" -}}
{{- $values := .values -}}
{{- range $of := list $values ($values.pod | default dict) -}}
  {{- range $field, $value := $of }}{{ if kindIs "invalid" $value }}{{ $_ := unset $of $field }}{{ end }}{{ end -}}
{{- end -}}
{{- range concat (list $values) ($values.pools | default list) -}}
  {{- include "pilotmesh.rename" (list . "replicas" "members") -}}
  {{- if .heap }}{{ $_ := set . "heap" (trimSuffix "i" .heap | upper) }}{{ end -}}
  {{- include "pilotmesh.rename" (list .storage "storageClassName" "class") -}}
  {{- include "pilotmesh.rename" (list .commitLog "storageClassName" "class") -}}
  {{- include "pilotmesh.rename" (list .pod "priorityClassName" "priorityClass") -}}
{{- end -}}
{{- with $values.imagePullSecrets -}}
  {{- $names := list -}}
  {{- range . }}{{ if kindIs "map" . }}{{ $names = append $names .name }}{{ else }}{{ $names = append $names . }}{{ end }}{{ end -}}
  {{- $_ := set $values "imagePullSecrets" $names -}}
{{- end -}}
{{- if and (hasKey $values "grace") (not (kindIs "string" $values.grace)) -}}
  {{- $_ := set $values "grace" (printf "%ds" (int64 $values.grace)) -}}
{{- end -}}
{{- with $values.version -}}
  {{- $release := regexReplaceAll "^([0-9]+)$" (toString .) "${1}.0" -}}
  {{- $_ := set $values "version" (or $values.image (hasSuffix ".0" $.db.versions.default) | empty | ternary (toString .) $release) -}}
{{- end -}}
{{- if and (kindIs "string" $values.settings) (.db.rendering).hasOwnFileFormat -}}
  {{- include (printf "pilotmesh.%s.readSettings" .db.family) $values -}}
{{- else if kindIs "string" $values.settings -}}
  {{- $_ := set $values "settings" (fromYaml $values.settings) -}}
  {{- with $values.settings.Error }}{{ fail (printf "settings is not a valid configuration file: %s" .) }}{{ end -}}
{{- end -}}
{{- with $values.settings -}}
  {{- include "pilotmesh.pruneSettings" (dict "values" $values "rules" $.db.rules "prefix" "" "settings" .) -}}
  {{- include (printf "pilotmesh.%s.dropStockSettings" $.db.family) $values -}}
{{- end -}}
{{- end -}}

{{/* Takes a mapping or nothing, the old key and the new key. */}}
{{- define "pilotmesh.rename" -}}
{{- $of := first . | default dict -}}
{{- if hasKey $of (index . 1) -}}
  {{- if hasKey $of (last .) }}{{ fail (printf "%s and %s are the same field: remove one of the two" (index . 1) (last .)) }}{{ end -}}
  {{- $_ := unset (set $of (last .) (get $of (index . 1))) (index . 1) -}}
{{- end -}}
{{- end -}}

{{- define "pilotmesh.pruneSettings" -}}
{{- range $key, $value := .settings -}}
  {{- $name := print $.prefix $key -}}
  {{- $text := include "pilotmesh.scalar" (list $value) -}}
  {{- if and $value (kindIs "map" $value) -}}
    {{- include "pilotmesh.pruneSettings" (dict "values" $.values "rules" $.rules "prefix" (print $name ".") "settings" $value) -}}
    {{- if not $value }}{{ $_ := unset $.settings $key }}{{ end -}}
  {{- else if eq $name $.rules.clusterNameSetting -}}
    {{- if not (or $.values.clusterName (eq $text $.rules.stockClusterName)) }}{{ $_ := set $.values "clusterName" $text }}{{ end -}}
    {{- if has $text (list $.values.clusterName $.rules.stockClusterName) }}{{ $_ := unset $.settings $key }}{{ end -}}
  {{- else -}}
    {{- range $.rules.ignoredSettings -}}
      {{- if and (include "pilotmesh.matches" (list (first .) $name)) (include "pilotmesh.matches" (list (last .) $text)) -}}
        {{- $_ := unset $.settings $key }} {{ $name -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* The only item of a list as text, or nothing if it is not a string, number or boolean. */}}
{{- define "pilotmesh.scalar" -}}
{{- if kindIs "string" (first .) }}{{ first . }}{{ else if not (has (kindOf (first .)) (list "map" "slice" "invalid")) }}{{ first . | toJson }}{{ end -}}
{{- end -}}

{{/* Takes a pattern and a text. Not empty if the pattern matches all of it. */}}
{{- define "pilotmesh.matches" -}}
{{- if mustRegexMatch (printf "^(?:%s)$" (first .)) (last .) }}true{{ end -}}
{{- end -}}
