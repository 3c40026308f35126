{{- /*
The keys of the mesh, where the values name no Secret and there is none yet. A hook, not a part of the release: Helm makes
it and then forgets it. As a part of the release it would hold, in each stored revision, the keys of that time, and a
rollback would bring back keys that were rotated away. The policy of deletion says "after a failure" because Helm's
default is to delete an object of that name before it makes one.
*/ -}}
{{- if not .Values.keys -}}
{{- if not (lookup "v1" "Secret" .Release.Namespace (include "pilotmesh.keys" .)) -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "pilotmesh.keys" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-10"
    helm.sh/hook-delete-policy: hook-failed
    helm.sh/resource-policy: keep
stringData:
  first: {{ randBytes 32 | quote }}
  # The key used for sending. During a rotation, change it only after all pilots have the new key.
  primary: first
{{- end }}
{{- end }}
