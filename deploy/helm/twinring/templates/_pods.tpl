{{/* What each pod has. Takes (list ROOT USER_ID), and ends within `securityContext`. */}}
{{- define "twinring.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with (first .).Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
securityContext:
  runAsNonRoot: true
  {{- if ne "false" (toString (first .).Values.fixedUserIds) }}
  runAsUser: {{ last . }}
  runAsGroup: {{ last . }}
  fsGroup: {{ last . }}
  {{- end }}
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "twinring.restricted" -}}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Takes (list ROOT COMPONENT SECTION OWN), where OWN has the chart's `labels` and `annotations`. */}}
{{- define "twinring.podMetadata" -}}
{{- $section := index . 2 | default dict }}{{ $own := last . }}
{{- $selector := include "twinring.selector" (slice . 0 2) | fromYaml -}}
labels: {{ merge $selector ($own.labels | default dict) ($section.podLabels | default dict) | toJson }}
annotations: {{ merge (dict) ($own.annotations | default dict) ($section.podAnnotations | default dict) | toJson }}
{{- end }}

{{/* Takes (list ROOT COMPONENT) for the servers, and prints their anti-affinity. */}}
{{- define "twinring.otherNodes" -}}
podAntiAffinity:
  preferredDuringSchedulingIgnoredDuringExecution:
    - weight: 100
      podAffinityTerm:
        topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels: {{- include "twinring.selector" . | nindent 12 }}
{{- end }}

{{/* Takes (list SECTION AFFINITY). The section's affinity replaces the parts that it names. Nodes
     of Fargate and of a virtual kubelet run no pod of a DaemonSet. */}}
{{- define "twinring.nodes" -}}
{{- $section := first . | default dict }}{{ $affinity := last . }}
{{- range $part, $rules := $section.affinity }}{{ $_ := set $affinity $part (deepCopy ($rules | default dict)) }}{{ end }}
{{- $real := list (dict "key" "eks.amazonaws.com/compute-type" "operator" "NotIn" "values" (list "fargate")) (dict "key" "type" "operator" "NotIn" "values" (list "virtual-kubelet")) }}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $terms := dig "nodeAffinity" $required "nodeSelectorTerms" list $affinity | default (list dict) }}
{{- range $terms }}{{ $_ := set . "matchExpressions" (concat (.matchExpressions | default list) $real) }}{{ end }}
{{- $_ := set $affinity "nodeAffinity" (set ($affinity.nodeAffinity | default dict) $required (dict "nodeSelectorTerms" $terms)) -}}
nodeSelector: {{ merge (dict) ($section.nodeSelector | default dict) (dict "kubernetes.io/os" "linux") | toJson }}
affinity: {{ toJson $affinity }}
{{- with $section.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "twinring.priority" -}}
{{- with .Values.priorityClass.name | default (include "twinring.ownPriorityClass" .) -}}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* Servers take other nodes and other zones, where there are some. Takes (list ROOT COMPONENT SECTION). */}}
{{- define "twinring.serverPlacement" -}}
{{ include "twinring.nodes" (list (last .) (include "twinring.otherNodes" (initial .) | fromYaml)) }}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "twinring.selector" (initial .) | nindent 8 }}
{{ include "twinring.priority" (first .) }}
{{- end }}

{{/* Takes (list WORDS ARGS). Helm reads a number as a float, and would print it with an exponent. */}}
{{- define "twinring.command" -}}
{{- $words := first . }}
{{- range last . }}{{ $words = append $words (ternary (toJson .) (toString .) (kindIs "float64" .)) }}{{ end -}}
command: {{ toJson $words }}
{{- end }}

{{/* Takes (list ROOT NAME COMPONENT). */}}
{{- define "twinring.budget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "twinring.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "twinring.selector" (list (first .) (last .)) | nindent 6 }}
{{- end }}

{{/* Takes (list SECTION MEGABYTES). */}}
{{- define "twinring.resources" -}}
{{- $memory := dict "memory" (printf "%dMi" (last .)) -}}
resources: {{ mergeOverwrite (dict "requests" $memory "limits" (deepCopy $memory)) ((first .).resources | default dict) | toJson }}
{{- end }}

{{/* Takes a section. */}}
{{- define "twinring.claim" -}}
volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      {{- with .storageClassName }}
      storageClassName: {{ . | quote }}
      {{- end }}
      resources:
        requests: {storage: {{ .storage | quote }}}
{{- end }}

{{- define "twinring.image" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{ include "twinring.restricted" . }}
{{- end }}

{{/* Takes (list ROOT SECTION), which is "jobs" or "sidecars". */}}
{{- define "twinring.smallResources" -}}
{{- $usual := dict "requests" (dict "cpu" "10m" "memory" "32Mi") "limits" (dict "memory" "256Mi") }}
{{- $given := dig "resources" dict (get (first .).Values (last .) | default dict) -}}
resources: {{ mergeOverwrite $usual (deepCopy $given) | toJson }}
{{- end }}
