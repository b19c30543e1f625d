"""All clients of single features: they start, stop and are judged together."""

import itertools
import random

from caching_clients import caching_clients
from explanation import JOURNAL_S
from feature_client import Failed
from feature_closers import Closer
from feature_keys import (BinaryKeys, FlushedCache, FlushedDatabase, KeptDatabase, LargeKeys,
                          Transactions)
from feature_queues import Mover, OtherPopper, Popper, Pusher, Scripts, Streams
from feature_shared import SharedKeys
from settings import SINGLE_DATABASES, STORE

KINDS = [Scripts, Mover, Streams, Transactions, BinaryKeys, LargeKeys, KeptDatabase,
         FlushedDatabase, FlushedCache, SharedKeys]


class Features:
    def __init__(self, run):
        def chance(kind):
            """Not from the run's own generator, which decides what a seed does to the system."""
            return random.Random(f"{run.arguments.seed} {kind.__name__}")
        self.journal = run.journal
        if run.arguments.caching:
            self.clients = caching_clients(run)
            return
        poppers = [kind(run, chance(kind)) for kind in (Popper, OtherPopper)]
        self.clients = [*poppers, Pusher(run, chance(Pusher), poppers),
                        *(kind(run, chance(kind)) for kind in KINDS
                          if kind is not FlushedCache or not run.arguments.evicting)]
        if run.arguments.single:
            self._spread_over_databases(poppers)
        if run.arguments.replicas:  # in database 0, which has the label
            self.clients += [Closer(run, random.Random(f"{run.arguments.seed} Closer {host}"), host)
                             for host in range(len(run.system.hosts))]

    def _spread_over_databases(self, poppers):
        databases = itertools.cycle(SINGLE_DATABASES)
        for client in self.clients:
            if client.pool == STORE and not client.database:
                shares_queues = client in poppers or isinstance(client, Pusher)
                client.database = SINGLE_DATABASES[0] if shares_queues else next(databases)
                for sharer in getattr(client, "sharers", []):
                    sharer.database = client.database

    def start(self):
        for client in self.clients:
            client.prepare()
        for client in self.clients:
            client.start()

    def stop(self):
        """Returns how many steps they took."""
        for client in self.clients:
            client.stopping.set()
        for client in self.clients:
            client.join()
        return sum(client.counts["steps"] for client in self.clients)

    def judge(self):
        """Print the first violation of each client. Returns the times of all violations."""
        times = []
        for client in self.clients:
            during_run = len(client.violations)
            try:
                client.finish()
            except Failed as e:
                client.wrong("at rest", f"requests fail: {e}")
            if not client.counts["steps"]:
                client.wrong("client", "not one of its steps succeeded")
            client.note(f"totals: {dict(client.counts)}")
            if client.violations:
                self._explain(client, during_run)
            times += [self.journal.seconds(at) for at, _ in client.violations]
        return times

    def _explain(self, client, with_journal):
        at, first = client.violations[0]
        print(f"--- {client.pool}: {first.rule} {first.key:.80}: {first.text}")
        print(f"  at {self.journal.seconds(at):.2f}; its requests are in clients-{client.name}")
        for line in self.journal.between(at - JOURNAL_S, at + 1) if with_journal else []:
            print(f"    {line}")
        print(f"{client.pool}: {len(client.violations)} x {first.rule}")
