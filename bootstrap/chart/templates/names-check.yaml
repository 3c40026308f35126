{{- /*
Helm refuses another server's objects itself, and so does set.yaml. Neither can if the chart is rendered without a cluster, as by
Argo CD, which runs this hook before it changes anything. Every namespace has that ConfigMap.
*/ -}}
{{- $_ := include "pilotmesh.profile" . -}}
{{- if and .Values.followMembers (not (lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt")) -}}
{{- $name := include "pilotmesh.name" . -}}
{{- $headless := include "pilotmesh.serviceName" . -}}
{{- $client := include "pilotmesh.clientService" . -}}
{{- $sets := dict "apiGroups" (list "apps") "resources" (list "statefulsets") "resourceNames" (list $name) "verbs" (list "get") -}}
{{- $services := dict "apiGroups" (list "") "resources" (list "services") "resourceNames" (list $client $headless) "verbs" (list "get") -}}
{{- $selector := include "pilotmesh.selector" . | fromYaml | toJson -}}
{{- $args := list "check-names" $name (print "--selector=" $selector) (print "--headless-service=" $headless) (print "--client-service=" $client) -}}
{{- include "pilotmesh.job" (dict "root" . "purpose" "names" "hook" "pre-install" "attempts" 2 "rules" (list $sets $services) "args" $args) }}
{{- end }}
