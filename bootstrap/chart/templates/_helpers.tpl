{{/*
The profile of the release's database, as YAML. Templates take what they know about a database from it, and from the templates
named pilotmesh.FAMILY.*, which are in _FAMILY.tpl. The first call also applies the defaults and normalizes the values, so a template makes it before it reads them.
*/}}
{{- define "pilotmesh.profile" -}}
{{- $profile := include "pilotmesh.profileFile" . -}}
{{- with .Values.adopted }}{{ $profile = regexReplaceAllLiteral "(?m)^dataDir: .*$" $profile (print "dataDir: " .mountPath) }}{{ end -}}
{{- if not (hasKey . "IgnoredSettings") -}}
{{- if .Values.adopted }}{{ include "pilotmesh.checkAdoptedLogins" (list .Values (fromYaml $profile)) }}{{ end -}}
{{- include "pilotmesh.defaults" (dict "root" . "db" (fromYaml $profile)) -}}
{{- $_ := set . "SettingsAreText" (kindIs "string" .Values.settings) -}}
{{- $_ := set . "IgnoredSettings" (include "pilotmesh.normalize" (dict "values" .Values "db" (fromYaml $profile))) -}}
{{- end -}}
{{- $profile -}}
{{- end -}}

{{/* Without `database`, the profile only serves to word the error. */}}
{{- define "pilotmesh.profileFile" -}}
{{- if .Values.database -}}
{{- .Files.Get (printf "profiles/%s.yaml" .Values.database) | required (printf "database %s is not supported: see values.yaml" .Values.database) -}}
{{- else -}}
{{- range $path, $_ := .Files.Glob "profiles/*.yaml" -}}
{{- if contains "\nisDefault: true" ($.Files.Get $path) }}{{ $.Files.Get $path }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* What the set is called: what Kubernetes takes as the name of a Service, and short enough for its pods' names. */}}
{{- define "pilotmesh.name" -}}
{{- $name := .Values.name | default .Release.Name -}}
{{- if not (and (regexMatch "^[a-z]([-a-z0-9]*[a-z0-9])?$" $name) (le (len $name) 52)) -}}
{{- fail (printf "the name is %q but must be 1 to 52 lower-case letters, digits and dashes, starting with a letter and not ending with a dash: choose another name for the release, or set the value `name`" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* What pods are selected by. Never add to it: selectors cannot be changed. */}}
{{- define "pilotmesh.selector" -}}
{{- with .Values.adopted }}{{ toYaml .selector }}{{ else }}{{ include "pilotmesh.nameLabels" . }}{{ end -}}
{{- end -}}

{{- define "pilotmesh.nameLabels" -}}
app.kubernetes.io/name: {{ (include "pilotmesh.profile" . | fromYaml).name }}
app.kubernetes.io/instance: {{ include "pilotmesh.name" . | quote }}
{{- end -}}

{{/* What pods carry. Nothing that changes with the chart's version: that would restart every member. */}}
{{- define "pilotmesh.podLabels" -}}
{{ include "pilotmesh.nameLabels" . }}
app.kubernetes.io/part-of: pilotmesh
{{- end -}}

{{/* What objects carry. */}}
{{- define "pilotmesh.labels" -}}
{{ include "pilotmesh.podLabels" . }}
{{ include "pilotmesh.chart" . }}
{{- end -}}

{{/* Takes the root and a value with the user's `labels` and `annotations`, or nothing. The chart's own labels win. */}}
{{- define "pilotmesh.metadata" -}}
labels:
  {{- merge (include "pilotmesh.labels" (first .) | fromYaml) ((last .).labels | default dict) | toYaml | nindent 2 }}
{{- with (last .).annotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "pilotmesh.chart" -}}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* What pods carry that are no members: they must not be selected as such. */}}
{{- define "pilotmesh.otherPodLabels" -}}
app.kubernetes.io/part-of: pilotmesh
pilotmesh.io/set: {{ include "pilotmesh.name" . | quote }}
{{- /* The hooks of a revision without `egress` must escape its policies, or they could not remove wrong ones. */}}
{{- if .Values.egress }}
pilotmesh.io/egress: limited
{{- end }}
{{- with include "pilotmesh.helperLabels" . | fromJson }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* The `spec` of the cluster's document, as JSON: the values that are its own. */}}
{{- define "pilotmesh.document" -}}
{{- $spec := omit .Values "database" "enabled" "members" "name" "networkPolicy" "monitoring" "followMembers" "wait" "resizeInPlace" "helperLabels" "egress" "document" "global" | deepCopy -}}
{{- /* The Kubernetes API takes an amount as a text or as a whole number, and nothing else. */ -}}
{{- range $of := concat (list $spec $spec.pilot) ($spec.pools | default list) -}}
{{- range $amounts := $of.resources -}}
{{- range $name, $amount := $amounts -}}
{{- if and (kindIs "float64" $amount) (ne (floor $amount) $amount) }}{{ $_ := set $amounts $name (toString $amount) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $spread := dict -}}
{{- range $over, $how := .Values.spread -}}
{{- $_ := set $spread $over (kindIs "bool" $how | ternary "off" $how) -}}
{{- end -}}
{{- if $spread -}}{{- $_ := set $spec "spread" $spread -}}{{- end -}}
{{- toJson $spec -}}
{{- end -}}

{{/* A digest of each of its fields. Further racks are no part of it: pilots follow those without another rendering. */}}
{{- define "pilotmesh.documentDigests" -}}
{{- $spec := include "pilotmesh.document" . | fromJson -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- with get $spec $db.poolsField }}{{ $_ := set $spec $db.poolsField (omit (first .) "members") }}{{ end -}}
{{- $digests := list -}}
{{- range $name, $value := $spec -}}
{{- $digests = append $digests (printf "%s=%s" $name (toJson $value | sha256sum | trunc 16)) -}}
{{- end -}}
{{- join "," $digests -}}
{{- end -}}

{{/* The first pool, as JSON: the chart renders its StatefulSet. Fields that it lacks come from the top-level values. */}}
{{- define "pilotmesh.firstPool" -}}
{{- $pool := pick .Values "members" "resources" "storage" -}}
{{- range $field, $value := .Values.pools | default (list dict) | first }}{{ $_ := set $pool $field $value }}{{ end -}}
{{- toJson $pool -}}
{{- end -}}

{{- define "pilotmesh.account" -}}
{{ include "pilotmesh.name" . }}-pilot
{{- end -}}

{{/* The Secret with the mesh keys. */}}
{{- define "pilotmesh.keys" -}}
{{- if .Values.keys -}}
{{- .Values.keys.secret -}}
{{- else -}}
{{- include "pilotmesh.name" . }}-mesh-keys
{{- end -}}
{{- end -}}

{{/* An amount as it was written: Helm reads numbers as fractions, and would print a large one with an exponent. */}}
{{- define "pilotmesh.amount" -}}
{{- if and (kindIs "float64" .) (eq (floor .) .) -}}
{{- int64 . | toString | quote -}}
{{- else -}}
{{- toString . | quote -}}
{{- end -}}
{{- end -}}

{{/* Requests and limits, with amounts as text. */}}
{{- define "pilotmesh.resources" -}}
{{- $all := dict -}}
{{- range $kind, $amounts := . -}}
{{- $texts := dict -}}
{{- range $name, $amount := $amounts }}{{ $_ := set $texts $name (include "pilotmesh.amount" $amount | trimAll "\"") }}{{ end -}}
{{- $_ := set $all $kind $texts -}}
{{- end -}}
{{- toYaml $all -}}
{{- end -}}

{{/* What each container of the pilot's image may use. */}}
{{- define "pilotmesh.pilotResources" -}}
{{- $default := dict "requests" (dict "cpu" "20m" "memory" "32Mi") "limits" (dict "memory" "128Mi") -}}
{{- include "pilotmesh.resources" (hasKey .Values.pilot "resources" | ternary .Values.pilot.resources $default) -}}
{{- end -}}

{{/* An amount of memory in bytes. */}}
{{- define "pilotmesh.bytes" -}}
{{- include "pilotmesh.number" . | float64 | floor | int64 -}}
{{- end -}}

{{/* An amount without its suffix. */}}
{{- define "pilotmesh.number" -}}
{{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 "Ei" 1152921504606846976 -}}
{{- $text := include "pilotmesh.amount" . | trimAll "\"" -}}
{{- $unit := regexFind "[A-Za-z]*$" $text -}}
{{- mulf (float64 (trimSuffix $unit $text)) (get $units $unit) -}}
{{- end -}}

{{/* Fails if `heap` leaves too little of the memory limit. */}}
{{- define "pilotmesh.checkHeap" -}}
{{- range $of := concat (list .Values) (.Values.pools | default list) -}}
{{- $limit := (($of.resources | default $.Values.resources).limits).memory -}}
{{- with and $limit ($of.heap | default $.Values.heap) -}}
{{- if gt (mul 4 (include "pilotmesh.bytes" (printf "%si" .) | int64)) (mul 3 (include "pilotmesh.bytes" $limit | int64)) -}}
{{- fail (printf "heap is %s but must be at most three quarters of the memory limit (%v): lower it, or raise resources.limits.memory" . $limit) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The grace period in seconds. */}}
{{- define "pilotmesh.grace" -}}
{{- include "pilotmesh.graceSeconds" (.Values.grace | default (printf "%vs" (include "pilotmesh.profile" . | fromYaml).grace)) -}}
{{- end -}}

{{/* The seconds of a grace period such as `5m`. */}}
{{- define "pilotmesh.graceSeconds" -}}
{{- $text := . -}}
{{- $part := dict "h" 3600 "m" 60 "s" 1 -}}
{{- $seconds := 0 -}}
{{- range $unit, $factor := $part -}}
{{- with regexFind (printf "[0-9]+%s" $unit) $text -}}
{{- $seconds = add $seconds (mul (trimSuffix $unit . | int64) $factor) -}}
{{- end -}}
{{- end -}}
{{- if or (lt $seconds 60) (gt $seconds 86400) -}}
{{- fail (printf "grace is %s but must be from 60s to 24h: for example, use 300s" $text) -}}
{{- end -}}
{{- $seconds -}}
{{- end -}}

{{/* The rules that no schema can say. */}}
{{- define "pilotmesh.check" -}}
{{- $kubernetes := .Capabilities.KubeVersion.Version -}}
{{- if and (semverCompare "<1.33.0-0" $kubernetes) (ne (.Values.pilot.sidecar | toString) "plain") -}}
{{- fail (printf "Kubernetes is %s but must be 1.33 or later for pilots as native sidecars: set pilot.sidecar to plain" $kubernetes) -}}
{{- end -}}
{{- $members := int64 .Values.members -}}
{{- with .Values.pools -}}
{{- $members = 0 -}}
{{- range . }}{{ $members = add $members (int64 .members) }}{{ end -}}
{{- end -}}
{{- $bounds := ((.Values.policy).scale).bounds | default dict -}}
{{- $min := get $bounds "min" | default 1 | int64 -}}
{{- $max := get $bounds "max" | default 50 | int64 -}}
{{- if or (lt $members $min) (gt $members $max) -}}
{{- fail (printf "members is %d but must lie within policy.scale.bounds (%d to %d): change it, or the bounds" $members $min $max) -}}
{{- end -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- with dig "spec" "selector" "matchLabels" "app.kubernetes.io/name" "" (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "pilotmesh.name" .)) -}}
{{- if and (ne . $db.name) ($.Files.Get (printf "profiles/%s.yaml" .)) -}}
{{- fail (printf "database is %s but StatefulSet %s runs %s: set database to %[3]s, or install a release with another name" $db.name (include "pilotmesh.name" $) .) -}}
{{- end -}}
{{- end -}}
{{- include (printf "pilotmesh.%s.check" $db.family) . -}}
{{- include "pilotmesh.checkAccess" . -}}
{{- include (empty $db.security.hasInternodeTls | ternary "pilotmesh.checkTransition" "pilotmesh.checkProtection") . -}}
{{- include "pilotmesh.checkHeap" . -}}
{{- include "pilotmesh.checkBackup" . -}}
{{- include "pilotmesh.checkStart" . -}}
{{- include "pilotmesh.checkAdopted" . -}}
{{- end -}}

