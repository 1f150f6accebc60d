"""The history says which nodes went where, and why."""

import hashlib
import json

import pytest

from harness.base.wait import wait_until
from harness.member.backup import save


def ok(member, *words):
    answer = member.collective(*words)
    assert answer.rc == 0, answer
    return answer


def moves(member, noderange):
    return [move for entry in json.loads(ok(member, "history", noderange, "--json").out)["history"]
            for move in entry.get("moves", ())]


@pytest.mark.takes(10)
def test_why_a_node_is_with_its_manager(world, tmp_path):
    world.options["failover"] = {"start_delay": 0, "hold_down": 0}
    mgt1, mgt2 = world.collective(2)
    mgt1.run("nodegroupdefine rack collective.managercandidates=mgt1,mgt2")
    mgt1.run("nodedefine n17,n18 groups=rack collective.manager=mgt1")
    mgt1.run("nodedefine other")
    ok(mgt1, "drain", "mgt1", "--reason", "memory")
    ok(mgt1, "undrain", "mgt1")
    ok(mgt1, "rebalance")
    (node,) = [name for name, manager in world.managers().items() if manager == "mgt1"]
    mgt1.run(f"nodeattrib {node} collective.manager=mgt2")
    mgt2.kill()
    world.end_lease(mgt2)
    wait_until(lambda: mgt1.history("failover"), "the failover")
    assert mgt1.history(args=("--node", node)) == mgt1.history(args=(node,))
    assert mgt1.history(args=(node,))[1:] == [
        f"drain: {node}: mgt1 -> mgt2 by leader on mgt1: mgt1 is being drained (ordered by root on mgt1): memory",
        f"rebalance: {node}: mgt2 -> mgt1 by leader on mgt1: ordered by root on mgt1",
        f"changed: {node}: mgt1 -> mgt2 by root on mgt1: collective.manager=mgt2",
        f"failover: {node}: mgt2 -> mgt1 by leader on mgt1: mgt2 is gone"]
    assert moves(mgt1, "rack")[-1] == {"from": "mgt2", "to": "mgt1", "nodes": 2, "noderange": "n[17:18]"}
    assert mgt1.history("failover") == ["failover: mgt2 -> mgt1 2 nodes by leader on mgt1: mgt2 is gone"]
    assert mgt1.history(args=("other",)) == []
    mgt1.run("nodeattrib other groups=rack")
    ok(mgt1, "rebalance", "--unmanaged")
    assert mgt1.history(args=("other",)) == [
        "assigned: other: (none) -> mgt1 by root on mgt1: 1 node"]

    # A restore is listed for the nodes that it changes, also through their group.
    ok(mgt1, "dump", str(tmp_path / "backup"), "--unprotected")
    for line in ("nodeattrib other location.u=1", "nodegroupattrib rack location.row=1"):
        mgt1.run(line)
        ok(mgt1, "restore", str(tmp_path / "backup"), "--replace", "--yes")
    of_node, of_group = mgt1.history("restored", args=("--changes", "other"))
    assert of_node.startswith("restored: a restore was run by root") and of_node.endswith("other: location.u cleared")
    assert mgt1.history("restored", args=("--changes", "n17")) == [of_group]

    assert ok(mgt1, "history").err == ""
    for _ in range(25):
        mgt1.ask("pause")
        mgt1.ask("resume")
    cut = ok(mgt1, "history")
    assert (cut.out.count("\n"), cut.err) == (50, "These are the latest 50 entries; -n 0 shows all\n")


