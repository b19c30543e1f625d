{{/* The agent outlives the proxy, and then deregisters the pod. */}}
{{- define "twinring.leaveMs" -}}
{{ add .Values.proxy.options.shutdown_delay_ms .Values.proxy.options.shutdown_timeout_ms 15000 }}
{{- end }}

{{- define "twinring.proxy.file" -}}
{{- $listeners := list }}{{ $specs := dict }}
{{- range $pool, $values := include "twinring.pools" . | fromYaml }}
{{- $listeners = append $listeners (dict "listen" (printf "[::]:%d" (int $values.port)) "pool" $pool) }}
{{- $_ := set $specs $pool (omit $values.spec "mode") }}{{/* without agents, each pool is a cache */}}
{{- end }}
{{- $proxy := merge (dict "control" "/run/twinring/proxy.sock" "metrics" "[::]:9150") .Values.proxy.options }}
{{- $file := dict "proxy" $proxy "listeners" $listeners }}
{{- if not (include "twinring.hasAgents" .) }}{{ $_ := set $file "pools" $specs }}{{ end }}
{{- toPrettyJson $file }}
{{- end }}

{{- define "twinring.agent.file" -}}
{{- $leaveMs := include "twinring.leaveMs" . | int }}
{{- merge (dict "digest_file" "/etc/twinring/digest" "metrics" "[::]:9151" "leave_at_stop_ms" $leaveMs) .Values.agent.options | toPrettyJson }}
{{- end }}
