{{/*
Fills in what the values omit, in place, as bootstrap/src/resource/defaults.rs does for a resource. Takes `root` and the profile `db`.
pilotmesh.profile calls it once, before any template reads the values.

It also sets `Omitted` on the root: each omitted field that would change a cluster from 0.4.0, with its `path`, the `line` that keeps
that cluster as it is, and the `error` if the field is required.
*/}}
{{- define "pilotmesh.defaults" -}}
{{- $values := .root.Values -}}
{{- $omitted := list -}}
{{- if not (kindIs "bool" $values.document) -}}
  {{- /* The pilots read racks and pools from the stored resource. */ -}}
  {{- $_ := set $values "document" (or $values.racks $values.pools | empty | not) -}}
{{- end -}}
{{- if not $values.database -}}
  {{- $names := list -}}
  {{- range $path, $_ := .root.Files.Glob "profiles/*.yaml" }}{{ $names = append $names (base $path | trimSuffix ".yaml") }}{{ end -}}
  {{- $error := printf "database must be set: choose one of %s" (join ", " $names) -}}
  {{- $omitted = append $omitted (dict "path" "database" "line" (print "database: " .db.name) "error" $error) -}}
{{- end -}}
{{- if and (not (kindIs "bool" $values.secure)) (include "pilotmesh.lacksSecrets" .) -}}
  {{- $omitted = append $omitted (dict "path" "secure" "line" "secure: false") -}}
  {{- $_ := set $values "secure" true -}}
{{- end -}}
{{- if not (kindIs "bool" $values.followMembers) -}}
  {{- $omitted = append $omitted (dict "path" "followMembers" "line" "followMembers: false") -}}
  {{- $_ := set $values "followMembers" true -}}
{{- end -}}
{{- if kindIs "invalid" ($values.spread).nodes -}}
  {{- $omitted = append $omitted (dict "path" "spread.nodes" "line" "spread: { nodes: preferred }") -}}
  {{- $_ := set $values "spread" (set ($values.spread | default dict) "nodes" "required") -}}
{{- end -}}
{{- with $values.backup -}}
  {{- if not (or .encryptionSecret .kmsKey .encryption) -}}
    {{- $error := "backup.encryptionSecret must be set, or anyone who can read the destination can read all data: name a Secret with a key (docs/tasks/backup.md), set backup.kmsKey, or write `encryption: none` under backup" -}}
    {{- if $.db.backsUpItself -}}
      {{- $error = "backup.encryption must be set, because the pilots cannot encrypt the snapshots that the server writes: turn on the encryption of the bucket or volume, and write `encryption: none` under backup" -}}
    {{- end -}}
    {{- $omitted = append $omitted (dict "path" "backup.encryption" "line" "backup: { encryption: none }" "error" $error) -}}
  {{- end -}}
{{- end -}}
{{- $_ := set .root "Omitted" $omitted -}}
{{- include "pilotmesh.checkRequired" .root -}}
{{- include "pilotmesh.checkOmitted" .root -}}
{{- include "pilotmesh.defaultSizes" . -}}
{{- if $values.secure }}{{ include "pilotmesh.secureDefaults" . }}{{ end -}}
{{- end -}}

{{/* The lines that keep a cluster from 0.4.0 as it is, each indented on a line of its own. */}}
{{- define "pilotmesh.keepingLines" -}}
{{- range .Omitted }}
  {{ .line }}
{{- end -}}
{{- end -}}

{{/* Fails if a required field is omitted. It lists the other lines too, so that an upgrade is not refused twice. */}}
{{- define "pilotmesh.checkRequired" -}}
{{- $errors := list -}}
{{- range .Omitted }}{{ with .error }}{{ $errors = append $errors . }}{{ end }}{{ end -}}
{{- with $errors -}}
  {{- fail (printf "%s\nIf the cluster was installed with pilotmesh 0.4.0 or older, merge these lines into its values to keep it as it is:%s" (join "\n" .) (include "pilotmesh.keepingLines" $)) -}}
{{- end -}}
{{- end -}}

{{/* Sizes for a trial. Takes `root` and the profile `db`. */}}
{{- define "pilotmesh.defaultSizes" -}}
{{- $values := .root.Values -}}
{{- if not (kindIs "invalid" $values.replicas) -}}
  {{- if and (not (kindIs "invalid" $values.members)) (ne (int64 $values.members) (int64 $values.replicas)) -}}
    {{- fail (printf "members is %d and replicas is %d, but they are the same field: remove one of the two" (int64 $values.members) (int64 $values.replicas)) -}}
  {{- end -}}
  {{- $_ := unset $values "members" -}}
{{- else if kindIs "invalid" $values.members -}}
  {{- $_ := set $values "members" 3 -}}
{{- end -}}
{{- $limits := ($values.resources).limits | default dict -}}
{{- $resources := dict "limits" (dict "memory" ((($values.resources).requests).memory | default .db.security.memory)) -}}
{{- /* Values with a memory limit and without `secure` may have running pods, which a new request would restart. */ -}}
{{- if and (not $limits.cpu) (or $values.secure (not $limits.memory)) }}{{ $_ := set $resources "requests" (dict "cpu" "100m") }}{{ end -}}
{{- range $field, $defaults := dict "storage" (dict "size" "10Gi") "resources" $resources -}}
  {{- $_ := set $values $field (merge (get $values $field | default dict) $defaults) -}}
{{- end -}}
{{- end -}}

{{/* The names of the generated Secrets, as JSON in the form of the values. Takes `root` and the profile `db`. */}}
{{- define "pilotmesh.generatedNames" -}}
{{- $name := include "pilotmesh.name" .root -}}
{{- $certificate := dict "secret" (print $name "-certificate") -}}
{{- $tls := dict "client" $certificate -}}
{{- if .db.security.hasInternodeTls }}{{ $_ := set $tls "internode" $certificate }}{{ end -}}
{{- $logins := dict "secret" (print $name "-pilot-login") "superuser" (print $name "-admin-login") -}}
{{- if .db.security.hasKeyFile }}{{ $_ := set $logins "keyFile" (print $name "-member-key") }}{{ end -}}
{{- dict "authentication" $logins "tls" $tls | toJson -}}
{{- end -}}

{{/* Not empty unless the values name a Secret of the user's own for every password and certificate. */}}
{{- define "pilotmesh.lacksSecrets" -}}
{{- $values := .root.Values -}}
{{- $generated := include "pilotmesh.generatedNames" . | fromJson -}}
{{- range $field, $name := $generated.authentication -}}
  {{- if eq (get ($values.authentication | default dict) $field | default $name) $name }}true{{ end -}}
{{- end -}}
{{- range $side, $certificate := $generated.tls -}}
  {{- $named := get ($values.tls | default dict) $side | default dict -}}
  {{- if eq ($named.secret | default $certificate.secret) $certificate.secret }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/* Names the generated Secrets and the default user. Takes `root` and the profile `db`. */}}
{{- define "pilotmesh.secureDefaults" -}}
{{- $values := .root.Values -}}
{{- range $field, $defaults := include "pilotmesh.generatedNames" . | fromJson -}}
  {{- $_ := set $values $field (merge (get $values $field | default dict) $defaults) -}}
{{- end -}}
{{- if and .db.security.hasUsers (not (kindIs "slice" $values.users)) (not $values.authentication.application) -}}
  {{- $_ := set $values "users" (list (dict "name" "app" "database" "app" "access" "owner")) -}}
{{- end -}}
{{- end -}}
