{{- $name := include "twinring.name" . }}
{{- $hooks := dict "validate" "pre-install" }}
# What this revision runs. The Jobs read it, and so need no rights.
apiVersion: v1
kind: ConfigMap
metadata: {{- include "twinring.metadata" (list . (print $name "-checksums") "pools") | nindent 2 }}
data:
  pods: {{ print (include "twinring.podChecksums" .) " " | quote }}
  specs: {{ include "twinring.specChecksum" . | quote }}
{{- if include "twinring.hasAgents" . }}
{{- $hooks = merge $hooks (dict "settle" "post-install" "back" "pre-rollback" "finish" "post-upgrade,post-rollback") }}
---
# A hook cannot do this step: `helm --wait` runs hooks when the pods are ready.
apiVersion: batch/v1
kind: Job
metadata: {{- include "twinring.metadata" (list . (include "twinring.applyName" .) "apply") | nindent 2 }}
spec:
  {{- if include "twinring.isPlainText" . }}
  ttlSecondsAfterFinished: 0        # a revert brings this name again, and must run
  {{- end }}
  {{- include "twinring.applyJob" . | nindent 2 }}
{{- end }}
{{- range $step, $events := $hooks }}
---
{{ include "twinring.hook" (list $ $step $events) }}
{{- end }}
