"""Backups: dump and restore between two collectives on one etcd, below two prefixes."""

import json
import os
import pathlib
import stat
import time

import pytest

from harness import EVENTUALLY
from harness.base.terminal import echoes, on_terminal, read_until
from harness.base.wait import wait_until
from harness.etcd.hosting import External
from harness.member.agent import COMMAND
from harness.member.backup import collective, load, save

PASSWORD = "correct horse battery staple"


def sole(world, name, prefix):
    """A collective of one below its own prefix."""
    agent = world.agent(name, start=False, name=name)
    agent.config["etcd"]["prefix"] = prefix
    agent.start()
    agent.invite("other")
    wait_until(agent.is_active, f"{name} to be active after founding")
    return agent


@pytest.fixture(scope="module")
def both(shared_site):
    world = shared_site(etcd=External(), confluent=None)
    return sole(world, "mgt1", "/one/"), sole(world, "sav1", "/two/")


def wipe(member):
    member.wipe()
    member.run("nodegroupattrib everything -c ntp.servers")


@pytest.fixture
def source(both):
    """Some of everything that a backup holds."""
    one = both[0]
    wipe(one)
    one.run("nodegroupdefine rack1,compute")
    one.run("nodegroupdefine dyn noderange=n1-n2")
    one.run("nodegroupattrib everything ntp.servers=ntp1")
    one.run("nodegroupattrib rack1 location.rack=7 secret.ipmikg=grouped")
    one.run("nodedefine n1-n3 groups=rack1,compute info.note=N-{node}")
    one.run("nodeattrib n1 location.u=3 secret.hardwaremanagementpassword=hunter2 "
            "crypted.rootpassword=pw custom.text={{literal}} console.logging=full")
    one.run("nodeattrib n2 deployment.useinsecureprotocols=always info.note=")
    return one


@pytest.fixture
def target(both):
    wipe(both[1])
    return both[1]


@pytest.fixture
def folder(tmp_path):
    return str(tmp_path / "backup")


@pytest.fixture
def password_file(tmp_path):
    path = tmp_path / "password"
    path.write_text(PASSWORD + "\n", encoding="utf-8")
    return str(path)


def without_seals(content):
    """A backup with each sealed text as one word."""
    if isinstance(content, dict):
        return {k: "sealed" if k == "cryptvalue" else without_seals(v)
                for k, v in content.items()}
    return content


def test_a_backup_looks_as_administrators_know_it(source, folder):
    got = collective(source, "dump", folder, "--unprotected")
    assert got.out.startswith("dumped 3 nodes and 4 groups as of revision "), got
    assert got.err == "keys.json decrypts all secrets of this backup: store it separately\n"
    for name in ("main.json", "keys.json", "collective.json"):
        assert stat.S_IMODE(os.stat(os.path.join(folder, name)).st_mode) == 0o600
    assert sorted(os.listdir(folder)) == ["collective.json", "keys.json", "main.json"]
    with open(os.path.join(folder, "main.json"), encoding="utf-8") as f:
        text = f.read()
    content = json.loads(text)
    # the very bytes that Python's own writer makes of it
    assert text == json.dumps(content, indent=4, sort_keys=True) + "\n"
    assert sorted(content) == ["nodegroups", "nodes", "usergroups", "users"]
    node = content["nodes"]["n1"]
    assert isinstance(node.pop("id.index")["value"], int)
    assert node["secret.hardwaremanagementpassword"].pop("cryptvalue").startswith("sealed:1:")
    assert node["crypted.rootpassword"].pop("hashvalue").startswith("$6$")
    assert node == {
        "groups": ["rack1", "compute", "everything"], "location.u": {"value": "3"},
        "info.note": {"expression": "N-{node}"}, "custom.text": {"value": "{literal}"},
        "console.logging": {"value": "full"}, "crypted.rootpassword": {},
        "secret.hardwaremanagementpassword": {}}
    assert content["nodegroups"]["dyn"] == {"noderange": {"value": "n1-n2"}}
    assert content["nodegroups"]["compute"] == {"nodes": ["n1", "n2", "n3"]}
    assert content["nodegroups"]["everything"] == {
        "nodes": ["n1", "n2", "n3"], "ntp.servers": {"value": "ntp1"}}
    assert load(folder, "keys.json")["cryptkey"].startswith("*unencrypted:")
    members = load(folder, "collective.json")
    assert members["mgt1"]["fingerprint"].startswith("sha256:")
    assert "hunter2" not in text


