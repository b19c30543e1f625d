"""A backup has every acknowledged write and no secret, or it does not look complete."""

import hashlib
import os
import stat
import subprocess

import pytest

from backups import FAILED, OK, REFUSED, Store, contents_of, manifest_of, snapshot_contents
from harness.env import wait_for
from harness.pools.operated import OperatedPool
from harness.processes.ctl import ctl, ctl_json
from harness.processes.sentinels import info


@pytest.mark.parametrize("diskless", ["yes", "no"])
def test_snapshots_come_from_replicas_and_have_all_keys(world, diskless):
    store = Store(world, 2, instances=2, server_options=["--repl-diskless-sync", diskless])
    store.fill()
    folder = store.save()
    shards = manifest_of(folder)["shards"]
    assert [s["instance"] for s in shards] == [replica.text for _, replica in store.shards]
    for shard in shards:
        assert hashlib.sha256((folder / shard["file"]).read_bytes()).hexdigest() == shard["sha256"]
    # Each instance notes by its own clock when a stream's consumer was seen.
    saved = snapshot_contents(world, folder)
    assert saved == contents_of(replica for _, replica in store.shards)
    assert saved.keys() == store.contents().keys()
    assert {stat.S_IMODE(p.stat().st_mode) & 0o77 for p in (folder, *folder.iterdir())} == {0}
    assert ctl_json("restore", "--verify", folder)["keys"] == len(store.contents())
    store.ctl("status", "--check")


def test_the_manifest_has_no_secret_and_names_other_pools(world):
    hashed = hashlib.sha256(b"x").hexdigest()
    store = Store(world, 1, auth={"password": "hunter-2"}, redis_users={"u": f"on #{hashed}"},
                  databases={1: "other"})
    folder = world.dir / "backup"
    said = store.warnings("--secrets", "backup", "p", folder)
    text = (folder / "manifest.json").read_text()
    assert "hunter-2" not in text and hashed not in text and "auth" in manifest_of(folder)["spec"]
    assert "the pool other" in said
    assert manifest_of(folder)["other_pools"] == [{"pool": "other", "database": 1}]


def test_what_cannot_be_saved_is_refused(world):
    cache = OperatedPool(world, "redis", world.redis(1), mode="cache")
    assert "is no storage pool" in cache.try_ctl("backup", "p", world.dir / "a").stderr
    store = Store(world, 1)
    folder = store.save()
    before = {p: p.read_bytes() for p in folder.iterdir()}
    assert "is not empty" in store.fails(REFUSED, "backup", "p", folder)
    assert {p: p.read_bytes() for p in folder.iterdir()} == before


def test_a_missing_shard_leaves_nothing(world):
    store = Store(world, 10)
    store.shards[9][0].kill()
    folder = world.dir / "backup"
    assert "p is not saved: s9 at" in store.fails(FAILED, "backup", "p", folder)
    assert list(folder.iterdir()) == []
    assert "is no complete backup" in ctl("restore", "--verify", folder, expect=FAILED).stderr


@pytest.mark.parametrize("ends", ["done", "aborted"])
def test_a_ring_change_meanwhile_fails_it(world, ends):
    store = Store(world, 2, moving={"keys_per_s": 0 if ends == "done" else 5})
    store.fill()
    waiting, folder = store.shards[0][0], world.dir / "backup"
    waiting.call("CONFIG", "SET", "repl-diskless-sync-delay", 1000)
    backup = store.begin_ctl("backup", "p", folder)
    wait_for(lambda: info(waiting, "replication")["connected_slaves"] == "1", 30, "the SYNC")
    store.begin("expand", "p", world.redis(1)[0].text, "s2", "--lose-keys")
    if ends == "aborted":
        assert "keys are moving" in store.fails(REFUSED, "backup", "p", world.dir / "other")
        store.abort()
        store.ctl("pool", "set", "p", "moving.keys_per_s=0")
    store.wait_at_rest("ok" if ends == "done" else "undone")
    waiting.call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    assert backup.exit_code() == FAILED and "its ring has changed meanwhile" in backup.said()
    assert list(folder.iterdir()) == []


def test_a_full_disk_leaves_nothing(world):
    store = Store(world, 1)
    assert store.ask(("SET", "large", os.urandom(3_000_000))) == [OK]
    folder = world.dir / "small"
    folder.mkdir()
    script = f'mount -t tmpfs -o size=1m none {folder} || exit 77; "$@"; s=$?; ls {folder}; exit $s'
    done = subprocess.run(["unshare", "-rm", "sh", "-c", script, "sh", store.ctl_program,
                           "--source", f"file:{store.tree}", "backup", "p", folder],
                          capture_output=True, text=True, check=False)
    if done.returncode == 77 or done.stderr.startswith("unshare:"):
        pytest.skip("needs a mount namespace")
    assert (done.returncode, done.stdout) == (FAILED, "") and "No space left" in done.stderr


def test_after_a_promotion_it_asks_the_new_replica(world):
    store = Store(world, 1, instances=2)
    store.fill()
    store.ctl("promote", "--wait", "p", "s0")
    store.wait_protected()
    folder = store.save()
    assert manifest_of(folder)["shards"][0]["instance"] == store.shards[0][0].text
    assert snapshot_contents(world, folder) == contents_of(store.shards[0][:1])
