"""`collective dump --for-confluent`: the real confluentdbutil restores whatever the collective has, and confluent then
shows the same, apart from what the notes name."""

import os
import re

import pytest

from harness.base.paths import TOP
from harness.confluent.real import PLACES, is_older_than
from harness.member.backup import collective, load, save

TABLE = TOP / "agent/logic/expression/attributes.def"
ROW = r'^ATTRIBUTE\("([^"]+)", (TEXT|BOOLEAN|SECRET|HASH), (?!GROUP)(\w+), \w+, (\w+), (?:NULL|"(\S+?)[ "])'
# Written past the commands, as an import or etcdctl can.
ODD = {"custom.open": "{node", "custom.close": "a}b", "custom.wide": "{n1:>00000009}", "custom.conversion": "{node!z}",
       "custom.nested": "{n1:{n1}}", "custom.empty": "{}", "custom.unknown": "{no.such}",
       "custom.braces": "{{a}}", "custom.redacted": "*REDACTED*", "custom.text": 'Größe "M"', "custom.both": "{}{0}",
       "type": "generic", "console.method": "telnet", "info.note": "{custom.z}-{id.index}", "custom.z": "{n1*2}"}
HASH = "AAAAAAAAAAA=!AAAA"
USERS = {"alice": {"role": "Operator", "cryptpass": HASH, "displayname": "Alice A."},
         "bob@example.org": {"role": "Monitor", "shell": "tcsh"},
         "carol": {"role": "Power", "cryptpass": HASH}, "dave": {"role": None}, "CORP\\eve": {"role": "Monitor"}}
USERGROUPS = {"domain users": {"role": "Monitor"}, "rack": {"role": "Power"}, "CORP\\admins": {"role": "Administrator"}}


def every_attribute(group):
    for name, kind, where, values, first in re.findall(ROW, TABLE.read_text(encoding="utf-8"), re.MULTILINE):
        value = "true" if kind == "BOOLEAN" else f"{first}=1" if values == "KEYS_OF" else first or "x"
        if not (group and where == "NODE") and name != "deployment.lock":
            yield f"{name.replace('*', 'any')}={value}"
        if where == "NAMED":
            yield f"{name.replace('.', '.a.', 1)}={value}"


@pytest.fixture(name="member")
def make_member(world, tmp_path):
    member, = world.collective(1)
    save(tmp_path / "users", {"nodes": {}, "users": USERS, "usergroups": USERGROUPS})
    collective(member, "restore", str(tmp_path / "users"))
    for line in ("nodegroupdefine all " + " ".join(every_attribute(True)), "nodegroupdefine expression",
                 "nodegroupdefine rack location.u={n1} net.hostname={node}-{location.u}", "nodedefine gone1-gone5",
                 "nodedefine n1 " + " ".join(every_attribute(False)), "nodedefine n2 groups=rack,all",
                 "nodedefine n3 groups=rack location.u=", "nodedefine n4 groups=rack,expression",
                 "nodegroupdefine some noderange=n1,n3",
                 "nodedefine cryptvalue", "noderemove gone1-gone5"):
        member.run(line)
    for name, value in ODD.items():
        world.etcd.put(world.key(f"nodes/n3/{name}"), value)
    world.etcd.put(world.key("groups/rack/custom.bad"), "{")
    member.knows(world.etcd.revision())
    return member


@pytest.mark.smoke
def test_what_confluentdbutil_refuses_is_left_out_and_named(member, tmp_path):
    folder = str(tmp_path / "dump")
    notes = collective(member, "dump", folder, "--for-confluent").err
    content = load(folder)
    assert {name: user["role"] for name, user in content["users"].items()} == \
        {"alice": "Operator", "bob@example.org": "Monitor", "carol": "Stub", "dave": "Stub"}
    assert content["usergroups"] == {"domain users": {"role": "Monitor"}, "rack": {"role": "Stub"}}
    assert content["users"]["carol"]["cryptpass"] == HASH and content["users"]["bob@example.org"]["shell"] == "tcsh"
    assert content["nodes"]["n4"]["groups"] == ["rack", "everything"] and "custom.open" not in content["nodes"]["n3"]
    assert load(folder, "globals.json")["max_node_index"] > content["nodes"]["n3"]["id.index"]["value"]
    for note in ("'confetty set /users/NAME role=Power': user carol", "role=Administrator': usergroup CORP\\admins",
                 "shell is in the backup, but confluentdbutil drops it unless its version knows it: user bob@",
                 "custom.bad is left out, because its expression is invalid: group rack"):
        assert note in notes
    assert "collective.preferredmanager is left out" in notes and "preferredmanager" not in str(content)
    if not os.path.exists("/opt/confluent"):
        assert "net.a.extra_settings is left out, because confluent 3.15 has no such attribute: node n1" in notes
        assert "deployment.state_last_updated" not in content["nodegroups"]["all"]


@pytest.mark.real_confluent
@pytest.mark.takes(20)
def test_confluent_shows_what_the_collective_had(member, confluent, tmp_path):
    def facts(socket):
        """Confluent's nodeattrib itself fails on the group of n4."""
        said = confluent.system.tool(socket, "sh", "-ec", "nodeattrib everything,-n4 --blame; nodelist some; "
                                     "nodegroupattrib all; nodegroupattrib rack")
        assert said.rc == 0, said.err
        return set(re.sub("BROKEN EXPRESSION: .* [(]", "(", said.out).splitlines())

    folder, system = str(tmp_path / "dump"), confluent.system
    dumped = system.tool(member.socket, member.command, "dump", "--for-confluent", folder)
    assert dumped.rc == 0, dumped
    print(dumped.err)
    system.run("unshare", "--mount", "sh", "-euc", PLACES + f"confluentdbutil restore {folder}", "sh", confluent.home)
    confluent.start()
    before, after = facts(member.socket), facts(confluent.wait().socket)
    # confluent lists the nodes of a group in no order; what they inherit shows the groups
    left_out = {"groups", "nodes", *re.findall(r"^(\S+) is left out", dumped.err, re.MULTILINE)}
    assert len(before) > 300 and len(left_out) < 30
    if is_older_than(3, 15):
        # It has no id.index, and takes {} for 0.
        left_out |= {"info.note", "custom.empty"}
    differences = [line for line in sorted(before ^ after) if not left_out & set(re.split(": ?", line)[1:2])]
    assert not differences, "\n".join(("< " if line in before else "> ") + line for line in differences)
    assert sorted(frame["item"]["href"].rstrip("/") for frame in confluent.ask("retrieve", "/users/")) == \
        ["alice", "bob@example.org", "carol", "dave"]
