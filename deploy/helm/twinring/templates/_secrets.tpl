{{/* What Twinring's containers need to use the tree and the servers. */}}

{{/* twinringctl finds the digest by the agent's file. An annotation provides that file, because the
     first hooks run before the release has a ConfigMap. */}}
{{- define "twinring.tree.annotations" -}}
{{- if include "twinring.hasAgents" . -}}
twinring/agent-file: "digest_file: /etc/twinring/digest"
{{- end }}
{{- end }}

{{- define "twinring.tree.env" -}}
{{- if include "twinring.hasAgents" . -}}
- {name: TWINRING_SOURCE, value: {{ include "twinring.source" . | quote }}}
{{ end -}}
- {name: TMPDIR, value: /var/tmp}
{{- range .Values.env }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "twinring.tree.mounts" -}}
{{- if include "twinring.hasAgents" . -}}
- {name: digest, mountPath: /etc/twinring, readOnly: true}
{{ end -}}
- {name: temporary, mountPath: /var/tmp}
{{- range .Values.volumeMounts }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* Takes (list ROOT SECRET_MAY_BE_MISSING). */}}
{{- define "twinring.tree.volumes" -}}
{{- if include "twinring.hasAgents" (first .) -}}
- name: digest
  projected:
    defaultMode: 288
    sources:
      - secret:
          name: {{ include "twinring.secret" (first .) | quote }}
          items: [{key: digest, path: digest}]
          optional: {{ last . }}
      - downwardAPI:
          items: [{path: agent.yml, fieldRef: {fieldPath: "metadata.annotations['twinring/agent-file']"}}]
{{ end -}}
- {name: temporary, emptyDir: {}}
{{- range (first .).Values.volumes }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* The passwords of POOLS are in /passwords/POOL/. Takes (list POOLS SECRETS_MAY_BE_MISSING). */}}
{{- define "twinring.passwords.volume" -}}
{{- $sources := list }}
{{- range $pool, $values := first . }}{{ with $values.passwordSecret }}
{{- $secret := . }}
{{- range $key, $isOptional := dict "password" (last $) "previous" true }}
{{- $sources = append $sources (dict "secret" (dict "name" $secret "optional" $isOptional "items" (list (dict "key" $key "path" (print $pool "/" $key))))) }}
{{- end }}
{{- end }}{{ end }}
{{- with $sources -}}
- {name: pool-passwords, projected: {defaultMode: 288, sources: {{ toJson . }}}}
{{- end }}
{{- end }}

{{/* Takes POOLS. */}}
{{- define "twinring.passwords.mount" -}}
{{- if include "twinring.passwords.volume" (list . false) -}}
- {name: pool-passwords, mountPath: /passwords, readOnly: true}
{{- end }}
{{- end }}
