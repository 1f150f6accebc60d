"""How long commands, restarts and the longest callbacks take on three members with the built-in etcd and without
confluent: a Markdown table. typed.py has the times of a site with confluent."""

import argparse
import concurrent.futures
import time
from typing import NamedTuple

from common import command, database, default_site, duration, header, longest_stall, row, spread, start, stop
from harness.base.wait import wait_until
from harness.etcd.own import Server
from harness.member.wire import Session
from harness.site import Site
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
            wait_until(lambda n=note: f"'{n}'" in str(there.ask("retrieve", "/nodes/n1/attributes/current")),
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


def measure(site: Site, nodes: int) -> tuple[dict[Step, list[float]], list[tuple[str, str]]]:
    """Returns the times of the steps, and further rows."""
    members = site.grown(3)
    first, second, third = members
    define, *middle, remove = steps(nodes)
    command(first, GROUP)
    took = {define: repeat(first, define)}
    for member in members:
        member.knows(int(database(first)["revision"]))
    site.saved(members)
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


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=10000, help="at least 80")
    args = parser.parse_args()
    if args.nodes < 80:
        parser.error("--nodes must be at least 80")
    with default_site() as site:
        took, rows = measure(site, args.nodes)
    header(f"with {args.nodes:,} nodes", "time")
    for step, seconds in took.items():
        row(f"`{step.line.format(run=1)}`", spread(seconds))
    for cells in rows:
        row(*cells)


if __name__ == "__main__":
    main()