@pytest.mark.smoke
def test_what_was_dumped_is_restored_elsewhere(source, target, folder, password_file, tmp_path):
    collective(source, "dump", folder, "-p", password_file)
    got = collective(target, "restore", folder, "-p", "-", stdin=PASSWORD + "\n")
    assert (got.out, got.err) == ("restored 3 nodes and 4 groups\n", "")
    assert target.run("nodeattrib n1 info.note") == "n1: info.note: N-n1\n"
    for name, value in (("secret.hardwaremanagementpassword", "hunter2"),
                        ("secret.ipmikg", "grouped")):
        assert collective(target, "secret", "get", "n1", name).out == value + "\n"
    assert target.run("nodelist dyn") == "n1\nn2\n"
    # a number that is given out next is none of those that came with the backup
    target.run("nodedefine n9")
    again = str(tmp_path / "again")
    collective(target, "dump", again, "-p", password_file)
    first, second = load(folder), load(again)
    numbers = [node["id.index"]["value"] for node in second["nodes"].values()]
    assert len(set(numbers)) == 4
    del second["nodes"]["n9"]
    second["nodegroups"]["everything"]["nodes"].remove("n9")
    assert without_seals(first) == without_seals(second)
    assert first != second


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_backup_that_an_editor_saved_is_restored(source, target, folder, password_file, encoding):
    collective(source, "dump", folder, "-p", password_file)
    for path in (os.path.join(folder, "main.json"), os.path.join(folder, "keys.json"),
                 password_file):
        with open(path, encoding="utf-8") as f:
            text = f.read()
        with open(path, "w", encoding=encoding, newline="\r\n") as f:
            f.write(text)
    got = collective(target, "restore", folder, "-p", password_file)
    assert (got.out, got.err) == ("restored 3 nodes and 4 groups\n", "")
    name = "secret.hardwaremanagementpassword"
    assert collective(target, "secret", "get", "n1", name).out == "hunter2\n"


def test_a_password_that_release_0_1_0_took_with_its_byte_order_mark_opens(
        source, target, folder, password_file):
    with open(password_file, "w", encoding="utf-8-sig") as f:
        f.write("a word\n")
    # Only the first mark is dropped.
    collective(source, "dump", folder, "-p", "-", stdin="\ufeff\ufeffa word\n")
    assert collective(target, "restore", folder, "-p", password_file).err == ""
    name = "secret.hardwaremanagementpassword"
    assert collective(target, "secret", "get", "n1", name).out == "hunter2\n"


def test_a_wrong_password_restores_nothing(source, target, folder, password_file):
    collective(source, "dump", folder, "--password-file", password_file)
    got = collective(target, "restore", folder, "-p", "-", stdin="wrong\n", rc=1)
    assert "wrong password, or keys.json is damaged" in got.err
    got = collective(target, "restore", folder, rc=1)
    assert got.err.endswith("no password was given\n")
    assert target.run("nodelist") == ""
    got = collective(target, "restore", folder, "--without-secrets")
    assert got.out == "restored 3 nodes and 4 groups\n"
    assert got.err == "2 secrets and hashes were left out\n"
    assert target.run("nodeattrib n1 secret") .count("***") == 0
    # hashes don't need a key
    assert target.run("nodeattrib n1 crypted.rootpassword") == "n1: crypted.rootpassword: ********\n"


