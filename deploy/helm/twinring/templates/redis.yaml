{{- /* Takes (list ROOT POOL VALUES SHARD). */}}
{{- define "twinring.redis.pod" -}}
{{- $ := first . }}{{ $pool := index . 1 }}{{ $values := index . 2 }}{{ $shard := last . }}
{{- $service := print (include "twinring.name" $) "-" $pool }}
{{- $component := print $pool "-" $shard }}
{{- $own := dict $pool $values }}
{{- $words := splitList " " (printf "redis-server --dir /data --appendonly yes --protected-mode no --replicaof 127.0.0.1 0 --repl-diskless-sync-delay 0 --maxmemory %dmb" (int $values.memoryMb)) }}
{{- if $values.passwordSecret }}
{{- $words = concat (list "sh" "-ec" "hashes=`cat /var/tmp/hashes`; exec \"$@\" --user default on $hashes '~*' '&*' +@all" "redis") $words }}
{{- end -}}
metadata: {{- include "twinring.podMetadata" (list $ $component $values (dict "labels" (dict "twinring/store" $pool) "annotations" (include "twinring.tree.annotations" $ | fromYaml))) | nindent 2 }}
spec:
  terminationGracePeriodSeconds: 120
  {{- include "twinring.pod" (list $ 999) | nindent 2 }}
  {{- include "twinring.serverPlacement" (list $ $component $values) | nindent 2 }}
  {{- if $values.passwordSecret }}
  initContainers:
    - name: passwords
      {{- include "twinring.image" $ | nindent 6 }}
      command:
        - sh
        - -ec
        - | {{- $.Files.Get "files/passwords.sh" | trim | nindent 10 }}
          client_hashes {{ $pool }} >/var/tmp/hashes
          echo "#$(server_password | sha256)" >>/var/tmp/hashes
      {{- include "twinring.smallResources" (list $ "sidecars") | nindent 6 }}
      volumeMounts:
        {{- include "twinring.tree.mounts" $ | nindent 8 }}
        {{- include "twinring.passwords.mount" $own | nindent 8 }}
  {{- end }}
  containers:
    - name: redis
      image: {{ quote $values.image }}
      # It starts as a replica of nobody; the coordinator gives it its role.
      {{- include "twinring.command" (list $words $values.args) | nindent 6 }}
      ports:
        - {name: redis, containerPort: 6379}
      lifecycle:
        preStop:
          exec:
            command: [sh, -c, "until [ -e /var/tmp/handed-over ]; do sleep 0.2; done"]
      {{- include "twinring.resources" (list $values (add (mul $values.memoryMb 2) 64)) | nindent 6 }}
      {{- include "twinring.restricted" $ | nindent 6 }}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: temporary, mountPath: /var/tmp}
    # It blocks a rollout until this instance is in sync, and promotes a replica before a primary stops.
    - name: role
      {{- include "twinring.image" $ | nindent 6 }}
      command: [sh, -c, "rm -f /var/tmp/handed-over; trap exit TERM; sleep infinity & wait"]
      env: {{- include "twinring.tree.env" $ | nindent 8 }}
      readinessProbe:
        exec:
          command:
            - sh
            - -c
            - |
              twinringctl --timeout 2 replica ready {{ $pool }} "$(hostname).{{ $service }}:6379"
        periodSeconds: 3
        timeoutSeconds: 8
      lifecycle:
        preStop:
          exec:
            command:
              - sh
              - -c
              - |
                for try in 1 2 3 4 5; do
                  twinringctl --timeout 2 promote --wait {{ $pool }} shard-{{ $shard }} \
                    --if-primary "$(hostname).{{ $service }}:6379" && break
                  sleep 2
                done
                touch /var/tmp/handed-over
      {{- include "twinring.smallResources" (list $ "sidecars") | nindent 6 }}
      volumeMounts: {{- include "twinring.tree.mounts" $ | nindent 8 }}
  volumes:
    {{- include "twinring.tree.volumes" (list $ false) | nindent 4 }}
    {{- include "twinring.passwords.volume" (list $own false) | nindent 4 }}
{{- end }}

{{- range $pool, $values := include "twinring.pools" . | fromYaml }}
{{- if eq $values.type "redis" }}
{{- $service := print (include "twinring.name" $) "-" $pool }}
---
apiVersion: v1
kind: Service
metadata: {{- include "twinring.metadata" (list $ $service $pool) | nindent 2 }}
spec:
  clusterIP: None
  # An instance gets in sync, and so ready, only after the coordinator has reached it by its name.
  publishNotReadyAddresses: true
  selector:
    {{- include "twinring.release" $ | nindent 4 }}
    twinring/store: {{ quote $pool }}
  ports:
    - {name: redis, port: 6379}
{{- range $shard := until (int $values.shards) }}
{{- $name := print $service "-" $shard }}
{{- $component := print $pool "-" $shard }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "twinring.metadata" (list $ $name $component) | nindent 2 }}
spec:
  serviceName: {{ quote $service }}
  replicas: {{ int $values.copies }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "twinring.selector" (list $ $component) | nindent 6 }}
  template: {{- include "twinring.redis.pod" (list $ $pool $values $shard) | nindent 4 }}
  {{- include "twinring.claim" $values | nindent 2 }}
---
{{ include "twinring.budget" (list $ $name $component) }}
{{- end }}
{{- end }}
{{- end }}
