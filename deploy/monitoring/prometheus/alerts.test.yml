# Unit tests of alerts.yml: promtool test rules alerts.test.yml. For each alert the figures that make
# it fire, and a look before its time is up.
rule_files: [alerts.yml]
evaluation_interval: 30s

tests:
  - name: a fleet in which all is well, with a pool of three servers, and a ring that changes
    interval: 30s
    input_series:
      - {series: 'up{job="twinring-proxy", instance="web1:9150"}', values: '1x40'}
      - {series: 'up{job="twinring-agent", instance="web1:9151"}', values: '1x40'}
      - {series: 'up{job="node", instance="web1:9100"}', values: '0x40'}
      - {series: 'twinring_ready{instance="web1:9150"}', values: '1x40'}
      - {series: 'twinring_draining{instance="web1:9150"}', values: '0x40'}
      - {series: 'twinring_config_last_reload_successful{instance="web1:9150"}', values: '1x40'}
      - {series: 'twinring_client_errors_total{pool="cache", kind="forward"}', values: '0+1x40'}
      - {series: 'twinring_pool_client_requests_total{pool="cache"}', values: '0+1000x40'}
      - {series: 'twinring_server_up{pool="cache", server="c1", instance="web1:9150"}', values: '1x40'}
      - {series: 'twinring_server_up{pool="cache", server="c1", instance="web2:9150"}', values: '1 0x39'}
      - {series: 'twinring_agent_coordinator{instance="web1:9151"}', values: '1x40'}
      - {series: 'twinring_agent_coordinator{instance="web2:9151"}', values: '0x40'}
      - {series: 'twinring_agent_store_connected{instance="web1:9151"}', values: '1x40'}
      - {series: 'twinring_agent_pool_degraded{pool="cache"}', values: '0x40'}
      - {series: 'twinring_agent_pool_ejections_left{pool="cache"}', values: '1x40'}
      - {series: 'twinring_agent_pool_cap_reached{pool="cache"}', values: '0x40'}
      - {series: 'twinring_agent_pool_broken{pool="cache"}', values: '0x40'}
      - {series: 'twinring_agent_pool_spec_rejected{pool="cache"}', values: '0x40'}
      - {series: 'twinring_agent_pool_transition_stalled_seconds{pool="cache"}', values: '3x40'}
      - {series: 'twinring_agent_pool_agents_behind{pool="cache"}', values: '0 0 1 0 0 2 0x35'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 15m, exp_samples: []}

  - name: a slow server
    interval: 30s
    input_series:
      - {series: 'twinring_server_slow{pool="cache", server="c2", instance="web1:9150"}', values: '1x40'}
      - {series: 'twinring_server_slow{pool="cache", server="c2", instance="web2:9150"}', values: '1x40'}
    alert_rule_test:
      - {alertname: TwinringServerSlow, eval_time: 90s, exp_alerts: []}
      - alertname: TwinringServerSlow
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, pool: cache, server: c2}
            exp_annotations:
              summary: >-
                Pool cache: server c2 is much slower than the others.
                By how much, and for which hosts: twinringctl status cache

  - name: programs that do not work
    interval: 30s
    input_series:
      - {series: 'up{job="twinring-agent", instance="web1:9151"}', values: '0x40'}
      - {series: 'twinring_ready{instance="web2:9150"}', values: '0x40'}
      - {series: 'twinring_draining{instance="web2:9150"}', values: '0x40'}
      - {series: 'twinring_ready{instance="web3:9150"}', values: '0x40'}
      - {series: 'twinring_draining{instance="web3:9150"}', values: '1x40'}
      - {series: 'twinring_config_last_reload_successful{instance="web2:9150"}', values: '0x40'}
      - {series: 'twinring_agent_coordinator{instance="web1:9151"}', values: '0x40'}
      - {series: 'twinring_agent_store_connected{instance="web1:9151"}', values: '0x40'}
      - {series: 'twinring_agent_nanny{instance="web1:9151"}', values: '0x40'}
      - {series: 'twinring_agent_nanny{instance="web2:9151"}', values: '0x15 1x25'}
    alert_rule_test:
      - {alertname: TwinringDown, eval_time: 30s, exp_alerts: []}
      - alertname: TwinringDown
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, job: twinring-agent, instance: 'web1:9151'}
            exp_annotations:
              summary: >-
                twinring-agent at web1:9151 does not answer.
                On that host: systemctl status twinring-agent
      - alertname: TwinringProxyNotReady
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, instance: 'web2:9150'}
            exp_annotations:
              summary: >-
                The proxy at web2:9150 runs, but has no pools to serve.
                On that host: journalctl -u twinring-proxy -u twinring-agent
      - alertname: TwinringConfigRefused
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, instance: 'web2:9150'}
            exp_annotations:
              summary: >-
                The proxy at web2:9150 refused its new configuration and keeps the old one.
                To see the error and its line: twinring-proxy -t -c /etc/twinring/proxy.yml
      - {alertname: TwinringNoCoordinator, eval_time: 90s, exp_alerts: []}
      - alertname: TwinringNoCoordinator
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: >-
                No agent is the coordinator: failing servers are not ejected, and changes of pools wait.
                Does ZooKeeper answer? echo srvr | nc ZOOKEEPER 2181
      - {alertname: TwinringNoNanny, eval_time: 4m, exp_alerts: []}
      - alertname: TwinringNoNanny
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: >-
                No agent is a nanny: failing servers are not ejected. Why: twinringctl status
      - {alertname: TwinringNoNanny, eval_time: 10m, exp_alerts: []}
      - {alertname: TwinringAgentDisconnected, eval_time: 4m, exp_alerts: []}
      - alertname: TwinringAgentDisconnected
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, instance: 'web1:9151'}
            exp_annotations:
              summary: >-
                The agent at web1:9151 has no connection to ZooKeeper. Its proxies keep using
                the last pools that they had. On that host: journalctl -u twinring-agent

  - name: full disks
    interval: 30s
    input_series:
      - {series: 'twinring_agent_cache_failed{instance="web1:9151"}', values: '1x10 0x30'}
      - {series: 'twinring_topology_unsaved{instance="web2:9150"}', values: '1x10 0x30'}
      - {series: 'twinring_topology_unsaved{instance="web3:9150"}', values: '0x40'}
      - {series: 'twinring_pool_lost_deletes_total{instance="web3:9150", pool="a"}', values: '0+1x10 10x30'}
      - {series: 'twinring_pool_lost_deletes_total{instance="web4:9150", pool="a"}', values: '7x40'}
    alert_rule_test:
      - {alertname: TwinringCannotSave, eval_time: 90s, exp_alerts: []}
      - alertname: TwinringCannotSave
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, instance: 'web1:9151'}
            exp_annotations:
              summary: >-
                The program at web1:9151 cannot write to its disk, which may be full.
                On that host: df -h /run /var/lib; journalctl -u twinring-proxy -u twinring-agent
          - exp_labels: {severity: warning, instance: 'web2:9150'}
            exp_annotations:
              summary: >-
                The program at web2:9150 cannot write to its disk, which may be full.
                On that host: df -h /run /var/lib; journalctl -u twinring-proxy -u twinring-agent
          - exp_labels: {severity: warning, instance: 'web3:9150'}
            exp_annotations:
              summary: >-
                The program at web3:9150 cannot write to its disk, which may be full.
                On that host: df -h /run /var/lib; journalctl -u twinring-proxy -u twinring-agent
      - {alertname: TwinringCannotSave, eval_time: 15m, exp_alerts: []}
      - {alertname: TwinringDeletesLost, eval_time: 90s, exp_alerts: []}
      - alertname: TwinringDeletesLost
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, instance: 'web3:9150', pool: a}
            exp_annotations:
              summary: >-
                Pool a: the proxy at web3:9150 has lost deletes, so servers may
                have stale values. Its memory for pending deletes, or its disk, is full.
                On that host: journalctl -u twinring-proxy
      - {alertname: TwinringDeletesLost, eval_time: 15m, exp_alerts: []}

  - name: a gutter loses deletes, and no disk is full
    interval: 30s
    input_series:
      - {series: 'twinring_pool_lost_deletes_total{instance="web1:9150", pool="a"}', values: '0+1x10'}
      - {series: 'twinring_pool_gutter_requests_total{instance="web1:9150", pool="a"}', values: '1+1x10'}
    alert_rule_test:
      - {alertname: TwinringCannotSave, eval_time: 4m, exp_alerts: []}

  - name: one certificate has 13 days left and one has expired, until both are renewed; a third has 15
    interval: 1m
    input_series:
      - {series: 'twinring_tls_certificate_expiry_timestamp_seconds{instance="web1:9150", file="/a.pem"}', values: '1123200x20 7776000x20'}
      - {series: 'twinring_agent_tls_certificate_expiry_timestamp_seconds{instance="web1:9151", file="/b.pem"}', values: '60x20 7776000x20'}
      - {series: 'twinring_tls_certificate_expiry_timestamp_seconds{instance="web1:9150", file="/ca.pem"}', values: '1296000x40'}
    alert_rule_test:
      - {alertname: TwinringCertificateExpires, eval_time: 5m, exp_alerts: []}
      - alertname: TwinringCertificateExpires
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: 'web1:9150', file: /a.pem}
            exp_annotations:
              summary: >-
                The program at web1:9150 uses a certificate from /a.pem that is valid
                only until 1970-01-14 00:00:00 +0000 UTC. Renew it. If the file is new, the log says why
                it is not used: journalctl -u twinring-proxy -u twinring-agent
          - exp_labels: {severity: warning, instance: 'web1:9151', file: /b.pem}
            exp_annotations:
              summary: >-
                The program at web1:9151 uses a certificate from /b.pem that is valid
                only until 1970-01-01 00:01:00 +0000 UTC. Renew it. If the file is new, the log says why
                it is not used: journalctl -u twinring-proxy -u twinring-agent
      - {alertname: TwinringCertificateExpires, eval_time: 25m, exp_alerts: []}

  - name: two of three proxies have the keys of a server at the gutter
    interval: 30s
    input_series:
      - {series: 'twinring_server_up{pool="cache", server="c1", instance="web1:9150"}', values: '0x10 1x30'}
      - {series: 'twinring_server_up{pool="cache", server="c1", instance="web2:9150"}', values: '0x10 1x30'}
      - {series: 'twinring_server_up{pool="cache", server="c1", instance="web3:9150"}', values: '1x40'}
      - {series: 'twinring_server_away{pool="cache", server="c1", instance="web1:9150"}', values: '1x10 0x30'}
      - {series: 'twinring_server_away{pool="cache", server="c1", instance="web2:9150"}', values: '1x10 0x30'}
      - {series: 'twinring_server_away{pool="cache", server="c1", instance="web3:9150"}', values: '0x40'}
      - {series: 'twinring_server_waiting_deletes{pool="cache", server="c1", instance="web1:9150"}', values: '30x10 0x30'}
      - {series: 'twinring_server_waiting_deletes{pool="cache", server="c1", instance="web2:9150"}', values: '12x10 0x30'}
      - {series: 'twinring_server_waiting_deletes{pool="cache", server="c2", instance="web2:9150"}', values: '5x10 0x30'}
    alert_rule_test:
      - {alertname: TwinringKeysAtGutter, eval_time: 90s, exp_alerts: []}
      - alertname: TwinringKeysAtGutter
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, pool: cache, server: c1}
            exp_annotations:
              summary: >-
                Pool cache: the keys of server c1 are at the gutter.
                Proxies that cannot use it: 2. Pending deletes: 42.
                Which hosts: twinringctl status cache
      - {alertname: TwinringServerDown, eval_time: 4m, exp_alerts: []}
      - {alertname: TwinringKeysAtGutter, eval_time: 10m, exp_alerts: []}

  - name: servers that fail
    interval: 30s
    input_series:
      - {series: 'twinring_client_errors_total{pool="cache", kind="forward", instance="web1:9150"}', values: '0+50x40'}
      - {series: 'twinring_client_errors_total{pool="cache", kind="protocol", instance="web1:9150"}', values: '0+900x40'}
      - {series: 'twinring_pool_client_requests_total{pool="cache", instance="web1:9150"}', values: '0+1000x40'}
      - {series: 'twinring_server_up{pool="cache", server="c1", instance="web1:9150"}', values: '0x40'}
      - {series: 'twinring_server_up{pool="cache", server="c1", instance="web2:9150"}', values: '0x40'}
      - {series: 'twinring_server_up{pool="cache", server="c1", instance="web3:9150"}', values: '1x40'}
      # another agent is elected after two minutes
      - {series: 'twinring_agent_pool_degraded{pool="cache", instance="web1:9151"}', values: '1x3 stale'}
      - {series: 'twinring_agent_pool_ejections_left{pool="cache", instance="web1:9151"}', values: '0x3 stale'}
      - {series: 'twinring_agent_pool_degraded{pool="cache", instance="web2:9151"}', values: '_x4 1x36'}
      - {series: 'twinring_agent_pool_ejections_left{pool="cache", instance="web2:9151"}', values: '_x4 0x36'}
      - {series: 'twinring_agent_pool_cap_reached{pool="cache", instance="web1:9151"}', values: '1x40'}
    alert_rule_test:
      - {alertname: TwinringRequestsFail, eval_time: 1m, exp_alerts: []}
      - alertname: TwinringRequestsFail
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, pool: cache}
            exp_annotations:
              summary: >-
                Pool cache: 5% of all requests fail.
                To see which servers cause it: twinringctl status cache
      - alertname: TwinringServerDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, pool: cache, server: c1}
            exp_annotations:
              summary: >-
                Pool cache: most proxies cannot use server c1, and requests
                for its keys fail. The cause, and what helps:
                twinringctl status cache
      - {alertname: TwinringPoolDegraded, eval_time: 4m, exp_alerts: []}
      - alertname: TwinringPoolDegraded
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, pool: cache}
            exp_annotations:
              summary: >-
                Pool cache: a server is out of the ring; 0 more may be ejected.
                Start it again, and it returns by itself. Which one: twinringctl status cache
      - alertname: TwinringPoolCapReached
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, pool: cache}
            exp_annotations:
              summary: >-
                Pool cache: more servers fail than may be ejected, and requests for the keys of
                the others fail. Start them again. Which ones: twinringctl status cache

  - name: changes that do not get through
    interval: 30s
    input_series:
      - {series: 'twinring_agent_pool_spec_rejected{pool="cache", instance="web1:9151"}', values: '1x40'}
      - {series: 'twinring_agent_pool_broken{pool="cache", instance="web1:9151"}', values: '1x40'}
      - {series: 'twinring_agent_pool_transition_stalled_seconds{pool="store"}', values: '0+30x40'}
      - {series: 'twinring_agent_pool_agents_behind{pool="cache"}', values: '1x40'}
      - {series: 'twinring_agent_pool_agents_behind{pool="store"}', values: '2x40'}
    alert_rule_test:
      - alertname: TwinringPoolBroken
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, pool: cache}
            exp_annotations:
              summary: >-
                Pool cache: its state in the tree cannot be used. Proxies keep the last good
                one, but failing servers are not ejected. Why: twinringctl status cache
      - alertname: TwinringSpecRejected
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, pool: cache}
            exp_annotations:
              summary: >-
                Pool cache: its new spec is refused, and the last good one stays in force.
                To see the error and its line: twinringctl status cache
      - {alertname: TwinringTransitionStalled, eval_time: 10m, exp_alerts: []}
      - alertname: TwinringTransitionStalled
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, pool: store}
            exp_annotations:
              summary: >-
                Pool store: the change of its servers has made no progress for
                15m 0s. What it waits for: twinringctl status store.
                What ends the wait: twinringctl transition status store
      - {alertname: TwinringAgentsBehind, eval_time: 4m, exp_alerts: []}
      - alertname: TwinringAgentsBehind
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: >-
                Agents that have not applied the latest change of a pool: 2. The next change
                waits for them. Which ones: twinringctl status. If a host is gone for good:
                twinringctl agent deregister AGENT

  - name: a promotion that works, and a replica that only one proxy misses
    interval: 30s
    input_series:
      - series: 'twinring_server_no_primary{pool="shop", server="s0"}'
        values: '0 1 0x38'
      - series: 'twinring_agent_server_protected{pool="shop", server="s0"}'
        values: '1 0 0 1x37'
      - series: 'twinring_agent_server_needs_operator{pool="shop", server="s0"}'
        values: '0x40'
      - series: 'twinring_server_unconfirmed_total{pool="shop", server="s0"}'
        values: '0 7x39'
      - series: 'twinring_server_replicas_in_step{pool="shop", server="s0", instance="web1"}'
        values: '1x40'
      - series: 'twinring_server_replicas_in_step{pool="shop", server="s0", instance="web2"}'
        values: '0x40'
      - series: 'twinring_server_replicas_in_step{pool="shop", server="plain"}'
        values: '0x40'
      - series: 'twinring_server_copy{pool="shop", server="s0", address="a:1", role="primary", instance="web1"}'
        values: '1x40'
      - series: 'twinring_server_copy{pool="shop", server="s0", address="b:1", role="replica", instance="web1"}'
        values: '1x40'
      - series: 'twinring_server_copy{pool="shop", server="s0", address="b:1", role="away", instance="web2"}'
        values: '1x40'
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 1m, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 6m, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 18m, exp_samples: []}

  - name: servers with replicas in trouble; Sentinel watches s1
    interval: 30s
    input_series:
      - series: 'twinring_server_no_primary{pool="shop", server="s0"}'
        values: '1x40'
      - series: 'twinring_server_up{pool="shop", server="s0"}'
        values: '0x40'
      - series: 'twinring_server_copy{pool="shop", server="s0", address="c:1", role="replica", instance="web1"}'
        values: '1x40'
      - series: 'twinring_agent_server_needs_operator{pool="shop", server="s0"}'
        values: '0 1x39'
      - series: 'twinring_agent_server_protected{pool="shop", server="s0"}'
        values: '0x40'
      - series: 'twinring_server_replicas_in_step{pool="shop", server="s1"}'
        values: '0x40'
      - series: 'twinring_server_copy{pool="shop", server="s1", address="a:1", role="primary", instance="web1"}'
        values: '1x40'
      - series: 'twinring_server_copy{pool="shop", server="s1", address="b:1", role="away", instance="web1"}'
        values: '1x40'
      - series: 'twinring_server_unconfirmed_total{pool="shop", server="s1"}'
        values: '0+9x40'
    alert_rule_test:
      - {alertname: TwinringServerDown, eval_time: 5m, exp_alerts: []}
      - {alertname: TwinringNoPrimary, eval_time: 0s, exp_alerts: []}
      - alertname: TwinringNoPrimary
        eval_time: 30s
        exp_alerts:
          - exp_labels: {severity: critical, pool: shop, server: s0}
            exp_annotations:
              summary: >-
                Pool shop: server s0 has no primary, and writes of its keys fail.
                Why: twinringctl status shop
      - {alertname: TwinringPromotionNeedsOperator, eval_time: 0s, exp_alerts: []}
      - alertname: TwinringPromotionNeedsOperator
        eval_time: 30s
        exp_alerts:
          - exp_labels: {severity: critical, pool: shop, server: s0}
            exp_annotations:
              summary: >-
                Pool shop: no replica of s0 is promoted until you act.
                The reason and the command: twinringctl status shop
      - {alertname: TwinringServerUnprotected, eval_time: 4m, exp_alerts: []}
      - alertname: TwinringServerUnprotected
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, pool: shop, server: s0}
            exp_annotations:
              summary: >-
                Pool shop: no replica of s0 could take over from its primary.
                Start or fix a replica. Which one: twinringctl servers shop
          - exp_labels: {severity: critical, pool: shop, server: s1}
            exp_annotations:
              summary: >-
                Pool shop: no replica of s1 could take over from its primary.
                Start or fix a replica. Which one: twinringctl servers shop
      - {alertname: TwinringReplicaAway, eval_time: 14m, exp_alerts: []}
      - alertname: TwinringReplicaAway
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, pool: shop, server: s1, address: 'b:1'}
            exp_annotations:
              summary: >-
                Pool shop: the instance b:1 of s1 is down, or not in sync.
                Why: twinringctl servers shop
      - {alertname: TwinringWritesUnconfirmed, eval_time: 4m, exp_alerts: []}
      - alertname: TwinringWritesUnconfirmed
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, pool: shop, server: s1}
            exp_annotations:
              summary: >-
                Pool shop: clients of s1 keep getting UNCONFIRMED, so they do not know
                whether their writes will survive. Look for a slow replica: twinringctl servers shop

  - name: a server that refuses writes, and clients that make mistakes
    interval: 30s
    input_series:
      - {series: 'twinring_pool_client_requests_total{pool="store", instance="web1:9150"}', values: '0+1000x40'}
      - {series: 'twinring_pool_failed_requests_total{pool="store", instance="web1:9150"}', values: '0+360x20 7200x20'}
      - {series: 'twinring_client_errors_total{pool="store", kind="forward", instance="web1:9150"}', values: '0x40'}
      - {series: 'twinring_server_fault{pool="store", server="s1", error="OOM", instance="web1:9150"}', values: '1x20 stale'}
      - {series: 'twinring_server_fault{pool="store", server="s2", error="timeout", instance="web1:9150"}', values: '1x20 stale'}
      # a short refusal, as during a failover
      - {series: 'twinring_server_fault{pool="store", server="s0", error="READONLY", instance="web1:9150"}', values: '_x8 1 stale'}
      # -CROSSSLOT is an error of the proxy, and -WRONGTYPE one of the server
      - {series: 'twinring_pool_client_requests_total{pool="cache", instance="web1:9150"}', values: '0+1000x40'}
      - {series: 'twinring_pool_failed_requests_total{pool="cache", instance="web1:9150"}', values: '0x40'}
      - {series: 'twinring_client_errors_total{pool="cache", kind="forward", instance="web1:9150"}', values: '0+300x40'}
      - {series: 'twinring_server_errors_total{pool="cache", server="c1", kind="reply", instance="web1:9150"}', values: '0+500x40'}
    alert_rule_test:
      - {alertname: TwinringServerRefuses, eval_time: 30s, exp_alerts: []}
      - alertname: TwinringServerRefuses
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, pool: store, server: s1, error: OOM}
            exp_annotations:
              summary: >-
                Pool store: server s1 refuses requests with OOM.
                Since when, and what helps: twinringctl status store
      - alertname: TwinringRequestsFail
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: critical, pool: store}
            exp_annotations:
              summary: >-
                Pool store: 36% of all requests fail.
                To see which servers cause it: twinringctl status store
    promql_expr_test:
      - {expr: 'count(ALERTS)', eval_time: 17m, exp_samples: []}

  - name: addresses that are down, and that no key depends on
    interval: 30s
    input_series:
      - {series: 'twinring_server_up{pool="store", server="s0"}', values: '1x40'}
      - {series: 'twinring_server_up{pool="store", server="s0@10.0.0.9:6379"}', values: '0x40'}
      - {series: 'twinring_server_up{pool="store", server="s3"}', values: '0x40'}
      - {series: 'twinring_server_joining{pool="store", server="s3"}', values: '1x40'}
    promql_expr_test:
      - {expr: 'count(ALERTS)', eval_time: 15m, exp_samples: []}

  - name: a dead proxy on a live host, and a silent host
    interval: 30s
    input_series:
      - {series: 'twinring_agent_proxies_dead{instance="web1:9151"}', values: '1x40'}
      - {series: 'twinring_agent_proxies_dead{instance="web2:9151"}', values: '0 1 0x38'}
      - {series: 'twinring_agent_pool_agents_silent{pool="cache"}', values: '1x40'}
      - {series: 'twinring_agent_pool_agents_behind{pool="cache"}', values: '0x40'}
    alert_rule_test:
      - {alertname: TwinringProxyDead, eval_time: 30s, exp_alerts: []}
      - alertname: TwinringProxyDead
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, instance: 'web1:9151'}
            exp_annotations:
              summary: >-
                A proxy beside the agent at web1:9151 is dead, and its clients cannot connect.
                On that host: systemctl restart twinring-proxy
      - {alertname: TwinringAgentsBehind, eval_time: 10m, exp_alerts: []}
      - {alertname: TwinringHostSilent, eval_time: 4m, exp_alerts: []}
      - alertname: TwinringHostSilent
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: >-
                Hosts whose agent is silent: 1. The next change of a pool will wait for them.
                Which ones: twinringctl status. If a host is gone for good: twinringctl agent deregister AGENT

  - name: a rack that heals, and one that does not
    interval: 30s
    input_series:
      - {series: 'twinring_pool_lacking_keys{pool="a"}', values: '900x10 0x30'}
      - {series: 'twinring_pool_lacking_keys{pool="b"}', values: '7x40'}
    alert_rule_test:
      - {alertname: TwinringRackLacksKeys, eval_time: 14m, exp_alerts: []}
      - alertname: TwinringRackLacksKeys
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, pool: b}
            exp_annotations:
              summary: >-
                Rack b is still missing writes that other racks have. How many: twinringctl status

  - name: a report that healing settles, one that stays, and a flag
    interval: 30s
    input_series:
      - {series: 'twinring_pool_differing_keys{pool="a"}', values: '1x4 0x16'}
      - {series: 'twinring_pool_differing_keys{pool="b",instance="web1"}', values: '7x20'}
      - {series: 'twinring_pool_differing_keys{pool="b",instance="web2"}', values: '6x20'}
      - {series: 'twinring_pool_flagged_servers{pool="a"}', values: '0x20'}
      - {series: 'twinring_pool_flagged_servers{pool="c"}', values: '2x20'}
    alert_rule_test:
      - {alertname: TwinringRackKeysDiffer, eval_time: 4m, exp_alerts: []}
      - alertname: TwinringRackKeysDiffer
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, pool: b}
            exp_annotations:
              summary: >-
                Rack b: 7 keys differ, and healing cannot repair them. To resolve that:
                twinringctl copies repair b --reported. Without agents, the proxy's log has the command.
      - alertname: TwinringRackNeedsRepair
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, pool: c}
            exp_annotations:
              summary: >-
                Rack c: 2 servers could not store more hints for it. When all its nodes run:
                twinringctl copies repair c --reported. Without agents, the proxy's log has the command.

  - name: a Redis Cluster that lacks slots for a moment, and one that stays without them
    interval: 15s
    input_series:
      - {series: 'twinring_cluster_slots_without_owner{pool="a"}', values: '16384x2 0x10'}
      - {series: 'twinring_cluster_down{pool="a"}', values: '1x2 0x10'}
      - {series: 'twinring_cluster_slots_without_owner{pool="b",instance="web1"}', values: '100x12'}
      - {series: 'twinring_cluster_slots_without_owner{pool="b",instance="web2"}', values: '0x12'}
      - {series: 'twinring_cluster_down{pool="b"}', values: '1x12'}
    alert_rule_test:
      - {alertname: TwinringClusterSlotsWithoutOwner, eval_time: 45s, exp_alerts: []}
      - alertname: TwinringClusterSlotsWithoutOwner
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, pool: b}
            exp_annotations:
              summary: >-
                A proxy knows no owner of 100 slots of the Redis Cluster b, so their keys fail. Which ones,
                and why: twinringctl status
      - alertname: TwinringClusterDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, pool: b}
            exp_annotations:
              summary: >-
                The Redis Cluster b is down, and serves no key. Its shards: twinringctl servers b

  - name: servers restart and hits collapse; in pool b only on a host that reads little
    interval: 15s
    input_series:
      - {series: 'twinring_agent_pool_servers_restarted{pool="a"}', values: '0x4 3x8'}
      - {series: 'twinring_pool_hits_collapsed{pool="a",instance="web1"}', values: '0x4 1x8'}
      - {series: 'twinring_pool_reads_total{pool="a",instance="web1"}', values: '0+1000x13'}
      - {series: 'twinring_pool_hits_collapsed{pool="b",instance="web1"}', values: '0x13'}
      - {series: 'twinring_pool_reads_total{pool="b",instance="web1"}', values: '0+1000x13'}
      - {series: 'twinring_pool_hits_collapsed{pool="b",instance="web2"}', values: '1x13'}
      - {series: 'twinring_pool_reads_total{pool="b",instance="web2"}', values: '0+100x13'}
    alert_rule_test:
      - {alertname: TwinringServersRestarted, eval_time: 1m, exp_alerts: []}
      - {alertname: TwinringHitsCollapsed, eval_time: 1m, exp_alerts: []}
      - alertname: TwinringServersRestarted
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, pool: a}
            exp_annotations:
              summary: >-
                Pool a: 3 of its servers restarted in the last 10 minutes. Which ones: twinringctl status a
      - alertname: TwinringHitsCollapsed
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, pool: a}
            exp_annotations:
              summary: >-
                Pool a: its hit rate has collapsed, so the database gets more reads. Since when, and which
                servers restarted: twinringctl status a
