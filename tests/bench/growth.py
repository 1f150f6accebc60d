"""What grows with the database, on three members with the built-in etcd: a Markdown table with a column for each size.

Each node has four attributes of its own beside its groups and its number. A member that was away has missed three
changes of an attribute of every node. The time of etcd is the processor time of all three."""

import argparse
import sys
import time
from typing import Iterator

from common import (TIMEOUT, command, cpu_seconds, database, default_site, duration, header, longest_stall,
                    resident_mib, row, start, stop)
from harness.etcd.own import Server
from harness.site import Site

ATTRIBUTES = "collective.manager=mgt1 collective.managercandidates=mgt1,mgt2 location.rack=r{n1/40} custom.owner=nobody"


def watch(member: Server) -> float:
    with member.session(timeout=TIMEOUT) as session:
        began = time.perf_counter()
        session.send({"collective": {"operation": "watch"}})
        while session.receive()["collective"]["event"] != "ready":
            pass
        return time.perf_counter() - began


def measure(site: Site, nodes: int) -> Iterator[tuple[str, str]]:
    members = site.grown(3)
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
    sizes = parser.parse_args().sizes
    rows: dict[str, list[str]] = {}
    for nodes in sizes:
        with default_site() as site:
            for what, value in measure(site, nodes):
                print(f"{nodes} nodes: {what}: {value}", file=sys.stderr)
                rows.setdefault(what, []).append(value)
    header("", *(f"{nodes:,} nodes" for nodes in sizes))
    for what, values in rows.items():
        row(what, *values)


if __name__ == "__main__":
    main()
