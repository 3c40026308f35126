{{/* The pod annotations that make each step of `tls.mode` and `authentication.optional` a rolling restart, as JSON. */}}
{{- define "pilotmesh.transition" -}}
{{- $steps := dict -}}
{{- if has (.Values.tls).mode (list "offer" "use") }}{{ $_ := set $steps "pilotmesh.io/tls-mode" .Values.tls.mode }}{{ end -}}
{{- if (.Values.authentication).optional }}{{ $_ := set $steps "pilotmesh.io/passwords" "optional" }}{{ end -}}
{{- toJson $steps -}}
{{- end -}}

{{/* Takes a pod or a pod template. Its steps as numbers, in JSON. */}}
{{- define "pilotmesh.securitySteps" -}}
{{- $steps := dict "tls" 0 "authentication" 0 -}}
{{- $annotations := (.metadata).annotations | default dict -}}
{{- range .spec.volumes -}}
  {{- if eq .name "pilot-client-tls" -}}
    {{- $_ := set $steps "tls" (get (dict "offer" 1 "use" 2) (get $annotations "pilotmesh.io/tls-mode") | default 3) -}}
  {{- else if eq .name "pilot-credentials" -}}
    {{- $_ := set $steps "authentication" (hasKey $annotations "pilotmesh.io/passwords" | ternary 1 2) -}}
  {{- end -}}
{{- end -}}
{{- toJson $steps -}}
{{- end -}}

{{/* Fails if the values are two steps away from the installed template, or from a pod that has not restarted yet. */}}
{{- define "pilotmesh.checkTransition" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $name := include "pilotmesh.name" . -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
  {{- $installed := dict (print "StatefulSet " $name) .spec.template -}}
  {{- range until (int .spec.replicas) -}}
    {{- with lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name .) }}{{ $_ := set $installed (print "pod " .metadata.name) . }}{{ end -}}
  {{- end -}}
  {{- $wanted := include "pilotmesh.podTemplate" $ | fromYaml | include "pilotmesh.securitySteps" | fromJson -}}
  {{- $words := dict "tls" (list "no tls" "tls.mode=offer" "tls.mode=use" "tls.mode=require") -}}
  {{- if $db.security.hasKeyFile -}}
    {{- $_ := set $words "authentication" (list "no authentication" "authentication.optional=true" "authentication.optional=false") -}}
  {{- end -}}
  {{- range $object, $pod := $installed -}}
    {{- range $field, $step := include "pilotmesh.securitySteps" $pod | fromJson -}}
      {{- $distance := sub (get $wanted $field) $step -}}
      {{- if and (hasKey $words $field) (or (gt $distance 1) (lt $distance -1)) -}}
        {{- $next := index (get $words $field) (add $step (gt $distance 0 | ternary 1 -1)) -}}
        {{- fail (printf "%s must change one step at a time, and %s has %s: apply %s, and wait until all members have restarted (docs/tasks/secure.md)" $field $object (index (get $words $field) (int $step)) $next) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
For the databases without those steps. Fails if the values remove passwords or TLS that the installed pods require, unless the first
PVC has the approval. The pilots would hold the first restarted member (agent/src/runtime/protection.rs).
*/}}
{{- define "pilotmesh.checkProtection" -}}
{{- $name := include "pilotmesh.name" . -}}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-settings") | dig "data" "driver.yaml" "" | fromYaml -}}
{{- $lost := list -}}
{{- if and $installed.credentials (not .Values.authentication) }}{{ $lost = append $lost "authentication" }}{{ end -}}
{{- with ($installed.tls).client -}}
  {{- if not (or .optional ($.Values.tls).client) }}{{ $lost = append $lost "tls.client" }}{{ end -}}
{{- end -}}
{{- with ($installed.tls).internode -}}
  {{- if not (or (eq (toString .plain_text) "spoken") ($.Values.tls).internode) }}{{ $lost = append $lost "tls.internode" }}{{ end -}}
{{- end -}}
{{- if $lost -}}
  {{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "%s-%s-0" (include "pilotmesh.claimTemplate" .) $name) -}}
  {{- $state := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-pilots") -}}
  {{- $hasServed := (dig "data" "record" "{}" $state | fromJson).members -}}
  {{- if and $hasServed (ne (dig "metadata" "annotations" "pilotmesh.io/approve" "" $claim) "less-protection") -}}
    {{- fail (printf "the values would leave the data of %s without `%s`: restore that, or remove `secure: false`. If you intend it, first run `kubectl -n %s annotate --overwrite pvc -l app.kubernetes.io/instance=%[1]s pilotmesh.io/approve=less-protection` (docs/tasks/secure.md)" $name (join "`, `" $lost) .Release.Namespace) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
