"""Clients hardly notice a promotion: their requests wait for the next primary, and no job of a
queue is lost or comes twice."""

import statistics
import threading
import time

import pytest

from harness.clients.wire import bulk, command, decode
from harness.env import LONG, patience, scaled, wait_for
from harness.pools.promotions import OK, Fleet, info

CLIENTS = 8
JOBS = [b"\xff\0%d" % i for i in range(20)]
# A busy primary has not failed.
CALM = {"interval_ms": int(scaled(2000)), "timeout_ms": int(scaled(2000))}

each_pop = pytest.mark.parametrize("pop", ["BLPOP", "LPOP"])


class Queues:
    """Producers push numbered jobs onto lists, and each list has one worker."""

    def __init__(self, proxy, pop):
        self.proxy, self.pop = proxy, pop
        self.pushed, self.taken, self.errors = [], [], []
        self.producers_end, self.workers_end = threading.Event(), threading.Event()
        self.producers = [self.start(self.produce, n) for n in range(CLIENTS)]
        self.workers = [self.start(self.work, n) for n in range(CLIENTS)]

    def start(self, client, number):
        def run():
            try:
                with self.proxy.raw(timeout=scaled(60)) as c:
                    client(c, number)
            except (OSError, EOFError) as e:
                self.errors.append(repr(e).encode())
        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread

    def produce(self, c, number):
        for i in range(1_000_000):
            if self.producers_end.wait(0.002):
                return
            job = b"%d.%d" % (number, i)
            reply = c.resp("RPUSH", f"jobs{i % CLIENTS}", job)
            if reply.startswith(b":"):
                self.pushed.append(job)
            else:
                self.errors.append(reply)

    def work(self, c, number):
        timeout = ["0.1"] if self.pop == "BLPOP" else []
        while not self.workers_end.is_set():
            reply = c.resp(self.pop, f"jobs{number}", *timeout)
            if reply.startswith(b"-"):
                self.errors.append(reply)
            elif reply in (b"$-1\r\n", b"*-1\r\n"):
                time.sleep(0.002)
            else:
                self.taken.append(decode(reply)[1] if timeout else decode(reply))

    def wait_jobs(self, count=100):
        goal = len(self.taken) + count
        wait_for(lambda: len(self.taken) >= goal, patience(30), "more jobs")

    def stop(self):
        self.producers_end.set()
        self.workers_end.set()

    def check(self):
        self.wait_jobs()
        self.producers_end.set()
        for thread in self.producers:
            thread.join()

        def all_are_taken():
            assert set(self.pushed) - set(self.taken) == set(), "jobs are lost"
            return True
        wait_for(all_are_taken, patience(20), "the last jobs")
        self.workers_end.set()
        for thread in self.workers:
            thread.join()
        assert len(self.taken) == len(set(self.taken)), "jobs came twice"
        assert self.proxy.stats()["p"]["pops_lost"] == 0


def client_of(world, fleet):
    c = world.add(fleet.proxy.raw(timeout=scaled(60)))
    wait_for(lambda: c.resp("SET", "up", 1) == OK, patience(20), "a confirmed write")
    return c


@pytest.mark.long
@each_pop
def test_planned_promotions_lose_no_job_and_give_no_error(world, plane, pop):
    fleet = Fleet(world, plane, health=CALM, timeout_ms=0).start()
    client_of(world, fleet)
    queues = world.add(Queues(fleet.proxy, pop))
    for _ in range(50 if LONG else 2):
        queues.wait_jobs()
        assert fleet.promote()["outcome"] == "done"
        fleet.wait_whole()
    queues.check()
    assert queues.errors == []
    assert fleet.proxy.stats()["p"]["s0"]["primary_waits"] > 0


@pytest.mark.slow
@each_pop
@pytest.mark.parametrize("options", [{"timeout_ms": 0},
                                     {"timeout_ms": int(scaled(500)), "write_copies_min": 2}],
                         ids=["waiting", "impatient"])
def test_a_stalled_replica_loses_no_job(world, plane, pop, options):
    fleet = Fleet(world, plane, health={}, **options).start()
    client_of(world, fleet)
    queues = world.add(Queues(fleet.proxy, pop))
    queues.wait_jobs()
    [replica] = fleet.replicas()
    replica.pause()
    time.sleep(5)
    replica.resume()
    queues.check()
    assert {e.split()[0] for e in queues.errors} <= {b"-TRYAGAIN", b"-UNCONFIRMED"}