{{/* One rule of spreading; nothing where it is off. An `off` without quotes comes here as false. */}}
{{- define "pilotmesh.spread" -}}
{{- $spread := .root.Values.spread | default dict -}}
{{- $apart := "preferred" -}}
{{- if hasKey $spread .over }}{{ $apart = get $spread .over | toString }}{{ end -}}
{{- if not (has $apart (list "off" "false")) }}
- maxSkew: 1
  topologyKey: {{ .key }}
  whenUnsatisfiable: {{ eq $apart "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
  nodeTaintsPolicy: Honor
  labelSelector:
    matchLabels:
      {{- include "pilotmesh.selector" .root | nindent 6 }}
{{- end }}
{{- end -}}

{{/* What the restricted Pod Security level asks of a container. The argument says whether the root file system is read-only. */}}
{{- define "pilotmesh.restricted" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: {{ . }}
capabilities:
  drop:
    - ALL
{{- end -}}

{{/* The pilot's image and when it is pulled. */}}
{{- define "pilotmesh.pilotImage" -}}
image: {{ .Values.pilot.image | quote }}
{{- with .Values.imagePullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
{{- end -}}

{{- define "pilotmesh.pullSecrets" -}}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* Where pods run, of the value `pod`. */}}
{{- define "pilotmesh.where" -}}
{{- with . }}
{{- with .priorityClass }}
priorityClassName: {{ . | quote }}
{{- end }}
{{- with .nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The mounts of the Secrets with passwords and certificates. */}}
{{- define "pilotmesh.secretMounts" -}}
{{- $tlsDir := (include "pilotmesh.profile" . | fromYaml).tlsDir | default "/etc/pilot/tls" -}}
{{- if .Values.authentication }}
- { name: pilot-credentials, mountPath: /etc/pilot/credentials, readOnly: true }
{{- end }}
{{- if (.Values.authentication).superuser }}
- { name: pilot-superuser, mountPath: /etc/pilot/superuser, readOnly: true }
{{- end }}
{{- if (.Values.tls).client }}
- { name: pilot-client-tls, mountPath: {{ $tlsDir }}/client, readOnly: true }
{{- end }}
{{- if (.Values.tls).internode }}
- { name: pilot-internode-tls, mountPath: {{ $tlsDir }}/internode, readOnly: true }
{{- end }}
{{- end -}}

{{/* Not empty if the pilot converts certificates for the database, in a volume of their own. */}}
{{- define "pilotmesh.convertsTls" -}}
{{- if and (or (.Values.tls).client (.Values.tls).internode) (not (include "pilotmesh.profile" . | fromYaml).tlsDir) }}true{{ end -}}
{{- end -}}

{{/* The container of the pilot's agent, among the init containers or beside the database. */}}
{{- define "pilotmesh.pilot" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $plain := eq (.Values.pilot.sidecar | toString) "plain" -}}
# {{ $plain | ternary "A regular container. If it stops before the database, the launcher finishes the shutdown alone." "A native sidecar: it starts before the database and stops after it." }}
- name: pilot
  {{- include "pilotmesh.pilotImage" . | nindent 2 }}
  {{- if not $plain }}
  restartPolicy: Always
  {{- end }}
  args:
    - agent
    - --set={{ include "pilotmesh.name" . }}
    - --claim-template={{ include "pilotmesh.claimTemplate" . }}
    - --data-dir={{ $db.dataDir }}
    - --state-dir={{ $db.dataDir }}/pilot
    - --launcher-socket=/var/run/pilot/launcher.sock
    - --policy=/etc/pilot/policy/policy.yaml
    - --keys=/etc/pilot/keys
    - --seed={{ include "pilotmesh.name" . }}-members:7302
    - --database={{ $db.name }}
    {{- if not $db.isDefault }}
    - --client-port={{ $db.clientPort.number }}
    {{- end }}
    - --database-settings=/etc/pilot/settings/driver.yaml
    {{- if .Values.adopted }}
    - --adopt
    {{- end }}
    {{- if .Values.document }}
    - --document=object
    {{- end }}
    {{- with and (not .Values.adopted) .Values.clusterName }}
    - {{ printf "--cluster-name=%s" . | quote }}
    {{- end }}
    {{- with include (printf "pilotmesh.%s.agentArgs" $db.family) . }}
    {{- . | trim | nindent 4 }}
    {{- end }}
  env:
    - name: POD_NAME
      valueFrom: { fieldRef: { fieldPath: metadata.name } }
    - name: POD_NAMESPACE
      valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
    - name: POD_UID
      valueFrom: { fieldRef: { fieldPath: metadata.uid } }
    - name: POD_IP
      valueFrom: { fieldRef: { fieldPath: status.podIP } }
    {{- if eq ((.Values.spread).racks | toString) "zones" }}
    - name: PILOT_RACK
      valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
    {{- end }}
  ports:
    - { name: pilot, containerPort: 7300 }
    - { name: stream, containerPort: 7301 }
    - { name: gossip, containerPort: 7302, protocol: UDP }
  # Checks only the pilot, because the database container starts after this probe succeeds.
  startupProbe:
    httpGet: { path: /startupz, port: pilot }
    periodSeconds: 1
    failureThreshold: 120
  livenessProbe:
    httpGet: { path: /livez, port: pilot }
    periodSeconds: 10
    timeoutSeconds: 5
    failureThreshold: 3
  # Ready when the database is serving as a member of the cluster.
  readinessProbe:
    httpGet: { path: /readyz, port: pilot }
    periodSeconds: 2
    failureThreshold: 2
  resources:
    {{- include "pilotmesh.pilotResources" . | nindent 4 }}
  securityContext:
    {{- include "pilotmesh.restricted" true | nindent 4 }}
  volumeMounts:
    - {{ include "pilotmesh.dataMount" (list . $db) }}
    - { name: pilot-run, mountPath: /var/run/pilot }
    - { name: pilot-policy, mountPath: /etc/pilot/policy, readOnly: true }
    - { name: pilot-settings, mountPath: /etc/pilot/settings, readOnly: true }
    - { name: pilot-keys, mountPath: /etc/pilot/keys, readOnly: true }
    {{- with include "pilotmesh.secretMounts" . }}
    {{- . | trim | nindent 4 }}
    {{- end }}
    {{- if include "pilotmesh.convertsTls" . }}
    - { name: pilot-tls, mountPath: /var/run/pilot-tls }
    {{- end }}
    - { name: pilot-token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
    {{- if (.Values.authentication).keyFile }}
    - { name: pilot-key-file, mountPath: /etc/pilot/key-file, readOnly: true }
    {{- end }}
    {{- if (.Values.authentication).application }}
    - { name: pilot-application, mountPath: /etc/pilot/application, readOnly: true }
    {{- end }}
{{- end -}}
