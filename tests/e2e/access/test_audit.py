"""Each change and each refusal is in the log of the member that was asked, and `collective history --changes` has the
changes on every member. Confluent's own writes are in test_audit_confluent.py."""

import json
import os
import re
import subprocess
import sys

import pytest

from harness.base.wait import wait_until
from harness.confluent.hardware import with_programs
from harness.deployment.installer import together
from harness.etcd.hosting import External
from harness.member.reader import as_reader
from harness.member.wire import Session


@pytest.fixture(name="servers", scope="module")
def make_servers(shared_site):
    world = shared_site(etcd=External(), confluent=None)
    world.options["api"] = {"read_group": "nogroup"}
    members = with_programs(world, "--any")
    for folder in (world.folder, members[0].home):
        os.chmod(folder, 0o711)
    wait_until(lambda: os.path.exists(os.path.join(members[0].home, "members", "mgt2.sock")), "mgt2's socket")
    yield members
    for program in world.hardware.values():
        program.process.kill()


def changes(member, *args):
    return [line.removeprefix("changed: ") for line in member.history(args=("--changes", *args))]


def audited(member, word):
    """The lines that have the word, once the log has all earlier ones."""
    mark = f"mark{os.urandom(4).hex()}"
    member.ask("revoke", name=mark)
    member.process.wait_for_line(f"audit: collective revoke (name={mark})")
    return [re.sub(r" pid \d+", "", line.split(" audit: ")[1]) for line in member.text.splitlines()
            if " audit: " in line and word in line]


@pytest.mark.smoke
def test_a_command_has_one_entry_that_its_nodes_find(servers):
    mgt1, mgt2, mgt3 = servers
    mgt1.run("nodegroupdefine rack")
    mgt1.run("nodedefine a1-a300 groups=rack")
    mgt2.run("nodeattrib a1-a2 bmcpass=hunter2 crypted.rootpassword=hunter2 deployment.apiarmed=once")
    mgt2.run("nodeattrib a2 -c deployment.apiarmed")
    mgt2.run("nodegroupattrib rack location.rack=7")
    mgt2.run("nodegroupattrib rack nodes^=a300")
    mgt2.run("noderename a1 b1-x")
    mgt2.run("noderemove a2-a200")
    mgt2.run("nodegrouprename rack row")
    mgt2.run("nodegroupremove row")
    expected = [
        "group rack by root on mgt1: defined",
        "a[1:300] by root on mgt1: defined, groups=rack",
        "a[1:2] by root on mgt2: secret.hardwaremanagementpassword, crypted.rootpassword, deployment.apiarmed=once",
        "a2 by root on mgt2: deployment.apiarmed cleared",
        "group rack (a[1:300]) by root on mgt2: location.rack",
        "group rack (a300) by root on mgt2: nodes-=a300",
        "a1 -> b1-x by root on mgt2: renamed",
        "a[2:200] by root on mgt2: removed",
        "group rack -> row (a[201:299],b1-x) by root on mgt2: renamed",
        "group row (a[201:299],b1-x) by root on mgt2: removed"]
    assert changes(mgt2)[-10:] == expected
    wait_until(lambda: changes(mgt3)[-10:] == expected, "mgt3 to show the same")
    for noderange, found in (("a1", [1, 2, 4, 6]), ("a2", [1, 2, 3, 4, 7]), ("b1-x", [6, 8, 9]), ("row", [8, 9]),
                             ("a[2:3],-a2", [1, 4, 7]), ("~^a300$", [1, 4, 5]), ("a301", [])):
        assert changes(mgt3, noderange) == [expected[i] for i in found], noderange
    assert changes(mgt3, "a2", "--member", "mgt1") == [expected[1]]
    (entry,) = json.loads(mgt3.collective("history", "--changes", "a2", "--json", "-n", "1").out)["history"]
    assert [entry[key] for key in ("kind", "actor", "by", "noderange", "what")] == \
        ["changed", "root", "mgt2", "a[2:200]", "removed"]
    assert not mgt3.history("changed")
    assert mgt3.collective("history", "a1", "--node", "a2").rc == 2
    assert "Invalid Noderange" in mgt3.collective("history", "--changes", "a[1").err
    assert audited(mgt2, "/a1-a2/") == [
        "update /noderange/a1-a2/attributes/all (secret.hardwaremanagementpassword, crypted.rootpassword, "
        "deployment.apiarmed=once), asked by root (uid 0)"]
    assert not audited(mgt1, "/a1-a2/")
    stored = "".join(key.value for key in mgt1.world.etcd.list(mgt1.world.key("edits/")))
    assert not any(secret in stored + mgt2.text for secret in ("hunter2", "$6$"))


