"""What it costs that any member takes requests for the hardware of all nodes: a Markdown table. Three members with the
built-in etcd have a stand-in for confluent behind each; whatever is compared is measured in turns.

The stand-in can take a time for each node (--pace). It waits meanwhile and uses no processor, so three of them work at
the same time as on three servers, whatever this machine has. Confluent needs some 3 ms of processor time for a node."""

import argparse
import statistics
import time

from common import cpu_seconds, default_site, duration, header, row
from harness.base.wait import wait_until
from harness.confluent.hardware import managed, states, with_programs
from harness.member.wire import Session
from harness.standins.standin import StandIn

WARM_UP = 20
HOP_BAR = 0.002  # seconds


class Site:
    """Three members, a program for each, and nodes of which each member manages a third."""

    def __init__(self, world, nodes):
        self.world, self.nodes = world, nodes
        with world.set_up():
            self.members = with_programs(world, "--any")
        world.wait_voters(3)
        self.managers = managed(self.members, nodes)
        self.wait_for_programs()

    def restart_programs(self, *options):
        for title, program in self.world.hardware.items():
            program.process.kill()
            self.world.hardware[title] = StandIn(program.path, "--any", *options)
        self.wait_for_programs()

    def wait_for_programs(self):
        """Each program has been given its nodes, and each member reaches all programs."""
        for title, program in self.world.hardware.items():
            count = list(self.managers.values()).count(title)
            wait_until(lambda p=program, n=count: self.has_nodes(p, n), f"the program of {title} to have its nodes")
        for member in self.members:
            wait_until(lambda m=member: self.complete(m.request("retrieve", self.all_nodes())),
                       f"{member.title} to reach all programs")

    @staticmethod
    def has_nodes(program, count):
        with Session(program.path, 30) as session:
            return len(session.ask("retrieve", "/nodes/")) == count

    def all_nodes(self):
        """What `nodepower` requests."""
        return f"/noderange/n1-n{self.nodes}/power/state"

    def complete(self, frames):
        """An answer for each node, and none of them an error."""
        found = states(frames)
        return len(found) == self.nodes and all("state" in about for about in found.values())

    # what is measured

    def hop(self, requests):
        """One node, one request after the other on a connection that stays open."""
        other = next(node for node, manager in self.managers.items() if manager == "mgt2")
        ways = {
            "directly": (self.world.hardware["mgt1"].path, "n1"),
            "at its manager": (self.members[0].socket, "n1"),
            "at another member": (self.members[0].socket, other),
        }
        sessions = {way: Session(path, 30) for way, (path, _) in ways.items()}
        took = {way: [] for way in ways}
        order = list(ways)
        for _ in range(WARM_UP + requests):
            order.append(order.pop(0))  # whoever is first finds the processor's caches cold
            for way in order:
                began = time.perf_counter()
                (answer,) = sessions[way].ask("retrieve", f"/nodes/{ways[way][1]}/power/state")
                took[way].append(time.perf_counter() - began)
                assert answer == {"state": {"value": "on"}}, answer
        for session in sessions.values():
            session.close()
        medians = {way: statistics.median(values[WARM_UP:]) for way, values in took.items()}
        direct = medians.pop("directly")
        for way, median in medians.items():
            row(f"one node, asked {way}", duration(direct), duration(median),
                f"{(median - direct) * 1000:+.2f} ms (bar: {HOP_BAR * 1000:g} ms)")

    def timed(self, path):
        """Seconds for all nodes, from connecting to the last frame."""
        began = time.perf_counter()
        with Session(path, 120) as session:
            frames = session.ask("retrieve", self.all_nodes())
        took = time.perf_counter() - began
        assert self.complete(frames), frames[-3:]
        return took

    def all_at_once(self, rounds, what):
        """All nodes: one program that has them all, beside three members with a third each."""
        pairs = [(self.timed(self.world.hardware["mgt1"].path), self.timed(self.members[0].socket))
                 for _ in range(rounds)]
        alone, three = map(statistics.median, zip(*pairs))
        row(what, duration(alone), duration(three), f"{alone / three:.1f} times as fast")

    def slow_client(self):
        """A client that requests all nodes again and again and reads nothing, until nothing moves any more."""
        session = Session(self.members[0].socket, 30)
        session.sock.setblocking(False)
        request = b'{"operation":"retrieve","path":"%s"}' % self.all_nodes().encode()
        try:
            for _ in range(1000):
                session.sock.send((1 << 24 | len(request)).to_bytes(4, "big") + request)
        except BlockingIOError:
            pass
        seen = {"time": time.monotonic(), "spent": 0.0}

        def still():
            spent = sum(cpu_seconds(program.process.pid) for program in self.world.hardware.values())
            if spent - seen["spent"] > 0.001:
                seen.update(time=time.monotonic(), spent=spent)
            return time.monotonic() - seen["time"] > 1
        wait_until(still, "the slow client's answers to stop", every=0.2)
        return session


def measure(site, args):
    header("power state of", "one stand-in, directly", "through the agents", "difference")
    site.hop(args.requests)
    site.all_at_once(args.rounds, f"{args.nodes:,} nodes")
    with site.slow_client():
        site.all_at_once(args.rounds, "the same beside a client that requests everything and reads nothing")
    site.restart_programs("--pace", str(args.pace))
    site.all_at_once(1, f"{args.nodes:,} nodes, if a stand-in needs {args.pace * 1000:g} ms for each")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--requests", type=int, default=500, help="for one node, of each kind")
    parser.add_argument("--nodes", type=int, default=1000)
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--pace", type=float, default=0.003, help="seconds that a program needs for a node")
    args = parser.parse_args()
    with default_site() as world:
        try:
            measure(Site(world, args.nodes), args)
        finally:
            for program in getattr(world, "hardware", {}).values():
                program.process.kill()


if __name__ == "__main__":
    main()
