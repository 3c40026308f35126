{{/* The templates of the family "cassandra". */}}

{{/* The comment above the ConfigMap with driver.yaml. */}}
{{- define "pilotmesh.cassandra.driverComment" -}}
# The Cassandra driver's settings. `overrides` is merged over the generated cassandra.yaml. A pilot reads changes when
# it starts, and they take effect at the database's next start.
{{- end -}}

{{/* The content of driver.yaml. */}}
{{- define "pilotmesh.cassandra.driver" -}}
run:
  image:
    conf: /etc/cassandra
volume: /var/lib/cassandra
config: /var/run/pilot/config
heap: {{ include "pilotmesh.cassandra.heap" . }}
{{- if .Values.authentication }}
credentials: /etc/pilot/credentials
{{- end }}
{{- if (.Values.authentication).superuser }}
superuser: /etc/pilot/superuser
{{- end }}
{{- with include "pilotmesh.cassandra.driverTls" . }}
tls:
  {{- . | nindent 2 }}
{{- end }}
{{- with .Values.settings }}
overrides: |
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- if hasKey .Values "jvmOptions" }}
jvm_options:
  {{- toYaml .Values.jvmOptions | nindent 2 }}
{{- end }}
{{- if hasKey .Values "ring" }}
ring:
  {{- include "pilotmesh.cassandra.driverRing" .Values.ring | nindent 2 }}
{{- end }}
{{- end -}}

{{/* Takes the value `ring`, and prints that section of driver.yaml. */}}
{{- define "pilotmesh.cassandra.driverRing" -}}
{{- $section := dict -}}
{{- range $field := list "clusterName" "seeds" "datacenters" "excludedKeyspaces" -}}
{{- with get $ $field }}{{ $_ := set $section (snakecase $field) . }}{{ end -}}
{{- end -}}
{{- if kindIs "bool" .seedTls }}{{ $_ := set $section "seed_tls" .seedTls }}{{ end -}}
{{- toYaml $section -}}
{{- end -}}