def test_the_requests_of_one_client_are_one_entry_without_those_that_were_refused(servers):
    mgt1 = servers[0]
    mgt1.run("nodedefine c1-c40")
    with mgt1.session() as session:
        session.ask("update", "/nodes/c40/attributes/all", {"secret.hardwaremanagementpassword": "hunter{2", "no": "1"})
        for number in range(1, 31):
            session.ask("update", f"/nodes/c{number}/attributes/all", {"deployment.pendingprofile": "alma"})
        session.ask("update", "/noderange/c1-c30/deployment/lock", {"lock": "autolock"})
    assert changes(mgt1, "c1-c40")[-2:] == [
        "c[1:40] by root on mgt1: defined", "c[1:30] by root on mgt1: deployment.pendingprofile=alma, lock=autolock"]
    assert audited(mgt1, "/c40/") == ["update /nodes/c40/attributes/all (secret.hardwaremanagementpassword, no), "
                                      "asked by root (uid 0), refused: Bad Request"]


def test_an_entry_does_not_name_the_nodes_that_have_failed(servers):
    mgt1 = servers[0]
    assert mgt1.collective("pause").rc == 0
    mgt1.run("nodedefine e1-e4")
    mgt1.run("nodeattrib e2-e3 collective.manager=mgt2")
    assert "e4: claimed by mgt1" in mgt1.collective("claim", "e1-e4").out
    wait_until(lambda: changes(mgt1)[-1] == "e[1,4] by root on mgt1: claimed", "the entry to be corrected")
    assert mgt1.collective("resume").rc == 0


def test_secrets_within_values_are_not_logged(servers):
    mgt1 = servers[0]
    mgt1.run("nodedefine s1 collective.manager=mgt1")
    with mgt1.session() as session:
        session.ask("update", "/nodes/s1/media/attach", {"filename": "https://me:hunter2@s1.example/a.iso"})
        session.ask("create", "/nodegroups/", {"name": "s1g", "noderange": "crypted.rootpassword=hunter2"})
        for noderange in ("s1,bmcpass=hunter2", "s1,crypted.rootpassword=hunter2,secret.snmpcommunity=x"):
            session.ask("delete", f"/noderange/{noderange}")
    lines = audited(mgt1, "s1")
    assert len(lines) == 5 and "(filename=https://...@s1.example/a.iso)" in lines[1]
    assert "hunter2" not in mgt1.text + "".join(changes(mgt1))


def test_no_name_hides_a_change(servers):
    mgt1 = servers[0]
    mgt1.run("nodedefine expression")
    mgt1.request("delete", "/nodes/expression")
    assert audited(mgt1, "/expression") == ["delete /nodes/expression, asked by root (uid 0)"]


def test_accounts(servers):
    mgt1 = servers[0]
    mgt1.request("create", "/users/", {"name": "eve", "role": "Administrator", "password": "hunter2"})
    mgt1.request("create", "/usergroups/", {"name": "ops", "role": "Operator"})
    mgt1.request("delete", "/users/eve")
    assert changes(mgt1)[-3:] == ["user eve by root on mgt1: created, role=Administrator, password",
                                  "user group ops by root on mgt1: created, role=Operator",
                                  "user eve by root on mgt1: removed"]
    assert audited(mgt1, "=eve") == ["create /users/ (name=eve, role=Administrator, password), asked by root (uid 0)"]


def test_hardware_and_operations_are_logged_where_they_are_asked_at_any_level(servers):
    mgt1, mgt2, _ = servers
    mgt1.run("nodedefine h1 collective.manager=mgt2")
    assert mgt1.collective("log", "error").rc == 0
    mgt1.request("update", "/nodes/h1/power/state", {"state": "off"})
    mgt1.request("retrieve", "/nodes/h1/power/state")
    mgt1.request("update", "/nodes/h1/configuration/management_controller/users/2", {"password": "hunter2"})
    assert mgt1.collective("undrain", "nosuch").rc == 1
    assert mgt1.collective("log", "info").rc == 0
    assert audited(mgt1, "/h1/") == [
        "update /nodes/h1/power/state (state=off), asked by root (uid 0)",
        "update /nodes/h1/configuration/management_controller/users/2 (password), asked by root (uid 0)"]
    (line,) = audited(mgt1, "undrain")
    assert line.startswith("collective undrain (member=nosuch), asked by root (uid 0), refused: ")
    assert "/h1/" not in mgt2.text
    with mgt1.session() as session:
        session.send({"operation": "start", "path": "/nodes/h1/console/session"})
        session.receive()
        session.send({"operation": "update", "path": "/nodes/h1/power/state", "parameters": {"state": "on"}})
        mgt1.process.wait_for_line("audit: update /nodes/h1/power/state (state=on), asked by root")
    assert audited(mgt1, "/h1/console") == ["start /nodes/h1/console/session, asked by root (uid 0)"]


