{{/* What Twinring's containers need to use the tree and the servers. */}}

{{/* twinringctl finds the digest by the agent's file. The digest is copied, because the programs of
     0.5.0 refuse a file that their group may read. */}}
{{- define "twinring.tree.init" -}}
{{- if include "twinring.hasAgents" . -}}
initContainers:
  - name: digest
    {{- include "twinring.image" . | nindent 4 }}
    command:
      - sh
      - -ec
      - |
        echo 'digest_file: /etc/twinring/digest' >/etc/twinring/agent.yml
        [ ! -e /secret/digest ] || install -m 0400 /secret/digest /etc/twinring/digest
    {{- include "twinring.smallResources" (list . "sidecars") | nindent 4 }}
    volumeMounts:
      - {name: secret, mountPath: /secret, readOnly: true}
      - {name: digest, mountPath: /etc/twinring}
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
- name: secret
  secret:
    secretName: {{ include "twinring.secret" (first .) | quote }}
    items: [{key: digest, path: digest}]
    optional: {{ last . }}
- {name: digest, emptyDir: {medium: Memory}}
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
