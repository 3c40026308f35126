{{/*
Merges `patch` into `into`, in place, like a strategic merge patch: null removes a field, the items of the lists below are matched by
their key, and any other list is replaced. A variable or volume is replaced whole, because it can have only one source. New init
containers come first, and required anti-affinity terms add up.
*/}}
{{- define "pilotmesh.merge" -}}
{{- $keys := dict "containers" "name" "initContainers" "name" "env" "name" "volumes" "name" "imagePullSecrets" "name" "volumeMounts" "mountPath" "ports" "containerPort" "topologySpreadConstraints" "topologyKey" -}}
{{- range $field, $value := .patch -}}
  {{- $old := get $.into $field -}}
  {{- if kindIs "invalid" $value -}}
    {{- $_ := unset $.into $field -}}
  {{- else if and (kindIs "map" $value) (kindIs "map" $old) -}}
    {{- include "pilotmesh.merge" (dict "into" $old "patch" $value) -}}
  {{- else if and (hasKey $keys $field) (kindIs "slice" $value) (kindIs "slice" $old) -}}
    {{- $key := get $keys $field -}}
    {{- $added := list -}}
    {{- range $item := $value -}}
      {{- $same := dict -}}
      {{- range $old }}{{ if eq (get . $key | toString) (get $item $key | toString) }}{{ $same = . }}{{ end }}{{ end -}}
      {{- if $same -}}
        {{- if has $field (list "env" "volumes") }}{{ range keys $same }}{{ $_ := unset $same . }}{{ end }}{{ end -}}
        {{- include "pilotmesh.merge" (dict "into" $same "patch" $item) -}}
      {{- else -}}
        {{- $added = append $added $item -}}
      {{- end -}}
    {{- end -}}
    {{- $_ := set $.into $field (eq $field "initContainers" | ternary (concat $added $old) (concat $old $added)) -}}
  {{- else if and (eq $field "requiredDuringSchedulingIgnoredDuringExecution") (kindIs "slice" $value) (kindIs "slice" $old) -}}
    {{- $_ := set $.into $field (concat $old $value) -}}
  {{- else -}}
    {{- $_ := set $.into $field $value -}}
  {{- end -}}
{{- end -}}
{{- end -}}
