{{/* Refuses the usual mistakes in a policy. The hook in policy-check.yaml finds the rest. */}}
{{- define "pilotmesh.checkPolicy" -}}
{{- $policy := .Values.policy | default dict -}}
{{- range $section := list "backup" "repair" "windows" -}}
{{- range $key := list "schedule" "verifySchedule" "drillSchedule" -}}
{{- $written := get (get $policy $section | default dict) $key | default "" | toString -}}
{{- /* The pilots take any of Unicode's spaces, such as the no-break space in text from a web page. */ -}}
{{- $cron := regexReplaceAll `[\s\v\x{85}\p{Z}]+` $written " " | trim -}}
{{- $hasDefault := has (print $section "." $key) (list "backup.schedule" "backup.drillSchedule" "repair.schedule") -}}
{{- if and $cron (not (and $hasDefault (eq $cron "never"))) (not (regexMatch `^(@[A-Za-z]+|\S+(\s+\S+){4})$` $cron)) -}}
{{- fail (printf "policy.%s.%s is %q but must have five fields: write minute, hour, day of month, month and day of week, for example \"0 3 * * SUN\"" $section $key $cron) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $failover := ($policy.health).failover | default "automatic" | toString -}}
{{- if not (has $failover (list "automatic" "manual")) -}}
{{- fail (printf "policy.health.failover is %q but must be automatic or manual" $failover) -}}
{{- end -}}
{{- end -}}

{{- define "pilotmesh.policy" -}}
apiVersion: pilotmesh.io/v1alpha1
kind: ClusterPolicy
metadata:
  name: {{ include "pilotmesh.name" . | quote }}
spec:
  {{- .Values.policy | default dict | toYaml | nindent 2 }}
{{- end -}}