{{/* Takes the values. The rules for `ring` that the schema cannot express. */}}
{{- define "pilotmesh.cassandra.checkRing" -}}
{{- $others := without (.ring.datacenters | default list) (.dataCenter | default "datacenter1") -}}
{{- if gt (len $others) 8 -}}
{{- fail "ring.datacenters must name at most 8 other datacenters: remove those that are not in the ring" -}}
{{- end -}}
{{- range .ring.excludedKeyspaces -}}
{{- if has . (list "system_auth" "system_distributed" "system_traces") -}}
{{- fail (printf "ring.excludedKeyspaces has %s, but system keyspaces cannot be excluded: remove it" .) -}}
{{- end -}}
{{- end -}}
{{- range $cidr := .ring.peerCidrs -}}
{{- if not (contains ":" $cidr) -}}
{{- $parts := regexSplit "[./]" $cidr -1 -}}
{{- $address := 0 -}}
{{- range initial $parts }}{{ $address = add (mul $address 256) (atoi .) }}{{ end -}}
{{- $size := 1 -}}
{{- range until (sub 32 (atoi (last $parts)) | int) }}{{ $size = mul $size 2 }}{{ end -}}
{{- if mod $address $size -}}
{{- fail (printf "ring.peerCidrs has %s, which must be an address range that starts at its first address: for example, 10.8.0.0/16, or 10.8.0.11/32 for one node" $cidr) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if .ring.seeds -}}
{{- if not $others -}}
{{- fail "ring.seeds must come with the name of their datacenter, which must differ from this cluster's: list it in ring.datacenters, and give this cluster a new name in dataCenter" -}}
{{- end -}}
{{- if not .ring.clusterName -}}
{{- fail "ring.seeds must come with the cluster name of their ring: set ring.clusterName as `nodetool describecluster` shows it" -}}
{{- end -}}
{{- if .restoreFrom -}}
{{- fail "ring.seeds must not be combined with a restore, which would overwrite data in every datacenter: remove restoreFrom" -}}
{{- end -}}
{{- if and .authentication (not (.authentication).superuser) -}}
{{- fail "ring.seeds must come with a superuser of their ring, because the pilots replicate the roles to this datacenter: name its Secret in authentication.superuser" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The agent's additional arguments. */}}
{{- define "pilotmesh.cassandra.agentArgs" -}}
{{- with .Values.dataCenter }}
- --data-center={{ . }}
{{- end }}
{{- with .Values.rack }}
- --rack={{ . }}
{{- end }}
{{- with .Values.racks }}
- --rack={{ (first .).name }}
{{- end }}
{{- end -}}

{{/* The heap: what is said, or by the memory limit as `pilot render` does it. */}}
{{- define "pilotmesh.cassandra.heap" -}}
{{- $limit := .Values.resources.limits.memory -}}
{{- $bytes := include "pilotmesh.bytes" $limit | int64 -}}
{{- with .Values.heap -}}
{{- . -}}
{{- else -}}
{{- $mebibytes := div $bytes 1048576 -}}
{{- $heap := max (min (div $mebibytes 2) 31744) 1 -}}
{{- if eq (mod $heap 1024) 0 }}{{ div $heap 1024 }}G{{ else }}{{ $heap }}M{{ end -}}
{{- end -}}
{{- end -}}

{{/* TLS as the driver is told of it; nothing where there is none. */}}
{{- define "pilotmesh.cassandra.driverTls" -}}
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
{{- define "pilotmesh.cassandra.settingsDigest" -}}
{{- $said := dict -}}
{{- range $key := list "heap" "jvmOptions" "settings" }}{{ with get $.Values $key }}{{ $_ := set $said $key . }}{{ end }}{{ end -}}
{{- with include "pilotmesh.cassandra.driverTls" . }}{{ $_ := set $said "tls" (fromYaml .) }}{{ end -}}
{{- if $said }}{{ toJson $said | sha256sum | trunc 16 }}{{ end -}}
{{- end -}}

{{/* Takes the values. Drops the stock file's TLS sections, which turn TLS off, for each side that `tls` turns on. */}}
{{- define "pilotmesh.cassandra.dropStockSettings" -}}
{{- if and (.tls).client (eq ((.settings.client_encryption_options).enabled | toString) "false") -}}
{{- $_ := unset .settings "client_encryption_options" }} client_encryption_options
{{- end -}}
{{- if and (.tls).internode (eq ((.settings.server_encryption_options).internode_encryption | toString) "none") -}}
{{- $_ := unset .settings "server_encryption_options" }} server_encryption_options
{{- end -}}
{{- end -}}

{{/* The rules that the schema cannot express. */}}
{{- define "pilotmesh.cassandra.check" -}}
{{- $members := int64 .Values.members -}}
{{- if .Values.ring }}{{ include "pilotmesh.cassandra.checkRing" .Values }}{{ end -}}
{{- with .Values.racks -}}
{{- if not $.Values.document -}}
{{- fail "racks needs a CassandraCluster resource, from which the pilots create the StatefulSets: remove `document: false`" -}}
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
{{- $reserved := (include "pilotmesh.profile" . | fromYaml).reservedSettings -}}
{{- range $name, $value := $settings -}}
{{- if has $name $reserved -}}
{{- fail (printf "settings.%s is managed by the pilot, which needs another value: remove it" $name) -}}
{{- end -}}
{{- with regexFind "^(client|server)_encryption_options\\." $name -}}
{{- fail (printf "settings.%s must not have a dotted name: set `tls`, or nest it below %s" $name (trimSuffix "." .)) -}}
{{- end -}}
{{- $needsLogin := regexMatch "^(authenticator|(network_|cidr_)?authorizer)(\\.class_name)?$" $name -}}
{{- if and $needsLogin $value (not $.Values.authentication) (not (contains "AllowAll" (toString $value))) -}}
{{- fail (printf "settings.%s must come with credentials for the pilots: set authentication" $name) -}}
{{- end -}}
{{- $isPeriod := and (hasPrefix "commitlog_sync_period" $name) (regexMatch "^[1-9]" (toString $value)) -}}
{{- if and $isPeriod (ne ($settings.commitlog_sync | default "periodic" | toString | lower) "periodic") -}}
{{- fail (printf "settings.%s must be omitted unless commitlog_sync is periodic: remove it" $name) -}}
{{- end -}}
{{- end -}}
{{- $set := list "enabled" "internode_encryption" "keystore" "keystore_password" "legacy_ssl_storage_port_enabled" "optional" "outbound_keystore" "require_client_auth" "ssl_context_factory" "store_type" "truststore" "truststore_password" -}}
{{- range $side, $setting := dict "client" "client_encryption_options" "internode" "server_encryption_options" -}}
{{- $options := kindIs "map" (get $settings $setting) | ternary (get $settings $setting) dict -}}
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

{{/* The warnings in the release's notes. */}}
{{- define "pilotmesh.cassandra.warnings" -}}
{{- $warnings := list -}}
{{- if (.Values.ring).seeds -}}
{{- $warnings = append $warnings "A new datacenter's pods are not ready until its rebuild has finished. `pilot doctor` prints the ALTER KEYSPACE statements\nthat are missing; then run `pilot job start rebuild --from DATACENTER`." -}}
{{- end -}}
{{- if (.Values.ring).datacenters -}}
{{- if and .Values.networkPolicy (not .Values.ring.peerCidrs) -}}
{{- $warnings = append $warnings "ring.peerCidrs is empty, so the NetworkPolicy blocks the other datacenters: list their address ranges, or add a\nNetworkPolicy of your own." -}}
{{- end -}}
{{- if and .Values.authentication (not (.Values.authentication).superuser) -}}
{{- $warnings = append $warnings "authentication.superuser is not set, so the pilots cannot take the topology lock: no member can be added, removed or\nreplaced while the ring has another datacenter." -}}
{{- end -}}
{{- end -}}
{{- join "\n\n" $warnings -}}
{{- end -}}
