# memcached servers that a pool finds by `dns: {host: memcached, port: 11211}`, or by
# `dns: {srv: _memcache._tcp.memcached}`. A pod that ends waits until its keys have moved.
apiVersion: v1
kind: Service
metadata:
  name: memcached
spec:
  clusterIP: None                   # headless: DNS names each pod that is ready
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
  minReadySeconds: 60               # a roll lets the new pod get its keys; DNS may need 30 s
  selector:
    matchLabels: {app: memcached}
  template:
    metadata:
      labels: {app: memcached}
    spec:
      terminationGracePeriodSeconds: 900  # the longest wait for its keys to move
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 11211
        runAsGroup: 11211
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: memcached
          image: docker.io/library/memcached:1.6
          command: [memcached, -m, "1024"]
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
                  - |
                    # Proxies and agents close their connections when the keys have moved. 2BCB is port 11211, and 01
                    # an open connection. Without another pod in DNS, nobody can take the keys.
                    idle=0
                    while [ "$idle" -lt 3 ]; do
                      sleep 1
                      idle=$((idle + 1))
                      grep -qs ':2BCB [0-9A-F:]* 01 ' /proc/net/tcp /proc/net/tcp6 && getent hosts "$1" && idle=0
                    done >/dev/null
                    exit 0
                  - hand-over
                  - memcached
          resources:
            requests: {cpu: 250m, memory: 1200Mi}
            limits: {memory: 1200Mi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
