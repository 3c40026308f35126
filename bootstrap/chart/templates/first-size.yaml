{{- /*
Gives the set its first size. Kubernetes makes a set without `replicas` with one pod; this raises it once to `members`, or
to the size that the cluster's record tells where the cluster was there before. What it did is noted on the set, so that
running it again changes nothing. It also scales to zero and back when `stopped` changes, and repairs pods that never started.

With `followMembers` it is no hook, because a hook runs only once the whole release is ready, which may depend on this Job.
Each revision then has a Job of its own, which a rollback creates again.

The output of `helm template` is applied without hooks. Without `followMembers`, it therefore has a second Job, which only repairs pods:
`members` may be stale there, so that Job must not scale.
*/ -}}
{{- $_ := include "pilotmesh.profile" . -}}
{{- $jobs := list (ternary "sync" "hook" (not (empty .Values.followMembers))) -}}
{{- if not (or .Values.followMembers (.Capabilities.APIVersions.Has "batch/v1/Job")) }}{{ $jobs = append $jobs "repair" }}{{ end -}}
{{- range $job := $jobs }}
{{- $isHook := eq $job "hook" }}
{{- with $ }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ ternary (print (include "pilotmesh.name" .) "-first-size") (include "pilotmesh.syncJob" .) $isHook }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.otherPodLabels" . | nindent 4 }}
    {{- include "pilotmesh.chart" . | nindent 4 }}
  annotations:
    {{- if $isHook }}
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    {{- if .Values.restoreFrom }}
    # Argo CD would run this once the pods are ready, but they wait for the restore, and the restore waits for this.
    argocd.argoproj.io/hook: Sync
    {{- end }}
    {{- else }}
    {{- include "pilotmesh.atEachSync" . | nindent 4 }}
    {{- end }}
spec:
  backoffLimit: 6
  {{- with include "pilotmesh.jobExpiry" . }}
  {{ . }}
  {{- end }}
  template:
    metadata:
      labels:
        {{- include "pilotmesh.otherPodLabels" . | nindent 8 }}
        # A service mesh's proxy would keep the Job from completing.
        sidecar.istio.io/inject: "false"
      annotations:
        linkerd.io/inject: disabled
    spec:
      restartPolicy: Never
      # The pilots' Role includes the permissions that this Job needs.
      serviceAccountName: {{ include "pilotmesh.account" . }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext:
        {{- (include "pilotmesh.podTemplate" . | fromYaml).spec.securityContext | toYaml | nindent 8 }}
      {{- with include "pilotmesh.pullSecrets" . }}
      {{- . | trim | nindent 6 }}
      {{- end }}
      {{- with include "pilotmesh.where" .Values.pod }}
      {{- . | trim | nindent 6 }}
      {{- end }}
      containers:
        - name: {{ eq $job "repair" | ternary "repair-pods" "first-size" }}
          {{- include "pilotmesh.pilotImage" . | nindent 10 }}
          args:
            {{- if eq $job "repair" }}
            - repair-pods
            - {{ include "pilotmesh.name" . | quote }}
            {{- else }}
            - first-size
            - {{ include "pilotmesh.name" . | quote }}
            - --members={{ int64 (include "pilotmesh.firstPool" . | fromJson).members }}
            {{- if and .Values.document (not .Values.pools) }}
            - --document
            {{- end }}
            {{- with .Values.racks }}
            - --racks={{ len . }}
            {{- end }}
            {{- if .Values.stopped }}
            - --stopped
            {{- end }}
            {{- end }}
          env:
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - { name: PILOT_REPAIR_PODS, value: "true" }
          resources:
            {{- include "pilotmesh.pilotResources" . | nindent 12 }}
          securityContext:
            {{- include "pilotmesh.restricted" true | nindent 12 }}
{{- end }}
{{- end }}
