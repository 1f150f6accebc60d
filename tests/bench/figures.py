"""Runs the benchmarks of figures.md one after the other, and prints their tables below a heading each, row by row.
A benchmark that fails or exceeds its time gets a line that begins with FAILED; the others still run, and the exit
status is 1. `make bench` sets COLLECTIVED, COLLECTIVE, ETCD and CONFLUENT in the environment."""

import argparse
import os
import platform
import signal
import subprocess
import sys
import time
from typing import NamedTuple, TextIO

CLEANUP = 10  # seconds that an interrupted benchmark gets to stop its servers


class Section(NamedTuple):
    name: str  # of the program
    timeout: int  # seconds; well above what it needs on two idle cores
    small: str  # its arguments for --small
    needs_confluent: bool = False


# What comes last is cut off first when the time is over.
SECTIONS = (
    Section("define", 300, "--nodes 100 --rounds 1"),
    Section("shutdown", 180, "--nodes 100 --runs 1"),
    Section("failover", 400, "--nodes 100 --kills 1"),
    Section("nodes", 600, "--nodes 100"),
    Section("undo", 600, "--nodes 1000"),
    Section("busy_undo", 900, "--nodes 100 --values 1000"),
    Section("hardware", 90, "--nodes 30 --requests 20 --rounds 1"),
    Section("members", 600, "--seconds 1 3 5"),
    Section("probes", 600, "--members 5 --racks 10"),
    Section("cuts", 700, "--cuts 8 --mebibytes 1"),
    Section("connections", 400, "--clients 300", needs_confluent=True),
    Section("typed", 1800, "--nodes 100 --runs 1 --idle 1", needs_confluent=True),
    Section("following", 1800, "--nodes 48 --runs 1 --only agent", needs_confluent=True),
    Section("discovery", 600, "--devices 100 --rounds 1", needs_confluent=True),
    Section("disturbances", 3000, "--only agent cut:3", needs_confluent=True),
    Section("racks", 1800, "--nodes 30 --only agent cut:3 rack", needs_confluent=True),
    Section("installing", 1500, "--nodes 30 --only agent", needs_confluent=True),
)


def machine() -> str:
    etcd = subprocess.check_output([os.environ["ETCD"], "--version"], text=True).split()[2]
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    return (f"The machine has {len(os.sched_getaffinity(0))} cores ({platform.machine()}), {memory:.0f} GiB of memory "
            f"and etcd {etcd}.")


def run(section: Section, small: bool, timeout: float, out: TextIO) -> str:
    """Returns why it has failed, or an empty string."""
    if timeout <= 0:
        return "no time was left for it"
    program = os.path.join(os.path.dirname(os.path.abspath(__file__)), section.name + ".py")
    with subprocess.Popen([sys.executable, "-u", program, *(section.small.split() if small else ())],
                          stdin=subprocess.DEVNULL, stdout=out) as process:
        try:
            return f"exit status {process.returncode}" if process.wait(timeout) else ""
        except subprocess.TimeoutExpired:
            process.send_signal(signal.SIGINT)
        try:
            process.wait(CLEANUP)
        except subprocess.TimeoutExpired:
            process.kill()
    return f"stopped after {timeout:.0f} s"


def main() -> int:
    names = [section.name for section in SECTIONS]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sections", nargs="*", help=f"only these, of {', '.join(names)}")
    parser.add_argument("--minutes", type=float, default=180, help="for all together (default: 180)")
    parser.add_argument("--small", action="store_true", help="tiny sizes, to see that the benchmarks work")
    parser.add_argument("--output", type=argparse.FileType("w"), default=sys.stdout, metavar="FILE")
    args = parser.parse_args()
    for name in set(args.sections) - set(names):
        parser.error(f"there is no section {name}; choose from {', '.join(names)}")
    # A shell starts a background job with SIGINT ignored, and the benchmarks would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    end, failed = time.monotonic() + args.minutes * 60 - CLEANUP, False
    print(f"## machine\n\n{machine()}", file=args.output, flush=True)
    for section in SECTIONS:
        if section.name not in (args.sections or names):
            continue
        if section.needs_confluent and not os.environ.get("CONFLUENT"):
            print(f"{section.name}: skipped, because CONFLUENT is not set", file=sys.stderr)
            continue
        print(f"\n## {section.name}\n", file=args.output, flush=True)
        began = time.monotonic()
        error = run(section, args.small, min(section.timeout, end - began), args.output)
        if error:
            print(f"\nFAILED: {error}", file=args.output, flush=True)
            failed = True
        print(f"{section.name}: {error or 'done'} ({time.monotonic() - began:.0f} s, load {os.getloadavg()[0]:.1f})",
              file=sys.stderr)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
