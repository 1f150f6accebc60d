"""Whether a rack installs through faults, with the agent and in confluent's own collective mode: a Markdown table. The
exit status is 1 if the agent misses a bar. It needs what installing.py needs, nftables and nginx.

There are three heads, and a service node for each rack. Rack 1 has the candidates sn1 and mgt1. During a fault and for
10 s after it, two *new* nodes a second get a key, fetch deploycfg2, and report `staged` and `complete`. As many
*running* installers, which have their keys, read and report `staged`. Every seventh node runs confluent's apiclient,
if APICLIENT has its path; these nodes are not timed. In the case `rack`, the whole rack installs, 50 nodes at a time.

The bars: no request fails, and every node's last report is stored. If the fault is in another rack, no key request
times out, and the slowest new node takes at most twice as long as without a fault. The whole rack takes no longer than
in confluent's own mode."""

import concurrent.futures
import contextlib
import functools
import itertools
import os
import statistics
import sys
import time
from typing import Iterator, NamedTuple, Optional, Sequence, Union

import faults
from clients import Node, RealNode
from common import duration, header, row
from comparison import AFTERMATH, GIVE_UP, MODES, Attempt, Case, Comparison, Results
from comparison import check_arguments, log, make_parser, run_during
from following import NAMES, in_namespaces
from installing import having, installed
from rack_site import CANDIDATES, RackSite, prepare

APICLIENT = os.environ.get("APICLIENT", "")
RACK = "rack"
CALM = faults.parse("none:25")
CASES = f"{RACK} cut:4 cut:sn1:8 hang:sn2:25 slow:sn2:25 cut:sn2:25 power:sn2:25"
RATE = 4  # nodes a second; new and running ones alternate
REAL_EVERY = 7  # odd, so that there are real ones of both kinds
IN_FLIGHT = 50


class Outcome(NamedTuple):
    nodes: int
    real_nodes: int
    failed_requests: int
    lost_reports: int
    key_timeouts: int
    median: float
    slowest: float
    total: float = 0  # seconds, for the whole rack


def install(node: Node) -> None:
    node.begin_installation()
    node.report("staged")
    node.report("complete")


def continue_installation(node: Node) -> None:
    """The scripts of an installer go on to the report even if a read has failed."""
    try:
        node.request("myattribs")
    finally:
        node.report("staged")


def summarize(site: RackSite, profile: str, attempts: Sequence[Attempt]) -> Outcome:
    site.settle()
    stored = {
        install: installed(site.head, profile),
        continue_installation: having(site.head, "stagedprofile", profile),
    }
    nodes = [attempt.node for attempt in attempts]
    real = {node for node in nodes if isinstance(node, RealNode)}
    times = [attempt.seconds for attempt in attempts if attempt.work is install and attempt.node not in real]
    return Outcome(
        nodes=len(nodes),
        real_nodes=len(real),
        failed_requests=sum(node.failed_requests for node in nodes),
        lost_reports=sum(attempt.node.name not in stored[attempt.work] for attempt in attempts),
        key_timeouts=sum(node.key_timeouts for node in nodes),
        median=statistics.median(times),
        slowest=max(times),
    )


@contextlib.contextmanager
def mixed_nodes(count: int) -> Iterator[list[Node]]:
    nodes = [Node(number + 1) for number in range(count)]
    with contextlib.ExitStack() as cleanup:
        if APICLIENT:
            for index, address in zip(range(1, count, REAL_EVERY), RealNode.ADDRESSES):
                nodes[index] = cleanup.enter_context(contextlib.closing(RealNode(index + 1, address, APICLIENT)))
        yield nodes


def measure_fault(fault: faults.Fault, site: RackSite) -> dict:
    with mixed_nodes(min(RATE * (fault.seconds + AFTERMATH), site.size)) as nodes:
        profile = site.arm(nodes)
        site.synchronize()
        running = nodes[1::2]
        for node in running:
            node.begin_installation()
            node.key_timeouts = node.failed_requests = 0
        site.settle()
        attempts = [Attempt(continue_installation if node in running else install, node, index / len(nodes))
                    for index, node in enumerate(nodes)]
        run_during(site, fault, attempts)
    return summarize(site, profile, attempts)._asdict()


