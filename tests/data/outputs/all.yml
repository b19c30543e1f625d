# Written by twinring-agent: changes are lost.
alpha:
  listen: /run/nutcracker/alpha.sock
  hash: fnv1a_64
  distribution: ketama
  hash_tag: "{}"
  timeout: 400
  preconnect: false
  auto_eject_hosts: true
  server_connections: 1
  server_retry_timeout: 2000
  server_failure_limit: 3
  servers:
   - 10.0.0.1:11211:1
   - 10.0.0.2:11212:3 cache-2
   - "::1:22122:2"
   - "cache.example.net:11211:7 \"four\""
sessions:
  listen: /run/nutcracker/sessions.sock
  hash: murmur
  distribution: modula
  redis: true
  redis_auth: "a \"b\" \\c: #"
  preconnect: true
  auto_eject_hosts: false
  server_connections: 1
  server_retry_timeout: 2000
  server_failure_limit: 3
  servers:
   - 10.0.0.4:6379:1 one
   - /run/redis.sock:2 two
strict:
  listen: /run/nutcracker/strict.sock
  hash: fnv1a_64
  distribution: random
  timeout: 1000
  redis: true
  redis_db: 3
  preconnect: false
  auto_eject_hosts: false
  server_connections: 2
  server_retry_timeout: 2000
  server_failure_limit: 3
  servers:
   - a:1:1
   - b:2:1
