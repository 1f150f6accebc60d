"""Databases of confluent, as `confluentdbutil dump` writes them, are restored."""

import os
import shutil

import pytest

from harness.backup import collective, load, save


@pytest.fixture(scope="module")
def member(shared_site):
    return shared_site().collective(1)[0]


@pytest.fixture
def target(member):
    """A member of a collective without nodes and groups."""
    member.wipe()
    return member


@pytest.fixture
def folder(tmp_path):
    return str(tmp_path / "dump")


# As confluentdbutil writes them: the key 00..1f in clear and under the password "hunter2", and "grün{n1}" under
# that key.
CONFLUENT_NONCE = "AAECAwQFBgcICQoL"
CONFLUENT_KEY = {"cryptkey": "*unencrypted:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="}
CONFLUENT_LOCKED_KEY = {"cryptkey": "!".join([
    "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=", CONFLUENT_NONCE,
    "f/biQbt/30vNkgDXkHatfYqJ7m3xrqyDT88J+dZtW9U=", "yJUw9QNV94XqR/YKxZavKA==", "Ag=="])}
CONFLUENT_SECRET = {"cryptvalue": CONFLUENT_NONCE + "!IHAVp6uerCrw!P+zd1up5fGSDz46Gn6SbaA==!Ag=="}
GRUB_HASH = f"grub.pbkdf2.sha512.10000.{'AB' * 64}.{'CD' * 64}"


def save_confluent(folder, secret, keys=None):
    """A dump of confluentdbutil, with what only those have."""
    hashes = {"hashvalue": "$6$aa$" + 86 * "b", "grubhashvalue": GRUB_HASH}
    save(folder, {
        "nodes": {"n1": {"groups": ["rack1", "everything"], "id.index": {"value": 4},
                         "_expressionkeys": ["location.u"], "location.u": {"value": "3"},
                         "info.note": {"expression": "N-{location.u}", "value": "N-3"},
                         "location.row": {"expression": "{nosuch}", "broken": "no such thing"},
                         "net.bootable": {"value": True}, "secret.ipmikg": secret,
                         "crypted.rootpassword": hashes, "crypted.grubpassword": hashes},
                  "n2": {"id.index": {"value": 5}, "crypted.rootpassword": {}}},
        "nodegroups": {"rack1": {"nodes": ["n1", "n2"], "location.rack": {"value": "7"},
                                 "secret.hardwaremanagementpassword": secret},
                       "everything": {"nodes": ["n1", "n2"]},
                       "dyn": {"noderange": {"value": "rack1"}, "nodes": []}},
        "users": {"admin": {"id": "1", "cryptpass": "AAAA!AAAA", "role": "Administrator"}},
        "usergroups": {}})
    save(folder, {"max_node_index": 6}, "globals.json")
    if keys:
        save(folder, keys, "keys.json")


LEFT_OUT = ("group rack1: it lists node n2, which does not list it in its groups\n"
            "a node is put into the groups that it lists itself\n")


@pytest.mark.parametrize("keys, password", [(CONFLUENT_KEY, None), (CONFLUENT_LOCKED_KEY, "hunter2")])
def test_a_dump_of_confluentdbutil_with_its_secrets(target, folder, keys, password):
    save_confluent(folder, CONFLUENT_SECRET, keys)
    if password:
        got = collective(target, "restore", folder, "-p", "-", stdin="wrong\n", rc=1)
        assert "wrong password, or keys.json is damaged" in got.err
        assert target.run("nodelist") == ""
        got = collective(target, "restore", folder, "-p", "-", stdin=password + "\n")
    else:
        got = collective(target, "restore", folder)
    assert (got.out, got.err) == ("restored 2 nodes and 3 groups; restored 1 user and 0 user groups\n", LEFT_OUT)
    for name in ("secret.ipmikg", "secret.hardwaremanagementpassword"):
        assert collective(target, "secret", "get", "n1", name).out == "grün{n1}\n"
    assert target.run("nodeattrib n1 info.note location.rack location.u net.bootable id.index") == \
        "n1: id.index: 4\nn1: info.note: N-3\nn1: location.rack: 7\nn1: location.u: 3\n" \
        "n1: net.bootable: True\n"
    assert target.run("nodeattrib n2 groups") == "n2: groups: everything\n"
    again = folder + "-again"
    collective(target, "dump", again, "--skipkeys")
    node = load(again)["nodes"]["n1"]
    assert node["location.row"] == {"expression": "{nosuch}"}
    # each is used by a program that reads one form only
    assert node["crypted.grubpassword"] == {"hashvalue": GRUB_HASH}
    assert node["crypted.rootpassword"]["hashvalue"].startswith("$6$")
    # nothing of it is readable in etcd
    assert not [key for key in target.world.etcd.list(target.world.key("")) if "grün" in key.value]


def test_a_dump_of_confluentdbutil_whose_secrets_do_not_open(target, folder):
    other = {"cryptkey": "*unencrypted:" + 43 * "A" + "="}
    for secret, keys, why in (
            ("*REDACTED*", None, "the secret was redacted"),
            (CONFLUENT_SECRET, None, "to decrypt one of confluentdbutil's, put its keys.json beside"),
            (CONFLUENT_SECRET, other, "can't be decrypted with the keys of keys.json"),
            (CONFLUENT_SECRET, {"cryptkey": "*unencrypted:AAAA"}, "not in confluentdbutil's format"),
            (CONFLUENT_SECRET, {"other": 1}, "keys.json has no cryptkey")):
        shutil.rmtree(folder, ignore_errors=True)
        save_confluent(folder, secret, keys)
        got = collective(target, "restore", folder, rc=1)
        assert why in got.err and "--without-secrets" in got.err, got
        assert target.run("nodelist") == ""
    got = collective(target, "restore", folder, "--without-secrets")
    assert got.out == "restored 2 nodes and 3 groups; restored 1 user and 0 user groups\n"
    assert got.err == LEFT_OUT + "2 secrets and hashes were left out\n"


def test_a_dump_in_yaml_is_called_that(target, folder):
    os.makedirs(folder)
    with open(os.path.join(folder, "main.yaml"), "w", encoding="utf-8") as f:
        f.write("nodes: {}\n")
    got = collective(target, "restore", folder, rc=1)
    assert got.err == f"{folder} holds a backup in YAML: repeat the dump of confluentdbutil " \
        "without -y\n"
