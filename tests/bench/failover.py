"""How long nodes are without a manager after its server has lost power: three members with the built-in etcd, one of which
manages all nodes. Its agent, supervisor and etcd are killed; the time ends when etcd has another manager for the last node.
By itself, with COLLECTIVED, COLLECTIVE and ETCD in the environment: failover.py [--nodes N] [--kills N], which prints a
Markdown table.

Each kill follows a renewal of the member's lease at once, which is the worst moment; the best one is a third of the TTL
shorter. The times come from a watch of an etcd that stays. Options are the defaults, except that failover.hold_down and
failover.start_delay are 0: they would delay a failure that follows another one within a minute."""

import argparse
import collections
import json
import signal
import sys
import threading
import time
import typing

from common import spread
from harness.base.wait import wait_until
from harness.etcd import detached
from harness.etcd.etcdclient import Key, b64, prefix_end
from harness.etcd.own import Server
from harness.site import Site

TTL = 6  # the default


class Case(typing.NamedTuple):
    name: str
    leads: bool
    leads_etcd: bool
    bar: float  # seconds


CASES = (Case("a follower", False, False, TTL + 1.5), Case("the leader", True, False, TTL + 1.5),
         Case("the leader, with etcd's leader", True, True, TTL + 3))


class Times(typing.NamedTuple):
    """Seconds."""
    total: float
    lease: float    # until etcd has ended the lease; its election is a part of that
    delay: float    # from then until the first moves are written
    writing: float  # from then until the last ones are
    etcd: float     # processor time of the two that stay, after the end of the lease
    agents: float


class Watch:
    """When one etcd has reported the changes of active keys and of the history. Each transaction of moves writes its counts
    into the history, so there is no need to watch the nodes, which would cost as much as a further member."""

    def __init__(self, site: Site, server: Server) -> None:
        self.active, self.history = site.key("active/"), site.key("history/")
        self.gone: dict[str, float] = {}
        self.entries: dict[str, dict] = {}
        self.first = self.last = 0.0
        client = server.client()
        since = str(client.revision() + 1)
        requests = [{"key": b64(prefix), "range_end": b64(prefix_end(prefix)), "start_revision": since}
                    for prefix in (self.active, self.history)]
        self.streams = [client._open(server.etcd.url, "/v3/watch", {"create_request": request}, 60)  # noqa: SLF001
                        for request in requests]
        self.threads = [threading.Thread(target=self.run, args=(stream,), daemon=True) for stream in self.streams]
        for thread in self.threads:
            thread.start()

    def run(self, stream: typing.Iterable[bytes]) -> None:
        try:
            for line in stream:
                now = time.monotonic()
                for event in json.loads(line).get("result", {}).get("events", []):
                    self.take(now, event.get("type", "PUT"), Key(event["kv"]))
        except Exception:  # pylint: disable=broad-except
            return  # closed, at any place of an answer

    def take(self, now: float, kind: str, key: Key) -> None:
        if kind == "DELETE" and key.key.startswith(self.active):
            self.gone.setdefault(key.key[len(self.active):], now)
        elif kind == "PUT" and key.key.startswith(self.history):
            entry = json.loads(key.value)
            if entry["kind"] == "failover":
                self.first, self.last = self.first or now, now
                self.entries[key.key] = entry

    def moved(self, member: str) -> int:
        return sum(move["nodes"] for entry in list(self.entries.values()) for move in entry["moves"]
                   if move["from"] == member)

    def close(self) -> None:
        for stream in self.streams:
            try:
                stream.fp.raw._sock.shutdown(2)  # noqa: SLF001
            except (OSError, AttributeError):
                pass
        for thread, stream in zip(self.threads, self.streams):
            thread.join(5)
            stream.close()


