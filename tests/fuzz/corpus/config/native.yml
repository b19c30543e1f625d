# A configuration with every option, commented out where its default is shown. All of them are
# explained in settings.md. Check a file before use: twinring-proxy -t -c twinring.yml
# JSON is accepted as well. Sizes may end in k, m or g.

proxy:
  # threads: 0                        # workers; 0: one per core
  control: /run/twinring/proxy.sock   # for the agent and for operators
  # saved_topology: /run/twinring/proxy.sock.topology   # what was pushed, for the next start
  stats: 127.0.0.1:22222              # twemproxy's JSON statistics
  metrics: 127.0.0.1:9150             # HTTP: /metrics, /healthz, /readyz
  # log_file: /var/log/twinring/proxy.log   # else standard error
  # log_level: notice                 # error, warn, notice, info, debug, or 0 to 11
  # shutdown_timeout_ms: 10000
  # pipeline_max: 1024                # requests of one client in flight
  # client_output_max: 8m             # replies waiting for one client
  # request_max: 512m
  # reply_max: 512m
  # memory_max: 0                     # all buffers; 0: no limit
  # client_idle_timeout_ms: 0         # 0: never
  # client_partial_timeout_ms: 60000
  # moderation_us: 20

listeners:
  - listen: 127.0.0.1:22121
    pool: alpha
    # backlog: 512
    # client_connections: 0           # 0: no limit but file descriptors
    # tcpkeepalive: false
    # reuseport: false
  - listen: /run/twinring/sessions.sock 0660
    pool: sessions
  - listen: 127.0.0.1:22199
    route: also_alpha
    protocol: memcached               # needed only where a route leads to no pool

pools:
  alpha:
    # protocol: memcached
    # distribution: ketama            # also ketama_libmemcached, ketama_rj, modula, random...
    # hash: fnv1a_64                  # default depends on the distribution: see settings.md
    hash_tag: "{}"                    # "user:{42}:name" and "user:{42}:mail" share a server
    servers:                          # host:port, host:port:weight, host:port:weight name
      - 127.0.0.1:11211:1 cache1
      - 127.0.0.1:11212:1 cache2
      - {host: "::1", port: 11213, weight: 2, name: cache3, ejected: false}
    timeout_ms: 400
    # connect_timeout_ms: 0           # 0: as timeout_ms
    # server_connections: 1           # from each worker to each server
    # preconnect: false
    # auto_eject_hosts: false
    # server_retry_timeout_ms: 2000
    # server_failure_limit: 3
    on_error: miss                    # failed reads become misses; writes always fail
    # allow_flush: false
    # inflight_max: 100000
    # value_max: 64m
    # keepalive: true

  sessions:
    protocol: redis
    servers:
      - 127.0.0.1:6379:1 session1
      - /run/redis/redis.sock:1 session2
    auth:
      # user: app
      password: "change me"
    redis_db: 1

routes:
  to_alpha: PoolRoute|alpha
  also_alpha:
    type: PoolRoute
    pool: alpha
