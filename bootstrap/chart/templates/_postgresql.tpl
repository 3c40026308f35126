{{/* The templates of the family "postgresql". */}}

{{/* The comment above the ConfigMap with driver.yaml. */}}
{{- define "pilotmesh.postgresql.driverComment" -}}
# How PostgreSQL is run. `overrides` and `hba` hold your own settings and rules, which the pilots reload.
{{- end -}}

{{/* The content of driver.yaml. */}}
{{- define "pilotmesh.postgresql.driver" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
volume: {{ $db.dataDir }}
config: /var/run/pilot/config
{{ include "pilotmesh.driverLayout" . }}
credentials: /etc/pilot/credentials
superuser: /etc/pilot/superuser
{{- if (.Values.authentication).application }}
application: /etc/pilot/application
{{- end }}
{{- if .Values.tls }}
tls: { client: { secret: {{ $db.tlsDir }}/client } }
{{- end }}
{{- with .Values.failoverTimeout }}
failover_timeout: {{ . }}
{{- end }}
{{- if .Values.upgradeFrom }}
previous_bin: /pilot-previous/bin
{{- end }}
{{- with .Values.settings }}
overrides: |
  {{- range $name, $value := . }}
  {{ $name }} = '{{ include "pilotmesh.postgresql.value" (list $value) | replace "\\" "\\\\" | replace "'" "''" }}'
  {{- end }}
{{- end }}
{{- with .Values.hba }}
hba: |
  {{- join "\n" . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* Takes a list with one setting's value. Prints it as the server reads it. */}}
{{- define "pilotmesh.postgresql.value" -}}
{{- $words := list -}}
{{- range kindIs "slice" (first .) | ternary (first .) . -}}
{{- if kindIs "bool" . }}{{ $words = append $words (ternary "on" "off" .) }}{{ else }}{{ $words = append $words (include "pilotmesh.scalar" (list .)) }}{{ end -}}
{{- end -}}
{{- join ", " $words -}}
{{- end -}}

{{/* A patch of the pod template: shared memory, and the previous version's binaries for a major upgrade. */}}
{{- define "pilotmesh.postgresql.podParts" -}}
spec:
  containers:
    - name: database
      volumeMounts:
        - { name: pilot-shm, mountPath: /dev/shm }
        {{- if .Values.upgradeFrom }}
        - { name: pilot-previous, mountPath: /pilot-previous, readOnly: true }
        {{- end }}
  volumes:
    - { name: pilot-shm, emptyDir: { medium: Memory } }
    {{- if .Values.upgradeFrom }}
    - { name: pilot-previous, emptyDir: {} }
  initContainers:
    - name: pilot-previous
      image: {{ quote .Values.upgradeFrom }}
      {{- with .Values.imagePullPolicy }}
      imagePullPolicy: {{ . }}
      {{- end }}
      command:
        - sh
        - -c
        - |
          set -e
          bin=`pg_config --bindir`
          for directory in $bin `pg_config --pkglibdir --sharedir`; do
            mkdir -p /pilot-previous$directory
            cp -Rf $directory/. /pilot-previous$directory
          done
          ln -sfn /pilot-previous$bin /pilot-previous/bin
      resources:
        {{- include "pilotmesh.pilotResources" . | nindent 8 }}
      securityContext:
        {{- include "pilotmesh.restricted" true | nindent 8 }}
      volumeMounts:
        - { name: pilot-previous, mountPath: /pilot-previous }
    {{- end }}
{{- end -}}

{{/* Takes the values, and replaces the text of a postgresql.conf in `settings` with its settings. */}}
{{- define "pilotmesh.postgresql.readSettings" -}}
{{- $settings := dict -}}
{{- $pattern := `^([\w.]+)(?:\s*=\s*|\s+)(?:'((?:[^'\\]|\\.|'')*)'|([-+\w][-+\w.:/]*|\.[0-9]+))\s*(?:#.*)?$` -}}
{{- range $index, $raw := splitList "\n" .settings -}}
  {{- $line := trim $raw -}}
  {{- if not (regexMatch "^(#|$)" $line) -}}
    {{- $where := printf "settings is a postgresql.conf in which line %d is" (add1 $index) -}}
    {{- $name := regexReplaceAll $pattern $line "${1}" | lower -}}
    {{- $value := regexReplaceAll $pattern $line "${2}${3}" -}}
    {{- if not (regexMatch $pattern $line) -}}
      {{- fail (print $where " not a setting: write NAME = VALUE, with the value in single quotes unless it is one word or a number") -}}
    {{- else if has $name (list "include" "include_if_exists" "include_dir") -}}
      {{- fail (print $where " an include: write those settings out") -}}
    {{- else if contains "\\" $value -}}
      {{- fail (print $where " a value with a backslash, which the chart cannot read: write settings as a mapping") -}}
    {{- end -}}
    {{- $_ := set $settings $name (replace "''" "'" $value) -}}
  {{- end -}}
{{- end -}}
{{- $_ := set . "settings" $settings -}}
{{- end -}}

{{/* The agent needs no additional arguments. */}}
{{- define "pilotmesh.postgresql.agentArgs" -}}
{{- end -}}

{{/* A digest of the settings that need a restart, so that only a change to those rolls the pods. Nothing if there are none. */}}
{{- define "pilotmesh.postgresql.settingsDigest" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $version := (include "pilotmesh.imageFacts" . | fromYaml).supported | default .Values.version | default (empty .Values.image | ternary $db.versions.default "17") -}}
{{- $major := empty .Values.upgradeFrom | ternary (splitList "." $version | first) "17" -}}
{{- $catalog := .Files.Get (printf "settings/postgresql-%s.yaml" $major) | fromYaml -}}
{{- $reloaded := `(auto_explain|pg_trgm|pgaudit|plpgsql|postgres_fdw)\..*|pg_stat_statements\.(save|track.*)` -}}
{{- $static := dict -}}
{{- range $name, $value := .Values.settings -}}
  {{- $line := get $catalog $name -}}
  {{- if or (hasSuffix " static" $line) (not (or $line (include "pilotmesh.matches" (list $reloaded $name)))) -}}
    {{- $_ := set $static $name (include "pilotmesh.postgresql.value" (list $value)) -}}
  {{- end -}}
{{- end -}}
{{- with $static }}{{ toJson . | sha256sum | trunc 16 }}{{ end -}}
{{- end -}}

{{/* Drops nothing, but writes each name in lower case, as the catalogs do. */}}
{{- define "pilotmesh.postgresql.dropStockSettings" -}}
{{- range keys .settings -}}
{{- if ne . (lower .) }}{{ include "pilotmesh.rename" (list $.settings . (lower .)) }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* The warnings in the release's notes. */}}
{{- define "pilotmesh.postgresql.warnings" -}}
{{- include "pilotmesh.postgresql.imageWarnings" . -}}
{{- $count := int64 .Values.members -}}
{{- if and .Release.IsInstall (eq (mod $count 2) 0) -}}
members is {{ $count }}, which tolerates no more failures than {{ sub $count 1 }}: use an odd number.
{{ end -}}
{{- $commit := include "pilotmesh.postgresql.value" (list (dig "synchronous_commit" "on" (.Values.settings | default dict))) -}}
{{- if not (regexMatch "^(?i)(on|true|yes|1|remote_apply)$" $commit) -}}
synchronous_commit is {{ $commit }}, so a failover can lose acknowledged commits.
{{ end -}}
{{- range (include "pilotmesh.given" . | fromJson).all -}}
{{- if regexMatch "^(PGDATA|POSTGRES_PASSWORD(_FILE)?)$" .name -}}
Variable {{ .name }} has no effect: the pilot chooses the data directory, and passwords come from `authentication`.
{{ end -}}
{{- end -}}
{{- end -}}

{{/* The rules that the schema cannot express. */}}
{{- define "pilotmesh.postgresql.check" -}}
{{- range list "Settings" "Rules" "Upgrade" }}{{ include (print "pilotmesh.postgresql.check" .) $ }}{{ end -}}
{{- if and (not .Values.image) (regexMatch `^1[78]\.[01]$` (.Values.version | default "")) -}}
{{- fail (printf "version is %s but must not be what YAML makes of a version without quotes: write both numbers in quotes, such as \"17.10\". If you do mean this release, set `image`" .Values.version) -}}
{{- end -}}
{{- $names := values (.Values.authentication | default dict) | compact -}}
{{- if lt (len (uniq $names)) (len $names) -}}
{{- fail "each field of authentication must name a Secret of its own, because each role has other privileges: create one with another username" -}}
{{- end -}}
{{- end -}}

{{- define "pilotmesh.postgresql.checkSettings" -}}
{{- $owned := (include "pilotmesh.profile" . | fromYaml).reservedSettings | join "|" | replace "*" ".*" -}}
{{- range $name, $value := .Values.settings -}}
  {{- if not (regexMatch `^[a-z_]\w*(\.[a-z_]\w*)?$` $name) -}}
    {{- fail (printf "settings.%s must be the name of a setting: write it with underscores, such as max_connections" $name) -}}
  {{- else if include "pilotmesh.matches" (list $owned $name) -}}
    {{- fail (printf "settings.%s is managed by the pilot: remove it; for access rules use `hba`, for certificates `tls`, and for archiving `backup`" $name) -}}
  {{- end -}}
  {{- range $word := kindIs "slice" $value | ternary $value (list $value) -}}
    {{- if or (has (kindOf $word) (list "map" "slice" "invalid")) (regexMatch `\p{Cc}` (toString $word)) -}}
      {{- fail (printf "settings.%s must be one line of text, a number, a boolean or a list of them: write settings directly below `settings`, with a dot in the names of an extension" $name) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{- define "pilotmesh.postgresql.checkRules" -}}
{{- $field := `("[^"]*"|,\s*|[^\s"#,])+` -}}
{{- $remote := print `host(ssl|nossl|gssenc|nogssenc)?(\s+` $field `){2}\s+` -}}
{{- $address := print $field `(\s+[0-9a-fA-F.:]+)?` -}}
{{- $loopback := `(127\.0\.0\.1(/32|\s+255\.255\.255\.255)|::1/128|localhost)` -}}
{{- $ending := `([\s#](.*[^\\])?)?$` -}}
{{- $method := print `\s+(trust|reject|scram-sha-256|md5|password|gss|ident|peer|ldap|radius|cert|pam|oauth)` $ending -}}
{{- $any := print `^(local(\s+` $field `){2}|` $remote $address `)` $method -}}
{{- $wrongMask := `([0-9.]+(/(3[3-9]|[4-9][0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:.]*|\S+/(129|1[3-9][0-9]|[2-9][0-9][0-9]))` -}}
{{- range $number, $rule := .Values.hba -}}
  {{- if or (regexMatch `\p{Cc}` $rule) (not (mustRegexMatch $any $rule)) -}}
    {{- fail (printf "hba.%d must be a rule of pg_hba.conf: write TYPE DATABASE USER ADDRESS METHOD, such as `host orders shop 10.0.0.0/8 scram-sha-256`" $number) -}}
  {{- else if regexMatch `^[^#]*[\s,]@` $rule -}}
    {{- fail (printf "hba.%d must not take names from a file: write them out, separated by commas" $number) -}}
  {{- else if mustRegexMatch (print "^" $remote $wrongMask $method) $rule -}}
    {{- fail (printf "hba.%d must have a valid mask after its IP address: for one host, add /32 or /128" $number) -}}
  {{- else if and (mustRegexMatch (print "^" $remote $address `\s+trust` $ending) $rule) (not (mustRegexMatch (print "^" $remote $loopback `\s+trust` $ending) $rule)) -}}
    {{- fail (printf "hba.%d must not trust other pods, because passwords are always on: give these clients passwords, and use scram-sha-256" $number) -}}
  {{- else if and (hasPrefix "hostssl" $rule) (not $.Values.tls) -}}
    {{- fail (printf "hba.%d is a request for security (hostssl) but must come with `tls.client`, or the cluster would run without it: remove `secure: false`, or set `tls`" $number) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Takes an image. Prints the major version that its tag names, if any. */}}
{{- define "pilotmesh.postgresql.major" -}}
{{- $image := splitList "@" . | first -}}
{{- regexFind `(^|/)(postgres|postgresql|postgis):[0-9]+([-_.]|$)|:([^/]*[-_.])?pg[0-9]+([-_.]|$)` $image | trimAll "-_." | regexFind "[0-9]+$" -}}
{{- end -}}

{{/* Takes an image. Not empty if it is built on Alpine. */}}
{{- define "pilotmesh.postgresql.isAlpine" -}}
{{- if regexMatch `:[^/]*alpine|timescale/timescaledb(:|@|$)` . }}true{{ end -}}
{{- end -}}

{{/* Takes an image. Prints the release of Debian or Alpine that its tag names, if any. */}}
{{- define "pilotmesh.postgresql.release" -}}
{{- splitList "@" . | first | regexFind `:[^/]*$` | regexFind `[-:](bullseye|bookworm|trixie|forky|alpine[0-9.]+)(-|$)` | trimAll "-:" -}}
{{- end -}}

{{/* The warnings about a change of the image's distribution, or of its release. */}}
{{- define "pilotmesh.postgresql.imageWarnings" -}}
{{- $image := .Values.image | default "" -}}
{{- with .Values.upgradeFrom -}}
{{- $isPostgis := and (regexMatch `postgis/postgis(:|@|$)` .) (not (include "pilotmesh.postgresql.isAlpine" .)) -}}
{{- if or $isPostgis (ne (include "pilotmesh.postgresql.release" .) (include "pilotmesh.postgresql.release" $image)) -}}
The images before and after the upgrade may be built on different releases of their distribution, and the old binaries then do not start: compare their /etc/os-release.
{{ end -}}
{{- end -}}
{{- range dig "spec" "template" "spec" "containers" list (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "pilotmesh.name" .)) -}}
{{- if and (eq .name "database") (ne (include "pilotmesh.postgresql.isAlpine" .image) (include "pilotmesh.postgresql.isAlpine" $image)) -}}
The image seems to have another C library than {{ .image }}. That sorts text differently, so queries can miss rows: roll back, or run REINDEX in every database once all members have restarted.
{{ end -}}
{{- end -}}
{{- end -}}

{{- define "pilotmesh.postgresql.checkUpgrade" -}}
{{- with .Values.upgradeFrom -}}
{{- $db := include "pilotmesh.profile" $ | fromYaml -}}
{{- $image := $.Values.image | default "" -}}
{{- $old := include "pilotmesh.postgresql.major" . -}}
{{- $new := include "pilotmesh.postgresql.major" $image | default ($.Values.version | default $db.versions.default | splitList "." | first) -}}
{{- $oldRelease := include "pilotmesh.postgresql.release" . -}}
{{- $newRelease := include "pilotmesh.postgresql.release" $image -}}
{{- if or (include "pilotmesh.matches" (list $db.rules.foreignImages .)) (and $old (not (include "pilotmesh.matches" (list $db.rules.tags $old)))) -}}
{{- fail "upgradeFrom must be an image of a supported version with the official layout: name the image that runs now" -}}
{{- else if regexMatch `^(.*/)?postgres:(15\.([0-9]|1[0-2])|16\.[0-8])([-@].*)?$` . -}}
{{- fail "upgradeFrom must be at least 15.13 or 16.9: name the image that runs now" -}}
{{- else if and $old (ge (atoi $old) (atoi $new)) -}}
{{- fail "upgradeFrom must be an image of an earlier major version: set the new version too, or remove it" -}}
{{- else if ne (include "pilotmesh.postgresql.isAlpine" .) (include "pilotmesh.postgresql.isAlpine" $image) -}}
{{- fail "upgradeFrom must be built on the same distribution as the new image, in which its binaries run: choose the new image of the variant that runs now" -}}
{{- else if and $oldRelease $newRelease (ne $oldRelease $newRelease) (not (include "pilotmesh.postgresql.isAlpine" $image)) -}}
{{- fail "upgradeFrom must be built on the same release of Debian as the new image, whose libraries its binaries use: choose the new image with the suffix of the one that runs now" -}}
{{- end -}}
{{- end -}}
{{- end -}}
