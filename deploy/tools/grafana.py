#!/usr/bin/python3
"""grafana.py - writes the dashboards in deploy/monitoring/grafana/. With --check: says which ones are old.

Each dashboard is a list of lines, each line a list of panels, which share its width. What is wrong comes
first: figures that are green, and 0 or "yes", while all is well.
"""

import json
import sys
from pathlib import Path

FOLDER = Path(__file__).resolve().parents[1] / "monitoring/grafana"
SOURCE = {"type": "prometheus", "uid": "${source}"}
WIDTH = 24  # of Grafana's grid


def targets(queries):
    """queries: {legend: expression}"""
    return [{"refId": chr(ord("A") + i), "datasource": SOURCE, "expr": expr, "legendFormat": legend}
            for i, (legend, expr) in enumerate(queries.items())]


def panel(kind, title, helps, queries, height, defaults, options):
    return {"type": kind, "title": title, "description": helps, "datasource": SOURCE, "height": height,
            "targets": targets(queries), "fieldConfig": {"defaults": defaults, "overrides": []},
            "options": options}


def figure(title, helps, expr, red_from=1, unit="none"):
    """One number: red from `red_from` on; None: never."""
    steps = [{"color": "green", "value": None}]
    if red_from is not None:
        steps.append({"color": "red", "value": red_from})
    return panel("stat", title, helps, {"": expr}, 3,
                 {"unit": unit, "thresholds": {"mode": "absolute", "steps": steps}, "noValue": "-",
                  "color": {"mode": "thresholds"}},
                 {"colorMode": "background", "graphMode": "none", "textMode": "value",
                  "reduceOptions": {"calcs": ["lastNotNull"], "fields": "", "values": False}})


def good(title, helps, expr):
    """A gauge that is 1 while all is well: "yes" on green, or "no" on red."""
    made = figure(title, helps, expr)
    defaults = made["fieldConfig"]["defaults"]
    defaults["thresholds"]["steps"] = [{"color": "red", "value": None}, {"color": "green", "value": 1}]
    defaults["mappings"] = [{"type": "value", "options": {"0": {"text": "no"}, "1": {"text": "yes"}}}]
    return made


def chart(title, helps, unit, **queries):
    """Lines over time. The legends: `queries`, or one query `each` with its labels in `legend`."""
    if "each" in queries:
        queries = {queries["legend"]: queries["each"]}
    limits = {"min": 0, "max": 1} if unit == "percentunit" else {"min": 0}
    return panel("timeseries", title, helps, queries, 8,
                 {"unit": unit, **limits, "custom": {"fillOpacity": 5, "showPoints": "never"},
                  "color": {"mode": "palette-classic"}},
                 {"legend": {"displayMode": "list", "placement": "bottom", "showLegend": True},
                  "tooltip": {"mode": "multi", "sort": "desc"}})


def rate(metric, by, **labels):
    """The sum per second, of the series with these labels."""
    which = ",".join(f'{k}="{v}"' for k, v in labels.items())
    return f"sum by ({by}) (rate({metric}{{{which}}}[$__rate_interval]))"


def quantile(q, metric, by, **labels):
    return f"histogram_quantile({q}, {rate(metric + '_bucket', ', '.join(filter(None, ['le', by])), **labels)})"


def hit_rate(by, **labels):
    hits, misses = (rate(f"twinring_pool_{m}_total", by, **labels) for m in ("hits", "misses"))
    return f"{hits} / ({hits} + {misses})"


def count(condition):
    """How many series meet it; 0 when none does."""
    return f"count({condition}) or vector(0)"


def unusable(which=""):
    """Servers of the ring in force that most proxies have marked down."""
    return (f"avg by (pool, server) (twinring_server_up{{{which}}}) < 0.5 "
            "unless on (pool, server) twinring_server_joining")


def failing(which=""):
    """The figure of servers at which requests fail."""
    return figure("Servers that fail requests", "They refuse requests, or give no reply: twinringctl status",
                  count(f"max by (pool, server) (twinring_server_fault{{{which}}})"))


def traffic(by, **labels):
    """Rates, latency and hit rate: the middle of each dashboard."""
    legend = "{{" + by + "}}"
    return [[
        chart("Requests", "Requests of clients, per second.", "reqps", legend=legend,
              each=rate("twinring_pool_client_requests_total", by, **labels)),
        chart("Failed requests", "Per second. Refusals such as -READONLY and -OOM count; a client's own "
              "mistakes do not.", "reqps",
              legend=legend, each=rate("twinring_pool_failed_requests_total", by, **labels)),
    ], [
        chart("Latency, slowest 1 %", "From reading a request until its reply is ready: the 99th percentile.", "s",
              legend=legend, each=quantile(0.99, "twinring_request_duration_seconds", by, **labels)),
        chart("Hit rate", "Of the keys that were read, the share that was found.", "percentunit",
              legend=legend, each=hit_rate(by, **labels)),
    ]]


