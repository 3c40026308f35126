{{- /* Makes the deployment fail unless the database serves with these values. Nothing else depends on this hook. */ -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- with .Values.wait -}}
{{- if not $.Values.followMembers }}{{ fail "wait must not come with `followMembers: false`, because it must know how many members to expect: remove one of the two" }}{{ end -}}
{{- $name := include "pilotmesh.name" $ -}}
{{- $rules := include "pilotmesh.waitRules" $name | fromYamlArray -}}
{{- if $.Values.document -}}
  {{- with lookup "apps/v1" "StatefulSet" $.Release.Namespace $name -}}
    {{- if not (dig "metadata" "annotations" "pilotmesh.io/document" "" .) -}}
      {{- fail "running pilots do not follow a new `document`, so `wait` would time out: upgrade once without `wait`, and run `kubectl rollout restart` on the StatefulSet" -}}
    {{- end -}}
  {{- end -}}
  {{- $rules = append $rules (dict "apiGroups" (list "pilotmesh.io") "resources" (list $db.plural) "resourceNames" (list $name) "verbs" (list "get")) -}}
{{- end -}}
{{- $secrets := list -}}
{{- range $.Values.users }}{{ $secrets = append $secrets (include "pilotmesh.userSecret" (list $ .)) }}{{ end -}}
{{- with $secrets -}}
  {{- $rules = append $rules (dict "apiGroups" (list "") "resources" (list "secrets") "resourceNames" . "verbs" (list "get")) -}}
{{- end -}}
{{- $args := list "wait" $name "--namespace=$(POD_NAMESPACE)" "--direct" (print "--timeout=" .) -}}
{{- include "pilotmesh.job" (dict "root" $ "purpose" "wait" "hook" "post-install,post-upgrade,post-rollback" "duringSync" true "attempts" 1 "rules" $rules "args" $args) }}
{{- end }}

{{- define "pilotmesh.waitRules" -}}
- { apiGroups: [apps], resources: [statefulsets], verbs: [list] }
- { apiGroups: [apps], resources: [controllerrevisions], verbs: [get] }
- { apiGroups: [""], resources: [pods, events], verbs: [list] }
- { apiGroups: [""], resources: [configmaps], resourceNames: [{{ . }}-pilots, {{ . }}-policy], verbs: [get] }
{{- end -}}
