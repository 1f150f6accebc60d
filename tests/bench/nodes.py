"""What a server needs while it is idle, and how long commands take, on three members with the built-in etcd: two
Markdown tables. If CONFLUENT names a folder with what confluent's packages install in /opt/confluent, a single
confluent runs the same commands for nodes afterwards; that needs root."""

import argparse
import concurrent.futures
import json
import os
import statistics
import subprocess
import sys
import time
from typing import NamedTuple

import following
from common import (command, cpu_seconds, database, default_site, duration, header, longest_stall, resident_mib, row,
                    spread, start, stop)
from harness import detached
from harness.own import Server
from harness.site import Site
from harness.wait import wait_until
from harness.wire import Session
from own_etcd import Losses

GROUP = ("nodegroupdefine compute hardwaremanagement.method=ipmi hardwaremanagement.manager={node}-bmc "
         "dns.domain=example net.ipv4_address=10.1.{n1/250}.{n1%250}/16 location.rack={n1/40} location.u={n1%40}")
STALL_BAR = 50  # ms


class Step(NamedTuple):
    line: str
    times: int
    lines: int  # of output, at least


def steps(nodes: int) -> list[Step]:
    """The first one creates the nodes and the last one removes them. {run} makes each change a real one."""
    every = f"n1-n{nodes}"
    return [Step(f"nodedefine {every} groups=compute", 1, nodes), Step("nodelist", 9, nodes),
            Step("nodelist location.rack==1", 9, 40), Step("nodeattrib n1 location.room={run}", 9, 1),
            Step(f"nodeattrib {every} net.ipv4_address", 5, nodes),
            Step(f"nodeattrib {every} location.row={{run}}", 3, nodes), Step(f"noderemove {every}", 1, nodes)]


def repeat(member: Server, step: Step) -> list[float]:
    results = [command(member, step.line.format(run=run + 1)) for run in range(step.times)]
    assert all(lines >= step.lines for _, lines in results), (step, results)
    return [seconds for seconds, _ in results]


def idle(members: list[Server], what: str, seconds: float) -> None:
    """Rows for the server that needs most."""
    servers = [[detached.find(member.home, kind)[0].pid for kind in detached.KINDS] for member in members]
    if seconds:
        time.sleep(seconds)  # connections of the joins and of the first snapshot stay open for a minute
        before = {pid: cpu_seconds(pid) for pids in servers for pid in pids}
        time.sleep(seconds)
        used = max(([(cpu_seconds(pid) - before[pid]) * 100 / seconds for pid in pids] for pids in servers), key=sum)
    memory = max(([resident_mib(pid) for pid in pids] for pids in servers), key=sum)
    row(f"resident memory {what}", *(f"{value:.0f} MiB" for value in (*memory, sum(memory))))
    if seconds:
        row(f"share of one core {what}", *(f"{value:.2f} %" for value in (*used, sum(used))))


def write(session: Session, note: str) -> float:
    began = time.perf_counter()
    frames = session.ask("update", "/nodes/n1/attributes/current", {"info.note": note})
    assert not any("errorcode" in frame for frame in frames), frames
    return time.perf_counter() - began


def until_visible(writer: Server, reader: Server) -> list[float]:
    took = []
    with writer.session() as here, reader.session() as there:
        for number in range(100):
            note, began = f"seen-{number}", time.perf_counter()
            write(here, note)
            wait_until(lambda n=note: f"'{n}'" in str(there.ask("retrieve", "/nodes/n1/attributes/current")), 30,
                       "the change to arrive", every=0)
            took.append(time.perf_counter() - began)
    return took


def beside_large_change(member: Server, nodes: int) -> list[float]:
    took: list[float] = []
    with concurrent.futures.ThreadPoolExecutor() as pool, member.session(timeout=60) as session:
        large = pool.submit(command, member, f"nodeattrib n1-n{nodes} location.row=0")
        while not took or not large.done():
            took.append(write(session, f"beside-{len(took)}"))
        large.result()
    return took


