"""--can-stop and "it can lose N servers" hold with broken links, few candidates, and members that get no data."""

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.etcd.hosting import BuiltIn
from harness.member.findings import wait_finding
from harness.network.networks import Namespaces


def wait_tolerated(member, servers, summary=None):
    def shown():
        status = member.ask("status")
        assert status["tolerated"] == servers and summary in (None, status["summary"]), status
        return status
    return wait_until(shown, f"{member.title} to tolerate {servers}", every=0.3)


def can_stop(member, names):
    answer = member.collective("status", "--can-stop", names)
    print(answer.out)
    return answer


def wait_yes(member, names):
    wait_until(lambda: can_stop(member, names).rc == 0, f"a yes for {names}", every=0.3)


def etcd_state(member, name):
    return {row["name"]: row["etcd_state"] for row in member.ask("status")["members"]}[name]


def lead_etcd(member, members):
    """Faults between the others then cause no election."""
    wanted = member.etcd.status()["header"]["member_id"]
    for other in members:
        status = other.etcd.status()
        if status["leader"] == status["header"]["member_id"] != wanted:
            other.client([other.etcd.url]).call("/v3/maintenance/transfer-leadership", {"targetID": wanted})


@pytest.mark.takes(60)
def test_the_server_between_two_that_do_not_reach_each_other_must_stay(new_site):
    lab = new_site(network=Namespaces(), confluent=None)
    mgt1, mgt2, mgt3 = members = lab.grown(3)
    lead_etcd(mgt1, members)
    wait_yes(mgt1, "mgt1")
    wait_tolerated(mgt1, 1)
    lab.wire.one_way([mgt2.host], [mgt3.host], down=True)
    assert can_stop(mgt1, "mgt1").rc == 1
    wait_until(lambda: "2 voters that reach each other are needed" in can_stop(mgt1, "mgt1").out, "the reason")
    wait_yes(mgt1, "mgt2")
    wait_tolerated(mgt1, 0, "it can lose no further server")
    assert "quorum would be lost" in mgt1.collective("plan", "--without", "mgt1").out
    deleted = mgt2.collective("delete", "mgt1")
    assert deleted.rc == 1 and "cannot reach" in deleted.err, deleted
    lab.wire.heal()
    wait_tolerated(mgt1, 1)
    wait_yes(mgt1, "mgt1")


@pytest.mark.takes(50)
def test_five_voters_lose_as_many_as_the_nodes_allow(new_site):
    mgt1, *_, mgt5 = new_site(etcd=BuiltIn(voters=5), confluent=None).grown(5)
    wait_tolerated(mgt5, 2, "it can lose 2 servers")
    mgt1.run("nodedefine n1-n9 collective.manager=mgt1 collective.managercandidates=mgt1,mgt2")
    wait_tolerated(mgt5, 1, "it can lose 1 server but no more, because only 2 members can manage n1")
    assert can_stop(mgt5, "mgt1,mgt2").rc == 1
    mgt1.run("nodeattrib n1-n9 collective.managercandidates=mgt2,mgt3")
    wait_tolerated(mgt5, 2)
    wait_yes(mgt5, "mgt1,mgt2")
    mgt1.run("nodedefine fixed collective.manager=mgt4")
    wait_tolerated(mgt5, 0, "its database is redundant, but only 1 member can manage fixed")


@pytest.mark.takes(70)
@pytest.mark.parametrize("voter", [True, False])
def test_a_member_that_gets_only_small_packets_is_not_in_sync(new_site, voter):
    lab = new_site(network=Namespaces(), confluent=None)
    members = lab.grown(3 if voter else 4)
    voters = lab.voters()[0]
    mgt1, other = [member for member in members if member.title in voters][:2]
    victim = [member for member in members if (member.title in voters) == voter][-1]
    lead_etcd(mgt1, [member for member in members if member.title in voters])
    mgt1.run(f"nodedefine n0 collective.manager={other.title} "
             f"collective.managercandidates={other.title},{victim.title}")
    wait_yes(mgt1, other.title)
    wait_tolerated(mgt1, 1)
    lab.wire.between([victim.host], lab.wire.hosts, mtu=1500)
    assert can_stop(mgt1, other.title).rc == 1
    mgt1.run("nodedefine n1-n30 info.note=" + "x" * 200)
    assert can_stop(mgt1, other.title).rc == 1
    if voter:
        wait_until(lambda: etcd_state(mgt1, victim.title) != "in sync", "the voter to be out of sync")
    else:
        wait_finding(mgt1, "unknown", about=victim.title, deadline=EVENTUALLY)
    assert wait_tolerated(mgt1, 0)["verdict"] != "ok"
    print(mgt1.collective("status").out)
    lab.wire.heal()
    wait_tolerated(mgt1, 1)
    wait_yes(mgt1, other.title)


@pytest.mark.takes(30)
@pytest.mark.usefixtures("short_leases")
@pytest.mark.parametrize("boots", [False, True], ids=["it resumes", "it boots"])
def test_the_absence_of_a_server_is_no_broken_link_when_it_returns(new_site, boots):
    """After a boot the agent registers before its etcd answers."""
    mgt1, mgt2, mgt3 = members = new_site(confluent=None).grown(3)
    lead_etcd(mgt1, members)
    etcd, shared = mgt1.client(), mgt1.world.key("status/")
    if boots:
        mgt3.power_off()
    else:
        mgt3.stop()
        mgt3.etcd.process.stop()
    for member in (mgt1, mgt2):
        member.process.wait_for_line("the database is not being replicated to mgt3")
        member.process.wait_for_line("mgt3 is offline")
    wait_until(lambda: "unreached" not in str(etcd.list(shared)), "the members to explain it by the absence")
    before = etcd.revision()
    if boots:
        mgt3.power_on()
    else:
        mgt3.etcd.process.cont()
        mgt3.cont()
    for member in members:
        wait_tolerated(member, 1)
    assert "unreached" not in str(etcd.history(shared, before + 1))


@pytest.mark.takes(15)
def test_a_voter_that_hangs_puts_no_other_out_of_sync_for_an_agent_that_starts(new_site):
    mgt1, _, mgt3 = members = new_site(confluent=None).grown(3)
    lead_etcd(mgt1, members)
    wait_tolerated(mgt1, 1)
    mgt3.etcd.process.stop()
    mgt1.restart()
    seen, drains = [], []

    def polled():
        drains.append(mgt1.collective("drain", "mgt3"))
        seen.extend(row["etcd_state"] for row in mgt1.ask("status")["members"] if row["name"] == "mgt2")
        return "in sync" in seen
    wait_until(polled, "the first poll to end")
    mgt3.etcd.process.cont()
    assert "behind" not in seen
    assert not [drain for drain in drains if "not in sync" in drain.err]
