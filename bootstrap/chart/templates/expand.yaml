{{- /* A StatefulSet's claim templates are immutable. So if storage.size has changed, `pilot expand` recreates it before the upgrade. */ -}}
{{- $_ := include "pilotmesh.profile" . -}}
{{- $name := include "pilotmesh.name" . -}}
{{- $size := (include "pilotmesh.firstPool" . | fromJson).storage.size -}}
{{- $rules := include "pilotmesh.expandRules" $name | fromYamlArray -}}
{{- /* The other StatefulSets get their owner back. On OpenShift that takes the permission to delete them. */ -}}
{{- $others := list -}}
{{- with .Values.pools | default .Values.racks -}}
{{- range rest . }}{{ $others = append $others (printf "%s-%v" $name .name) }}{{ end -}}
{{- end -}}
{{- with $others -}}
{{- $rules = append $rules (dict "apiGroups" (list "apps") "resources" (list "statefulsets") "resourceNames" . "verbs" (list "patch" "delete")) -}}
{{- end -}}
{{- $args := list "expand" "-n" $.Release.Namespace $name (include "pilotmesh.scalar" (list $size)) -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- range dig "spec" "volumeClaimTemplates" list $set -}}
{{- $now := .spec.resources.requests.storage -}}
{{- $growth := sub (include "pilotmesh.bytes" $size) (include "pilotmesh.bytes" $now) -}}
{{- if and (eq .metadata.name (include "pilotmesh.claimTemplate" $)) $growth -}}
{{- /* A lower size withdraws an expansion that has not happened. */ -}}
{{- $claim := lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "%s-%s-0" .metadata.name $name) -}}
{{- $requested := dig "spec" "resources" "requests" "storage" $now $claim -}}
{{- if and (lt $growth 0) (lt (include "pilotmesh.bytes" $size | int64) (include "pilotmesh.bytes" $requested | int64)) -}}
{{- $capacity := include "pilotmesh.refusedCapacity" (list $.Release.Namespace (printf "%s-%s" .metadata.name $name) (dig "spec" "replicas" 1 $set)) -}}
{{- if not $capacity -}}
{{- fail (printf "storage.size is %v but volumes cannot shrink: set it to %v or more" $size $requested) -}}
{{- else if le (include "pilotmesh.bytes" $size | int64) (include "pilotmesh.bytes" $capacity | int64) -}}
{{- fail (printf "storage.size is %v but Kubernetes cannot take all of a refused expansion back: set it above %v" $size $capacity) -}}
{{- end -}}
{{- end -}}
{{- include "pilotmesh.job" (dict "root" $ "purpose" "expand" "hook" "pre-upgrade" "rules" $rules "args" $args) }}
{{- end -}}
{{- end -}}
{{- /* After a failed upgrade, this revision's Jobs still exist. They would not run again, and Helm 3 refuses to roll back over them. */ -}}
{{- $jobs := list -}}
{{- if .Values.followMembers -}}
{{- $keys := print (include (print .Template.BasePath "/access.yaml") .) (include (print .Template.BasePath "/keys.yaml") .) -}}
{{- $binding := include (print .Template.BasePath "/binding.yaml") . -}}
{{- $jobs = list (include "pilotmesh.syncJob" .) (regexFind (print $name "-keys-[0-9a-f]{5}") $keys) (regexFind (print $name "-bind-[0-9a-f]{5}") $binding) | compact -}}
{{- $rules = append $rules (dict "apiGroups" (list "batch") "resources" (list "jobs") "resourceNames" $jobs "verbs" (list "delete")) -}}
{{- end -}}
{{- /* A rollback renders nothing and runs the hooks of the revision that it returns to, so every revision needs this one. */}}
{{- include "pilotmesh.job" (dict "root" $ "purpose" "rollback" "hook" "pre-rollback" "rules" $rules "args" $args "flag" "PILOT_EXPAND_ROLLBACK" "staleJobs" $jobs) }}

{{- /* The capacity of a PVC whose expansion the storage driver has refused for good, if there is one. Its request may be lowered. */ -}}
{{- define "pilotmesh.refusedCapacity" -}}
{{- $capacity := "" -}}
{{- range $ordinal := until (index . 2 | int) -}}
{{- $claim := lookup "v1" "PersistentVolumeClaim" (index $ 0) (printf "%s-%d" (index $ 1) $ordinal) -}}
{{- if regexMatch "Resize(Infeasible|Failed)$" (dig "status" "allocatedResourceStatuses" "storage" "" $claim) -}}
{{- $capacity = dig "status" "capacity" "storage" "" $claim -}}
{{- end -}}
{{- end -}}
{{- $capacity -}}
{{- end -}}

{{- define "pilotmesh.expandRules" -}}
- { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote . }}], verbs: [get, patch, delete] }
- { apiGroups: [apps], resources: [statefulsets], verbs: [create, list] }
- { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list] }
- { apiGroups: [""], resources: [configmaps], resourceNames: [{{ . }}-pilots], verbs: [get] }
- { apiGroups: [""], resources: [configmaps], resourceNames: [{{ . }}-expand], verbs: [get, delete] }
- { apiGroups: [""], resources: [configmaps], verbs: [create] }
{{- end -}}
