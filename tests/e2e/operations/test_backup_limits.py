"""Whatever commands can write can be dumped and restored: each test writes up to a limit, or beyond a transaction."""

import json

import pytest

from harness.etcd.hosting import External
from harness.member.backup import collective, load, save

VALUE_MAX = 256 << 10
ACCOUNTS_MAX = 4096


@pytest.fixture(scope="module", name="only")
def make_only(shared_site):
    return shared_site(etcd=External(), confluent=None).found()[0]


@pytest.fixture(name="member")
def make_member(only):
    only.wipe()
    return only


def write(member, operation, path, parameters=None):
    frames = member.request(operation, path, parameters, 120)
    assert not any("errorcode" in frame for frame in frames), str(frames)[:500]


def content(member, folder):
    """main.json, without the encrypted texts, which differ each time."""
    collective(member, "dump", str(folder), "--skipkeys", "--force")
    with open(folder / "main.json", encoding="utf-8") as f:
        return json.load(f, object_hook=lambda item: "sealed" if "cryptvalue" in item else item)


def round_trip(member, tmp_path):
    before = content(member, tmp_path / "before")
    member.wipe()
    collective(member, "restore", str(tmp_path / "before"))
    same = content(member, tmp_path / "after") == before  # pytest would print megabytes
    assert same
    return before


def test_more_attributes_than_a_transaction_holds(member, tmp_path):
    member.run("nodegroupdefine g")
    member.run("nodedefine n1 groups=g")
    for part in "abc":
        member.run("nodeattrib n1", *(f"custom.{part}{i}={i}" for i in range(700)))
        member.run("nodegroupattrib g", *(f"custom.nodesecret.{part}{i}={i}" for i in range(700)))
    for command in ("noderename", "n1", "n2"), ("nodegrouprename", "g", "h"):
        answer = member.on_nodes(*command)
        assert answer.rc != 0 and "is too large to be renamed in one transaction (1800 keys" in answer.err, answer
    before = round_trip(member, tmp_path)
    assert len(before["nodes"]["n1"]) == 2102 and len(before["nodegroups"]["g"]) == 2101
    assert collective(member, "secret", "get", "n1", "custom.nodesecret.c99").out == "99\n"
    for part in "de":
        member.run("nodeattrib n1", *(f"custom.{part}{i}={i}" for i in range(100)))
    collective(member, "restore", str(tmp_path / "before"), "--merge")
    assert content(member, tmp_path / "merged") == before


@pytest.mark.parametrize("values", [4, 34])
@pytest.mark.takes(30)
def test_a_node_that_is_larger_than_a_frame(member, tmp_path, values):
    """Than that of a request, or of an answer. JSON takes two bytes for a quote."""
    member.run("nodedefine n1,n2")
    for i in range(values):
        write(member, "update", "/nodes/n1/attributes/changed", {f"custom.a{i}": '"' * VALUE_MAX})
    write(member, "update", "/nodes/n2/attributes/all", {"secret.ipmikg": "s" * VALUE_MAX})
    before = round_trip(member, tmp_path)
    assert [len(before["nodes"]["n1"][f"custom.a{i}"]["value"]) for i in range(values)] == [VALUE_MAX] * values
    assert len(collective(member, "secret", "get", "n2", "secret.ipmikg").out) == VALUE_MAX + 1


@pytest.mark.takes(25)
def test_a_node_that_is_larger_than_the_queue_of_a_connection_is_answered_completely(member):
    def names(operation, node, parameters=None):
        frames = member.request(operation, f"/nodes/{node}/attributes/all", parameters, 120)
        return [name for frame in frames for name in frame if not name.startswith("_")]

    member.run("nodedefine small,large")
    for node, value in ("small", "x"), ("large", "\\" * VALUE_MAX):
        for i in range(40):
            write(member, "update", f"/nodes/{node}/attributes/changed", {f"custom.a{i}": value})
    wanted = names("retrieve", "small")
    assert names("retrieve", "large") == names("update", "large", {"info.note": "x"}) == wanted
    answer = member.on_nodes("noderename", "large", "other")
    assert answer.rc != 0 and "large is too large to be renamed" in answer.err, answer


def test_hundreds_of_groups_and_the_longest_names(member, tmp_path):
    groups = [f"g{i}".ljust(255, "x") for i in range(210)]
    node = "n" * 255
    member.run("nodedefine", node, "custom." + "a" * 248 + "=1")
    for i in range(0, len(groups), 70):
        member.run("nodegroupdefine " + ",".join(groups[i:i + 70]))
        write(member, "update", f"/nodes/{node}/attributes/all", {"groups": {"prepend": ",".join(groups[i:i + 70])}})
    assert len(round_trip(member, tmp_path)["nodes"][node]["groups"]) == 211


def test_unusual_values(member, tmp_path):
    member.run("nodedefine n1")
    member.run("nodegroupdefine range noderange=n1")
    write(member, "update", "/nodes/n1/attributes/all", {
        "crypted.grubpassword": {"hashvalue": "grub.pbkdf2.sha512.10000." + "ab" * 32 + "." + "cd" * 32},
        "crypted.rootpassword": {"hashvalue": "$6$" + "s" * 20 + "$" + "h" * 86},
        "crypted.selfapikey": "", "secret.ipmikg": "", "secret.snmpcommunity": "*REDACTED*",
        "custom.redacted": "*REDACTED*", "custom.braces": {"value": "{" * 1000}, "custom.lines": "a\n\tb \u2028 ",
        "custom.expression": {"expression": "plain"}})
    write(member, "update", "/nodes/n1/deployment/lock", {"lock": "locked"})
    assert len(round_trip(member, tmp_path)["nodes"]["n1"]) == 12


def test_the_largest_user_and_the_most_users(world, tmp_path):
    member = world.found()[0]
    largest = {"id": "65537", "role": "Monitor", "displayname": ""}
    empty = json.dumps({"role": "Monitor", "displayname": ""}, separators=(",", ":"))
    largest["displayname"] = "x" * (4096 - len(empty))
    write(member, "create", "/users/", {"name": "u" * 128, "role": "Monitor"})
    write(member, "update", "/users/" + "u" * 128, largest)
    write(member, "create", "/users/", {"name": "other", "role": "Monitor"})
    users = {"u" * 128: largest, **{f"u{i}": {"role": "Monitor"} for i in range(ACCOUNTS_MAX - 1)}}
    save(tmp_path / "full", {"nodes": {}, "users": users})
    assert "the limit of 4096" in collective(member, "restore", str(tmp_path / "full"), "--merge", rc=1).err
    assert "4095 users and 0 user groups, deleted 1 other" in collective(
        member, "restore", str(tmp_path / "full"), "--replace").out
    collective(member, "dump", str(tmp_path / "after"), "--skipkeys")
    after = load(tmp_path / "after")["users"]
    assert after.keys() == users.keys() and after["u" * 128]["displayname"] == largest["displayname"]
