{{/* A StatefulSet's name may have 52 characters, with the pool's name and a shard's number. */}}
{{- define "twinring.name" -}}
{{- $name := .Values.fullnameOverride | default (ternary .Release.Name (print .Release.Name "-twinring") (contains "twinring" .Release.Name)) | replace "." "-" -}}
{{- if gt (len $name) 32 }}{{ trunc 25 $name | trimSuffix "-" }}-{{ sha256sum $name | trunc 6 }}{{ else }}{{ $name }}{{ end -}}
{{- end }}

{{/* The selector of all pods of the release. */}}
{{- define "twinring.release" -}}
app.kubernetes.io/name: twinring
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Takes (list ROOT COMPONENT). */}}
{{- define "twinring.selector" -}}
{{ include "twinring.release" (first .) }}
app.kubernetes.io/component: {{ last . | quote }}
{{- end }}

{{/* Takes (list ROOT NAME COMPONENT). Pods have no version label, so upgrades do not restart servers. */}}
{{- define "twinring.metadata" -}}
{{- $ := first . -}}
name: {{ index . 1 | quote }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- include "twinring.selector" (list $ (last .)) | nindent 2 }}
  app.kubernetes.io/version: {{ $.Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ $.Release.Service }}
{{- end }}

{{- define "twinring.secret" -}}
{{ .Values.zookeeper.existingSecret | default (print (include "twinring.name" .) "-zookeeper") }}
{{- end }}

{{/* The class that the chart makes, if any. The user may not be allowed to read a class, so an
     upgrade finds the release's own by the DaemonSet. */}}
{{- define "twinring.ownPriorityClass" -}}
{{- $name := print .Release.Namespace "." (include "twinring.name" .) }}
{{- $creates := .Values.priorityClass.create }}
{{- if kindIs "invalid" $creates }}
{{- $running := lookup "apps/v1" "DaemonSet" .Release.Namespace (include "twinring.name" .) }}
{{- $creates = eq $name (dig "spec" "template" "spec" "priorityClassName" "" $running) }}
{{- end }}
{{- if and $creates (not .Values.priorityClass.name) }}{{ $name }}{{ end -}}
{{- end }}

{{- define "twinring.source" -}}
{{ .Values.zookeeper.source | default (printf "zk:%s-zookeeper:2181/twinring" (include "twinring.name" .)) }}
{{- end }}
