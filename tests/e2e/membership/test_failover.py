"""Nodes get another manager when theirs is gone: what moves, where to, when, and what does not."""

import collections
import re
import signal
import threading

import pytest

from harness.base.wait import holds_for, wait_until
from harness.etcd.hosting import External

TTL = 5
SOON = TTL + 30  # seconds in which nodes move; less than the delays of a minute that must not apply


class Trio:
    """mgt1, mgt2 and mgt3, and their commands."""

    def __init__(self, world):
        self.world = world
        self.members = self.world.collective(3, ttl=TTL)
        self.configure(hold_down=0)

    def configure(self, **options):
        for member in self.members:
            member.config["failover"] = {"delay": 0, "hold_down": 0, **options}
            member.write_config()
            if member.running:
                member.process.signal(signal.SIGHUP)

    def named(self, name):
        return next(m for m in self.members if m.title == name)

    def alive(self):
        return next(m for m in self.members if m.running)

    def run(self, line):
        return self.alive().run(line)

    def managers(self):
        return self.world.managers()

    def counts(self):
        return collections.Counter(self.managers().values())

    def wait_counts(self, expected, deadline=SOON):
        wait_until(lambda: self.counts() == expected, f"managers to be {expected}", deadline=deadline)

    def wait_managers(self, expected, deadline=SOON):
        wait_until(lambda: {n: m for n, m in self.managers().items() if n in expected} == expected,
                   f"managers to be {expected}", deadline=deadline)

    def kill(self, name):
        self.named(name).kill()
        wait_until(lambda: name in self.alive().raw_show()["offline"], f"{name} to be gone")

    def everyone(self):
        for member in self.members:
            if not member.running:
                member.start()
        self.world.settled(self.members)

    def history(self, kind):
        prefix = self.world.key("history/")
        return [k.value for k in self.world.etcd.list(prefix) if f'"kind":"{kind}"' in k.value]


@pytest.fixture(scope="module")
def one_site(shared_site):
    return Trio(shared_site(etcd=External(), confluent=None))


@pytest.fixture
def new_trio(world):
    """One whose history is empty: who was moved away from before is held down."""
    return Trio(world)


@pytest.fixture
def site3(one_site):
    """Three members, no nodes, no groups, failover at once; the same afterwards."""
    yield one_site
    one_site.configure()
    one_site.everyone()
    one_site.alive().wipe()


@pytest.mark.usefixtures("short_leases")
@pytest.mark.smoke
def test_the_nodes_of_a_dead_member_are_spread_over_the_others(site3):
    site3.run("nodedefine mgt1-mgt3")
    site3.run("nodegroupdefine compute")
    site3.run("nodedefine n1-n63 groups=compute")
    site3.run("nodegroupattrib compute collective.managercandidates=mgt1,mgt2,mgt3")
    site3.run("nodeattrib compute collective.manager=mgt2")
    assert site3.counts() == {"mgt2": 63}
    site3.named("mgt2").kill()
    site3.wait_counts({"mgt1": 32, "mgt3": 31})
    site3.alive().knows(site3.world.etcd.revision())
    shown = site3.alive().collective("show")
    assert shown.rc == 0 and shown.err == "", shown
    assert "Offline collective members:\n    mgt2\n" in shown.out
    lines = site3.run("nodeattrib compute collective.manager").splitlines()
    assert len(lines) == 63 and all(re.search(r": mgt[13]\b", line) for line in lines)
    # in natural order, in turns
    managers = site3.managers()
    assert [managers[f"n{i}"] for i in range(1, 5)] == ["mgt1", "mgt3", "mgt1", "mgt3"]
    told = "".join(site3.history("failover"))
    assert '"from":"mgt2"' in told and "mgt2 is gone" in told, told
    # nothing moves back by itself
    site3.everyone()
    holds_for(lambda: site3.counts() == {"mgt1": 32, "mgt3": 31}, 1, "nothing moves back")


@pytest.mark.usefixtures("short_leases")
def test_a_node_in_hundreds_of_groups_is_claimed_and_fails_over(site3):
    site3.run("nodegroupdefine g[1-300]")
    site3.run("nodegroupattrib g150 collective.managercandidates=mgt2,mgt3")
    site3.run("nodedefine n1-n4")
    for first in (1, 101, 201):
        site3.run("nodeattrib n1-n4 groups,=" + ",".join(f"g{first + i}" for i in range(100)))
    claimed = site3.named("mgt2").collective("claim", "n1-n4")
    assert claimed.rc == 0, claimed
    site3.wait_counts({"mgt2": 4})
    site3.named("mgt2").kill()
    site3.wait_counts({"mgt3": 4})