def replica_figures(which=""):
    """`which`: labels of the series that count, such as 'pool="$pool"'."""
    away = ",".join(filter(None, [which, 'role=~"away|syncing"']))
    return [
        figure("Servers without a primary", "Writes of their keys fail: twinringctl status",
               count(f"avg by (pool, server) (twinring_server_no_primary{{{which}}}) > 0.5")),
        figure("Servers not protected", "No replica could take over: twinringctl servers",
               count(f"twinring_agent_server_protected{{{which}}} == 0")),
        figure("Promotions that wait for you", "twinringctl status gives the reason and the command.",
               count(f"twinring_agent_server_needs_operator{{{which}}} == 1")),
        figure("Replicas not in sync", "Down or syncing, as some proxy sees them.",
               count(f"max by (pool, server, address) (twinring_server_copy{{{away}}})")),
    ]


FLEET = [[
    figure("Programs that are down", "Proxies and agents that do not answer Prometheus.",
           count('up{job=~"twinring-(proxy|agent)"} == 0')),
    figure("Proxies without pools", "They run, but have nothing to serve.", count("twinring_ready == 0")),
    figure("Servers not usable", "Most proxies have them marked down. Their keys fail, or are at the gutter.",
           count(unusable())),
    figure("Pools with a server out", "Agents have ejected a server; others have its keys.",
           count("twinring_agent_pool_degraded == 1")),
    figure("Pools at their cap", "More servers fail than may be ejected, and requests for their keys fail.",
           count("twinring_agent_pool_cap_reached == 1")),
    figure("Broken pools", "Their state in the tree cannot be used: twinringctl status POOL",
           count("twinring_agent_pool_broken == 1")),
], [
    failing(),
    figure("Dead proxies", "Their agent runs, and their clients cannot connect: twinringctl status",
           "sum(twinring_agent_proxies_dead) or vector(0)"),
    figure("Specs refused", "The last good spec stays in force: twinringctl status POOL",
           count("twinring_agent_pool_spec_rejected == 1")),
    figure("Stalled transitions", "No progress for ten minutes: twinringctl status POOL",
           count("twinring_agent_pool_transition_stalled_seconds > 600")),
    figure("Agents behind", "They have not applied the latest change of a pool: twinringctl status",
           "max(twinring_agent_pool_agents_behind) or vector(0)"),
    figure("Agents without ZooKeeper", "Their proxies keep using the last pools that they had.",
           count("twinring_agent_store_connected == 0")),
], replica_figures(), *traffic("pool"), [
    chart("Servers out of the ring", "Ejected by the agents.", "none", legend="{{pool}}",
          each="max by (pool) (twinring_agent_pool_ejected)"),
    chart("Servers that may still be ejected", "At 0 the next server that fails stays in the ring, and "
          "requests for its keys fail.", "none", legend="{{pool}}",
          each="max by (pool) (twinring_agent_pool_ejections_left)"),
    chart("Keys moved", "While servers are added or removed: the share of the moving keys that is at its new "
          "server. 100 % when no keys move.", "percentunit", legend="{{pool}}",
          each="max by (pool) (twinring_agent_pool_transition_progress_ratio)"),
    chart("Servers at the gutter", "Some host serves their keys from other servers: twinringctl status",
          "none", legend="{{pool}}", each="max by (pool) (twinring_agent_pool_gutter_servers)"),
], [
    chart("Clients", "Open connections of clients.", "none", legend="{{instance}}",
          each="sum by (instance) (twinring_client_connections)"),
    chart("CPU of the proxies", "1 is one core.", "none", legend="{{instance}}",
          each='rate(process_cpu_seconds_total{job="twinring-proxy"}[$__rate_interval])'),
    chart("Proxies behind their agent", "For how long the slowest proxy of a host has not run the newest "
          "topology.", "s", legend="{{instance}}", each="twinring_agent_proxies_lag_seconds"),
]]

