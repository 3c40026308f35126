{{/* The names that the value `adopted` replaces, and the checks that keep an adopted server on its data. */}}

{{- define "pilotmesh.claimTemplate" -}}
{{ (.Values.adopted).claimTemplate | default "data" }}
{{- end -}}

{{/* The StatefulSet's `serviceName`. */}}
{{- define "pilotmesh.serviceName" -}}
{{ (.Values.adopted).serviceName | default (print (include "pilotmesh.name" .) "-members") }}
{{- end -}}

{{/* The Service for clients. That with an adopted server's own name stays the user's, so Helm never changes or deletes it. */}}
{{- define "pilotmesh.clientService" -}}
{{ include "pilotmesh.name" . }}{{ if .Values.adopted }}-primary{{ end }}
{{- end -}}

{{/* Takes the root and the profile. */}}
{{- define "pilotmesh.dataMount" -}}
{{- with (first .).Values.adopted -}}
{{ merge (dict "name" .claimTemplate) (pick . "mountPath" "subPath") | toJson }}
{{- else -}}
{ name: data, mountPath: {{ (last .).dataDir }} }
{{- end -}}
{{- end -}}

{{/* The lines of driver.yaml with the members' domain, and an adopted server's data directory. */}}
{{- define "pilotmesh.driverLayout" -}}
{{- with .Values.adopted -}}
domain: {{ quote .domain }}
data: {{ quote .directory }}
{{- else -}}
domain: {{ include "pilotmesh.name" . }}-members.{{ .Release.Namespace }}.svc
{{- end -}}
{{- end -}}

{{/* The part of `adopted` that cannot change, as JSON. Empty without that value. */}}
{{- define "pilotmesh.adoptedLayout" -}}
{{- with .Values.adopted }}{{ omit . "services" | toJson }}{{ end -}}
{{- end -}}

{{/* It must be the last check, because it tells the user that the values fit. */}}
{{- define "pilotmesh.checkAdopted" -}}
{{- $name := include "pilotmesh.name" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $pod := (($set.spec).template) | default (lookup "v1" "Pod" .Release.Namespace (print $name "-0")) -}}
{{- $annotations := ($pod.metadata).annotations | default dict -}}
{{- $installed := get $annotations "pilotmesh.io/adopted-layout" -}}
{{- $isInjected := hasKey $annotations "pilotmesh.io/driver" -}}
{{- $guide := "(docs/tasks/adopt.md#move-to-the-helm-chart)" -}}
{{- if and .Values.adopted (or .Values.document .Values.restoreFrom) -}}
  {{- fail (print "adopted must not be combined with `document` or `restoreFrom`: remove those, or for a new cluster remove `adopted` " $guide) -}}
{{- end -}}
{{- if .Values.adopted }}{{ include "pilotmesh.checkAdoptedDomain" . }}{{ end -}}
{{- if $installed -}}
  {{- /* A restored copy still names the original's namespace. */ -}}
  {{- $layout := fromJson $installed -}}
  {{- $inNamespace := printf "^%s[.][^.]+" $layout.serviceName -}}
  {{- $domain := regexReplaceAllLiteral $inNamespace $layout.domain (print $layout.serviceName "." .Release.Namespace) -}}
  {{- $installed = set $layout "domain" $domain | toJson -}}
  {{- if ne $installed (include "pilotmesh.adoptedLayout" .) -}}
    {{- fail (printf "adopted cannot change, because it says where %s has its data: set it to %s" $name $installed) -}}
  {{- end -}}
{{- else if and .Values.adopted $isInjected -}}
  {{- include "pilotmesh.checkTakeover" (list . $pod) -}}
  {{- if and $set (ne (int $set.spec.replicas) 1) -}}
    {{- fail (printf "StatefulSet %s must have one member, because Helm creates it again with one pod: scale it in first %s" $name $guide) -}}
  {{- else if $set -}}
    {{- /* Helm would merge the two pod templates, and keep the old database container beside the new one. */ -}}
    {{- fail (printf "the values fit, but Helm cannot replace StatefulSet %s: run `kubectl -n %s delete statefulset %[1]s --cascade=orphan`, which leaves the server running, and repeat this command %[3]s" $name .Release.Namespace $guide) -}}
  {{- end -}}
{{- else if and .Values.adopted $pod -}}
  {{- fail (printf "adopted is set, but %s is not an adopted server: run `pilot adopt` first, or remove that value %s" $name $guide) -}}
{{- else if and $isInjected (not $set) -}}
  {{- fail (printf "pod %s-0 has its data in another layout than the chart's: install the values from `pilot adopt --values` %s" $name $guide) -}}
{{- end -}}
{{- end -}}

