{{- $db := include "pilotmesh.profile" . | fromYaml -}}
# The headless Service. Pilots use it to find each other before any pod is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "pilotmesh.name" . }}-members
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "pilotmesh.selector" . | nindent 4 }}
  ports:
    - name: {{ $db.clientPort.name }}
      port: {{ $db.clientPort.number }}
    - name: pilot
      port: 7300
---
# The client Service. It routes only to serving members.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "pilotmesh.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pilotmesh.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "pilotmesh.selector" . | nindent 4 }}
  ports:
    - name: {{ $db.clientPort.name }}
      port: {{ $db.clientPort.number }}
      targetPort: {{ $db.clientPort.name }}
