{{- if not (include "twinring.isPlainText" .) }}
{{- $name := include "twinring.name" . }}
{{- $pools := include "twinring.pools" . | fromYaml }}
{{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" "kubectl.kubernetes.io/default-container" "test" }}
{{- $metadata := include "twinring.metadata" (list . (print $name "-test") "test") | fromYaml }}
{{- $_ := merge $metadata (include "twinring.podMetadata" (list . "test" .Values.jobs (dict "annotations" (merge $hook (include "twinring.tree.annotations" . | fromYaml)))) | fromYaml) }}
apiVersion: v1
kind: Pod
metadata: {{- toYaml $metadata | nindent 2 }}
spec:
  restartPolicy: Never
  {{- include "twinring.pod" (list . 800) | nindent 2 }}
  {{- include "twinring.nodes" (list .Values.proxy dict) | nindent 2 }}
  containers:
    - name: test
      {{- include "twinring.image" . | nindent 6 }}
      command:
        - bash
        - -c
        - | {{- .Files.Get "files/test.sh" | trim | nindent 10 }}
        - test
        {{- range $pool, $_ := $pools }}
        - {{ .spec.protocol | default (ternary "redis" "memcached" (eq (toString .spec.redis) "true")) }}:{{ int .port }}:{{ $pool }}
        {{- end }}
      env:
        {{- include "twinring.tree.env" . | nindent 8 }}
        - {name: NAME, value: {{ quote $name }}}
      {{- include "twinring.smallResources" (list . "jobs") | nindent 6 }}
      volumeMounts:
        {{- include "twinring.tree.mounts" . | nindent 8 }}
        {{- include "twinring.passwords.mount" $pools | nindent 8 }}
  volumes:
    {{- include "twinring.tree.volumes" (list . false) | nindent 4 }}
    {{- include "twinring.passwords.volume" (list $pools false) | nindent 4 }}
{{- end }}
