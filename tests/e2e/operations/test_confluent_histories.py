"""Random commands are given to confluent, and after the import the collective answers as confluent did.

FAULT_SEED chooses the commands. RECORD_TO names a folder for a new recording: see recorded/dumps/README."""

import os
import random
import shutil

import pytest

from harness.base.paths import E2E, TOP
from harness.base.wait import wait_until
from harness.etcd.hosting import External
from harness.machines.confluent_machine import Room
from harness.member.backup import collective, load, save

SEED = int(os.environ.get("FAULT_SEED", "1"))
RECORD_TO = os.environ.get("RECORD_TO")
RECORDED = os.path.join(E2E, "recorded", "dumps")
PAGE = os.path.join(TOP, "docs", "reference", "compatibility.md")
ATTRIBUTES = ("info.note", "location.rack", "hardwaremanagement.manager")
COMMANDS = ("nodegroupdefine compute", "nodedefine n1-n6 groups=compute", "nodegroupdefine gpu nodes=n5,n6",
            "nodeattrib compute info.note=x")
NOTE = "node n[1:4]: left out of group gpu, as in confluent's noderanges: the group does not list the node\n"


@pytest.fixture(scope="module")
def member(shared_site):
    return shared_site(etcd=External(), confluent=None).collective(1)[0]


def names(ask, path):
    return sorted(frame["item"]["href"].rstrip("/") for frame in ask("retrieve", path) if "item" in frame)


def random_request(chance, new, nodes, groups):
    """What nodedefine, nodeattrib, nodegroupattrib and their like send. new: an unused name."""
    def some(choices):
        return ",".join(chance.sample(choices, chance.randint(1, min(3, len(choices)))))

    def change(choices):
        return chance.choice([some(choices), {"prepend": chance.choice(choices)}, {"remove": chance.choice(choices)}])

    value = {chance.choice(ATTRIBUTES): chance.choice([new, "{node}-" + new])}
    clear = {chance.choice(ATTRIBUTES): None}
    if not groups:
        return "create", "/nodegroups/", {"name": new} | value
    define = "create", "/noderange/", {"name": f"{new}n[1-4]", "groups": some(groups)}
    if not nodes:
        return define
    group, node = f"/nodegroups/{chance.choice(groups)}/", f"/noderange/{chance.choice(nodes)}/"
    return chance.choice([
        define,
        ("create", "/nodegroups/", {"name": new, "nodes": some(nodes)}),
        ("create", "/nodegroups/", {"name": new, "nodes": some(nodes)} | value),
        *[("update", group + "attributes/all", what) for what in (value, value, clear, {"nodes": change(nodes)})],
        *[("update", f"/noderange/{some(nodes)}/attributes/all", what)
          for what in (value, clear, {"groups": change(groups)})],
        ("update", chance.choice([group, node]) + "attributes/rename", {"rename": new}),
        ("delete", chance.choice([group, node]), None)])


def answers(ask):
    """The nodes of each group, and the attributes of each node."""
    nodes = {name: {} for name in names(ask, "/nodes/")}
    for frame in ask("retrieve", f"/noderange/{','.join(nodes)}/attributes/current"):
        for node, items in frame["databynode"].items():
            nodes[node] |= {name: item for name, item in items.items() if name in (*ATTRIBUTES, "groups")}
    # After a rename that has failed halfway, confluent's groups have a node's former name instead of the new one.
    groups = {group: [node for node in names(ask, f"/noderange/{group}/nodes/") if node in nodes]
              for group in names(ask, "/nodegroups/")}
    return {"nodes": nodes, "groups": groups | {"everything": list(nodes)}}


def is_stale(theirs, dump, node, attribute):
    """Confluent's value does not follow from the groups that it says the node is in. confluentdbutil omits it."""
    item = theirs["nodes"][node].get(attribute, {})
    if item and "inheritedfrom" not in item:
        return False
    listed = theirs["nodes"][node]["groups"]
    for group in sorted(theirs["groups"].keys() - listed) + listed:
        given = dump["nodegroups"].get(group, {}).get(attribute)
        if given and node in theirs["groups"][group]:
            return item.get("value") != (given.get("value") or given["expression"].format(node=node))
    return bool(item)


def differences(theirs, ours):
    """The groups have to be equal. Returns (node, attribute) for each value that is not."""
    def value(side, node, attribute):
        item = side["nodes"][node].get(attribute, {})
        # After a failed rename, confluent shows the result for the node's former name. The import evaluates anew.
        if side is theirs and "expression" in item:
            return item["expression"].format(node=node)
        return item.get("value") or ""

    assert ours["groups"] == theirs["groups"] and ours["groups"]["gpu"] == ["n5", "n6"]
    places = [(node, attribute) for node in theirs["nodes"] for attribute in ATTRIBUTES]
    found = [place for place in places if value(ours, *place) != value(theirs, *place)]
    print(f"seed {SEED}: {len(ours['groups'])} groups, {len(places)} values, {len(found)} differ")
    return found


def restore(member, folder):
    member.wipe()
    assert NOTE in collective(member, "restore", folder).err
    return answers(member.request)


def compare(member, folder):
    theirs, dump = load(folder, "answers.json"), load(folder)
    ours = restore(member, folder)
    for node, attribute in differences(theirs, ours):
        assert is_stale(theirs, dump, node, attribute), str([side["nodes"][node] for side in (dump, theirs, ours)])


def play(ask, histories):
    chance = random.Random(SEED)
    for history in range(histories):
        prefix = f"h{history}s"
        for step in range(chance.randint(4, 20)):
            existing = [[name for name in names(ask, path) if name.startswith(prefix)]
                        for path in ("/nodes/", "/nodegroups/")]
            # A command that confluent refuses is part of a history, too.
            ask(*random_request(chance, f"{prefix}{step}", *existing))


