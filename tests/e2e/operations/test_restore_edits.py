"""An edited collective-config.json is checked like a command; a restore says what it does, and can be undone."""

import json
import os
import pathlib
import shutil

import pytest

from harness.base.terminal import at_terminal, finish, read_until
from harness.member.backup import collective, load, save
from harness.member.config_dump import FILE, dump
from harness.member.config_dump import make_mgt1  # noqa: F401 (a fixture)
from harness.member.users import ask, stored
from harness.member.users import make_members  # noqa: F401 (a fixture)

SECRET = "secret.hardwaremanagementpassword"


BMC = '{"expression":"{node}-bmc"}'
TPM = '"deployment.encryptboot": {"value":"tpm2"}'
TYPOS = [
    ('"users"', '"Users"', '"Users" is not a section'),
    ('"users"', '"user"', '"user" is not a section'),
    ('"nodes"', '"Nodes"', '"Nodes" is not a section'),
    ('"users": {', '"users": {}, "users": {', '"users" appears twice'),
    ('"role": "Monitor"', '"role": "Monitor", "role": "Stub"', '"role" appears twice'),
    ('"everything": {', '"new": {"nodes": "n1"}, "everything": {', '"nodes" has no effect'),
    (BMC, '{"expression":"{node-bmc"}', "group rack1: hardwaremanagement.manager: "),
    (BMC, '{"value":"{node}-bmc"}', 'write "expression"'),
    (BMC, '{"value":"a","expression":"{node}"}', "expected either"),
    (BMC, '"a"', "expected an object"),
    (TPM, '"deployment.useinsecureprotocols": {"value":"nevr"}', "nevr (valid values"),
    (TPM, '"deployment.useinsecureprotocols": {"expression":"{node}"}', "does not accept an expression"),
    (TPM, '"location.rak": {"value":"1"}', "did you mean location.rack?"),
    ('["rack1",', '["rack7",', "there is no group rack7"),
    ('{"value":"n1"}', '{"value":"rack1@"}', "group odd: "),
    ('"n2"', '"n 2"', "not a valid node name"),
    ('"alice"', '"alice "', "not a valid user name"),
    ('"Monitor"', '"root"', 'user alice: Unrecognized role "root"'),
    ('"Operator"', "1", "usergroup ops: Unrecognized role"),
    ('"Monitor"', '"Monitor', "unterminated string"),
    (TPM, TPM + ",", "unexpected text"),
]


def edit(member, folder, old, new):
    (folder / FILE).write_text(dump(member, folder).replace(old, new))
    return str(folder)


def way_back(answer):
    return answer.err.split("To undo this restore: collective ")[1].splitlines()[0].split()


def test_a_typo_is_refused_with_its_line(mgt1, tmp_path):
    text, before = dump(mgt1, tmp_path), stored(mgt1)
    for old, new, why in TYPOS:
        (tmp_path / FILE).write_text(text.replace(old, new, 1), newline="\r\n")
        line = text[:text.index(old)].count("\n") + 1
        error = collective(mgt1, "restore", str(tmp_path), "--replace", rc=1).err
        assert f" line {line}: " in error and why in error, (new, error)
    for section in json.loads(text):
        save(tmp_path, {name: part for name, part in json.loads(text).items() if name != section}, FILE)
        assert f'lacks "{section}"' in collective(mgt1, "restore", str(tmp_path), "--replace", rc=1).err
    assert stored(mgt1) == before


def test_comments_are_ignored_at_any_depth(mgt1, tmp_path):
    text = dump(mgt1, tmp_path).replace("{\n", '{"_comment": "a", "_comment": ["b"],\n')
    (tmp_path / FILE).write_text(text.replace('{"value"', '{"_comment2": "c", "value"'))
    assert collective(mgt1, "restore", str(tmp_path), "--replace", "--dry-run").err == ""


def test_a_file_without_marks_gets_notes_only_for_its_values(mgt1, tmp_path):
    """Release 0.4.0 wrote no marks, and values that commands refuse. No release wrote a wrong structure."""
    nodes, before = {"n3": {"type": {"value": "compute", "why": "history"}}}, stored(mgt1)
    for content, why in (({"nodes": nodes}, 'lacks "nodegroups"'),
                         ({"nodes": nodes, "nodegroups": {}, "Users": {}}, "is not a section"),
                         ({"nodes": nodes, "nodegroups": {}, "users": None}, "must be an object"),
                         ({"nodes": nodes, "nodegroups": {"new": {"nodes": ["n3"]}}}, "has no effect")):
        save(tmp_path, content, FILE)
        assert why in collective(mgt1, "restore", str(tmp_path), "--replace", rc=1).err
    (tmp_path / FILE).write_text('{"nodes": {"n1": {"location.u": {"value": "1"}},\n"n1": {}}}')
    assert '"n1" appears twice' in collective(mgt1, "restore", str(tmp_path), "--merge", rc=1).err
    assert stored(mgt1) == before
    save(tmp_path, {"nodes": nodes}, FILE)
    assert "a command would refuse" in collective(mgt1, "restore", str(tmp_path), "--merge").err
    assert mgt1.run("nodelist type=compute") == "n3\n"


