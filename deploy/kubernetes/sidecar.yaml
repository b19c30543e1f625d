# A proxy without an agent, in the pod of an application, which connects to 127.0.0.1:11211.
# Set the two images. The servers are those of memcached.yaml.
apiVersion: v1
kind: ConfigMap
metadata:
  name: twinring-sidecar
data:
  proxy.yml: |
    proxy:
      threads: 1
      metrics: "[::]:9150"          # IPv4 and IPv6
      shutdown_delay_ms: 15000      # after TERM: as long as the application needs to finish
      shutdown_timeout_ms: 10000    # then open requests finish
    listeners:
      - {listen: "127.0.0.1:11211", pool: cache}
    pools:
      cache:
        dns: {srv: _memcache._tcp.memcached}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: application
spec:
  replicas: 2
  selector:
    matchLabels: {app: application}
  template:
    metadata:
      labels: {app: application}
    spec:
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: proxy
          image: docker.io/library/twinring:0.8.0
          command: [twinring-proxy, -c, /etc/twinring/proxy.yml]
          ports:
            - {name: proxy-metrics, containerPort: 9150}
          readinessProbe:
            httpGet: {path: /readyz, port: proxy-metrics}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: proxy-metrics}
            timeoutSeconds: 5
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            runAsUser: 800
            runAsGroup: 800
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: twinring, mountPath: /etc/twinring, readOnly: true}
        - name: application
          image: example.com/your-application
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
      volumes:
        - name: twinring
          configMap: {name: twinring-sidecar}
