{{- if and (include "twinring.hasAgents" .) (not .Values.zookeeper.existingSecret) }}
{{- $name := include "twinring.secret" . }}
{{- $old := lookup "v1" "Secret" .Release.Namespace $name }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "twinring.metadata" (list . $name "zookeeper") | nindent 2 }}
  annotations:
    # The tree outlives the release, and only this digest opens it.
    helm.sh/resource-policy: keep
immutable: true
data:
  digest: {{ dig "data" "digest" (print "twinring:" (randAlphaNum 32) | b64enc) $old | quote }}
{{- end }}
