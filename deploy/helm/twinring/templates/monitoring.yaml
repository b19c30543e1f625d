{{- $name := include "twinring.name" . }}
{{- $metadata := include "twinring.metadata" (list . $name "monitoring") | fromYaml }}
{{- $_ := merge $metadata.labels .Values.monitoring.labels }}
{{- if .Values.monitoring.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{- toYaml $metadata | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "twinring.selector" (list . "proxy") | nindent 6 }}
  podMetricsEndpoints:
    {{- range ternary (list "proxy") (list "proxy" "agent") (empty (include "twinring.hasAgents" .)) }}
    - port: {{ . }}-metrics
      relabelings:                  # the alerts and dashboards go by these names
        - {action: replace, targetLabel: job, replacement: twinring-{{ . }}}
    {{- end }}
{{- end }}
{{- if .Values.monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- toYaml $metadata | nindent 2 }}
spec: {{- .Files.Get "files/monitoring/alerts.yml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboards }}
{{- $_ := set $metadata "name" (print $name "-dashboards") }}
{{- $_ := set $metadata.labels "grafana_dashboard" "1" }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- toYaml $metadata | nindent 2 }}
data:
  {{- range $path, $_ := .Files.Glob "files/monitoring/*.json" }}
  twinring-{{ base $path }}: {{ $.Files.Get $path | quote }}
  {{- end }}
{{- end }}
