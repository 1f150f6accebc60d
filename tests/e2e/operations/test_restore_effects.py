"""A restore of an old backup reinstalls nothing unasked, says what it has done, and finds the backup's key."""

import json
import os
import re

import pytest

from harness.base.terminal import at_terminal, finish, read_until
from harness.manual.pages import DOCS
from harness.member.backup import change_key, collective, load
from harness.member.users import ask
from harness.member.users import make_members  # noqa: F401 (a fixture)

SECRET = "secret.hardwaremanagementpassword"
TOKEN = "secret.selfapiarmtoken"
PENDING = "nodelist deployment.pendingprofile=el9"


def back_up(member, kind, path):
    how = {"dump": ("dump", "--skipkeys"), "snapshot": ("etcdctl", "snapshot", "save")}
    collective(member, *how[kind], str(path))
    return str(path)


def install(mgt1, tmp_path, kind="dump"):
    """Returns a backup from the time when n1-n4 were pending."""
    mgt1.run("nodedefine n1-n12 bmcpass=old")
    mgt1.run("nodeattrib n1-n4 deployment.pendingprofile=el9 deployment.apiarmed=once")
    ask(mgt1, "create", "/users/", name="eve", role="Administrator")
    ask(mgt1, "create", "/users/", name="bob", role="Monitor")
    backup = back_up(mgt1, kind, tmp_path / "backup")
    mgt1.run("nodeattrib n1-n4 deployment.pendingprofile= deployment.apiarmed= deployment.profile=el9")
    for node in ("n1", "n2"):
        ask(mgt1, "update", f"/nodes/{node}/deployment/lock", lock="locked")
    return backup


@pytest.mark.parametrize("kind", ["dump", "snapshot"])
def test_locks_hold_and_the_other_effects_are_named(members, tmp_path, kind):
    mgt1 = members[0]
    backup = install(mgt1, tmp_path, kind)
    ask(mgt1, "delete", "/users/eve")
    mgt1.run("nodeattrib n5 bmcpass=new")
    mgt1.run("noderemove n4,n9")
    facts = json.loads(collective(mgt1, "restore", backup, "--merge", "--dry-run", "--json", rc=3).out)
    assert facts["armed"] == ["n3: armed for deployment"] and facts["locked"][0].startswith("n[1:2]: ")
    answer = collective(mgt1, "restore", backup, "--merge")
    assert answer.out == "restored 4 nodes and 0 groups; restored 1 user and 0 user groups\n"
    for line in ("Changed: user eve: created, role=Administrator", f"Changed: n5: {SECRET}", "n[1:2]: locked",
                 "Warning: n3: armed", "Warning: n4: created, and armed"):
        assert line in answer.err
    assert mgt1.run(PENDING) == "n3\nn4\n"
    assert mgt1.run("nodelist deployment.lock=locked@deployment.profile=el9") == "n1\nn2\n"
    assert collective(mgt1, "restore", backup, "--merge").out == "restored 0 nodes and 0 groups\n"


def test_a_removed_node_returns_armed_only_after_a_question(members, tmp_path):
    mgt1 = members[0]
    backup = install(mgt1, tmp_path)
    mgt1.run("noderemove n4")
    for reply, end, status in ((b"yesterday\n", b"Aborting", 1), (b"yes\n", b"restored 1 node", 0)):
        assert "n4" not in mgt1.run("nodelist")
        pid, terminal = at_terminal(mgt1, backup, "--only", "n4")
        assert b"n4: created, and armed" in read_until(terminal, b"Continue (y/n)? ")
        os.write(terminal, reply)
        assert finish(pid, terminal, end) == (status, False)


@pytest.mark.parametrize("options", ["--merge", "--replace", "--only n1-n4"])
def test_arming_is_confirmed_at_a_terminal(members, tmp_path, options):
    mgt1 = members[0]
    args = (install(mgt1, tmp_path), *options.split())
    assert finish(*at_terminal(mgt1, *args, "--keep-managers"), b"restored 0 nodes") == (0, False)
    for reply, end, status, pending in ((b"n\n", b"Aborting", 1, 0), (b"y\n", b"restored 2 nodes", 0, 2)):
        pid, terminal = at_terminal(mgt1, *args)
        assert b"n[3:4]: armed" in read_until(terminal, b"Continue (y/n)? ")
        os.write(terminal, reply)
        assert finish(pid, terminal, end) == (status, False)
        assert mgt1.run("nodeattrib everything deployment.pendingprofile").count("el9") == pending
    mgt1.run("nodeattrib n3 deployment.pendingprofile=")
    pid, terminal = at_terminal(mgt1, *args, "--yes")
    shown = read_until(terminal, b"restored 1 node")
    assert (b"deletes and overwrites later changes" in shown) == ("--only" not in options)
    assert finish(pid, terminal, b"")[0] == 0 and b"Continue" not in shown


