"""restore --dry-run, --only and --keep-managers, its question, and dumps of --config."""

import json
import os

import pytest

from harness.base.terminal import at_terminal, finish, read_until
from harness.member.backup import collective, load, save

SECRET = "secret.hardwaremanagementpassword"
NOTHING = "Would change nothing; nothing was written\n"
DRIFT = 3


@pytest.fixture(scope="module", name="single")
def make_single(shared_site):
    member = shared_site(confluent=None).agent("mgt1", name="mgt1")
    member.run("nodedefine n1")
    return member


@pytest.fixture(name="mgt1")
def make_filled(single):
    single.wipe()
    for user in ("alice", "bob"):
        single.request("delete", f"/users/{user}")
    single.run("nodegroupdefine rack1 location.rack=1 secret.ipmikg=grouped")
    single.run("nodegroupdefine rack2 location.rack=2")
    single.run("nodegroupdefine ends noderange=n1,n20")
    single.run("nodedefine n1-n10 groups=rack1")
    single.run("nodedefine n11-n20,gpu9 groups=rack2")
    single.run(f"nodeattrib n1-n20 bmc={{node}}-xcc {SECRET}=hunter2 collective.manager=mgt1 custom.text={{{{x}}}}")
    single.run("nodeattrib n1 crypted.rootpassword=pw secret.ipmikg= info.note= deployment.profile=old")
    single.request("create", "/users/", {"name": "alice", "role": "Operator", "password": "pw"})
    return single


def dump(member, tmp_path, *options):
    collective(member, "dump", str(tmp_path / "site"), *options)
    return str(tmp_path / "site")


def snapshot(member):
    answer = json.loads(collective(member, "snapshot", "--json").out)
    assert answer["changed"] is True
    return answer["made"]


@pytest.fixture(name="backup", params=["dump", "snapshot"])
def make_backup(request, mgt1, tmp_path):
    return dump(mgt1, tmp_path, "--skipkeys") if request.param == "dump" else snapshot(mgt1)


def changed(member, *args):
    return json.loads(collective(member, "restore", *args, "--json").out)["changed"]


def test_a_dry_run_shows_what_the_restore_then_does(mgt1, backup):
    audited = mgt1.text.count("audit: collective restore")
    assert collective(mgt1, "restore", backup, "--replace", "--dry-run").out == NOTHING
    assert changed(mgt1, backup, "--replace") is False
    assert mgt1.text.count("audit: collective restore") == audited + 1
    mgt1.run("nodeattrib n17-n20 bmc={node}-bmc")
    mgt1.run("noderemove gpu9")
    assert collective(mgt1, "restore", backup, "--merge", "--dry-run", rc=DRIFT).out == (
        "n[17:20]: hardwaremanagement.manager: {node}-bmc -> {node}-xcc\n"
        "gpu9: created\n"
        "Would create 1 node and change 4; nothing was written\n")
    mgt1.run(f"nodeattrib n1-n2 {SECRET}=other crypted.rootpassword=other groups=rack2,rack1")
    mgt1.run("nodegroupattrib rack1 -c location.rack")
    mgt1.run("nodegroupdefine new")
    mgt1.run("nodedefine x1-x3 groups=new")
    mgt1.request("update", "/users/alice", {"role": "Monitor", "password": "other"})
    mgt1.request("create", "/users/", {"name": "bob", "role": "Monitor"})
    shown = ("group rack1: location.rack: (unset) -> 1\n"
             "n2: crypted.rootpassword: ******** -> (unset)\n"
             "n1: crypted.rootpassword: ******** -> ********\n"
             "n[1:2]: groups: rack2,rack1 -> rack1\n"
             "n[17:20]: hardwaremanagement.manager: {node}-bmc -> {node}-xcc\n"
             f"n[1:2]: {SECRET}: ******** -> ********\n"
             "user alice: password: changed\n"
             "user alice: role: Monitor -> Operator\n"
             "gpu9: created\n"
             "group new: deleted\n"
             "x[1:3]: deleted\n"
             "user bob: deleted\n"
             "Secrets that would be lost by n2: crypted.rootpassword\n"
             "Would create 1 node, change 6 and delete 3; change 1 group and delete 1; change 1 user and delete 1; "
             "nothing was written\n")
    assert collective(mgt1, "restore", backup, "--replace", "--dry-run", rc=DRIFT).out == shown
    facts = json.loads(collective(mgt1, "restore", backup, "--replace", "--dry-run", "--json", rc=DRIFT).out)
    assert facts["changed"] is False and facts["deletes"] == 5 and len(facts["changes"]) == 12
    assert facts["changes"][-2] == {"kind": "node", "names": "x[1:3]", "change": "deleted"}
    assert changed(mgt1, backup, "--replace") is True
    assert collective(mgt1, "restore", backup, "--replace", "--dry-run").out == NOTHING
    assert collective(mgt1, "secret", "get", "n1", SECRET).out == "hunter2\n"


