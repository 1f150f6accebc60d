"""What idle members cost: one site with the built-in etcd and default options grows to each of the sizes, and is
measured there. By itself, with COLLECTIVED, COLLECTIVE and ETCD in the environment: members.py [--seconds N]
[SIZE...], which prints a Markdown table.

All servers are on this host. The last column is not measured: it continues the line through the first and the last
size."""

import argparse
import concurrent.futures
import os
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

from harness.base.wait import wait_until  # noqa: E402 needs the path above
from harness.etcd import detached  # noqa: E402 needs the path above
from harness.etcd.own import Server  # noqa: E402 needs the path above
from harness.etcd.traffic import Traffic  # noqa: E402 needs the path above
from harness.site import Site  # noqa: E402 needs the path above

TTL = 6  # the default
MEMBERS_MAX = 500
GROWTH_MAX = 1.25  # what counts as "does not grow": two measurements of one size differ by up to this factor

AGENT = "processor time of an agent, median (% of a core)"
ETCD = "processor time of the three etcd together (% of a core)"


def mebibytes(pid: int, field: str) -> float:
    with open(f"/proc/{pid}/status", encoding="utf-8") as f:
        return next(int(line.split()[1]) for line in f if line.startswith(field + ":")) / 1024


def grow(site: Site, size: int) -> None:
    first = site.agents[0]
    # started here, because a process of the harness ends with the thread that has started it
    added = [site.agent(f"mgt{number}", ttl=TTL) for number in range(len(site.agents) + 1, size + 1)]

    def join(server: Server) -> None:
        answer = server.join(first, first.invite(server.title))
        assert answer.rc == 0, answer
    with site.set_up(), concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(join, added))
    wait_until(lambda: len(first.raw_show()["active"]) == size - 1, f"{size} members to be active")
    time.sleep(6)  # a new member tests its ports, writes what it has found, and closes those connections


def measure(site: Site, seconds: float) -> dict[str, float]:
    name = site.agents[0].leader()
    leader = next(m.process.popen.pid for m in site.agents if m.title == name)
    agents = [m.process.popen.pid for m in site.agents]
    etcds = [one.pid for one in detached.find(site.folder, detached.ETCD)]
    traffic, began = Traffic.of(site), time.monotonic()
    before = {pid: detached.cpu_seconds(pid) for pid in agents + etcds}
    time.sleep(seconds)
    cpu = {pid: (detached.cpu_seconds(pid) - used) * 100 / seconds for pid, used in before.items()}
    traffic, took = Traffic.of(site).since(traffic), time.monotonic() - began
    return {
        AGENT: statistics.median(cpu[pid] for pid in agents),
        "processor time of the leader's agent (% of a core)": cpu[leader],
        ETCD: sum(cpu[pid] for pid in etcds),
        "processor time of the busiest etcd (% of a core)": max(cpu[pid] for pid in etcds),
        "requests to etcd (1/s)": traffic.requests / took,
        "their messages and those of watches (kB/s)": traffic.size / took / 1000,
        "resident memory of an agent, median (MiB)": statistics.median(mebibytes(pid, "VmRSS") for pid in agents),
        "of that, not shared (MiB)": statistics.median(mebibytes(pid, "RssAnon") for pid in agents),
        "resident memory of the largest etcd (MiB)": max(mebibytes(pid, "VmRSS") for pid in etcds),
        "supervisors": len(detached.find(site.folder, detached.SUPERVISOR)),
    }


def number(value: float) -> str:
    return f"{value:.0f}" if abs(value) >= 100 else f"{value:.3g}"


def table(results: dict[int, dict[str, float]]) -> list[str]:
    few, many = min(results), max(results)
    lines = [f"| idle members | {' | '.join(map(str, results))} | n | {MEMBERS_MAX}, calculated |",
             "|---" * (len(results) + 3) + "|"]
    for what, first in results[few].items():
        slope = (results[many][what] - first) / (many - few)
        base = first - slope * few
        # a cost that seems to fall is noise
        formula = f"{number(base)} + {slope:.2g} n" if slope > 0 else number(first)
        lines.append(f"| {what} | {' | '.join(number(one[what]) for one in results.values())} | {formula} | "
                     f"{number(max(first, base + slope * MEMBERS_MAX))} |")
    lines += ["", f"| from {few} to {many} members | factor | bar | holds |", "|---|---|---|---|"]
    bars = (("an agent's processor time", AGENT, GROWTH_MAX), ("etcd's processor time", ETCD, many / few))
    for label, what, bar in bars:
        factor = results[many][what] / results[few][what]
        lines.append(f"| {label} | {factor:.2f} | at most {bar:.3g} | {'yes' if factor <= bar else 'no'} |")
    return lines


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sizes", type=int, nargs="*", default=[10, 50, 150], help="two or more, from 3 to 250")
    parser.add_argument("--seconds", type=float, default=24, help="for each size; two periods of the tests of ports")
    args = parser.parse_args()
    sizes = sorted(set(args.sizes))
    if len(sizes) < 2 or sizes[0] < 3 or sizes[-1] > 250:
        parser.error("give two or more sizes from 3 to 250")
    results = {}
    site = Site(confluent=None)
    try:
        site.grown(3, ttl=TTL)
        for size in sizes:
            grow(site, size)
            print(f"{size} members after {time.monotonic() - site.began:.0f} s", file=sys.stderr, flush=True)
            results[size] = measure(site, args.seconds)
    finally:
        for text in site.shut_down():
            print(text, file=sys.stderr)
        # also if this host can't carry the largest size
        if len(results) > 1:
            print("\n".join(table(results)))


if __name__ == "__main__":
    main()
