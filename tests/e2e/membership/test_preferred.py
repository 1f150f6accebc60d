"""Preferred managers, a rebalancing of some nodes, and the notice that one is due."""

import collections
import json

import pytest

from harness.base.wait import wait_until
from harness.member.findings import findings, wait_finding, wait_no_finding

PREFERRED = "collective.preferredmanager"
ON_MGT1 = "collective.manager=mgt1 collective.managercandidates=mgt1,mgt2,mgt3"


def ok(member, *words):
    answer = member.collective(*words)
    assert answer.rc == 0, answer
    return answer


def refused(member, *words):
    answer = member.collective(*words)
    assert (answer.rc, answer.out) == (1, ""), answer
    return answer.err


def loads(world, prefix=""):
    return collections.Counter(manager for node, manager in world.managers().items() if node.startswith(prefix))


@pytest.mark.takes(15)
def test_nodes_go_to_their_preferred_manager_only_when_they_move(world, short_leases):
    mgt1, mgt2, _ = world.collective(3)
    mgt1.run(f"nodegroupdefine rack collective.managercandidates=mgt1,mgt2,mgt3 {PREFERRED}=mgt3")
    mgt1.run("nodedefine n1-n8 groups=rack")
    assert ok(mgt1, "rebalance", "--unmanaged", "n1").out == (
        "n1: nobody -> mgt3 (its preferred manager)\n1 node got a manager\n")
    ok(mgt1, "rebalance", "--unmanaged")
    answer = ok(mgt1, "rebalance")
    assert answer.out.startswith("nothing to move") and answer.err == "" and loads(world) == {"mgt3": 8}

    ok(mgt1, "drain", "mgt3")
    assert "mgt3 stays without nodes: it is being drained" in ok(mgt1, "rebalance", "rack").err
    ok(mgt1, "undrain", "mgt3")
    assert "8 nodes would move (8 to their preferred manager)" in wait_finding(mgt2, "rebalance_due")["text"]
    assert loads(world) == {"mgt1": 4, "mgt2": 4}
    assert ok(mgt2, "rebalance", "--max-moves", "1").out == "n1: mgt1 -> mgt3 (its preferred manager)\n1 node moved\n"

    ok(mgt1, "drain", "mgt1")
    ok(mgt1, "undrain", "mgt1")
    assert loads(world) == {"mgt2": 4, "mgt3": 4}
    mgt2.kill()
    wait_until(lambda: loads(world) == {"mgt3": 8}, "the failover")
    wait_no_finding(mgt1, "rebalance_due")


def test_a_preference_may_be_an_expression_and_has_to_name_a_candidate(world):
    mgt1, _ = world.collective(2)
    mgt1.run(f"nodedefine n1-n2 {ON_MGT1}")
    assert mgt1.run("nodeattrib n1", PREFERRED) == f"n1: {PREFERRED}:\n"
    assert "mtg2 is not a member of the collective" in mgt1.on_nodes("nodeattrib", "n1", f"{PREFERRED}=mtg2").err
    assert wait_finding(mgt1, "ignored_preference")["text"].endswith("not among its candidates: n1")
    assert f"{PREFERRED}: mtg2" in mgt1.run("nodeattrib n1 collective --blame")
    mgt1.run("nodeattrib n1-n2", PREFERRED + "=mgt{n1}", "collective.managercandidates=mgt1")
    assert f"{PREFERRED} of n2 is ignored" in ok(mgt1, "rebalance").err
    mgt1.run("nodeattrib n1-n2 collective.managercandidates=mgt1,mgt2")
    ok(mgt1, "rebalance")
    assert world.managers() == {"n1": "mgt1", "n2": "mgt2"}
    wait_no_finding(mgt1, "ignored_preference")


@pytest.mark.smoke
def test_a_noderange_limits_a_rebalancing_and_status_says_when_one_is_due(world):
    mgt1, mgt2, _ = world.collective(3)
    mgt2.run(f"nodedefine a1-a280,b1-b20 {ON_MGT1}")
    due = [("notice", "a rebalance is due: 200 nodes would move (mgt1 has 300, and would have 100)")]
    wait_until(lambda: [(row["level"], row["text"]) for row in findings(mgt2, "rebalance_due")] == due, "the notice")
    assert due[0][1] in " ".join(ok(mgt2, "status").out.split())
    assert "rebalance" not in ok(mgt2, "show").err
    for wrong, why in (("nosuch", "Invalid Noderange"), ("everything@", "Invalid Noderange"),
                       ("b1," * 2000 + "b1", "longer than 4096")):
        assert why in refused(mgt2, "rebalance", wrong)
    assert mgt2.collective("rebalance", "").rc != 0
    assert "must be a string" in mgt2.ask("rebalance_range", noderange=None)["error"]
    assert loads(world) == {"mgt1": 300}

    ok(mgt2, "rebalance", "b1-b20")
    assert loads(world, "a") == {"mgt1": 280} and loads(world, "b") == {"mgt2": 10, "mgt3": 10}
    assert ok(mgt2, "rebalance", "collective.manager=mgt1>4").out.endswith("\n4 nodes moved\n")
    world.etcd.put(world.key("rebalance"), json.dumps({"strict_id": "x", "noderange": "deleted", "left": "9"}))
    wait_until(lambda: world.etcd.get(world.key("rebalance")) is None, "the leader to end the order")
    assert loads(world)["mgt1"] == 276
    ok(mgt1, "rebalance", "--max-moves", "170")
    wait_no_finding(mgt2, "rebalance_due")


def test_an_order_as_former_releases_have_stored_it_is_carried_out(world):
    mgt1, _ = world.collective(2)
    mgt1.run(f"nodedefine n1-n8 {ON_MGT1}")
    world.etcd.put(world.key("rebalance"), json.dumps({"strict_id": "x", "noderange": "n8", "left": "9"}))
    wait_until(lambda: world.etcd.get(world.key("rebalance")) is None, "the leader to carry it out")
    assert loads(world) == {"mgt1": 7, "mgt2": 1} and world.managers()["n8"] == "mgt2"


@pytest.mark.confluent
@pytest.mark.takes(15)
def test_confluent_follows_without_the_attribute(new_site, each_etcd):
    site = new_site(etcd=each_etcd)
    server, = site.start(1).servers
    site.run(f"nodegroupdefine rack {PREFERRED}=mgt1")
    site.run("nodedefine v1 groups=rack")
    site.run(f"nodeattrib n1 {PREFERRED}=mgt1 info.note=set")
    server.has("n1", "info.note", "set")
    assert PREFERRED not in str(server.state())
    # A new bridge loads the database before it knows which attributes this confluent has.
    server.process("bridge").term()
    site.heal()
    site.run("nodeattrib v1 info.note=loaded")
    server.has("v1", "info.note", "loaded")
    assert PREFERRED not in str(server.state())
