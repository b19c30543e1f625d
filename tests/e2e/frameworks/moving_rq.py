"""RQ for test_moving_jobs.py: the job for its worker, and the producer when run as a program.

That test says what both have to do."""

import os
import sys
import time

from redis import Redis
from rq import Queue


def record(number, data):
    time.sleep(int(os.environ["JOB_MS"]) / 1000)
    with open(os.environ["LEDGER"], "a") as ledger:
        ledger.write(f"{number} {data}\n")


def produce():
    redis = Redis.from_url(os.environ["REDIS_URL"])
    queues = [Queue(name, connection=redis) for name in os.environ["QUEUES"].split(",")]
    for line in sys.stdin:
        number, data = line.split()
        queues[int(number) % len(queues)].enqueue("moving_rq.record", number, data)
        print(number, flush=True)


if __name__ == "__main__":
    produce()
