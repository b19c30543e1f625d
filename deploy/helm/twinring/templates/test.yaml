{{- $name := include "twinring.name" . }}
apiVersion: v1
kind: Pod
metadata:
  {{- include "twinring.metadata" (list . (print $name "-test") "test") | nindent 2 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
    kubectl.kubernetes.io/default-container: test
spec:
  restartPolicy: Never
  {{- include "twinring.pod" (list . 800) | nindent 2 }}
  {{- with .Values.proxy.nodeSelector }}
  nodeSelector: {{ toJson . }}
  {{- end }}
  tolerations: {{ toJson .Values.proxy.tolerations }}
  {{- include "twinring.tree.init" . | nindent 2 }}
  containers:
    - name: test
      {{- include "twinring.image" . | nindent 6 }}
      command:
        - bash
        - -c
        - | {{- .Files.Get "files/test.sh" | trim | nindent 10 }}
        - test
        {{- range include "twinring.pools" . | fromYaml }}
        - {{ .spec.protocol | default (ternary "redis" "memcached" (eq (toString .spec.redis) "true")) }}:{{ int .port }}
        {{- end }}
      env:
        {{- include "twinring.tree.env" . | nindent 8 }}
        - {name: NAME, value: {{ quote $name }}}
      {{- include "twinring.tree.resources" . | nindent 6 }}
      volumeMounts: {{- include "twinring.tree.mounts" . | nindent 8 }}
  volumes: {{- include "twinring.tree.volumes" (list . false) | nindent 4 }}