def test_the_password_is_asked_for_on_a_terminal(source, folder):
    pid, terminal = on_terminal(COMMAND, ["collective", "-s", source.socket, "dump", folder],
                                dict(os.environ))
    for question, typed in ((b"Password of the backup: ", b"one\n"), (b"Repeat the password: ", b"two\n"),
                            (b"The passwords do not match.\r\nPassword of the backup: ", b"three\n"),
                            (b"Repeat the password: ", b"three\n")):
        read_until(terminal, question)
        assert not echoes(terminal)
        os.write(terminal, typed)
    shown = read_until(terminal, b"dumped 3 nodes")
    assert b"three" not in shown and echoes(terminal)
    assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == 0
    os.close(terminal)
    got = collective(source, "restore", folder, "--replace", "-p", "-", stdin="three\n")
    assert got.out.startswith("restored 0 nodes and 0 groups")


def test_redacted_and_without_keys(source, target, folder, tmp_path):
    collective(source, "dump", folder, "--redact")
    assert sorted(os.listdir(folder)) == ["collective.json", "main.json"]
    node = load(folder)["nodes"]["n1"]
    assert node["crypted.rootpassword"] == {"hashvalue": "*REDACTED*"}
    assert node["secret.hardwaremanagementpassword"] == {"cryptvalue": "*REDACTED*"}
    got = collective(target, "restore", folder, rc=1)
    assert "node n1: crypted.rootpassword: the hash was redacted" in got.err
    assert got.err.endswith("the backup has 3 problems; nothing was written\n")
    assert target.run("nodelist") == ""
    got = collective(target, "restore", folder, "--without-secrets")
    assert got.err == "3 secrets and hashes were left out\n"

    # what is there already is not taken away
    collective(source, "restore", folder, "--merge", "--without-secrets")
    assert collective(source, "secret", "get", "n1", "secret.ipmikg").out == "grouped\n"

    # without keys only the collective itself can open them
    bare = str(tmp_path / "bare")
    collective(source, "dump", bare, "--skipkeys")
    assert sorted(os.listdir(bare)) == ["collective.json", "main.json"]
    got = collective(target, "restore", bare, "--replace", rc=1)
    assert "node n1: secret.hardwaremanagementpassword: the value is sealed with the collective " \
           "key" in got.err
    collective(source, "restore", bare, "--replace")
    assert collective(source, "secret", "get", "n1", "secret.ipmikg").out == "grouped\n"


def contents(folder):
    return {path.name: path.read_bytes() for path in pathlib.Path(folder).iterdir()}


def test_a_nightly_dump_without_keys_keeps_those_that_open_it(source, target, folder, password_file):
    def is_restorable_elsewhere(password):
        source.run(f"nodeattrib n1 bmcpass={password}")
        collective(source, "dump", folder, "--skipkeys", "--force")
        collective(target, "restore", folder, "--replace", "-p", password_file)
        return collective(target, "secret", "get", "n1", "bmcpass").out == password + "\n"

    def is_refused(member):
        before = contents(folder)
        got = collective(member, "dump", folder, "--skipkeys", "--force", rc=1)
        return "keys.json is not known to open" in got.err and contents(folder) == before

    collective(source, "dump", folder, "-p", password_file)
    assert is_restorable_elsewhere("monday") and is_refused(target)
    collective(source, "rekey")
    wait_until(lambda: source.ask("rekey", query=True)["stage"] == "idle", "the change of the key to be over")
    assert is_refused(source)
    collective(source, "dump", folder, "-p", password_file, "--force")
    assert is_restorable_elsewhere("tuesday")
    # as confluentdbutil has left it
    pathlib.Path(folder, "keys.json").write_text('{"cryptkey": "*unencrypted:AAAA"}', encoding="ascii")
    assert is_refused(source)
    pathlib.Path(folder, "keys.json").write_text("{,", encoding="ascii")
    assert "keys.json: not valid JSON" in collective(source, "dump", folder, "--skipkeys", "--force", rc=1).err