P = {"pool": "$pool"}
POOL = [[
    figure("Servers out", "Ejected by the agents: twinringctl status $pool",
           'max(twinring_agent_pool_ejected{pool="$pool"}) or vector(0)'),
    figure("Servers not usable", "Most proxies have them marked down. Their keys fail, or are at the gutter.",
           count(unusable('pool="$pool"'))),
    figure("Requests that fail", "Client errors do not count.",
           f'sum({rate("twinring_pool_failed_requests_total", "pool", **P)}) / '
           f'sum({rate("twinring_pool_client_requests_total", "pool", **P)})', 0.01, "percentunit"),
    figure("Spec refused", "1: the last good one stays in force. Why: twinringctl status $pool",
           'max(twinring_agent_pool_spec_rejected{pool="$pool"}) or vector(0)'),
    figure("Keys moved", "100 % when no keys move.",
           'max(twinring_agent_pool_transition_progress_ratio{pool="$pool"})', None, "percentunit"),
    figure("No progress for", "How long a change of servers has been stalled.",
           'max(twinring_agent_pool_transition_stalled_seconds{pool="$pool"})', 600, "s"),
], [failing('pool="$pool"'), *replica_figures('pool="$pool"')], *traffic("pool", **P), [
    chart("Latency", "From reading a request until its reply is ready.", "s",
          **{name: quantile(q, "twinring_request_duration_seconds", "", **P)
             for name, q in (("half", 0.5), ("slowest 1 %", 0.99), ("slowest 0.1 %", 0.999))}),
    chart("Slow requests", "Per second. Which ones, on the proxy's host: twinringctl top $pool", "reqps",
          legend="{{instance}}", each=rate("twinring_pool_slow_requests_total", "instance", **P)),
    chart("Commands", "Requests per second.", "reqps", legend="{{command}}",
          each=rate("twinring_requests_total", "command", **P)),
], [
    chart("Requests of each server", "Per second. A server with far more than its share has a hot key: "
          "twinringctl top $pool", "reqps",
          legend="{{server}}", each=rate("twinring_server_requests_total", "server", **P)),
    chart("Failed requests of each server", "Per second: it refused them, or gave no reply.", "reqps",
          legend="{{server}}", each=rate("twinring_server_failed_requests_total", "server", **P)),
    chart("Latency of each server, slowest 1 %", "From queueing a request for the server until its reply is read.", "s",
          legend="{{server}}", each=quantile(0.99, "twinring_server_latency_seconds", "server", **P)),
], [
    chart("Errors of each server", "Per second. marked_down: refused at once, without asking the server.", "reqps",
          legend="{{server}} {{kind}}", each=rate("twinring_server_errors_total", "server, kind", **P) + " > 0"),
    chart("Proxies that can use each server", "1: all of them.", "percentunit", legend="{{server}}",
          each='avg by (server) (twinring_server_up{pool="$pool"})'),
    chart("Requests that wait for each server", "Sent and not yet answered.", "none", legend="{{server}}",
          each='sum by (server) (twinring_server_out_queue{pool="$pool"})'),
], [
    chart("Users: requests", "Per second, with redis_users or sasl_users.", "reqps",
          legend="{{user}}", each=rate("twinring_user_requests_total", "user", **P)),
    chart("Users: errors and delays", "Per second. A delay is a wait for the user's rate.", "reqps",
          **{f"{{{{user}}}} {what}": rate(f"twinring_user_{what}_total", "user", **P)
             for what in ("errors", "delays")}),
    chart("Users: traffic", "Requests and replies.", "Bps",
          **{f"{{{{user}}}} {way}": rate(f"twinring_user_{what}_bytes_total", "user", **P)
             for way, what in (("in", "request"), ("out", "response"))}),
], [
    chart("Gutter: proxies that use it", "For each server: the proxies that serve its keys from other servers.",
          "none", legend="{{server}}", each='sum by (server) (twinring_server_away{pool="$pool"})'),
    chart("Gutter: pending deletes", "For writes that a server has missed. Proxies send them when it is back.",
          "none", legend="{{server}}", each='sum by (server) (twinring_server_waiting_deletes{pool="$pool"})'),
    chart("Gutter: requests", "Per second: requests that another server took, because theirs was down.",
          "reqps", legend="{{pool}}", each=rate("twinring_pool_gutter_requests_total", "pool", **P)),
], [
    chart("Instances: role and rack", "How many proxies see each instance in this role.", "none",
          legend="{{server}} {{address}} {{rack}} {{role}}",
          each='sum by (server, address, rack, role) (twinring_server_copy{pool="$pool"})'),
    chart("Replication lag", "How far each replica is behind its primary, as the coordinator sees it.",
          "bytes", legend="{{server}} {{address}} {{rack}}",
          each='max by (server, address, rack) (twinring_agent_copy_lag_bytes{pool="$pool"})'),
    chart("Unconfirmed requests", "Per second. Their writes may survive or be lost.", "reqps",
          legend="{{server}}", each=rate("twinring_server_unconfirmed_total", "server", **P)),
], [
    chart("Local cache: reads", "Per second, with the option local_cache. A hit asks no server.", "reqps",
          hits=rate("twinring_pool_local_cache_hits_total", "pool", **P),
          misses=rate("twinring_pool_local_cache_misses_total", "pool", **P)),
    chart("Local cache: saved traffic", "Replies that proxies have given in place of servers.", "Bps",
          saved=rate("twinring_pool_local_cache_saved_bytes_total", "pool", **P)),
    chart("Local cache: memory", "Of each proxy. Its limit is local_cache.memory.", "bytes",
          legend="{{instance}}", each='twinring_pool_local_cache_bytes{pool="$pool"}'),
]]

