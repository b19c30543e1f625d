proxy: {control: /run/p.sock}
listeners:
  - {listen: ":6381", pool: shop, read_only: true}
  - listen: ":26379"
    tls: {certificate: /c, key: /k}
    sentinel:
      masters:
        - {name: mymaster, pool: shop, announce: ["a:6380", "[::1]:6380"], replicas: ["a:6381"]}
      peers: ["a:26379"]
      auth: {user: u, password: p}
      ping_tls: {ca: system}
      down_after_ms: 1000