def test_the_keys_of_a_dump_without_secrets_open_later_ones(target, folder, password_file):
    target.run("nodedefine n1")
    collective(target, "dump", folder, "-p", password_file)
    assert "must not replace" in collective(target, "dump", folder, "--redact", "--force", rc=1).err
    target.run("nodeattrib n1 bmcpass=first")
    collective(target, "dump", folder, "--skipkeys", "--force")
    assert "cryptvalue" in pathlib.Path(folder, "main.json").read_text(encoding="utf-8")


def test_json_and_yaml_are_not_mistaken_for_each_other(source, folder):
    collective(source, "dump", folder, "--unprotected")
    source.run("nodedefine newer")
    pathlib.Path(folder, "main.yaml").write_text("nodes:\n  newer: {}\n", encoding="ascii")
    assert "has both main.json and main.yaml" in collective(source, "restore", folder, "--replace", rc=1).err
    assert "newer" in source.run("nodelist")
    os.remove(os.path.join(folder, "main.json"))
    before = contents(folder)
    got = collective(source, "dump", folder, "--unprotected", "--force", rc=1)
    assert "main.yaml is from another kind of dump" in got.err and contents(folder) == before


def test_a_backup_is_not_overwritten_by_mistake(source, folder):
    collective(source, "dump", folder, "--unprotected")
    got = collective(source, "dump", folder, "--redact", rc=1)
    assert "keys.json already exists" in got.err or "main.json already exists" in got.err
    before = contents(folder)
    assert "has the keys of a backup" in collective(source, "dump", folder, "--redact", "--force", rc=1).err
    assert contents(folder) == before
    os.remove(os.path.join(folder, "keys.json"))
    got = collective(source, "dump", folder, "--redact", "--force", "--json")
    assert json.loads(got.out)["nodes"] == 3
    got = collective(source, "dump", folder + "2", rc=1)
    assert "choose how to store the secrets" in got.err
    got = collective(source, "dump", folder + "2", "--redact", "--unprotected", rc=1)
    assert "cannot be used together" in got.err


def test_into_a_collective_that_has_nodes(source, target, folder):
    collective(source, "dump", folder, "--unprotected")
    target.run("nodegroupdefine mine")
    target.run("nodedefine n1,n7 groups=mine location.row=old")
    got = collective(target, "restore", folder, rc=1)
    assert got.err.startswith("the collective already has 2 nodes and 1 group: --merge overwrites")
    collective(target, "restore", folder, "--merge")
    assert target.run("nodelist") == "n1\nn2\nn3\nn7\n"
    assert target.run("nodeattrib n1 location.row") == "n1: location.row:\n"
    assert target.run("nodeattrib n7 location.row groups") == \
        "n7: groups: mine,everything\nn7: location.row: old\n"
    got = collective(target, "restore", folder, "--replace")
    assert got.out == "restored 0 nodes and 0 groups, deleted 1 node and 1 group\n"
    assert target.run("nodelist") == "n1\nn2\nn3\n"
    assert "mine" not in target.run("nodegrouplist")
    got = collective(target, "restore", folder, "--replace", "--merge", rc=1)
    assert "cannot be used together" in got.err


@pytest.mark.parametrize("name", ["main.json", "keys.json"])
def test_what_is_no_file_is_not_waited_for(source, target, folder, name):
    collective(source, "dump", folder, "--unprotected")
    path = os.path.join(folder, name)
    os.unlink(path)
    os.mkfifo(path)
    got = collective(target, "restore", folder, rc=1)
    assert f"{path} is not a file" in got.err


