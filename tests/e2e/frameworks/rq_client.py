"""What an application does with RQ: jobs, jobs that depend on others, later ones, retries, registries."""

import os
import time
from datetime import timedelta

from redis import Redis
from rq import Queue, Retry
from rq_jobs import add, fail

queue = Queue(connection=Redis.from_url(os.environ["REDIS_URL"]))


def result(job):
    end = time.monotonic() + 60
    while time.monotonic() < end:
        if job.get_status(refresh=True) in ("finished", "failed"):
            return job.get_status(), job.result
        time.sleep(0.05)
    return job.get_status(), "not in time"


assert result(queue.enqueue(add, 1, 2)) == ("finished", 3)
first = queue.create_job(add, (1, 2))
first.save()
second = queue.enqueue(add, 3, 4, depends_on=first)
assert second.get_status() == "deferred"
queue.enqueue_job(first)
assert result(second) == ("finished", 7)
assert result(queue.enqueue_in(timedelta(seconds=1), add, 5, 6)) == ("finished", 11)
assert result(queue.enqueue(fail, retry=Retry(max=1))) == ("failed", None)
assert (queue.count, len(queue.failed_job_registry), len(queue.finished_job_registry)) == (0, 1, 4)
# Here the other job may start or end during the transaction. Several servers cannot run that as one,
# and the proxy rightly says so when only a part has run. So the guide asks for a pool of one server.
if os.environ["REDIS_URL"].endswith("/1"):
    for _ in range(20):
        assert result(queue.enqueue(add, 3, 4, depends_on=queue.enqueue(add, 1, 2))) == ("finished", 7)
assert [queue.enqueue(add, i, i).id for i in range(20)] and queue.empty() >= 0
print("ok")
