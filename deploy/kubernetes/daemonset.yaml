# A proxy and an agent on each node. Applications connect to twinring:11211, which leads to the
# proxy of their own node. Set the image and TWINRING_SOURCE, and create the Secret twinring-digest;
# the manual's page on Kubernetes has the steps.
apiVersion: v1
kind: ConfigMap
metadata:
  name: twinring
data:
  proxy.yml: |
    proxy:
      threads: 2
      control: /run/twinring/proxy.sock
      metrics: "[::]:9150"          # IPv4 and IPv6
      shutdown_delay_ms: 10000      # after TERM: not ready, but still serving
      shutdown_timeout_ms: 10000    # then open requests finish
    listeners:
      - {listen: "[::]:11211", pool: cache}
  agent.yml: |
    digest_file: /etc/twinring-digest/digest    # USER:PASSWORD for ZooKeeper
    metrics: "[::]:9151"
    leave_at_stop_ms: 35000         # longer than the proxy's two times, shorter than the grace period
    deregister_after_ms: 300000     # for pods that are killed, and nodes that are gone
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: twinring
spec:
  selector:
    matchLabels: {app: twinring}
  updateStrategy:
    type: RollingUpdate
    # The new pod of a node is ready before the old one gets TERM.
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  template:
    metadata:
      labels: {app: twinring}
    spec:
      terminationGracePeriodSeconds: 40
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Applications reach only the proxy of their own node, so tainted nodes need one, too.
      tolerations:
        - operator: Exists
      nodeSelector: {kubernetes.io/os: linux}
      affinity:
        nodeAffinity:               # Fargate runs no pod of a DaemonSet
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: eks.amazonaws.com/compute-type, operator: NotIn, values: [fargate]}
      securityContext:
        runAsNonRoot: true
        runAsUser: 800
        runAsGroup: 800
        fsGroup: 800
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: proxy
          image: docker.io/library/twinring:0.8.0
          command: [twinring-proxy, -c, /etc/twinring/proxy.yml]
          ports:
            - {name: memcache, containerPort: 11211}
            - {name: proxy-metrics, containerPort: 9150}
          readinessProbe:
            httpGet: {path: /readyz, port: proxy-metrics}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: proxy-metrics}
            timeoutSeconds: 5
          resources:
            requests: {cpu: 500m, memory: 256Mi}
            limits: {memory: 1Gi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/twinring, readOnly: true}
            - {name: run, mountPath: /run/twinring}
        - name: agent
          image: docker.io/library/twinring:0.8.0
          command: [twinring-agent, -c, /etc/twinring/agent.yml,
                    "--source=$(TWINRING_SOURCE)", "--id=$(POD_NAME)"]
          env:
            # twinringctl reads this variable, too.
            - {name: TWINRING_SOURCE, value: "zk:zookeeper:2181/twinring/main"}
            # While keys move, their lists wait here and not in memory.
            - {name: TMPDIR, value: /var/tmp}
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          ports:
            - {name: agent-metrics, containerPort: 9151}
          # No readiness probe: the proxy's probe says whether the pod can serve.
          livenessProbe:
            httpGet: {path: /healthz, port: agent-metrics}
            timeoutSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 1Gi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/twinring, readOnly: true}
            - {name: run, mountPath: /run/twinring}
            - {name: digest, mountPath: /etc/twinring-digest, readOnly: true}
            - {name: state, mountPath: /var/lib/twinring}
            - {name: temporary, mountPath: /var/tmp}
      volumes:
        - name: config
          configMap: {name: twinring}
        - name: digest
          secret: {secretName: twinring-digest, defaultMode: 0400}
        - {name: run, emptyDir: {}}
        - {name: state, emptyDir: {}}
        - {name: temporary, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata:
  name: twinring
spec:
  selector: {app: twinring}
  internalTrafficPolicy: Local
  ports:
    - {name: memcache, port: 11211, targetPort: memcache}
