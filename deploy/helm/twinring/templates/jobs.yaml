{{- /* The steps of files/pools.sh. Takes (list ROOT STEP). */}}
{{- define "twinring.job" -}}
{{- $ := first . }}{{ $step := last . }}
{{- $pools := include "twinring.pools" $ | fromYaml }}
{{- $stores := list }}{{ $running := list }}
{{- if eq $step "check" }}
{{- range (lookup "v1" "Service" $.Release.Namespace "").items }}
{{- with dig "spec" "selector" "twinring/store" "" . }}{{ $running = append $running . }}{{ end }}
{{- end }}
{{- end }}
{{- range $pool, $values := $pools }}{{ if eq $values.type "redis" }}{{ $stores = append $stores $pool }}{{ end }}{{ end -}}
backoffLimit: {{ get (dict "apply" 6 "finish" 1) $step | default 0 }}
template:
  metadata:
    labels: {{- include "twinring.selector" (list $ "pools") | nindent 6 }}
  spec:
    restartPolicy: Never
    {{- include "twinring.pod" (list $ 800) | nindent 4 }}
    {{- include "twinring.tree.init" $ | nindent 4 }}
    containers:
      - name: pools
        {{- include "twinring.image" $ | nindent 8 }}
        command: [sh, -c, 'eval "$SCRIPT"', pools, {{ $step }}]
        terminationMessagePolicy: FallbackToLogsOnError
        env:
          {{- include "twinring.tree.env" $ | nindent 10 }}
          - {name: NAME, value: {{ include "twinring.name" $ | quote }}}
          - {name: MARK, value: "# From the values of the Helm release {{ $.Release.Namespace }}/{{ $.Release.Name }}."}
          - {name: POOLS, value: {{ keys $pools | sortAlpha | join " " | quote }}}
          - {name: STORES, value: {{ join " " $stores | quote }}}
          - {name: RUNNING_STORES, value: {{ join " " $running | quote }}}
          - {name: REMOVED_STORES, value: {{ join " " $.Values.removedStores | quote }}}
          - {name: PROXY_FILE, value: {{ include "twinring.proxy.file" $ | replace "$" "$$" | quote }}}
          - {name: AGENT_FILE, value: {{ include "twinring.agent.file" $ | replace "$" "$$" | quote }}}
          {{- range $pool, $values := $pools }}
          - name: SPEC_{{ replace "-" "_" $pool }}
            value: {{ toPrettyJson $values.spec | replace "$" "$$" | quote }}
          {{- end }}
          - name: SCRIPT
            value: | {{- $.Files.Get "files/pools.sh" | trim | nindent 14 }}
        {{- include "twinring.tree.resources" $ | nindent 8 }}
        volumeMounts: {{- include "twinring.tree.mounts" $ | nindent 10 }}
    volumes: {{- include "twinring.tree.volumes" (list $ (has $step (list "validate" "check"))) | nindent 6 }}
{{- end }}

{{- $name := include "twinring.name" . }}
{{- $apply := include "twinring.job" (list . "apply") }}
# A hook cannot do this step: `helm --wait` runs hooks when the pods are ready.
apiVersion: batch/v1
kind: Job
metadata: {{- include "twinring.metadata" (list . (printf "%s-pools-%d-%s" $name .Release.Revision (sha256sum $apply | trunc 6)) "pools") | nindent 2 }}
spec: {{- $apply | nindent 2 }}
{{- range $step, $hooks := dict "validate" "pre-install" "settle" "post-install" "check" "pre-upgrade" "back" "pre-rollback" "finish" "post-upgrade,post-rollback" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "twinring.metadata" (list $ (print $name "-pools-" $step) "pools") | nindent 2 }}
  annotations:
    helm.sh/hook: {{ $hooks }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec: {{- include "twinring.job" (list $ $step) | nindent 2 }}
{{- end }}
