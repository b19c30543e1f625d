{{- $name := include "twinring.name" . }}
{{- $pools := include "twinring.pools" . | fromYaml }}
{{- $hasAgents := include "twinring.hasAgents" . }}
{{- $files := dict "proxy.yml" (include "twinring.proxy.file" .) }}
{{- if $hasAgents }}{{ $_ := set $files "agent.yml" (include "twinring.agent.file" .) }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "twinring.metadata" (list . $name "proxy") | nindent 2 }}
data: {{- toYaml $files | nindent 2 }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {{- include "twinring.metadata" (list . $name "proxy") | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "twinring.selector" (list . "proxy") | nindent 6 }}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {{ .Values.proxy.rollingUpdate | default (dict "maxSurge" 1 "maxUnavailable" 0) | toJson }}
  template:
    metadata: {{- include "twinring.podMetadata" (list . "proxy" .Values.proxy (dict "annotations" (set (include "twinring.tree.annotations" . | fromYaml) "checksum/files" (toJson $files | sha256sum)))) | nindent 6 }}
    spec:
      terminationGracePeriodSeconds: {{ add (div (include "twinring.leaveMs" .) 1000) 5 }}
      {{- include "twinring.pod" (list . 800) | nindent 6 }}
      {{- include "twinring.nodes" (list .Values.proxy dict) | nindent 6 }}
      {{- include "twinring.priority" . | nindent 6 }}
      containers:
        {{- if $hasAgents }}
        # The first container is the one that `kubectl exec` takes, and this one has the digest.
        - name: agent
          {{- include "twinring.image" . | nindent 10 }}
          command:
            - sh
            - -c
            - | {{- .Files.Get "files/keep-running.sh" | trim | nindent 14 }}
            - keep-running
          args: [twinring-agent, -c, /config/agent.yml, "--source=$(TWINRING_SOURCE)", "--id=$(POD_NAME)"]
          env:
            {{- include "twinring.tree.env" . | nindent 12 }}
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          ports:
            - {name: agent-metrics, containerPort: 9151}
          livenessProbe:
            httpGet: {path: /healthz, port: agent-metrics}
            timeoutSeconds: 5
          resources: {{ toJson .Values.agent.resources }}
          volumeMounts:
            {{- include "twinring.tree.mounts" . | nindent 12 }}
            - {name: config, mountPath: /config, readOnly: true}
            - {name: run, mountPath: /run/twinring}
            - {name: state, mountPath: /var/lib/twinring}
        {{- end }}
        - name: proxy
          {{- include "twinring.image" . | nindent 10 }}
          command: [twinring-proxy, -c, /config/proxy.yml]
          env: {{ toJson .Values.env }}
          ports:
            {{- range $pool, $values := $pools }}
            - {name: {{ quote $pool }}, containerPort: {{ int $values.port }}}
            {{- end }}
            - {name: proxy-metrics, containerPort: 9150}
          readinessProbe:
            httpGet: {path: /readyz, port: proxy-metrics}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: proxy-metrics}
            timeoutSeconds: 5
          resources: {{ toJson .Values.proxy.resources }}
          volumeMounts:
            - {name: config, mountPath: /config, readOnly: true}
            - {name: run, mountPath: /run/twinring}
            {{- range .Values.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- include "twinring.tree.volumes" (list . false) | nindent 8 }}
        - name: config
          configMap: {name: {{ quote $name }}}
        - {name: run, emptyDir: {}}
        - {name: state, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata: {{- include "twinring.metadata" (list . $name "proxy") | nindent 2 }}
spec:
  selector: {{- include "twinring.selector" (list . "proxy") | nindent 4 }}
  {{- if include "twinring.usesOtherNodes" . }}
  internalTrafficPolicy: Cluster
  trafficDistribution: PreferSameNode
  {{- else }}
  internalTrafficPolicy: Local
  {{- end }}
  ports:
    {{- range $pool, $values := $pools }}
    - {name: {{ quote $pool }}, port: {{ int $values.port }}, targetPort: {{ quote $pool }}}
    {{- end }}
    {{- range $use, $port := include "twinring.sentinelPorts" . | fromYaml }}
    - {name: {{ quote $use }}, port: {{ int $port }}, targetPort: {{ int $port }}}
    {{- end }}
