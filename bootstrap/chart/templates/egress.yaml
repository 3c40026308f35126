{{- /* Outgoing traffic, for a namespace that denies it by default. DNS is open to any address, because its place differs by platform.
OpenShift serves it on port 5353. */ -}}
{{- $_ := include "pilotmesh.profile" . -}}
{{- with .Values.egress -}}
{{- $name := include "pilotmesh.name" $ -}}
{{- $selector := include "pilotmesh.selector" $ | fromYaml -}}
{{- $isRemote := regexMatch "^(s3|gs|az)://" (($.Values.backup).destination | default "") -}}
{{- if and (not (hasKey . "rules")) (or $isRemote $.Values.follow $.Values.restoreFrom) -}}
  {{- fail "egress would cut the members off from their backups or source: admit those in egress.rules, or write `rules: []` if another NetworkPolicy does" -}}
{{- end -}}
{{- $dns := dict "ports" (fromYamlArray "[{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }, { port: 5353, protocol: UDP }, { port: 5353, protocol: TCP }]") -}}
{{- $members := dict "to" (list (dict "podSelector" (dict "matchLabels" $selector))) -}}
{{- $api := include "pilotmesh.toRanges" .apiServer | fromJson -}}
{{- $further := .rules | default list -}}
{{- with ($.Values.ring).peerCidrs }}{{ $further = append $further (include "pilotmesh.toRanges" . | fromJson) }}{{ end -}}
{{- $policies := dict "egress" (list $selector (concat (list $dns $members $api) $further)) -}}
{{- $_ := set $policies "jobs-egress" (list (dict "pilotmesh.io/set" $name "pilotmesh.io/egress" "limited") (list $dns $members $api)) -}}
{{- /* The hooks that come first would otherwise run under no policy of ours, or under the one that an upgrade corrects. */ -}}
{{- $_ := set $policies "hooks-egress" (get $policies "jobs-egress") -}}
{{- if $.Values.pooler -}}
  {{- $_ := set $policies "pooler-egress" (list (dict "pilotmesh.io/pooler-of" $name) (list $dns $members)) -}}
{{- end -}}
{{- range $suffix, $policy := $policies }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-{{ $suffix }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" $ | nindent 4 }}
  {{- if eq $suffix "hooks-egress" }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  {{- end }}
spec:
  podSelector: { matchLabels: {{ first $policy | toJson }} }
  policyTypes: [Egress]
  egress:
    {{- last $policy | toYaml | nindent 4 }}
{{- end }}
{{- end }}

{{- define "pilotmesh.toRanges" -}}
{{- $to := list -}}
{{- range . }}{{ $to = append $to (dict "ipBlock" (dict "cidr" .)) }}{{ end -}}
{{- dict "to" $to | toJson -}}
{{- end -}}