def test_a_used_token_arms_a_node_unless_that_is_locked(members, tmp_path):
    mgt1 = members[0]
    mgt1.run(f"nodegroupdefine media {TOKEN}=shared")
    mgt1.run(f"nodedefine n1-n3 {TOKEN}=own")
    mgt1.run("nodedefine n4-n5 groups=media")
    mgt1.run(f"nodedefine n6 {TOKEN}=")
    backup = back_up(mgt1, "dump", tmp_path / "backup")
    mgt1.run(f"nodeattrib n1,n2,n6 -c {TOKEN}")
    mgt1.run(f"nodegroupattrib media -c {TOKEN}")
    ask(mgt1, "update", "/noderange/n2,n5/deployment/lock", lock="locked")
    facts = json.loads(collective(mgt1, "restore", backup, "--merge", "--json").out)
    assert facts["armed"] == ["n[1,4]: armed for deployment"] and facts["locked"][0].startswith("n[2,5]: ")
    tokens = [mgt1.collective("secret", "get", f"n{number}", TOKEN).out.strip() for number in range(1, 7)]
    assert tokens == ["own", "", "own", "shared", "", ""]


def test_a_lock_prevents_no_deletion(members, tmp_path):
    mgt1 = members[0]
    backup = install(mgt1, tmp_path)
    mgt1.run("nodedefine x1-x2")
    ask(mgt1, "update", "/noderange/x1-x2/deployment/lock", lock="locked")
    mgt1.run("noderemove x1")
    assert "x2: deleted" in collective(mgt1, "restore", backup, "--replace").err
    assert "x" not in mgt1.run("nodelist")


def test_the_lines_of_the_guide_arm_no_node(new_site, tmp_path):
    mgt1, = new_site(confluent=None).grown(1)
    mgt1.run("nodedefine n1-n9 deployment.pendingprofile=el9")
    backup = back_up(mgt1, "dump", tmp_path / "backup")
    collective(mgt1, "snapshot")
    mgt1.run("nodeattrib n1-n8 deployment.pendingprofile=")
    mgt1.run("noderemove n9")
    with open(os.path.join(DOCS, "backup.md"), encoding="utf-8") as page:
        preview, listing, only = re.findall("# collective ((?:restore|snapshot) .*)", page.read())
    assert collective(mgt1, *preview.replace("/root/backup-monday", backup).split(), rc=3).out.endswith(
        "Would create 1 node; nothing was written\n")
    snapshot = re.search(r"\S+-manual", collective(mgt1, *listing.split()).out)[0]
    answer = collective(mgt1, *re.sub(r"mgt1@\S+", snapshot, only).split())
    assert answer.out == "restored 1 node and 0 groups\n" and "Changed: n9: created" in answer.err
    assert mgt1.run(PENDING) == "n9\n"


def test_a_lock_outlives_its_group(members, tmp_path):
    mgt1 = members[0]
    backup = install(mgt1, tmp_path)
    mgt1.run("nodegroupdefine storage nodes=n3 deployment.lock=locked")
    collective(mgt1, "restore", backup, "--replace")
    assert (mgt1.run(PENDING), mgt1.run("nodelist deployment.lock=locked")) == ("n4\n", "n1\nn2\nn3\n")


@pytest.mark.parametrize("mode", ["--merge", "--replace"])
def test_only_saves_only_its_nodes(members, tmp_path, mode):
    mgt1 = members[0]
    backup = install(mgt1, tmp_path)
    mgt1.run("nodeattrib n5 bmcpass=new")
    undo = json.loads(collective(mgt1, "restore", backup, "--only", "n5", "--json").out)["undo"].split()
    assert list(load(undo[2], "some-nodes.json")["nodes"]) == ["n5"] and undo[3:] == ["--merge"]
    ask(mgt1, "delete", "/users/eve")
    assert collective(mgt1, "restore", undo[2], mode).out == "restored 1 node and 0 groups\n"
    assert collective(mgt1, "secret", "get", "n5", SECRET).out == "new\n"
    mgt1.run("noderemove n9")
    undo = json.loads(collective(mgt1, "restore", backup, "--only", "n5,n9", "--json").out)["undo"].split()
    collective(mgt1, *undo[1:])
    assert len(mgt1.run("nodelist").split()) == 11


@pytest.mark.takes(15)
def test_backups_from_before_two_changes_of_the_key(world, tmp_path):
    mgt1, mgt2 = world.collective(2)
    mgt1.run("nodedefine n1 bmcpass=old")
    backups = [back_up(mgt1, kind, tmp_path / kind) for kind in ("dump", "snapshot")]
    change_key(mgt1)
    change_key(mgt1)
    mgt2.restart()
    for member in (mgt1, mgt2):
        for backup in backups:
            member.run("nodeattrib n1 bmcpass=new")
            collective(member, "restore", backup, "--merge")
            assert collective(member, "secret", "get", "n1", SECRET).out == "old\n"
    os.remove(mgt1.path("cfg/snapshot-keys.json"))
    collective(mgt1, "restore", backups[0], "--merge", rc=1)
    collective(mgt1, "restore", backups[0], "--merge", "--keys", mgt2.path("cfg/snapshot-keys.json"))
