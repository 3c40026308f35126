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
app.kubernetes.io/name: cassandra
app.kubernetes.io/instance: {{ include "pilotmesh.name" . | quote }}
{{- end -}}

{{/* What pods carry. Nothing that changes with the chart's version: that would restart every member. */}}
{{- define "pilotmesh.podLabels" -}}
{{ include "pilotmesh.selector" . }}
app.kubernetes.io/part-of: pilotmesh
{{- end -}}

{{/* What objects carry. */}}
{{- define "pilotmesh.labels" -}}
{{ include "pilotmesh.podLabels" . }}
{{ include "pilotmesh.chart" . }}
{{- end -}}

{{- define "pilotmesh.chart" -}}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* What pods carry that are no members: they must not be selected as such. */}}
{{- define "pilotmesh.otherPodLabels" -}}
app.kubernetes.io/part-of: pilotmesh
pilotmesh.io/set: {{ include "pilotmesh.name" . | quote }}
{{- end -}}

{{/* The `spec` of the cluster's document, as JSON: the values that are its own. */}}
{{- define "pilotmesh.document" -}}
{{- $spec := omit .Values "members" "name" "networkPolicy" "document" "global" | deepCopy -}}
{{- /* The Kubernetes API takes an amount as a text or as a whole number, and nothing else. */ -}}
{{- range $of := list $spec $spec.pilot -}}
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
{{- with $spec.racks }}{{ $_ := set $spec "racks" (first .) }}{{ end -}}
{{- $digests := list -}}
{{- range $name, $value := $spec -}}
{{- $digests = append $digests (printf "%s=%s" $name (toJson $value | sha256sum | trunc 16)) -}}
{{- end -}}
{{- join "," $digests -}}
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
{{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 "Ei" 1152921504606846976 -}}
{{- $text := include "pilotmesh.amount" . | trimAll "\"" -}}
{{- $unit := regexFind "[A-Za-z]*$" $text -}}
{{- mulf (float64 (trimSuffix $unit $text)) (get $units $unit) | floor | int64 -}}
{{- end -}}

{{/* The heap: what is said, or by the memory limit as `pilot render` does it. */}}
{{- define "pilotmesh.heap" -}}
{{- $limit := .Values.resources.limits.memory -}}
{{- $bytes := include "pilotmesh.bytes" $limit | int64 -}}
{{- with .Values.heap -}}
{{- if gt (mul 4 (include "pilotmesh.bytes" (printf "%si" .) | int64)) (mul 3 $bytes) -}}
{{- fail (printf "heap is %s but must be at most three quarters of the memory limit (%v): lower it, or raise resources.limits.memory" . $limit) -}}
{{- end -}}
{{- . -}}
{{- else -}}
{{- $mebibytes := div $bytes 1048576 -}}
{{- $heap := max (min (div $mebibytes 2) 31744) 1 -}}
{{- if eq (mod $heap 1024) 0 }}{{ div $heap 1024 }}G{{ else }}{{ $heap }}M{{ end -}}
{{- end -}}
{{- end -}}

{{/* TLS as the driver is told of it; nothing where there is none. */}}
{{- define "pilotmesh.driverTls" -}}
{{- if or (.Values.tls).client (.Values.tls).internode -}}
folder: /var/run/pilot-tls
{{- with .Values.tls.client }}
client:
  secret: /etc/pilot/tls/client
  {{- if hasKey . "optional" }}
  optional: {{ .optional }}
  {{- end }}
  {{- if hasKey . "requireClientCertificate" }}
  require_client_certificate: {{ .requireClientCertificate }}
  {{- end }}
{{- end }}
{{- with .Values.tls.internode }}
internode:
  secret: /etc/pilot/tls/internode
  {{- with .plainText }}
  plain_text: {{ . }}
  {{- end }}
{{- end }}
{{- end -}}
{{- end -}}

{{/*
A digest of what is said here and only the driver's settings tell, so that a change of it is rolled. Not of all that they tell: what
another version of the chart writes there besides is no reason to restart a database. Nothing where nothing is said.
*/}}
{{- define "pilotmesh.settingsDigest" -}}
{{- $said := dict -}}
{{- range $key := list "heap" "jvmOptions" "settings" }}{{ with get $.Values $key }}{{ $_ := set $said $key . }}{{ end }}{{ end -}}
{{- with include "pilotmesh.driverTls" . }}{{ $_ := set $said "tls" (fromYaml .) }}{{ end -}}
{{- if $said }}{{ toJson $said | sha256sum | trunc 16 }}{{ end -}}
{{- end -}}