def test_only_some_nodes(mgt1, backup):
    mgt1.run("noderemove n9-n12")
    mgt1.run("nodegroupremove rack2")
    mgt1.run("nodegroupattrib rack1 location.rack=now")
    mgt1.run("nodeattrib n1,n13 info.note=now")
    mgt1.run("nodedefine later groups=rack1")
    mgt1.request("delete", "/users/alice")
    for noderange, why in (("later", "later"), ("location.rack=now", "matches no node in the backup"),
                           ("rack1@", "can't be evaluated in the backup"), ("", "the backup")):
        assert why in collective(mgt1, "restore", backup, "--only", noderange, rc=1).err
    assert "never deletes" in collective(mgt1, "restore", backup, "--only", "n1", "--replace", rc=1).err
    some = "ends,hardwaremanagement.manager=n9-xcc"
    assert collective(mgt1, "restore", backup, "--only", some, "--dry-run", rc=DRIFT).out == (
        "n20: groups: \"\" -> rack2\nn1: info.note: now -> \"\"\ngroup rack2: created\nn9: created\n"
        "Would create 1 node and change 2; create 1 group; nothing was written\n")
    assert collective(mgt1, "restore", backup, "--only", "n9-n12").out == "restored 4 nodes and 1 group\n"
    assert mgt1.run("nodeattrib n9,n12 location.rack") == "n9: location.rack: now\nn12: location.rack: 2\n"
    assert mgt1.run("nodelist info.note=now,later").split() == ["later", "n1", "n13"]
    assert mgt1.run("nodelist rack2").split() == ["n11", "n12"]
    assert collective(mgt1, "secret", "get", "n9", SECRET).out == "hunter2\n"
    assert collective(mgt1, "restore", backup, "--merge", "--dry-run", rc=DRIFT).out.count("user alice: created") == 1


def test_managers_and_deployments_are_kept(mgt1, backup):
    mgt1.run("nodeattrib n1 deployment.profile=new deployment.state=done info.note=now")
    mgt1.run("nodeattrib n2 -c collective.manager")
    mgt1.run("noderemove n3")
    assert collective(mgt1, "restore", backup, "--merge", "--keep-managers", "--dry-run", rc=DRIFT).out == (
        "n1: info.note: now -> \"\"\nn3: created\nWould not restore n1: deployment.profile\n"
        "Would create 1 node and change 1; nothing was written\n")
    collective(mgt1, "restore", backup, "--merge", "--keep-managers")
    assert collective(mgt1, "restore", backup, "--merge", "--dry-run", rc=DRIFT).out == (
        "n2: collective.manager: (unset) -> mgt1\nWould not restore n1: deployment.profile\n"
        "Would change 1 node; nothing was written\n")


def test_a_node_whose_number_is_taken_gets_another_one_once(mgt1, tmp_path):
    folder = dump(mgt1, tmp_path, "--skipkeys")
    content = load(folder)
    content["nodes"] = {"copy": content["nodes"]["gpu9"]}
    content["nodegroups"] = {}
    save(folder, content)
    assert [changed(mgt1, folder, "--merge") for _ in range(2)] == [True, False]


def test_a_dump_of_the_configuration(mgt1, tmp_path):
    folder = dump(mgt1, tmp_path, "--config")
    mgt1.run("nodeattrib n1 deployment.profile=new pubkeys.ssh=learned secret.snmpcommunity=new")
    mgt1.request("update", "/users/alice", {"displayname": "Alice"})
    (tmp_path / "whole").mkdir()
    whole = dump(mgt1, tmp_path / "whole", "--skipkeys")
    assert collective(mgt1, "restore", folder, "--replace", "--dry-run").out == NOTHING
    mgt1.run("nodeattrib n1 location.u=3")
    mgt1.request("update", "/users/alice", {"role": "Monitor"})
    assert collective(mgt1, "restore", folder, "--replace", "--dry-run", rc=DRIFT).out == (
        "n1: location.u: 3 -> (unset)\nuser alice: role: Monitor -> Operator\n"
        "Would change 1 node; change 1 user; nothing was written\n")
    assert [changed(mgt1, folder, "--replace") for _ in range(2)] == [True, False]
    assert collective(mgt1, "restore", whole, "--replace", "--dry-run").out == NOTHING