@pytest.mark.takes(6)
def test_each_way_to_another_manager_names_it(world, tmp_path):
    mgt1, mgt2 = world.collective(2)
    ok(mgt1, "dump", str(tmp_path / "empty"), "--unprotected")
    mgt1.run("nodegroupattrib everything location.room=1")
    ok(mgt1, "restore", str(tmp_path / "empty"), "--replace", "--yes")
    mgt1.run("nodegroupdefine rack1 collective.manager=mgt1")
    mgt1.run("nodegroupdefine rack2 collective.manager=mgt2")
    mgt1.run("nodedefine n1,n2 groups=rack1")
    mgt1.run("nodeattrib n2 collective.manager=mgt1")
    ok(mgt1, "dump", str(tmp_path / "backup"), "--unprotected")
    for line in ("nodeattrib n1 groups=rack2", "nodeattrib n1 location.u=1", "nodegroupattrib rack1 nodes=n1,n2",
                 "nodegroupremove rack1", "nodegroupattrib rack2 collective.manager=mgt{location.u}",
                 "nodeattrib n1 location.u=2", "nodegroupremove rack2"):
        mgt1.run(line)
    ok(mgt2, "claim", "n1")
    ok(mgt2, "restore", str(tmp_path / "backup"), "--replace", "--yes")
    ok(mgt2, "undo", "--yes")
    *lines, restored, undone = mgt2.history(args=("n1",))
    assert lines == [
        "changed: n1: (none) -> mgt1 by root on mgt1: defined, groups=rack1",
        "changed: n1: mgt1 -> mgt2 by root on mgt1: groups=rack2",
        "changed: n1: mgt2 -> mgt1 by root on mgt1: group rack1: nodes=n1,n2",
        "changed: n1: mgt1 -> mgt2 by root on mgt1: group rack1: removed",
        "changed: n1: mgt2 -> mgt1 by root on mgt1: group rack2: collective.manager=mgt{location.u}",
        "changed: n1: mgt1 -> mgt2 by root on mgt1: location.u",
        "changed: n1: mgt2 -> (none) by root on mgt1: group rack2: removed",
        "changed: n1: (none) -> mgt2 by root on mgt2: claimed"]
    assert restored.startswith("restored: n1: mgt2 -> mgt1 by root on mgt2: from a backup")
    assert undone.startswith("changed: n1: mgt1 -> mgt2 by root on mgt2: ")
    assert moves(mgt2, "n2") == [{"to": "mgt1", "nodes": 1, "noderange": "n2"}]
    assert len(mgt2.history("restored", args=("--changes", "n1"))) == 1
    assert not mgt2.history("changed", "moved")


def test_groups_that_change_in_one_transaction_end_with_the_right_manager(world, tmp_path):
    mgt1, _ = world.collective(2)
    mgt1.run("nodegroupdefine a collective.manager=mgt1")
    mgt1.run("nodegroupdefine b")
    mgt1.run("nodedefine n1 groups=a,b")
    save(tmp_path, {"nodes": {}, "nodegroups": {"a": {}, "b": {"collective.manager": {"value": "mgt2"}}}})
    ok(mgt1, "restore", str(tmp_path), "--merge")
    assert [(move.get("from"), move.get("to")) for move in moves(mgt1, "n1")][1:] == [("mgt1", None), (None, "mgt2")]


@pytest.mark.takes(40)
def test_each_of_20000_nodes_is_recorded_in_small_entries(world):
    mgt1, mgt2, _ = world.collective(3)
    irregular = [f"x{hashlib.sha256(bytes(number)).hexdigest()[:11]}" for number in range(5000)]
    mgt1.run("nodegroupdefine rack collective.manager=mgt2 collective.managercandidates=mgt1,mgt2,mgt3")
    mgt1.run("nodedefine n1-n15000 groups=rack")
    mgt1.run("nodedefine", ",".join(irregular), "groups=rack")
    ok(mgt1, "drain", "mgt2")
    sizes = [len(key.value) for key in world.etcd.list(world.key("history/")) if '"moves"' in key.value]
    assert len(sizes) < 50 and max(sizes) < 8192, sizes
    assert sum(move["nodes"] for move in moves(mgt1, "rack") if "from" in move) == 20000
    assert sum(move["nodes"] for move in moves(mgt1, "rack") if "from" not in move) == 20000
    managers = world.managers()
    for node in ("n1", "n7777", "n15000", irregular[0], irregular[-1]):
        assert moves(mgt1, node) == [{"to": "mgt2", "nodes": 1, "noderange": node},
                                     {"from": "mgt2", "to": managers[node], "nodes": 1, "noderange": node}]


def test_a_member_prunes_a_folder_that_the_leader_neglects(world):
    """A leader of 0.9.0 does not know moves/. This one is stopped."""
    leader, _ = world.collective(2, ttl=300)
    assert leader.leader() == "mgt1"
    entry = json.dumps({"kind": "moved", "command_kind": "changed"})
    leader.stop()
    try:
        world.etcd.put_all([(world.key(f"moves/{number:04}"), entry) for number in range(1700)])
        wait_until(lambda: len(world.etcd.list(world.key("moves/"))) <= 1500, "the other member to prune")
        assert world.etcd.get(world.key("moves/1699")) and not world.etcd.get(world.key("moves/0000"))
    finally:
        leader.cont()
