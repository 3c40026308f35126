{{/* The templates of the family "search": OpenSearch and Elasticsearch. */}}

{{/* The comment above the ConfigMap with driver.yaml. */}}
{{- define "pilotmesh.search.driverComment" -}}
# How the server is run. `overrides` holds your own server settings. A change takes effect in a new pod, except
# for `cluster_settings`, which the pilots apply at once.
{{- end -}}

{{/* The content of driver.yaml. */}}
{{- define "pilotmesh.search.driver" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
volume: {{ $db.dataDir }}
config: /var/run/pilot/config
seed_hosts:
  - {{ include "pilotmesh.name" . }}-members
{{- with .Values.tls }}
credentials: /etc/pilot/credentials
superuser: /etc/pilot/superuser
tls:
  internode:
    secret: {{ $db.tlsDir }}/internode
  {{- if .client }}
  client:
    secret: {{ $db.tlsDir }}/client
  {{- end }}
{{- end }}
{{- with .Values.heap }}
heap: {{ . }}
{{- end }}
{{- with .Values.jvmOptions }}
jvm_options:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.plugins }}
plugins:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.keystore }}
keystore:
  {{- range . }}
  - {{ printf "/etc/pilot/keystore/%s" . | quote }}
  {{- end }}
{{- end }}
{{- with .Values.settings }}
overrides: |
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.clusterSettings }}
cluster_settings: |
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The agent's arguments that describe the first pool. */}}
{{- define "pilotmesh.search.agentArgs" -}}
{{- with .Values.pools | default (list dict) | first }}
- --rack={{ .name }}
{{- with .roles }}
- --roles={{ join "," . }}
{{- end }}
{{- with .zone }}
- --zone={{ . }}
{{- end }}
{{- end }}
{{- end -}}

{{/* A digest of the values that reach the server only through driver.yaml, so that changing them starts a rolling restart. */}}
{{- define "pilotmesh.search.settingsDigest" -}}
{{- $values := dict -}}
{{- range $key := list "heap" "jvmOptions" "plugins" "settings" }}{{ with get $.Values $key }}{{ $_ := set $values $key . }}{{ end }}{{ end -}}
{{- if $values }}{{ toJson $values | sha256sum | trunc 16 }}{{ end -}}
{{- end -}}

