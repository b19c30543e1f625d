{{- range $pool, $values := include "twinring.pools" . | fromYaml }}
{{- if eq $values.type "memcached" }}
{{- $name := print (include "twinring.name" $) "-" $pool }}
---
apiVersion: v1
kind: Service
metadata: {{- include "twinring.metadata" (list $ $name $pool) | nindent 2 }}
spec:
  clusterIP: None                   # DNS has the address of each pod that is ready
  selector: {{- include "twinring.selector" (list $ $pool) | nindent 4 }}
  ports:
    - {name: memcache, port: 11211}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "twinring.metadata" (list $ $name $pool) | nindent 2 }}
spec:
  serviceName: {{ quote $name }}
  replicas: {{ int $values.replicas }}
  podManagementPolicy: Parallel
  minReadySeconds: {{ int $values.minReadySeconds }}
  selector:
    matchLabels: {{- include "twinring.selector" (list $ $pool) | nindent 6 }}
  template:
    metadata: {{- include "twinring.podMetadata" (list $ $pool $values dict) | nindent 6 }}
    spec:
      terminationGracePeriodSeconds: {{ int $values.terminationGracePeriodSeconds }}
      {{- include "twinring.pod" (list $ 11211) | nindent 6 }}
        # The pod waits for its connections to close, so it must notice those of a dead node.
        sysctls:
          - {name: net.ipv4.tcp_keepalive_time, value: "30"}
          - {name: net.ipv4.tcp_keepalive_intvl, value: "10"}
      {{- include "twinring.serverPlacement" (list $ $pool $values) | nindent 6 }}
      containers:
        - name: memcached
          image: {{ quote $values.image }}
          {{- include "twinring.command" (list (list "memcached" "-m" (int $values.memoryMb | toString) "-c" "8192") $values.args) | nindent 10 }}
          ports:
            - {name: memcache, containerPort: 11211}
          readinessProbe:
            tcpSocket: {port: memcache}
            periodSeconds: 2
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - | {{- $.Files.Get "files/hand-over.sh" | trim | nindent 20 }}
                  - hand-over
                  - {{ quote $name }}
          {{- include "twinring.resources" (list $values (add (div (mul $values.memoryMb 115) 100) 64)) | nindent 10 }}
          {{- include "twinring.restricted" $ | nindent 10 }}
---
{{ include "twinring.budget" (list $ $name $pool) }}
{{- end }}
{{- end }}
