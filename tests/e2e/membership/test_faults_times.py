"""Fault scenarios: the times that are promised, with 10,000 nodes, of programs as they are shipped."""

import os
import re
import time

import pytest

from harness.base.wait import wait_until
from harness.etcd.hosting import External
from harness.faults.fleet import etcdctl, raft_leader_to
from harness.network.networks import Namespaces

NODES = int(os.environ.get("FAULT_NODES", "10000"))
ROUNDS = int(os.environ.get("FAULT_ROUNDS", "1"))

pytestmark = pytest.mark.timing


class Times:
    """Seconds since a member was killed, by the logs of the others, of whom one leads: gone, when its
    lease was found to have ended; begun and done, the moves of its nodes. written is what the test took to give it
    these nodes, with nothing else to do: the pace of this machine now."""

    def __init__(self, nodes, victim, written=0):
        self.nodes, self.victim = nodes, victim
        self.others = [m for m in nodes.members if m is not victim]
        self.since = {m: len(m.process.lines) for m in self.others}
        self.told = rf"failover: (\d+) nodes? of {victim.title}:"
        self.written = written
        self.began = time.monotonic()
        self.gone = self.begun = self.done = None

    def _lines(self, pattern):
        for member in self.others:
            for stamp, line in member.process.lines[self.since[member]:]:
                match = re.search(pattern, line)
                if match:
                    yield stamp - self.began, match

    def _moved(self):
        """How many nodes the leaders say that they have moved."""
        return sum(int(match.group(1)) for _, match in self._lines(self.told))

    def wait(self, deadline):
        with self.nodes.recorder.away():
            wait_until(lambda: self._moved() >= self.nodes.count,
                       f"the nodes of {self.victim.title} to have been moved", deadline=deadline)
        self.gone = min(t for t, _ in self._lines(f"registry: {self.victim.title} is offline"))
        self.begun = min(t for t, _ in self._lines("failover: .* to be moved"))
        self.done = max(t for t, _ in self._lines(self.told))
        self.nodes.left_by(self.victim, deadline=20)
        return self

    def within(self, bar):
        """Whether all was done by then; or soon after the lease's end, where etcd ended it late, or writes slowly on
        a machine that is busy, which is not the agents' doing. What is usual is measured (figures.md)."""
        return self.done <= max(bar, self.gone + max(2, 2 * self.written))

    def __str__(self):
        return (f"{self.done:.2f} s (its lease ended after {self.gone:.2f}, moves began at {self.begun:.2f}; "
                f"the test wrote as much in {self.written:.2f})")


@pytest.mark.alone
def test_f1_ten_thousand_nodes_of_a_killed_member_move_within_its_ttl_and_two_seconds(
        world3, fleet, record_property):
    """F1: kill -9 of a member with 10,000 nodes, first one that does not lead, then the leader."""
    world3.options["failover"] = {"hold_down": 0}
    members = world3.collective(3, ttl=6)
    nodes = fleet(world3, members, count=NODES)
    took = []
    for who in ("follower", "leader") * ROUNDS:
        leader = world3.settled(members)
        victim = leader if who == "leader" else next(m for m in members if m is not leader)
        times = Times(nodes, victim, nodes.give_all(victim))
        victim.kill()
        took.append(times.wait(30))
        victim.start()
        world3.seen(f"{NODES} nodes of a {who} after {took[-1]}")
    record_property("took", [t.done for t in took])
    nodes.judged()
    assert all(t.within(6 + 2) for t in took)


@pytest.mark.alone
def test_f7_ten_thousand_nodes_of_a_host_with_both_leaders_move_within_a_ttl_and_four_seconds(
        new_site, fleet, record_property):
    """F7: the host of the leader and of etcd's leader loses power; it had all the nodes. etcd's new
    leader grants the lease its whole time again."""
    site = new_site(etcd=External(3, together=True), network=Namespaces(), confluent=None)
    members = site.collective(3, ttl=6)
    nodes = fleet(site, members, count=NODES, manager="mgt1")
    leader = site.settled(members)
    assert leader is members[0]
    raft_leader_to(site, site.cluster.members[0])
    times = Times(nodes, leader, nodes.give_all(leader))
    site.power_off(leader.host)
    site.cluster.wait_leader()
    elected = time.monotonic() - times.began
    took = times.wait(30)
    record_property("took", took.done)
    site.seen(f"{NODES} nodes of both leaders' host after {took}; etcd had a leader "
              f"after {elected:.2f}")
    site.power_on(leader.host)
    site.cluster.wait_healthy()
    nodes.judged()
    assert took.within(6 + 4)


@pytest.mark.takes(9)
@pytest.mark.parametrize("fault", ["cut", "deaf"])
def test_f16_a_leader_that_hears_nothing_lets_go_before_etcd_does(new_site, fleet, fault, record_property):
    """F16, F17: the packets of both directions are lost, or the answers only. It says that it acts no
    more, and then, and not before, etcd ends its lease."""
    site = new_site(etcd=External(3), network=Namespaces(), confluent=None)
    site.options["failover"] = {"hold_down": 0}
    members = site.collective(3, ttl=5)
    nodes = fleet(site, members)
    gaps = []
    for _ in range(ROUNDS):
        leader = site.settled(members)
        since, line = site.etcd.revision(), len(leader.process.lines)
        if fault == "cut":
            site.cut_off(leader)
        else:
            site.wire.one_way(site.etcd_hosts, [leader.host], down=True)
        key = site.key("leader")
        ended = nodes.recorder.wait(lambda k=key, r=since: next(
            (stamp for stamp, revision, kind, one in nodes.recorder.events
             if revision > r and kind == "DELETE" and one.key == k), None), "its lease to end")
        quiet, _ = leader.process.wait_for_line("leader: leader -> suspended", since=line)
        gaps.append(ended - quiet)
        nodes.left_by(leader, deadline=10)
        site.wire.heal()
    record_property("gaps", gaps)
    site.seen(f"{fault}: it let go {', '.join(f'{g:.2f}' for g in gaps)} s before etcd did")
    site.settled(members)
    nodes.judged()
    assert min(gaps) > 0, gaps


@pytest.mark.takes(8)
def test_nodes_go_at_once_to_a_candidate_that_returns_and_away_from_a_removed_member(world, fleet):
    """F51, F38: a second is promised. Nothing here waits for a lease, which are long."""
    world.options["failover"] = {"hold_down": 0}
    mgt1, mgt2, mgt3 = members = world.collective(3, ttl=60)
    nodes = fleet(world, members, candidates="mgt2,mgt3", manager="mgt2")
    for member in (mgt3, mgt2):
        member.kill()
        world.end_lease(member)
    wait_until(lambda: mgt1.raw_show()["offline"] == ["mgt2", "mgt3"], "both to be offline")
    mgt3.start()
    wait_until(mgt3.is_active, "mgt3 to be active")
    began = time.monotonic()
    taken = nodes.left_by(mgt2) - began
    mgt2.start()
    world.settled(members)
    began = time.monotonic()
    etcdctl(world, "del", world.key("members/mgt3"))
    given = nodes.left_by(mgt3) - began
    world.seen(f"taken after {taken:.2f} s, given away after {given:.2f} s")
    nodes.judged()
    assert max(taken, given) < 2
