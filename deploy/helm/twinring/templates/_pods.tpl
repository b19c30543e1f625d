{{/* What each pod has. Takes (list ROOT USER_ID), and ends within `securityContext`. */}}
{{- define "twinring.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with (first .).Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: {{ last . }}
  runAsGroup: {{ last . }}
  fsGroup: {{ last . }}
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "twinring.restricted" -}}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Takes (list ROOT SECTION). */}}
{{- define "twinring.placement" -}}
priorityClassName: {{ include "twinring.priorityClass" (first .) | quote }}
{{- with (last .).nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with (last .).tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* Other nodes and other zones, where there are some. Takes (list ROOT COMPONENT). */}}
{{- define "twinring.spread" -}}
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {{- include "twinring.selector" . | nindent 14 }}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "twinring.selector" . | nindent 8 }}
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

{{/* --- for pods that use the tree: an init container, variables, mounts and volumes --- */}}

{{/* The digest's file must have mode 0400, and a Secret's volume lets the group read. twinringctl
     finds the digest by the agent's file. */}}
{{- define "twinring.tree.init" -}}
initContainers:
  - name: digest
    {{- include "twinring.image" . | nindent 4 }}
    command:
      - sh
      - -ec
      - |
        echo 'digest_file: /etc/twinring/digest' >/etc/twinring/agent.yml
        [ ! -e /secret/digest ] || install -m 0400 /secret/digest /etc/twinring/digest
    {{- include "twinring.tree.resources" . | nindent 4 }}
    volumeMounts:
      - {name: secret, mountPath: /secret, readOnly: true}
      - {name: digest, mountPath: /etc/twinring}
{{- end }}

{{- define "twinring.tree.resources" -}}
resources:
  requests: {cpu: 10m, memory: 32Mi}
  limits: {memory: 256Mi}
{{- end }}

{{- define "twinring.tree.env" -}}
- {name: TWINRING_SOURCE, value: {{ include "twinring.source" . | quote }}}
- {name: TMPDIR, value: /var/tmp}
{{- range .Values.env }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "twinring.tree.mounts" -}}
- {name: digest, mountPath: /etc/twinring, readOnly: true}
- {name: temporary, mountPath: /var/tmp}
{{- range .Values.volumeMounts }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* Takes (list ROOT SECRET_MAY_BE_MISSING). */}}
{{- define "twinring.tree.volumes" -}}
- name: secret
  secret:
    secretName: {{ include "twinring.secret" (first .) | quote }}
    items: [{key: digest, path: digest}]
    optional: {{ last . }}
- {name: digest, emptyDir: {medium: Memory}}
- {name: temporary, emptyDir: {}}
{{- range (first .).Values.volumes }}
- {{ toJson . }}
{{- end }}
{{- end }}
