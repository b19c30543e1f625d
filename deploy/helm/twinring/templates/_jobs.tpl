{{/* NAME=CHECKSUM of the pods of each StatefulSet whose rollout needs a check. */}}
{{- define "twinring.podChecksums" -}}
{{- $pods := dict }}
{{- if include "twinring.hasZookeeper" . }}{{ $_ := set $pods "zookeeper" (include "twinring.zookeeper.pod" .) }}{{ end }}
{{- range $pool, $values := include "twinring.pools" . | fromYaml }}{{ if eq $values.type "redis" }}
{{- range $shard := until (int $values.shards) }}
{{- $_ := set $pods (print $pool "-" $shard) (include "twinring.redis.pod" (list $ $pool $values $shard)) }}
{{- end }}
{{- end }}{{ end }}
{{- range $name, $pod := $pods }} {{ $name }}={{ fromYaml $pod | toJson | sha256sum | trunc 12 }}{{ end }}
{{- end }}

{{- define "twinring.specChecksum" -}}
{{- $specs := dict }}
{{- range $pool, $values := include "twinring.pools" . | fromYaml }}{{ $_ := set $specs $pool $values.spec }}{{ end }}
{{- toJson $specs | sha256sum | trunc 12 }}
{{- end }}

{{/* The spec of a Job that runs a step of files/pools.sh. Takes (list ROOT STEP). */}}
{{- define "twinring.job" -}}
{{- $ := first . }}{{ $step := last . }}
{{- $pools := include "twinring.pools" $ | fromYaml }}
{{- $stores := list }}{{ $running := list }}
{{- $comesFirst := has $step (list "validate" "check" "back") }}
{{- $checksums := print (include "twinring.name" $) "-checksums" }}
{{- if eq $step "check" }}
{{- range (lookup "v1" "Service" $.Release.Namespace "").items }}
{{- with dig "spec" "selector" "twinring/store" "" . }}{{ $running = append $running . }}{{ end }}
{{- end }}
{{- end }}
{{- range $pool, $values := $pools }}{{ if eq $values.type "redis" }}{{ $stores = append $stores $pool }}{{ end }}{{ end -}}
backoffLimit: {{ get (dict "apply" 6 "finish" (include "twinring.isPlainText" $ | empty | ternary 1 6)) $step | default 0 }}
podFailurePolicy:                   # a pod that is evicted has not failed
  rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}]
template:
  metadata: {{- include "twinring.podMetadata" (list $ "pools" $.Values.jobs (dict "annotations" (include "twinring.tree.annotations" $ | fromYaml))) | nindent 4 }}
  spec:
    restartPolicy: Never
    {{- include "twinring.pod" (list $ 800) | nindent 4 }}
    {{- include "twinring.nodes" (list $.Values.jobs dict) | nindent 4 }}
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
          {{- if eq $step "check" }}
          - {name: ZOOKEEPERS, value: "{{ int $.Values.zookeeper.replicas }}"}
          - {name: ALLOW_UNSAFE_ROLL, value: "{{ if $.Values.allowUnsafeRoll }}yes{{ end }}"}
          - {name: NEW_PODS, value: {{ include "twinring.podChecksums" $ | quote }}}
          - name: RUNNING_PODS
            valueFrom:
              configMapKeyRef: {name: {{ quote $checksums }}, key: pods, optional: true}
          {{- else if not $comesFirst }}
          - {name: OWN_SPECS, value: {{ include "twinring.specChecksum" $ | quote }}}
          - name: WANTED_SPECS
            valueFrom:
              configMapKeyRef: {name: {{ quote $checksums }}, key: specs}
          {{- end }}
          - {name: PROXY_FILE, value: {{ include "twinring.proxy.file" $ | replace "$" "$$" | quote }}}
          - {name: AGENT_FILE, value: {{ include "twinring.agent.file" $ | replace "$" "$$" | quote }}}
          {{- range $pool, $values := $pools }}
          - name: SPEC_{{ replace "-" "_" $pool }}
            value: {{ toPrettyJson $values.spec | replace "$" "$$" | quote }}
          {{- end }}
          - name: SCRIPT
            value: | {{- print ($.Files.Get "files/passwords.sh") ($.Files.Get "files/pools.sh") | trim | nindent 14 }}
        {{- include "twinring.smallResources" (list $ "jobs") | nindent 8 }}
        volumeMounts:
          {{- include "twinring.tree.mounts" $ | nindent 10 }}
          {{- include "twinring.passwords.mount" $pools | nindent 10 }}
    volumes:
      {{- include "twinring.tree.volumes" (list $ $comesFirst) | nindent 6 }}
      {{- include "twinring.passwords.volume" (list $pools $comesFirst) | nindent 6 }}
{{- end }}

{{- define "twinring.applyJob" -}}
{{ include "twinring.job" (list . (include "twinring.isPlainText" . | empty | ternary "apply" "finish")) }}
{{- end }}

{{- define "twinring.applyName" -}}
{{ include "twinring.name" . }}-pools-{{ .Release.Revision }}-{{ include "twinring.applyJob" . | sha256sum | trunc 6 }}
{{- end }}

{{/* Takes (list ROOT STEP HOOKS). If `kubectl apply` gets a hook, it cannot change that Job later,
     so there the name follows the content. */}}
{{- define "twinring.hook" -}}
{{- $ := first . }}{{ $step := index . 1 }}
{{- $spec := include "twinring.job" (list $ $step) }}
{{- $name := print (include "twinring.name" $) "-pools-" $step }}
{{- if include "twinring.isPlainText" $ }}
{{- $name = print $name "-" (sha256sum $spec | trunc 6) }}
{{- $spec = print "ttlSecondsAfterFinished: 3600\n" $spec }}
{{- else if and (eq $step "back") (lookup "v1" "Service" $.Release.Namespace "") }}
{{- /* After a refused upgrade, the Job of the last good revision still exists, and Helm would fail
       on it in a rollback. Under that name, this hook removes it. Argo CD has no lookup, and would
       take the two for one. */}}
{{- $name = include "twinring.applyName" $ }}
{{- end -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "twinring.metadata" (list $ $name "pools") | nindent 2 }}
  annotations:
    helm.sh/hook: {{ last . }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec: {{- $spec | nindent 2 }}
{{- end }}
