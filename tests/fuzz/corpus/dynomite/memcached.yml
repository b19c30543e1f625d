cache:
  listen: /run/d.sock
  dyn_listen: 127.0.0.1:8101
  tokens: 0
  servers: [/run/m.sock:1]
  dyn_seeds: 127.0.0.2:8101:r2:localdc:5
  data_store: 1
  hash: crc16
  timeout: 400
  backlog: 1
  preconnect: false
  server_retry_timeout: 30000
  server_failure_limit: 2
  datastore_connections: 2
  local_peer_connections: 3
  remote_peer_connections: 4
  mbuf_size: 16384
  env: aws
