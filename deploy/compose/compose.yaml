# The whole system on a laptop. From the top of the source:
#   docker compose -f deploy/compose/compose.yaml up --detach --build
# The cache is at localhost:22121, the Redis pool at localhost:22122, and the web page at
# http://localhost:9151. Nothing has a password, so the ports are open only on loopback.
name: twinring

x-memcached: &memcached
  image: docker.io/library/memcached:1.6
  command: [memcached, -m, "64"]

# Each starts as a replica of nobody; the coordinator gives it its role.
x-redis: &redis
  image: docker.io/library/redis:7.4
  command: [redis-server, --appendonly, "yes", --protected-mode, "no", --replicaof, 127.0.0.1, "0"]

x-twinring: &twinring
  image: twinring:0.8.0
  pull_policy: never                # the service `pools` builds it
  environment:
    TWINRING_SOURCE: &source zk:zookeeper:2181/twinring
  depends_on:
    pools: {condition: service_completed_successfully}

x-agent: &agent
  <<: *twinring
  healthcheck: {disable: true}      # the image's check is for the proxy

services:
  memcached1: *memcached
  memcached2: *memcached
  memcached3: *memcached
  redis1: *redis
  redis2: *redis
  redis3: *redis
  zookeeper:
    image: docker.io/library/zookeeper:3.9

  # Writes the pools, and ends.
  pools:
    image: twinring:0.8.0
    build: {context: ../.., dockerfile: deploy/container/Dockerfile}
    depends_on: [zookeeper, memcached1, memcached2, memcached3, redis1, redis2, redis3]
    environment:
      TWINRING_SOURCE: *source
    entrypoint:
      - sh
      - -ec
      - |
        twinringctl --timeout 120 init --open    # only these containers reach ZooKeeper
        twinringctl pool apply --from - cache <<END
        hash: murmur
        servers: ["memcached1:11211:1 cache1", "memcached2:11211:1 cache2", "memcached3:11211:1 cache3"]
        END
        twinringctl pool apply --from - shop <<END
        protocol: redis
        mode: storage
        hash: murmur
        hash_tag: "{}"
        servers: [{name: r1, host: redis1, port: 6379, replicas: ["redis2:6379", "redis3:6379"]}]
        END

  # Three agents vote on failing servers. The first one has the proxy.
  agent1:
    <<: *agent
    command: [twinring-agent, --source, *source, --id, agent1, --metrics, "0.0.0.0:9151"]
    ports: ["127.0.0.1:9151:9151"]
    volumes: ["run:/run/twinring"]
  agent2:
    <<: *agent
    command: [twinring-agent, --source, *source, --id, agent2]
  agent3:
    <<: *agent
    command: [twinring-agent, --source, *source, --id, agent3]

  proxy:
    <<: *twinring
    environment:
      TWINRING_CONFIG: |
        proxy: {threads: 2, control: /run/twinring/proxy.sock}
        listeners:
          - {listen: "0.0.0.0:22121", pool: cache}
          - {listen: "0.0.0.0:22122", pool: shop}
    ports: ["127.0.0.1:22121:22121", "127.0.0.1:22122:22122"]
    volumes: ["run:/run/twinring"]

volumes:
  # The control socket. In memory, so that no saved topology outlives the tree.
  run:
    driver_opts: {type: tmpfs, device: tmpfs, o: "uid=800,gid=800"}