@pytest.mark.slow
@pytest.mark.alone
def test_the_pause_after_a_kill_is_short_at_default_settings(world, plane):
    fleet = Fleet(world, plane, health={}, timeout_ms=None).start().write()
    pauses = []
    for _ in range(9 if LONG else 3):
        old, killed = fleet.primary(), time.monotonic()
        old.kill()
        fleet.wait_promoted(old)
        fleet.wait_writes()
        pauses.append(fleet.writers["s0"].longest_pause(killed))
        old.restart()
        fleet.wait_whole()
    fleet.check()
    print(f"median pause {statistics.median(pauses):.2f} s of", *(f"{p:.2f}" for p in pauses))
    assert statistics.median(pauses) <= scaled(1)
    assert not fleet.writers["s0"].not_run


@pytest.mark.short_timeouts
def test_requests_wait_in_their_order_for_the_next_primary(world, plane):
    fleet = Fleet(world, plane, timeout_ms=int(scaled(20000))).start()
    c, watcher = client_of(world, fleet), client_of(world, fleet)
    fleet.agents[0].pause()
    fleet.primary().kill()
    wait_for(lambda: fleet.proxy.stats()["p"]["s0"]["no_primary"], patience(10), "the loss")
    requests = [("SET", "n", 1), ("GET", "n"), ("MULTI",), ("INCR", "n"), ("EXEC",),
                ("EVAL", "return redis.call('INCR', KEYS[1])", 1, "n"), ("MGET", "n", "up")]
    c.send(b"".join(command(*words) for words in requests))
    watcher.send(command("WATCH", "n"))
    assert c.silent(0.1)
    fleet.agents[0].resume()
    assert [c.resp_raw() for _ in requests] == [
        OK, bulk(b"1"), OK, b"+QUEUED\r\n", b"*1\r\n:2\r\n", b":3\r\n",
        b"*2\r\n" + bulk(b"3") + bulk(b"1")]
    # No server watches the key, so the transaction must not run.
    assert watcher.resp_raw() == OK
    assert watcher.resp_all([("MULTI",), ("INCR", "n"), ("EXEC",)])[-1] == b"*-1\r\n"


@pytest.mark.parametrize("resp", [2, pytest.param(3, marks=pytest.mark.slow)])
def test_every_kind_of_pop_is_delivered_or_put_back(world, plane, resp):
    fleet = Fleet(world, plane, health=CALM, timeout_ms=int(scaled(500)), write_copies_min=2)
    c = client_of(world, fleet.start(proxy_options={"threads": 1}))
    pops = [("LPOP", "l0"), ("RPOP", "l1", 2), ("LMPOP", 2, "none", "l2", "RIGHT", "COUNT", 2),
            ("LMOVE", "l3", "to", "LEFT", "RIGHT"), ("RPOPLPUSH", "l4", "to"), ("SPOP", "s", 2),
            ("ZPOPMIN", "z0"), ("ZPOPMAX", "z1", 2), ("ZMPOP", 1, "z2", "MIN", "COUNT", 2),
            ("BLMOVE", "l5", "to", "RIGHT", "LEFT", 0), ("BZPOPMIN", "z3", 0)]
    lists, zsets = [f"l{i}" for i in range(6)], [f"z{i}" for i in range(4)]
    c.resp_all([*(("RPUSH", key, "a", "b", "c") for key in lists), ("SADD", "s", 1, 2, 3),
                *(("ZADD", key, "1.5", "a", 2, "b", "inf", "c") for key in zsets)])

    def contents():
        return c.resp_all([*(("LRANGE", key, 0, -1) for key in [*lists, "to"]), ("SMEMBERS", "s"),
                           *(("ZRANGE", key, 0, -1, "WITHSCORES") for key in zsets)])
    before, [replica] = contents(), fleet.replicas()
    poppers = [world.add(fleet.proxy.raw()) for _ in pops]
    for popper in poppers:
        assert not popper.resp("HELLO", resp).startswith(b"-")
        assert popper.resp("EXISTS", "s") == b":1\r\n"
    replica.pause()
    fleet.proxy.pause()  # all pops leave in one turn; later ones would wait for the first WAIT
    for popper, words in zip(poppers, pops):
        popper.send(command(*words))
    fleet.proxy.resume()
    for popper, words in zip(poppers, pops):
        assert popper.resp_raw().startswith(b"-UNCONFIRMED "), words
    replica.resume()
    wait_for(lambda: fleet.proxy.stats()["p"]["put_back"] == len(pops), patience(20), "put-backs")
    assert contents() == before
    stats = fleet.proxy.stats()["p"]
    assert stats["pops_lost"] == 0 and stats["s0"]["confirmed_later"] > 0


