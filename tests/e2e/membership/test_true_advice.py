"""What delete, join and the status say about a membership is true."""

import pytest

from harness.base.wait import wait_until
from harness.member.findings import findings, wait_finding

pytestmark = pytest.mark.usefixtures("short_leases")


def stop(world, member):
    member.term()
    world.end_lease(member)
    wait_until(lambda: member.title in world.agents[0].raw_show()["offline"], "the member to be offline")


def test_a_drain_ends_with_the_membership(world):
    mgt1, mgt2 = world.collective(2)
    key = world.key("drains/mgt2")
    assert mgt1.collective("drain", "mgt2").rc == 0
    order = world.etcd.get(key).value
    stop(world, mgt2)
    assert mgt1.collective("delete", "mgt2").rc == 0
    assert not world.etcd.get(key)

    # as an earlier release leaves it
    world.etcd.put(key, order)
    mgt2.start()
    wait_finding(mgt2, "removed")
    world.join(mgt2)
    assert not world.etcd.get(key)
    assert not findings(mgt2, "draining")


@pytest.mark.takes(8)
def test_a_join_fails_if_the_member_stays_offline(world):
    mgt1, mgt2 = world.collective(2)
    registration = world.etcd.get(world.key("active/mgt2")).value
    stop(world, mgt2)
    token = mgt1.invite("mgt2")
    # another agent's registration, which does not expire
    lease = int(world.etcd.call("/v3/lease/grant", {"TTL": 3600})["ID"])
    world.etcd.put(world.key("active/mgt2"), registration, lease=lease)
    mgt2.start()
    answer = mgt2.join(mgt1, token)
    assert (answer.rc, answer.out) == (1, ""), answer
    assert "this server has joined as mgt2, but is offline: another agent named mgt2 is active" in answer.err


def test_an_emptied_etcd_has_one_remedy(world):
    members = mgt1, _ = world.collective(2)
    mgt1.run("nodedefine n1 collective.manager=mgt2 collective.managercandidates=mgt1,mgt2")
    assert mgt1.collective("etcdctl", "del", "--prefix", world.key("")).rc == 0
    for member in members:
        wait_finding(member, "removed")
        assert [finding["id"] for finding in findings(member)] == ["removed"]
    mgt1.restart()
    wait_finding(mgt1, "removed")
    assert [finding["id"] for finding in findings(mgt1)] == ["removed"]
