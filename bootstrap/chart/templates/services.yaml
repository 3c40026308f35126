{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- /* A service mesh would go by the port's name, and read TLS as plain HTTP. */ -}}
{{- $isHttps := and (eq $db.clientPort.name "http") (.Values.tls).client -}}
{{- /* An adopted pod may have another name for the port, or none. */ -}}
{{- $target := empty .Values.adopted | ternary $db.clientPort.name $db.clientPort.number -}}
# The headless Service. Pilots use it to find each other before any pod is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "pilotmesh.name" . }}-members
  namespace: {{ .Release.Namespace | quote }}
  {{- include "pilotmesh.metadata" (list . .Values.headlessService) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "pilotmesh.selector" . | nindent 4 }}
  ports:
    - name: {{ $db.clientPort.name }}
      port: {{ $db.clientPort.number }}
      {{- if $isHttps }}
      appProtocol: https
      {{- end }}
    - name: pilot
      port: 7300
    # A service mesh passes only the ports that a Service declares.
    {{- if ne $db.peerPort.number $db.clientPort.number }}
    - { name: {{ $db.peerPort.name }}, port: {{ $db.peerPort.number }}, appProtocol: tcp }
    {{- end }}
    - { name: stream, port: 7301, appProtocol: tcp }
    - { name: gossip, port: 7302, protocol: UDP }
---
# The client Service. It routes {{ if $db.hasPrimary }}to the primary{{ else }}only to serving members{{ end }}.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "pilotmesh.clientService" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "pilotmesh.metadata" (list . .Values.service) | nindent 2 }}
spec:
  {{- with include "pilotmesh.serviceType" (list . .Values.service) }}
  type: {{ toJson . }}
  {{- end }}
  {{- with (.Values.service).loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "pilotmesh.selector" . | nindent 4 }}
    {{- if $db.hasPrimary }}
    pilotmesh.io/role: primary
    {{- end }}
    {{- $roles := without ((.Values.pools | default (list dict) | first).roles | default list) "remote_cluster_client" }}
    {{- if and (eq (len $roles) 1) (eq (first $roles) (first $db.roles)) }}
    # The first pool has dedicated managers. Only the pods of the other pools have this label.
    pilotmesh.io/rack-of: {{ include "pilotmesh.name" . | quote }}
    {{- end }}
  ports:
    - name: {{ $db.clientPort.name }}
      port: {{ $db.clientPort.number }}
      targetPort: {{ $target }}
      {{- if $isHttps }}
      appProtocol: https
      {{- end }}
{{- if $db.hasPrimary }}
---
# The read Service. It routes to the secondaries that have caught up.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "pilotmesh.name" . }}-read
  namespace: {{ .Release.Namespace | quote }}
  {{- include "pilotmesh.metadata" (list . .Values.readService) | nindent 2 }}
spec:
  {{- with include "pilotmesh.serviceType" (list . .Values.readService) }}
  type: {{ toJson . }}
  {{- end }}
  {{- with (.Values.readService).loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "pilotmesh.selector" . | nindent 4 }}
    pilotmesh.io/role: replica
  ports:
    - name: {{ $db.clientPort.name }}
      port: {{ $db.clientPort.number }}
      targetPort: {{ $target }}
{{- end }}