def measure_rack(site: RackSite) -> dict:
    """The time ends with the last node that succeeds."""
    def run(attempt: Attempt) -> float:
        attempt.node.deadline = time.monotonic() + GIVE_UP
        attempt.run()
        return began if attempt.failure else time.monotonic()
    profile = site.arm(["rack1"])
    site.settle()
    attempts = [Attempt(install, Node(number + 1)) for number in range(site.size)]
    began = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(IN_FLIGHT) as pool:
        ends = list(pool.map(run, attempts))
    return summarize(site, profile, attempts)._replace(total=max(ends) - began)._asdict()


def outcome_of(results: Results, mode: str, case: object) -> Optional[Outcome]:
    values = results[mode].get(str(case))
    return Outcome(**values) if values else None


def missed_bars(results: Results, case: Union[faults.Fault, str]) -> Iterator[str]:
    ours = outcome_of(results, "agent", case)
    if ours.failed_requests:
        yield "requests fail"
    if ours.lost_reports:
        yield "reports are lost"
    if case == RACK:
        theirs = outcome_of(results, "own", case)
        if theirs and ours.total > theirs.total:
            yield "slower than confluent's own mode"
    elif case.server not in (faults.ALL, *NAMES, *CANDIDATES):
        if ours.key_timeouts:
            yield "key requests time out"
        if ours.slowest > 2 * outcome_of(results, "agent", CALM).slowest:
            yield "more than twice the time without a fault"


def report(results: Results, cases: Sequence[Union[faults.Fault, str]]) -> bool:
    """Returns whether all bars are met."""
    all_met = True
    header("in rack 1", "mode", "nodes (with apiclient)", "requests failed", "reports lost", "key requests timed out",
           "median new node", "slowest", "bars")
    for case, mode in itertools.product(cases, MODES):
        outcome = outcome_of(results, mode, case)
        if not outcome:
            continue
        verdict = ""
        if mode == "agent":
            missed = "; ".join(missed_bars(results, case))
            verdict = f"**missed:** {missed}" if missed else "met"
            all_met &= not missed
        title = f"the whole rack installs in {duration(outcome.total)}" if case == RACK else case.title
        row(title, MODES[mode], f"{outcome.nodes} ({outcome.real_nodes})", str(outcome.failed_requests),
            str(outcome.lost_reports), str(outcome.key_timeouts), duration(outcome.median), duration(outcome.slowest),
            verdict)
    return all_met


def parse_case(text: str) -> Union[faults.Fault, str]:
    return RACK if text == RACK else faults.parse(text)


def make_case(case: Union[faults.Fault, str]) -> Case:
    if case == RACK:
        return Case(RACK, measure_rack)
    return Case(str(case), functools.partial(measure_fault, case), case.needs_agents)


def main() -> int:
    parser = make_parser(__doc__, nodes=400)
    parser.add_argument("cases", nargs="*", type=parse_case, default=list(map(parse_case, CASES.split())),
                        help=f"they follow one without a fault (default: {CASES})")
    args = parser.parse_args()
    check_arguments(parser, args, [case for case in args.cases if case != RACK])
    if not 2 <= args.nodes <= 5000:
        parser.error("--nodes must be between 2 and 5000")
    if APICLIENT and not os.path.isfile(APICLIENT):
        parser.error(f"{APICLIENT} not found: set APICLIENT to the path of confluent's apiclient")
    if not args.inside:
        return in_namespaces().returncode
    if not APICLIENT:
        log("all nodes are simulated, because APICLIENT is not set")
    prepare(args.inside, args.racks)
    chosen = list(dict.fromkeys([CALM, *args.cases]))
    comparison = Comparison(args, RackSite)
    try:
        comparison.run(list(map(make_case, chosen)))
    finally:
        all_met = report(comparison.results, chosen)
    return 0 if all_met else 1


if __name__ == "__main__":
    sys.exit(main())