I = {"instance": "$instance"}
PROXY = [[
    good("Serves", "It has pools, and is not shutting down.", 'min(twinring_ready{instance="$instance"})'),
    good("Configuration accepted", "no: it keeps the old one. Why: twinring-proxy -t -c FILE",
         'min(twinring_config_last_reload_successful{instance="$instance"})'),
    figure("Servers marked down", "This proxy cannot use them.",
           count('twinring_server_up{instance="$instance"} == 0')),
    failing('instance="$instance"'),
    figure("Pools fenced", "1: some are not served, because the topology is out of date. Does the agent run?",
           'max(twinring_topology_fenced{instance="$instance"})'),
    figure("Clients that wait for memory", "They are read again when memory_max allows it.",
           'sum(twinring_worker_memory_waiting{instance="$instance"})'),
], *traffic("pool", **I), [
    chart("Clients", "Open connections.", "none", legend="{{pool}}",
          each='sum by (pool) (twinring_client_connections{instance="$instance"})'),
    chart("Errors sent to clients", "Per second. refused: too many connections; protocol: malformed or not "
          "supported.", "reqps", legend="{{kind}}", each=rate("twinring_client_errors_total", "kind", **I)),
    chart("Errors of servers", "Per second.", "reqps", legend="{{server}} {{kind}}",
          each=rate("twinring_server_errors_total", "server, kind", **I) + " > 0"),
], [
    chart("CPU", "1 is one core.", "none",
          cores='rate(process_cpu_seconds_total{instance="$instance"}[$__rate_interval])'),
    chart("Memory", "Resident memory, and the part that buffers use.", "bytes",
          total='process_resident_memory_bytes{instance="$instance"}',
          buffers='sum(twinring_worker_buffer_bytes{instance="$instance"})'),
    chart("File descriptors", "One for each connection.", "none",
          open='process_open_fds{instance="$instance"}', limit='process_max_fds{instance="$instance"}'),
]]

DASHBOARDS = {  # file: title, what can be chosen (label, metric that has it), lines
    "fleet": ("Twinring: all pools and hosts", None, FLEET),
    "pool": ("Twinring: one pool", ("pool", "twinring_pool_client_requests_total"), POOL),
    "proxy": ("Twinring: one proxy", ("instance", "twinring_up"), PROXY),
}


def place(lines):
    """Panels with their places on the grid."""
    y, panels = 0, []
    for line in lines:
        height, width = line[0]["height"], WIDTH // len(line)
        for i, p in enumerate(line):
            at = {"h": height, "w": width, "x": i * width, "y": y}
            panels.append({"id": len(panels) + 1, **{k: v for k, v in p.items() if k != "height"}, "gridPos": at})
        y += height
    return panels


def variables(choice):
    found = [{"name": "source", "label": "Prometheus", "type": "datasource", "query": "prometheus"}]
    if choice:
        label, metric = choice
        query = f"label_values({metric}, {label})"
        found.append({"name": label, "type": "query", "datasource": SOURCE, "query": query, "definition": query,
                      "refresh": 2, "sort": 1})
    return found


def dashboard(name):
    title, choice, lines = DASHBOARDS[name]
    links = [{"type": "dashboards", "title": "Twinring", "tags": ["twinring"], "asDropdown": False,
              "keepTime": True}]
    return {"uid": f"twinring-{name}", "title": title, "tags": ["twinring"], "schemaVersion": 36, "editable": True,
            "time": {"from": "now-1h", "to": "now"}, "refresh": "10s", "links": links,
            "templating": {"list": variables(choice)}, "panels": place(lines)}


def as_text(made):
    """JSON with one line for each panel."""
    panels = ",\n  ".join(json.dumps(p) for p in made["panels"])
    frame = json.dumps({**made, "panels": "PANELS"}, indent=1)
    return frame.replace('"PANELS"', f"[\n  {panels}\n ]") + "\n"


def main():
    old = 0
    for name in DASHBOARDS:
        path, text = FOLDER / f"{name}.json", as_text(dashboard(name))
        if sys.argv[1:] != ["--check"]:
            path.write_text(text)
        elif not path.exists() or path.read_text() != text:
            print(f"deploy/monitoring/grafana/{name}.json is old: make docs")
            old = 1
    return old


if __name__ == "__main__":
    sys.exit(main())
