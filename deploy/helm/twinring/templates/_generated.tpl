{{/* The password that the chart generates for a storage pool. Each of these takes (list ROOT POOL). */}}

{{- define "twinring.generated.secret" -}}
{{ include "twinring.name" (first .) }}-{{ last . }}-password
{{- end }}

{{/* Prints it in base64, if the cluster has it. A user's Secret of the same name does not count. */}}
{{- define "twinring.generated.password" -}}
{{- $secret := lookup "v1" "Secret" (first .).Release.Namespace (include "twinring.generated.secret" .) }}
{{- if eq "password" (dig "metadata" "labels" "app.kubernetes.io/component" "" $secret) }}
{{- dig "data" "password" "" $secret }}
{{- end }}
{{- end }}

{{/* Prints "yes" if the pool may get a new password: no client can be using the pool without one.
     An install that has failed before it made the DaemonSet is followed by an upgrade. For
     `helm template` and Argo CD, `lookup` does not even return an empty list. */}}
{{- define "twinring.generated.isDue" -}}
{{- $ := first . }}{{ $pool := last . }}{{ $name := include "twinring.name" $ }}
{{- if or $.Release.IsInstall (not (lookup "apps/v1" "DaemonSet" $.Release.Namespace $name)) }}
{{- $claims := lookup "v1" "PersistentVolumeClaim" $.Release.Namespace "" }}
{{- $isDue := not (empty $claims) }}
{{- range $claims.items }}
{{- if regexMatch (printf "^data-%s-%s-[0-9]+-[0-9]+$" $name $pool) .metadata.name }}{{ $isDue = false }}{{ end }}
{{- end }}
{{- if $isDue }}yes{{ end }}
{{- end }}
{{- end }}