{{- define "pilotmesh.checkAdoptedDomain" -}}
{{- $domain := .Values.adopted.domain -}}
{{- $own := print .Values.adopted.serviceName "." .Release.Namespace -}}
{{- if and (hasPrefix (print .Values.adopted.serviceName ".") $domain) (not (hasPrefix (print $own ".") (print $domain "."))) -}}
  {{- fail (printf "adopted.domain is %s, which is not in namespace %s: check --namespace, or for a new cluster remove `adopted`" $domain .Release.Namespace) -}}
{{- end -}}
{{- $isGenerated := and .Values.secure (eq .Values.tls.client.secret (print (include "pilotmesh.name" .) "-certificate")) -}}
{{- $isCovered := has $domain (list $own (print $own ".svc") (print $own ".svc.cluster.local")) -}}
{{- if and $isGenerated (not $isCovered) (not (.Values.certificates).names) -}}
  {{- fail (printf "the generated certificate would lack the members' hosts, so they would refuse each other: list each POD.%s in certificates.names" $domain) -}}
{{- end -}}
{{- end -}}

{{/* Takes the root and an injected pod or pod template. Fails unless the values find its data, and admit its clients. */}}
{{- define "pilotmesh.checkTakeover" -}}
{{- $root := first . -}}
{{- $pod := last . -}}
{{- $adopted := $root.Values.adopted -}}
{{- $remedy := "install the values as `pilot adopt --values` prints them" -}}
{{- $driver := get $pod.metadata.annotations "pilotmesh.io/driver" | fromJson -}}
{{- $found := dict "mountPath" $driver.volume "directory" (dig "data" "data" $driver) "domain" $driver.domain -}}
{{- with $pod.spec.subdomain }}{{ $_ := set $found "serviceName" . }}{{ end -}}
{{- range concat ($pod.spec.initContainers | default list) $pod.spec.containers -}}
  {{- if eq .name "pilot" -}}
    {{- if not (has (print "--database=" $root.Values.database) .args) -}}
      {{- fail (printf "database is %s but the adopted server is another: %s" $root.Values.database $remedy) -}}
    {{- end -}}
    {{- range .volumeMounts -}}
      {{- if eq .mountPath $driver.volume -}}
        {{- $_ := set $found "claimTemplate" .name -}}
        {{- $_ := set $found "subPath" (get . "subPath") -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- range $field, $value := $found -}}
  {{- if ne (get $adopted $field) $value -}}
    {{- fail (printf "adopted.%s is %q but the server has %q: %s" $field (get $adopted $field) $value $remedy) -}}
  {{- end -}}
{{- end -}}
{{- range $label, $value := $adopted.selector -}}
  {{- if ne (get $pod.metadata.labels $label) $value -}}
    {{- fail (printf "adopted.selector has %s=%s but the server's pod does not: %s" $label $value $remedy) -}}
  {{- end -}}
{{- end -}}
{{- $wanted := include "pilotmesh.podTemplate" $root | fromYaml -}}
{{- if ne (include "pilotmesh.securitySteps" $wanted) (include "pilotmesh.securitySteps" $pod) -}}
  {{- fail (printf "passwords and TLS must stay as they are during the move to the chart: %s, and change those afterwards" $remedy) -}}
{{- end -}}
{{- end -}}

{{/* Takes the values and the profile, before `secure` fills in its defaults. */}}
{{- define "pilotmesh.checkAdoptedLogins" -}}
{{- $values := first . -}}
{{- if and (not (last .).security.hasKeyFile) (not ($values.authentication).superuser) -}}
  {{- fail "adopted needs authentication.superuser, because a generated login would replace the password of an account named admin: name the Secret with your superuser's login" -}}
{{- end -}}
{{- end -}}