class Failover:
    def __init__(self, site: Site, nodes: int) -> None:
        self.site, self.nodes = site, nodes
        self.members = site.grown(3, ttl=TTL)
        self.members[0].run("nodegroupdefine compute collective.managercandidates=mgt1,mgt2,mgt3")
        self.members[0].run(f"nodedefine n1-n{nodes} groups=compute")

    def lead_etcd(self, server: Server) -> None:
        def leads() -> bool:
            by_id = {m.etcd.status()["header"]["member_id"]: m for m in self.members}
            leader = by_id.get(server.etcd.status().get("leader"))
            if leader and leader is not server:
                leader.client().call("/v3/maintenance/transfer-leadership",
                                     {"targetID": server.etcd.status()["header"]["member_id"]})
            return leader is server
        wait_until(leads, f"{server.title} to have etcd's leader")

    def await_renewal(self, victim: Server, other: Server) -> None:
        """etcd names the time that a lease has left in whole seconds."""
        client = other.client()
        lease = {"ID": str(client.get(self.site.key(f"active/{victim.title}")).lease)}
        lowest = TTL

        def renewed() -> bool:
            nonlocal lowest
            left = int(client.call("/v3/lease/timetolive", lease).get("TTL", 0))
            lowest = min(lowest, left)
            return left > lowest
        wait_until(renewed, f"{victim.title} to renew its lease", every=0.005)

    def one(self, case: Case) -> Times:
        leader = self.site.settled(self.members)
        victim = leader if case.leads else next(m for m in self.members if m is not leader)
        other = next(m for m in self.members if m is not victim)
        other.run(f"nodeattrib n1-n{self.nodes} collective.manager={victim.title}")
        self.lead_etcd(victim if case.leads_etcd else other)
        watch = Watch(self.site, other)
        processes = sorted(detached.find(victim.home), key=lambda one: detached.KINDS.index(one.kind))
        others = [one for m in self.members if m is not victim for one in detached.find(m.home)]
        victim.process.expected_exit = True
        self.await_renewal(victim, other)
        began = time.monotonic()
        for process in processes:
            process.signal(signal.SIGKILL)
        victim.power_off()
        wait_until(lambda: victim.title in watch.gone, "the lease to end", every=0.02)
        before = [one.cpu_seconds() for one in others]
        wait_until(lambda: watch.moved(victim.title) >= self.nodes, "all nodes to have another manager", every=0.05)
        cpu = collections.Counter()
        for one, used in zip(others, before):
            cpu[one.kind] += one.cpu_seconds() - used
        watch.close()
        managers = collections.Counter(self.site.managers().values())
        assert sum(managers.values()) == self.nodes and victim.title not in managers, managers
        victim.power_on()
        self.site.wait_voters(3)
        gone = watch.gone[victim.title]
        return Times(watch.last - began, gone - began, watch.first - gone, watch.last - watch.first,
                     cpu[detached.ETCD], cpu[detached.AGENT])


def table(nodes: int, kills: int) -> list[str]:
    took: dict[Case, list[Times]] = {case: [] for case in CASES}
    site = Site(confluent=None, failover={"hold_down": 0, "start_delay": 0})
    try:
        failover = Failover(site, nodes)
        for case in CASES * kills:
            took[case].append(failover.one(case))
            print(f"{case.name}:", *(f"{part} {seconds:.2f}" for part, seconds in took[case][-1]._asdict().items()),
                  file=sys.stderr, flush=True)
    except AssertionError:
        print(site.dump()[-30000:], file=sys.stderr)
        raise
    finally:
        for text in site.shut_down():
            print(text, file=sys.stderr)
    lines = [f"| loses power (n = {kills}) | until all {nodes:,} nodes have another manager | of that: until the lease ends "
             "| until the first moves | until the last ones | processor time of two etcd | of two agents | bar | holds |",
             "|---" * 9 + "|"]
    for case, times in took.items():
        holds = sum(one.total <= case.bar for one in times)
        lines.append(f"| {case.name} | {' | '.join(spread(part) for part in zip(*times))} | {case.bar:g} s | "
                     f"{holds} of {kills} |")
    return lines


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=10000)
    parser.add_argument("--kills", type=int, default=3, help="of each kind")
    args = parser.parse_args()
    print("\n".join(table(args.nodes, args.kills)))


if __name__ == "__main__":
    main()
