{{- include "pilotmesh.check" . -}}
# The policy: what the pilots may do automatically. Changes apply without a restart, once the kubelet syncs them (about
# a minute).
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "pilotmesh.name" . }}-policy
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
data:
  policy.yaml: |
    apiVersion: pilotmesh.io/v1alpha1
    kind: ClusterPolicy
    metadata:
      name: {{ include "pilotmesh.name" . | quote }}
    spec:
      {{- .Values.policy | default dict | toYaml | nindent 6 }}
---
# The Cassandra driver's settings. `overrides` is merged over the generated cassandra.yaml. A pilot reads changes when
# it starts, and they take effect at the database's next start.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "pilotmesh.name" . }}-settings
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
data:
  driver.yaml: |
    run:
      image:
        conf: /etc/cassandra
    volume: /var/lib/cassandra
    config: /var/run/pilot/config
    heap: {{ include "pilotmesh.heap" . }}
    {{- if .Values.authentication }}
    credentials: /etc/pilot/credentials
    {{- end }}
    {{- if (.Values.authentication).superuser }}
    superuser: /etc/pilot/superuser
    {{- end }}
    {{- with include "pilotmesh.driverTls" . }}
    tls:
      {{- . | nindent 6 }}
    {{- end }}
    {{- with .Values.settings }}
    overrides: |
      {{- toYaml . | nindent 6 }}
    {{- end }}
    {{- if hasKey .Values "jvmOptions" }}
    jvm_options:
      {{- toYaml .Values.jvmOptions | nindent 6 }}
    {{- end }}
