{{- /* A StatefulSet's claim templates are immutable. So if storage.size has changed, `pilot expand` recreates it before the upgrade. */ -}}
{{- $_ := include "pilotmesh.profile" . -}}
{{- $name := include "pilotmesh.name" . -}}
{{- $size := (include "pilotmesh.firstPool" . | fromJson).storage.size -}}
{{- range dig "spec" "volumeClaimTemplates" list (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) -}}
{{- $now := .spec.resources.requests.storage -}}
{{- $growth := sub (include "pilotmesh.bytes" $size) (include "pilotmesh.bytes" $now) -}}
{{- if and (eq .metadata.name "data") $growth -}}
{{- if lt $growth 0 -}}
{{- fail (printf "storage.size is %v but volumes cannot shrink: set it to %v or more" $size $now) -}}
{{- end -}}
{{- $rules := include "pilotmesh.expandRules" $name | fromYamlArray -}}
{{- $args := list "expand" "-n" $.Release.Namespace $name (include "pilotmesh.scalar" (list $size)) -}}
{{- include "pilotmesh.job" (dict "root" $ "purpose" "expand" "hook" "pre-upgrade" "rules" $rules "args" $args) }}
{{- end -}}
{{- end -}}

{{- define "pilotmesh.expandRules" -}}
- { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote . }}], verbs: [get, patch, delete] }
- { apiGroups: [apps], resources: [statefulsets], verbs: [create] }
- { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list] }
- { apiGroups: [""], resources: [configmaps], resourceNames: [{{ . }}-pilots], verbs: [get] }
- { apiGroups: [""], resources: [configmaps], resourceNames: [{{ . }}-expand], verbs: [get, delete] }
- { apiGroups: [""], resources: [configmaps], verbs: [create] }
{{- end -}}
