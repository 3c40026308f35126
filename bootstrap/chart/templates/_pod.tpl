{{/* The first pool's pod template: the shared one, with the pool's own placement, heap size and settings. */}}
{{- define "pilotmesh.podTemplate" -}}
{{- $shared := include "pilotmesh.sharedPodTemplate" . -}}
{{- $patch := dict "spec" (include "pilotmesh.poolPlacement" . | fromJson) -}}
{{- with include "pilotmesh.nonEmpty" (pick (.Values.pools | default (list dict) | first) "heap" "settings") | fromJson -}}
{{- $field := dict "apiVersion" "v1" "fieldPath" "metadata.annotations['pilotmesh.io/pool-configuration']" -}}
{{- $pilot := dict "name" "pilot" "env" (list (dict "name" "PILOT_POOL_CONFIGURATION" "valueFrom" (dict "fieldRef" $field))) -}}
{{- $_ := set $patch.spec (eq ($.Values.pilot.sidecar | toString) "plain" | ternary "containers" "initContainers") (list $pilot) -}}
{{- $_ := set $patch "metadata" (dict "annotations" (dict "pilotmesh.io/pool-configuration" (toJson .))) -}}
{{- end -}}
{{- if $patch.spec -}}
{{- $template := fromYaml $shared -}}
{{- include "pilotmesh.merge" (dict "into" $template "patch" $patch) -}}
{{- toYaml $template -}}
{{- else -}}
{{- $shared -}}
{{- end -}}
{{- end -}}

{{/* The first pool's own placement, as JSON. An empty list of tolerations replaces the shared ones. */}}
{{- define "pilotmesh.poolPlacement" -}}
{{- $pool := .Values.pools | default (list dict) | first -}}
{{- $placement := include "pilotmesh.nonEmpty" (pick $pool "nodeSelector" "affinity") | fromJson -}}
{{- if kindIs "slice" $pool.tolerations }}{{ $_ := set $placement "tolerations" $pool.tolerations }}{{ end -}}
{{- toJson $placement -}}
{{- end -}}

{{/* The pod template that all pools start from: the base below, with the patches of optional values. */}}
{{- define "pilotmesh.sharedPodTemplate" -}}
{{- $base := include "pilotmesh.basePod" . -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $own := dict -}}
{{- if ($db.rendering).hasOwnPodParts }}{{ $own = include (printf "pilotmesh.%s.podParts" $db.family) . | fromYaml }}{{ end -}}
{{- with list (include "pilotmesh.backupPatch" . | fromYaml) $own (include "pilotmesh.podPatch" . | fromJson) (.Values.podTemplate | default dict | deepCopy) | compact -}}
{{- $template := fromYaml $base -}}
{{- range . }}{{ include "pilotmesh.merge" (dict "into" $template "patch" .) }}{{ end -}}
{{- toYaml $template -}}
{{- else -}}
{{- $base -}}
{{- end -}}
{{- end -}}

{{/* What the values `pod`, `env`, `envFrom` and `commitLog` add, as JSON. */}}
{{- define "pilotmesh.podPatch" -}}
{{- $pod := .Values.pod | default dict -}}
{{- $mounts := $pod.volumeMounts | default list -}}
{{- if .Values.commitLog -}}
{{- $mounts = prepend $mounts (dict "name" "commitlog" "mountPath" (print (include "pilotmesh.profile" . | fromYaml).dataDir "/commitlog")) -}}
{{- end -}}
{{- $database := include "pilotmesh.nonEmpty" (set (pick .Values "env" "envFrom") "volumeMounts" $mounts) | fromJson -}}
{{- $spec := include "pilotmesh.nonEmpty" (pick $pod "affinity" "securityContext" "initContainers" "containers" "volumes") | fromJson -}}
{{- with $database }}{{ $_ := set $spec "containers" (prepend ($spec.containers | default list) (set . "name" "database")) }}{{ end -}}
{{- include "pilotmesh.nonEmpty" (dict "spec" $spec "metadata" (include "pilotmesh.nonEmpty" (pick $pod "labels" "annotations") | fromJson)) -}}
{{- end -}}

{{/* The fields of a mapping that are not empty, as JSON. */}}
{{- define "pilotmesh.nonEmpty" -}}
{{- $kept := dict -}}
{{- range $field, $value := . }}{{ if $value }}{{ $_ := set $kept $field $value }}{{ end }}{{ end -}}
{{- toJson $kept -}}
{{- end -}}