def test_each_secret_that_is_handed_out_is_logged_at_any_level(servers, tmp_path):
    mgt3 = servers[2]
    mgt3.run("nodedefine k1 bmcpass=hunter2")
    assert mgt3.collective("log", "error").rc == 0
    assert mgt3.collective("secret", "get", "k1", "bmcpass").out == "hunter2\n"
    # These arguments exempt only the operations that have them.
    mgt3.ask("secret", node="k1", attribute="bmcpass", dry_run=True, query=True, list=True, step="add")
    assert mgt3.collective("dump", str(tmp_path / "clear"), "--unprotected").rc == 0
    assert mgt3.collective("dump", str(tmp_path / "locked"), "-p", "-", stdin="hunter2\n").rc == 0
    mgt3.ask("etcd_access")
    mgt3.ask("rekey", query=True)
    assert mgt3.collective("log", "info").rc == 0
    assert audited(mgt3, "collective secret") == [
        "collective secret (node=k1, attribute=bmcpass), asked by root (uid 0)",
        "collective secret (node=k1, attribute=bmcpass, dry_run, query, list), asked by root (uid 0)"]
    assert re.findall(r"keys=(\w+)", str(audited(mgt3, "collective dump"))) == ["unencrypted", "password"]
    assert audited(mgt3, "etcd_access") and not audited(mgt3, "rekey") and not audited(mgt3, "collective show")
    assert "hunter2" not in mgt3.text


def test_history_names_the_member_where_the_command_was_typed(servers):
    mgt1, mgt2, _ = servers
    with Session(os.path.join(mgt1.home, "members", "mgt2.sock")) as session:
        session.ask("create", "/nodes/", {"name": "d1"})
        session.ask("delete", "/nodes/d1")
    for words in (["pause"], ["resume"], ["invite", "mgt9"]):
        assert mgt1.collective("on", "mgt2", mgt1.command, *words).rc == 0
    assert changes(mgt2, "d1") == ["d1 by root on mgt1: defined, removed"]
    assert mgt2.history("removed", "paused", "resumed", "invited")[-4:] == [
        "removed: 1 node (d1) was removed by root on mgt1", "paused: by root on mgt1", "resumed: by root on mgt1",
        "invited: mgt9 was invited by root on mgt1"]
    assert audited(mgt2, "/d1") == ["delete /nodes/d1, asked by root (uid 0 on mgt1)"]


@pytest.mark.needs("root")
def test_a_reader_gets_the_values_of_nodes_but_no_secret(servers):
    mgt1 = servers[0]
    mgt1.run("nodedefine v1 location.u=7 bmcpass=hunter2 crypted.rootpassword=hunter2")

    def work():
        with Session(mgt1.socket) as session:
            session.send({"collective": {"operation": "changes", "noderange": "v1", "values": True}})
            return session.receive()["collective"]["history"][0]["values"]

    values = {row["attribute"]: row["to"] for row in as_reader(work)}
    assert [values[name] for name in ("location.u", "secret.hardwaremanagementpassword", "crypted.rootpassword")] == [
        "7", "********", "********"]


@pytest.mark.needs("root")
def test_refusals_are_logged_but_cannot_fill_the_disk(servers):
    mgt1 = servers[0]

    def work():
        with Session(mgt1.socket) as session:
            for number in range(1000):
                session.ask("update", f"/nodes/f{number}\n/attributes/all", {"bmcpass": "hunter2"})
            session.send({"collective": {"operation": "changes", "max": 1}})
            return session.receive()["collective"]

    assert len(as_reader(work)["history"]) <= 1
    lines = audited(mgt1, "refused: Forbidden")
    assert re.fullmatch(r"update /nodes/f0\?/attributes/all \(secret.hardwaremanagementpassword\), "
                        r"asked by (nobody|uid 65534) \(uid 65534\), refused: Forbidden", lines[0])
    assert 200 <= len(lines) < 220 and any(line.endswith("this user are only counted)") for line in lines)
    subprocess.run([sys.executable, "-c",
                    "import os, socket, sys; os.setgroups([]); os.setgid(54321); os.setuid(54321); "
                    "s = socket.socket(socket.AF_UNIX); s.connect(sys.argv[1]); s.recv(99)", mgt1.socket], check=True)
    mgt1.process.wait_for_line("audit: connect, asked by uid 54321 (uid 54321 pid ")


def set_singly(member, count):
    """A connection, and so an entry, for each change."""
    member.run("nodedefine many[1:20]")
    together(lambda node: [member.request("update", f"/nodes/many{node}/attributes/current", {"info.note": str(turn)})
                           for turn in range(count // 20)], range(1, 21))


def test_the_entries_are_bounded_and_push_no_others_out(servers):
    mgt2 = servers[1]
    before = mgt2.history()
    set_singly(mgt2, 1300)
    wait_until(lambda: 1000 <= len(mgt2.world.etcd.list(mgt2.world.key("edits/"))) < 1100, "the oldest to go")
    assert mgt2.history()[:len(before)] == before
    mgt2.run("nodedefine", ",".join(os.urandom(8).hex() for _ in range(400)))
    assert len(changes(mgt2, "many1")[-1]) < 3100 and ",...," in changes(mgt2, "many1")[-1]
