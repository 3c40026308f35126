{{/* The user's labels for pods that are no members, as JSON. */}}
{{- define "pilotmesh.helperLabels" -}}
{{- $labels := .Values.helperLabels | default dict -}}
{{- $selected := true -}}
{{- range $key, $value := include "pilotmesh.selector" . | fromYaml -}}
  {{- $selected = and $selected (eq (get $labels $key) $value) -}}
{{- end -}}
{{- if $selected }}{{ fail "helperLabels match the members' selector, so the Services would route to other pods: use other labels" }}{{ end -}}
{{- omit $labels "app.kubernetes.io/part-of" "app.kubernetes.io/managed-by" "helm.sh/chart" "pilotmesh.io/set" "pilotmesh.io/egress" "sidecar.istio.io/inject" | toJson -}}
{{- end -}}

{{/* The annotations with which Argo CD runs a Job at each sync, beside the other objects. */}}
{{- define "pilotmesh.atEachSync" -}}
argocd.argoproj.io/hook: Sync
argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
{{- end -}}

{{/* `members` had no effect before `followMembers`, so it may be stale. Neither turning that on nor a reinstall may remove members. */}}
{{- define "pilotmesh.checkFollowMembers" -}}
{{- $name := include "pilotmesh.name" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $annotations := dig "metadata" "annotations" dict $set -}}
{{- if and $set .Values.adopted (not (dig "spec" "template" "metadata" "annotations" "pilotmesh.io/adopted-layout" "" $set)) -}}
  {{- /* pilotmesh.checkAdopted refuses this StatefulSet, with the remedy that fits it. */ -}}
{{- else if and $set (not .Values.pools) (not (hasKey $annotations "request.pilotmesh.io/members")) -}}
  {{- $size := get $annotations "pilotmesh.io/size-before-stop" | default ($set.spec).replicas | int -}}
  {{- $noted := get $annotations "pilotmesh.io/wanted-size" | splitList " of " -}}
  {{- if eq (last $noted | int) $size }}{{ $size = first $noted | int }}{{ end -}}
  {{- if .Values.document -}}
    {{- $kind := (include "pilotmesh.profile" . | fromYaml).kind -}}
    {{- $size = dig "spec" "members" $size (lookup "pilotmesh.io/v1alpha1" $kind .Release.Namespace $name) | int -}}
  {{- end -}}
  {{- if lt (int .Values.members) $size -}}
    {{- fail (printf "followMembers would scale %s in from %d to %d members: turn it on with `members: %[2]d`, and lower that in a later upgrade" $name $size (int .Values.members)) -}}
  {{- end -}}
{{- else if not (or $set .Values.pools) -}}
  {{- $state := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-pilots") -}}
  {{- $record := dig "data" "record" "{}" $state | fromJson -}}
  {{- $size := dig "members" dict $record | len -}}
  {{- range dig "spares" dict $record }}{{ $size = min $size (int .requestedSize) | int }}{{ end -}}
  {{- if lt (int .Values.members) $size -}}
    {{- fail (printf "followMembers would scale %s in from its recorded %d to %d members: install it with `members: %[2]d`, and lower that in a later upgrade" $name $size (int .Values.members)) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
The `type` of a Service with these values. If `wait` fails, Helm compares the next upgrade with the last good revision, so a default
that is not written out would leave the failed revision's load balancer.
*/}}
{{- define "pilotmesh.serviceType" -}}
{{- (last .).type | default ((first .).Values.wait | empty | ternary "" "ClusterIP") -}}
{{- end -}}

{{/*
The `spec` field that lets a Job run again when the output of `helm template` is applied: its revision is always 1, so the same values
give the name of a Job that has finished. A release must keep its Jobs, because Helm's --wait-for-jobs fails on one that is gone.
Only the discovery of a real API server lists kinds.
*/}}
{{- define "pilotmesh.jobExpiry" -}}
{{- if not (.Capabilities.APIVersions.Has "batch/v1/Job") }}ttlSecondsAfterFinished: 60{{ end -}}
{{- end -}}

{{/* The name of this revision's Job in first-size.yaml. It is computed once, because templates change the values. */}}
{{- define "pilotmesh.syncJob" -}}
{{- if not .SyncJob -}}
  {{- $digest := list .Release.Revision .Chart.Version .Values | toJson | sha256sum | trunc 5 -}}
  {{- $_ := set . "SyncJob" (printf "%s-sync-%s" (include "pilotmesh.name" .) $digest) -}}
{{- end -}}
{{- .SyncJob -}}
{{- end -}}
