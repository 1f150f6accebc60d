"""Who leads when a process ends, hangs or comes back."""

import shutil
import time

import pytest

from harness.base.wait import holds_for, wait_until
from harness.network.httpproxy import HttpProxy


def new_leader(world, old):
    key = world.leader_key()
    return key and key.value != old and key.value


@pytest.mark.timing
@pytest.mark.usefixtures("short_leases")
def test_a_leader_that_is_told_to_end_hands_over_within_a_second(world3, record_property):
    members = world3.collective(3)
    leader = world3.settled(members)
    began = time.monotonic()
    leader.process.expected_exit = True
    leader.process.signal(15)
    wait_until(lambda: new_leader(world3, leader.title), "a new leader", every=0.01)
    took = time.monotonic() - began
    record_property("handover", took)
    assert leader.process.ended() == 0
    assert took < 1, took


def lease_ends(world, member):
    """When etcd will end it unless it is renewed, to the second."""
    lease = world.etcd.get(world.key(f"active/{member.title}")).lease
    return time.monotonic() + int(world.etcd.call("/v3/lease/timetolive", {"ID": str(lease)})["TTL"])


@pytest.mark.smoke
def test_a_restart_within_the_ttl_moves_nothing(world):
    mgt1, mgt2 = world.collective(2, ttl=20)
    since = world.etcd.revision()
    active = world.etcd.get(world.key("active/mgt2"))
    mgt2.term()
    ended = time.monotonic()
    mgt2.start()
    wait_until(mgt2.is_active, "mgt2 to be active")
    now = world.etcd.get(world.key("active/mgt2"))
    gone = [kind for _, kind, _ in world.etcd.history(world.key("active/mgt2"), since + 1)
            if kind == "DELETE"]
    assert gone == [], "it was never away for the others"
    assert now.create_revision == active.create_revision
    assert world.leader_history(since + 1) == []
    wait_until(lambda: lease_ends(world, mgt2) > ended + mgt2.ttl + 1, "the new process to renew the lease")
    assert mgt1.raw_show()["offline"] == [], "mgt2 stays active"


@pytest.mark.usefixtures("short_leases")
def test_a_leader_killed_and_started_at_once_leads_on_or_hands_over_cleanly(world):
    members = world.collective(2)
    since = world.etcd.revision()
    members[0].kill()
    members[0].start()
    leader = world.settled(members)
    assert world.acting_leaders(members) == [leader.title]
    values = [key.value for _, kind, key in world.leader_history(since + 1) if kind == "PUT"]
    assert len(values) <= 1, f"leadership moved more than once: {values}"


@pytest.mark.usefixtures("short_leases")
def test_a_leader_paused_beyond_its_ttl_writes_nothing_before_it_knows_where_it_stands(world3):
    members = world3.collective(3)
    old = world3.settled(members)
    others = [m for m in members if m is not old]
    old.stop()
    wait_until(lambda: new_leader(world3, old.title), "a new leader")
    new = wait_until(lambda: world3.acting_leaders(others), "it to act")[0]
    since = world3.etcd.revision()
    old.cont()
    seen = set()

    def settled():
        facts = old.raw_show()
        seen.add(facts["leader"] if facts["quorum"] else None)
        return facts["quorum"] and facts["leader"] == new
    wait_until(settled, "the old leader to see the new one", every=0.005)
    assert old.title not in seen, "it called itself leader after the pause"
    world3.settled(members)
    changes = world3.etcd.history("/confluent/", since + 1)
    mine = {world3.key(f"active/{old.title}")}
    foreign = [(r, kind, key.key) for r, kind, key in changes
               if key.key not in mine and key.key != world3.key("pulse") and
               not (key.key.startswith(world3.key("presence/")) and f"Z-{new}-" in key.key)]
    assert foreign == [], "it changed nothing but its own active key"
    assert world3.leader_key().value == new


@pytest.mark.takes(10)
@pytest.mark.usefixtures("short_leases")
def test_a_leader_with_quorum_but_without_a_valid_lease_does_not_name_itself(world):
    """Its keepalives arrive, but get no answer. So its key stays in etcd, and it can't know that."""
    def on_request(_proxy, connection, path, _body):
        connection.note = path

    def on_answer(_proxy, connection, _data):
        if (connection.note or "").endswith("/keepalive"):
            raise ConnectionResetError

    def suspended_with_quorum():
        show, status = mgt1.raw_show(True), mgt1.ask("status")
        states = {row["machine"]: row["state"] for row in show["machines"]}
        return states["leader"] == "suspended" and show["quorum"] and status["quorum"] and (show, status)

    world.net.kind = HttpProxy
    mgt1, _ = world.found()
    world.settled([mgt1])
    (proxy,) = mgt1.proxies
    proxy.on_request, proxy.on_answer = on_request, on_answer
    show, status = wait_until(suspended_with_quorum, "a read to restore the quorum of the suspended leader")
    assert (show["leader"], show["active"]) == ("", ["mgt1"])
    assert (status["leader"], status["members"][0]["state"]) == ("", "active")
    proxy.on_answer = None
    assert world.settled([mgt1]) is mgt1


@pytest.mark.takes(18)
@pytest.mark.usefixtures("short_leases")
def test_two_agents_with_one_name_do_not_fight(world):
    mgt1, mgt2 = world.collective(2)
    active = world.etcd.get(world.key("active/mgt2"))
    twin = world.agent("twin", start=False)
    shutil.rmtree(twin.config_dir)
    shutil.copytree(mgt2.config_dir, twin.config_dir)
    twin.start()

    def refused():
        facts = twin.raw_show()
        return facts["state"] == "refused" and facts
    facts = wait_until(refused, "the second to be refused")
    twin.process.wait_for_line("mgt2")
    assert facts.get("note"), "show says why"
    since = world.etcd.revision()
    holds_for(lambda: world.etcd.get(world.key("active/mgt2")).create_revision ==
              active.create_revision, 6, "the first keeps its key")
    touched = [kind for _, kind, key in world.etcd.history(world.key("active/mgt2"), since + 1)]
    assert touched == [], "nobody fights over it"
    assert mgt2.is_active()
    mgt2.kill()
    wait_until(twin.is_active, "the second to take the place that is free now", deadline=mgt2.ttl + 6)
    assert mgt1.raw_show()["active"] == ["mgt2"]