@pytest.mark.short_timeouts
def test_a_blocking_move_whose_reply_comes_late_is_undone(world, plane):
    fleet = Fleet(world, plane, health=CALM, timeout_ms=int(scaled(500)), write_copies_min=2)
    c, primary = client_of(world, fleet.start()), fleet.primary()
    moves = [("BLMOVE", "a", "to", "LEFT", "RIGHT", 0), ("BRPOPLPUSH", "b", "to", 0)]
    c.resp_all([("RPUSH", key, 1, 2) for key in ("a", "b", "to")])
    movers = [client_of(world, fleet) for _ in moves]
    fleet.agents[0].pause()
    primary.pause()
    for mover, words in zip(movers, moves):
        mover.send(command(*words))
    assert all(mover.resp_raw().startswith(b"-UNCONFIRMED ") for mover in movers)
    primary.resume()
    wait_for(lambda: fleet.proxy.stats()["p"]["put_back"] == 2, 20, "the put-backs")
    assert [decode(primary.call("LRANGE", key, 0, -1)) for key in ("a", "b", "to")] == [
        [b"1", b"2"]] * 3


def strand_pops(world, plane):
    """Half of a list is popped while no replica confirms."""
    fleet = Fleet(world, plane, health=CALM, timeout_ms=int(scaled(500)), write_copies_min=2)
    fleet.start(proxy_options={"shutdown_timeout_ms": 200})
    c, [replica] = client_of(world, fleet), fleet.replicas()
    assert c.resp("RPUSH", "q", *JOBS) == b":20\r\n"
    replica.pause()
    replies = c.resp_all([("LPOP", "q")] * 10)
    assert all(r.startswith(b"-UNCONFIRMED ") for r in replies), replies
    return fleet, replica


def wait_jobs(world, fleet, counter):
    wait_for(lambda: fleet.proxy.stats()["p"][counter] == 10, patience(30), counter)
    assert decode(client_of(world, fleet).resp("LRANGE", "q", 0, -1)) == JOBS


def test_elements_outlast_their_proxy(world, plane):
    fleet, replica = strand_pops(world, plane)
    fleet.proxy.stop()
    [path] = fleet.agents[0].run_dir.glob("*.elements/*.json")
    # As in an upgrade, the file comes when the next process serves already.
    aside = path.rename(world.dir / "aside")
    path.with_name("other.json").write_text('{"format": 4, "pops": [{"pool": "p"}, 1]}')
    path.with_name("cut.json").write_bytes(aside.read_bytes()[:-9])
    fleet.proxy.launch()
    wait_for(lambda: "2 pops are lost" in fleet.proxy.log(), patience(20), "the bad entries")
    aside.rename(path)
    wait_for(lambda: [p.name for p in path.parent.iterdir()] == ["cut.json.damaged"], patience(20),
             "the proxy to take the file")
    fleet.proxy.stop()  # still without proof
    fleet.proxy.launch()
    replica.resume()
    wait_jobs(world, fleet, "put_back")


@pytest.mark.slow
def test_elements_go_back_when_the_silent_replica_is_removed(world, plane):
    fleet, _ = strand_pops(world, plane)
    fleet.copies["s0"] = [fleet.primary()]
    fleet.write_spec(write_copies_min=None)
    wait_jobs(world, fleet, "put_back")


@pytest.mark.slow
def test_kept_elements_do_not_go_to_a_primary_that_may_lack_their_pop(world, plane):
    fleet, replica = strand_pops(world, plane)
    primary = fleet.primary()
    fleet.proxy.stop()
    primary.kill()
    replica.resume()
    fleet.wait_promoted(primary)
    left = replica.call("LRANGE", "q", 0, -1)
    primary.restart()
    fleet.proxy.launch()
    wait_for(lambda: fleet.proxy.stats()["p"]["pops_lost"] == 10, patience(30), "the verdict")
    assert replica.call("LRANGE", "q", 0, -1) == left


