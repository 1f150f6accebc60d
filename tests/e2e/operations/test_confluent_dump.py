"""Databases of confluent, as `confluentdbutil dump` writes them, are restored."""

import copy
import json
import os
import re
import shutil
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.paths import E2E
from harness.base.wait import wait_until
from harness.confluent.real import PLACES, is_older_than
from harness.etcd.hosting import External
from harness.member.agent import AGENT
from harness.member.backup import collective, load, save


@pytest.fixture(scope="module")
def member(shared_site):
    return shared_site(etcd=External(), confluent=None).collective(1)[0]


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
        "nodegroups": {"rack1": {"nodes": ["n1"], "location.rack": {"value": "7"},
                                 "secret.hardwaremanagementpassword": secret},
                       "everything": {"nodes": ["n1", "n2"]},
                       "dyn": {"noderange": {"value": "rack1"}, "nodes": []}},
        "users": {"admin": {"id": "1", "cryptpass": "AAAA!AAAA", "role": "Administrator"}},
        "usergroups": {}})
    save(folder, {"max_node_index": 6}, "globals.json")
    if keys:
        save(folder, keys, "keys.json")


@pytest.mark.parametrize("keys, password", [(CONFLUENT_KEY, None), (CONFLUENT_LOCKED_KEY, "hunter2")])
@pytest.mark.smoke
def test_a_dump_of_confluentdbutil_with_its_secrets(target, folder, keys, password):
    save_confluent(folder, CONFLUENT_SECRET, keys)
    if password:
        got = collective(target, "restore", folder, "-p", "-", stdin="wrong\n", rc=1)
        assert "wrong password, or keys.json is damaged" in got.err
        assert target.run("nodelist") == ""
        got = collective(target, "restore", folder, "-p", "-", stdin=password + "\n")
    else:
        got = collective(target, "restore", folder)
    assert (got.out, got.err) == ("restored 2 nodes and 3 groups; restored 1 user and 0 user groups\n", "")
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
            (CONFLUENT_SECRET, None, "to decrypt a secret from confluentdbutil, put its keys.json beside"),
            (CONFLUENT_SECRET, other, "can't be decrypted with the keys in keys.json"),
            (CONFLUENT_SECRET, {"cryptkey": "*unencrypted:AAAA"}, "not in confluentdbutil's format"),
            (CONFLUENT_SECRET, {"other": 1}, "keys.json has no cryptkey")):
        shutil.rmtree(folder, ignore_errors=True)
        save_confluent(folder, secret, keys)
        got = collective(target, "restore", folder, rc=1)
        assert why in got.err and "--without-secrets" in got.err, got
        assert target.run("nodelist") == ""
    got = collective(target, "restore", folder, "--without-secrets")
    assert got.out == "restored 2 nodes and 3 groups; restored 1 user and 0 user groups\n"
    assert got.err == "2 secrets and hashes were left out\n"


RECORDED = os.path.join(E2E, "recorded", "dumps")


def recorded(*names):
    with open(os.path.join(RECORDED, *names), encoding="utf-8", newline="") as f:
        return f.read()


def notes_of(answer):
    return [line for line in answer.err.splitlines() if not line.startswith(("To undo ", "Changed: "))]


def blame(member):
    return member.run("nodeattrib everything --blame")


def accounts(member, folder):
    collective(member, "dump", folder, "--unprotected", "--force")
    return {kind: load(folder)[kind] for kind in ("users", "usergroups")}


@pytest.mark.parametrize("dump", ["3.15.6-json", "4.0.0-yaml"])
def test_all_that_a_real_confluent_has_stored_is_taken(target, folder, dump):
    got = collective(target, "restore", os.path.join(RECORDED, dump), "--replace", "-p", "-", stdin="hunter2\n")
    assert notes_of(got) == recorded("notes.txt").splitlines()
    after = blame(target)
    # the new number depends on the tests before this one
    ours = set(re.sub(r"(?m)^(sw_1: id.index:) (?!1$)\d+$", r"\1 NEW", after).splitlines())
    theirs = set(recorded("blame.txt").splitlines())
    changes = sorted(("+ " if line in ours else "- ") + line for line in ours ^ theirs)
    assert changes == sorted(recorded("changes.txt").splitlines())
    for node, name, clear in (("n1", "secret.ipmikg", "grün{n1}"), ("n2", "bmcpass", "of the group"),
                              ("n3", "custom.nodesecret.token", "in clear before 4.0"),
                              ("sw_1", "secret.former", "former")):
        assert collective(target, "secret", "get", node, name).out == clear + "\n"
    stored = accounts(target, folder)
    assert {name: record["role"] for part in stored.values() for name, record in part.items()} == {
        "alice": "RackAdmin", "jürgen": "Stub", "CORP\\hpc-admins": "Operator", "CORP/hpc users": "Monitor"}
    assert stored["users"]["jürgen"]["authenticators"]["credentials"]["signature_count"] == 3
    assert load(folder)["nodegroups"]["rack1"]["crypted.rootpassword"]["hashvalue"].startswith("$1$saltsalt$")

    # a dump of the collective keeps all of it
    target.wipe()
    collective(target, "restore", folder, "--replace")
    assert blame(target) == after
    assert accounts(target, folder) == stored

    # the lock of a group also holds for a node that joins it later
    target.run("nodedefine later groups=rack1")
    assert "locked deployment" in target.on_nodes("nodeattrib", "later", "deployment.pendingprofile=p").err
    target.run("nodegroupattrib rack1 deployment.lock=unlocked")
    target.run("nodeattrib later deployment.pendingprofile=p")
    assert target.run("nodeattrib n3 deployment.lock") == "n3: deployment.lock: autolock\n"


