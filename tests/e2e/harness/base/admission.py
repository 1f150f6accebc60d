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


def _take_place(places):
    for place in places:
        with contextlib.suppress(BlockingIOError):
            fcntl.flock(place, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return True
    return False


def _wait_for_room(places, rule):
    while True:
        before, end = _ticks(), time.monotonic() + rule.period
        while time.monotonic() < end:
            if _take_place(places):
                return
            time.sleep(LOOK)
        idle, total = (now - then for now, then in zip(_ticks(), before))
        if idle >= rule.idle * total:
            return


@contextlib.contextmanager
def admitted(folder, rule, alone):
    """Waits for the turn of this worker's next test. folder: the same for all workers. alone: no test runs beside it."""
    def lock_file(name):
        return open(os.path.join(folder, f"admission-{name}"), "ab")

    with contextlib.ExitStack() as stack:
        places = [stack.enter_context(lock_file(number)) for number in range(rule.always)]
        queue = stack.enter_context(lock_file("queue"))
        fcntl.flock(queue, fcntl.LOCK_EX)
        _wait_for_room(places, rule)
        running = stack.enter_context(lock_file("running"))
        fcntl.flock(running, fcntl.LOCK_EX if alone else fcntl.LOCK_SH)
        queue.close()
        yield
