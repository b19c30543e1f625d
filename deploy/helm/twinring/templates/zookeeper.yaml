{{- define "twinring.zookeeper.file" -}}
{{- $name := print (include "twinring.name" .) "-zookeeper" }}
{{- $values := .Values.zookeeper }}
{{- $file := list "dataDir=/data" "clientPort=2181" "tickTime=500" "initLimit=40" "syncLimit=3" "maxSessionTimeout=40000" "maxClientCnxns=0" "admin.enableServer=false" "autopurge.purgeInterval=1" }}
{{- range $i := until (int $values.replicas) }}
{{- $file = append $file (printf "server.%d=%s-%d.DOMAIN:2888:3888" (add1 $i) $name $i) }}
{{- end }}
{{- join "\n" $file }}
{{- end }}

{{- define "twinring.zookeeper.pod" -}}
{{- $name := print (include "twinring.name" .) "-zookeeper" }}
{{- $values := .Values.zookeeper }}
{{- $leaveSeconds := 25 -}}
metadata: {{- include "twinring.podMetadata" (list . "zookeeper" $values (dict "annotations" (dict "checksum/files" (include "twinring.zookeeper.file" . | sha256sum)))) | nindent 2 }}
spec:
  terminationGracePeriodSeconds: {{ add $leaveSeconds 30 }}
  {{- include "twinring.pod" (list . 1000) | nindent 2 }}
  {{- include "twinring.serverPlacement" (list . "zookeeper" $values) | nindent 2 }}
  containers:
    - name: zookeeper
      image: {{ quote $values.image }}
      command:
        - bash
        - -ec
        - |
          expr "${HOSTNAME##*-}" + 1 >/data/myid
          # /etc/hosts has the pod's full name. DNS may still give the address of the old pod.
          sed "s/DOMAIN/$(hostname -d)/" /config/zoo.cfg >/tmp/zoo.cfg
          exec zkServer.sh start-foreground /tmp/zoo.cfg
      env:
        - {name: ZK_SERVER_HEAP, value: "{{ int $values.heapMb }}"}
        - {name: ZOO_LOG_DIR, value: /tmp}
        - {name: JMXDISABLE, value: "true"}
        # A server must not wait long before it looks for the others again.
        - name: JVMFLAGS
          value: -Dsun.net.inetaddr.ttl=1 -Dsun.net.inetaddr.negative.ttl=1 -Dzookeeper.fastleader.maxNotificationInterval=2000
      ports:
        - {name: client, containerPort: 2181}
        - {name: quorum, containerPort: 2888}
        - {name: election, containerPort: 3888}
      readinessProbe:
        exec:
          command: [bash, -c, "exec 3<>/dev/tcp/127.0.0.1/2181 && echo srvr >&3 && grep -q ^Mode: <&3"]
        periodSeconds: 5
        timeoutSeconds: 5
      lifecycle:
        # If all pods end together, the agents must still be able to deregister.
        preStop:
          exec:
            command: [sleep, "{{ $leaveSeconds }}"]
      {{- include "twinring.resources" (list $values (add $values.heapMb 256)) | nindent 6 }}
      {{- include "twinring.restricted" . | nindent 6 }}
      volumeMounts:
        - {name: config, mountPath: /config, readOnly: true}
        - {name: data, mountPath: /data}
        - {name: temporary, mountPath: /tmp}
  volumes:
    - name: config
      configMap: {name: {{ quote $name }}}
    - {name: temporary, emptyDir: {}}
{{- end }}

{{- if include "twinring.hasZookeeper" . }}
{{- $name := print (include "twinring.name" .) "-zookeeper" }}
{{- $values := .Values.zookeeper }}
{{- $running := dig "spec" "replicas" $values.replicas (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) | int }}
{{- if and (gt $running 0) (ne $running (int $values.replicas)) }}
{{- fail (printf "zookeeper.replicas must stay %d: new, empty servers could outvote those with the tree" $running) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "twinring.metadata" (list . $name "zookeeper") | nindent 2 }}
data:
  zoo.cfg: | {{- include "twinring.zookeeper.file" . | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata: {{- include "twinring.metadata" (list . $name "zookeeper") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true    # the servers are ready only when they have found each other
  selector: {{- include "twinring.selector" (list . "zookeeper") | nindent 4 }}
  ports:
    - {name: client, port: 2181}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "twinring.metadata" (list . $name "zookeeper") | nindent 2 }}
spec:
  serviceName: {{ quote $name }}
  replicas: {{ int $values.replicas }}
  podManagementPolicy: Parallel
  minReadySeconds: 40               # DNS may need 30 s to tell the others a new address
  selector:
    matchLabels: {{- include "twinring.selector" (list . "zookeeper") | nindent 6 }}
  template: {{- include "twinring.zookeeper.pod" . | nindent 4 }}
  {{- include "twinring.claim" $values | nindent 2 }}
---
{{ include "twinring.budget" (list . $name "zookeeper") }}
{{- end }}
