{{- /*
A Job creates the mesh key inside the cluster, so that it is in no manifest and no Helm revision, and every rendering is the same. The
Job may only create Secrets, so it cannot change an existing key. It is not a hook: it must run after a parent chart's image pull
Secret exists, and before the pods are ready.
*/ -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $secret := include "pilotmesh.keys" . -}}
{{- if not (or .Values.keys (include "pilotmesh.access" .) (lookup "v1" "Secret" .Release.Namespace $secret)) -}}
{{- $rule := dict "apiGroups" (list "") "resources" (list "secrets") "verbs" (list "create") -}}
{{- $labels := printf "--labels=app.kubernetes.io/name=%s,app.kubernetes.io/instance=%s" $db.name (include "pilotmesh.name" .) -}}
{{- include "pilotmesh.job" (dict "root" . "purpose" "keys" "rules" (list $rule) "args" (list "setup" "keys" $secret $labels)) }}
{{- else if and .Values.followMembers (not (or .Values.keys (include "pilotmesh.access" .))) -}}
{{- /* Helm 3 cannot roll back to an object that the failed revision lacks, and the first revision has these. */ -}}
{{- include "pilotmesh.job" (dict "root" . "purpose" "keys" "rules" list) }}
{{- end }}
