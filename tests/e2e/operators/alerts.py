"""Metrics, alerts and dashboards with a real Prometheus. `make check-alerts` runs this file; its name keeps
it out of `make check`, as it needs the package prometheus."""

import hashlib
import json
import re
import subprocess
import urllib.parse
import urllib.request

import pytest
import yaml
from harness import env
from harness.clients.tls import Certificates, tls_redis
from harness.env import program, wait_for
from harness.pools.incidents import REFUSALS, Hosts, RefusingRedis, Writer
from harness.pools.replicated_store import Store
from harness.processes.agent import spec
from harness.processes.servers import Server

DEPLOY = env.ROOT / "deploy/monitoring"
RULES = DEPLOY / "prometheus/alerts.yml"


class Prometheus(Server):
    """With our configuration, but quick: it looks five times a second, and alerts fire after a second."""

    def __init__(self, workdir, targets):
        super().__init__(workdir, "prometheus", [])
        config = yaml.safe_load((DEPLOY / "prometheus/prometheus.yml").read_text())
        config["global"] = {"scrape_interval": "200ms", "evaluation_interval": "200ms"}
        for job in config["scrape_configs"]:
            job["static_configs"] = [{"targets": [targets[job["job_name"]]]}]
        (self.workdir / "prometheus.yml").write_text(yaml.safe_dump(config))
        (self.workdir / "alerts.yml").write_text(re.sub(r"\bfor: \w+", "for: 1s", RULES.read_text()))

    def arguments(self):
        return [program("prometheus"), f"--config.file={self.workdir}/prometheus.yml",
                f"--storage.tsdb.path={self.workdir}/prometheus.data", f"--web.listen-address={self.text}"]

    def get(self, path, **query):
        url = f"http://{self.text}{path}?{urllib.parse.urlencode(query)}"
        with urllib.request.urlopen(url, timeout=5) as r:
            return r.read()

    def answers(self):
        return self.get("/-/ready")

    def api(self, what, **query):
        return json.loads(self.get(f"/api/v1/{what}", **query))["data"]

    def firing(self):
        """{name of an alert: its summary}"""
        return {a["labels"]["alertname"]: a["annotations"]["summary"]
                for a in self.api("alerts")["alerts"] if a["state"] == "firing"}


