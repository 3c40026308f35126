{{- $_ := include "pilotmesh.profile" . -}}
# `helm test` passes if a pilot answers and there is a coordinator that can make decisions.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "pilotmesh.name" . }}-test-status
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.otherPodLabels" . | nindent 4 }}
    {{- include "pilotmesh.chart" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    {{- (include "pilotmesh.podTemplate" . | fromYaml).spec.securityContext | toYaml | nindent 4 }}
  {{- with include "pilotmesh.pullSecrets" . }}
  {{- . | trim | nindent 2 }}
  {{- end }}
  {{- with include "pilotmesh.where" .Values.pod }}
  {{- . | trim | nindent 2 }}
  {{- end }}
  containers:
    - name: status
      {{- include "pilotmesh.pilotImage" . | nindent 6 }}
      args:
        - status
        - --url=http://{{ include "pilotmesh.name" . }}-members:7300
      resources:
        {{- include "pilotmesh.pilotResources" . | nindent 8 }}
      securityContext:
        {{- include "pilotmesh.restricted" true | nindent 8 }}