@pytest.mark.smoke
def test_history_shows_who_moved_what_and_why(site3):
    site3.run("nodedefine n1-n3 collective.managercandidates=mgt1,mgt2,mgt3 collective.manager=mgt3")
    site3.named("mgt3").kill()
    site3.wait_counts({"mgt1": 2, "mgt2": 1})
    answer = wait_until(lambda: (lambda a: "mgt3 is gone" in a.out and a)(
        site3.alive().collective("history", "-n", "10")), "the history to be told")
    assert re.search(r"failover +mgt3 -> mgt1 2, mgt2 1 nodes? by leader on mgt[12]: mgt3 is gone",
                     answer.out), answer.out


def test_each_node_goes_to_a_candidate_of_its_own_the_one_with_the_fewest_nodes(site3):
    site3.run("nodegroupdefine compute")
    site3.run("nodegroupattrib compute collective.managercandidates=mgt2,mgt3")
    site3.run("nodedefine a1-a4 collective.manager=mgt1")
    site3.run("nodedefine b1-b2 groups=compute collective.manager=mgt2")
    site3.run("nodedefine b3 collective.managercandidates=mgt1 collective.manager=mgt2")
    site3.run("nodedefine b4-b6 collective.managercandidates=mgt[1:3] collective.manager=mgt2")
    site3.kill("mgt2")
    site3.wait_managers({"b1": "mgt3", "b2": "mgt3", "b3": "mgt1", "b4": "mgt3", "b5": "mgt3",
                         "b6": "mgt3"})


@pytest.mark.usefixtures("short_leases")
def test_a_node_without_candidates_is_never_moved(site3):
    site3.run("nodedefine n1-n2 collective.manager=mgt2")
    site3.run("nodedefine n3 collective.managercandidates=mgt1 collective.manager=mgt2")
    site3.kill("mgt2")
    site3.wait_managers({"n1": "mgt2", "n2": "mgt2", "n3": "mgt1"})
    site3.alive().knows(site3.world.etcd.revision())
    facts = wait_until(lambda: [m for m in site3.alive().raw_show(True).get("managers", [])
                                if m["name"] == "mgt2" and m.get("without_candidates") == 2],
                       "it to be told")
    assert facts[0]["nodes"] == 2 and facts[0]["state"] == "offline"
    assert site3.managers()["n1"] == "mgt2"


@pytest.mark.usefixtures("short_leases")
def test_orphans_are_told_everywhere_and_taken_when_a_candidate_returns(site3):
    site3.run("nodedefine n1-n4 collective.managercandidates=mgt2,mgt3 collective.manager=mgt3")
    site3.kill("mgt2")
    site3.kill("mgt3")
    mgt1 = site3.named("mgt1")
    wait_until(lambda: mgt1.raw_show().get("orphaned") == 4, "four orphans")
    answer = mgt1.collective("show")
    assert answer.rc == 0
    assert "4 nodes are orphaned: none of their candidates is active; for example, node n1 (collective.manager=" \
        in answer.err
    assert mgt1.raw_show(True)["orphans"] == ["n1", "n2", "n3", "n4"]
    lines = mgt1.collective("show", "-v").out.splitlines()
    for line in ("Orphaned nodes: 4", "    mgt1: 0 nodes, online", "    mgt2: 0 nodes, offline",
                 "    mgt3: 4 nodes, offline, orphaned 4", "Orphans:", "    n4"):
        assert line in lines, (line, lines)
    assert site3.counts() == {"mgt3": 4}
    site3.named("mgt2").start()
    site3.wait_counts({"mgt2": 4})
    for member in ("mgt1", "mgt2"):
        wait_until(lambda m=member: site3.named(m).raw_show().get("orphaned") == 0, f"{member} to see none")


def test_a_manager_that_is_away_when_it_is_set_is_replaced(site3):
    site3.run("nodedefine n1-n2 collective.managercandidates=mgt1,mgt3")
    site3.kill("mgt3")
    site3.run("nodeattrib n1-n2 collective.manager=mgt3")
    site3.wait_counts({"mgt1": 2})
    # and a text that is nobody's name
    site3.run("nodeattrib n1 collective.manager=nobody")
    site3.wait_counts({"mgt1": 2})


