# memcached servers that a pool finds by `dns: {srv: _memcache._tcp.memcached}`.
apiVersion: v1
kind: Service
metadata:
  name: memcached
spec:
  clusterIP: None                   # headless: DNS has one SRV record for each pod that is ready
  selector: {app: memcached}
  ports:
    - {name: memcache, port: 11211}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: memcached
spec:
  serviceName: memcached
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: memcached}
  template:
    metadata:
      labels: {app: memcached}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 11211
        runAsGroup: 11211
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: memcached
          image: memcached:1.6
          command: [memcached, -m, "1024"]
          ports:
            - {name: memcache, containerPort: 11211}
          readinessProbe:
            tcpSocket: {port: memcache}
            periodSeconds: 2
          resources:
            requests: {cpu: 250m, memory: 1200Mi}
            limits: {memory: 1200Mi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