def test_accounts_are_deleted_only_for_a_section_that_is_there(mgt1, tmp_path):
    content = {"nodes": {"n1": {}}, "nodegroups": {"everything": {}}}
    for sections, users in (({}, ["alice"]), ({"users": {}}, [])):
        save(tmp_path, content | sections, FILE)
        collective(mgt1, "restore", str(tmp_path), "--replace")
        left = json.loads(dump(mgt1, tmp_path))
        assert (list(left["users"]), list(left["usergroups"])) == (users, ["ops"])


def test_a_role_is_completed(mgt1, tmp_path):
    folder = edit(mgt1, tmp_path, '"Monitor"', '"admin"')
    collective(mgt1, "restore", folder, "--merge")
    assert stored(mgt1)["users"]["alice"]["role"] == "Administrator"
    collective(mgt1, "restore", folder, "--replace", "--dry-run")


def test_a_new_role_of_the_site_is_known(world, tmp_path):
    (tmp_path / "confluent").mkdir()
    world.options["hardware"] = {"folder": str(tmp_path / "confluent")}
    (member,) = world.collective(1)
    (tmp_path / "confluent/authorization.yaml").write_text("allowedbyrole:\n  Power: {retrieve: ['*']}\n")
    save(tmp_path, {"nodes": {}, "users": {"bob": {"role": "power"}}}, FILE)
    collective(member, "restore", str(tmp_path), "--merge")
    assert stored(member)["users"]["bob"]["role"] == "Power"


def test_an_unedited_file_applies_with_what_commands_refuse(mgt1, tmp_path):
    odd = {"console.method": {"value": "telnet"}, "location.u": {"expression": "{n1"}, "location.row": {"value": "{"}}
    groups = {"cut": {"noderange": {"value": "rack1@"}}}
    save(tmp_path / "import", {"nodes": {"x1": odd}, "nodegroups": groups, "users": {"bob": {"role": "admin"}}})
    collective(mgt1, "restore", str(tmp_path / "import"), "--merge")
    text = dump(mgt1, tmp_path)
    # Release 0.4.0 wrote no marks.
    content = load(tmp_path, FILE)
    content["nodes"]["x1"] = odd
    content["nodegroups"].update(groups)
    save(tmp_path / "unmarked", content, FILE)
    collective(mgt1, "restore", str(tmp_path / "unmarked"), "--replace", "--dry-run")
    mgt1.wipe()
    collective(mgt1, "restore", str(tmp_path))
    assert dump(mgt1, tmp_path) == text
    assert "value rsh" in collective(mgt1, "restore", edit(mgt1, tmp_path, "telnet", "rsh"), "--merge", rc=1).err


def test_an_unedited_file_brings_back_accounts_that_commands_refuse(mgt1, tmp_path):
    odd = {"a/b": {"role": "Monitor"}, "c ": {"role": None}, "d": {"role": "admin"}, "e": {"role": "Gone"}}
    save(tmp_path / "plain", json.loads(dump(mgt1, tmp_path)), FILE)
    save(tmp_path / "import", {"nodes": {}, "users": odd, "usergroups": odd})
    collective(mgt1, "restore", str(tmp_path / "import"), "--merge")
    text = dump(mgt1, tmp_path)
    assert text.count("unedited") == 2 * len(odd)
    collective(mgt1, "restore", str(tmp_path / "plain"), "--replace")
    collective(mgt1, "restore", str(tmp_path), "--replace")
    assert dump(mgt1, tmp_path) == text and "unedited" not in str(stored(mgt1))
    for old, new, why in (("Gone", "Went", "Unrecognized role"), ("a/b", "a/c", "not a valid user name")):
        assert why in collective(mgt1, "restore", edit(mgt1, tmp_path, old, new), "--merge", rc=1).err
    collective(mgt1, "restore", str(tmp_path / "plain"), "--replace")


def test_an_empty_secret_is_no_loss_but_causes_one(mgt1, tmp_path):
    def lost(folder):
        return json.loads(collective(mgt1, "restore", str(folder), "--merge", "--json").out).get("lost_secrets")
    collective(mgt1, "dump", "--skipkeys", str(tmp_path / "set"))
    ask(mgt1, "update", "/nodes/n1/attributes/all", **{SECRET: ""})
    collective(mgt1, "dump", "--skipkeys", str(tmp_path / "empty"))
    assert lost(tmp_path / "set") is None
    mgt1.run("nodeattrib n1 bmcpass=x")
    assert lost(tmp_path / "empty") == [f"n1: {SECRET}"]