def test_a_manager_that_comes_from_a_group_is_replaced_at_the_nodes(site3):
    site3.run("nodegroupdefine compute")
    site3.run("nodedefine n1-n10 groups=compute")
    site3.run("nodegroupattrib compute collective.managercandidates=mgt1,mgt2,mgt3")
    site3.run("nodegroupattrib compute collective.manager=mgt2")
    assert site3.counts() == {}
    site3.kill("mgt2")
    site3.wait_counts({"mgt1": 5, "mgt3": 5})
    assert "mgt2" in site3.run("nodegroupattrib compute collective.manager")


def test_the_delay_is_waited_for(site3):
    site3.configure(delay=4)
    site3.run("nodedefine n1-n2 collective.managercandidates=mgt1,mgt3 collective.manager=mgt3")
    site3.kill("mgt3")
    holds_for(lambda: site3.counts() == {"mgt3": 2}, 2, "nothing moves yet")
    waiting = {m["name"]: m.get("waiting") for m in site3.alive().raw_show(True)["managers"]}
    assert waiting["mgt3"] == 2, waiting
    site3.wait_counts({"mgt1": 2})


def test_a_member_that_flaps_loses_its_nodes_once(new_trio):
    site3 = new_trio
    site3.configure(hold_down=600)
    site3.run("nodedefine n1-n2 collective.managercandidates=mgt1,mgt3 collective.manager=mgt3")
    site3.kill("mgt3")
    site3.wait_counts({"mgt1": 2})
    site3.everyone()
    # by hand, as soon as it is back
    site3.run("nodeattrib n1-n2 collective.manager=mgt3")
    site3.kill("mgt3")
    wait_until(lambda: [m for m in site3.alive().raw_show(True).get("managers", [])
                        if m["name"] == "mgt3" and m.get("waiting") == 2], "both to wait")
    assert site3.counts() == {"mgt3": 2}
    site3.configure(hold_down=0)
    site3.wait_counts({"mgt1": 2})


@pytest.mark.takes(19)
def test_the_first_server_that_is_up_again_does_not_get_all_nodes(new_trio):
    """Everything was switched off; servers come up one after the other."""
    site = new_trio
    site.run("nodedefine n1-n3 collective.managercandidates=mgt1,mgt2,mgt3")
    for i in (1, 2, 3):
        site.run(f"nodeattrib n{i} collective.manager=mgt{i}")
    for member in site.members:
        member.kill()
    wait_until(lambda: not site.world.etcd.list(site.world.key("active/")), "all to be gone")
    site.named("mgt1").start()
    wait_until(lambda: site.named("mgt1").leader() == "mgt1", "mgt1 to lead")
    facts = wait_until(lambda: [m["name"] for m in site.named("mgt1").raw_show(True).get("managers", [])
                                if m.get("waiting") == 1], "two nodes to wait")
    assert facts == ["mgt2", "mgt3"]
    site.named("mgt2").start()
    site.world.settled([site.named("mgt1"), site.named("mgt2")])
    assert site.managers() == {"n1": "mgt1", "n2": "mgt2", "n3": "mgt3"}
    # mgt3 does not come, and the time is over
    site.configure(start_delay=1)
    site.wait_managers({"n1": "mgt1", "n2": "mgt2", "n3": "mgt1"})


@pytest.mark.takes(40)
@pytest.mark.essential
@pytest.mark.usefixtures("short_leases")
def test_after_a_power_cut_a_slow_server_keeps_its_nodes(new_site):
    """The built-in etcd returns with the old leases, so the slow server counts as active at first."""
    site = new_site(confluent=None)
    mgt1, mgt2, slow = members = site.grown(3)
    mgt1.run("nodedefine n1 collective.managercandidates=mgt1,mgt2,mgt3 collective.manager=mgt3")
    lease = site.etcd.get(site.key("active/mgt3")).lease
    for member in members:
        member.power_off()
    mgt1.power_on(wait=False)
    mgt2.power_on()
    wait_until(mgt2.has_quorum, "etcd to return")
    assert site.etcd.get(site.key("active/mgt3")).lease == lease
    wait_until(lambda: mgt2.raw_show()["offline"] == ["mgt3"], "the old lease to end")
    site.settled([mgt1, mgt2])
    holds_for(lambda: site.managers() == {"n1": "mgt3"}, 3, "the node to stay")
    slow.power_on()
    site.settled(members)
    assert site.managers() == {"n1": "mgt3"}
    # it was back, so the next failure is an ordinary one
    slow.power_off()
    wait_until(lambda: site.managers() != {"n1": "mgt3"}, "the node to move", deadline=SOON)


