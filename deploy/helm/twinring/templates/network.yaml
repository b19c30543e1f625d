{{- if .Values.networkPolicy.enabled }}
{{- $name := include "twinring.name" . }}
# The release's pods reach each other. Nobody else reaches a server or ZooKeeper.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "twinring.metadata" (list . $name "network") | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "twinring.release" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "twinring.release" . | nindent 14 }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "twinring.metadata" (list . (print $name "-proxy") "network") | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "twinring.selector" (list . "proxy") | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    {{- /* An empty `from` would admit everybody. */}}
    {{- with .Values.networkPolicy.clients }}
    - from: {{ toJson . }}
      ports:
        {{- range include "twinring.pools" $ | fromYaml }}
        - port: {{ int .port }}
        {{- end }}
        {{- range include "twinring.sentinelPorts" $ | fromYaml }}
        - port: {{ int . }}
        {{- end }}
    {{- end }}
    {{- with .Values.networkPolicy.monitors }}
    - from: {{ toJson . }}
      ports: [{port: 9150}, {port: 9151}]
    {{- end }}
{{- end }}
