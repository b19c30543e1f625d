# The manual's page on Kubernetes explains the chart. values.schema.json checks these values.

image:
  repository: docker.io/library/twinring    # what `docker build -t twinring` makes
  tag: ""                           # default: the chart's version
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The name of the proxies' Service, and the beginning of all other names. Default: RELEASE-twinring,
# or RELEASE if that has "twinring" in it.
fullnameOverride: ""

# Applications reach each pool at the Service, on the pool's `port`. `cache: null` removes this one.
#
#   type: memcached   a cache on servers that the chart runs
#   type: redis       a storage pool with replicas, on servers that the chart runs
#   type: external    your own servers: `spec` has `servers` or `dns`
#
# `spec` takes all options of a pool. A pool may also set any value of its type's section below,
# such as `replicas`. With `spec: {distribution: single}`, clients of a storage pool with one shard
# can select all its databases.
#
# A Redis pool with `sentinel: MASTER-NAME` also serves applications that ask Sentinel, at the
# Service's port 26379. Its read-only listener takes the pool's port plus 10000.
pools:
  cache:
    type: memcached
    port: 11211
    spec: {}

# An upgrade fails if a storage pool is missing from `pools`, unless you name it here. Its volumes
# are kept.
removedStores: []

# An upgrade that restarts Redis or ZooKeeper fails while a shard has no replica in sync, or a
# ZooKeeper server is down. Set this for one upgrade, if that upgrade fixes the problem.
allowUnsafeRoll: false

# false: pods name no user or group id, and leave these to OpenShift.
fixedUserIds: true

memcached:
  image: docker.io/library/memcached:1.6
  replicas: 3
  memoryMb: 512                     # for the items of each server
  args: []
  # A terminating pod waits at most this long for its keys to move.
  terminationGracePeriodSeconds: 900
  # A rollout waits this long before it stops the next pod. DNS may need 30 s to list a new pod.
  minReadySeconds: 40
  resources:                        # the memory follows memoryMb, unless you set it here
    requests: {cpu: 100m}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podLabels: {}
  podAnnotations: {}

redis:
  image: docker.io/library/redis:7.4
  shards: 1                         # keys move when this changes
  copies: 2                         # instances per shard: one primary, and its replicas
  memoryMb: 512                     # maxmemory of each instance
  passwordSecret: ""                # a Secret with the key `password`, which clients must then give
  # Without passwordSecret, the first `helm install` makes the Secret NAME-POOL-password, and later
  # upgrades keep it. With false, such a pool has no password.
  generatePassword: true
  args: []
  storage: 4Gi                      # Kubernetes refuses a later change of these two
  storageClassName: ""              # default: that of the cluster
  resources:                        # the memory follows memoryMb, unless you set it here
    requests: {cpu: 100m}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podLabels: {}
  podAnnotations:                   # its emptyDir volumes must not keep a node from being removed
    cluster-autoscaler.kubernetes.io/safe-to-evict: "true"

zookeeper:
  # Your own ZooKeeper, as zk:HOST:PORT,HOST:PORT/CHROOT. The chart then runs none.
  source: ""
  # A Secret whose key `digest` has USER:PASSWORD. It protects Twinring's data in ZooKeeper.
  # Default: the chart makes one. Name your own if `helm template` or Argo CD renders the chart.
  existingSecret: ""
  image: docker.io/library/zookeeper:3.9
  replicas: 3                       # never change it after the install
  heapMb: 256
  storage: 2Gi
  storageClassName: ""
  resources:                        # the memory follows heapMb, unless you set it here
    requests: {cpu: 100m}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podLabels: {}
  podAnnotations:                   # its emptyDir volumes must not keep a node from being removed
    cluster-autoscaler.kubernetes.io/safe-to-evict: "true"

# The pod on each node, with a proxy and an agent.
proxy:
  options:                          # the section `proxy` of its file
    threads: 2
    shutdown_delay_ms: 10000        # after TERM: not ready, but still serving
    shutdown_timeout_ms: 10000      # then in-flight requests finish
  sentinel: {}                      # more options of the Sentinel listener, such as `auth`
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 1Gi}
  # false: a node without a ready proxy uses those of other nodes. That needs Kubernetes 1.34, and a
  # network that obeys PreferSameNode. Cilium by default does not, and then picks any node.
  ownNodeOnly: true
  # A node's new pod is ready before its old one terminates, so a full node blocks the rollout.
  # With {maxSurge: 0, maxUnavailable: 1} the old pod terminates first.
  rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  nodeSelector: {}
  tolerations:                      # so that each application has a proxy on its own node
    - operator: Exists
  affinity: {}
  podLabels: {}
  podAnnotations: {}
agent:
  # false: only memcached and the proxies, without ZooKeeper. Keys do not move when servers change,
  # and stale values can return. A storage pool needs the agents.
  enabled: true
  options:                          # the agent's configuration file
    deregister_after_ms: 120000     # for pods that are killed, and nodes that are gone
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 1Gi}

# The Jobs that check the values and write the pools. The pod of `helm test` has their resources,
# labels and annotations, and runs where a proxy may.
jobs:
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 256Mi}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podLabels: {}
  podAnnotations: {}

# The containers before and beside each Redis.
sidecars:
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 256Mi}

# For passwords and certificates of your own servers. Each container of Twinring gets these.
env: []
volumes: []
volumeMounts: []

# With a high priority, a full node evicts other pods before those of the cache.
priorityClass:
  name: ""                          # an existing class
  # true: the chart makes one, which needs rights in the whole cluster. If this is null, a new
  # release has none, and `helm upgrade` keeps the one that the release has.
  create: null
  value: 1000000

networkPolicy:
  enabled: true
  clients:                          # who may use the pools; default: the pods of this namespace
    - podSelector: {}
  monitors:                         # who may read the metrics and the web page
    - podSelector: {}
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring}

monitoring:
  podMonitor: false                 # needs the Prometheus Operator
  alerts: false                     # needs it, too
  dashboards: false                 # a ConfigMap for Grafana's sidecar
  labels: {}                        # of all three, so that Prometheus selects them
