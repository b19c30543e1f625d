dyn_o_mite:
  datacenter: dc1
  rack: r1
  listen: 0.0.0.0:8102
  dyn_listen: 0.0.0.0:8101
  stats_listen: 127.0.0.1:22222
  tokens: '100'
  servers:
  - 127.0.0.1:6379:1 redis
  dyn_seed_provider: simple_provider
  dyn_seeds:
  - 10.0.0.1:8101:r1:dc1:100
  - 10.0.0.2:8101:r1:dc1:4294967295
  - node3:8101:r2:dc1:100 third
  - "[::1]:8111:r1:dc/2:0"
  read_consistency: dc_quorum
  write_consistency: DC_EACH_SAFE_QUORUM
  redis_requirepass: secret
  hash_tag: "{}"