{{- define "pilotmesh.basePod" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $version := .Values.version | default $db.versions.default -}}
{{- $pool := include "pilotmesh.firstPool" . | fromJson -}}
metadata:
  labels:
    {{- $labels := include "pilotmesh.podLabels" . }}
    {{- with .Values.adopted }}{{ $labels = mergeOverwrite (fromYaml $labels) .selector | toYaml }}{{ end }}
    {{- $labels | nindent 4 }}
  {{- $annotations := include "pilotmesh.transition" . | fromJson }}
  {{- with include "pilotmesh.adoptedLayout" . }}{{ $_ := set $annotations "pilotmesh.io/adopted-layout" . }}{{ end }}
  {{- with include (printf "pilotmesh.%s.settingsDigest" $db.family) . }}{{ $_ := set $annotations "pilotmesh.io/settings" . }}{{ end }}
  {{- with $annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ $key }}: {{ quote $value }}
    {{- end }}
  {{- end }}
spec:
  serviceAccountName: {{ include "pilotmesh.account" . }}
  enableServiceLinks: false
  automountServiceAccountToken: false
  # Time for a decommission when the StatefulSet is scaled in. An interrupted decommission is started
  # again. The launcher's --grace has the same value.
  terminationGracePeriodSeconds: {{ include "pilotmesh.grace" . }}
  securityContext:
    runAsNonRoot: true
    {{- if not (.Values.pod).platformIds }}
    runAsUser: {{ $db.user }}
    runAsGroup: {{ $db.group }}
    fsGroup: {{ $db.user }}
    {{- end }}
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  {{- with include "pilotmesh.pullSecrets" . }}
  {{- . | trim | nindent 2 }}
  {{- end }}
  {{- $where := .Values.pod | default dict | deepCopy }}
  {{- with (get .Values $db.poolsField | default (list dict) | first).zone }}
  {{- $where = merge $where (dict "nodeSelector" (dict "topology.kubernetes.io/zone" .)) }}
  {{- end }}
  {{- with include "pilotmesh.where" $where }}
  {{- . | trim | nindent 2 }}
  {{- end }}
  {{- $spread := include "pilotmesh.spread" (dict "root" . "over" "zones" "key" "topology.kubernetes.io/zone") }}
  {{- if eq ((.Values.spread).nodes | toString) "required" }}
  # One member per node. A topology spread constraint would let two share a node if there are too few nodes.
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              {{- include "pilotmesh.selector" . | nindent 14 }}
  {{- else }}
  {{- $spread = print $spread (include "pilotmesh.spread" (dict "root" . "over" "nodes" "key" "kubernetes.io/hostname")) }}
  {{- end }}
  {{- with $spread }}
  topologySpreadConstraints:
    {{- trim . | nindent 4 }}
  {{- end }}
  {{- $plain := eq (.Values.pilot.sidecar | toString) "plain" }}
  initContainers:
    # Copies the pilot binary to a shared volume, so that the database image needs no changes.
    - name: pilot-install
      {{- include "pilotmesh.pilotImage" . | nindent 6 }}
      args: [install, /pilot-bin]
      resources:
        {{- include "pilotmesh.pilotResources" . | nindent 8 }}
      securityContext:
        {{- include "pilotmesh.restricted" true | nindent 8 }}
      volumeMounts:
        - name: pilot-bin
          mountPath: /pilot-bin
    {{- if not $plain }}
    {{- include "pilotmesh.pilot" . | nindent 4 }}
    {{- end }}
  containers:
    # An unmodified image. The launcher runs as PID 1 and starts the database when the pilot allows it.
    # No probes: they would kill a waiting or bootstrapping member, and the launcher restarts a crashed one.
    - name: database
      image: {{ .Values.image | default (printf "%s:%s%s" $db.image (($db.rendering).tagPrefix | default "") $version) | quote }}
      {{- with .Values.imagePullPolicy }}
      imagePullPolicy: {{ . }}
      {{- end }}
      command: [/pilot-bin/pilot]
      args:
        - launch
        - --socket=/var/run/pilot/launcher.sock
        - --state-dir={{ $db.dataDir }}/launcher
        - --grace={{ include "pilotmesh.grace" . }}s
        - --files-under=/var/run/pilot
      env:
        - name: POD_UID
          valueFrom: { fieldRef: { fieldPath: metadata.uid } }
      ports:
        - { name: {{ $db.clientPort.name }}, containerPort: {{ $db.clientPort.number }} }
        {{- if ne $db.peerPort.number $db.clientPort.number }}
        - { name: {{ $db.peerPort.name }}, containerPort: {{ $db.peerPort.number }} }
        {{- end }}
        {{- with ($db.rendering).metricsPort }}
        - { name: {{ .name }}, containerPort: {{ .number }} }
        {{- end }}
      resources:
        {{- include "pilotmesh.resources" $pool.resources | nindent 8 }}
      securityContext:
        {{- include "pilotmesh.restricted" $db.readOnlyRoot | nindent 8 }}
      volumeMounts:
        - { name: pilot-bin, mountPath: /pilot-bin, readOnly: true }
        - { name: pilot-run, mountPath: /var/run/pilot }
        {{- if include "pilotmesh.convertsTls" . }}
        - { name: pilot-tls, mountPath: /var/run/pilot-tls, readOnly: true }
        {{- end }}
        {{- with and $db.tlsDir (include "pilotmesh.secretMounts" .) }}
        {{- . | trim | nindent 8 }}
        {{- end }}
        - {{ include "pilotmesh.dataMount" (list . $db) }}
        - { name: tmp, mountPath: /tmp }
        {{- with ($db.rendering).socketDir }}
        - { name: tmp, mountPath: {{ . }} }
        {{- end }}
        {{- if (.Values.authentication).keyFile }}
        - { name: pilot-key-file, mountPath: /etc/pilot/key-file, readOnly: true }
        {{- end }}
        {{- if (.Values.authentication).application }}
        - { name: pilot-application, mountPath: /etc/pilot/application, readOnly: true }
        {{- end }}
        {{- range $number, $secret := .Values.keystore }}
        - { name: pilot-keystore-{{ $number }}, mountPath: {{ printf "/etc/pilot/keystore/%s" $secret | quote }}, readOnly: true }
        {{- end }}
    {{- if $plain }}
    {{- include "pilotmesh.pilot" . | nindent 4 }}
    {{- end }}
  volumes:
    - name: pilot-bin
      emptyDir: {}
    - name: pilot-run
      emptyDir: {}
    - name: pilot-policy
      configMap: { name: {{ include "pilotmesh.name" . }}-policy }
    - name: pilot-settings
      configMap: { name: {{ include "pilotmesh.name" . }}-settings }
    - name: pilot-keys
      # Mode 0440: readable by owner and group only.
      secret: { secretName: {{ include "pilotmesh.keys" . | quote }}, defaultMode: 288 }
    {{- with .Values.authentication }}
    - name: pilot-credentials
      secret: { secretName: {{ .secret | quote }}, defaultMode: 288 }
    {{- end }}
    {{- with (.Values.authentication).superuser }}
    - name: pilot-superuser
      secret: { secretName: {{ . | quote }}, defaultMode: 288 }
    {{- end }}
    {{- with (.Values.tls).client }}
    - name: pilot-client-tls
      secret: { secretName: {{ .secret | quote }}, defaultMode: 288 }
    {{- end }}
    {{- with (.Values.tls).internode }}
    - name: pilot-internode-tls
      secret: { secretName: {{ .secret | quote }}, defaultMode: 288 }
    {{- end }}
    {{- if include "pilotmesh.convertsTls" . }}
    # The certificates in {{ $db.title }}'s format. In memory, so that private keys never reach the node's disk.
    - name: pilot-tls
      emptyDir: { medium: Memory, sizeLimit: 1Mi }
    {{- end }}
    - name: pilot-token
      projected:
        sources:
          - serviceAccountToken: { path: token, expirationSeconds: 3607 }
          - configMap:
              name: kube-root-ca.crt
              items: [{ key: ca.crt, path: ca.crt }]
          - downwardAPI:
              items:
                - path: namespace
                  fieldRef: { fieldPath: metadata.namespace }
    - name: tmp
      emptyDir: {}
    {{- with (.Values.authentication).keyFile }}
    - name: pilot-key-file
      secret: { secretName: {{ quote . }}, defaultMode: 288 }
    {{- end }}
    {{- with (.Values.authentication).application }}
    - name: pilot-application
      secret: { secretName: {{ quote . }}, defaultMode: 288 }
    {{- end }}
    {{- range $number, $secret := .Values.keystore }}
    - name: pilot-keystore-{{ $number }}
      secret: { secretName: {{ $secret | quote }}, defaultMode: 288 }
    {{- end }}
{{- end -}}
