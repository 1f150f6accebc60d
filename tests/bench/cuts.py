"""How soon writes work again after the network between three voters has dropped all packets, and whether a large
snapshot reaches a learner over a slow link. The first needs timeouts on etcd's streams, and the second must not suffer
from them."""

import argparse
import concurrent.futures
import os
import subprocess
import time
import urllib.request

from common import TIMEOUT, default_site, duration, header, row
from harness.base.wait import wait_until
from harness.etcd.own import Server
from harness.network.networks import Namespaces

ENTRIES = 10500  # After CLUSTER_SNAPSHOT_COUNT entries etcd trims its log, so a learner needs a snapshot.


def writes(member: Server) -> bool:
    return member.on_nodes("nodeattrib", "n1", f"info.note={time.monotonic()}").rc == 0


def measure_cuts(lengths: list[int]) -> None:
    with default_site(network=Namespaces()) as site:
        members = site.grown()
        members[0].run("nodedefine n1")
        for seconds in lengths:
            site.settled(members, TIMEOUT)
            site.wire.isolate(*(member.host for member in members))
            time.sleep(seconds)
            site.wire.heal()
            began = time.monotonic()
            for member in members:
                wait_until(lambda member=member: writes(member), "a write", deadline=TIMEOUT, every=0.1)
            row(f"after a cut of {seconds} s, until each member has written", duration(time.monotonic() - began), "5 s")


def transfers(sender: Server, outcome: str) -> int:
    with urllib.request.urlopen(sender.etcd.url + "/metrics", timeout=30, context=sender.client().context) as answer:
        lines = answer.read().decode().splitlines()
    return sum(int(line.split()[-1]) for line in lines if line.startswith(f"etcd_network_snapshot_send_{outcome}"))


def measure_snapshot(mebibytes: int, megabits: int) -> None:
    with default_site(network=Namespaces()) as site:
        (first,) = site.collective(1)
        first.run("nodedefine n1")
        value = os.urandom((mebibytes << 19) // ENTRIES).hex()
        client = first.client()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda number: client.put(f"/ballast/{number}", value), range(ENTRIES)))
        size = int(first.etcd.status()["dbSize"]) >> 20
        limit = f"tc qdisc add dev wire root tbf rate {megabits}mbit burst 128k latency 100ms"
        subprocess.run([*first.host.enter, *limit.split()], check=True)
        began = time.monotonic()
        learner = site.add(first, "mgt2")
        wait_until(lambda: int(learner.etcd.status()["header"]["revision"]) > ENTRIES,
                   "the data", deadline=TIMEOUT, every=0.5)
        took = time.monotonic() - began
        wait_until(lambda: transfers(first, "success"), "etcd to count the snapshot")
        row(f"a snapshot of {size} MiB reaches a learner at {megabits} Mbit/s",
            f"{duration(took)}; {transfers(first, 'failures')} transfers failed", "none fails")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cuts", type=int, nargs="*", default=[8, 30, 60, 130], metavar="SECONDS")
    parser.add_argument("--mebibytes", type=int, default=100, help="of data in the snapshot")
    parser.add_argument("--megabits", type=int, default=10, help="a second, to the learner")
    args = parser.parse_args()
    header("measured", "value", "bar")
    measure_cuts(args.cuts)
    measure_snapshot(args.mebibytes, args.megabits)


if __name__ == "__main__":
    main()