{{/* The grace period in seconds. */}}
{{- define "pilotmesh.grace" -}}
{{- $text := .Values.grace | default "300s" -}}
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
{{- $bounds := ((.Values.policy).scale).bounds | default dict -}}
{{- $min := get $bounds "min" | default 1 | int64 -}}
{{- $max := get $bounds "max" | default 50 | int64 -}}
{{- if or (lt $members $min) (gt $members $max) -}}
{{- fail (printf "members is %d but must lie within policy.scale.bounds (%d to %d): change it, or the bounds" $members $min $max) -}}
{{- end -}}
{{- with .Values.racks -}}
{{- if not $.Values.document -}}
{{- fail "racks needs a CassandraCluster resource, from which the pilots create the StatefulSets: set document to true" -}}
{{- end -}}
{{- if or $.Values.rack ($.Values.spread).racks (hasKey (($.Values.pod).nodeSelector | default dict) "topology.kubernetes.io/zone") -}}
{{- fail "racks cannot be combined with rack, spread.racks or a zone in pod.nodeSelector: remove one of the two" -}}
{{- end -}}
{{- if and $.Release.IsInstall (lt $members (len . | int64)) -}}
{{- fail (printf "racks has %d entries but must not have more than members (%d): raise members" (len .) $members) -}}
{{- end -}}
{{- $seen := list (first .).name -}}
{{- range rest . -}}
{{- if or (has .name $seen) (gt (len (printf "%s-%s" (include "pilotmesh.name" $) .name)) 52) -}}
{{- fail (printf "rack %s must have a unique name, of at most 51 characters together with the cluster name: rename it" .name) -}}
{{- end -}}
{{- $seen = append $seen .name -}}
{{- end -}}
{{- end -}}
{{- if and .Values.rack (eq ((.Values.spread).racks | toString) "zones") -}}
{{- fail "rack must be absent if spread.racks is zones, which names each rack after its zone: remove one of the two" -}}
{{- end -}}
{{- $tls := .Values.tls | default dict -}}
{{- $settings := .Values.settings | default dict -}}
{{- $set := list "enabled" "internode_encryption" "keystore" "keystore_password" "legacy_ssl_storage_port_enabled" "optional" "outbound_keystore" "require_client_auth" "ssl_context_factory" "store_type" "truststore" "truststore_password" -}}
{{- range $side, $setting := dict "client" "client_encryption_options" "internode" "server_encryption_options" -}}
{{- $options := get $settings $setting | default dict -}}
{{- range $name, $_ := $options -}}
{{- if and (hasKey $tls $side) (has $name $set) -}}
{{- fail (printf "settings.%s.%s cannot be combined with tls.%s, which sets it: remove one of the two" $setting $name $side) -}}
{{- end -}}
{{- end -}}
{{- if and (eq $side "client") (not (hasKey $tls $side)) (eq (get $options "enabled" | toString) "true") (ne (get $options "optional" | toString) "true") -}}
{{- fail "settings.client_encryption_options.enabled cannot be set directly: use tls.client, because the pilots connect as clients and need the certificates" -}}
{{- end -}}
{{- end -}}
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

{{/* What the restricted Pod Security level asks of a container, and a root file system that nobody writes to. */}}
{{- define "pilotmesh.restricted" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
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

{{/* The container of the pilot's agent, among the init containers or beside the database. */}}
{{- define "pilotmesh.pilot" -}}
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
    - --claim-template=data
    - --data-dir=/var/lib/cassandra
    - --state-dir=/var/lib/cassandra/pilot
    - --launcher-socket=/var/run/pilot/launcher.sock
    - --policy=/etc/pilot/policy/policy.yaml
    - --keys=/etc/pilot/keys
    - --seed={{ include "pilotmesh.name" . }}-members:7302
    - --database=cassandra
    - --database-settings=/etc/pilot/settings/driver.yaml
    {{- if .Values.document }}
    - --document=object
    {{- end }}
    {{- with .Values.dataCenter }}
    - --data-center={{ . }}
    {{- end }}
    {{- with .Values.rack }}
    - --rack={{ . }}
    {{- end }}
    {{- with .Values.racks }}
    - --rack={{ (first .).name }}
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
    {{- include "pilotmesh.restricted" . | nindent 4 }}
  volumeMounts:
    - { name: data, mountPath: /var/lib/cassandra }
    - { name: pilot-run, mountPath: /var/run/pilot }
    - { name: pilot-policy, mountPath: /etc/pilot/policy, readOnly: true }
    - { name: pilot-settings, mountPath: /etc/pilot/settings, readOnly: true }
    - { name: pilot-keys, mountPath: /etc/pilot/keys, readOnly: true }
    {{- if .Values.authentication }}
    - { name: pilot-credentials, mountPath: /etc/pilot/credentials, readOnly: true }
    {{- end }}
    {{- if (.Values.authentication).superuser }}
    - { name: pilot-superuser, mountPath: /etc/pilot/superuser, readOnly: true }
    {{- end }}
    {{- if (.Values.tls).client }}
    - { name: pilot-client-tls, mountPath: /etc/pilot/tls/client, readOnly: true }
    {{- end }}
    {{- if (.Values.tls).internode }}
    - { name: pilot-internode-tls, mountPath: /etc/pilot/tls/internode, readOnly: true }
    {{- end }}
    {{- if or (.Values.tls).client (.Values.tls).internode }}
    - { name: pilot-tls, mountPath: /var/run/pilot-tls }
    {{- end }}
    - { name: pilot-token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
{{- end -}}
