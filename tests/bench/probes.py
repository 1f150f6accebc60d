"""What the probes of BMCs cost a large site: packets, writes to etcd, and processor time. It needs root.

Three heads are candidates of all racks, and each other member of its share. A rack is one network, and its BMCs have
names in /etc/hosts. All servers and BMCs are on this host."""

import argparse
import collections
import json
import statistics
import time

from common import TIMEOUT, cpu_seconds, default_site, header, row, wait_until
from harness.etcd import detached
from harness.etcd.own import Server
from harness.network.probed import ProbedBmcs
from harness.site import Site

HEADS = 3
TTL = 30  # seconds; all members share this host's processors


def build(site: Site, bmcs: ProbedBmcs, size: int, everywhere: bool) -> list[Server]:
    members = site.grown(HEADS, prepare=bmcs.prepare, ttl=TTL)
    for number in range(HEADS + 1, size + 1):
        members.append(site.agent(f"mgt{number}", prepare=bmcs.prepare, ttl=TTL))
        site.join(members[-1], "-n")
    site.run(f"nodegroupdefine compute {bmcs.attributes}")
    shares = members[HEADS:]
    for first, member in enumerate(shares[:bmcs.racks], 1):
        candidates = f"mgt[1:{size}]" if everywhere else f"mgt[1:{HEADS}],{member.title}"
        nodes = ",".join(f"r{rack}n[1:{bmcs.places}]" for rack in range(first, bmcs.racks + 1, len(shares)))
        site.run(f"nodegroupdefine share{first} collective.managercandidates={candidates} "
                 f"collective.manager={member.title}")
        site.run(f"nodedefine {nodes} groups=compute,share{first}")
    wait_until(lambda: len({node.split("n")[0] for title, node in bmcs.packets.copy() if title == "mgt1"}) == bmcs.racks
               and len(site.etcd.list(site.key("reach/"))) == size, "all members to probe", deadline=TIMEOUT, every=1)
    return members


def measure(site: Site, bmcs: ProbedBmcs, members: list[Server], label: str, seconds: float) -> None:
    pids = [member.process.popen.pid for member in members]
    pids += [one.pid for one in detached.find(site.folder, detached.ETCD)]
    revision, packets, used = site.etcd.revision(), bmcs.packets.copy(), [cpu_seconds(pid) for pid in pids]
    time.sleep(seconds)
    cpu = [(cpu_seconds(pid) - before) * 100 / seconds for pid, before in zip(pids, used)]
    agents, etcds = cpu[:len(members)], cpu[len(members):]
    sent, received = collections.Counter(), collections.Counter()
    for (title, node), count in (bmcs.packets.copy() - packets).items():
        sent[title] += count
        received[node] += count
    row(label, f"{max(sent.values()) / seconds:.0f}", f"{max(received.values()) / seconds:.1f}",
        str(len(site.etcd.history(site.key("reach/"), revision + 1))), f"{max(agents):.1f}",
        f"{statistics.median(agents):.1f}", f"{max(etcds):.1f}")


def count_due(site: Site, member: Server) -> int:
    networks = json.loads(site.etcd.get(site.key(f"reach/{member.title}")).value)["networks"]
    return sum(network["state"] in ("lost", "due") for network in networks)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--members", type=int, default=50, help="from 4 to 100")
    parser.add_argument("--racks", type=int, default=500, help="at least as many as members")
    parser.add_argument("--places", type=int, default=40, choices=range(1, 64), metavar="N", help="nodes in a rack")
    parser.add_argument("--seconds", type=float, default=64, help="for each row; a loss is found within 45")
    parser.add_argument("--everywhere", action="store_true", help="all members are candidates of all racks")
    args = parser.parse_args()
    if not HEADS < args.members <= min(100, args.racks) or args.racks > 500:
        parser.error("give 4 to 100 members, and from as many to 500 racks")
    racks = range(1, args.racks + 1)
    with default_site() as site:
        bmcs = ProbedBmcs(site, args.racks, args.places)
        members = build(site, bmcs, args.members, args.everywhere)
        time.sleep(args.seconds / 2)  # the caches are written, and the leader plans
        header(f"{args.places * args.racks:,} nodes in {args.racks} networks, {args.members} members",
               "packets of the busiest member (1/s)", "packets to the busiest BMC (1/s)", "writes to etcd",
               "busiest agent (% of a core)", "median agent (% of a core)", "busiest etcd (% of a core)")
        measure(site, bmcs, members, "all BMCs answer", args.seconds)
        bmcs.dark.update(racks[::10])
        measure(site, bmcs, members, "a tenth of the racks goes dark", args.seconds)
        bmcs.cut.update((members[1].title, rack) for rack in racks)
        measure(site, bmcs, members, "and a head loses all its routes", args.seconds)
        assert count_due(site, members[1]) == len(racks) - len(bmcs.dark), "the loss was not found"


if __name__ == "__main__":
    main()
