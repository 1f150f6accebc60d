"""Waiting on conditions. No test sleeps for a time and hopes: it says what it waits for."""

import subprocess
import time
import warnings

from .. import EVENTUALLY
from .process import check_services

# What a condition may raise: it is not true yet. A command that hangs is one that may answer next time. Any other
# exception is a fault of the test, or of the product (process.Died), and ends the wait.
NOT_YET = (AssertionError, OSError, subprocess.TimeoutExpired)

# Each poll costs the test, an agent or etcd processor time. With `back_off`, which is for tests that measure no time, a
# long wait polls less often: it ends later by a twentieth at most, and by no more than LONGEST_INTERVAL.
back_off = False
INTERVAL, LONGEST_INTERVAL = 0.02, 0.1  # seconds

# A wait that needs most of its deadline will fail on a slower day. The summary of the run names it, and its caller.
NARROW = 0.75


class NarrowDeadline(UserWarning):
    """A condition came true only just in time."""


class Timeout(AssertionError):
    """A condition did not come true in time; the text names it and what was seen last."""


def wait_until(condition, what, *, deadline=EVENTUALLY, every=None):
    """Calls condition() until it returns something true, which is returned.

    what: the condition in words, for the failure's text. deadline: seconds from now; pass it only
    if the product promises that time. every: a fixed interval between two calls. An exception of
    condition() (NOT_YET) counts as "not yet", and is shown if the time runs out."""
    began = time.monotonic()
    end = began + deadline
    last = None
    while True:
        check_services()
        # Only a poll that begins after the deadline can prove it missed: a busy machine may stall an earlier one.
        polled = time.monotonic()
        try:
            last = condition()
            if last:
                if polled - began > NARROW * deadline > 0:
                    warnings.warn(f"waited {polled - began:.1f} of {deadline:g} s for: {what}", NarrowDeadline, 2)
                return last
        except NOT_YET as error:
            last = error
        if polled >= end or (time.monotonic() >= end and not back_off):
            raise Timeout(f"waited {deadline:g} s in vain for: {what}; last seen: {last!r}")
        longer = min((time.monotonic() - began) / 20, LONGEST_INTERVAL) if back_off else 0
        time.sleep(max(INTERVAL, longer) if every is None else every)


def holds_for(condition, seconds, what, every=0.05):
    """Asserts that condition() is true now and at every look during the given time."""
    end = time.monotonic() + seconds
    while True:
        check_services()
        seen = condition()
        assert seen, f"did not hold: {what}; seen: {seen!r}"
        if time.monotonic() >= end:
            return
        time.sleep(every)
