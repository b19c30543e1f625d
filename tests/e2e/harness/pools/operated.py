"""One pool as an operator has it: an agent, two proxies, and twinringctl for every change.

The tree is a directory of files, so no ZooKeeper is needed."""

import contextlib
import json
import subprocess
from pathlib import Path

from .. import env
from ..env import scaled, wait_for
from ..processes.agent import Agent, FollowingProxy
from ..processes.proxy import servers_of

CTL = env.ROOT / "build" / env.BUILD / "twinringctl"
# A busy machine must not turn into errors or an ejection.
PATIENT = {"hash": "md5", "timeout_ms": 20000, "health": {"timeout_ms": 5000, "interval_ms": 5000}}
PATIENT_MOVING = {"hold_park_ms": 20000, "hold_max_ms": 20000, "latency_max_ms": 0}


class OperatedPool:
    """The pool is called p, and its servers s0, s1 and so on. `options` go into its spec.
    `servers` may also be the entries of the spec.
    `programs`: the folder of the programs that it begins with."""

    def __init__(self, world, protocol, servers, moving=None, programs=None, agent_options=None,
                 **options):
        self.ctl_program = programs / CTL.name if programs else CTL
        self.world, self.tree = world, world.dir / world.name("tree")
        entries = servers if isinstance(servers[0], dict) else servers_of(servers)
        spec = {"protocol": protocol, "servers": entries, **PATIENT, "on_error": "error",
                **options, "moving": {**PATIENT_MOVING, **(moving or {})}}
        path = self.tree.with_suffix(".json")
        path.write_text(json.dumps(spec))
        self.agent = world.add(Agent(world.dir, world.name("agent"), f"file:{self.tree}",
                                     **(agent_options or {})))
        self.ctl("init")
        self.ctl("pool", "add", "p", "--from", path)
        self._launch(self.agent, programs)
        self.proxies = [world.add(FollowingProxy(world.dir, world.name("proxy"), self.agent.run_dir,
                                                 ["p"], threads=1)) for _ in range(2)]
        for proxy in self.proxies:
            self._launch(proxy, programs)
        self.wait_at_rest()

    @staticmethod
    def _launch(process, programs):
        if programs:
            process.argv[0] = programs / Path(process.argv[0]).name
        process.launch()

    def upgrade(self, process):
        """Start the agent or a proxy again, as the program under test."""
        self.run_as(process, CTL.parent)

    def upgrade_all(self):
        for process in (self.agent, *self.proxies):
            self.upgrade(process)
        self.use_new_ctl()

    def use_new_ctl(self):
        self.ctl_program = CTL

    def run_as(self, process, programs):
        """Start the agent or a proxy again, from this folder of programs."""
        process.stop()
        self._launch(process, programs)

    def ctl(self, *words):
        """Run a command that must succeed, and return its output."""
        done = self.try_ctl(*words)
        assert done.returncode == 0, (words, done.stdout, done.stderr)
        return done.stdout

    def warnings(self, *words):
        """As ctl(), but with what the command says on stderr."""
        done = self.try_ctl(*words)
        assert done.returncode == 0, (words, done.stdout, done.stderr)
        return done.stdout + done.stderr

    def try_ctl(self, *words):
        """Run a command that may fail, and return the finished process."""
        argv = [self.ctl_program, "--source", f"file:{self.tree}", "--run-dir", self.agent.run_dir,
                *words]
        return subprocess.run([str(a) for a in argv], capture_output=True, text=True, check=False,
                              errors="replace", timeout=scaled(60))

    def _read(self, name):
        with contextlib.suppress(FileNotFoundError):
            return json.loads((self.tree / "pools/p" / name).read_text())
        return {}

    def transition(self):
        """What the status says about the ring change under way; {} without one."""
        return self._read("status").get("transition") or {}

    def record(self, name):
        """What the coordinator has recorded about the copies of a server."""
        return self._read("primaries").get("servers", {}).get(name, {})

    def begin(self, *words):
        """Run a command that changes the ring, and wait until the coordinator has taken it up."""
        epoch = self._read("state")["epoch"]
        self.ctl(*words)

        def has_begun():
            # The first status of a change may say "moving" before it describes the change.
            status = self._read("status")
            return status["epoch"] > epoch and (status["transition"] or status["state"] != "moving")
        self.wait(has_begun, "the ring change to begin")

    def wait_phase(self, phase):
        self.wait(lambda: self.transition().get("phase") == phase, f"phase {phase}")

    def abort(self):
        """Return when the change has turned back."""
        self.ctl("transition", "abort", "p", "--yes")
        self.wait(lambda: self.transition().get("goal") != "forward", "the abort")

    def wait_at_rest(self, state="ok", seconds=120):
        """state: "ok", or "undone" after an abort."""
        self.wait(lambda: self.is_at_rest(state), f"state {state}", seconds)

    def is_at_rest(self, state="ok"):
        return self._read("status").get("state") == state and not self.transition()

    def wait(self, condition, what, seconds=60):
        """As wait_for(), but a failure shows the status."""
        try:
            return wait_for(condition, seconds, what, every=0.03)
        except env.OutOfTime as e:
            raise env.OutOfTime(f"{e}; status: {self._read('status')}") from None
