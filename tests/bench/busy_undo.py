"""What an undo costs behind a busy day, on three members with the built-in etcd.

A cron job sets four attributes of all nodes again and again, and a loop pushes the commands out of the history. The
undos are of one attribute each. Another member writes all the time."""

import argparse
import glob
import os

from common import TIMEOUT, command, default_site, duration, header, resident_mib, row, spread
from harness.etcd.own import Server
from shutdown import Writes

ROUNDS = 15


def mistakes(member: Server, first: int) -> list[str]:
    """Returns their revisions."""
    for number in range(first, first + ROUNDS):
        command(member, f"nodeattrib n{number} custom.owner=somebody")
    return [line.split()[3] for line in member.collective("history", "--changes", "-n", str(ROUNDS)).out.splitlines()]


def snapshot_mib(member: Server) -> float:
    assert member.collective("snapshot", timeout=TIMEOUT).rc == 0
    return max(map(os.path.getsize, glob.glob(member.etcd_path("snapshots", "*")))) / 2**20


def measure(title: str, members: list[Server], revisions: list[str]) -> None:
    def memory() -> float:
        return sum(resident_mib(member.etcd.process.pid) for member in members)

    before, writes, times, peak = memory(), Writes(members[1]), [], 0.0
    for revision in revisions:
        times.append(command(members[0], f"collective undo {revision}")[0])
        peak = max(peak, memory())
    writes.ended.set()
    writes.join()
    assert not writes.failed
    row(title, spread(times), f"{peak - before:.0f} MiB", duration(max(writes.took)),
        f"{snapshot_mib(members[0]):.0f} MiB")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=5000)
    parser.add_argument("--values", type=int, default=1_000_000, help="that the cron job writes")
    args = parser.parse_args()
    with default_site() as site:
        members = site.grown(3)
        first = members[0]
        command(first, f"nodedefine n1-n{args.nodes},probe-mgt2")
        header("undo of one attribute", "takes", "the etcds grow by", "slowest other write", "a snapshot has")
        measure("at once", members, mistakes(first, 1))
        later, last = mistakes(first, 1 + ROUNDS), mistakes(first, 1 + 2 * ROUNDS)
        for number in range(args.values // args.nodes // 4):
            command(first, f"nodeattrib n1-n{args.nodes} " + " ".join(f"custom.{name}={number}" for name in "abcd"))
        site.saved(members)
        measure(f"behind {args.values:,} values", members, later)
        for number in range(1200):
            first.request("update", "/nodes/n1/attributes/current", {"location.u": str(number)})
        site.saved(members)
        measure("and behind 1,200 more commands", members, last)
        assert not first.run("nodelist custom.owner=somebody")


if __name__ == "__main__":
    main()
