{{- /*
A set without `replicas` begins with one pod. Where a set was deleted and its pods were left, a new one would take them in and
end all but the first, before the Job of first-size.yaml can give it their number.
*/ -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- $version := .Values.version | default $db.versions.default -}}
{{- $name := include "pilotmesh.name" . -}}
{{- $pool := include "pilotmesh.firstPool" . | fromJson -}}
{{- if not (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) -}}
{{- with lookup "v1" "Pod" .Release.Namespace (printf "%s-1" $name) -}}
{{- if not (or .metadata.ownerReferences .metadata.deletionTimestamp) -}}
{{- fail (printf "StatefulSet %s does not exist but its pods are running: Helm would create it with one replica and terminate all other members; recreate it yourself first, with its previous `replicas` (see docs/tasks/expand-volumes.md)" $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "pilotmesh.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
    app.kubernetes.io/version: {{ $version | quote }}
  {{- if .Values.document }}
  annotations:
    pilotmesh.io/document: {{ include "pilotmesh.documentDigests" . | quote }}
  {{- end }}
spec:
  serviceName: {{ include "pilotmesh.name" . }}-members
  # `replicas` is left out on purpose: Helm would reset it, and so scale the cluster, at every upgrade and
  # rollback. The Job in first-size.yaml sets the initial count.
  # All pods are created at once, and the pilots decide when each database starts.
  podManagementPolicy: Parallel
  updateStrategy:
    type: OnDelete
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      {{- include "pilotmesh.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "pilotmesh.podLabels" . | nindent 8 }}
      {{- with include (printf "pilotmesh.%s.settingsDigest" $db.family) . }}
      annotations:
        pilotmesh.io/settings: {{ . | quote }}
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
        runAsUser: {{ $db.user }}
        runAsGroup: {{ $db.group }}
        fsGroup: {{ $db.user }}
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      {{- with include "pilotmesh.pullSecrets" . }}
      {{- . | trim | nindent 6 }}
      {{- end }}
      {{- $where := .Values.pod | default dict | deepCopy }}
      {{- with (get .Values $db.poolsField | default (list dict) | first).zone }}
      {{- $where = merge $where (dict "nodeSelector" (dict "topology.kubernetes.io/zone" .)) }}
      {{- end }}
      {{- with include "pilotmesh.where" $where }}
      {{- . | trim | nindent 6 }}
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
                  {{- include "pilotmesh.selector" . | nindent 18 }}
      {{- else }}
      {{- $spread = print $spread (include "pilotmesh.spread" (dict "root" . "over" "nodes" "key" "kubernetes.io/hostname")) }}
      {{- end }}
      {{- with $spread }}
      topologySpreadConstraints:
        {{- trim . | nindent 8 }}
      {{- end }}
      {{- $plain := eq (.Values.pilot.sidecar | toString) "plain" }}
      initContainers:
        # Copies the pilot binary to a shared volume, so that the database image needs no changes.
        - name: pilot-install
          {{- include "pilotmesh.pilotImage" . | nindent 10 }}
          args: [install, /pilot-bin]
          resources:
            {{- include "pilotmesh.pilotResources" . | nindent 12 }}
          securityContext:
            {{- include "pilotmesh.restricted" true | nindent 12 }}
          volumeMounts:
            - name: pilot-bin
              mountPath: /pilot-bin
        {{- if not $plain }}
        {{- include "pilotmesh.pilot" . | nindent 8 }}
        {{- end }}
      containers:
        # An unmodified image. The launcher runs as PID 1 and starts the database when the pilot allows it.
        # No probes: they would kill a waiting or bootstrapping member, and the launcher restarts a crashed one.
        - name: database
          image: {{ .Values.image | default (printf "%s:%s" $db.image $version) | quote }}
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
            - { name: {{ $db.peerPort.name }}, containerPort: {{ $db.peerPort.number }} }
          resources:
            {{- include "pilotmesh.resources" $pool.resources | nindent 12 }}
          securityContext:
            {{- include "pilotmesh.restricted" $db.readOnlyRoot | nindent 12 }}
          volumeMounts:
            - { name: pilot-bin, mountPath: /pilot-bin, readOnly: true }
            - { name: pilot-run, mountPath: /var/run/pilot }
            {{- if include "pilotmesh.convertsTls" . }}
            - { name: pilot-tls, mountPath: /var/run/pilot-tls, readOnly: true }
            {{- end }}
            {{- with and $db.tlsDir (include "pilotmesh.secretMounts" .) }}
            {{- . | trim | nindent 12 }}
            {{- end }}
            - { name: data, mountPath: {{ $db.dataDir }} }
            - { name: tmp, mountPath: /tmp }
            {{- range $number, $secret := .Values.keystore }}
            - { name: pilot-keystore-{{ $number }}, mountPath: {{ printf "/etc/pilot/keystore/%s" $secret | quote }}, readOnly: true }
            {{- end }}
        {{- if $plain }}
        {{- include "pilotmesh.pilot" . | nindent 8 }}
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
        {{- range $number, $secret := .Values.keystore }}
        - name: pilot-keystore-{{ $number }}
          secret: { secretName: {{ $secret | quote }}, defaultMode: 288 }
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $pool.storage.class }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ include "pilotmesh.amount" $pool.storage.size }}