def test_a_dry_run_of_many_nodes(mgt1, tmp_path):
    mgt1.run("nodedefine m1-m2000 custom.long=" + "a" * 500)
    folder = dump(mgt1, tmp_path, "--skipkeys")
    mgt1.run("nodeattrib m1-m2000 custom.long=" + "b" * 500)
    assert collective(mgt1, "restore", folder, "--only", "m1-m2000,-m7", "--dry-run", rc=DRIFT).out == (
        f"m[1:6,8:2000]: custom.long: {'b' * 500} -> {'a' * 500}\nWould change 1999 nodes; nothing was written\n")


def test_a_member_that_is_behind_is_awaited(world):
    first, second = world.collective(2)
    second.network("delay", 0.5)
    session = first.ask("restore", step="begin", mode="replace")["session"]
    first.ask("restore", step="add", session=session, kind="node", objects=[{"name": "last", "entry": {}}])
    revision = first.ask("restore", step="commit", session=session)["revision"]
    assert second.ask("restore", step="await", revision=revision) == {"status": "current"}
    assert second.run("nodelist") == "last\n"


def test_an_import_waits_for_a_cache_that_has_lost_its_watch(world):
    member, _ = world.found()
    session = member.ask("restore", step="begin", mode="add")["session"]
    member.network("delay", 0.3)
    member.cut()
    member.process.wait_for_line("the registry may be out of date")
    member.ask("restore", step="add", session=session, kind="node", objects=[{"name": "n1", "entry": {}}])
    member.network("pass")
    member.ask("restore", step="commit", session=session)
    assert member.run("nodelist") == "n1\n"


def test_a_dry_run_on_a_new_server_makes_no_database(new_site, mgt1, tmp_path):
    folder = dump(mgt1, tmp_path, "--unprotected")
    new = new_site(confluent=None).agent("new", name="new")
    assert collective(new, "restore", folder, "--dry-run", rc=DRIFT).out == (
        "group ends,rack[1:2]: created\ngpu9,n[1:20]: created\nuser alice: created\n"
        "Would create 21 nodes; create 3 groups; create 1 user; nothing was written\n")
    assert "matches no node" in collective(new, "restore", folder, "--dry-run", "--only", "location.u=9", rc=1).err
    assert not os.path.exists(new.path("cfg/collective"))
    assert finish(*at_terminal(new, folder, "--replace"), b"restored 21 nodes") == (0, False)


def test_a_terminal_is_asked_before_a_deletion(mgt1, backup):
    assert finish(*at_terminal(mgt1, backup, "--replace"), b"deleted 0 nodes") == (0, False)
    mgt1.run("nodedefine x1-x3")
    for meanwhile, typed, text, status in ((None, b"\n", b"Aborting", 1), ("x4", b"y\n", b"than was confirmed", 1),
                                           (None, b"y\n", b"deleted 4 nodes", 0)):
        pid, terminal = at_terminal(mgt1, backup, "--replace")
        assert b"]: deleted\r\nWould delete " in read_until(terminal, b"Continue (y/n)? ")
        if meanwhile:
            mgt1.run(f"nodedefine {meanwhile}")
        os.write(terminal, typed)
        assert finish(pid, terminal, text)[0] == status
        assert ("x1" in mgt1.run("nodelist").split()) == bool(status)
    mgt1.run("nodedefine x1")
    assert finish(*at_terminal(mgt1, backup, "--replace", "--yes"), b"deleted 1 node") == (0, False)


def test_the_list_counts_the_nodes(mgt1):
    full = snapshot(mgt1)
    mgt1.run("noderemove rack1")
    fewer = snapshot(mgt1)
    for _ in range(2):  # counted, then cached
        facts = json.loads(collective(mgt1, "snapshot", "--list", "--json").out)
        nodes = {row["name"]: row["nodes"] for row in facts["snapshots"]}
        assert (nodes[full], nodes[fewer], facts["changed"]) == (21, 11, False)
    os.truncate(mgt1.etcd_path("snapshots", fewer), 4096)
    rows = {line.split()[0]: line for line in collective(mgt1, "snapshot", "--list").out.splitlines()}
    assert rows[full].endswith("  21  mgt1") and rows[fewer].endswith("  ?  mgt1 (truncated)")
