{{- if .Values.networkPolicy -}}
{{- $clients := (.Values.network).clients | default "namespace" -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "pilotmesh.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "pilotmesh.selector" . | nindent 6 }}
  policyTypes:
    - Ingress
  ingress:
    # Between members: Cassandra, and the pilots' control connections and gossip.
    - from:
        - podSelector:
            matchLabels:
              {{- include "pilotmesh.selector" . | nindent 14 }}
      ports:
        - port: 7000
          protocol: TCP
        - port: 9042
          protocol: TCP
        - port: 7301
          protocol: TCP
        - port: 7302
          protocol: UDP
    # Cassandra clients.
    - ports:
        - port: 9042
          protocol: TCP
      {{- if eq $clients "namespace" }}
      from:
        - podSelector: {}
      {{- else if eq $clients "labelled" }}
      from:
        - podSelector:
            matchLabels:
              pilotmesh.io/client-of: {{ include "pilotmesh.name" . | quote }}
      {{- end }}
    # Probes, metrics and the pilots' read-only state endpoints.
    - ports:
        - port: 7300
          protocol: TCP
{{- end }}
