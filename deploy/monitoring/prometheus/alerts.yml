# Alerts for Prometheus. prometheus.yml, in this folder, shows how to load them.
#
# Each summary says what is wrong, and which command helps. Severity: critical means that requests
# fail, or that nothing would help them if a server failed now.
#
# `make docs` builds the manual's page doc/reference/alerts.md from the comments that begin with "#>".
groups:
  - name: twinring-proxy
    rules:
      - alert: TwinringDown
        #> Prometheus cannot reach a proxy or agent. Start it. If the host is gone, [deregister
        #> it](hosts.md#a-host-that-is-gone) and remove it from Prometheus.
        expr: up{job=~"twinring-(proxy|agent)"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.job }} at {{ $labels.instance }} does not answer.
            On that host: systemctl status {{ $labels.job }}

      - alert: TwinringProxyNotReady
        #> A proxy has no pools, usually because it is [waiting for its
        #> agent](troubleshooting.md#the-agent-does-not-find-a-proxy).
        expr: twinring_ready == 0 and twinring_draining == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            The proxy at {{ $labels.instance }} runs, but has no pools to serve.
            On that host: journalctl -u twinring-proxy -u twinring-agent

      - alert: TwinringConfigRefused
        #> A proxy rejected its new configuration and keeps the old one. A restart would fail.
        #> `twinring-proxy -t -c FILE` prints the error.
        expr: twinring_config_last_reload_successful == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            The proxy at {{ $labels.instance }} refused its new configuration and keeps the old one.
            To see the error and its line: twinring-proxy -t -c /etc/twinring/proxy.yml

      # Both programs try again, so the gauges go back to 0 when the disk has free space.
      - alert: TwinringCannotSave
        #> A proxy or agent cannot write its files. Without them, it cannot restart while ZooKeeper
        #> is down. Free disk space; the program retries automatically.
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
        #> A certificate expires within 14 days, or has expired: [renew
        #> it](tls.md#renew-a-certificate). The label `file` names it. For short-lived certificates,
        #> lower the rule's threshold.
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
        #> A proxy had no memory or disk left to queue deletes for an unreachable server, which may
        #> now hold stale values. With [a gutter](failures.md#the-gutter) and an agent, that server
        #> is flushed automatically. Otherwise flush it yourself.
        expr: increase(twinring_pool_lost_deletes_total[5m]) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: the proxy at {{ $labels.instance }} has lost deletes, so servers may
            have stale values. Its memory for pending deletes, or its disk, is full.
            On that host: journalctl -u twinring-proxy

      # Older proxies count only the errors that they make themselves, as kind="forward".
      - alert: TwinringRequestsFail
        #> More than 1 % of a pool's requests fail, excluding client errors. [Look up the
        #> error](troubleshooting.md#clients-get-errors).
        expr: |
          sum by (pool) (rate(twinring_pool_failed_requests_total[5m])
                         or ignoring (kind) rate(twinring_client_errors_total{kind="forward"}[5m]))
            / sum by (pool) (rate(twinring_pool_client_requests_total[5m])) > 0.01
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: {{ $value | humanizePercentage }} of all requests fail.
            To see which servers cause it: twinringctl status {{ $labels.pool }}

      # Refusals have names in capitals.
      - alert: TwinringServerRefuses
        #> A server answers with [an error such as `-READONLY` or
        #> `-OOM`](troubleshooting.md#status-says-degraded).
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
        #> Most proxies cannot reach a server, and nothing stands in for it: it has no replicas or
        #> gutter, and is not ejected. Check the network, then start or [replace the
        #> server](recovery.md).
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
        #> Other servers are [standing in for an unreachable one](failures.md#the-gutter). If some
        #> hosts still reach it, clients can read stale values, so check the network. Otherwise
        #> start or [replace the server](recovery.md). Do not stop a proxy while `status` says
        #> "deletes wait": the proxy must still delete that server's stale values.
        expr: count by (pool, server) (twinring_server_away > 0)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: the keys of server {{ $labels.server }} are at the gutter.
            Proxies that cannot use it: {{ $value }}. Pending deletes:
            {{ range printf "sum(twinring_server_waiting_deletes{pool=%q, server=%q}) or vector(0)"
            $labels.pool $labels.server | query }}{{ .Value | printf "%.0f" }}{{ end }}.
            Which hosts: twinringctl status {{ $labels.pool }}

      # Each proxy compares a server with the others of its pool.
      - alert: TwinringServerSlow
        #> A server is [much slower than the others](status.md#slow-servers). If only some hosts are
        #> affected, check their network. Otherwise run `twinringctl slow POOL`.
        expr: max by (pool, server) (twinring_server_slow) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: server {{ $labels.server }} is much slower than the others.
            By how much, and for which hosts: twinringctl status {{ $labels.pool }}

      # Each proxy compares its hits with those of the minutes before. Busy proxies count more.
      - alert: TwinringHitsCollapsed
        #> A pool's [hit rate has collapsed](status.md#restarts-and-hits), so watch your database.
        #> Look for a restart, ejection or flush, or an application release that uses new keys.
        expr: |
          sum by (pool) (twinring_pool_hits_collapsed * rate(twinring_pool_reads_total[5m]))
            / sum by (pool) (rate(twinring_pool_reads_total[5m])) > 0.5
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: its hit rate has collapsed, so the database gets more reads.
            Since when, and which servers restarted: twinringctl status {{ $labels.pool }}

  # The metrics of pools come from the coordinator alone: one of the agents, elected. The alerts leave
  # its name out, so that an alert keeps firing when another agent is elected.
  - name: twinring-agent
    rules:
      - alert: TwinringNoCoordinator
        #> No agent is elected, so ejections, promotions and ring changes have stopped. Check
        #> ZooKeeper. At least one agent needs `coordinator: true`.
        expr: sum(twinring_agent_coordinator) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: >-
            No agent is the coordinator: failing servers are not ejected, and changes of pools wait.
            Does ZooKeeper answer? echo srvr | nc ZOOKEEPER 2181

      - alert: TwinringNoNanny
        #> No agent [probes the servers](failures.md#nannies-eject-a-server), so failing servers are
        #> not ejected. Check whether all agents have `nanny: false`.
        expr: sum(twinring_agent_nanny) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            No agent is a nanny: failing servers are not ejected. Why: twinringctl status

      - alert: TwinringAgentDisconnected
        #> An agent cannot reach ZooKeeper. Do not restart its proxies: if their [saved
        #> configuration is too old](failures.md#an-agent-or-zookeeper-fails), they will not serve
        #> until ZooKeeper is back.
        expr: twinring_agent_store_connected == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            The agent at {{ $labels.instance }} has no connection to ZooKeeper. Its proxies keep using
            the last pools that they had. On that host: journalctl -u twinring-agent

      - alert: TwinringProxyDead
        #> [A proxy has died](troubleshooting.md#a-proxy-is-dead), but its agent still runs. Restart
        #> the proxy.
        expr: twinring_agent_proxies_dead > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            A proxy beside the agent at {{ $labels.instance }} is dead, and its clients cannot connect.
            On that host: systemctl restart twinring-proxy

      - alert: TwinringHostSilent
        #> A registered agent has no ZooKeeper session, so the next change will wait. Start the
        #> agent, or [deregister it](hosts.md#a-host-that-is-gone).
        expr: max(twinring_agent_pool_agents_silent) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Hosts whose agent is silent: {{ $value }}. The next change of a pool will wait for them.
            Which ones: twinringctl status. If a host is gone for good: twinringctl agent deregister AGENT

      # The value is how many more servers may be ejected.
      - alert: TwinringPoolDegraded
        #> A server is ejected. In a storage pool, requests for its keys fail. Start or [replace the
        #> server](recovery.md). The alert's value shows how many more servers may be ejected.
        expr: min by (pool) (twinring_agent_pool_ejections_left and twinring_agent_pool_degraded == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: a server is out of the ring; {{ $value }} more may be ejected.
            Start it again, and it returns by itself. Which one: twinringctl status {{ $labels.pool }}

      - alert: TwinringServersRestarted
        #> Servers have restarted in the last 10 minutes, and lost their unsaved keys. If that was
        #> unplanned, look for a crash or the OOM killer.
        expr: max by (pool) (twinring_agent_pool_servers_restarted) > 0
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: {{ $value }} of its servers restarted in the last 10 minutes.
            Which ones: twinringctl status {{ $labels.pool }}

      - alert: TwinringPoolCapReached
        #> A failing server is not ejected, because `ejection.cap_percent` is reached. Look for a
        #> common cause of the failures. In a cache whose healthy servers can carry the load, run
        #> `twinringctl server eject POOL NAME`.
        expr: max by (pool) (twinring_agent_pool_cap_reached) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: more servers fail than may be ejected, and requests for the keys of
            the others fail. Start them again. Which ones: twinringctl status {{ $labels.pool }}

      - alert: TwinringPoolBroken
        #> A pool's state in ZooKeeper is invalid, so failing servers are not ejected. Run
        #> [`twinringctl recover`](recovery.md#the-tree-is-lost).
        expr: max by (pool) (twinring_agent_pool_broken) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: its state in the tree cannot be used. Proxies keep the last good
            one, but failing servers are not ejected. Why: twinringctl status {{ $labels.pool }}

      - alert: TwinringSpecRejected
        #> A new spec was rejected, and the previous one stays active. Fix it, or run `twinringctl
        #> pool rollback POOL`.
        expr: max by (pool) (twinring_agent_pool_spec_rejected) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: its new spec is refused, and the last good one stays in force.
            To see the error and its line: twinringctl status {{ $labels.pool }}

      - alert: TwinringTransitionStalled
        #> A ring change has [made no progress](troubleshooting.md#a-transition-makes-no-progress)
        #> for ten minutes.
        expr: max by (pool) (twinring_agent_pool_transition_stalled_seconds) > 600
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: the change of its servers has made no progress for
            {{ $value | humanizeDuration }}. What it waits for: twinringctl status {{ $labels.pool }}.
            What ends the wait: twinringctl transition status {{ $labels.pool }}

      - alert: TwinringAgentsBehind
        #> Some agents have not applied a pool's latest change. The next change [waits for
        #> them](troubleshooting.md#status-says-waiting).
        expr: max(twinring_agent_pool_agents_behind) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Agents that have not applied the latest change of a pool: {{ $value }}. The next change
            waits for them. Which ones: twinringctl status. If a host is gone for good:
            twinringctl agent deregister AGENT

  - name: twinring-replicas
    rules:
      - alert: TwinringNoPrimary
        #> Most proxies [find no primary](recovery.md#a-redis-with-replicas-has-died) for a server.
        #> If `status` says OK, a primary exists but the proxies cannot reach it. Read their log.
        expr: avg by (pool, server) (twinring_server_no_primary) > 0.5
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: server {{ $labels.server }} has no primary, and writes of its keys fail.
            Why: twinringctl status {{ $labels.pool }}

      - alert: TwinringPromotionNeedsOperator
        #> A primary has failed, and is not replaced automatically. Read [the recovery
        #> steps](recovery.md#no-replica-can-be-promoted) before you use `--lose-writes`.
        expr: max by (pool, server) (twinring_agent_server_needs_operator) == 1
        labels: {severity: critical}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: no replica of {{ $labels.server }} is promoted until you act.
            The reason and the command: twinringctl status {{ $labels.pool }}

      # The proxies' view counts too, since no coordinator reports on the pools of Sentinel.
      - alert: TwinringServerUnprotected
        #> No replica of a server could take over. If `twinringctl servers` says `syncing`, wait.
        #> Otherwise [restore a replica](recovery.md#restore-a-replica).
        expr: |
          max by (pool, server) (twinring_agent_server_protected) == 0
            or (max by (pool, server) (twinring_server_replicas_in_step) == 0
                and count by (pool, server) (count by (pool, server, address) (twinring_server_copy)) > 1)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: no replica of {{ $labels.server }} could take over from its primary.
            Start or fix a replica. Which one: twinringctl servers {{ $labels.pool }}

      - alert: TwinringReplicaAway
        #> A replica is down or out of sync. [Bring it back, or remove
        #> it](recovery.md#restore-a-replica). If it keeps resyncing, raise
        #> `client-output-buffer-limit replica` and `repl-backlog-size` on all instances.
        expr: |
          max by (pool, server, address) (twinring_server_copy{role=~"away|syncing"})
            unless on (pool, server, address) twinring_server_copy{role=~"primary|replica"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: the instance {{ $labels.address }} of {{ $labels.server }} is down, or not in sync.
            Why: twinringctl servers {{ $labels.pool }}

      # A single promotion causes such errors for seconds, and does not make this fire.
      - alert: TwinringWritesUnconfirmed
        #> Clients keep getting [`-UNCONFIRMED`](replicas.md#errors). Check the replication lag in
        #> `twinringctl servers POOL`. Search the proxy's log for a refused `WAIT` or `PUBLISH`.
        expr: sum by (pool, server) (rate(twinring_server_unconfirmed_total[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Pool {{ $labels.pool }}: clients of {{ $labels.server }} keep getting UNCONFIRMED, so they do not know
            whether their writes will survive. Look for a slow replica: twinringctl servers {{ $labels.pool }}

      - alert: TwinringRackLacksKeys
        #> A Redis rack has missed writes, and is not yet repaired. Start every node that is down,
        #> and check [what healing needs](healing.md#what-healing-needs). For memcached racks, watch
        #> [the metrics](racks.md#missed-writes) instead.
        expr: |
          max by (pool) (twinring_pool_lacking_keys) > 0
            or max by (pool) (twinring_pool_uncompared_servers) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            Rack {{ $labels.pool }} is still missing writes that other racks have. How many: twinringctl status

      # Healing may still repair a key that it has reported because clients kept writing it.
      - alert: TwinringRackKeysDiffer
        #> Some keys differ between Redis racks, and cannot be repaired automatically. [Resolve
        #> them](compare-and-repair.md#repair-reported-keys).
        expr: max by (pool) (twinring_pool_differing_keys) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Rack {{ $labels.pool }}: {{ $value }} keys differ, and healing cannot repair them. To resolve that:
            twinringctl copies repair {{ $labels.pool }} --reported. Without agents, the proxy's log has the command.

      - alert: TwinringRackNeedsRepair
        #> A Redis rack has missed more writes than the other racks can record for it. Start every
        #> node that is down, and [repair the rack](compare-and-repair.md#repair-reported-keys).
        expr: max by (pool) (twinring_pool_flagged_servers) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Rack {{ $labels.pool }}: {{ $value }} servers could not store more hints for it. When all its nodes run:
            twinringctl copies repair {{ $labels.pool }} --reported. Without agents, the proxy's log has the command.

      - alert: TwinringClusterSlotsWithoutOwner
        #> Some slots of a Redis Cluster have no known owner. Run `redis-cli --cluster fix`. If all
        #> 16,384 slots are affected, check whether any seed node answers.
        expr: max by (pool) (twinring_cluster_slots_without_owner) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            A proxy knows no owner of {{ $value }} slots of the Redis Cluster {{ $labels.pool }}, so their
            keys fail. Which ones, and why: twinringctl status

      - alert: TwinringClusterDown
        #> A Redis Cluster reports `cluster_state:fail`. Start the nodes that `twinringctl servers
        #> POOL` shows as missing.
        expr: max by (pool) (twinring_cluster_down) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            The Redis Cluster {{ $labels.pool }} is down, and serves no key. Its shards: twinringctl servers
            {{ $labels.pool }}
