# A configuration of twinring-agent with every option. Options behind a # have their default value.
# The manual explains them all. To check a file, run twinring-agent -t -c agent.yml
# JSON is accepted as well.

source: zk:127.0.0.1:2181/twinring/main   # or, without ZooKeeper, file:/var/lib/twinring/tree
# digest_file: /etc/twinring/digest       # user:password for ZooKeeper; chmod 0400
# session_timeout_ms: 10000               # if set, a dead coordinator stays elected this long

# id: web17                               # default: the name of the host
# host: web17.example.net
# rack: r12                               # hosts that may fail together
# nanny: auto                             # probe the servers, and vote
# coordinator: true                       # may be elected

# run_dir: /run/twinring                  # where the proxies' control sockets are
# state_dir: /var/lib/twinring
# scripts_dir: /etc/twinring/health       # the scripts of health checks
metrics: 127.0.0.1:9151                   # HTTP: the web page at /, /metrics, /healthz, /readyz
# log_file: /var/log/twinring-agent/agent.log   # else standard error
# log_level: notice                       # error, warn, notice, info, debug, or 0 to 11

# confirm_ms: 10000                       # how often the agent asks whether its data is current
# reread_ms: 60000                        # how often the whole tree is read again
# ring_grace_ms: 3600000                  # unused rings are deleted after this time
# deregister_after_ms: 0                  # silent hosts are deregistered after this time; 0: never
# leave_at_stop_ms: 0                     # after TERM, wait this long for the proxies to exit, and deregister
# cache_max_age_ms: 3600000               # no proxy starts with an older tree; 0: any age

# webhooks:                               # send events to URLs
#   - url: https://hooks.example.net/twinring
#     events: [ejected, returned, panic begun]                # default: all
#     timeout_ms: 5000
#     secret_file: /etc/twinring/hook.secret                  # signs each body; chmod 0400

# outputs:                                # files for clients that choose servers themselves.
#                                         # The service needs ReadWritePaths for their folders
#   - pool: alpha
#     ketama: /etc/ketama/alpha.servers
#     nutcracker: /etc/nutcracker/nutcracker.yml
#     listen: 127.0.0.1:22121
#     command: [/usr/local/bin/after-ketama, alpha]
#   - pool: "*"
#     ketama: /etc/ketama/{pool}.servers
