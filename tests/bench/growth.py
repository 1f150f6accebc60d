"""What grows with the database, on three members with the built-in etcd: two tables with a column for each size.

The first has commands, alone and beside a loop that defines and removes a node, with the worst ratio first. Growth is
the time for each node at one size, divided by that at the size before: 1 is linear. Slowdown is the time beside the
loop, divided by the time alone. Both are the worst of all sizes. Each 40 nodes are a rack, whose
group is defined by a filter.

Each node has four attributes of its own beside its groups and its number. A member that was away has missed three
changes of an attribute of every node. The time of etcd is the processor time of all three."""

import argparse
import concurrent.futures
import contextlib
import itertools
import sys
import threading
import time
from typing import Iterator

from common import (TIMEOUT, command, cpu_seconds, database, default_site, duration, header, longest_stall,
                    resident_mib, row, start, stop)
from harness.etcd.own import Server

ATTRIBUTES = "collective.manager=mgt1 collective.managercandidates=mgt1,mgt2 location.rack=r{n1/40} custom.owner=nobody"
FILTERS = "location.rack=r1,location.rack=~^r2$,custom.owner=~x,custom.note=z,custom.*=~q,~^n7$"
WOULD_CHANGE = 3  # the exit status of a dry run, if the dump has the node of the loop
# Together they leave the database as it was, so that they can run again.
COMMANDS = (
    "nodelist compute",
    "nodelist n1-n{nodes}",
    f"nodelist {FILTERS}",
    "nodelist rack1-rack{groups}",
    "nodeattrib compute",
    "nodeattrib n7 location.u=1",
    "nodeattrib n7 -c location.u",
    "nodeattrib compute location.rack",
    "nodeattrib compute location.u=1",
    "nodeattrib compute -c location.u",
    "nodegroupattrib compute location.room=a",
    "nodegroupattrib compute -c location.room",
    "nodegroupdefine g[1-{groups}] noderange=location.rack=r7",
    "nodegrouplist",
    "nodegroupattrib g[1-{groups}] noderange",
    "nodegroupremove g[1-{groups}]",
    "nodegroupdefine second nodes=compute",
    "nodegroupremove second",
    "nodegrouprename compute batch",
    "nodegrouprename batch compute",
    "nodedefine m1-m{nodes} groups=compute",
    "noderename m1-m{nodes} k{{n1}}",
    "noderemove k1-k{nodes}",
    "collective dump --skipkeys --force {folder}",
    "collective restore {folder} --merge --dry-run",
    "collective history --changes n7",
    "collective show",
    "collective nodes",
    "collective candidates compute",
    "collective rebalance --dry-run",
    "collective plan mgt1",
)


@contextlib.contextmanager
def churn(member: Server) -> Iterator[None]:
    ended = threading.Event()

    def loop() -> None:
        while not ended.is_set():
            command(member, "nodedefine churn")
            command(member, "noderemove churn")
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        looping = pool.submit(loop)
        try:
            yield
        finally:
            ended.set()
        looping.result()


def time_commands(member: Server, nodes: int) -> list[float]:
    values = {"nodes": nodes, "groups": nodes // 40, "folder": member.path("dump")}
    return [command(member, line.format(**values), (0, WOULD_CHANGE))[0] for line in COMMANDS]


def print_ratios(sizes: list[int], alone: list[list[float]], beside: list[list[float]]) -> None:
    """alone, beside: the results of time_commands() for each size."""
    rows = []
    for line, idle, busy in zip(COMMANDS, zip(*alone), zip(*beside)):
        per_node = [seconds / nodes for seconds, nodes in zip(idle, sizes)]
        growth = max((later / earlier for earlier, later in itertools.pairwise(per_node)), default=0)
        slowdown = max(b / i for i, b in zip(idle, busy))
        cells = [f"`{line.format(nodes='N', groups='G', folder='DIR')}`", f"{growth:.1f}", f"{slowdown:.1f}",
                 *(f"{duration(i)}, {duration(b)}" for i, b in zip(idle, busy))]
        rows.append((max(growth, slowdown), cells))
    header("", "growth", "slowdown", *(f"{nodes:,} nodes: alone, beside the loop" for nodes in sizes))
    for _, cells in sorted(rows, reverse=True):
        row(*cells)


def watch(member: Server) -> float:
    with member.session(timeout=TIMEOUT) as session:
        began = time.perf_counter()
        session.send({"collective": {"operation": "watch"}})
        while session.receive()["collective"]["event"] != "ready":
            pass
        return time.perf_counter() - began


def measure(members: list[Server], nodes: int) -> Iterator[tuple[str, str]]:
    first, away = members[0], members[2]
    stalls = []

    def back() -> str:
        etcds = [member.etcd.process.pid for member in members]
        before = sum(map(cpu_seconds, etcds))
        took = start(away, first)
        spent, facts = sum(map(cpu_seconds, etcds)) - before, database(away)
        stalls.append(longest_stall(members))
        return f"{duration(took)}, etcd {duration(spent)} ({facts['listed']} keys listed, {facts['changes']} changes)"

    command(first, "nodegroupdefine compute")
    yield "`nodedefine` of all", duration(command(first, f"nodedefine n1-n{nodes} groups=compute {ATTRIBUTES}")[0])
    for line in ("nodegroupattrib compute custom.note=x", "nodeattrib location.rack=r7 custom.note=y",
                 "nodelist location.rack=r7"):
        yield f"`{line}`", duration(command(first, line)[0])
    yield "`collective watch` until the current state is printed", duration(watch(first))
    away.knows(int(database(first)["revision"]), TIMEOUT)
    stop(away)
    for owner in ("v0", "v1", "v2"):
        command(first, f"nodeattrib n1-n{nodes} custom.owner={owner}")
    yield "return after three changes of all nodes", back()
    stop(away)
    yield "restart without missed changes", back()
    yield "resident memory after that", f"{resident_mib(away.process.pid):.0f} MiB"
    stop(away, keep_cache=False)
    yield "start without a cache", back()
    yield "longest stall of an event loop", "{} ms, {} ms of it processor time".format(*max(stalls))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sizes", type=int, nargs="*", default=[2000, 20000, 200000], help="at least 280 nodes each")
    sizes = sorted(parser.parse_args().sizes)
    alone, beside = [], []
    rows: dict[str, list[str]] = {}
    for nodes in sizes:
        with default_site() as site:
            members = site.grown(3)
            for what, value in measure(members, nodes):
                print(f"{nodes} nodes: {what}: {value}", file=sys.stderr)
                rows.setdefault(what, []).append(value)
            for rack in range(1, nodes // 40 + 1):
                command(members[0], f"nodegroupdefine rack{rack} noderange=location.rack=r{rack}")
            alone.append(time_commands(members[0], nodes))
            with churn(members[1]):
                beside.append(time_commands(members[0], nodes))
    print_ratios(sizes, alone, beside)
    print()
    header("", *(f"{nodes:,} nodes" for nodes in sizes))
    for what, values in rows.items():
        row(what, *values)


if __name__ == "__main__":
    main()
