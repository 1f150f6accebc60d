"""A restore writes what differs, and the line that it prints takes back only its own work."""

import json
import re

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.member.backup import collective, save
from harness.member.users import ask, stored
from harness.member.users import make_members  # noqa: F401 (a fixture)

DRIFT = 3
PARTIAL = 4


def dump(member, folder):
    collective(member, "dump", "--skipkeys", str(folder))
    return str(folder)


def contents(member):
    """A secret has another ciphertext each time that it is written."""
    return json.loads(re.sub(r'"cryptvalue": "[^"]*"', '"cryptvalue": ""', json.dumps(stored(member))))


def restore(member, *args):
    """Returns the arguments of the printed way back."""
    line = collective(member, "restore", *args).err.split("To undo this restore: collective ")[1].splitlines()[0]
    assert line.startswith("undo ")
    return line.split()


def test_what_colleagues_did_meanwhile_stays(members, tmp_path):
    mgt1, mgt2 = members[:2]
    mgt1.run("nodedefine n1-n9 location.u=1 location.row=1")
    monday = dump(mgt1, tmp_path)
    mgt1.run("nodeattrib n1 location.u=2 location.row=2")
    mgt1.run("noderemove n9")
    way_back = restore(mgt1, monday, "--only", "n1,n9")
    mgt2.run("nodedefine new")
    mgt2.run("nodeattrib n1 location.row=3")
    answer = collective(mgt2, *way_back, rc=PARTIAL)
    assert answer.err == "Not undone for n1: location.row was changed since\n"
    assert "1 node is changed back, 1 node is removed; to redo" in answer.out
    assert mgt2.run("nodelist location.u=2@location.row=3") == "n1\n"
    assert mgt2.run("nodelist").split() == [f"n{number}" for number in range(1, 9)] + ["new"]


@pytest.mark.takes(15)
def test_the_backup_of_another_site_is_undone_and_redone_with_its_users(members, tmp_path):
    """Its nodes have the numbers of this site's, and they take many transactions."""
    mgt1 = members[0]
    mgt1.run("nodegroupdefine rack1 bmcpass=shared")
    mgt1.run("nodedefine n1-n300 groups=rack1 crypted.selfapikey=key bmcuser=own")
    for name in ("al", "alice", "a,b[1"):
        ask(mgt1, "create", "/users/", name=name, role="Monitor", password="pw")
    ask(mgt1, "create", "/usergroups/", name="ops", role="Operator")
    save(tmp_path / "uuid", {"nodes": {}})
    save(tmp_path / "uuid", {"confluent_uuid": "0c011ec7-0000-4000-8000-000000000001"}, "globals.json")
    collective(mgt1, "restore", str(tmp_path / "uuid"), "--merge")
    before, uuid = contents(mgt1), ask(mgt1, "retrieve", "/uuid")
    numbers = [int(node["id.index"]["value"]) for node in before["nodes"].values()]
    names = ["n2", "n1"] + [f"x{number}" for number in range(3, 301)]
    nodes = {name: {"groups": ["other"], "id.index": {"value": number}} for name, number in zip(names, sorted(numbers))}
    save(tmp_path, {"nodegroups": {"other": {}}, "nodes": nodes,
                    "users": {"al": {"role": "Administrator"}, "eve": {"role": "Administrator"}}})
    save(tmp_path, {"confluent_uuid": "0c011ec7-0000-4000-8000-000000000002"}, "globals.json")
    way_back = restore(mgt1, str(tmp_path), "--replace")
    restored = contents(mgt1)
    assert list(restored["users"]) == ["al", "eve"] and ask(mgt1, "retrieve", "/uuid") != uuid

    preview = collective(mgt1, *way_back, "--dry-run", rc=3).out
    assert "user al: role: Administrator -> Monitor\n" in preview and "user eve: deleted\n" in preview
    facts = json.loads(collective(mgt1, *way_back, "--json").out)
    assert "2 users are back, 1 user group is back" in facts["status"]
    assert collective(mgt1, "secret", "get", "n300", "bmcuser").out == "own\n"
    assert (contents(mgt1), ask(mgt1, "retrieve", "/uuid")) == (before, uuid)
    collective(mgt1, "undo", facts["redo"])
    assert contents(mgt1) == restored


def test_a_node_that_waits_through_a_deleted_group_goes_on_waiting(members, tmp_path):
    mgt1 = members[0]
    mgt1.run("nodedefine n1")
    monday = dump(mgt1, tmp_path)
    mgt1.run("nodegroupdefine new nodes=n1 deployment.pendingprofile=el9 deployment.apiarmed=once")
    waiting = "nodelist deployment.pendingprofile=el9@deployment.apiarmed=once"
    way_back = restore(mgt1, monday, "--replace")
    assert mgt1.run(waiting) == "n1\n"
    collective(mgt1, *way_back, rc=PARTIAL)
    assert mgt1.run(waiting) == mgt1.run("nodelist new") == "n1\n"


def test_a_restore_that_changes_nothing_does_not_hide_the_one_before(members, tmp_path):
    mgt1 = members[0]
    mgt1.run("nodedefine n1 location.u=1")
    monday = dump(mgt1, tmp_path)
    mgt1.run("nodeattrib n1 location.u=2")
    for _ in range(2):
        collective(mgt1, "restore", monday, "--merge")
    collective(mgt1, "undo", "--yes")
    assert mgt1.run("nodelist location.u=2") == "n1\n"


