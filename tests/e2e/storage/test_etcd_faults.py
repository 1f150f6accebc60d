"""etcd itself fails: members die, its leader dies again and again, quorum is lost, space runs out."""

import time

import pytest

from harness.base.wait import holds_for, wait_until
from harness.member.agent import NO_QUORUM


@pytest.mark.takes(33)
def test_etcds_leader_killed_twenty_times_demotes_nobody(world3):
    members = world3.collective(3, ttl=6)
    since = world3.etcd.revision()
    for _ in range(20):
        victim = world3.cluster.wait_leader()
        victim.kill()
        wait_until(lambda v=victim: world3.cluster.leader() not in (None, v), "etcd to have another leader")
        victim.start()
        world3.cluster.wait_healthy()
    world3.settled(members)
    assert world3.leader_history(since + 1) == [], "leadership never moved"
    gone = [key.key for _, kind, key in world3.etcd.history(world3.key("active/"), since + 1)
            if kind == "DELETE"]
    assert gone == [], "no member was ever away"


def test_who_watched_at_a_stopped_etcd_still_sees_a_member_go(world3):
    """A stopped process keeps its connections: the watch there is silent, and looks well."""
    mgt1, mgt2, mgt3 = world3.collective(3, ttl=5)
    current = [e["current"] for e in mgt2.raw_show(True)["etcd"]].index(True)
    world3.cluster.members[current].stop()
    wait_until(world3.cluster.leader, "etcd to have a leader")
    # A silent watch is abandoned within seconds, or failovers would be late.
    wait_until(lambda: "watch: abandoned" in mgt2.text, "mgt2's watch to leave the stopped etcd", deadline=10)
    world3.settled([mgt1, mgt2, mgt3])
    mgt3.kill()
    wait_until(lambda: "mgt3" in mgt2.raw_show()["offline"], "mgt2 to see that mgt3 is gone", deadline=12)
    world3.cluster.members[current].cont()


def test_compaction_under_a_paused_agent_makes_it_list_again(world):
    """Its connections are cut meanwhile, or the kernel would keep the events for it."""
    mgt1, mgt2 = members = world.collective(2)
    mgt1.run("nodedefine gone")
    mgt2.knows(world.etcd.revision())
    listings = mgt2.raw_show(True)["counters"]["listings"]
    mgt2.stop()
    mgt2.cut()
    mgt1.run("noderemove gone")
    mgt1.run("nodedefine new")
    world.etcd.put(world.key("foreign"), "so that the compaction covers both")
    world.etcd.compact(world.etcd.revision())
    mgt2.cont()
    mgt2.knows(world.etcd.revision())
    assert mgt2.raw_show(True)["counters"]["listings"] == listings + 1
    assert mgt2.run("nodelist") == "new\n"
    world.settled(members)


@pytest.mark.usefixtures("short_leases")
def test_an_etcd_restored_from_an_older_state_is_noticed_and_reported(world):
    members = world.collective(2)
    etcd = world.cluster.members[0]
    older = etcd.save()
    etcd.restart()
    world.settled(members)
    for n in range(200):
        world.etcd.put(world.key("foreign"), str(n))
    head = world.etcd.revision()
    for member in members:
        wait_until(lambda m=member: int(m.raw_show(True)["etcd"][0]["revision"]) >= head,
                   f"{member.title} to have seen the newest revision")
    etcd.restore(older)
    for member in members:
        # The manual promises about ten seconds.
        wait_until(lambda m=member: "revision" in m.text and "back" in m.text,
                   f"{member.title} to report that the revision went back", deadline=20)
        wait_until(lambda m=member: m.raw_show()["state"] == "held", "it to be held")
    before = world.etcd.revision()
    page = members[0].collective("show")
    assert page.rc == 0 and page.out.startswith("Quorum: False\n")
    assert "backup" in page.err and "collective adopt" in page.err, page
    page = members[0].collective("invite", "mgt3")
    assert (page.rc, page.out, page.err) == (1, "", NO_QUORUM)
    held = members[1]
    held.restart()
    wait_until(lambda: held.raw_show()["state"] == "held", "it to be held after a restart, too")
    holds_for(lambda: world.leader_history(before + 1) == [], 3, "nobody writes")
    for member in members:
        page = member.collective("adopt")
        assert (page.rc, page.out) == (0, "Accepted etcd as it is now\n"), page
    world.settled(members)
    again = members[0].collective("adopt")
    assert again.rc == 1 and "nothing to adopt: etcd's cluster ID has not changed" in again.out + again.err, again


@pytest.mark.usefixtures("short_leases")
def test_an_etcd_that_was_replaced_is_never_silently_followed(world):
    members = world.collective(2)
    world.cluster.members[0].replace()
    for member in members:
        # The manual promises about ten seconds.
        wait_until(lambda m=member: not m.raw_show()["quorum"], "quorum to be gone", deadline=15)
        wait_until(lambda m=member: "cluster" in m.text and "id" in m.text,
                   f"{member.title} to report the other cluster")
    holds_for(lambda: world.etcd.list("/confluent/") == [], 6, "nothing is written there")
    page = members[0].collective("show")
    assert page.rc == 0 and page.out.startswith("Quorum: False\n")
    assert "cluster" in page.err, page.err


@pytest.mark.takes(19)
@pytest.mark.usefixtures("short_leases")
def test_an_etcd_made_anew_from_a_backup_puts_every_member_on_hold(world):
    """Its raft term goes back: the answer that proves it is one of the member's own calls."""
    members = world.collective(2)
    etcd = world.cluster.members[0]
    older = etcd.save()
    for _ in range(5):
        etcd.restart()
    world.settled(members)
    etcd.kill()
    etcd.restore(older)
    for member in members:
        # The manual promises about ten seconds.
        wait_until(lambda m=member: m.raw_show()["state"] == "held", f"{member.title} to hold", deadline=20)
        assert "raft term went back" in member.collective("show").err
    facts = members[1].raw_show()
    for n in range(50):
        world.etcd.put("/elsewhere", str(n))
    time.sleep(3)
    later = members[1].raw_show()
    assert later["stale"]["revision"] == facts["stale"]["revision"], "it follows no more"
    assert later["stale"]["age"] >= facts["stale"]["age"] + 2, "and says how old that is"
    for member in members:
        assert member.collective("adopt").rc == 0
    world.settled(members)


@pytest.mark.takes(20)
@pytest.mark.usefixtures("short_leases")
def test_an_etcd_restored_while_a_member_was_away_is_noticed_by_its_raft_term(world):
    """It has come further than it was since, so that the revision tells nothing."""
    mgt1, mgt2 = world.collective(2)
    etcd = world.cluster.members[0]
    older = etcd.save()
    for _ in range(4):
        etcd.restart()
    world.settled([mgt1, mgt2])
    mgt1.term()
    mgt2.term()
    etcd.kill()
    etcd.restore(older)
    for n in range(100):
        world.etcd.put("/elsewhere", str(n))
    mgt2.start()
    wait_until(lambda: mgt2.raw_show()["state"] == "held", "mgt2 to hold")
    assert "raft term went back" in mgt2.collective("show").err
    mgt2.restart()
    assert mgt2.raw_show()["state"] == "held", "a restart does not end it"
    for member in (mgt1.start(), mgt2):
        wait_until(lambda m=member: m.raw_show()["state"] == "held", "both to hold")
        assert member.collective("adopt").rc == 0
    world.settled([mgt1, mgt2])
