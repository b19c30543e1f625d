{{- /* A Secret that no pool uses any more stays in the release, or else a rollback would fail on it. */}}
{{- $pools := include "twinring.pools" . | fromYaml }}
{{- range $pool := concat (keys $pools) (.Values.removedStores | default list) | uniq | sortAlpha }}
{{- $old := include "twinring.generated.password" (list $ $pool) }}
{{- if or $old (dig $pool "isGenerated" false $pools) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "twinring.metadata" (list $ (include "twinring.generated.secret" (list $ $pool)) "password") | nindent 2 }}
  annotations:
    # The pool's volumes outlive the release, and its clients keep this password.
    helm.sh/resource-policy: keep
immutable: true
data:
  password: {{ $old | default (randAlphaNum 32 | b64enc) | quote }}
{{- end }}
{{- end }}
