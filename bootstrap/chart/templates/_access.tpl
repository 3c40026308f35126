{{/* What the setup Job and the pilots know about generated Secrets and declared users, as JSON. Empty if there are none. */}}
{{- define "pilotmesh.access" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $declared := dict -}}
{{- range $field := ($db.security.declarations).fields }}{{ with get $.Values $field }}{{ $_ := set $declared $field . }}{{ end }}{{ end -}}
{{- if or .Values.secure .Values.users .Values.databases (.Values.follow).server $declared -}}
{{- $name := include "pilotmesh.name" . -}}
{{- $logins := .Values.authentication | default dict -}}
{{- $tls := .Values.tls | default dict -}}
{{- $mounted := list $logins.secret $logins.superuser $logins.keyFile ($tls.client).secret ($tls.internode).secret -}}
{{- $generated := list -}}
{{- range list "pilot-login" "admin-login" "member-key" "certificate" -}}
  {{- if and $.Values.secure (has (print $name "-" .) $mounted) }}{{ $generated = append $generated (print $name "-" .) }}{{ end -}}
{{- end -}}
{{- if has (print $name "-certificate") $generated }}{{ $generated = append $generated (print $name "-authority") }}{{ end -}}
{{- $access := dict "database" $db.name "cluster" $name "clusterName" (.Values.clusterName | default $name) -}}
{{- $_ := set $access "services" (empty $db.hasPrimary | ternary (list $name) (list (include "pilotmesh.clientService" .) (print $name "-read"))) -}}
{{- if .Values.pooler }}{{ $_ := set $access "services" (append $access.services (print $name "-pooler")) }}{{ end -}}
{{- with (.Values.adopted).services }}{{ $_ := set $access "services" (concat $access.services .) }}{{ end -}}
{{- $_ := set $access "headlessService" (include "pilotmesh.serviceName" .) -}}
{{- $_ := set $access "generated" (sortAlpha $generated) -}}
{{- $_ := set $access "meshKeys" (empty .Values.keys | ternary (include "pilotmesh.keys" .) nil) -}}
{{- $_ := set $access "clientTls" (eq (toString $tls.mode) "offer" | ternary nil ($tls.client).secret) -}}
{{- $_ := set $access "optionalPasswords" (not (empty $logins.optional)) -}}
{{- $_ := set $access "certificates" (.Values.certificates | default dict) -}}
{{- $_ := set $access "databases" (.Values.databases | default list) -}}
{{- $_ := set $access "users" list -}}
{{- range .Values.users -}}
  {{- /* Older pilots ignore the second list. */ -}}
  {{- $list := eq .access "keep" | ternary "passwordUsers" "users" -}}
  {{- $_ := set $access $list (append (get $access $list | default list) .) -}}
{{- end -}}
{{- with (.Values.follow).server }}{{ $_ := set $access "follow" (dict "server" .) }}{{ end -}}
{{- range $field, $entries := $declared }}{{ $_ := set $access $field $entries }}{{ end -}}
{{- if and .Values.users ($db.security.declarations).defaultDatacenter -}}
  {{- $_ := set $access "dataCenter" (.Values.dataCenter | default $db.security.declarations.defaultDatacenter) -}}
  {{- $_ := set $access "members" (int64 .Values.members) -}}
{{- end -}}
{{- toRawJson $access -}}
{{- end -}}
{{- end -}}

{{/* Takes the root and a declared user. The name of that user's Secret. */}}
{{- define "pilotmesh.userSecret" -}}
{{- (last .).secret | default (printf "%s-user-%s" (include "pilotmesh.name" (first .)) (lower (last .).name | replace "_" "-")) -}}
{{- end -}}

{{- define "pilotmesh.checkAccess" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- if and (hasKey .Values "certificates") (not .Values.secure) -}}
  {{- fail "certificates must come with a generated certificate: remove this field, or `secure: false`" -}}
{{- end -}}
{{- if and .Values.users (not .Values.authentication) }}{{ fail "users need passwords: remove `secure: false`" }}{{ end -}}
{{- if and (.Values.follow).server (not .Values.authentication) }}{{ fail "an import needs passwords: remove `secure: false`" }}{{ end -}}
{{- if and .Release.IsUpgrade (not (.Values.follow).server) -}}
  {{- $state := lookup "v1" "ConfigMap" .Release.Namespace (print (include "pilotmesh.name" .) "-follow") -}}
  {{- if eq (toString ($state.data).active) "true" -}}
    {{- fail "follow cannot be removed during the import, because the source would not be cleaned up: run `pilot follow cancel` first" -}}
  {{- end -}}
{{- end -}}
{{- range $field := ($db.security.declarations).fields | default (list "databases" "users") -}}
  {{- $entries := get $.Values $field | default list -}}
  {{- if and $entries $db.security.declarations $.Values.authentication (not ($.Values.authentication).superuser) -}}
    {{- fail (printf "%s must come with `authentication.superuser`, which the pilots apply them with: name your superuser's Secret there" $field) -}}
  {{- end -}}
  {{- $names := list -}}
  {{- range $number, $entry := $entries -}}
    {{- if has .name $names }}{{ fail (printf "%s.%d.name is %q but must be listed only once: remove one of the two entries" $field $number .name) }}{{ end -}}
    {{- if and (hasKey . "extensions") (not $db.security.hasExtensions) -}}
      {{- fail (printf "databases.%d.extensions is unknown to %s: remove it" $number $db.title) -}}
    {{- end -}}
    {{- $names = append $names .name -}}
  {{- end -}}
{{- end -}}
{{- $taken := list -}}
{{- range .Values.users }}{{ $taken = append $taken .passwordSecret }}{{ end -}}
{{- range $number, $user := .Values.users -}}
  {{- range $field, $names := dict "name" ($db.security.declarations).userNames "database" ($db.security.declarations).databaseNames -}}
    {{- with $names -}}
      {{- if not (include "pilotmesh.matches" (list .pattern (get $user $field))) -}}
        {{- fail (printf "users.%d.%s is %q but must %s: choose another name" $number $field (get $user $field) .rule) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
  {{- if and $db.security.declarations (eq $user.access "keep") -}}
    {{- fail (printf "users.%d.access is \"keep\" but must be owner, readWrite or readOnly for this database: choose one, or manage this user in the database itself" $number) -}}
  {{- end -}}
  {{- $secret := include "pilotmesh.userSecret" (list $ $user) -}}
  {{- if or (has $secret $taken) (not (regexMatch `^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$` $secret)) -}}
    {{- fail (printf "users.%d must have a Secret of its own with a valid name: name one in its field `secret`" $number) -}}
  {{- end -}}
  {{- $taken = append $taken $secret -}}
{{- end -}}
{{- end -}}
