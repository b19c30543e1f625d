{{/* Each of these prints "yes" or nothing. After `--reuse-values`, newer values are missing. */}}

{{- define "twinring.hasAgents" -}}
{{ if dig "enabled" true .Values.agent }}yes{{ end }}
{{- end }}

{{- define "twinring.hasZookeeper" -}}
{{ if and (include "twinring.hasAgents" .) (not .Values.zookeeper.source) }}yes{{ end }}
{{- end }}

{{- define "twinring.usesOtherNodes" -}}
{{ if and (semverCompare ">=1.34.0-0" .Capabilities.KubeVersion.Version) (not (dig "ownNodeOnly" true .Values.proxy)) }}yes{{ end }}
{{- end }}

{{/* A plain `helm template`: nobody will run hooks, or delete a Job. Helm in a cluster and Argo CD
     know the kinds of that cluster. */}}
{{- define "twinring.isPlainText" -}}
{{ if not (.Capabilities.APIVersions.Has "batch/v1/Job") }}yes{{ end }}
{{- end }}
