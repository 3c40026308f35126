{{/*
Keeps an omitted value from changing an existing cluster. protocol/src/defaults.rs has the same decision for the pilots and the Jobs.

- Helm reads the cluster state, in pilotmesh.checkOmitted.
- Argo CD runs the hook in names-check.yaml before it changes anything.
- After `kubectl apply`, the annotations below pause the coordinator, and the Job in access.yaml creates no Secret for new pods.
*/}}

{{/* The paths of the omitted fields, with commas. */}}
{{- define "pilotmesh.omittedPaths" -}}
{{- $paths := list -}}
{{- range .Omitted }}{{ $paths = append $paths .path }}{{ end -}}
{{- join "," $paths -}}
{{- end -}}

{{/* Fails if the cluster has members, and has not run with the default of an omitted field. */}}
{{- define "pilotmesh.checkOmitted" -}}
{{- $name := include "pilotmesh.name" . -}}
{{- $record := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-pilots") | dig "data" "record" "{}" | fromJson -}}
{{- $lines := list -}}
{{- range .Omitted -}}
  {{- if not (has .path ($record.defaults | default list)) }}{{ $lines = append $lines .line }}{{ end -}}
{{- end -}}
{{- if and $lines (or $record.members $record.retired) -}}
  {{- fail (printf "the values omit fields whose defaults would change the cluster %s: to keep it as it is, merge these lines into them and deploy again:\n  %s" $name (join "\n  " $lines)) -}}
{{- end -}}
{{- end -}}

{{/* The StatefulSet's annotations for that decision, as JSON. */}}
{{- define "pilotmesh.guardAnnotations" -}}
{{- $defaults := list -}}
{{- if .Values.secure }}{{ $defaults = append $defaults "secure" }}{{ end -}}
{{- if .Values.followMembers }}{{ $defaults = append $defaults "followMembers" }}{{ end -}}
{{- if eq (toString .Values.spread.nodes) "required" }}{{ $defaults = append $defaults "spread.nodes" }}{{ end -}}
{{- $annotations := dict "request.pilotmesh.io/defaults" (join "," $defaults) "request.pilotmesh.io/omitted" (include "pilotmesh.omittedPaths" .) -}}
{{- /* Helm and Argo CD have checked by then. Only the discovery of a real API server lists kinds. */ -}}
{{- if and .Omitted (not (.Capabilities.APIVersions.Has "batch/v1/Job")) -}}
  {{- $lines := list -}}
  {{- range .Omitted }}{{ $lines = append $lines (printf "`%s`" .line) }}{{ end -}}
  {{- $_ := set $annotations "request.pilotmesh.io/pause" (print "Only for pilots before 0.5.0. Do not resume, but add to the values and apply again: " (join ", " $lines)) -}}
{{- end -}}
{{- include "pilotmesh.nonEmpty" $annotations -}}
{{- end -}}

{{/* Takes the root and a Job's `rules` and `args`. Adds what makes that Job fail if an omitted field would change the cluster. */}}
{{- define "pilotmesh.addOmittedCheck" -}}
{{- $job := last . -}}
{{- with include "pilotmesh.omittedPaths" (first .) -}}
  {{- $state := dict "apiGroups" (list "") "resources" (list "configmaps") "resourceNames" (list (print (include "pilotmesh.name" (first $)) "-pilots")) "verbs" (list "get") -}}
  {{- $_ := set $job "rules" (append $job.rules $state) -}}
  {{- $_ = set $job "args" (append $job.args (print "--omitted=" .)) -}}
{{- end -}}
{{- end -}}