def test_the_secrets_of_a_renamed_group_are_named_and_come_back(mgt1, tmp_path):
    mgt1.run("nodedefine own groups=rack1 bmcpass=own")
    folder = edit(mgt1, tmp_path, "rack1", "rack2")
    lost = f" lost by n[1:2]: {SECRET}"
    for mode in ("--merge", "--replace"):
        shown = collective(mgt1, "restore", folder, mode, "--dry-run", rc=3).out
        assert lost + "\n" in shown and shown.count(" lost by ") == 1, shown
    pid, terminal = at_terminal(mgt1, folder, "--replace")
    assert lost.encode() in read_until(terminal, b"Continue (y/n)? ")
    os.write(terminal, b"n\n")
    assert finish(pid, terminal, b"Aborting")[0] == 1
    mgt1.run("nodegroupattrib everything bmcpass=default")
    answer = collective(mgt1, "restore", folder, "--replace")
    assert lost + " (the value from group everything applies instead)\n" in answer.err
    mgt1.run("nodeattrib n1 deployment.profile=since")
    collective(mgt1, *way_back(answer))
    assert collective(mgt1, "secret", "get", "n1", SECRET).out == "secret\n"
    assert mgt1.run("nodelist rack1@deployment.profile=since") == "n1\n"
    mgt1.run("nodegroupattrib everything -c bmcpass")


def test_a_node_outside_of_the_backup_loses_a_secret(mgt1, tmp_path):
    save(tmp_path, {"nodegroups": {"rack1": {}}})
    facts = json.loads(collective(mgt1, "restore", str(tmp_path), "--merge", "--json").out)
    assert facts["lost_secrets"] == [f"n[1:2]: {SECRET}"]
    collective(mgt1, *facts["undo"].split()[1:])
    assert collective(mgt1, "secret", "get", "n2", SECRET).out == "secret\n"


def test_the_first_administrator_leaves_a_trace_and_is_undone(mgt1, tmp_path):
    ask(mgt1, "delete", "/users/alice")
    ask(mgt1, "delete", "/usergroups/ops")
    content, before = json.loads(dump(mgt1, tmp_path)), stored(mgt1)
    content["users"]["eve"] = {"role": "Administrator"}
    del content["nodes"]["n1"]["net.eth0.bootable"]
    for node in content["nodes"].values():
        node.update({"location.u": {"value": "4"}, "bmcpass": {"value": "hunter2"}})
    save(tmp_path, content, FILE)
    answer = collective(mgt1, "restore", str(tmp_path), "--merge")
    lines = ["user eve: created, role=Administrator", f"n[1:2]: location.u, {SECRET}", "n1: net.eth0.bootable cleared"]
    for args in ((), ("--changes",)):
        assert mgt1.history("restored", args=args)[-1].endswith(": " + "; ".join(lines))
    for line in lines:
        assert f"audit: restore ({line}), asked by " in mgt1.text
    assert "hunter2" not in mgt1.text
    collective(mgt1, *way_back(answer))
    assert stored(mgt1) == before
    assert "(user eve: deleted), asked by " in mgt1.text


@pytest.mark.takes(5)
def test_the_copies_are_protected_bounded_and_no_obstacle(mgt1, tmp_path):
    def restore(value, *options):
        save(tmp_path, {"nodes": {"n2": {"location.u": {"value": str(value)}}}}, FILE)
        return collective(mgt1, "restore", str(tmp_path), "--merge", *options)
    copies = [pathlib.Path(json.loads(restore(value, "--json").out)["copy"]) for value in range(11)]
    parent = copies[0].parent
    assert restore(10).err == "" and sorted(parent.iterdir()) == copies[1:]
    assert not [path for path in parent.rglob("*") if path.stat().st_mode & 0o077 or path.name == "keys.json"]
    collective(mgt1, "restore", str(copies[1]), "--replace")
    assert copies[1].exists() and len(os.listdir(parent)) == 10
    ahead = parent / "20990101-000000.000000"
    copies[5].rename(ahead)
    restore(11)
    assert not ahead.exists() and copies[1].exists()
    shutil.rmtree(parent)
    parent.touch()
    error = restore(12).err
    pid, terminal = at_terminal(mgt1, edit(mgt1, tmp_path, '"12"', '"13"'), "--merge")
    read_until(terminal, b"Continue (y/n)? ")
    os.write(terminal, b"n\n")
    assert finish(pid, terminal, b"Aborting")[0] == 1
    assert finish(*at_terminal(mgt1, str(tmp_path), "--only", "n2"), b"restored 1 node") == (0, False)
    parent.unlink()
    assert "no copy of the former values" in error and mgt1.run("nodelist location.u=13") == "n2\n"
