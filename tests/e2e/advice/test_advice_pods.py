"""In a pod, advice has commands that work in Kubernetes."""

import re
import time

import pytest

from harness import env
from harness.checkers.advice import POOL, Site, enters
from harness.pools.headless import page_of

slow = pytest.mark.slow
OF_HOSTS = re.compile("systemctl|journalctl|--leave|: rm ")


@pytest.fixture(autouse=True)
def in_a_pod(monkeypatch):
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "10.96.0.1")
    monkeypatch.setenv("POD_NAME", "this-pod")


def install_logs(site, pod, container, process):
    for manifest in ("helm/twinring/templates/proxy.yaml", "kubernetes/daemonset.yaml"):
        assert f"- name: {container}\n" in (env.ROOT / "deploy" / manifest).read_text()
    site.install("kubectl", f'[ "$*" = "logs {pod} -c {container}" ] && cat {process.log_path}')


def two_pods(world):
    site = Site(world, world.redis(2)).fill()
    agent, proxy = site.add_host("web2", coordinator=False)
    site.wait_text("2 proxies on 2 hosts, all up to date")
    site.install("kubectl", '[ "$*" = "delete pod web2" ]')
    return site, agent, proxy


@enters("SEE_PROXY_POD_LOG")
def test_a_failed_handshake(world):
    plain = world.fake(lambda conn: conn.send(b"no TLS here\r\n" * 20) or conn.line())
    site = Site(world, [plain], "memcached", tls={"insecure": True})
    site.write()
    install_logs(site, "web1", "proxy", site.proxy)
    assert "TLS" in site.follow("SEE_PROXY_POD_LOG")
    assert not OF_HOSTS.search(site.status())
    site.wait_text("kubectl logs this-pod -c proxy", read=lambda: str(page_of(site.proxy)))


@slow
def test_the_log_of_decisions_names_the_pod_that_fails(world):
    plain = world.fake(lambda conn: conn.send(b"no TLS here\r\n" * 20) or conn.line())
    site = Site(world, [plain], "memcached", tls={"insecure": True})
    site.write()
    site.wait_text("kubectl logs web1 -c proxy", read=site.log)


@slow
@enters("SEE_AGENT_POD_LOG")
def test_a_proxy_that_has_lost_its_agent(world):
    *servers, new = world.redis(3)
    site = Site(world, servers, lease_ms=1500, moving={"keys_per_s": 1}).fill()
    site.ctl("expand", POOL, new.text, "new")
    site.wait_text("keys moved")
    site.agent.kill()
    site.write()
    install_logs(site, "this-pod", "agent", site.agent)
    assert site.follow("SEE_AGENT_POD_LOG",
                       lambda: site.ctl("status", f"--socket={site.proxy.control_path}"))


@pytest.mark.parametrize("end", ["kill", pytest.param("stop", marks=slow)])
@enters("REPLACE_POD")
def test_a_dead_proxy(world, end):
    site, _, proxy = two_pods(world)
    getattr(proxy, end)()
    said = site.wait_text("is dead since")
    assert not OF_HOSTS.search(said)
    site.follow("REPLACE_POD", said)
    proxy.launch()
    site.check()


@slow
@enters("REPLACE_POD")
def test_a_pod_that_holds_up_a_change(world):
    site, _, proxy = two_pods(world)
    proxy.pause()
    site.ctl("expand", POOL, world.redis(1)[0].text, "new")
    said = site.wait_text("if it lives", read=site.transition_status)
    assert not OF_HOSTS.search(said)
    site.follow("REPLACE_POD", said)
    proxy.kill()
    proxy.launch()
    site.check()


@slow
@pytest.mark.parametrize("kind", ["replica", "server", "ejected server"])
@enters("TAINT_NODE")
def test_a_node_that_is_gone(world, kind):
    other, gone = world.redis(2)
    quick = {"interval_ms": 500, "timeout_ms": 500, "fall": 3, "rise": 1}
    site = Site(world, [[other, gone]] if kind == "replica" else [other, gone],
                nanny=kind == "ejected server", health=quick).fill()
    site.install("kubectl", '[ "$*" = "taint node n1 '
                            'node.kubernetes.io/out-of-service=nodeshutdown:NoExecute" ]')
    began = time.time()
    gone.pause()
    if kind == "server":
        gone.kill()
        site.write()
    said = site.wait_text(f"warning: {gone.text} has not answered for a long time")
    assert time.time() - began > 29
    assert "kubectl" not in site.shell("KUBERNETES_SERVICE_HOST= twinringctl status").stdout
    site.follow("TAINT_NODE", said, NODE="n1")
    if kind == "replica":
        gone.resume()
        assert "kubectl" not in site.wait_well()
