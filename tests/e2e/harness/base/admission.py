"""How many tests run side by side.

Tests mostly wait, so many fit on a fast machine. On a slow or busy one the same number starves etcd, and leases end for
which no test has asked. So a few tests always run, and a further one begins only after a period in which the processors had
time left. The workers are processes, and agree through locks on files."""

import collections
import contextlib
import fcntl
import os
import time

PROCESSORS = {f"cpu{number}" for number in os.sched_getaffinity(0)}
Rule = collections.namedtuple("Rule", "always period idle")  # tests; seconds; the processors' share in one period
SHORT = Rule(always=2 * len(PROCESSORS) + 1, period=1.0, idle=0.15)
# A slow test has up to five servers with an etcd each, and its load comes in bursts.
SLOW = Rule(always=len(PROCESSORS) + 1, period=3.0, idle=0.25)
LOOK = 0.05  # seconds between two looks for a free place


def _ticks():
    """(idle, all) of the processors that the tests may use, since the machine has started."""
    with open("/proc/stat", encoding="ascii") as f:
        rows = [list(map(int, words[1:9])) for words in map(str.split, f) if words[0] in PROCESSORS]
    return sum(row[3] for row in rows), sum(map(sum, rows))


def take_own_share():
    """For a worker beside booted machines. Linux divides the processors between sessions first (autogroup), and each service
    of a machine is one. In the session of the run, all workers and their sites together would get as much as one service."""
    os.setsid()
    # That is the share of three services. It needs root, as machines do, and a kernel that has these groups.
    with contextlib.suppress(OSError), open("/proc/self/autogroup", "wb", buffering=0) as group:
        group.write(b"-5")


class Worker:
    """folder: the same for all workers."""

    def __init__(self, folder):
        self.folder = folder
        self.place = None  # a locked file, if it has one of the places that are always there

    def _lock(self, name, kind):
        """Returns the file, whose lock ends when it is closed."""
        with contextlib.ExitStack() as stack:
            file = stack.enter_context(open(os.path.join(self.folder, f"admission-{name}"), "ab"))
            fcntl.flock(file, kind)
            stack.pop_all()
            return file

    def _take_place(self, rule):
        for number in range(rule.always):
            with contextlib.suppress(BlockingIOError):
                self.place = self._lock(number, fcntl.LOCK_EX | fcntl.LOCK_NB)
                return True
        return False

    def _wait_for_room(self, rule):
        while True:
            before, end = _ticks(), time.monotonic() + rule.period
            while time.monotonic() < end:
                if self._take_place(rule):
                    return
                time.sleep(LOOK)
            idle, total = (now - then for now, then in zip(_ticks(), before))
            if idle >= rule.idle * total:
                return

    @contextlib.contextmanager
    def admitted(self, rule, alone, site_stays=False):
        """Waits for the turn of the next test. alone: no test runs beside it. site_stays: its site runs on for the test
        after it. A site that waited for a new turn would take processor time for nothing, so it keeps its place."""
        with contextlib.ExitStack() as waiting:
            if not self.place:
                waiting.enter_context(self._lock("queue", fcntl.LOCK_EX))
                self._wait_for_room(rule)
            # One that is to be alone keeps the gate shut until the others have ended.
            waiting.enter_context(self._lock("gate", fcntl.LOCK_EX))
            running = self._lock("running", fcntl.LOCK_EX if alone else fcntl.LOCK_SH)
        try:
            yield
        finally:
            running.close()
            if self.place and not site_stays:
                self.place.close()
                self.place = None
