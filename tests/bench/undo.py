"""What `collective undo` costs, on three members with the built-in etcd: a row of a Markdown table for each case.

Each node has four attributes of its own. The exit status is 1 if undoing a removal takes more than twice as long as the
`nodedefine` of the same nodes, or if undoing one attribute takes half as long again with ten times as many nodes."""

import argparse
import statistics
import sys
from typing import Sequence

from common import TIMEOUT, command, default_site, header, row, spread
from growth import ATTRIBUTES
from harness.etcd.own import Server


def undo(member: Server) -> float:
    answer = member.collective("undo", "--yes", timeout=TIMEOUT)
    assert answer.rc == 0 and "to redo" in answer.out, answer
    return answer.seconds


def removal(nodes: int) -> tuple[float, float]:
    with default_site() as site:
        member = site.grown(3)[0]
        defined = command(member, f"nodedefine n1-n{nodes} {ATTRIBUTES}")[0]
        command(member, f"noderemove n1-n{nodes}")
        undone = undo(member)
        assert len(member.run("nodelist").split()) == nodes
        return defined, undone


def one_attribute(nodes: int) -> list[float]:
    with default_site() as site:
        member = site.grown(3)[0]
        command(member, f"nodedefine n1-n{nodes} {ATTRIBUTES}")
        times = []
        for number in range(1, 22):
            command(member, f"nodeattrib n{number} custom.owner=somebody")
            times.append(undo(member))
        return times


def ratio(times: Sequence[float], others: Sequence[float]) -> float:
    return statistics.median(times) / statistics.median(others)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=10000, help="that are removed; the other sizes follow from it")
    nodes = parser.parse_args().nodes
    defined, undone = zip(*(removal(nodes) for _ in range(3)))
    small, large = one_attribute(nodes // 2), one_attribute(nodes * 5)
    header("undo of", "takes", "compared with", "ratio")
    row(f"the removal of {nodes:,} nodes", spread(undone), f"their `nodedefine`: {spread(defined)}",
        f"{ratio(undone, defined):.2f}")
    row(f"one attribute, among {nodes * 5:,} nodes", spread(large), f"among {nodes // 2:,}: {spread(small)}",
        f"{ratio(large, small):.2f}")
    return int(ratio(undone, defined) > 2 or ratio(large, small) > 1.5)


if __name__ == "__main__":
    sys.exit(main())
