# An existing nutcracker.yml is read as it is: twinring-proxy -c nutcracker.yml
alpha:
  listen: 127.0.0.1:22121
  hash: fnv1a_64
  distribution: ketama
  hash_tag: "{}"
  timeout: 400
  gutter_ms: 30000    # Twinring's own, in place of auto_eject_hosts: nutcracker does not know it
  servers:
   - 127.0.0.1:11211:1 server1
   - 127.0.0.1:11212:1 server2

beta:
  listen: /run/twinring/beta.sock 0660
  redis: true
  redis_db: 2
  preconnect: true
  servers:
   - 127.0.0.1:6379:1
   - /run/redis/redis.sock:2 local
