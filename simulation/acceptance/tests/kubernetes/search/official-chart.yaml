# A Helm template with what matters to adoption in the official OpenSearch and Elastic charts: names, selector, variables,
# probes, update strategy and default security. It omits their root init containers, which a restricted namespace rejects.
{{- $isElastic := eq .Values.product "elasticsearch" }}
{{- $name := printf "orders-%s" (.Values.nodeGroup | default "master") }}
{{- $home := printf "/usr/share/%s" .Values.product }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-config
data:
  {{ .Values.product }}.yml: |
    network.host: 0.0.0.0
    node.store.allow_mmap: false
    cluster.routing.allocation.disk.threshold_enabled: false
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-headless
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: {{ $name }} }
  ports: [{ name: http, port: 9200 }, { name: transport, port: 9300 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}-pdb
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: {{ $name }} } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  selector: { matchLabels: { app: {{ $name }} } }
  template:
    metadata: { labels: { app: {{ $name }} } }
    spec:
      securityContext: { fsGroup: 1000, runAsUser: 1000, runAsNonRoot: true, seccompProfile: { type: RuntimeDefault } }
      automountServiceAccountToken: {{ $isElastic }}
      terminationGracePeriodSeconds: 120
      initContainers:
        - name: configfile
          image: {{ .Values.image }}
          command: [cp, /from/{{ .Values.product }}.yml, /to]
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: config, mountPath: /from }, { name: config-copy, mountPath: /to }]
      containers:
        - name: {{ .Values.product }}
          image: {{ .Values.image }}
          securityContext: { runAsUser: 1000, allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          ports: [{ name: http, containerPort: 9200 }, { name: transport, containerPort: 9300 }]
          startupProbe: { tcpSocket: { port: 9200 }, periodSeconds: 5, failureThreshold: 180 }
          readinessProbe: { tcpSocket: { port: 9200 }, periodSeconds: 5 }
          env:
            - { name: node.name, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            {{- if contains "master" .Values.roles }}
            - { name: cluster.initial_master_nodes, value: "{{ range until (int .Values.replicas) }}{{ $name }}-{{ . }},{{ end }}" }
            {{- end }}
            - { name: discovery.seed_hosts, value: orders-master-headless }
            - { name: cluster.name, value: orders }
            - { name: network.host, value: 0.0.0.0 }
            - { name: node.roles, value: "{{ .Values.roles }}," }
            - name: {{ $isElastic | ternary "ES" "OPENSEARCH" }}_JAVA_OPTS
              value: {{ .Values.javaOptions }}
            - name: {{ $isElastic | ternary "ELASTIC_PASSWORD" "OPENSEARCH_INITIAL_ADMIN_PASSWORD" }}
              valueFrom: { secretKeyRef: { name: orders-master-credentials, key: password } }
            {{- if $isElastic }}
            - { name: xpack.security.enabled, value: "true" }
            - { name: xpack.security.transport.ssl.verification_mode, value: certificate }
            {{- range list "transport" "http" }}
            - { name: xpack.security.{{ . }}.ssl.enabled, value: "true" }
            - { name: xpack.security.{{ . }}.ssl.key, value: {{ $home }}/config/certs/tls.key }
            - { name: xpack.security.{{ . }}.ssl.certificate, value: {{ $home }}/config/certs/tls.crt }
            - { name: xpack.security.{{ . }}.ssl.certificate_authorities, value: {{ $home }}/config/certs/ca.crt }
            {{- end }}
            {{- end }}
          volumeMounts:
            - { name: {{ $name }}, mountPath: {{ $home }}/data }
            - { name: config-copy, mountPath: {{ $home }}/config/{{ .Values.product }}.yml, subPath: {{ .Values.product }}.yml }
            {{- if $isElastic }}
            - { name: certs, mountPath: {{ $home }}/config/certs, readOnly: true }
            {{- end }}
      volumes:
        - { name: config, configMap: { name: {{ $name }}-config } }
        - { name: config-copy, emptyDir: {} }
        {{- if $isElastic }}
        - { name: certs, secret: { secretName: orders-master-certs } }
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: {{ $name }} }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
