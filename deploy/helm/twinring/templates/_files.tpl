{{/* The agent outlives the proxy, and then deregisters the pod. */}}
{{- define "twinring.leaveMs" -}}
{{ add .Values.proxy.options.shutdown_delay_ms .Values.proxy.options.shutdown_timeout_ms 15000 }}
{{- end }}

{{- define "twinring.proxy.file" -}}
{{- $listeners := list }}{{ $specs := dict }}{{ $masters := list }}
{{- $service := printf "%s.%s.svc" (include "twinring.name" .) .Release.Namespace }}
{{- range $pool, $values := include "twinring.pools" . | fromYaml }}
{{- $listeners = append $listeners (dict "listen" (printf "[::]:%d" (int $values.port)) "pool" $pool) }}
{{- if $values.sentinel }}
{{- $listeners = append $listeners (dict "listen" (printf "[::]:%d" (int $values.readOnlyPort)) "pool" $pool "read_only" true) }}
{{- $masters = append $masters (dict "name" $values.sentinel "pool" $pool "announce" (list (printf "%s:%d" $service (int $values.port))) "replicas" (list (printf "%s:%d" $service (int $values.readOnlyPort)))) }}
{{- end }}
{{- $_ := set $specs $pool (omit $values.spec "mode") }}{{/* without agents, each pool is a cache */}}
{{- end }}
{{- if $masters }}
{{- $listeners = append $listeners (dict "listen" "[::]:26379" "sentinel" (merge (dict "masters" $masters) (.Values.proxy.sentinel | default dict))) }}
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
