"""Keys that were written or deleted by hand while no node moves (test_faults_hands.py has the others)."""

import pytest

from harness.base.wait import holds_for, wait_until
from harness.etcd.hosting import External


@pytest.mark.usefixtures("short_leases")
def test_a_leader_key_put_by_hand_under_anothers_lease_is_removed(world):
    """mgt2 keeps that lease alive, so the key would stay for ever, and nobody would lead."""
    members = world.collective(2)
    lease = world.etcd.get(world.key("active/mgt2")).lease
    world.etcd.delete(world.key("leader"))
    since = world.etcd.put(world.key("leader"), "mgt1", lease=lease)

    def somebody_leads():
        key = world.leader_key()
        return key and key.lease == world.etcd.get(world.key(f"active/{key.value}")).lease
    wait_until(somebody_leads, "a member to lead under its own lease")
    world.settled(members)
    assert world.leader_history(since + 1), "it was removed, or overwritten by a leader just elected"


def test_a_followers_active_key_deleted_by_hand_comes_back(world):
    members = world.collective(2)
    world.etcd.delete(world.key("active/mgt2"))
    # The member has to write it again at once, and not with its next lease.
    wait_until(lambda: world.etcd.get(world.key("active/mgt2")), "the key to be back", deadline=10)
    world.settled(members)


def test_nonsense_under_the_prefix_wedges_nobody(world):
    members = world.collective(2)
    nonsense = {
        "members/": "x", "members/evil": "not json", "members/evil2": "{}",
        "members/a b": '{"name":"a b"}', "members/" + "x" * 400: "x", "members/mgt2/x": "1",
        "active/evil": "x", "active/mgt9": '{"address":1}', "active/": "", "pulse": "\0\1",
        "history/": "", "unknown/thing": "x" * 10000, "leader/x": "y", "": "root",
        "members/\u202e": '{"name":"\u202e"}',
    }
    for rest, value in nonsense.items():
        world.etcd.put(world.key(rest), value)
    world.settled(members)
    for member in members:
        facts = member.raw_show()
        assert sorted([facts["leader"], *facts["active"]]) == ["mgt1", "mgt2"]
        assert facts["offline"] == []
    members[1].restart()
    wait_until(members[1].is_active, "a restarted member to be active despite the nonsense")
    assert len(members[1].text) < 200_000, "it is logged once, not again and again"


def test_a_record_that_no_member_wrote_is_no_member(world):
    members = world.collective(2)
    record = world.etcd.get(world.key("members/mgt2")).value
    world.etcd.put(world.key("members/mgt7"), record.replace("mgt2", "mgt7"))
    holds_for(lambda: "mgt7" not in members[0].collective("show").out, 2, "mgt7 is not shown")
    assert "mgt7" in members[0].text, "it is reported"


@pytest.mark.usefixtures("short_leases")
def test_an_active_key_without_a_lease_makes_nobody_active(world):
    members = world.collective(2)
    members[1].kill()
    wait_until(lambda: members[0].raw_show()["offline"] == ["mgt2"], "mgt2 to be offline")
    world.etcd.put(world.key("active/mgt2"), "{}")
    holds_for(lambda: members[0].raw_show()["offline"] == ["mgt2"], 2, "mgt2 stays offline")
    world.etcd.delete(world.key("active/mgt2"))
    members[1].start()
    world.settled(members)


def test_the_key_space_is_what_the_documents_say(world):
    members = world.collective(2)
    keys = {k.key: k for k in world.etcd.list("/confluent/")}
    for name in ("mgt1", "mgt2"):
        assert f"/confluent/members/{name}" in keys
        assert keys[f"/confluent/members/{name}"].lease == 0
        assert keys[f"/confluent/active/{name}"].lease != 0
    leader = keys["/confluent/leader"]
    assert leader.value == "mgt1", "the name, nothing else"
    assert leader.lease == keys["/confluent/active/mgt1"].lease, "one lease a member"
    assert "/confluent/collective" in keys
    assert members


def test_a_prefix_of_ones_own_holds_everything(new_site):
    world = new_site(etcd=External(prefix="/site7/hpc/"), confluent=None)
    first = world.agent("mgt1", start=False, name="mgt1")
    first.config["etcd"]["prefix"] = "/site7/hpc/"
    first.start()
    token = first.invite("mgt2")
    joiner = world.agent("mgt2")
    assert joiner.join(first, token).rc == 0
    world.settled([first, joiner])
    assert world.etcd.list("/confluent/") == []
    assert world.leader_key().value == "mgt1"