def measure(site: Site, nodes: int, seconds: float) -> tuple[dict[Step, list[float]], list[tuple[str, str]]]:
    """Prints the table of the idle server; returns the times of the steps, and rows that confluent has no match for."""
    members = site.grown(3)
    first, second, third = members
    define, *middle, remove = steps(nodes)
    header("an idle server", "agent", "supervisor", "etcd", "together")
    idle(members, "without nodes", 0)
    command(first, GROUP)
    took = {define: repeat(first, define)}
    for member in members:
        member.knows(int(database(first)["revision"]))
    site.saved(members)
    idle(members, f"with {nodes:,} nodes", seconds)
    took |= {step: repeat(first, step) for step in middle}
    rows = [("`collective show`", spread([command(second, "collective show")[0] for _ in range(21)])),
            ("`collective status`", spread([command(second, "collective status", (0, 1))[0] for _ in range(9)])),
            ("a change of one node, until another member shows it", spread(until_visible(first, second))),
            ("a change of one node during a change of all", spread(beside_large_change(first, nodes)))]
    stalls = [longest_stall([third])]
    for what, keep_cache in (("restart of an agent, until it is current", True), ("the same without a cache", False)):
        stop(third, keep_cache)
        rows.append((what, duration(start(third, first))))
        stalls.append(longest_stall([third]))
    site.settled(members)
    took[remove] = repeat(first, remove)
    stall, working = max(*stalls, longest_stall(members))
    rows.append((f"longest stall of an event loop in all this (bar: {STALL_BAR} ms)",
                 f"{stall} ms, {working} ms of it processor time"))
    command(first, "nodedefine n1")
    losses = Losses(site, members)
    losses.one(0)
    rows.append(("from the loss of etcd's leader until a change succeeds", spread(losses.took)))
    return took, rows


def in_confluent(folder: str, nodes: int, timeout: float) -> None:
    """Runs each step once, and prints its seconds and whether it has ended. After the timeout no further one runs."""
    following.prepare(folder, os.environ["CONFLUENT"])
    server = following.Server("mgt1", folder)
    server.power_on()
    wait_until(lambda: following.ask(server.socket, "retrieve", "/nodes/") is not None, 60, "confluent", every=0.2)
    end = time.perf_counter() + timeout
    for step in (Step(GROUP, 1, 1), *steps(nodes)):
        program, *words = step.line.replace("{run}", "1").split()
        began = time.perf_counter()
        try:
            out = subprocess.run([sys.executable, f"/opt/confluent/bin/{program}", *words], stdin=subprocess.DEVNULL,
                                 stdout=subprocess.PIPE, env=dict(os.environ, CONFLUENT_HOST=server.socket), check=True,
                                 timeout=max(end - began, 1)).stdout
        except subprocess.TimeoutExpired:
            print(json.dumps([step.line, time.perf_counter() - began, False]))
            return
        assert out.count(b"\n") >= step.lines, (step, out[-500:])
        print(json.dumps([step.line, time.perf_counter() - began, True]), flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=10000, help="at least 80")
    parser.add_argument("--idle", type=float, default=70, help="seconds of rest, and then of measuring")
    parser.add_argument("--timeout", type=float, default=150, help="seconds for all commands of confluent together")
    parser.add_argument("--inside", metavar="FOLDER", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.nodes < 80:
        parser.error("--nodes must be at least 80")
    if args.inside:
        in_confluent(args.inside, args.nodes, args.timeout)
        return 0
    with default_site() as site:
        took, rows = measure(site, args.nodes, args.idle)
    status, theirs = 0, {}
    if os.environ.get("CONFLUENT"):
        done = following.in_namespaces(stdout=subprocess.PIPE)
        status = done.returncode
        theirs = {line: result for line, *result in map(json.loads, done.stdout.splitlines())}
    print()
    header(f"with {args.nodes:,} nodes", "time", "a single confluent", "times as fast")
    for step, seconds in took.items():
        compared = "", ""
        if step.line in theirs:
            other, ended = theirs[step.line]
            prefix, ratio = "" if ended else "more than ", other / statistics.median(seconds)
            compared = prefix + duration(other), f"{prefix}{ratio:.{0 if ratio >= 10 else 1}f}"
        row(f"`{step.line.format(run=1)}`", spread(seconds), *compared)
    for cells in rows:
        row(*cells, "", "")
    return status


if __name__ == "__main__":
    sys.exit(main())
