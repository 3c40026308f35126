{{- /*
A set without `replicas` begins with one pod. Where a set was deleted and its pods were left, a new one would take them in and
end all but the first, before the Job of first-size.yaml can give it their number.
*/ -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $version := .Values.version | default (include "pilotmesh.imageFacts" . | fromYaml).supported | default $db.versions.default -}}
{{- $name := include "pilotmesh.name" . -}}
{{- $pool := include "pilotmesh.firstPool" . | fromJson -}}
{{- if not (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) -}}
{{- with lookup "v1" "Pod" .Release.Namespace (printf "%s-1" $name) -}}
{{- if not (or .metadata.ownerReferences .metadata.deletionTimestamp) -}}
{{- fail (printf "StatefulSet %s does not exist but its pods are running: Helm would create it with one replica and terminate all other members; recreate it yourself first, with its previous `replicas` (see docs/tasks/expand-volumes.md)" $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- /* Kubernetes would refuse these immutable fields, but only after Helm has changed the Services. */ -}}
{{- with (lookup "apps/v1" "StatefulSet" .Release.Namespace $name).spec -}}
{{- $selects := and .selector (ne (toJson .selector.matchLabels) (include "pilotmesh.selector" $ | fromYaml | toJson)) -}}
{{- if or $selects (and .serviceName (ne .serviceName (include "pilotmesh.serviceName" $))) -}}
{{- /* A changed `database` has a simpler remedy. */ -}}
{{- include "pilotmesh.check" $ -}}
{{- fail (printf "StatefulSet %s has the selector %s and the serviceName %q, which are not this chart's for %s and cannot change: install under another name, keep managing it with its own manifests, or use `pilot adopt --values` (see docs/tasks/adopt.md)" $name (toJson .selector) (.serviceName | default "") $db.name) -}}
{{- end -}}
{{- range .volumeClaimTemplates -}}
{{- $class := .spec.storageClassName | default "" -}}
{{- if and (eq .metadata.name (include "pilotmesh.claimTemplate" $)) $pool.storage.class (ne $class (toString $pool.storage.class)) -}}
{{- fail (printf "storage.class is %q, but StatefulSet %s has %s and a PVC cannot move to another StorageClass: %s, or restore a backup into a new cluster (see docs/tasks/restore.md). If no PVC was ever bound, uninstall, delete the PVCs and install again" (toString $pool.storage.class) $name (ternary "the default class" (quote $class) (empty $class)) (ternary "remove the value" "set it back" (empty $class))) -}}
{{- end -}}
{{- end -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "pilotmesh.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
    app.kubernetes.io/version: {{ $version | quote }}
  {{- $guard := include "pilotmesh.guardAnnotations" . | fromJson }}
  {{- if or $guard .Values.document .Values.stopped .Values.restoreFrom }}
  annotations:
  {{- end }}
  {{- range $key, $value := $guard }}
    {{ $key }}: {{ quote $value }}
  {{- end }}
  {{- if .Values.stopped }}
    pilotmesh.io/stopped: "true"
  {{- end }}
  {{- if .Values.followMembers }}
    {{- include "pilotmesh.checkFollowMembers" . }}
    request.pilotmesh.io/members: {{ int64 $pool.members | quote }}
  {{- end }}
  {{- if .Values.restoreFrom }}
    # The restore waits for this many members, although the StatefulSet starts with one pod.
    request.pilotmesh.io/restore-members: {{ int64 $pool.members | quote }}
  {{- end }}
  {{- if .Values.document }}
    pilotmesh.io/document: {{ include "pilotmesh.documentDigests" . | quote }}
  {{- end }}
  {{- if and .Values.document (include "pilotmesh.poolPlacement" . | fromJson) }}
    pilotmesh.io/shared-placement: {{ pick (include "pilotmesh.sharedPodTemplate" . | fromYaml).spec "nodeSelector" "tolerations" "affinity" | toJson | quote }}
  {{- end }}
spec:
  serviceName: {{ include "pilotmesh.serviceName" . }}
  # `replicas` is left out on purpose: Helm would reset it, and so scale the cluster, at every upgrade and
  # rollback. The Job in first-size.yaml sets the initial count.
  # All pods are created at once, and the pilots decide when each database starts.
  podManagementPolicy: Parallel
  updateStrategy:
    type: OnDelete
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      {{- include "pilotmesh.selector" . | nindent 6 }}
  template:
    {{- include "pilotmesh.podTemplate" . | nindent 4 }}
  volumeClaimTemplates:
    {{- range $number, $storage := list $pool.storage .Values.commitLog | compact }}
    - metadata:
        name: {{ index (list (include "pilotmesh.claimTemplate" $) "commitlog") $number }}
        {{- range $field, $entries := include "pilotmesh.nonEmpty" $.Values.volumeClaims | fromJson }}
        {{ $field }}: {{ toJson $entries }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .class }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ include "pilotmesh.amount" .size }}
    {{- end }}
