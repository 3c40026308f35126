{{- /*
The Job that creates the generated Secrets, in place of the one in keys.yaml, and the pilots' permission to keep them current. For an
existing cluster the Job is a hook, so that a refusal stops the upgrade before any pod changes.
*/ -}}
{{- $json := include "pilotmesh.access" . -}}
{{- if $json -}}
{{- $access := fromJson $json -}}
{{- $name := include "pilotmesh.name" . -}}
{{- $maintained := has (print $name "-certificate") $access.generated | ternary (list (print $name "-authority") (print $name "-certificate")) list -}}
{{- if .Values.pooler }}{{ $maintained = append $maintained (print $name "-pooler") }}{{ end -}}
{{- $passwords := list ((.Values.follow).server).secret -}}
{{- range .Values.users -}}
  {{- $maintained = append $maintained (include "pilotmesh.userSecret" (list $ .)) -}}
  {{- $passwords = append $passwords .passwordSecret -}}
{{- end -}}
{{- $secrets := dict "apiGroups" (list "") "resources" (list "secrets") -}}
{{- $rules := list -}}
{{- with $maintained }}{{ $rules = append $rules (merge (dict "resourceNames" (sortAlpha .) "verbs" (list "get" "update")) $secrets) }}{{ end -}}
{{- with compact $passwords | uniq }}{{ $rules = append $rules (merge (dict "resourceNames" (sortAlpha .) "verbs" (list "get")) $secrets) }}{{ end -}}
{{- $jobRules := $rules -}}
{{- if (.Values.follow).server -}}
  {{- $state := dict "apiGroups" (list "") "resources" (list "configmaps") "resourceNames" (list (print $name "-follow")) -}}
  {{- $rules = append $rules (set $state "verbs" (list "get" "update")) -}}
{{- end -}}
{{- with append $access.generated $access.clientTls | compact | uniq -}}
  {{- $jobRules = append $jobRules (merge (dict "resourceNames" (sortAlpha .) "verbs" (list "get")) $secrets) -}}
{{- end -}}
{{- $jobRules = append $jobRules (merge (dict "verbs" (list "create")) $secrets) -}}
{{- $jobRules = append $jobRules (dict "apiGroups" (list "") "resources" (list "persistentvolumeclaims") "verbs" (list "list")) -}}
{{- /* Linux limits an argument to 128 KiB, so it leaves out what no Secret depends on. */ -}}
{{- $argument := omit $access "members" -}}
{{- range ((include "pilotmesh.profile" . | fromYaml).security.declarations).fields -}}
  {{- if ne . "users" }}{{ $argument = omit $argument . }}{{ end -}}
{{- end -}}
{{- $job := dict "root" . "purpose" "keys" "rules" $jobRules "args" (list "create-secrets" (replace "$" "$$" (toRawJson $argument))) -}}
{{- include "pilotmesh.addOmittedCheck" (list . $job) -}}
{{- if and .Release.IsUpgrade (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) -}}
  {{- /* Helm 3 cannot roll back to an object that the failed revision lacks, and the first revision has these. */ -}}
  {{- if .Values.followMembers }}{{ include "pilotmesh.job" (dict "root" . "purpose" "keys" "rules" list) }}{{ end -}}
  {{- $job = set (set (set $job "purpose" "new-keys") "hook" "pre-upgrade,pre-rollback") "attempts" 2 -}}
{{- end -}}
{{- include "pilotmesh.job" $job }}
{{- if $rules }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-secrets
  namespace: {{ .Release.Namespace | quote }}
  {{- include "pilotmesh.metadata" (list . dict) | nindent 2 }}
rules:
  {{- toYaml $rules | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-secrets
  namespace: {{ .Release.Namespace | quote }}
  {{- include "pilotmesh.metadata" (list . dict) | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-secrets }
subjects:
  - { kind: ServiceAccount, name: {{ include "pilotmesh.account" . }}, namespace: {{ .Release.Namespace | quote }} }
{{- end }}
{{- end }}