def test_a_user_that_was_changed_since_stays(members, tmp_path):
    mgt1 = members[0]
    save(tmp_path, {"nodes": {}, "users": {name: {"role": "Monitor"} for name in ("bob", "eve")}})
    way_back = restore(mgt1, str(tmp_path), "--merge")
    ask(mgt1, "update", "/users/bob", role="Operator")
    assert collective(mgt1, *way_back, rc=PARTIAL).err == "Not undone for user bob: was changed since\n"
    assert {name: user["role"] for name, user in stored(mgt1)["users"].items()} == {"bob": "Operator"}


def test_a_range_includes_a_restore(members, tmp_path):
    mgt1 = members[0]
    mgt1.run("nodedefine n1 location.u=1")
    before = stored(mgt1)
    save(tmp_path, {"nodes": {"n1": {"location.u": {"value": "2"}}}, "users": {"eve": {"role": "Monitor"}}})
    first = int(restore(mgt1, str(tmp_path), "--merge")[1])
    mgt1.run("nodeattrib n1 location.u=3")
    collective(mgt1, "undo", f"{first}-{mgt1.world.etcd.revision()}")
    assert stored(mgt1) == before


def test_after_a_compaction_the_copy_is_named(members, tmp_path):
    mgt1, world = members[0], members[0].world
    mgt1.run("nodedefine n1 location.u=1")
    save(tmp_path, {"nodes": {"n1": {}}})
    way_back = restore(mgt1, str(tmp_path), "--merge")
    world.etcd.compact(world.etcd.revision())
    error = collective(mgt1, *way_back, rc=1).err
    assert "before-restore" in error and f" on {mgt1.title}" in error, error


def test_one_attribute_of_200_nodes_costs_200_keys(members, tmp_path):
    mgt1, world = members[0], members[0].world
    mgt1.run("nodedefine n1-n200 bmcpass=secret", *(f"custom.a{number}=1" for number in range(19)))
    backup = dump(mgt1, tmp_path)
    mgt1.run("nodeattrib n1-n200 custom.a7=mistake")
    since = world.etcd.revision()
    collective(mgt1, "restore", backup, "--replace")
    written = [key.key for folder in ("nodes/", "groups/") for key in world.etcd.list(world.key(folder))
               if key.mod_revision > since]
    assert sorted(written) == sorted(world.key(f"nodes/n{number}/custom.a7") for number in range(1, 201))


def interrupt(member, world, *args):
    """Kills the agent after the first transaction of a restore, and starts it again."""
    since = world.etcd.revision()
    command = member.spawn("restore", *args)
    wait_until(lambda: world.etcd.get(world.key("nodes/n1/location.u")).mod_revision > since, "the first node",
               every=0.001)
    member.kill()
    command.communicate(timeout=EVENTUALLY)
    assert command.returncode == 1
    member.start()
    wait_until(lambda: member.collective("restore", *args, "--dry-run").rc == DRIFT, "the agent to be back")


@pytest.mark.takes(30)
def test_the_undo_of_a_repeated_restore_includes_the_interrupted_run(members, tmp_path):
    mgt1, mgt2, world = members[0], members[1], members[0].world
    mgt1.run("nodedefine n1-n2000 location.u=present")
    for name in ("wrong", "right"):
        save(tmp_path / name, {"nodes": {f"n{number}": {"location.u": {"value": name}} for number in range(1, 2001)}})
    interrupt(mgt1, world, str(tmp_path / "right"), "--merge")
    mgt2.run("nodedefine between")
    collective(mgt2, *restore(mgt2, str(tmp_path / "right"), "--merge"))
    assert mgt2.run("nodelist location.u!=present") == "between\n"

    # The restore of another backup is no repetition.
    interrupt(mgt1, world, str(tmp_path / "wrong"), "--merge")
    half = mgt1.run("nodelist location.u=wrong")
    collective(mgt1, *restore(mgt1, str(tmp_path / "right"), "--merge"))
    assert mgt1.run("nodelist location.u=wrong") == half != ""


def restore_without_client(member, nodes):
    """The client goes away directly after its commit, which the agent completes."""
    def completed():
        return [line for line in member.history("restored", args=("--changes",)) if "not completed" not in line]
    before = completed()
    upload = member.ask("restore", step="begin", mode="merge")["session"]
    member.ask("restore", step="add", session=upload, kind="node",
               objects=[{"name": name, "entry": entry} for name, entry in nodes.items()])
    with member.session(timeout=EVENTUALLY) as session:
        member.stop()
        session.send({"collective": {"operation": "restore", "step": "commit", "session": upload}})
    member.cont()
    wait_until(lambda: completed()[-1:] != before[-1:], "the restore to end")


def test_a_restore_whose_client_was_interrupted_is_continued(members, tmp_path):
    mgt1 = members[0]
    nodes = {name: {"location.u": {"value": "backup"}} for name in ("n1", "n2", "n5")}
    save(tmp_path, {"nodes": nodes})
    mgt1.run("nodedefine n1,n2 location.u=present")
    restore_without_client(mgt1, nodes)
    collective(mgt1, *restore(mgt1, str(tmp_path), "--merge"))
    assert mgt1.run("nodelist") == mgt1.run("nodelist location.u=present") == "n1\nn2\n"

    # What a colleague has written between the runs is not lost.
    restore_without_client(mgt1, nodes)
    mgt1.run("nodeattrib n2,n5 location.u=bob")
    answer = collective(mgt1, *restore(mgt1, str(tmp_path), "--merge"), rc=PARTIAL)
    assert "Not undone for n5: changed by others in between" in answer.err, answer
    assert mgt1.run("nodeattrib n1,n2,n5 location.u").split()[2::3] == ["present", "bob", "backup"]
