"""What each disturbance costs each activity of a site, with the agent and in confluent's own mode: a Markdown
table, and a list of the cells that are worse with the agent. It needs what following.py needs, nftables and nginx.

There are three heads, and a service node for each rack. All activities concern rack 1, whose candidates are sn1 and
mgt1, and run side by side. Each starts 12 clients, spread over the disturbance and the 10 s after it.

A cell shows how many clients have failed, and the slowest of the others if it took 2 s or more; for consoles, that is
the longest gap in a log. A cell is worse if more have failed than in confluent's own mode, or as many and the slowest
took 3 s longer. A case that confluent's own mode does not have is compared with that mode without a fault."""

import functools
import itertools
import sys
from typing import Sequence

import faults
from activities import ACTIVITIES, ATTEMPTS, FIRST_FREE, BusySite, Cell, Hardware, add_operator
from common import header, row
from comparison import AFTERMATH, MODES, Case, Comparison, Results, check_arguments, make_parser, run_during
from following import in_namespaces
from rack_site import prepare

CALM = faults.parse("none:2")
# The loss of sn1 comes long after its last cut, because failover.hold_down would delay the move of its nodes.
CASES = ("cut:4 cut:8 cut:20 cut:sn1:8 stall:8 hang:sn2:25 slow:sn2:12 cut:sn2:12 hang:mgt1:20 slow:mgt1:12 "
         "flap:mgt1:12 stop:mgt1:15 hang:20 power:sn2:10 power:sn1:20")
NOTICEABLE = 2  # seconds
MARGIN = 3  # seconds
NODES_MIN = FIRST_FREE + ATTEMPTS * len(ACTIVITIES)


def measure(fault: faults.Fault, site: BusySite) -> dict[str, Cell]:
    activities = {title: kind(site) for title, kind in ACTIVITIES.items()}
    numbers = itertools.count(FIRST_FREE)
    for activity in activities.values():
        activity.configure(numbers)
    site.settle()
    attempts = []
    for index, activity in enumerate(activities.values()):
        activity.begin(fault.seconds + AFTERMATH)
        # The activities take turns, so that their clients do not all start at the same moment.
        for attempt in activity.attempts:
            attempt.share += (index + 1) / len(activities) / ATTEMPTS
            attempts.append(attempt)
    run_during(site, fault, attempts)
    return {title: activity.result() for title, activity in activities.items()}


def describe(cell: Cell) -> str:
    parts = []
    if cell.failed:
        parts.append(f"{cell.failed}/{cell.count} fail")
    if cell.slowest >= NOTICEABLE:
        parts.append(f"{cell.slowest:.0f} s")
    return ", ".join(parts) or "ok"


def is_worse(ours: Cell, theirs: Cell) -> bool:
    if ours.failed != theirs.failed:
        return ours.failed > theirs.failed
    return ours.slowest > theirs.slowest + MARGIN


def cells(results: Results, mode: str, fault: faults.Fault) -> dict[str, Cell]:
    return {title: Cell(*values) for title, values in results[mode].get(str(fault), {}).items()}


def report(results: Results, cases: Sequence[faults.Fault]) -> None:
    findings = []
    compared = 0
    header("disturbance", "mode", *ACTIVITIES)
    for fault in cases:
        ours = cells(results, "agent", fault)
        theirs = cells(results, "own", CALM if fault.needs_agents else fault)
        compared += len(ours.keys() & theirs.keys())
        texts = {title: describe(cell) for title, cell in ours.items()}
        for title, cell in ours.items():
            if theirs and is_worse(cell, theirs[title]):
                reasons = "".join(f"; {count} × {reason}" for reason, count in cell.failures.items())
                findings.append(f"* {fault.title}, {title}: {texts[title]} against {describe(theirs[title])}{reasons}")
                texts[title] = f"**{texts[title]}**"
        if ours:
            row(fault.title, MODES["agent"], *texts.values())
        if theirs and not fault.needs_agents:
            row(fault.title, MODES["own"], *map(describe, theirs.values()))
    if compared:
        print(f"\n{len(findings)} of {compared} cells are worse with the agent.\n", *findings, sep="\n")


def main() -> int:
    parser = make_parser(__doc__, nodes=250)
    parser.add_argument("cases", nargs="*", type=faults.parse, default=list(map(faults.parse, CASES.split())),
                        help=f"they follow one without a fault (default: {CASES})")
    args = parser.parse_args()
    check_arguments(parser, args, args.cases)
    if args.nodes < NODES_MIN:
        parser.error(f"{args.nodes} nodes are too few for the activities: choose at least {NODES_MIN}")
    if not args.inside:
        return in_namespaces().returncode
    prepare(args.inside, args.racks)
    add_operator(args.inside)
    chosen = list(dict.fromkeys([CALM, *args.cases]))
    comparison = Comparison(args, functools.partial(BusySite, Hardware(args.inside)))
    try:
        comparison.run([Case(str(fault), functools.partial(measure, fault), fault.needs_agents) for fault in chosen])
    finally:
        report(comparison.results, chosen)
    return 0


if __name__ == "__main__":
    sys.exit(main())