def test_all_problems_are_told_and_nothing_is_written(target, folder):
    save(folder, {
        "nodes": {"n1": {"groups": ["nogrp", "rack1"], "no+such": {"value": "1"}},
                  "n/2": {}, "n3": [], "n4": {"groups": "rack1", "location.u": "3"},
                  "n5": {"location.u": {"value": [1]}, "console.method": {"value": "telnet"},
                         "secret.ipmikg": {"cryptvalue": "c2FsdA==!aXY=!Y3J5cHQ=!aG1hYw=="},
                         "crypted.rootpassword": {"hashvalue": "plain"}, "id.index": {"value": -1},
                         "location.row": {"other": 1}, "../x": {"value": "1"}},
                  "n6": {"location.u": {"value": 1.5}, "location.rack": {"value": None}}},
        "nodegroups": {"rack1": {"noderange": {"value": "n1"}, "location.u": {"value": "1"}}}})
    got = collective(target, "restore", folder, rc=1)
    lines = got.err.splitlines()
    assert lines[-1] == f"the backup has {len(lines) - 1} problems; nothing was written"
    for text in ("group rack1: a group with a noderange cannot have other attributes",
                 '"n/2" is not a valid node name', "node n1: unknown attribute no+such",
                 "node n1: there is no group nogrp", "node n1: cannot be added to group rack1",
                 "node n3: expected an object", "node n4: groups: expected a list, found a string",
                 "node n4: location.u: expected an object", "node n5: unknown attribute ../x",
                 "node n5: location.u: its value is an array",
                 "node n5: secret.ipmikg: the secret is not in the format that this program writes",
                 "node n5: crypted.rootpassword: the hashvalue is not a hash",
                 "node n5: id.index is not a number", "node n5: location.row: it has neither value",
                 "node n6: location.u: its value is a number"):
        assert text in got.err, text
    assert target.run("nodelist") == ""
    for text, why in (("", "no JSON"), ("[]", "expected an object"), ("{}", "not a backup"),
                      ('{"nodes":[]}', "expected an object, found an array"), ("{" * 2000, "")):
        with open(os.path.join(folder, "main.json"), "w", encoding="utf-8") as f:
            f.write(text)
        got = collective(target, "restore", folder, rc=1)
        assert "main.json" in got.err, why
    save(folder, {"nodes": {"n1": {"groups": []}}, "nodegroups": {"g": {"nodes": ["n1", "n2", 3]}}})
    got = collective(target, "restore", folder, rc=1)
    assert "group g: node n1 is listed, but its groups attribute lacks this group\n" in got.err
    got = collective(target, "restore", folder + "-nowhere", rc=1)
    assert "No such file" in got.err


def test_two_thousand_nodes(source, target, folder):
    """As one revision, while others write; and back in a few seconds, if this machine has defined them as quickly."""
    started = time.monotonic()
    source.run("nodedefine m1-m2000 groups=rack1,compute location.u=3 info.note={node}")
    defined = time.monotonic() - started
    writers = [source.spawn("dump", folder + str(i), "--skipkeys") for i in range(2)]
    for i in range(20):
        source.run(f"nodegroupdefine g{i}")
        source.run(f"nodeattrib m1 groups=g{i}")
    for writer in writers:
        out, err = writer.communicate(timeout=EVENTUALLY)
        assert writer.returncode == 0, err
        assert out.startswith("dumped 2003 nodes and "), out
    for i in range(2):
        content = load(folder + str(i))
        for group in content["nodes"]["m1"]["groups"]:
            assert "m1" in content["nodegroups"][group]["nodes"]
    started = time.monotonic()
    collective(source, "dump", folder, "--unprotected")
    dumped = time.monotonic()
    got = collective(target, "restore", folder)
    restored = time.monotonic()
    source.world.note(f"dump {dumped - started:.2f} s, restore {restored - dumped:.2f} s")
    assert got.out == "restored 2003 nodes and 24 groups\n"
    assert dumped - started < max(10, 10 * defined) and restored - dumped < max(30, 10 * defined)
    collective(target, "dump", folder + "-again", "--unprotected")
    assert without_seals(load(folder)) == without_seals(load(folder + "-again"))
    stall = target.raw_show(verbose=True)["loop"]
    source.world.note(f"longest stall of the restoring agent: {stall}")


def restore_step(member, step, **message):
    return member.ask("restore", step=step, **message)


