{{- if include "twinring.ownPriorityClass" . }}
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: {{ include "twinring.ownPriorityClass" . | quote }}
  labels: {{- include "twinring.release" . | nindent 4 }}
value: {{ int .Values.priorityClass.value }}
description: Applications need the cache, so a full node ends other pods first.
{{- end }}
