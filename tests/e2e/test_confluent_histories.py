"""Random commands are given to confluent, and after the import the collective answers as confluent did.

FAULT_SEED chooses the commands. RECORD_TO names a folder for a new recording: see recorded/dumps/README."""

import os
import random
import shutil

import pytest

from harness.backup import collective, load, save
from harness.wait import wait_until

SEED = int(os.environ.get("FAULT_SEED", "1"))
RECORD_TO = os.environ.get("RECORD_TO")
RECORDED = os.path.join(os.path.dirname(__file__), "recorded", "dumps")
ATTRIBUTES = ("info.note", "location.rack", "hardwaremanagement.manager")


@pytest.fixture(scope="module")
def member(shared_site):
    return shared_site().collective(1)[0]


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
    for frame in ask("retrieve", "/noderange/everything/attributes/current"):
        for node, items in frame["databynode"].items():
            nodes[node] |= {name: item for name, item in items.items() if name in (*ATTRIBUTES, "groups")}
    return {"nodes": nodes,
            "groups": {group: names(ask, f"/noderange/{group}/nodes/") for group in names(ask, "/nodegroups/")}}


def is_stale(theirs, dump, node, attribute):
    """Confluent's value does not follow from the groups that it says the node is in. No dump has such a value."""
    item = theirs["nodes"][node].get(attribute, {})
    if item and "inheritedfrom" not in item:
        return False
    for group in theirs["nodes"][node]["groups"]:
        given = dump["nodegroups"].get(group, {}).get(attribute)
        if given and node in theirs["groups"][group]:
            return item.get("value") != (given.get("value") or given["expression"].format(node=node))
    return bool(item)


def compare(member, folder):
    theirs, dump = load(folder, "answers.json"), load(folder)
    member.wipe()
    notes = collective(member, "restore", folder).err
    ours = answers(member.request)
    assert ours["groups"] == theirs["groups"] and ours["groups"]["gpu"] == ["n5", "n6"]
    assert "node n[1:4]: left out of group gpu, as in confluent's noderanges: only the node lists it\n" in notes

    def value(side, node, attribute):
        return side["nodes"][node].get(attribute, {}).get("value") or ""

    places = [(node, attribute) for node in theirs["nodes"] for attribute in ATTRIBUTES]
    differences = [place for place in places if value(ours, *place) != value(theirs, *place)]
    print(f"seed {SEED}: {len(ours['groups'])} groups, {len(places)} values, {len(differences)} differ")
    assert not [(place, theirs["nodes"][place[0]], ours["nodes"][place[0]])
                for place in differences if not is_stale(theirs, dump, *place)]


@pytest.mark.real_confluent
@pytest.mark.takes(20)
def test_random_commands_to_the_installed_confluent(member, confluent, tmp_path):
    folder, chance = str(tmp_path / "dump"), random.Random(SEED)
    confluent.start()
    confluent.wait()
    for history in range(6 if RECORD_TO else 30):
        prefix = f"h{history}s"
        for step in range(chance.randint(4, 20)):
            existing = [[name for name in names(confluent.ask, path) if name.startswith(prefix)]
                        for path in ("/nodes/", "/nodegroups/")]
            # A command that confluent refuses is part of a history, too.
            confluent.ask(*random_request(chance, f"{prefix}{step}", *existing))
    for line in ("nodegroupdefine compute", "nodedefine n1-n6 groups=compute", "nodegroupdefine gpu nodes=n5,n6",
                 "nodeattrib compute info.note=x"):
        assert confluent.tool(*line.split()).rc == 0

    def is_on_disk():
        confluent.run("confluentdbutil", "-u", "dump", folder)
        return all("info.note" in load(folder)["nodes"].get(f"n{number}", {}) for number in range(1, 7))

    wait_until(is_on_disk, 60, "confluent to write its database")
    save(folder, answers(confluent.ask), "answers.json")
    if RECORD_TO:
        shutil.copytree(folder, f"{RECORD_TO}-histories", dirs_exist_ok=True)
    compare(member, folder)


@pytest.mark.parametrize("version", ["3.15.6", "4.0.0"])
def test_recorded_histories(member, version):
    compare(member, f"{RECORDED}/{version}-histories")


def test_a_node_that_only_the_group_lists_keeps_its_values(member, tmp_path):
    folder = str(tmp_path)
    save(folder, {"max_node_index": 3}, "globals.json")
    save(folder, {
        "nodes": {"n1": {"groups": ["gpu", "compute", "everything"]}, "n2": {"groups": ["compute", "everything"]}},
        "nodegroups": {"everything": {"nodes": ["n1"]},
                       "compute": {"nodes": ["n1", "n2", "gone"], "info.note": {"value": "compute"}},
                       "gpu": {"nodes": ["n1", "n2"], "info.note": {"value": "gpu"}, "location.u": {"value": "1"}},
                       "dyn": {"nodes": ["n2"], "noderange": {"value": "n1"}}}})
    member.wipe()
    assert collective(member, "restore", folder).err.splitlines() == [
        "node gone: left out of group compute: there is no such node",
        "node n2: added to the noderange of group dyn, which lists it",
        "node n2: the noderange everything has it here, unlike in confluent",
        "node n2: put into group gpu, as in confluent's noderanges: only the group lists it",
        "node n2: location.u stays empty, as in confluent: clear it to inherit from group gpu",
        "node n2: group gpu comes last, so that the values of its other groups stay"]
    assert member.run("nodelist gpu") == member.run("nodelist dyn") == "n1\nn2\n"
    assert member.run("nodelist info.note=gpu") == member.run("nodelist location.u=1") == "n1\n"