@pytest.mark.takes(30)
@pytest.mark.usefixtures("short_leases")
def test_a_member_that_went_during_an_outage_of_an_external_etcd_is_awaited(new_trio):
    site, world = new_trio, new_trio.world
    site.run("nodedefine n1 collective.managercandidates=mgt1,mgt2,mgt3 collective.manager=mgt3")
    world.cluster.members[0].kill()
    site.named("mgt3").kill()
    wait_until(lambda: site.named("mgt1").raw_show().get("stale", {}).get("age", 0) > 11, "a long outage")
    world.cluster.members[0].start()
    wait_until(lambda: site.alive().raw_show()["offline"] == ["mgt3"], "the old lease to end")
    world.settled(site.members[:2])
    holds_for(lambda: site.managers() == {"n1": "mgt3"}, 3, "the node to stay")
    site.configure(start_delay=1)
    site.wait_managers({"n1": "mgt1"})


def test_what_an_administrator_writes_meanwhile_wins(site3):
    nodes = [f"n{i}" for i in range(1, 401)]
    site3.run("nodegroupdefine compute")
    site3.run("nodedefine n1-n400 groups=compute collective.manager=mgt2")
    site3.run("nodegroupattrib compute collective.managercandidates=mgt1,mgt2,mgt3")
    mine = nodes[::7]
    since = site3.world.etcd.revision()

    def by_hand():
        wait_until(lambda: not site3.world.etcd.get(site3.world.key("active/mgt2")), "the lease to end", every=0.001)
        for node in mine:
            site3.world.etcd.put(site3.world.key(f"nodes/{node}/collective.manager"), "mgt1")

    thread = threading.Thread(target=by_hand)
    thread.start()
    site3.named("mgt2").kill()
    thread.join()
    wait_until(lambda: "mgt2" not in site3.counts(), "all to be moved", deadline=SOON)
    managers = site3.managers()
    assert {managers[n] for n in mine} == {"mgt1"}
    # whatever came first, nothing was written over what was put by hand
    for node in mine[:10]:
        changes = site3.world.etcd.history(
            site3.world.key(f"nodes/{node}/collective.manager"), since + 1)
        values = [key.value for _, kind, key in changes if kind == "PUT"]
        assert values[-1] == "mgt1" and len(values) <= 2, values


def restarted(member, ttl):
    """With leases of that length from then on."""
    member.config["member"]["ttl"] = ttl
    member.restart()
    wait_until(member.is_active, f"{member.title} to be active")


def test_a_restart_within_the_lease_moves_nothing_and_an_end_does(site3):
    mgt3 = site3.named("mgt3")
    restarted(mgt3, 30)  # a machine that is busy may take longer than TTL
    site3.run("nodedefine n1-n2 collective.managercandidates=mgt1,mgt2,mgt3 collective.manager=mgt3")
    since = site3.world.etcd.revision()
    mgt3.restart()
    site3.world.settled(site3.members)
    holds_for(lambda: site3.counts() == {"mgt3": 2}, 1, "nothing moves")
    key = site3.world.key("nodes/n1/collective.manager")
    assert site3.world.etcd.history(key, since + 1) == []
    restarted(mgt3, TTL)
    mgt3.term()
    # The restart has kept the long lease.
    site3.wait_counts({"mgt1": 1, "mgt2": 1}, 30 + SOON)


def test_a_deleted_member_has_no_nodes_left(world):
    mgt1, mgt2 = world.collective(2, ttl=TTL)
    mgt1.run("nodedefine n1-n3 collective.managercandidates=mgt1,mgt2 collective.manager=mgt2")
    mgt2.kill()
    wait_until(lambda: "mgt2" in mgt1.raw_show()["offline"], "mgt2 to be offline")
    answer = mgt1.collective("delete", "mgt2")
    assert answer.rc == 0, answer
    wait_until(lambda: set(world.managers().values()) == {"mgt1"}, "its nodes to be mgt1's", deadline=SOON)


@pytest.mark.takes(12)
@pytest.mark.usefixtures("short_leases")
def test_an_outage_that_all_members_shared_moves_no_node(new_trio):
    """All leases end, and mgt3 returns a second after the others have elected a leader."""
    site, world = new_trio, new_trio.world
    *early, late = site.members
    site.configure(start_delay=0)
    for number in (1, 2, 3):
        site.run(f"nodedefine n{number} collective.manager=mgt{number} collective.managercandidates=mgt1,mgt2,mgt3")
    before = site.managers()
    for member in site.members:
        member.network("blackhole")
    wait_until(lambda: not world.etcd.list(world.key("active/")), "all leases to end")
    for member in early:
        member.network("pass")
    world.settled(early)
    holds_for(lambda: site.managers() == before, 1, "the nodes to stay")
    late.network("pass")
    world.settled(site.members)
    assert site.managers() == before
