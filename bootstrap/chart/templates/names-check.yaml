{{- /*
Helm refuses another server's objects itself, and so does set.yaml. Neither can if the chart is rendered without a cluster, as by
Argo CD, which runs this hook before it changes anything. It also makes the check of _guard.tpl.
*/ -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- /* Every namespace has this ConfigMap. One that Helm has yet to create still has a list. */ -}}
{{- if and (or .Values.followMembers .Omitted) (not (lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt")) -}}
{{- if not (lookup "v1" "ConfigMap" .Release.Namespace "") -}}
{{- $name := include "pilotmesh.name" . -}}
{{- $headless := include "pilotmesh.serviceName" . -}}
{{- $client := include "pilotmesh.clientService" . -}}
{{- $others := list -}}
{{- if $db.hasPrimary }}{{ $others = append $others (print $name "-read") }}{{ end -}}
{{- if .Values.pooler }}{{ $others = append $others (print $name "-pooler") }}{{ end -}}
{{- $sets := dict "apiGroups" (list "apps") "resources" (list "statefulsets") "resourceNames" (list $name) "verbs" (list "get") -}}
{{- $services := dict "apiGroups" (list "") "resources" (list "services") "resourceNames" (concat (list $client $headless) $others) "verbs" (list "get") -}}
{{- $selector := include "pilotmesh.selector" . | fromYaml | toJson -}}
{{- $args := list "check-names" $name (print "--selector=" $selector) (print "--headless-service=" $headless) (print "--client-service=" $client) -}}
{{- range $others }}{{ $args = append $args (print "--other-service=" .) }}{{ end -}}
{{- $job := dict "root" . "purpose" "names" "hook" "pre-install" "attempts" 2 "rules" (list $sets $services) "args" $args -}}
{{- include "pilotmesh.addOmittedCheck" (list . $job) -}}
{{- include "pilotmesh.job" $job }}
{{- end }}
{{- end }}
