"""Job queues, caches and sessions of web frameworks, with their own workers, over three Redis servers."""

import os
import subprocess

import pytest

from harness import env
from harness.env import scaled
from harness.process import Process
from harness.proxy import pool

HERE = env.ROOT / "tests/e2e/frameworks"
PYTHON = "/usr/bin/python3"  # which has Debian's modules

pytestmark = [pytest.mark.slow, pytest.mark.skipif(env.UNDER_TEST != "twinring", reason="only ours")]


@pytest.mark.parametrize("worker, client", [
    ([PYTHON, "-m", "celery", "-A", "celery_tasks", "worker", "--pool=threads", "-c", "4"],
     [PYTHON, "celery_client.py"]),
    (["rq", "worker", "--with-scheduler"], [PYTHON, "rq_client.py"]),
    (["sidekiq", "-r", HERE / "sidekiq_worker.rb", "-c", "5"], ["ruby", "sidekiq_client.rb"]),
    (None, [PYTHON, "django_client.py"]),
    (None, ["php", "laravel.php"]),
    (None, ["ruby", "rails_cache.rb"]),
    (None, ["php", "symfony_cache.php"]),
], ids=["celery", "rq", "sidekiq", "django-redis", "laravel", "rails", "symfony"])
def test_everyday_use(world, worker, client):
    servers = world.redis(4)
    proxy = world.proxy({"p": pool("redis", servers[:3], transactions="per_server", allow_flush=True,
                                   hash_tag="{}", databases={1: "cache"}),
                         "cache": pool("redis", servers[3:], transactions="per_server", allow_flush=True)})
    url = "redis://{}:{}/0".format(*proxy.addr())
    environ = {"REDIS_URL": url, "RQ_REDIS_URL": url, "PYTHONPATH": str(HERE), "PYTHONDONTWRITEBYTECODE": "1"}
    if worker:
        world.add(Process(world.dir, "worker", worker, environ)).start()
    check(client, environ)


def check(client, environ):
    """The client's program has to end well within its time."""
    done = subprocess.run(client, cwd=HERE, env={**os.environ, **environ}, capture_output=True, text=True,
                          timeout=scaled(120), check=False)
    assert done.stdout.endswith("ok\n"), done.stdout[-1000:] + done.stderr[-3000:]


@pytest.mark.parametrize("name", ["bull", "bullmq", "socket_io", "express_session"])
def test_everyday_use_of_node(world, node_clients, name):
    proxy = world.proxy({"p": pool("redis", world.redis(3), hash_tag="{}")})
    url = "redis://{}:{}".format(*proxy.addr())
    check(["node", f"../node/{name}.js"], {**node_clients, "REDIS_URL": url})
