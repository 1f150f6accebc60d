"""Commands as a site types them, and what an idle server spends on the collective: two Markdown tables, with medians
and ranges. It needs what following.py needs, except ipmi_sim.

Three servers each run a real confluent, with default options. Each column of each run gets a new site, and only one
site runs at a time. A command is typed on the last server, and counts from its start to its exit. The next one waits
until the confluents are idle. Names are looked up in /etc/hosts only."""

import argparse
import collections
import contextlib
import os
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Iterator, NamedTuple

from common import cpu_seconds, header, resident_mib, row, spread
from following import GROUP, NAMES, TIMEOUT, Member, Server, ask, form, in_namespaces, prepare, write
from harness.base.wait import wait_until
from harness.etcd import detached

IDLE = 0.1  # of a processor, for each confluent
QUIET = 2  # seconds; confluent pauses between the parts of a change
PROCESSES = "agent", "bridge", "guard", "supervisor", "etcd"


class DefaultMember(Member):
    OPTIONS = ""


class Column(NamedTuple):
    title: str
    kind: type[Server]
    our_commands: bool


COLUMNS = {
    "own": Column("confluent's own mode", Server, False),
    "theirs": Column("the agent, confluent's commands", DefaultMember, False),
    "ours": Column("the agent, our commands", DefaultMember, True),
}


class Step(NamedTuple):
    line: str  # {turn} makes each change a real one
    lines: int  # of output, at least
    turns: int = 1
    bulk: bool = False  # a change that keeps the confluents busy


def steps(nodes: int) -> list[Step]:
    every = f"n1-n{nodes}"
    return [Step(f"nodedefine {every} groups=compute", nodes, bulk=True),
            Step("nodeattrib n1 location.room={turn}", 1, turns=3),
            Step(f"nodeattrib {every} net.ipv4_address", nodes),
            Step(f"nodeattrib {every} location.row=1", nodes, bulk=True),
            Step(f"noderemove {every}", nodes, bulk=True)]


def busy_for(servers: list[Server]) -> float:
    """Waits until the confluents are idle. Returns the seconds until the last moment at which one was not."""
    began = last = time.monotonic()
    while time.monotonic() - last < QUIET:
        assert last - began < TIMEOUT, "the confluents stay busy"
        before = [server.spent() for server in servers]
        time.sleep(0.5)
        if any(server.spent() - spent > IDLE * 0.5 for server, spent in zip(servers, before)):
            last = time.monotonic()
    return last - began


@contextlib.contextmanager
def new_site(kind: type[Server], folder: str) -> Iterator[list[Server]]:
    folder = tempfile.mkdtemp(dir=folder)
    servers = [kind(name, folder) for name in NAMES]
    try:
        form(servers)
        if kind is not Server:
            wait_until(lambda: servers[0].collective("status").count("voter, in sync") == len(NAMES),
                       "three voters", deadline=TIMEOUT, every=1)
        ask(servers[0].socket, "create", "/nodegroups/", {"name": "compute", "collective.manager": NAMES[0], **GROUP})
        busy_for(servers)
        yield servers
    except BaseException:
        for server in servers:
            server.print_logs()
        raise
    finally:
        for server in servers:
            server.power_off()


def type_step(server: Server, column: Column, step: Step, turn: int) -> float:
    argv = step.line.format(turn=turn).split()
    if column.our_commands:
        program = os.environ["COLLECTIVE"]
    else:
        program = sys.executable
        argv = [program, f"/opt/confluent/bin/{argv[0]}", *argv[1:]]
    began = time.monotonic()
    done = subprocess.run(argv, executable=program, env=dict(os.environ, CONFLUENT_HOST=server.socket),
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT, check=False)
    took = time.monotonic() - began
    assert done.returncode == 0 and done.stdout.count(b"\n") >= step.lines, (argv, done.stderr[-500:])
    return took


def added_pids(server: Server) -> list[int]:
    return [(server.processes.get(name) or detached.find(server.home, name)[0]).pid for name in PROCESSES]


def idle_cost(servers: list[Server], seconds: float) -> tuple[list[float], list[float]]:
    """MiB and per cent of a core for each of PROCESSES, on the server that needs most."""
    pids = [added_pids(server) for server in servers]
    before = {pid: cpu_seconds(pid) for own in pids for pid in own}
    time.sleep(seconds)
    shares = [[(cpu_seconds(pid) - before[pid]) * 100 / seconds for pid in own] for own in pids]
    memory = [[resident_mib(pid) for pid in own] for own in pids]
    return max(memory, key=sum), max(shares, key=sum)


def cost_row(title: str, runs: list[list[float]], digits: int, unit: str) -> None:
    sums = [sum(run) for run in runs]
    *parts, total = (f"{statistics.median(values):.{digits}f} {unit}" for values in (*zip(*runs), sums))
    row(title, *parts, f"{total} ({min(sums):.{digits}f} to {max(sums):.{digits}f})")


def measure(args: argparse.Namespace) -> None:
    columns = [COLUMNS[name] for name in args.only]
    work = steps(args.nodes)
    exits, idles, costs = collections.defaultdict(list), collections.defaultdict(list), []
    for column in columns * args.runs:
        with new_site(column.kind, args.inside) as servers:
            for step in work:
                took = statistics.median(type_step(servers[-1], column, step, turn) for turn in range(step.turns))
                until_idle = took + busy_for(servers)
                exits[column, step].append(took)
                idles[column, step].append(until_idle)
                print(f"{column.title}: {step.line}: {took:.2f} s, idle after {until_idle:.1f} s", file=sys.stderr)
                if step is work[0] and column.our_commands:
                    costs.append(idle_cost(servers, args.idle))
    header(f"with {args.nodes:,} nodes", *(column.title for column in columns))
    for step in work:
        row(f"`{step.line.format(turn=1)}`", *(spread(exits[column, step]) for column in columns))
        if step.bulk:
            row("the same, until the confluents are idle", *(spread(idles[column, step]) for column in columns))
    if costs:
        print()
        header(f"an idle server with {args.nodes:,} nodes", *PROCESSES, "together")
        cost_row("resident memory", [memory for memory, _ in costs], 0, "MiB")
        cost_row("share of one core", [shares for _, shares in costs], 1, "%")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, default=5000)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--only", nargs="+", choices=COLUMNS, default=list(COLUMNS), help="only these columns")
    parser.add_argument("--idle", type=float, default=30, help="seconds for which the idle server is measured")
    parser.add_argument("--inside", metavar="FOLDER", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.nodes < 2 or args.runs < 1 or args.idle <= 0:
        parser.error("--nodes must be at least 2, --runs at least 1, and --idle more than 0")
    if not os.environ.get("CONFLUENT"):
        parser.error("set CONFLUENT to the folder of confluent, usually /opt/confluent")
    if not args.inside:
        return in_namespaces().returncode
    prepare(args.inside, os.environ["CONFLUENT"])
    write("/etc/nsswitch.conf", "hosts: files\n")
    measure(args)
    return 0


if __name__ == "__main__":
    sys.exit(main())