def test_hostile_requests_are_refused_and_leave_nothing(source, target):
    for message, why in (
            ({"step": "commit", "session": "x"}, "no longer in progress"),
            ({"step": "add", "session": "x", "kind": "node", "objects": []}, "no longer in progress"),
            ({"step": "undo"}, "'step' must be"), ({}, "'step' is missing"),
            ({"step": "begin", "mode": "all"}, "'mode' must be"),
            ({"step": "begin", "mode": 1}, "expected a string"),
            ({"step": "begin", "keys": {"cryptkey": 1}}, "expected a string"),
            ({"step": "begin", "keys": {"cryptkey": "!!!", "collective": "a/b"}}, "unrecognized format"),
            ({"step": "begin", "keys": []}, "keys.json")):
        assert why in target.ask("restore", **message)["error"], message
    for message, why in (({"keys": "all"}, "'keys' must be"), ({"keys": "password"}, "'password'"),
                         ({"redact": 1}, "expected true or false"),
                         ({"redact": True, "keys": "unencrypted"}, "has no keys"),
                         ({"keys": "password", "password": ""}, "the password is empty"),
                         ({"keys": "password", "password": "x" * 2000}, "longer than")):
        assert why in source.ask("dump", **message)["error"], message

    session = restore_step(target, "begin")["session"]
    assert "'objects' must be" in restore_step(target, "add", session=session, kind="rack",
                                               objects=[])["error"]
    assert "'name' is missing" in restore_step(target, "add", session=session, kind="node",
                                               objects=[{}, 1])["error"]
    for names in (["n2", "n1"], ["n1", 3]):
        restore_step(target, "add", session=session, kind="node",
                     objects=[{"name": n, "entry": {}} for n in names])
    answer = restore_step(target, "commit", session=session)
    assert answer["problems"] == [
        "node n1: listed after n2, but names must be sorted bytewise",
        "node n1: listed after n2, but names must be sorted bytewise"]
    assert "no longer in progress" in restore_step(target, "commit", session=session)["error"]

    # a second upload takes the place of the first
    first = restore_step(target, "begin")["session"]
    second = restore_step(target, "begin")["session"]
    assert "no longer in progress" in restore_step(target, "add", session=first, kind="node",
                                           objects=[])["error"]
    assert restore_step(target, "commit", session=second)["status"] == \
        "restored 0 nodes and 0 groups"
    assert target.run("nodelist") == ""


def test_a_client_that_goes_away(source, target):
    """A dump ends, a restore that was begun is completed."""
    source.run("nodedefine m1-m2000 groups=rack1 custom.filling=" + 400 * "x")
    for _ in range(3):
        with source.session(timeout=EVENTUALLY) as session:
            session.send({"collective": {"operation": "dump"}})
            session.receive()
    entries = [{"name": f"m{i:04}", "entry": {}} for i in range(500)]
    session = restore_step(target, "begin")["session"]
    restore_step(target, "add", session=session, kind="node", objects=entries)
    with target.session(timeout=EVENTUALLY) as client:
        client.send({"collective": {"operation": "restore", "step": "commit", "session": session}})
    wait_until(lambda: len(target.run("nodelist").split()) == 500, "all to be restored")
    assert "n1" in source.run("nodelist").split()


def test_after_the_collective_key_has_changed(source, folder, tmp_path):
    """A backup opens with the keys of its day; one without any needs those that the member has kept."""
    bare = str(tmp_path / "bare")
    collective(source, "dump", folder, "--unprotected")
    collective(source, "dump", bare, "--skipkeys")
    collective(source, "rekey")
    wait_until(lambda: source.ask("rekey", query=True)["stage"] == "idle", "the change of the key to be over")
    collective(source, "restore", bare, "--replace")
    os.remove(source.path("cfg/snapshot-keys.json"))
    got = collective(source, "restore", bare, "--replace", rc=1)
    assert "which this member does not have" in got.err
    source.run("nodeattrib n1 secret.hardwaremanagementpassword=other")
    collective(source, "restore", folder, "--replace")
    assert collective(source, "secret", "get", "n1", "secret.hardwaremanagementpassword").out == \
        "hunter2\n"
