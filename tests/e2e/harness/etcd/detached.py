"""Processes of a server that are no children of the test: the supervisor of the collective's own etcd, and that etcd,
which outlive the agent that has started them; in the demo the agent, too.

They are found by the folder of their site, which is on their command line."""

import os
import signal
import subprocess
import time

from .. import EVENTUALLY
from ..base.process import state_of

AGENT, SUPERVISOR, ETCD = KINDS = "agent", "supervisor", "etcd"  # each starts the next one

# Waits for the end of the test's process, which closes its standard input. Then nobody else is left to end them.
WARDEN = """
read -r _ && exit
found=yes
while [ -n "$found" ]; do
	found=
	for one in /proc/[0-9]*; do
		pid=${one#/proc/}
		[ "$pid" != $$ ] && tr '\\0' ' ' <"$one/cmdline" | grep -qF "$0/" || continue
		kill -9 "$pid" && found=yes
	done 2>/dev/null
done
"""


def _argv(pid):
    """Nothing, if it has ended, also if nobody has asked for its status yet."""
    try:
        with open(f"/proc/{pid}/cmdline", "rb") as f:
            return f.read().decode("utf-8", "replace").split("\0")[:-1]
    except OSError:
        return []


def _kind(argv, folder):
    if not any(folder + os.sep in word for word in argv):
        return None
    # an agent whose program was replaced starts its supervisor so
    if argv[:2] == ["/proc/self/exe", "--etcd"]:
        return SUPERVISOR
    if os.path.basename(argv[0]) == "collectived":
        return SUPERVISOR if "--etcd" in argv else AGENT
    return ETCD if os.path.basename(argv[0]) == "etcd" else None


def cpu_seconds(pid):
    """From the clock that clock_getcpuclockid(3) names: /proc counts in steps of 10 ms."""
    return time.clock_gettime(~pid << 3 | 2)


class Detached:
    """One such process. It has the methods of a Process that make sense here."""

    def __init__(self, pid, kind, folder):
        self.pid, self.kind, self.folder = pid, kind, folder

    def __repr__(self):
        return f"{self.kind} (process {self.pid})"

    @property
    def running(self):
        return _kind(_argv(self.pid), self.folder) == self.kind

    def signal(self, number):
        if self.running:
            try:
                os.kill(self.pid, number)
            except ProcessLookupError:
                pass

    @property
    def stopped(self):
        return state_of(self.pid) in ("T", "t")

    def cpu_seconds(self):
        return cpu_seconds(self.pid)

    def stop(self):
        self.signal(signal.SIGSTOP)

    def cont(self):
        self.signal(signal.SIGCONT)


def find(folder, kind=None):
    """Those that were given something below this folder."""
    found = []
    for name in os.listdir("/proc"):
        if name.isdigit():
            seen = _kind(_argv(name), folder)
            if seen and kind in (None, seen):
                found.append(Detached(int(name), seen, folder))
    return found


def kill(folder):
    """All of them, at once."""
    end = time.monotonic() + EVENTUALLY
    left = find(folder)
    while left:
        for one in sorted(left, key=lambda p: KINDS.index(p.kind)):
            one.signal(signal.SIGKILL)
        assert time.monotonic() < end, f"can't be killed: {left}"
        time.sleep(0.005)
        left = find(folder)


def end(folder, deadline=20):
    """In order: each supervisor ends its etcd. Those that have not ended in time are killed, and returned.

    One after the other, because etcd's leader waits seconds for a successor that is ending itself."""
    def outlast(running):
        last = time.monotonic() + deadline
        while running() and time.monotonic() < last:
            time.sleep(0.02)

    for one in find(folder):
        one.cont()
    for one in find(folder, SUPERVISOR):
        one.signal(signal.SIGTERM)
        outlast(lambda supervisor=one: supervisor.running)
    outlast(lambda: find(folder))
    left = find(folder)
    kill(folder)
    return left


class Warden:
    """Kills them when the process of the test is killed itself. Another script gets its `subject` as $0, too."""

    def __init__(self, subject, script=WARDEN):
        # pylint: disable=consider-using-with
        self.popen = subprocess.Popen(["sh", "-c", script, subject], stdin=subprocess.PIPE, start_new_session=True)

    def close(self):
        self.popen.communicate(b"\n", timeout=EVENTUALLY)
