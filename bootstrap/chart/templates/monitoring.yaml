{{- $monitoring := .Values.monitoring | default dict -}}
{{- $name := include "pilotmesh.name" . -}}
{{- $job := printf "%s/%s" .Release.Namespace $name -}}
{{- $labels := merge (include "pilotmesh.labels" . | fromYaml) ($monitoring.labels | default dict) -}}
{{- if $monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ toJson $labels }}
spec:
  selector:
    matchLabels:
      {{- include "pilotmesh.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: pilot
      relabelings:
        # Only port 7303 is open to other namespaces. No container declares it, because that would restart running pods.
        - action: replace
          sourceLabels: [__address__]
          regex: (.+):7300
          targetLabel: __address__
          replacement: ${1}:7303
        - action: replace
          targetLabel: job
          replacement: {{ $job | quote }}
        # A recreated pod keeps its name, but not its address.
        - action: replace
          sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: instance
{{- end }}
{{- if $monitoring.alerts }}
{{- $rules := .Files.Get "monitoring/alerts.yaml" | replace "job=\"pilotmesh\"" (printf "job=%q" $job) | fromYaml }}
{{- /* `runbookUrl` names one page with a section for each topic, so its links keep these anchors. */}}
{{- $anchors := dict
  "PilotmeshNoMetrics" "missing-metrics" "PilotmeshPilotDown" "missing-metrics"
  "PilotmeshNoCoordinator" "lost-quorum" "PilotmeshPilotIsolated" "lost-quorum"
  "PilotmeshMemberMissing" "dead-node"
  "PilotmeshStalled" "stalled-operation"
  "PilotmeshMaintenanceOverdue" "overdue-backup-or-repair" "PilotmeshBackupOld" "overdue-backup-or-repair"
}}
{{- range (first $rules.groups).rules }}
{{- $_ := set .labels "namespace" $.Release.Namespace }}
{{- if $monitoring.runbookBaseUrl }}
{{- $_ := set .annotations "runbook_url" (printf "%s/%s" (trimSuffix "/" $monitoring.runbookBaseUrl) (base .annotations.runbook_url)) }}
{{- else if $monitoring.runbookUrl }}
{{- $_ := set .annotations "runbook_url" (printf "%s#%s" $monitoring.runbookUrl (get $anchors .alert | default "find-your-symptom")) }}
{{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ toJson $labels }}
spec:
  {{- toYaml $rules | nindent 2 }}
{{- end }}
{{- if $monitoring.dashboard }}
{{- $dashboard := .Files.Get "monitoring/dashboard.json" | fromJson }}
{{- /* Grafana needs a unique UID and title for each release's copy. */}}
{{- $uid := printf "pilotmesh-%s" (sha256sum $job | trunc 16) }}
{{- $_ := set $dashboard "uid" $uid }}
{{- $_ := set $dashboard "title" (printf "pilotmesh %s" $job) }}
{{- $_ := set (last $dashboard.templating.list) "current" (dict "text" $job "value" $job) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ printf "%s-dashboard" $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ merge dict $labels (dict "grafana_dashboard" "1") | toJson }}
data:
  {{ $uid }}.json: {{ toJson $dashboard | quote }}
{{- end }}