@pytest.fixture(name="server")
def make_server():
    room = Room()
    room.NAMES = ("mgt1",)
    try:
        room.boot()
        yield room.servers["mgt1"]
    finally:
        print("".join(server.dump() for server in room.servers.values()))
        room.close()


@pytest.mark.real_confluent
@pytest.mark.takes(40)
def test_enable_keeps_each_group_and_each_value(server):
    def ask(*request):
        with server.session() as session:
            return session.ask(*request)

    server.type("systemctl enable --now confluent")
    wait_until(lambda: ask("retrieve", "/version"), "confluent to answer", every=0.5)
    play(ask, 30)
    # In confluent s1 or s2 keeps the password of its former group, and t1 or t2 does not get that of its new one.
    for line in ("nodegroupdefine old bmcpass=old", "nodedefine s1-s3 groups=old", "nodegroupattrib old nodes=s3",
                 "nodegroupattrib old bmcpass=newer", "nodegroupdefine new bmcpass=new crypted.rootpassword=new",
                 "nodedefine t1,t2", "nodegroupattrib new nodes=t1,t2", *COMMANDS):
        server.type(line)
    secrets = "nodeattrib s1-s3,t1,t2 secret.hardwaremanagementpassword | grep -F '*'"
    theirs, hidden = answers(ask), server.type(secrets)
    server.install_agent()
    assert NOTE in server.type("collective hardware enable --dry-run 2>&1")
    server.type("collective hardware enable --yes")
    assert not differences(theirs, answers(ask))
    for node, password in (("s1", "old"), ("s2", "old"), ("s3", "newer"), ("t1", "new"), ("t2", "new")):
        expected = password if f"{node}:" in hidden else ""
        assert server.login(f"collective secret get {node} bmcpass")[1].strip() == expected
    assert "inherited from group old" in server.type("nodeattrib s3 --blame")

    with open(PAGE, encoding="utf-8") as page:
        section = page.read().split("### Check an earlier import")[1].split("\n#")[0]
    assert NOTE in "".join(server.login(line)[1] for line in section.splitlines() if line.startswith("    "))


@pytest.mark.real_confluent
@pytest.mark.takes(20)
def test_a_dump_of_the_installed_confluent(member, confluent, tmp_path):
    folder = str(tmp_path / "dump")
    confluent.start()
    play(confluent.wait().ask, 6 if RECORD_TO else 30)
    for line in COMMANDS:
        assert confluent.tool(*line.split()).rc == 0

    def is_on_disk():
        confluent.run("confluentdbutil", "-u", "dump", folder)
        return all("info.note" in load(folder)["nodes"].get(f"n{number}", {}) for number in range(1, 7))

    wait_until(is_on_disk, "confluent to write its database")
    save(folder, answers(confluent.ask), "answers.json")
    if RECORD_TO:
        shutil.copytree(folder, f"{RECORD_TO}-histories", dirs_exist_ok=True)
    compare(member, folder)


@pytest.mark.parametrize("version", ["3.15.6", "4.0.0"])
def test_recorded_histories(member, version):
    compare(member, f"{RECORDED}/{version}-histories")


def test_recorded_histories_with_what_enable_adds(member, tmp_path):
    folder = shutil.copytree(f"{RECORDED}/4.0.0-histories", str(tmp_path / "dump"))
    theirs, dump = load(folder, "answers.json"), load(folder)
    for node, items in theirs["nodes"].items():
        dump["nodes"][node]["_inherited"] = {
            name: {"expression": item["expression"]} if "expression" in item else {"value": item["value"]}
            for name, item in items.items() if "inheritedfrom" in item}
    save(folder, dump)
    assert not differences(theirs, restore(member, folder))


def test_a_node_that_only_the_group_lists_keeps_its_values(member, tmp_path):
    folder = str(tmp_path)
    save(folder, {"max_node_index": 3}, "globals.json")
    save(folder, {
        "nodes": {"n1": {"groups": ["gpu", "compute", "everything"]}, "n2": {"groups": ["compute", "everything"]},
                  "n3": {"groups": ["former", "everything"]}},
        "nodegroups": {"everything": {"nodes": ["n1", "n3"]},
                       "renamed": {"nodes": ["n3"], "location.u": {"value": "3"}},
                       "compute": {"nodes": ["n1", "n2", "gone"], "info.note": {"value": "compute"}},
                       "gpu": {"nodes": ["n1", "n2"], "info.note": {"value": "gpu"}, "location.u": {"value": "1"}},
                       "dyn": {"nodes": ["n2"], "noderange": {"value": "n1"}}}})
    member.wipe()
    assert collective(member, "restore", folder).err.splitlines() == [
        "node gone: left out of group compute: there is no such node",
        "node n2: added to the noderange of group dyn, which lists it",
        "node n2: the noderange everything now includes this node, unlike in confluent",
        "node n2: added to group gpu, as in confluent's noderanges: the node does not list the group",
        "node n2: location.u stays empty, as in confluent: clear it to inherit from group gpu",
        "node n2: group gpu is placed last, so that the node's other groups keep precedence",
        "node n3: added to group renamed, which lists it, in place of the missing group former"]
    assert member.run("nodelist renamed") == member.run("nodelist location.u=3") == "n3\n"
    assert member.run("nodelist gpu") == member.run("nodelist dyn") == "n1\nn2\n"
    assert member.run("nodelist info.note=gpu") == member.run("nodelist location.u=1") == "n1\n"
