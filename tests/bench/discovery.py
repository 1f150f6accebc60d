"""Times confluent's nodediscover with all devices on one member, and through `collective on --all` with three members.
The cases take turns, so that they share the machine's changes of speed. Needs root and CONFLUENT."""

import argparse
import itertools
import pathlib
import statistics
import sys

from common import TIMEOUT, header, row, spread
from harness.etcd.hosting import External
from harness.member.agent import COMMAND
from harness.site import Site
from harness.standins.follower_discovery import devices, mac

RATIO_MAX = 1.5
SINGLE, ONE, SPREAD, SHARED = "one member", "`--all`, one has all", "each has a third", "each has all"
CASES = SINGLE, ONE, SPREAD, SHARED


def place(site: Site, case: str, count: int) -> None:
    for index, server in enumerate(site.servers):
        numbers = range(index, count, 3) if case == SPREAD else range(count)
        if index and case in (SINGLE, ONE):
            numbers = range(0)
        server.control("see", devices(numbers), timeout=TIMEOUT)


def measure(site: Site, case: str, words: str, mark: str, count: int) -> float:
    """The output has to have the mark that many times."""
    prefix = () if case == SINGLE else (COMMAND, "on", "--all")
    answer = site.servers[0].system.ask("env", f"CONFLUENT_HOST={site.agents[0].socket}", *prefix, "nodediscover",
                                        *words.split(), timeout=TIMEOUT)
    assert (answer.rc, answer.err, answer.out.count(mark)) == (0, "", count), answer
    return answer.seconds


def run(site: Site, count: int, rounds: int, imported: int) -> float:
    """Returns the highest ratio of `list`."""
    times: dict[str, dict[str, list[float]]] = {}
    table = pathlib.Path(site.folder, "nodes.csv")
    table.write_text("node,mac\n" + "".join(f"d{n},{mac(n)}\n" for n in range(imported)), encoding="ascii")

    def note(title: str, case: str, seconds: float) -> None:
        times.setdefault(title, {}).setdefault(case, []).append(seconds)

    for _, case in itertools.product(range(rounds), CASES):
        place(site, case, count)
        for words in ("list", "list -f mac,switch,port", "clear"):
            note(f"`{words}`", case, measure(site, case, words, "02:d1:00", count))
        if imported:
            place(site, case, imported)
            note(f"`assign -i`, {imported} devices", case,
                 measure(site, case, f"assign -i {table}", "Discovered", imported))
            site.run(f"noderemove d[0:{imported - 1}]")
    header(f"{count:,} devices", *CASES)
    for title, cases in times.items():
        row(title, *(spread(cases[case]) for case in CASES))
    medians = [statistics.median(times["`list`"][case]) for case in CASES]
    return max(medians) / medians[0]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--devices", type=int, default=1000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--imported", type=int, default=20, help="rows of the CSV file; 0: no import")
    args = parser.parse_args()
    site = Site(etcd=External())
    try:
        ratio = run(site.start(), args.devices, args.rounds, args.imported)
    finally:
        for text in site.shut_down():
            print(text, file=sys.stderr)
    if ratio > RATIO_MAX:
        sys.exit(f"the list of three members takes {ratio:.2f} times as long as that of one, more than {RATIO_MAX}")


if __name__ == "__main__":
    main()
