"""Celery, for ../sentinel_load.py: the worker's task, and the producer when run as a program."""

import os
import socket
import time

from celery import Celery
from kombu.exceptions import OperationalError
from redis import RedisError

app = Celery("jobs", broker=";".join(f"sentinel://127.0.0.1:{port}"
                                     for port in os.environ["SENTINEL_PORTS"].split()))
app.conf.broker_transport_options = {
    "master_name": "mymaster", "sentinel_kwargs": {"socket_timeout": 0.5, "retry": None},
    "socket_timeout": 5, "socket_connect_timeout": 5,
    # The worker's pop has no timeout, so only TCP notices a dead host.
    "socket_keepalive": True,
    "socket_keepalive_options": {socket.TCP_KEEPIDLE: 2, socket.TCP_KEEPINTVL: 1,
                                 socket.TCP_USER_TIMEOUT: 5000}}


@app.task(name="record")
def record(number):
    with open(os.environ["LEDGER"], "a") as ledger:
        ledger.write(f"ok {number} {time.time()}\n")


if __name__ == "__main__":
    for number in range(100000):
        try:
            record.delay(number)
            print("ok", number, time.time(), flush=True)
        except (OperationalError, RedisError) as error:
            print("error", number, time.time(), repr(error), flush=True)
        time.sleep(0.01)
