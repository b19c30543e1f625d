# A configuration with every option. Options behind a # have their default value. The manual
# explains them all. Check a file before use: twinring-proxy -t -c twinring.yml
# JSON is accepted as well. Sizes may end in k, m or g.

proxy:
  # threads: 0                        # workers; 0: one per usable core
  control: /run/twinring/proxy.sock   # for the agent and for operators
  # control_group: twinring           # members may use the socket, too; the packaged agent needs this
  # saved_topology: /run/twinring/proxy.sock.topology   # the agent's last topology, for the next start
  # saved_max_age_ms: 3600000         # the proxy does not start with an older one; 0: any age
  stats: 127.0.0.1:22222              # twemproxy's JSON statistics
  metrics: 127.0.0.1:9150             # HTTP: the web page at /, /metrics, /healthz, /readyz
  # page_keys: false                  # true: the web page shows the names of hot keys and of slow requests' keys
  # rack: ...                         # the rack or zone of this proxy
  # site: ...                         # the site (data centre) of this proxy
  # heal: true                        # Redis racks get the writes that they have missed
  # heal_journal: ...                 # folder for the keys of in-flight writes to racks
  # spool: ...                        # folder for deletes whose server is down
  # spool_format: AS2.0               # which of mcrouter's formats the lines in that folder get
  # log_file: /var/log/twinring/proxy.log   # else standard error
  # log_level: notice                 # error, warn, notice, info, debug, or 0 to 11
  # shutdown_delay_ms: 0              # after TERM: not ready, but still serving
  # shutdown_timeout_ms: 10000
  # pipeline_max: 1024                # requests of one client in flight
  # client_output_max: 8m             # replies waiting for one client
  # client_input_max: 64m             # requests of one client that does not read its replies yet
  # request_max: 512m
  # reply_max: 512m
  # memory_max: 1g                    # all buffers; 0: no limit
  # tracking_max: 256m                # for the keys that Redis clients with `CLIENT TRACKING` have read
  # unheard_max: 0                    # requests that no client waits for
  # watch_max: 1000                   # Redis clients of one thread that use WATCH or WAIT at the same time
  # client_idle_timeout_ms: 0         # 0: never
  # client_partial_timeout_ms: 60000
  # resolve_interval_ms: 30000        # names of servers are looked up again
  # moderation_us: 50
  # slow_ms: 50                       # requests that take this long are shown as slow

listeners:
  - listen:                           # one address, or several
      - 127.0.0.1:22121
      - /run/twinring/alpha.sock 0666   # for clients on this host: a third less CPU than by TCP
    pool: alpha
    # backlog: 512
    # client_connections: 0           # 0: no limit but file descriptors
    # allow: [10.0.0.0/8]             # clients of other networks are refused
    # tls:                            # encrypt connections of clients
    #   certificate: /etc/twinring/tls/proxy.pem
    #   key: /etc/twinring/tls/proxy.key
    #   min_version: TLSv1.2
    #   client_certificate: required  # or optional; default: none
    #   ca: /etc/twinring/tls/clients.pem
    #   client_names: ["*.shop.example"]
    # tcpkeepalive: true
    # reuseport: false
  - listen: /run/twinring/sessions.sock 0660
    pool: sessions
    # read_only: false                # Redis: refuse writes, and pose as a replica
  - listen: 127.0.0.1:22199
    route: also_alpha
  # - listen: :26379
  #   sentinel:                       # answer as Redis Sentinel, and send clients to a proxy
  #     masters:
  #       - name: mymaster
  #         pool: sessions
  #         announce: ["10.0.0.5:6380", "10.0.0.6:6380"]   # the first that answers PING
  #         replicas: ["10.0.0.5:6381", "10.0.0.6:6381"]   # listeners with read_only
  #     peers: ["10.0.0.5:26379", "10.0.0.6:26379"]
  #     auth: {password_file: /etc/twinring/sentinel.password}   # or {password_env: NAME}
  #     ping_tls: {ca: system}
  #     down_after_ms: 2000
  #     return_after_ms: 60000
    protocol: memcached               # needed only where a route leads to no pool

