"""A server that shuts down hands over its consoles, nodes and leaderships. The leases are long, so nothing here is
the result of their end. test_own_etcd_machines.py has the same with systemd."""

import signal
import time

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.etcd import detached
from harness.etcd.hosting import BuiltIn, External
from harness.faults.load import Load
from harness.member.agent import spawn_command
from harness.releases import released

NODES = 300
SOON = 20  # seconds; less than a lease has left
WAIT = 3  # seconds that a running change gets


@pytest.fixture(autouse=True)
def long_leases(monkeypatch):
    for kind in (BuiltIn, External):
        monkeypatch.setattr(kind, "ttl", 60)


def define(member, manager):
    member.run("nodegroupdefine compute collective.managercandidates=mgt[1:3]")
    member.run(f"nodedefine n1-n{NODES} groups=compute collective.manager={manager.title}")


def managers(site):
    return set(site.managers().values())


def moved_to(site, *members):
    wait_until(lambda: managers(site) == {m.title for m in members}, "the nodes to have moved", deadline=SOON)


def is_registered(site, member):
    return site.etcd.get(site.key(f"active/{member.title}")) is not None


def leads_etcd(member):
    status = member.etcd.status()
    return status["leader"] == status["header"]["member_id"]


def shut_down(*members):
    """With the two signals that systemd sends."""
    for member in members:
        member.process.expected_exit = True
        member.process.signal(signal.SIGUSR1)
    for member in members:
        assert member.term() == 0


@pytest.mark.takes(10)
@pytest.mark.smoke
def test_the_leader_hands_everything_over_and_no_write_fails(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2, mgt3 = members = site.grown()
    define(mgt2, mgt1)
    mgt2.restart()
    assert site.settled(members) is mgt1 and not mgt2.history("shutdown")
    leader = wait_until(lambda: next((m for m in members if leads_etcd(m)), None), "etcd to have a leader")
    if leader is not mgt1:
        leader.client().call_at(leader.etcd.url, "/v3/maintenance/transfer-leadership",
                                {"targetID": mgt1.etcd.status()["header"]["member_id"]}, EVENTUALLY)

    load = Load(site, [mgt2, mgt3])
    load.goes_on(more=1)
    under_way = spawn_command("nodedefine", "big1-big3000", socket=mgt1.socket)
    wait_until(lambda: site.etcd.get(site.key("nodes/big1/groups")), "the command to begin", every=0.005)
    began = time.monotonic()
    shut_down(mgt1)
    out, err = under_way.communicate(timeout=EVENTUALLY)
    created = {line.split(":")[0] for line in out.splitlines()}
    stored = {key.key.split("/")[-2] for key in site.etcd.list(site.key("nodes/big"))}
    assert created == stored and (under_way.returncode == 0) == (len(created) == 3000), err
    assert under_way.returncode == 0 or time.monotonic() - began >= WAIT, err
    assert not leads_etcd(mgt1) and not is_registered(site, mgt1)
    detached.end(mgt1.home)
    moved_to(site, mgt2, mgt3)
    load.goes_on(more=1)
    load.judge()
    assert load.nodes.last_error is None
    assert mgt2.history("shutdown") == ["shutdown: mgt1 was shut down"]
    assert mgt2.history("failover")[-1].endswith(": mgt1 was shut down")
    assert ": it was shut down" in mgt2.collective("status").out

    # Without a hold-down, the member that is back is the emptiest candidate.
    mgt1.start()
    site.settled(members)
    site.wait_voters(3)
    shut_down(mgt2)
    detached.end(mgt2.home)
    moved_to(site, mgt1, mgt3)

    # The others could not move its nodes without this voter.
    shut_down(mgt3)
    assert "the built-in etcd has no majority without this server" in mgt3.process.text
    assert is_registered(site, mgt3) and managers(site) == {"mgt1", "mgt3"}


@pytest.mark.takes(4)
def test_pause_and_delay_count_and_a_whole_site_moves_nothing(world):
    world.options["failover"] = {"delay": 3600}
    mgt1, mgt2, mgt3 = members = world.collective(3)
    define(mgt1, mgt3)
    shut_down(mgt3)
    assert not is_registered(world, mgt3)
    wait_until(lambda: mgt1.machines()["failover"]["state"] == "waiting", "the leader to wait for the delay")

    assert mgt1.collective("pause").rc == 0
    for member in (mgt1, mgt2):
        member.config["failover"]["delay"] = 0
        member.write_config()
        member.process.signal(signal.SIGHUP)
        member.process.wait_for_line("failover.delay")
    assert mgt1.machines()["failover"]["state"] == "paused" and managers(world) == {"mgt3"}
    assert mgt1.collective("resume").rc == 0
    moved_to(world, mgt1, mgt2)

    mgt3.start()
    world.settled(members)
    before = world.managers()
    shut_down(*members)
    assert not any(is_registered(world, member) for member in members)
    assert world.managers() == before


@pytest.mark.takes(20)
@pytest.mark.parametrize("hangs", [False, True], ids=["confluent works", "confluent hangs"])
@pytest.mark.confluent
def test_consoles_are_closed_before_the_lease_ends(new_site, each_etcd, hangs):
    site = new_site(etcd=each_etcd).start(2)
    stays, goes = site.servers
    goes.has_consoles("n2")
    if hangs:
        goes.process("confluent").stop()
    # The handover does not wait for the second after which the bridge would confirm the close.
    goes.process("confluent").expect_exit()
    assert not goes.process("confluent").dead
    goes.agent.process.expected_exit = True
    goes.agent.process.signal(signal.SIGUSR1)
    wait_until(lambda: not is_registered(site, goes), "the lease to be revoked", deadline=SOON, every=0.005)
    assert goes.process("confluent").dead or (not hangs and goes.state()["consoles"] == [])
    stays.has_consoles("n1", "n2")
    assert goes.agent.process.ended(SOON) == 0


@pytest.mark.takes(20)
@pytest.mark.confluent
def test_without_a_guard_confluent_stops_serving_before_the_lease_ends(new_site, each_etcd):
    site = new_site(etcd=each_etcd).start(2)
    goes = site.servers[1]
    goes.process("guard").kill()
    goes.agent.process.expected_exit = True
    goes.agent.process.signal(signal.SIGUSR1)
    wait_until(lambda: not goes.control("offer", "probe"), "confluent to make no offers", deadline=SOON, every=0.005)
    assert is_registered(site, goes)
    assert goes.agent.process.ended(SOON) == 0
    assert not is_registered(site, goes)


@pytest.mark.takes(20)
def test_a_leader_of_the_last_release_moves_the_nodes_and_a_silent_etcd_holds_nothing_up(world):
    mgt1 = released.use_released(world.agent("mgt1", start=False, name="mgt1")).start()
    mgt2, mgt3 = world.add(mgt1, "mgt2"), world.add(mgt1, "mgt3")
    assert world.settled([mgt1, mgt2, mgt3]) is mgt1
    define(mgt2, mgt3)
    shut_down(mgt3)
    moved_to(world, mgt1, mgt2)
    assert "can't be read" not in mgt1.text

    mgt2.network("blackhole")
    shut_down(mgt2)
    assert "no handover, the lease is left to expire" in mgt2.process.text