def test_a_member_that_is_put_back_keeps_its_newer_score(world, plane):
    fleet = Fleet(world, plane, write_copies_min=2, timeout_ms=500).start()
    [replica] = fleet.replicas()
    with fleet.proxy.raw() as c:
        wait_for(lambda: c.resp("ZADD", "due", 1, "a", 2, "b", 3, "c")[:1] == b":", 20, "ZADD")
        replica.pause()
        assert c.resp("ZPOPMIN", "due", 2).startswith(b"-UNCONFIRMED")
        primary = fleet.primary()
        with primary.raw() as other:  # it need not wait for the replica
            assert other.resp_all([("CONFIG", "SET", "min-replicas-to-write", 0),
                                   ("ZADD", "due", 9, "a")]) == [OK, b":1\r\n"]
        replica.resume()
        wait_for(lambda: primary.call("ZCARD", "due") == b":3\r\n", 30, "the other member")
        assert primary.call("ZSCORE", "due", "a") == bulk(b"9")


@pytest.mark.slow
def test_elements_wait_for_room_in_a_full_server(world, plane):
    fleet, replica = strand_pops(world, plane)
    primary = fleet.primary()
    primary.call("CONFIG", "SET", "maxmemory", 1)
    replica.resume()

    def refusals():
        return int(info(primary, "commandstats").get("cmdstat_lpush", "rejected_calls=0")
                   .split("rejected_calls=")[1].split(",")[0])
    wait_for(lambda: refusals() > 10 * 650, 120, "more than a minute of refusals", every=1)
    primary.call("CONFIG", "SET", "maxmemory", 0)
    wait_for(lambda: sorted(decode(primary.call("LRANGE", "q", 0, -1))) == sorted(JOBS), 30, "all")


def test_a_long_timeout_does_not_lengthen_the_pause_when_the_replica_dies(world, plane):
    fleet = Fleet(world, plane, timeout_ms=3_600_000).start().write()
    fleet.replicas()[0].kill()
    fleet.wait_writes()
    fleet.check()


def test_scripts_with_flags_wait_for_the_next_primary(world, plane):
    """They are refused while the primary has no replica, and run once when it has one again."""
    fleet = Fleet(world, plane, health=CALM, write_copies_min=2, timeout_ms=600_000).start()
    script, [replica] = "#!lua\nreturn redis.call('INCR', KEYS[1])", fleet.replicas()
    c, primary = client_of(world, fleet), fleet.primary()
    digest = decode(c.resp("SCRIPT", "LOAD", script))
    c.resp("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', "
           "function(keys) return redis.call('INCR', keys[1]) end)")
    replica.kill()
    wait_for(lambda: info(primary)["connected_slaves"] == "0", 20, "the primary to notice")
    c.send(command("EVAL", script, 1, "n") + command("EVALSHA", digest, 1, "n")
           + command("FCALL", "f", 1, "n"))
    wait_for(lambda: "cmdstat_fcall" in info(primary, "commandstats"), 20, "the refusals")
    replica.restart()
    assert [c.resp_raw() for _ in range(3)] == [b":1\r\n", b":2\r\n", b":3\r\n"]


@pytest.mark.slow
def test_the_late_part_of_a_transaction_goes_to_the_new_primary(world, plane):
    fleet = Fleet(world, plane, servers=2, health=CALM | {"fall": 100}, timeout_ms=0,
                  transactions="per_server").start()
    c = client_of(world, fleet)
    wait_for(lambda: set(c.resp_all([("SET", f"k{i}", 1) for i in range(60)])) == {OK},
             patience(20), "a key on each server")
    data, queue = (decode(fleet.primary(name).call("KEYS", "k*"))[0] for name in ("s0", "s1"))
    assert c.resp("DEL", queue) == b":1\r\n"
    slow, old = fleet.primary("s0"), fleet.primary("s1")
    assert slow.call("CLIENT", "PAUSE", 600000, "WRITE") == OK
    c.send(b"".join(command(*words) for words in (["MULTI"], ["INCR", data],
                                                  ["RPUSH", queue, "job"], ["EXEC"])))
    assert [c.resp_raw() for _ in range(3)] == [OK, b"+QUEUED\r\n", b"+QUEUED\r\n"]
    assert fleet.promote(name="s1")["outcome"] == "done"
    assert fleet.primary("s1") is not old
    assert fleet.primary("s1").call("EXISTS", queue) == b":0\r\n"
    assert slow.call("CLIENT", "UNPAUSE") == OK
    assert decode(c.resp_raw()) == [2, 1]
    assert decode(fleet.primary("s1").call("LRANGE", queue, 0, -1)) == [b"job"]