pools:
  alpha:
    # protocol: memcached
    # distribution: ketama            # also ketama_libmemcached, ketama_rj, modula, random...
    hash: murmur                      # for new pools; the default, fnv1a_64, is twemproxy's
    hash_tag: "{}"                    # "user:{42}:name" and "user:{42}:mail" share a server
    # hash_stop: ...                  # hash only what comes before this text in a key
    # hash_skips_prefix: false        # do not hash `/region/cluster/` at the start of a key
    servers:                          # host:port, host:port:weight, host:port:weight name
      - 127.0.0.1:11211:1 cache1
      - 127.0.0.1:11212:1 cache2
      - {host: "::1", port: 11213, weight: 2, name: cache3, ejected: false}
    timeout_ms: 400
    # write_extra_ms: 0               # writes wait this much longer than `timeout_ms`
    gutter_ms: 30000                  # other servers answer while one is down; the default is 0
    # gutter_on_hangup: false         # with `gutter_ms`
    # default_gutter: false           # the spec does not state `gutter_ms`
    # connect_timeout_ms: 0           # 0: as timeout_ms
    # local_cache:                    # the proxy keeps the replies for keys that are read often
    #   memory: 64m
    #   max_age_ms: 10000             # with memcached a value may be this old
    #   prefixes: ["user:"]           # default: all keys
    # tls:                            # encrypt connections to the servers
    #   ca: system                    # or a file
    #   insecure: false
    #   server_name: cache.example
    #   certificate: /etc/twinring/tls/client.pem
    #   key: /etc/twinring/tls/client.key
    #   min_version: TLSv1.2
    # auth: {user: proxy, password: "change me"}   # for servers that run with -Y
    # sasl_users: {app: "#HASH"}      # users; clients then have to log in
    # server_connections: 1           # from each worker to each server
    # preconnect: false
    # server_idle_timeout_ms: 0       # close a connection to a server that has had no request for this time
    # auto_eject_hosts: false
    # server_retry_timeout_ms: 2000
    # server_failure_limit: 3
    # tko: per_worker                 # who marks a failing server down
    # probe_initial_ms: 100           # time until a server that is marked down gets its first probe
    # probe_max_ms: 2000              # the time between two probes grows up to this
    # tko_upper: 0                    # the most servers of the pool that may be marked down; 0: no limit
    # tko_lower: 0                    # after `tko_upper`, marking resumes when at most this many are down
    on_error: miss                    # failed reads become misses; writes always fail
    # allow_flush: false
    # allow_scripts: true             # EVAL, FCALL ...: a script can also delete all keys
    # keyless_scripts: false          # run scripts and functions that name no keys
    # broadcast_scripts: false        # run scripts and functions that name no keys on every server
    # allow_config: false             # allow CONFIG SET and similar commands
    # transactions: atomic            # or split_unwatched, per_server: for keys on several servers
    # keys_together: server           # when a command that needs its keys on one server may run
    # promoted_by: agent              # who makes a replica the primary; with `sentinels` the default is sentinel
    # write_copies: 2                 # instances that have a write before it is acknowledged; see the manual for the default
    # write_copies_min: 1             # 2: writes fail while no replica has them
    # reads: primary                  # which instance of a server answers reads
    # sentinels: ...                  # the Redis Sentinels that know the primaries
    # sentinel_auth: ...              # credentials for the Sentinels
    # primary_racks: ...              # the racks in which primaries should be
    # filling: false                  # true: the pool takes writes, but reads fail
    # store_access: false             # let `twinringctl copies` reach the pool's only server through a listener of this pool
    # failover: ring                   # or error, or pool:NAME: who serves an ejected server's keys
    # cas_tags: false                 # cas tokens are good only at the process that gave them
    # ring_epoch: 0                   # set by the agent, not by people
    # ring_step: 0                    # also set by the agent
    # fenced_database: 0              # the database whose requests wait while it is split off
    # meta_commands: auto             # mg, ms, md, ma, mn, me: if all servers know them
    # inflight_max: 100000
    # value_max: 64m
    # keepalive: true
    # restoring: ...                  # names the backup that is being restored

  sessions:
    protocol: redis
    hash: murmur
    servers:
      - 127.0.0.1:6379:1 session1
      - /run/redis/redis.sock:1 session2
    auth:
      # user: app
      password: "change me"
    redis_db: 1
    # redis_users: {app: "on #HASH ~user:* +@read"}   # more users, and their ACL rules
    # databases: ...                  # what clients get when they SELECT a nonzero database
    # split_from: ...                 # the pool whose database `redis_db` this pool has taken over

routes:
  to_alpha: PoolRoute|alpha
  also_alpha:
    type: PoolRoute
    pool: alpha
