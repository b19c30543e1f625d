# Alerts for Prometheus. prometheus.yml, in this folder, shows how to load them.
#
# Each summary says what is wrong, and which command helps. Severity: critical means that requests
# fail, or that nothing would help them if a server failed now.
groups:
  - name: twinring-proxy
    rules:
      - alert: TwinringDown
        expr: up{job=~"twinring-(proxy|agent)"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.job }} at {{ $labels.instance }} does not answer.
            On that host: systemctl status {{ $labels.job }}

      - alert: TwinringProxyNotReady
        expr: twinring_ready == 0 and twinring_draining == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            The proxy at {{ $labels.instance }} runs, but has no pools to serve.
            On that host: journalctl -u twinring-proxy -u twinring-agent

      - alert: TwinringConfigRefused
        expr: twinring_config_last_reload_successful == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            The proxy at {{ $labels.instance }} refused its new configuration and keeps the old one.
            The mistake, with its line: twinring-proxy -t -c /etc/twinring/proxy.yml

      # Both programs try again, so the gauges go back to 0 when the disk has room.
      - alert: TwinringCannotSave
        expr: |
          twinring_topology_unsaved == 1
            or twinring_agent_cache_failed == 1
            or sum without (pool) (
              increase(twinring_pool_lost_deletes_total[5m]) unless twinring_pool_gutter_requests_total > 0
            ) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            The program at {{ $labels.instance }} cannot write to its disk, which may be full.
            On that host: df -h /run /var/lib; journalctl -u twinring-proxy -u twinring-agent

      # certbot and cert-manager renew a certificate of 90 days when 30 are left.
      - alert: TwinringCertificateExpires
        expr: |
          (twinring_tls_certificate_expiry_timestamp_seconds
            or twinring_agent_tls_certificate_expiry_timestamp_seconds) < time() + 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            The program at {{ $labels.instance }} uses a certificate from {{ $labels.file }} that is valid
            only until {{ $value | humanizeTimestamp }}. Renew it. If the file is new, the log says why
            it is not used: journalctl -u twinring-proxy -u twinring-agent

      - alert: TwinringDeletesLost
        expr: increase(twinring_pool_lost_deletes_total[5m]) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: the proxy at {{ $labels.instance }} has lost deletes, so servers may
            have old values. Its memory for them or its disk is full.
            On that host: journalctl -u twinring-proxy

      # Older proxies count only the errors that they make themselves, as kind="forward".
      - alert: TwinringRequestsFail
        expr: |
          sum by (pool) (rate(twinring_pool_failed_requests_total[5m])
                         or ignoring (kind) rate(twinring_client_errors_total{kind="forward"}[5m]))
            / sum by (pool) (rate(twinring_pool_client_requests_total[5m])) > 0.01
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: {{ $value | humanizePercentage }} of all requests fail.
            Which servers are the reason: twinringctl status {{ $labels.pool }}

      # Refusals have names in capitals.
      - alert: TwinringServerRefuses
        expr: max by (pool, server, error) (twinring_server_fault{error=~"[A-Z]+"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: server {{ $labels.server }} refuses requests with {{ $labels.error }}.
            Since when, and what helps: twinringctl status {{ $labels.pool }}

      # Agents eject a failing server before this alert fires. So it means proxies without agents, a
      # server that only proxies cannot reach, or one more than may be ejected. No key depends on a
      # server that is about to join, nor on a replica, which is called NAME@ADDRESS.
      - alert: TwinringServerDown
        expr: |
          avg by (pool, server) (twinring_server_up{server!~".+@.+:[0-9]+"}) < 0.5
            unless on (pool, server) twinring_server_copy
            unless on (pool, server) twinring_server_joining
            unless on (pool, server) twinring_server_away > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: most proxies cannot use server {{ $labels.server }}, and requests
            for its keys fail. The cause, and what helps:
            twinringctl status {{ $labels.pool }}

      # Agents eject a silent server after gutter_ms, by default before this alert fires. So it means
      # proxies without agents, or hosts that alone cannot reach the server.
      - alert: TwinringKeysAtGutter
        expr: count by (pool, server) (twinring_server_away > 0)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: the keys of server {{ $labels.server }} are at the gutter.
            Proxies that cannot use it: {{ $value }}. Deletes that wait:
            {{ range printf "sum(twinring_server_waiting_deletes{pool=%q, server=%q}) or vector(0)"
            $labels.pool $labels.server | query }}{{ .Value | printf "%.0f" }}{{ end }}.
            Which hosts: twinringctl status {{ $labels.pool }}

      # Each proxy compares a server with the others of its pool.
      - alert: TwinringServerSlow
        expr: max by (pool, server) (twinring_server_slow) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: server {{ $labels.server }} is much slower than the others.
            By how much, and for which hosts: twinringctl status {{ $labels.pool }}

      # Each proxy compares its hits with those of the minutes before. Busy proxies count more.
      - alert: TwinringHitsCollapsed
        expr: |
          sum by (pool) (twinring_pool_hits_collapsed * rate(twinring_pool_reads_total[5m]))
            / sum by (pool) (rate(twinring_pool_reads_total[5m])) > 0.5
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: its hits have collapsed, so the database gets more reads.
            Since when, and which servers restarted: twinringctl status {{ $labels.pool }}

  # The metrics of pools come from the coordinator alone: one of the agents, elected. The alerts leave
  # its name out, so that an alert goes on when another agent is elected.
  - name: twinring-agent
    rules:
      - alert: TwinringNoCoordinator
        expr: sum(twinring_agent_coordinator) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: >-
            No agent is the coordinator: failing servers are not ejected, and changes of pools wait.
            Does ZooKeeper answer? echo srvr | nc ZOOKEEPER 2181

      - alert: TwinringNoNanny
        expr: sum(twinring_agent_nanny) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            No agent is a nanny: failing servers are not ejected. Why: twinringctl status

      - alert: TwinringAgentDisconnected
        expr: twinring_agent_store_connected == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            The agent at {{ $labels.instance }} has no connection to ZooKeeper. Its proxies go on with
            the last pools that they had. On that host: journalctl -u twinring-agent

      - alert: TwinringProxyDead
        expr: twinring_agent_proxies_dead > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            A proxy beside the agent at {{ $labels.instance }} is dead, and its clients get no connection.
            On that host: systemctl restart twinring-proxy

      - alert: TwinringHostSilent
        expr: max(twinring_agent_pool_agents_silent) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Hosts whose agent is silent: {{ $value }}. The next change of a pool will wait for them.
            Which ones: twinringctl status. If a host is gone for good: twinringctl agent deregister AGENT

      # The value is how many more servers may be ejected.
      - alert: TwinringPoolDegraded
        expr: min by (pool) (twinring_agent_pool_ejections_left and twinring_agent_pool_degraded == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: a server is out of the ring; {{ $value }} more may be ejected.
            Start it again, and it returns by itself. Which one: twinringctl status {{ $labels.pool }}

      - alert: TwinringServersRestarted
        expr: max by (pool) (twinring_agent_pool_servers_restarted) > 0
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: {{ $value }} of its servers restarted in the last 10 minutes.
            Which ones: twinringctl status {{ $labels.pool }}

      - alert: TwinringPoolCapReached
        expr: max by (pool) (twinring_agent_pool_cap_reached) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: more servers fail than may be ejected, and requests for the keys of
            the others fail. Start them again. Which ones: twinringctl status {{ $labels.pool }}

      - alert: TwinringPoolBroken
        expr: max by (pool) (twinring_agent_pool_broken) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: its state in the tree cannot be used. Proxies go on with the last good
            one, but failing servers are not ejected. Why: twinringctl status {{ $labels.pool }}

      - alert: TwinringSpecRejected
        expr: max by (pool) (twinring_agent_pool_spec_rejected) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: its new spec is refused, and the last good one stays in force.
            The mistake, with its line: twinringctl status {{ $labels.pool }}

      - alert: TwinringTransitionStalled
        expr: max by (pool) (twinring_agent_pool_transition_stalled_seconds) > 600
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: the change of its servers has made no progress for
            {{ $value | humanizeDuration }}. What it waits for: twinringctl status {{ $labels.pool }}.
            What ends the wait: twinringctl transition status {{ $labels.pool }}

      - alert: TwinringAgentsBehind
        expr: max(twinring_agent_pool_agents_behind) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Agents that have not followed the latest change of a pool: {{ $value }}. The next change
            waits for them. Which ones: twinringctl status. If a host is gone for good:
            twinringctl agent deregister AGENT

  - name: twinring-replicas
    rules:
      - alert: TwinringNoPrimary
        expr: avg by (pool, server) (twinring_server_no_primary) > 0.5
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: server {{ $labels.server }} has no primary, and writes of its keys fail.
            Why: twinringctl status {{ $labels.pool }}

      - alert: TwinringPromotionNeedsOperator
        expr: max by (pool, server) (twinring_agent_server_needs_operator) == 1
        labels: {severity: critical}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: no replica of {{ $labels.server }} is promoted until you act.
            The reason and the command: twinringctl status {{ $labels.pool }}

      # The proxies' view counts too, since no coordinator reports on the pools of Sentinel.
      - alert: TwinringServerUnprotected
        expr: |
          max by (pool, server) (twinring_agent_server_protected) == 0
            or (max by (pool, server) (twinring_server_replicas_in_step) == 0
                and count by (pool, server) (count by (pool, server, address) (twinring_server_copy)) > 1)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: no replica of {{ $labels.server }} could take over from its primary.
            Start or mend a replica. Which one: twinringctl servers {{ $labels.pool }}

      - alert: TwinringReplicaAway
        expr: |
          max by (pool, server, address) (twinring_server_copy{role=~"away|syncing"})
            unless on (pool, server, address) twinring_server_copy{role=~"primary|replica"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: the copy {{ $labels.address }} of {{ $labels.server }} is away, or not in step.
            Why: twinringctl servers {{ $labels.pool }}

      # A single promotion causes such errors for seconds, and does not make this fire.
      - alert: TwinringWritesUnconfirmed
        expr: sum by (pool, server) (rate(twinring_server_unconfirmed_total[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: clients of {{ $labels.server }} keep getting UNCONFIRMED, so they do not know
            whether their writes stay. Look for a slow replica: twinringctl servers {{ $labels.pool }}

      - alert: TwinringRackLacksKeys
        expr: |
          max by (pool) (twinring_pool_lacking_keys) > 0
            or max by (pool) (twinring_pool_uncompared_servers) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            Rack {{ $labels.pool }} still lacks writes that other racks have. How many: twinringctl status

      # Healing may still settle a key that it has reported because clients kept writing it.
      - alert: TwinringRackKeysDiffer
        expr: max by (pool) (twinring_pool_differing_keys) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Rack {{ $labels.pool }}: {{ $value }} keys differ, and healing cannot mend them. To settle that:
            twinringctl copies repair {{ $labels.pool }} --reported. Without agents, the proxy's log has the command.

      - alert: TwinringRackNeedsRepair
        expr: max by (pool) (twinring_pool_flagged_servers) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Rack {{ $labels.pool }}: {{ $value }} servers had no room for more notes on it. When all its nodes run:
            twinringctl copies repair {{ $labels.pool }} --reported. Without agents, the proxy's log has the command.

      - alert: TwinringClusterSlotsWithoutOwner
        expr: max by (pool) (twinring_cluster_slots_without_owner) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            A proxy knows no owner of {{ $value }} slots of the Redis Cluster {{ $labels.pool }}, so their
            keys fail. Which ones, and why: twinringctl status

      - alert: TwinringClusterDown
        expr: max by (pool) (twinring_cluster_down) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            The Redis Cluster {{ $labels.pool }} is down, and serves no key. Its shards: twinringctl servers
            {{ $labels.pool }}