{{/* The dotted names of nested settings, one per line. */}}
{{- define "pilotmesh.search.settingNames" -}}
{{- range $key, $value := .settings -}}
{{- if kindIs "map" $value -}}
{{- include "pilotmesh.search.settingNames" (dict "prefix" (printf "%s%s." $.prefix $key) "settings" $value) -}}
{{- else -}}
{{- printf "%s%s\n" $.prefix $key -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Takes the values. Drops the switch for security if it agrees with `tls`. */}}
{{- define "pilotmesh.search.dropStockSettings" -}}
{{- range $switch, $value := dict "xpack.security.enabled" (empty .tls | not) "plugins.security.disabled" (empty .tls) -}}
{{- if eq (get $.settings $switch | toString) (toString $value) }}{{ $_ := unset $.settings $switch }} {{ $switch }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* The errors in `pools`, one per line. */}}
{{- define "pilotmesh.search.poolErrors" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $name := include "pilotmesh.name" . -}}
{{- $manager := first $db.roles -}}
{{- if not .Values.document }}
pools must not come with document: false, because the pilots read the pools from the {{ $db.kind }}: remove document, and install the CRDs with `pilot crd`
{{- end }}
{{- if hasKey ((.Values.pod).nodeSelector | default dict) "topology.kubernetes.io/zone" }}
pod.nodeSelector must not select a zone if pools is set: set each pool's zone instead
{{- end }}
{{- $names := list }}
{{- $hasData := false }}
{{- $version := (include "pilotmesh.imageFacts" . | fromYaml).supported | default .Values.version | default $db.versions.default }}
{{- $isVersion2 := eq (splitList "." $version | first) "2" }}
{{- range $number, $pool := .Values.pools }}
{{- $roles := .roles | default (list $manager "data") }}
{{- $hasData = or $hasData (regexMatch "(^|,)data" (join "," $roles)) }}
{{- if has .name $names }}
pool {{ .name }} is listed twice: choose another name
{{- end }}
{{- $names = append $names .name }}
{{- if and $number (gt (len (printf "%s-%s" $name .name)) 52) }}
pool {{ .name }} would need StatefulSet {{ $name }}-{{ .name }}, which is longer than 52 characters: choose a shorter name
{{- end }}
{{- range $roles }}
{{- if not (has . $db.roles) }}
pool {{ $pool.name }} has the role {{ quote . }}, which must be one of {{ join ", " $db.roles }}: correct it
{{- end }}
{{- end }}
{{- if or (ne (len $roles) (len (uniq $roles))) (and (has "coordinating" $roles) (gt (len $roles) 1)) }}
pool {{ .name }} must list different roles, or only coordinating: remove the extra role
{{- end }}
{{- if and (hasKey . "resources") (not ((.resources).limits).memory) }}
pool {{ .name }} has resources without limits.memory, from which the heap size is derived: set it
{{- end }}
{{- if hasKey (.nodeSelector | default dict) "topology.kubernetes.io/zone" }}
the nodeSelector of pool {{ .name }} must not select a zone: set the pool's zone instead
{{- end }}
{{- if and (not $isVersion2) (has "search" $roles) (gt (len $roles) 1) }}
pool {{ .name }} must have the role search only alone, or OpenSearch 3 does not start: give search a pool of its own. In a running cluster, replace the pool before you upgrade
{{- end }}
{{- if and $isVersion2 (eq (join "," $roles) "warm") }}
the roles of pool {{ .name }} must not be only warm, which OpenSearch 2 does not know: for searchable snapshots, use a pool with the role search
{{- end }}
{{- if and (not $number) (not (has $manager $roles)) }}
pool {{ .name }} must have the role {{ $manager }}, because the first pool initializes the cluster: add the role, or list a pool that has it first
{{- end }}
{{- end }}
{{- if not $hasData }}
pools must include a pool that stores shards: add the role data to a pool
{{- end }}
{{- end -}}