def promtool(*arguments, text=None):
    """What it prints; it must be content."""
    done = subprocess.run([program("promtool"), *map(str, arguments)], input=text, text=True, timeout=30,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode == 0, done.stdout
    return done.stdout


def queries(**variables):
    """(panel, query) of every dashboard, with its variables replaced."""
    for path in sorted((DEPLOY / "grafana").glob("*.json")):
        for panel in json.loads(path.read_text())["panels"]:
            for target in panel["targets"]:
                expr = target["expr"]
                for name, value in variables.items():
                    expr = expr.replace(f"${name}", value)
                yield f"{path.stem}: {panel['title']}", expr


def test_rules():
    assert "SUCCESS" in promtool("check", "rules", RULES)
    assert "SUCCESS" in promtool("test", "rules", RULES.with_name("alerts.test.yml"))
    promtool("check", "config", RULES.with_name("prometheus.yml"))


@pytest.fixture
def system(world, plane):
    """Three servers, an agent, a proxy with a client, and Prometheus, which sees both."""
    servers = world.memcached(3)
    users = {"shop": "#" + hashlib.sha256(b"secret").hexdigest()}
    plane.set_spec(spec("memcached", servers, sasl_users=users))
    agent = plane.agent(nanny=True)
    proxy = plane.proxy(agent)
    plane.wait_status("ok")
    targets = {"twinring-proxy": proxy.ready["metrics"], "twinring-agent": agent.ready["metrics"]}
    return servers, agent, proxy, world.add(Prometheus(world.dir, targets)).launch()


def is_about_replicas(panel):
    return "Instances:" in panel or "Replication lag" in panel


@pytest.mark.short_timeouts
def test_a_dead_server_raises_an_alert(world, system):
    servers, agent, proxy, prometheus = system
    for page in (agent.http("/metrics"), proxy.http("/metrics")[1]):
        # The first release had this name, whose unit Prometheus frowns on.
        lines = [line for line in page.splitlines(True) if "_proxies_lag_ms" not in line]
        assert promtool("check", "metrics", text="".join(lines)) == ""
    client = world.add(proxy.raw())
    assert client.mc(b"set x 0 0 11\r\nshop secret\r\n") == b"STORED\r\n"

    def has_data(panel, expr):
        client.mc_get(b"k")
        found = prometheus.api("query", query=expr)["result"]
        assert found and found[0]["value"][1] != "NaN", f"{panel}: {expr}"
        return True
    client.mc_set(b"k", b"v")
    for panel, expr in queries(pool="p", instance=proxy.ready["metrics"], __rate_interval="5s"):
        # "> 0": errors only, and there are none. This pool has no copies.
        if not expr.endswith("> 0") and not is_about_replicas(panel):
            wait_for(lambda: has_data(panel, expr), 10, f"{panel} to show something", every=0.1)
    groups = wait_for(lambda: [g for g in prometheus.api("rules")["groups"]], 5, "the rules")
    assert {r["health"] for g in groups for r in g["rules"]} == {"ok"}
    assert prometheus.firing() == {}
    servers[0].kill()
    alerts = wait_for(lambda: "TwinringPoolDegraded" in prometheus.firing() and prometheus.firing(), 15,
                      "the alert")
    assert alerts["TwinringPoolDegraded"].startswith("Pool p: a server is out of the ring; 0 more may be ejected.")


def test_a_server_that_loses_its_copies_raises_alerts(world, plane):
    store = Store(world, plane, [2], 1)
    primary, replica = store.shards[0].copies
    targets = {"twinring-proxy": store.proxy.ready["metrics"],
               "twinring-agent": store.agent.ready["metrics"]}
    prometheus = world.add(Prometheus(world.dir, targets)).launch()
    page = store.agent.http("/metrics").splitlines(True)
    assert promtool("check", "metrics", text="".join(x for x in page if "_lag_ms" not in x)) == ""
    for panel, expr in queries(pool="p"):
        if is_about_replicas(panel):
            wait_for(lambda expr=expr: len(prometheus.api("query", query=expr)["result"]) == 2, 20,
                     panel, every=0.1)
    wait_for(lambda: prometheus.firing() == {}, 15, "no alert")
    replica.kill()
    wait_for(lambda: {"TwinringServerUnprotected", "TwinringReplicaAway"} <= set(prometheus.firing()),
             20, "the alerts about the replica")
    primary.kill()
    wait_for(lambda: {"TwinringNoPrimary", "TwinringPromotionNeedsOperator"} <= set(prometheus.firing()),
             20, "the alerts about the primary")


def test_a_certificate_raises_an_alert_until_it_is_renewed(world, plane):
    ours = Certificates(world.dir / "ours", days="900")
    _, addresses = tls_redis(world, ours.make("server"), ours)
    certificate, key = ours.make("client", days="13")
    plane.set_spec({**spec("redis", []), "servers": addresses,
                    "tls": {"ca": ours.ca, "certificate": certificate, "key": key}})
    agent = plane.agent()
    targets = {"twinring-proxy": plane.proxy(agent).ready["metrics"],
               "twinring-agent": agent.ready["metrics"]}
    prometheus = world.add(Prometheus(world.dir, targets)).launch()

    def alerted():
        return {(a["labels"]["instance"], a["labels"]["file"])
                for a in prometheus.api("alerts")["alerts"] if a["state"] == "firing"
                and a["labels"]["alertname"] == "TwinringCertificateExpires"}
    wait_for(lambda: alerted() == {(t, certificate) for t in targets.values()}, 20, "the alerts")
    ours.make("client", days="90")
    wait_for(lambda: not alerted(), 20, "their end")


def watch(world, hosts):
    """Prometheus, which scrapes the first host."""
    return world.add(Prometheus(world.dir, {"twinring-proxy": hosts.proxies[0].ready["metrics"],
                                            "twinring-agent": hosts.agents[0].ready["metrics"]})).launch()


def test_each_refusal_raises_an_alert(world, plane):
    refusing = RefusingRedis(world)
    hosts = Hosts(world, plane, {"p": ("redis", [refusing], {"mode": "storage"})}, 1)
    prometheus = watch(world, hosts)
    Writer(world, hosts.proxies[0], ["p"])
    for error in REFUSALS:
        refusing.begin(error)
        wait_for(lambda: f"server s0 refuses requests with {error}." in str(prometheus.firing())
                 and "TwinringRequestsFail" in prometheus.firing(), 30, f"the alert about {error}", every=0.3)
        refusing.end()
        wait_for(lambda: "TwinringServerRefuses" not in prometheus.firing(), 30, "its end", every=0.3)


def test_a_dead_proxy_and_a_silent_host_raise_alerts_and_a_dead_new_address_none(world, plane):
    old, new = world.redis(2)
    options = {"mode": "storage", "transition": "two_ring", "preconnect": True}
    hosts = Hosts(world, plane, {"p": ("redis", [old], options)}, nanny=None)
    prometheus = watch(world, hosts)

    def active():
        """Also those whose time is not up yet."""
        return {a["labels"]["alertname"] for a in prometheus.api("alerts")["alerts"]}
    hosts.agents[1].stop()
    wait_for(lambda: "TwinringHostSilent" in prometheus.firing(), 30, "the alert", every=0.3)
    assert active() == {"TwinringHostSilent"}
    hosts.agents[1].launch()
    new.kill()
    hosts.ctl("replace", "p", "s0", new.text, expect=0)
    down_for_long = "count_over_time((twinring_server_up == 0)[10s:1s]) >= 4"
    wait_for(lambda: prometheus.api("query", query=down_for_long)["result"], 30, "the new address", every=0.3)
    assert active() == set()
    hosts.proxies[0].kill()
    wait_for(lambda: "TwinringProxyDead" in prometheus.firing(), 30, "the alert", every=0.3)
