{{- $db := include "pilotmesh.profile" . | fromYaml -}}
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
    # Between members: {{ $db.title }}, and the pilots' control connections and gossip.
    - from:
        - podSelector:
            matchLabels:
              {{- include "pilotmesh.selector" . | nindent 14 }}
      ports:
        {{- if ne $db.peerPort.number $db.clientPort.number }}
        - port: {{ $db.peerPort.number }}
          protocol: TCP
        {{- end }}
        - port: {{ $db.clientPort.number }}
          protocol: TCP
        - port: 7301
          protocol: TCP
        - port: 7302
          protocol: UDP
        - port: 7302
          protocol: TCP
    # {{ $db.title }} clients.
    - ports:
        - port: {{ $db.clientPort.number }}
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
    # The pilots' read-only state, which has no login. The kubelet's probes come from the node, which no policy restricts.
    - from:
        - podSelector: {}
        {{- range (.Values.network).stateNamespaces }}
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: {{ quote . }} } }
        {{- end }}
      ports:
        - port: 7300
          protocol: TCP
    # Metrics and probes.
    - ports:
        - port: 7303
          protocol: TCP
        {{- with ($db.rendering).metricsPort }}
        - port: {{ .number }}
          protocol: TCP
        {{- end }}
    {{- with (.Values.ring).peerCidrs }}
    # Other datacenters: their nodes, and their pilots' checks before they join.
    - from:
        {{- range . }}
        - ipBlock: { cidr: {{ quote . }} }
        {{- end }}
      ports:
        - port: {{ $db.peerPort.number }}
          protocol: TCP
        - port: {{ $db.clientPort.number }}
          protocol: TCP
    {{- end }}
{{- end }}
