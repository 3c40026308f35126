{{/* The errors in the database's settings according to the catalogs in settings/, one per line. */}}
{{- define "pilotmesh.settingsErrors" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml }}
{{- if not (regexMatch "^[-_. A-Za-z0-9]{1,53}$" (.Values.clusterName | default "unset")) }}
  clusterName is {{ quote .Values.clusterName }} but must be up to 53 letters, digits, spaces and `-_.`: choose another name
{{- end }}
{{- $all := include "pilotmesh.allSettings" . | fromJson }}
{{- if and $all (ne (toString .Values.checkSettings) "false") }}
  {{- $catalog := include "pilotmesh.catalog" . | fromJson }}
  {{- $catalog = merge $catalog (dict "db" $db "lines" (fromYaml $catalog.text) "types" (.Files.Get "settings/types.yaml" | fromYaml)) }}
  {{- range $field, $settings := $all }}
    {{- include "pilotmesh.nestedSettingsErrors" (dict "catalog" $catalog "field" $field "prefix" "" "settings" $settings) }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* The server's `version`, and the `text` of its catalog or else of the newest, as JSON. */}}
{{- define "pilotmesh.catalog" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $version := (include "pilotmesh.imageFacts" . | fromYaml).supported | default .Values.version | default $db.versions.default -}}
{{- $exact := .Files.Get (printf "settings/%s-%s.yaml" $db.name (splitList "." $version | first)) -}}
{{- $text := "" -}}
{{- range $path, $_ := .Files.Glob (printf "settings/%s-*" $db.name) }}{{ $text = $exact | default ($.Files.Get $path) }}{{ end -}}
{{- dict "version" $version "isExact" (not (empty $exact)) "text" $text | toJson -}}
{{- end -}}

{{/* Takes a catalog's lines and a name. Not empty if that is a field of a setting whose content the catalog does not describe. */}}
{{- define "pilotmesh.isUnchecked" -}}
{{- $words := splitList "." (last .) -}}
{{- range until (len $words) }}{{ if hasPrefix "any" (get (first $) (slice $words 0 . | join ".")) }}true{{ end }}{{ end -}}
{{- end -}}

{{- define "pilotmesh.nestedSettingsErrors" -}}
{{- $catalog := .catalog }}
{{- range $key, $value := .settings }}
  {{- $name := print $.prefix $key }}
  {{- $line := get $catalog.lines $name }}
  {{- $isInvalid := and (not $line) (include "pilotmesh.matches" (list $catalog.db.rules.invalidSettings $name)) }}
  {{- if and (not $line) (include "pilotmesh.isUnchecked" (list $catalog.lines $name)) }}
  {{- else if and (kindIs "map" $value) (or (contains (printf "\n%s." $name) $catalog.text) (not (or $line $isInvalid))) }}
    {{- include "pilotmesh.nestedSettingsErrors" (dict "catalog" $catalog "field" $.field "prefix" (print $name ".") "settings" $value) }}
  {{- else if $line }}
    {{- with include "pilotmesh.valueError" (dict "in" $ "line" $line "value" $value) }}
      {{ $.field }}.{{ $name }} must {{ . }}
    {{- end }}
  {{- else }}
    {{- $known := include "pilotmesh.typoOf" (list $name $catalog.text) }}
    {{- if or $known $isInvalid }}
      {{ $.field }}.{{ $name }} is unknown but must be a setting of {{ $catalog.db.title }} {{ $catalog.version }}:
      {{- if $known }} did you mean {{ $known }}?{{ else }} remove it; if your image does have it, set checkSettings to false{{ end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* The rule that a known setting breaks, if any. */}}
{{- define "pilotmesh.valueError" -}}
{{- $kind := splitList " " .line | first -}}
{{- $flag := splitList " " .line | rest | join "" -}}
{{- $type := get .in.catalog.types $kind -}}
{{- if hasPrefix "enum=" $kind -}}
  {{- $type = list (replace "enum=" "(?i)" $kind) (replace "enum=" "one of " $kind | replace "|" ", ") -}}
{{- end -}}
{{- $text := include "pilotmesh.scalar" (list .value) -}}
{{- if and (hasPrefix "renamed=" $flag) (hasKey .in.settings (trimPrefix "renamed=" $flag)) -}}
  not be set together with its new name, {{ trimPrefix "renamed=" $flag }}: remove it
{{- else if and (eq $flag "static") .in.catalog.isExact (eq .in.field "clusterSettings") -}}
  not be set here, because it is not a dynamic setting: move it to settings
{{- else if kindIs "invalid" .value -}}
  {{- if eq $flag "nonempty" }}have a value: remove it for the default{{ end -}}
{{- else if eq $kind "group" -}}
  be a mapping: write its fields below it
{{- else if and $type (not (contains "${" $text)) (not (include "pilotmesh.matches" (list (first $type) $text))) -}}
  be {{ last $type }}, not {{ quote $text }}
{{- end -}}
{{- end -}}

{{/* Takes a name and a catalog. Prints the setting that differs from it by one wrong, missing, extra or swapped letter. */}}
{{- define "pilotmesh.typoOf" -}}
{{- $name := regexFind "^[-.\\w]{0,200}" (first .) -}}
{{- $variants := list (print (regexQuoteMeta $name) ".") -}}
{{- range $at := until (len $name) -}}
  {{- $rest := substr $at -1 $name -}}
  {{- $swapped := regexReplaceAll "^(.)(.)" $rest "${2}${1}" -}}
  {{- $ends := printf "(.%s|.?%s|%s)" (regexQuoteMeta $rest) (substr 1 -1 $rest | regexQuoteMeta) (regexQuoteMeta $swapped) -}}
  {{- $variants = append $variants (print (substr 0 $at $name | regexQuoteMeta) $ends) -}}
{{- end -}}
{{- regexFind (printf "(?m)^(%s):" (join "|" $variants)) (last .) | trimSuffix ":" -}}
{{- end -}}
