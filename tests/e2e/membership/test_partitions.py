"""The network between a member and etcd fails in every way that networks do."""

import time

import pytest

from harness.base.wait import holds_for, wait_until


def test_connections_that_are_reset_again_and_again_demote_nobody(world3):
    members = world3.collective(3, ttl=20)
    since = world3.etcd.revision()
    for _ in range(30):
        for member in members:
            member.cut()
        time.sleep(0.1)
    holds_for(lambda: all(m.raw_show()["quorum"] for m in members), 2, "everybody has quorum")
    assert world3.leader_history(since + 1) == []


def test_a_slow_network_demotes_nobody(world3):
    members = world3.collective(3, ttl=6)
    since = world3.etcd.revision()
    for member in members:
        member.network("delay", 0.1)
    holds_for(lambda: all(m.raw_show()["quorum"] for m in members), 10, "everybody has quorum")
    for member in members:
        member.network("pass")
    assert world3.leader_history(since + 1) == []


def test_an_outage_shorter_than_the_ttl_is_survived_as_leader(world):
    members = world.collective(2, ttl=8)
    since = world.etcd.revision()
    members[0].network("blackhole")
    time.sleep(3)
    members[0].network("pass")
    wait_until(lambda: world.settled(members) is members[0], "mgt1 to lead on")
    assert world.leader_history(since + 1) == []


@pytest.mark.timing
@pytest.mark.usefixtures("short_leases")
def test_all_cut_off_and_back_leads_to_one_leader_again(world3):
    members = world3.collective(3)
    for member in members:
        member.network("blackhole")
    for member in members:
        wait_until(lambda m=member: not m.raw_show()["quorum"], "quorum to be lost")
    assert all(m.raw_show()["quorum"] is False for m in members)
    for member in members:
        member.network("pass")
    began = time.monotonic()
    world3.settled(members)
    assert time.monotonic() - began < members[0].ttl + 6


@pytest.mark.usefixtures("short_leases")
def test_a_minority_member_of_etcd_is_left_at_once(world3):
    """The agent's first etcd is cut off from its peers by stopping them, not the agent: a watch on
    it would be silent forever without the leader check."""
    members = world3.collective(2)
    victim, leader = world3.cluster.members[0], world3.cluster.wait_leader()
    for member in world3.cluster.members:
        if member is not victim:
            member.stop()
    # The member must not wait for its lease to end.
    wait_until(lambda: not members[0].raw_show()["quorum"], "quorum to be lost", deadline=15)
    for member in world3.cluster.members:
        if member is not victim:
            member.cont()
    assert leader
    world3.cluster.wait_leader()
    world3.settled(members)


@pytest.mark.takes(17)
@pytest.mark.usefixtures("short_leases")
def test_a_flapping_link_never_makes_two_leaders_and_settles(world3):
    members = world3.collective(3)
    since = world3.etcd.revision()
    for _ in range(4):
        members[0].network("blackhole")
        holds_for(lambda: len(world3.acting_leaders(members)) <= 1, 2, "at most one leader")
        members[0].network("pass")
        holds_for(lambda: len(world3.acting_leaders(members)) <= 1, 2, "at most one leader")
    world3.settled(members)
    moved = [key.value for _, kind, key in world3.leader_history(since + 1) if kind == "PUT"]
    assert len(moved) <= 1, f"leadership moved more than once: {moved}"
