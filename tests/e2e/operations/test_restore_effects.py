"""A restore of an old backup arms no node, says what it has done, and finds the backup's key."""

import json
import os
import re
import shlex

import pytest

from harness.manual.pages import DOCS
from harness.member.backup import change_key, collective, load
from harness.member.users import ask, stored
from harness.member.users import make_members  # noqa: F401 (a fixture)

SECRET = "secret.hardwaremanagementpassword"
TOKEN = "secret.selfapiarmtoken"
DEPLOY = "To boot or install the former profile at the next network boot: "
PENDING = "nodelist deployment.pendingprofile=el9"


def back_up(member, kind, path):
    how = {"dump": ("dump", "--skipkeys"), "snapshot": ("etcdctl", "snapshot", "save")}
    collective(member, *how[kind], str(path))
    return str(path)


def install(mgt1, tmp_path, kind="dump"):
    """Returns a backup from the time when n1-n4 were pending."""
    mgt1.run("nodedefine n1-n12 bmcpass=old")
    mgt1.run("nodeattrib n1-n4 deployment.pendingprofile=el9 deployment.apiarmed=once crypted.selfapikey=former")
    ask(mgt1, "create", "/users/", name="eve", role="Administrator")
    ask(mgt1, "create", "/users/", name="bob", role="Monitor")
    backup = back_up(mgt1, kind, tmp_path / "backup")
    mgt1.run("nodeattrib n1-n4 deployment.pendingprofile= deployment.apiarmed= deployment.profile=el9 "
             "crypted.selfapikey=present")
    for node in ("n1", "n2"):
        ask(mgt1, "update", f"/nodes/{node}/deployment/lock", lock="locked")
    return backup


def last_revision(member):
    return json.loads(collective(member, "history", "--changes", "-n", "1", "--json").out)["history"][0]["revision"]


def deployment_state(member):
    return {name: {key: value for key, value in node.items() if key.startswith(("deployment.", "crypted."))}
            for name, node in stored(member)["nodes"].items()}


@pytest.mark.parametrize("kind, options", [
    ("dump", "--merge"), ("dump", "--replace"), ("dump", "--only n1-n5"), ("snapshot", "--merge")])
def test_no_node_is_armed_and_the_printed_line_does_it(members, tmp_path, kind, options):
    mgt1 = members[0]
    backup = install(mgt1, tmp_path, kind)
    mgt1.run("nodeattrib n3,n5 bmcpass=new")
    mgt1.run("noderemove n4")
    before = deployment_state(mgt1)
    line = "nodeattrib 'n[3:4]' deployment.pendingprofile=el9 deployment.apiarmed=once"
    facts = json.loads(collective(mgt1, "restore", backup, *options.split(), "--dry-run", "--json", rc=3).out)
    assert facts["deploy"] == [line]
    assert facts["kept"] == ["n[1:4]: deployment.pendingprofile, deployment.apiarmed", "n[1:2]: deployment.lock",
                             "n[1:3]: crypted.selfapikey, deployment.profile"]

    answer = collective(mgt1, "restore", backup, *options.split())
    assert answer.out.startswith("restored 3 nodes and 0 groups")
    for text in (f"Changed: n[3,5]: {SECRET}", "Changed: n4: created", "Not restored for n[1:2]: deployment.lock",
                 DEPLOY + line):
        assert text in answer.err.splitlines(), answer
    after = deployment_state(mgt1)
    assert list(after.pop("n4")) == ["crypted.selfapikey"] and after == before
    assert collective(mgt1, "restore", backup, *options.split()).out.startswith("restored 0 nodes and 0 groups")

    mgt1.run(*shlex.split(line))
    assert mgt1.run(PENDING + "@deployment.apiarmed=once") == "n3\nn4\n"


def test_a_used_token_does_not_come_back(members, tmp_path):
    mgt1 = members[0]
    mgt1.run(f"nodegroupdefine media {TOKEN}=shared")
    mgt1.run(f"nodedefine n1-n3 {TOKEN}=own")
    mgt1.run("nodedefine n4 groups=media")
    mgt1.run(f"nodedefine n5 {TOKEN}=")
    backup = back_up(mgt1, "dump", tmp_path / "backup")
    mgt1.run(f"nodeattrib n1,n5 -c {TOKEN}")
    mgt1.run("noderemove n2")
    mgt1.run(f"nodegroupattrib media -c {TOKEN}")
    facts = json.loads(collective(mgt1, "restore", backup, "--merge", "--json").out)
    assert facts["kept"] == [f"group media: {TOKEN}", f"n[1:2,4]: {TOKEN}"]
    tokens = [mgt1.collective("secret", "get", f"n{number}", TOKEN).out.strip() for number in range(1, 6)]
    assert tokens == ["", "", "own", "", ""]


