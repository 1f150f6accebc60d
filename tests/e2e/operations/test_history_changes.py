"""`collective history` says who has changed the members and the nodes. Rescues, migrations, snapshots, voters and
changes of the key are asserted in the tests that run them."""

import json

import pytest

from harness.base.wait import wait_until


def remove_singly(member, count):
    """One request, and so one entry, for each node."""
    member.run(f"nodedefine f1-f{count}")
    with member.session() as session:
        for number in range(1, count + 1):
            assert session.ask("delete", f"/nodes/f{number}") == [{"deleted": f"f{number}"}]


def fill(world, count):
    """Earlier removals, as a member would have written them."""
    for number in range(count):
        world.etcd.put(world.key(f"removals/20200101T000000.{number:06}Z-x"),
                       '{"kind":"removed","by":"x","nodes":1,"requested":1,"noderange":"old"}')


@pytest.mark.takes(8)
def test_members_nodes_and_restores(world, tmp_path):
    world.options["failover"] = {"start_delay": 0, "hold_down": 0}
    mgt1, mgt2, mgt3 = world.collective(3)
    assert mgt3.history("invited", "joined") == [
        "invited: mgt2 was invited by root on mgt1",
        "joined: mgt2 joined with an invitation made by root on mgt1: its address is 127.0.0.1",
        "invited: mgt3 was invited by root on mgt2",
        "joined: mgt3 joined with an invitation made by root on mgt2: its address is 127.0.0.1"]

    mgt2.run("nodedefine n1-n500 secret.hardwaremanagementpassword=hunter2")
    mgt2.run("nodeattrib n1-n3 collective.manager=mgt3 collective.managercandidates=mgt1,mgt3")
    mgt2.run("noderemove n101-n500")
    mgt2.run("noderemove n7")
    removed = ["removed: 400 nodes (n[101:500]) were removed by root on mgt2",
               "removed: 1 node (n7) was removed by root on mgt2"]
    assert mgt2.history("removed") == removed
    entry = json.loads(mgt2.collective("history", "--json", "--node", "n333").out)["history"][0]
    assert (entry["nodes"], entry["noderange"], entry["actor"], entry["by"]) == (400, "n[101:500]", "root", "mgt2")
    assert mgt2.history(args=("--node", "n7")) == removed[1:] and mgt2.history(args=("--node", "n70")) == []
    backup = str(tmp_path / "backup")
    assert mgt2.collective("dump", backup, "--unprotected").rc == 0

    before = mgt2.history()
    assert mgt2.collective("delete", "mgt3").rc == 1 and mgt2.collective("invite", "mgt3").rc == 1
    assert mgt2.collective("restore", backup).rc == 1
    session = mgt2.ask("restore", step="begin", mode="replace", dry_run=True)["session"]
    assert mgt2.ask("restore", step="commit", session=session)["status"].startswith("would have restored")
    assert mgt2.on_nodes("noderemove", "nosuch").rc != 0
    assert mgt2.collective("history", "--member", "no name").rc == 2
    assert mgt2.history() == before

    assert mgt2.collective("pause").rc == 0
    mgt3.kill()
    world.end_lease(mgt3)
    wait_until(lambda: mgt2.collective("delete", "mgt3").rc == 0, "mgt3 to be deleted")
    assert mgt2.collective("resume").rc == 0
    deleted = "mgt3 was deleted by root on mgt2"
    moved = f"failover: mgt3 -> mgt1 3 nodes by leader on mgt1: {deleted}"
    assert wait_until(lambda: mgt2.history("failover"), "its nodes to be moved") == [moved]
    assert [line for line in mgt2.history(args=("--member", "mgt3"))[2:] if not line.startswith("offline: ")] == [
        f"deleted: {deleted}", moved]
    assert mgt2.collective("history", "--member", "mgt3", "-n", "1").out.count("\n") == 1

    assert mgt2.collective("restore", backup, "--merge").rc == 0
    restored = "a restore was run by root on mgt2"
    assert mgt2.history("restored") == [
        f"restored: {restored}: from a backup, mode merge; restored 3 nodes and 0 groups: n[1:3]: collective.manager"]
    wait_until(lambda: mgt1.history("failover") == [moved, f"{moved}; the nodes were assigned when {restored}"],
               "the restored nodes to be moved")
    stored = "".join(key.value for folder in ("changes/", "removals/") for key in world.etcd.list(world.key(folder)))
    assert not any(secret in stored for secret in ["hunter2", *world.tokens])


def values(member, noderange):
    answer = member.collective("history", "--changes", noderange)
    assert (answer.rc, answer.err) == (0, ""), answer
    return [line.strip() for line in answer.out.splitlines() if line.startswith(" ") and "id.index" not in line]


@pytest.mark.takes(4)
def test_former_and_new_values_are_shown_while_etcd_has_them(world):
    mgt1, _ = world.collective(2)
    mgt1.run("nodegroupdefine rack")
    mgt1.run("nodedefine n1-n300 groups=rack location.u=1")
    compacted = world.etcd.revision()
    mgt1.run("nodeattrib n1-n300 location.u={n1} bmcpass=hunter2 crypted.rootpassword=hunter2")
    mgt1.run("nodeattrib n300 bmcpass=hunter3", "info.note=a\tb " + "x" * 600)
    mgt1.run("nodegroupattrib rack location.row=7 bmcuser=hunter2")
    mgt1.run("nodeattrib n300 -c location.u")
    later = ["n300: crypted.rootpassword: (unset) -> ********",
             "n300: location.u: 1 -> {n1}",
             "n300: secret.hardwaremanagementpassword: (unset) -> ********",
             "n300: info.note: (unset) -> a?b " + "x" * 496 + "...",
             "n300: secret.hardwaremanagementpassword: ******** -> ********",
             "group rack: location.row: (unset) -> 7",
             "group rack: secret.hardwaremanagementuser: (unset) -> ********",
             "n300: location.u: {n1} -> (unset)"]
    assert values(mgt1, "n300") == ["n300: groups: (unset) -> rack", "n300: location.u: (unset) -> 1", *later]
    last = json.loads(mgt1.collective("history", "--changes", "n300", "--json").out)["history"][-1]
    assert last["values"] == [{"kind": "node", "name": "n300", "attribute": "location.u", "from": "{n1}", "to": None}]
    many = mgt1.collective("history", "--changes", "rack")
    assert "->" not in many.out and "more than 100 nodes" in many.err

    world.etcd.compact(compacted)
    assert values(mgt1, "n300") == later and len(mgt1.history(args=("--changes", "n300"))) == 5


@pytest.mark.slow
@pytest.mark.takes(20)
def test_the_oldest_removals_are_deleted(world):
    _, mgt2 = world.collective(2)
    fill(world, 990)
    remove_singly(mgt2, 30)
    wait_until(lambda: len(world.etcd.list(world.key("removals/"))) == 1000, "the oldest to be deleted")
    assert mgt2.history("removed")[-1] == "removed: 1 node (f30) was removed by root on mgt2"
