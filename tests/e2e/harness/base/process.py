"""A child process with its log: every line stamped with the monotonic time it came in at."""

import collections
import os
import select
import shutil
import signal
import subprocess
import threading
import time

from .. import EVENTUALLY

ENDING = 10  # seconds in which a program has to end after SIGTERM

# With a preexec_fn in its place, Python would copy the whole worker's page tables for each process.
DIE_WITH_PARENT = [shutil.which("setpriv"), "--pdeathsig", "KILL", "--"]
PF_EXITING = 4
# A pipe holds 16 pages, so one read of this size empties it.
PIPE_CAPACITY = 16 * os.sysconf("SC_PAGE_SIZE")

Stat = collections.namedtuple("Stat", "state flags cpu_seconds")


class Died(Exception):
    """A process has ended although the test had not planned that. No wait takes it for "not yet"."""


def read_stat(pid):
    """From /proc/PID/stat; None if the process is gone."""
    try:
        with open(f"/proc/{pid}/stat", encoding="ascii", errors="replace") as f:
            fields = f.read().rpartition(")")[2].split()
    except (FileNotFoundError, ProcessLookupError):
        return None
    return Stat(fields[0], int(fields[6]), (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK"))


def state_of(pid):
    """The letter that ps shows; empty if the process is gone."""
    stat = read_stat(pid)
    return stat.state if stat else ""


class Process:
    """Starts argv. Output and errors are collected in `lines` as (time.monotonic(), text)."""

    def __init__(self, title, argv, env=None, cwd=None, stdin=None, own_group=False):
        self.title = title
        self.argv = argv
        self.stopped = False
        self.expected_exit = False
        self._lines = []
        self._partial = b""
        self._new = threading.Condition()
        self.started = time.monotonic()
        self.popen = subprocess.Popen(
            [*DIE_WITH_PARENT, *argv], env=env, cwd=cwd, stdin=stdin or subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, preexec_fn=os.setpgrp if own_group else None)
        os.set_blocking(self.popen.stdout.fileno(), False)
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self):
        readable = select.poll()
        readable.register(self.popen.stdout, select.POLLIN)
        while self._drain():
            readable.poll()

    def _drain(self):
        """Collects what is in the pipe now. Returns False at the end of the output."""
        with self._new:
            try:
                data = os.read(self.popen.stdout.fileno(), PIPE_CAPACITY)
            except BlockingIOError:
                return True
            *complete, self._partial = (self._partial + data).split(b"\n")
            if not data and self._partial:
                complete, self._partial = [self._partial], b""
            self._lines += [(time.monotonic(), raw.decode("utf-8", "replace")) for raw in complete]
            self._new.notify_all()
            return bool(data)

    @property
    def lines(self):
        """Includes every line written before the call, even if the reader thread has not run since."""
        with self._new:
            self._drain()
            return list(self._lines)

    @property
    def pid(self):
        return self.popen.pid

    @property
    def running(self):
        return self.popen.poll() is None

    @property
    def dead(self):
        """True once it exits. Its sockets close some milliseconds before `running` becomes false."""
        stat = read_stat(self.pid)
        return not stat or bool(stat.flags & PF_EXITING) or not self.running

    @property
    def text(self):
        """All it has said; of one that has ended, to its last line."""
        if not self.running:
            self._reader.join(2)
        return "\n".join(line for _, line in self.lines)

    def wait_for_line(self, needle, *, since=0, deadline=EVENTUALLY):
        """The first (time, line) with needle in it, from index `since` on."""
        end = time.monotonic() + deadline
        with self._new:
            while True:
                for stamp, line in self._lines[since:]:
                    if needle in line:
                        return stamp, line
                left = end - time.monotonic()
                if left <= 0 or (not self.running and not self._reader.is_alive()):
                    raise AssertionError(
                        f"{self.title}: no line with {needle!r} within {deadline:g} s")
                self._new.wait(min(left, 0.2))

    def signal(self, number):
        if self.running:
            self.popen.send_signal(number)

    def stop(self):
        """SIGSTOP; returns when the kernel shows every thread as stopped."""
        self.signal(signal.SIGSTOP)
        self.stopped = True
        end = time.monotonic() + 2
        while time.monotonic() < end and self.state() not in ("T", "t", ""):
            time.sleep(0.002)

    def cont(self):
        self.signal(signal.SIGCONT)
        self.stopped = False

    def state(self):
        return state_of(self.pid)

    def wait(self, deadline=EVENTUALLY):
        code = self.popen.wait(deadline)
        self._reader.join(2)
        return code

    def expect_exit(self):
        """The test is about to end it. That does not excuse an end that has already happened."""
        self.expected_exit = self.expected_exit or not self.dead

    def kill(self):
        """kill -9, and gone when this returns."""
        self.expect_exit()
        if self.running:
            self.popen.kill()
        self.stopped = False
        return self.wait()

    def term(self, deadline=ENDING):
        """SIGTERM; the exit status. A process that does not end in time is killed and an error."""
        self.expect_exit()
        if self.stopped:
            self.cont()
        self.signal(signal.SIGTERM)
        return self.ended(deadline)

    def ended(self, deadline=ENDING):
        """The exit status of a process that was told to end."""
        try:
            return self.wait(deadline)
        except subprocess.TimeoutExpired as late:
            self.popen.kill()
            self.wait()
            raise AssertionError(f"{self.title} did not end within {deadline} s of SIGTERM") from late

    def rss_kib(self):
        with open(f"/proc/{self.pid}/status", encoding="ascii", errors="replace") as f:
            for line in f:
                if line.startswith("VmRSS:"):
                    return int(line.split()[1])
        return 0

    def cpu_seconds(self):
        return read_stat(self.pid).cpu_seconds


class Service(Process):
    """A confluent, guard or bridge. On a real server systemd restarts these, which hides their end but not its cost.

    So an end fails the test, at its next wait or when it is over, unless the test has called kill() or term(), or has
    set `expected_exit`. `may_end` allows an end only while it is set: see Server.may_lose()."""

    watched = []

    def __init__(self, *args, **kwargs):
        super().__init__(*args, **kwargs)
        self.owner, self.may_end = "", False
        Service.watched.append(self)

    def unplanned_end(self):
        """Describes it, or returns None."""
        if self.running or self.expected_exit or self.may_end:
            return None
        name = f"{self.owner} {self.title}".strip()
        return f"{name} ended with status {self.popen.returncode}, which the test had not planned:\n{self.text[-2000:]}"


def check_services():
    for service in Service.watched:
        if text := service.unplanned_end():
            raise Died(text)


def take_unplanned_ends():
    """Describes each end once, so that it fails only one of the tests that share a site."""
    ended = [service for service in Service.watched if service.dead]
    for service in ended:
        service.popen.wait()
        Service.watched.remove(service)
    return list(filter(None, map(Service.unplanned_end, ended)))
