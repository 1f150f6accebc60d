"""What the benchmarks share. Importing it makes the harness of the end-to-end tests importable."""

import contextlib
import os
import shutil
import statistics
import subprocess
import sys
import time
from typing import Iterator, Sequence

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

from harness.base.wait import wait_until  # noqa: E402 needs the path above
from harness.etcd.own import Server  # noqa: E402 needs the path above
from harness.member.agent import spawn_command  # noqa: E402 needs the path above
from harness.site import Site  # noqa: E402 needs the path above

TIMEOUT = 900  # seconds, for anything
SHIPPED_TTL = 6  # seconds; tests have a longer one


@contextlib.contextmanager
def default_site(**arguments: object) -> Iterator[Site]:
    """Without members yet. They get the built-in etcd and default options."""
    site = Site(confluent=None, ttl=SHIPPED_TTL, **arguments)
    try:
        yield site
    finally:
        for text in site.shut_down():
            print(text, file=sys.stderr)


def cpu_seconds(pid: int) -> float:
    """From the clock that clock_getcpuclockid(3) names: /proc counts in steps of 10 ms."""
    return time.clock_gettime(~pid << 3 | 2)


def resident_mib(pid: int) -> float:
    with open(f"/proc/{pid}/status", encoding="utf-8") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("VmRSS:")) / 1024


def duration(seconds: float) -> str:
    value, unit = (seconds, "s") if seconds >= 1 else (seconds * 1000, "ms")
    return f"{value:.{0 if value >= 20 else 1 if value >= 2 else 2}f} {unit}"


def spread(seconds: Sequence[float]) -> str:
    """The median and the range."""
    if len(seconds) == 1:
        return duration(seconds[0])
    return f"{duration(statistics.median(seconds))} ({duration(min(seconds))} to {duration(max(seconds))})"


def row(*cells: str) -> None:
    """Printed at once, so that it outlasts a failure of the next measurement."""
    print(f"| {' | '.join(cells)} |", flush=True)


def header(*cells: str) -> None:
    row(*cells)
    print("|---" * len(cells) + "|", flush=True)


def command(member: Server, line: str, statuses: Sequence[int] = (0,)) -> tuple[float, int]:
    """The seconds from its start to its exit, and the number of lines that it has printed."""
    began = time.perf_counter()
    process = spawn_command(*line.split(), socket=member.socket, stdin=subprocess.DEVNULL)
    out, err = process.communicate(timeout=TIMEOUT)
    took = time.perf_counter() - began
    assert process.returncode in statuses, (line, out[-500:], err[-500:])
    return took, out.count("\n")


def database(member: Server) -> dict:
    return member.raw_show(True)["database"]


def longest_stall(members: Sequence[Server]) -> tuple[int, int]:
    """Milliseconds of the longest callback since the agents started, and how many of them were processor time."""
    loops = [member.raw_show(True)["loop"] for member in members]
    return max((loop["longest_stall_ms"], loop["working_ms"]) for loop in loops)


def stop(member: Server, keep_cache: bool = True) -> None:
    """Stops the agent when its cache is on disk. Its etcd keeps running."""
    wait_until(lambda: database(member)["copy"] == "current",
               f"the cache of {member.title} to be on disk", deadline=TIMEOUT)
    member.term()
    if not keep_cache:
        shutil.rmtree(member.state_dir)
        os.mkdir(member.state_dir, 0o700)


def start(member: Server, other: Server) -> float:
    """Seconds from the start of the agent until it has what the other member had."""
    revision = int(database(other)["revision"])

    def current() -> bool:
        facts = database(member)
        return facts.get("age") == 0 and int(facts["revision"]) >= revision
    began = time.perf_counter()
    member.start(wait=False)
    wait_until(current, f"{member.title} to be current", deadline=TIMEOUT, every=0.005)
    return time.perf_counter() - began