{{/* The awareness attributes that some data members lack, one error per line. The server places no shard on those members. */}}
{{- define "pilotmesh.search.awarenessErrors" -}}
{{- $attributes := list }}
{{- $set := list }}
{{- range (include "pilotmesh.given" . | fromJson).all }}
{{- if eq .name "cluster.routing.allocation.awareness.attributes" }}{{ $attributes = concat $attributes (regexFindAll "[^, ]+" (.value | default "") -1) }}{{ end }}
{{- $set = append $set (hasPrefix "pools." .field | ternary (print .field "." .name) .name) }}
{{- end }}
{{- $isUnchecked := or .Values.envFrom (eq (toString .Values.checkSettings) "false") }}
{{- range $attribute := without (uniq $attributes) "pool" }}
{{- $isMissing := false }}
{{- range $number, $pool := $.Values.pools | default (list dict) }}
{{- $isSet := or $isUnchecked (has (print "node.attr." $attribute) $set) (has (printf "pools.%d.settings.node.attr.%s" $number $attribute) $set) }}
{{- if eq $attribute "zone" }}{{ $isSet = .zone }}{{ end }}
{{- if and (regexMatch "(^|,)data" (.roles | default (list "data") | join ",")) (not $isSet) }}{{ $isMissing = true }}{{ end }}
{{- end }}
{{- if $isMissing }}
cluster.routing.allocation.awareness.attributes has {{ $attribute }} but must name only attributes that every data member has, because the others get no shards:
{{- if eq $attribute "zone" }} give every data pool a `zone`, or remove the setting; `spread.zones` only places pods
{{- else }} set node.attr.{{ $attribute }} in the `settings` of every data pool, or remove the setting{{ end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The changes of `pools` that the CRD rejects, one per line. Helm would change the StatefulSet before it gets that answer. */}}
{{- define "pilotmesh.search.poolChanges" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $name := include "pilotmesh.name" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $before := list -}}
{{- if dig "metadata" "annotations" "pilotmesh.io/document" "" $set -}}
{{- $before = dig "spec" "pools" list (lookup "pilotmesh.io/v1alpha1" $db.kind .Release.Namespace $name) -}}
{{- end -}}
{{- $pools := (include "pilotmesh.document" . | fromJson).pools | default list -}}
{{- $first := $pools | default (list dict) | first -}}
{{- if and $before (ne (first $before).name ($first.name | toString)) }}
the first pool must remain {{ (first $before).name }}, because it is the cluster's own StatefulSet: list it first
{{- end }}
{{- if and $set (not $before) (or $first.roles $first.zone $first.storage) (not (contains "pools=" (dig "metadata" "annotations" "pilotmesh.io/document" "" $set))) }}
the existing members become the first pool: omit its roles, zone and storage
{{- end }}
{{- /* Volumes can grow. */}}
{{- range concat $before $pools }}{{ with .storage }}{{ $_ := unset . "size" }}{{ end }}{{ end }}
{{- range $old := $before }}
{{- range $new := $pools }}
{{- range $field := list "roles" "zone" "storage" }}
{{- if and (eq $old.name $new.name) (ne (get $old $field | toJson) (get $new $field | toJson)) }}
the {{ $field }} of pool {{ $new.name }} cannot be changed: add a new pool, then remove this one
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The rules that the schema cannot express. */}}
{{- define "pilotmesh.search.check" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $errors := list -}}
{{- if ne (empty .Values.authentication) (empty .Values.tls) -}}
{{- $errors = append $errors "authentication and tls must be set together, because the server enables both at once: set both, or remove both" -}}
{{- end -}}
{{- with .Values.authentication -}}
{{- if eq .secret .superuser -}}
{{- $errors = append $errors "authentication.superuser must differ from authentication.secret: create a second Secret" -}}
{{- end -}}
{{- end -}}
{{- with dig "spec" "template" "spec" "volumes" list (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "pilotmesh.name" .)) -}}
{{- $isSecure := false -}}
{{- range . }}{{ $isSecure = or $isSecure (eq .name "pilot-internode-tls") }}{{ end -}}
{{- if eq $isSecure (empty $.Values.tls) -}}
{{- $errors = append $errors "security cannot be enabled or disabled in an existing cluster, because members with and without TLS cannot communicate: restore authentication and tls, or install a new cluster and migrate the data" -}}
{{- end -}}
{{- end -}}
{{- if .Values.pools -}}
{{- $errors = concat $errors (include "pilotmesh.search.poolErrors" . | splitList "\n" | compact) -}}
{{- end -}}
{{- $errors = concat $errors (include "pilotmesh.search.poolChanges" . | splitList "\n" | compact) -}}
{{- range $field := list "plugins" "keystore" -}}
{{- with get $.Values $field -}}
{{- if ne (len .) (len (uniq .)) }}{{ $errors = append $errors (printf "%s repeats an item: list each only once" $field) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- $errors = concat $errors (include "pilotmesh.search.awarenessErrors" . | splitList "\n" | compact) -}}
{{- range $field, $settings := include "pilotmesh.allSettings" . | fromJson -}}
{{- $seen := list -}}
{{- range $name := include "pilotmesh.search.settingNames" (dict "prefix" "" "settings" $settings) | splitList "\n" | compact -}}
{{- range $db.reservedSettings -}}
{{- if or (eq $name .) (hasPrefix (printf "%s." (trimSuffix "." .)) $name) -}}
{{- $errors = append $errors (printf "%s.%s is managed by the pilot: %s" $field $name (contains ".security." $name | ternary $db.rules.securityRemedy "remove it")) -}}
{{- end -}}
{{- end -}}
{{- if not (regexMatch "^[-a-z0-9_]+\\.[-a-z0-9_][-\\w$]*(\\.[-\\w$]+)*$" $name) -}}
{{- $errors = append $errors (printf "%s.%s is not a setting name: use words that are joined by dots, of which the first two start in lower case" $field $name) -}}
{{- end -}}
{{- if has $name $seen -}}
{{- $errors = append $errors (printf "%s.%s is set both dotted and nested: remove one of the two" $field $name) -}}
{{- end -}}
{{- $seen = append $seen $name -}}
{{- end -}}
{{- end -}}
{{- with $errors }}{{ fail (join "\n" .) }}{{ end -}}
{{- end -}}

{{/* The release's notes have no warnings of this family. */}}
{{- define "pilotmesh.search.warnings" -}}
{{- end -}}