# Values that only `confluentdbutil restore` and `merge` store.
UNCHECKED = {
    "nodegroups": {"everything": {}, "xcat": {
        "console.method": {"value": "kvm"}, "deployment.lock": {"value": "locked"},
        "crypted.rootpassword": {"hashvalue": "$1$saltsalt$qjXMvbEw8oaL.CzflDtaK/"},
        "hardwaremanagement.manager": {"expression": "{node}-imm"}}},
    "nodes": {name: {"groups": ["xcat", "everything"], "type": {"value": "generic"}, "location.u": {"value": "top"}}
              for name in ("m1", "m2", "m3", "m4", "z1")}}


@pytest.mark.real_confluent
@pytest.mark.takes(20)
@pytest.mark.parametrize("subcommand", [None, "restore", "merge"])
def test_what_the_installed_confluent_has_stored_is_taken(target, confluent, folder, subcommand):
    """subcommand: of confluentdbutil, which loads a further dump."""
    def offline(line):
        return confluent.system.ask("unshare", "--mount", "sh", "-euc", PLACES + line, "sh", confluent.home)

    def succeed(line):
        done = offline(line)
        assert done.rc == 0, done

    def lines(text):
        """Early versions lack id.index, and show the token in clear. The recorded dumps cover both."""
        # The nodeattrib of version 4 takes a NaN for a pending change, because it differs from itself.
        text = text.replace(": nan (Pending)", ": nan")
        return {line for line in text.replace("\0", "").splitlines()
                if not re.search(r": (id\.index|custom\.nodesecret\.token): ", line)}

    if subcommand and subcommand not in offline("confluentdbutil --help").out:
        pytest.skip(f"this confluentdbutil can't {subcommand}")
    succeed(f"python3 {RECORDED}/fill.py; confluentdbutil -u dump {folder}")
    if subcommand:
        given = copy.deepcopy(UNCHECKED)
        # earlier versions have no locks
        if "deployment.lock" not in load(folder)["nodegroups"]["rack1"]:
            del given["nodegroups"]["xcat"]["deployment.lock"]
        save(folder, given)
        if subcommand == "restore":
            # As in the guide: with some modules for dbm, the former nodes would stay, outside the group everything.
            succeed("rm -f /etc/confluent/cfg/node*")
        succeed(f"confluentdbutil {subcommand} {folder}; confluentdbutil -u dump {folder}")
    confluent.start()
    # confluent's nodeattrib fails on z1
    before = confluent.wait().tool("nodeattrib", "everything,-z1", "--blame").out
    collective(target, "restore", folder, "--replace")
    after = target.run("nodeattrib everything,-z1 --blame")
    theirs, ours = lines(before), lines(after)
    differences = {("+ " if line in ours else "- ") + line for line in ours ^ theirs}
    unexpected = sorted(differences - set(recorded("changes.txt").splitlines()))
    assert len(ours & theirs) >= 20 and not unexpected, "\n".join(unexpected)
    assert not subcommand or "m1: type: generic" in ours


def test_a_dry_run_without_a_collective_has_the_notes_of_the_agent():
    dump = os.path.join(RECORDED, "3.15.6-json")
    requests = [{"step": "begin", "confluent": True, "without_secrets": True, "keys": load(dump, "keys.json")},
                {"step": "add", "kind": "node", "objects": [{"name": "n3", "entry": load(dump)["nodes"]["n3"]}]}]
    done = subprocess.run([AGENT, "--try-restore"], input=json.dumps(requests), capture_output=True, text=True,
                          timeout=EVENTUALLY, check=True)
    notes = json.loads(done.stdout)["notes"]
    assert notes[-1].startswith("node n3: there is no group dyn in the backup")
    assert any(note.startswith("node n3: secret.hardwaremanagementpassword is stored, but") for note in notes)