def test_a_diskless_node_comes_back_able_to_boot(world, tmp_path):
    profile = tmp_path / "files/public/os/image"
    profile.mkdir(parents=True)
    world.options["hardware"] = {"files": str(tmp_path / "files")}
    mgt1, = world.collective(1)
    mgt1.run("nodedefine d1-d2 deployment.pendingprofile=image deployment.apiarmed=continuous")
    backup = back_up(mgt1, "dump", tmp_path / "backup")
    mgt1.run("noderemove d1")
    mgt1.run("nodeattrib d2 deployment.pendingprofile=el9 deployment.apiarmed=once")
    diskless = "nodelist deployment.pendingprofile=image@deployment.apiarmed=continuous"
    assert DEPLOY in collective(mgt1, "restore", backup, "--merge").err and mgt1.run(diskless) == ""
    (profile / "rootimg.sfs").touch()
    assert DEPLOY not in collective(mgt1, "restore", backup, "--merge").err and mgt1.run(diskless) == "d1\nd2\n"
    mgt1.run("noderemove d1")
    collective(mgt1, "undo", last_revision(mgt1))
    assert mgt1.run(diskless) == "d1\nd2\n"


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
    assert mgt1.run(PENDING) == ""


def test_a_lock_outlives_its_group(members, tmp_path):
    mgt1 = members[0]
    backup = install(mgt1, tmp_path)
    mgt1.run("nodegroupdefine storage nodes=n3 deployment.lock=locked")
    collective(mgt1, "restore", backup, "--replace")
    assert (mgt1.run(PENDING), mgt1.run("nodelist deployment.lock=locked")) == ("", "n1\nn2\nn3\n")


@pytest.mark.parametrize("mode", ["--merge", "--replace"])
def test_only_saves_only_its_nodes(members, tmp_path, mode):
    mgt1 = members[0]
    backup = install(mgt1, tmp_path)
    mgt1.run("nodeattrib n5 bmcpass=new")
    mgt1.run("noderemove n9")
    copy = json.loads(collective(mgt1, "restore", backup, "--only", "n5,n9", "--json").out)["copy"]
    assert list(load(copy, "some-nodes.json")["nodes"]) == ["n5"]
    ask(mgt1, "delete", "/users/eve")
    assert collective(mgt1, "restore", copy, mode).out == "restored 1 node and 0 groups\n"
    assert collective(mgt1, "secret", "get", "n5", SECRET).out == "new\n"
    assert len(mgt1.run("nodelist").split()) == 12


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


def in_effect(member, node, attribute):
    return member.run(f"nodeattrib {node} {attribute}").splitlines()[0].split(":", 2)[2].strip()


def test_an_older_value_that_an_expression_refers_to_makes_no_installer_pending(members, tmp_path):
    """n1 has the attribute itself. n2 inherits it, and is not in the backup."""
    mgt1 = members[0]
    profile = "deployment.pendingprofile"
    mgt1.run("nodegroupdefine rack custom.os=el9")
    mgt1.run("nodedefine", "n1", "custom.os=el9", profile + "={custom.os}", "deployment.apiarmed=once")
    backup = back_up(mgt1, "dump", tmp_path / "backup")
    mgt1.run("nodeattrib n1 custom.os=")
    mgt1.run("nodegroupattrib rack custom.os=")
    cleared = last_revision(mgt1)
    mgt1.run("nodedefine", "n2", "groups=rack", profile + "={custom.os}", "deployment.apiarmed=once")
    ask(mgt1, "update", "/noderange/n1-n2/deployment/lock", lock="locked")

    said = collective(mgt1, "restore", backup, "--merge").err
    assert f"Not restored for n1: {profile}" in said and "Not restored for group rack: custom.os" in said, said
    assert (mgt1.run(PENDING), in_effect(mgt1, "n1", "custom.os")) == ("", "el9")
    assert "custom.os would deploy a node" in collective(mgt1, "undo", cleared, rc=4).err
    assert mgt1.run(PENDING) == ""


def test_a_diskless_profile_from_an_expression_comes_back_into_an_empty_collective(world, tmp_path):
    profile = tmp_path / "files/public/os/image"
    profile.mkdir(parents=True)
    (profile / "rootimg.sfs").touch()
    world.options["hardware"] = {"files": str(tmp_path / "files")}
    mgt1, = world.collective(1)
    mgt1.run("nodegroupdefine", "compute", "deployment.pendingprofile={custom.os}")
    mgt1.run("nodedefine d1 groups=compute custom.os=image deployment.apiarmed=continuous")
    mgt1.run("nodedefine", "d2", "custom.os=image", "deployment.pendingprofile={custom.os}")
    mgt1.run("nodedefine n1 groups=compute custom.os=el9")
    backup = back_up(mgt1, "dump", tmp_path / "backup")
    mgt1.run("noderemove d1,d2,n1")
    mgt1.run("nodegroupremove compute")

    assert DEPLOY + "nodeattrib 'n1' deployment.pendingprofile=el9" in collective(mgt1, "restore", backup).err
    assert (mgt1.run("nodelist deployment.pendingprofile=image"), mgt1.run(PENDING)) == ("d1\nd2\n", "")
    assert mgt1.run("nodelist deployment.apiarmed=continuous") == "d1\n"
    mgt1.run("nodeattrib d1-d2 custom.os=other")
    assert mgt1.run("nodelist deployment.pendingprofile=other") == "d1\nd2\n"
