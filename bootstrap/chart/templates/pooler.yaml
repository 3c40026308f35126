{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- with .Values.pooler -}}
{{- if not $.Values.users }}{{ fail "pooler must come with `users`, because it admits only those: declare one" }}{{ end -}}
{{- $name := include "pilotmesh.name" $ -}}
{{- $selector := dict "pilotmesh.io/pooler-of" $name | toJson -}}
{{- $member := (include "pilotmesh.podTemplate" $ | fromYaml).spec -}}
{{- $access := include "pilotmesh.access" $ | fromJson -}}
{{- $tls := $access.clientTls -}}
{{- $grace := include "pilotmesh.graceSeconds" (.grace | default "60s") -}}
{{- $metadata := dict "name" (print $name "-pooler") "namespace" $.Release.Namespace "labels" (include "pilotmesh.labels" $ | fromYaml) | toJson -}}
apiVersion: apps/v1
kind: Deployment
metadata: {{ $metadata }}
spec:
  replicas: {{ empty $.Values.stopped | ternary (.replicas | default 2) 0 | int }}
  selector: { matchLabels: {{ $selector }} }
  template:
    metadata:
      labels: {{ merge (dict "pilotmesh.io/pooler-of" $name "pilotmesh.io/client-of" $name) (include "pilotmesh.helperLabels" $ | fromJson) | toJson }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- range $field, $value := pick $member "securityContext" "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" }}
      {{ $field }}: {{ toJson $value }}
      {{- end }}
      terminationGracePeriodSeconds: {{ $grace }}
      topologySpreadConstraints:
        - { maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: { matchLabels: {{ $selector }} } }
      initContainers:
        - {{ first (include "pilotmesh.basePod" $ | fromYaml).spec.initContainers | toJson }}
      containers:
        - name: pooler
          image: {{ quote .image }}
          {{- with $.Values.imagePullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          command: [/pilot-bin/pilot]
          args:
            - {{ $db.name }}
            - pooler
            - --members={{ $name }}-members.$(POD_NAMESPACE).svc
            - --logins=/etc/pilot/logins
            - --pool-size={{ .poolSize | default 20 | int }}
            - --max-clients={{ .maxClients | default 1000 | int }}
            {{- if eq (toString .mode) "session" }}
            - --mode=session
            {{- end }}
            {{- if $tls }}
            - --tls=/etc/pilot/tls/client
            {{- if ne (toString $.Values.tls.mode) "use" }}
            - --require-tls
            {{- end }}
            {{- end }}
          # A copy of these objects in another namespace must not reach the original.
          env:
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: POOLER_REPLICAS, value: "{{ index $access.services 1 }}.$(POD_NAMESPACE).svc" }
            - { name: POOLER_GRACE, value: "{{ $grace }}s" }
          readinessProbe: { tcpSocket: { port: {{ $db.clientPort.number }} }, periodSeconds: 2 }
          resources:
            {{- hasKey . "resources" | ternary (include "pilotmesh.resources" .resources) (include "pilotmesh.pilotResources" $) | nindent 12 }}
          securityContext:
            {{- include "pilotmesh.restricted" true | nindent 12 }}
          volumeMounts:
            - { name: pilot-bin, mountPath: /pilot-bin, readOnly: true }
            - { name: pilot-run, mountPath: /var/run/pilot }
            - { name: pilot-logins, mountPath: /etc/pilot/logins, readOnly: true }
            {{- if $tls }}
            - { name: pilot-client-tls, mountPath: /etc/pilot/tls/client, readOnly: true }
            {{- end }}
      volumes:
        - { name: pilot-bin, emptyDir: {} }
        - { name: pilot-run, emptyDir: {} }
        - { name: pilot-logins, secret: { secretName: {{ $name }}-pooler, defaultMode: 288 } }
        {{- with $tls }}
        - { name: pilot-client-tls, secret: { secretName: {{ quote . }}, defaultMode: 288 } }
        {{- end }}
---
apiVersion: v1
kind: Service
metadata: {{ $metadata }}
spec:
  selector: {{ $selector }}
  ports:
    - { name: {{ $db.clientPort.name }}, port: {{ $db.clientPort.number }} }
    - { name: read, port: 5433 }
{{- if .disruptionBudget }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{ $metadata }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: { matchLabels: {{ $selector }} }
{{- end }}
{{- if $.Values.networkPolicy }}
---
# It admits the same clients as the members.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{ $metadata }}
spec:
  podSelector: { matchLabels: {{ $selector }} }
  ingress:
    {{- $clients := index (include (print $.Template.BasePath "/network.yaml") $ | fromYaml).spec.ingress 1 }}
    - {{ set $clients "ports" (append $clients.ports (dict "port" 5433 "protocol" "TCP")) | toJson }}
{{- end }}
{{- end }}
