"""A server of the store that has replicas: two or three Redis on different machines."""

import json

import redis
from settings import BOXES, REPLICA_PORTS, REPLICA_PRIORITIES, STORE


class ReplicaBox:
    """It stands where a Box would, by the address of its first copy. The test looks into the copy
    that is the primary."""

    def __init__(self, make_box, number, folder, log):
        ports = REPLICA_PORTS[:1 + number % 2]
        priorities = (REPLICA_PRIORITIES * BOXES)[number:]
        self.copies = [make_box(STORE, number, folder, log, priority=priorities[0])]
        self.copies += [make_box(STORE, (number + 1 + i) % BOXES, f"{folder}-{port}",
                                 f"{log}-{port}", port, priority=priorities[1 + i])
                        for i, port in enumerate(ports)]
        self.address = self.copies[0].address
        self.addresses = [copy.address for copy in self.copies]

    def server(self, name):
        """As a spec has it."""
        first = self.copies[0]
        return {"name": name, "host": first.ip, "port": first.port, "weight": 1,
                "replicas": self.addresses[1:]}

    def primary(self):
        """The master whose label has the highest term."""
        return max(self.copies, key=rank)

    def redis(self):
        return self.primary().redis()


def rank(copy):
    server = redis.Redis(*copy.addr, socket_timeout=3)
    try:
        label = json.loads(server.get("twinring:label") or "{}")
        info = server.info()
        # A replica that was removed is a master too, and may have the same term.
        names_itself = label.get("process") == info["run_id"]
        return info["role"] == "master", label.get("term", 0), names_itself
    except redis.RedisError:
        return False, -1, False