@pytest.mark.confluent
def test_a_following_confluent_takes_what_was_imported(new_site, each_etcd, folder):
    shutil.copytree(os.path.join(RECORDED, "3.15.6-json"), folder)
    main = load(folder)
    # this confluent has no authorization.yaml with the role of the recording
    main["users"]["alice"]["role"] = None
    save(folder, main)
    server = new_site(etcd=each_etcd).start(1).servers[0]
    collective(server.agent, "restore", folder, "--replace")

    def has_all():
        state = server.state()
        roles = {name: one["role"] for kind in ("users", "usergroups") for name, one in state[kind].items()}
        assert roles == {"alice": "Stub", "jürgen": "Stub", "CORP\\hpc-admins": "Operator", "CORP/hpc users": "Monitor"}
        assert set(state["nodes"]) >= {"n1", "n2", "n3", "sw_1", "sw_1-2", "_spare", "z1"}
        return True

    wait_until(has_all, "confluent to have the nodes and accounts")
    server.has("n1", "deployment.lock", None if is_older_than(3, 14) else "locked")
    server.has("n1", "type", "generic")
    server.has("n2", "net.ib0_1.ipv4_address", "10.1.0.2")


def test_what_no_value_can_hold_gets_a_note(target, folder):
    save_confluent(folder, CONFLUENT_SECRET, CONFLUENT_KEY)
    save(folder, {"confluent_uuid": "mine", "discovery.autosense": False}, "globals.json")
    os.makedirs(os.path.join(folder, "tenants", "t1"))
    save(folder, {
        "nodegroups": {"everything": {"dns.domain": {"value": "d"}, "noderange": {"value": "n1"}}},
        "nodes": {"n1": {"groups": [], "info.note": {"value": "x" * (2 << 20)}, "custom.half": {"value": "a\udc80😀"},
                         "net.bootable": {"expression": "{n1}", "value": "1"}, "id.index": {"value": None}}},
        "users": {"old": {"role": None, "cryptpass": "AAAA!AAAA", "photo": "x" * 5000}, "a\nb": {}}})
    got = collective(target, "restore", folder, "--replace")
    assert [line.split(" (")[0] for line in notes_of(got)] == [
        "group everything: noderange is not a valid group attribute, and is stored as custom.noderange",
        "node n1: info.note is left out: it is longer than 256 KiB",
        "node n1: custom.half is stored without its control characters",
        "node n1: net.bootable can't be an expression here, and is stored as its result",
        "node n1: was not in the group everything, but now inherits from it",
        "the tenants are left out: the collective does not support tenants",
        "discovery.autosense is left out: it is a per-server setting; to turn it off, run "
        "'confetty set /discovery/autosense enabled=false' on each server",
        'confluent_uuid is left out: "mine" is not a UUID such as 0c011ec7-5b1e-4a6f-9d3c-7e2f8a40b6d1',
        "user a?b: it is left out", "user old: it has no role, and so no permissions: assign a role",
        "user old: photo is left out"]
    assert target.run("nodeattrib n1 custom.half net.bootable") == "n1: custom.half: a😀\nn1: net.bootable: True\n"
    user = accounts(target, folder + "-again")["users"]["old"]
    assert (user["role"], user["cryptpass"]) == (None, "AAAA!AAAA")


def test_yaml_strings_that_resemble_numbers_are_kept(target, folder):
    os.makedirs(folder)
    words = ("1e5", "1e+5", "1.5e3", "1.50E10")
    values = ", ".join(f"custom.v{number}: {{value: {word}}}" for number, word in enumerate(words))
    with open(os.path.join(folder, "main.yaml"), "w", encoding="utf-8") as f:
        f.write(f"nodegroups: {{}}\nnodes: {{n1: {{{values}}}}}\n")
    collective(target, "restore", folder, "--replace")
    assert tuple(line.split()[-1] for line in target.run("nodeattrib n1 custom.v*").splitlines()) == words


def test_yaml_that_cannot_be_read_is_refused(target, folder):
    os.makedirs(folder)
    with open(os.path.join(folder, "main.yaml"), "w", encoding="utf-8") as f:
        f.write("nodes: [\n")
    got = collective(target, "restore", folder, rc=1)
    assert got.err.startswith(f"{folder}/main.yaml: ") and "invalid YAML on line 2" in got.err
