"""Runs cases on a site with racks, with the agent and in confluent's own mode. disturbances.py and racks.py say what is
measured, and compare the results."""

import argparse
import concurrent.futures
import json
import os
import pathlib
import shutil
import sys
import time
from typing import Callable, NamedTuple, Sequence

import faults
from clients import Failure, Node
from following import Server
from harness.base.wait import Timeout
from preflight import TOOLS
from rack_site import Member, RackSite, server_names

MODES = {"agent": "with the agent", "own": "confluent's own"}
AFTERMATH = 10  # seconds in which further clients start; a lease can still expire after the fault
GIVE_UP = 45  # seconds after that, until a client that still waits has failed

Results = dict[str, dict[str, dict]]  # by mode and case


class Attempt:
    """One client's work on a node. `share` says when it starts: 0 with the fault, and 1 at the end of the aftermath."""

    def __init__(self, work: Callable[[Node], None], node: Node, share: float = 0) -> None:
        self.work = work
        self.node = node
        self.share = share
        self.seconds = 0.0
        self.failure = ""

    def run(self) -> None:
        began = time.monotonic()
        try:
            self.work(self.node)
        except Failure as failure:
            self.failure = str(failure)
        self.seconds = time.monotonic() - began


def run_during(site: RackSite, fault: faults.Fault, attempts: Sequence[Attempt]) -> None:
    """Inflicts the fault, and returns when all attempts have ended. None of them waits for another."""
    window = fault.seconds + AFTERMATH
    began = time.monotonic()
    log(f"{fault} begins")
    with concurrent.futures.ThreadPoolExecutor(len(attempts) + 1) as pool:
        futures = [pool.submit(fault.inflict, site)]
        for attempt in sorted(attempts, key=lambda each: each.share):
            time.sleep(max(began + attempt.share * window - time.monotonic(), 0))
            attempt.node.deadline = began + window + GIVE_UP
            futures.append(pool.submit(attempt.run))
    for future in futures:
        future.result()
    for attempt in attempts:
        if attempt.failure:
            log(f"  {attempt.node}, from {attempt.share * window:.1f} s for {attempt.seconds:.1f} s: {attempt.failure}")


def log(message: str) -> None:
    print(time.strftime("%T"), message, file=sys.stderr, flush=True)


def make_parser(description: str, nodes: int) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, epilog=faults.__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--racks", type=int, default=2, choices=range(2, 9), help="default: 2")
    parser.add_argument("--nodes", type=int, default=nodes, help=f"in each rack (default: {nodes})")
    parser.add_argument("--only", choices=[*MODES, "report"], help="one of the two modes, or the report of --results")
    parser.add_argument("--results", type=pathlib.Path, metavar="FILE",
                        help="keeps the results; what this run does not measure is taken from there")
    parser.add_argument("--logs", type=pathlib.Path, metavar="FOLDER", help="gets the logs of the servers")
    parser.add_argument("--inside", metavar="FOLDER", help=argparse.SUPPRESS)
    return parser


def check_arguments(parser: argparse.ArgumentParser, args: argparse.Namespace, cases: Sequence[faults.Fault]) -> None:
    if not os.environ.get("CONFLUENT"):
        parser.error("set CONFLUENT to the folder of confluent, usually /opt/confluent")
    if absent := [tool for tool in TOOLS if not shutil.which(tool)]:
        parser.error(f"these programs are not in PATH: {', '.join(absent)}")
    names = server_names(args.racks)
    for fault in cases:
        if fault.server not in (faults.ALL, *names):
            parser.error(f"there is no server {fault.server}; choose from {', '.join(names)}")


class Case(NamedTuple):
    name: str
    measure: Callable[[RackSite], dict]
    needs_agents: bool = False


class Comparison:
    def __init__(self, args: argparse.Namespace, make_site: Callable[..., RackSite]) -> None:
        self.args = args
        self.make_site = make_site
        self.results: Results = {mode: {} for mode in MODES}
        if args.results and args.results.exists():
            self.results = json.loads(args.results.read_text(encoding="utf-8"))

    def run(self, cases: Sequence[Case]) -> None:
        for mode in MODES:
            left = [case for case in cases if mode == "agent" or not case.needs_agents]
            while left and self.args.only in (None, mode):
                left = self.run_on_new_site(mode, left)

    def run_on_new_site(self, mode: str, cases: Sequence[Case]) -> Sequence[Case]:
        """Returns the cases that are left because confluent's own mode has not recovered from an earlier one. With the
        agent, that is an error."""
        site = self.make_site(Member if mode == "agent" else Server, self.args.inside, self.args.racks, self.args.nodes)
        try:
            site.set_up()
            for done, case in enumerate(cases):
                try:
                    site.restore()
                except Timeout as error:
                    if site.has_agents or not done:
                        raise
                    log(f"the site has not recovered, and is replaced: {error}")
                    return cases[done:]
                self.record(mode, case.name, case.measure(site))
            return []
        except BaseException:
            for server in site.servers.values():
                server.print_logs()
            raise
        finally:
            site.shut_down()
            if self.args.logs:
                self.keep_logs(site, self.args.logs / mode)

    def record(self, mode: str, case: str, result: dict) -> None:
        log(f"{case} is measured ({MODES[mode]}, load {os.getloadavg()[0]:.1f})")
        self.results[mode][case] = result
        if self.args.results:
            self.args.results.write_text(json.dumps(self.results, indent=1), encoding="utf-8")

    @staticmethod
    def keep_logs(site: RackSite, folder: pathlib.Path) -> None:
        for name, server in site.servers.items():
            (folder / name).mkdir(parents=True, exist_ok=True)
            for pattern in ("*.log", "var/log/trace", "var/log/events"):
                for path in pathlib.Path(server.home).glob(pattern):
                    shutil.copy(path, folder / name)
