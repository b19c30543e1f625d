{{/* All pools by name, as YAML. Each has the values of its type, and its whole `spec`. */}}
{{- define "twinring.pools" -}}
{{- $pools := dict }}
{{- $ports := dict "9150" "the proxy's metrics" "9151" "the agent's metrics" }}
{{- range $name, $given := .Values.pools }}{{ if $given }}
  {{- $pool := mergeOverwrite (deepCopy (get $.Values $given.type | default dict)) (deepCopy $given) }}
  {{- $port := int $pool.port | toString }}
  {{- if hasKey $ports $port }}{{ fail (printf "pools.%s.port: %s is the port of %s" $name $port (get $ports $port)) }}{{ end }}
  {{- $_ := set $ports $port (print "the pool " $name) }}
  {{- $spec := $given.spec | default dict }}
  {{- $isRedis := or (eq $pool.type "redis") (eq "redis" (toString $spec.protocol)) (eq "true" (toString $spec.redis)) }}
  {{- if $pool.sentinel }}
    {{- if not $isRedis }}{{ fail (printf "pools.%s.sentinel needs a Redis pool" $name) }}{{ end }}
    {{- $_ := set $pool "readOnlyPort" (add (int $pool.port) 10000) }}
    {{- range $own, $use := dict (toString $pool.readOnlyPort) (print "the read-only listener of " $name) "26379" "the Sentinel listener" }}
      {{- if or (gt (int $own) 65535) (and (hasKey $ports $own) (ne $use (get $ports $own))) (eq 16379 (int $pool.port)) }}
        {{- fail (printf "pools.%s.sentinel: the port %s is not free for %s" $name $own $use) }}
      {{- end }}
      {{- $_ := set $ports $own $use }}
    {{- end }}
  {{- end }}
  {{- $hasServers := or (hasKey $spec "servers") (ne "" (print (dig "dns" "host" "" $spec) (dig "dns" "srv" "" $spec))) }}
  {{- if ne $hasServers (eq $pool.type "external") }}
    {{- fail (printf "pools.%s: for your own servers, set type to external, and spec.servers or spec.dns" $name) }}
  {{- end }}
  {{- if and (eq $pool.type "redis") (eq "single" (toString $spec.distribution)) (gt (int $pool.shards) 1) }}
    {{- fail (printf "pools.%s: a pool with distribution: single has one shard, not %d; set shards to 1" $name (int $pool.shards)) }}
  {{- end }}
  {{- $base := include (print "twinring.spec." $pool.type) (list (print (include "twinring.name" $) "-" $name) $pool) | fromYaml }}
  {{- if and (eq $pool.type "redis") (dig "generatePassword" true $pool) (not (or $pool.passwordSecret (hasKey $spec "auth") $spec.redis_users)) }}
    {{- if or (include "twinring.generated.password" (list $ $name)) (include "twinring.generated.isDue" (list $ $name)) }}
      {{- $_ := set $pool "passwordSecret" (include "twinring.generated.secret" (list $ $name)) }}
      {{- $_ := set $pool "isGenerated" true }}
    {{- end }}
  {{- end }}
  {{- if $pool.passwordSecret }}
    {{- if hasKey $spec "auth" }}{{ fail (printf "pools.%s: set passwordSecret or spec.auth, not both" $name) }}{{ end }}
    {{- if dig "redis_users" "default" "" $spec }}{{ fail (printf "pools.%s: set passwordSecret or spec.redis_users.default, not both" $name) }}{{ end }}
    {{- $_ := set $base "redis_users" (dict "default" "on CLIENT_HASHES ~* &* +@all") }}
  {{- end }}
  {{- if not (include "twinring.hasAgents" $) }}
    {{- if or (eq $pool.type "redis") (and $isRedis (ne "cache" (toString $spec.mode))) }}
      {{- fail (printf "pools.%s is a storage pool, which needs the agents: set agent.enabled to true" $name) }}
    {{- end }}
    {{- /* With agents, these two options are defaults. */}}
    {{- if eq $pool.type "memcached" }}{{ $base = merge (dict "on_error" "miss" "gutter_ms" 30000) $base }}{{ end }}
  {{- end }}
  {{- $_ := set $pool "spec" (mergeOverwrite $base (deepCopy $spec)) }}
  {{- $_ := set $pools $name $pool }}
{{- end }}{{ end }}
{{- if not $pools }}{{ fail "pools: there is no pool" }}{{ end }}
{{- toYaml $pools }}
{{- end }}

{{/* The Service's ports for Sentinel's clients, as YAML. No pool's name is as long as these. */}}
{{- define "twinring.sentinelPorts" -}}
{{- $ports := dict }}
{{- range $name, $pool := include "twinring.pools" . | fromYaml }}{{ if $pool.sentinel }}
  {{- $_ := set (set $ports "sentinel-listener" 26379) (print "read-only-listener-" $name) $pool.readOnlyPort }}
{{- end }}{{ end }}
{{- toYaml $ports }}
{{- end }}

{{/* These take (list SERVICE POOL). A pod that DNS drops hands its keys over, so many may go at once. */}}
{{- define "twinring.spec.memcached" -}}
hash: murmur
max_shrink_percent: 100
dns: {host: {{ first . | quote }}, port: 11211, interval_ms: 1000, settle_ms: 5000}
{{- end }}

{{/* Twinring has a password of its own, which a Redis without passwords takes too. So the clients'
     passwords can come, change and go while pods roll. files/pools.sh fills in both kinds. */}}
{{- define "twinring.spec.redis" -}}
{{- $service := first . }}{{ $pool := last . -}}
protocol: redis
mode: storage
hash: murmur
hash_tag: "{}"
max_shrink_percent: 100
servers:
{{- range $shard := until (int $pool.shards) }}
  - name: shard-{{ $shard }}
    host: {{ $service }}-{{ $shard }}-0.{{ $service }}
    port: 6379
    {{- if not (hasKey ($pool.spec | default dict) "auth") }}
    auth: {user: default, password: SERVER_PASSWORD}
    {{- end }}
    replicas:
    {{- range $copy := untilStep 1 (int $pool.copies) 1 }}
      - {{ $service }}-{{ $shard }}-{{ $copy }}.{{ $service }}:6379
    {{- end }}
{{- end }}
{{- end }}

{{/* Other programs may have filled these servers, so the hash stays twemproxy's. */}}
{{- define "twinring.spec.external" -}}
{}
{{- end }}
