dyn_o_mite:
  dyn_listen: 127.0.0.1:8101
  redis: true
  tokens: 1,2
  enable_gossip: true
  read_repairs_enabled: false
  dyn_seed_provider: florida_provider
  secure_server_option: all
  pem_key_file: none.pem
  dyn_seeds:
  - a:1:b:2
