"""Confluent's users, its user groups and the UUID of the site: on the socket, in etcd, and in backups."""

import base64
import hashlib
import json
import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.base.wait import wait_until
from harness.member.backup import collective, load, save
from harness.member.users import ask, catch_up, in_clear, names, stored
from harness.member.users import make_members  # noqa: F401 (a fixture)

UUID = "0c011ec7-5b1e-4a6f-9d3c-7e2f8a40b6d1"
OTHER_UUID = "11111111-5b1e-4a6f-9d3c-7e2f8a40b6d1"
KEYS = {"challenges": None, "credentials": {"id": "AAAA", "signature_count": 3}}
SHA256_CRYPT = "$5$saltsalt$" + 43 * "a"


def refusal(member, operation, path, **parameters):
    frame = member.request(operation, path, parameters or None)[0]
    return frame["errorcode"], frame["error"]


def has_password(user, password):
    salt, digest = (base64.b64decode(part) for part in user["cryptpass"].split("!"))
    return len(salt) == 8 and hashlib.pbkdf2_hmac("sha256", password.encode(), salt, 10000) == digest


def change_key(members):
    """Returns when no member has the former key."""
    key = members[0].ask("rekey")["key"]

    def over():
        answers = [member.ask("rekey", query=True) for member in members]
        return all((answer["key"], answer["stage"]) == (key, "idle") for answer in answers)
    wait_until(over, "the change of the key to end")
    return key


@pytest.mark.smoke
def test_a_user_made_on_one_member_is_on_another(members):
    mgt1, mgt2 = members
    assert ask(mgt1, "create", "/users/", name="alice", role="admin") == [{"item": {"href": "alice"}}]
    ask(mgt1, "create", "/usergroups/", name="domain users", role="mon")
    catch_up(members)
    assert ask(mgt2, "retrieve", "/users/alice") == [
        {"password": {"isset": False}}, {"role": {"value": "Administrator"}}]
    assert ask(mgt2, "update", "/users/alice", password="gr\xfcn{n1}", role="op", authenticators=KEYS) == [
        {"password": {"isset": True}}, {"role": {"value": "Operator"}}]
    assert ask(mgt2, "retrieve", "/usergroups/domain users") == [{"role": {"value": "Monitor"}}]
    catch_up(members)
    alice = stored(mgt1)["users"]["alice"]
    assert has_password(alice, "gr\xfcn{n1}") and alice["authenticators"] == KEYS
    assert mgt1.world.etcd.get(mgt1.world.key("users/alice")).value.startswith("sealed:1:")
    assert ask(mgt1, "delete", "/users/alice") == [{"deleted": "alice"}]
    ask(mgt1, "create", "/users/", name="alice", role="admin")
    again = stored(mgt1)["users"]["alice"]
    assert again["id"] != alice["id"] and sorted(again) == ["id", "role"]


def test_wrong_requests_change_nothing(members):
    mgt1 = members[0]
    ask(mgt1, "create", "/users/", name="alice", role="Monitor")
    before = stored(mgt1)
    for operation, path, parameters, code, why in (
            ("create", "/users/", {"name": "alice", "role": "admin"}, 400, "user alice already exists"),
            ("create", "/users/", {"name": "bob"}, 400, "Missing user name or role"),
            ("create", "/users/", {"name": "a/b", "role": "admin"}, 400, "is not a valid user name"),
            ("update", "/users/alice", {"role": "boss", "password": "x"}, 400, 'Unrecognized role "boss"'),
            ("update", "/users/alice", {"password": 5}, 400, "password must be a string"),
            ("update", "/users/alice", {"passwd": "x"}, 400, "passwd attribute is invalid: a user has role, password"),
            ("create", "/users/", {"name": "bob", "role": "admin", "Password": "x"}, 400, "Password attribute is"),
            ("create", "/usergroups/", {"name": "g", "role": "admin", "cryptpass": "x"}, 400, "has only a role"),
            ("update", "/users/alice", {}, 400, "no request data provided"),
            ("update", "/users/bob", {"role": "admin"}, 404, "Target not found - Invalid user bob"),
            ("delete", "/usergroups/alice", {}, 404, "Target not found - Invalid usergroup alice"),
            ("retrieve", "/uuid", {}, 404, "the site has no UUID yet"),
            ("update", "/uuid", {"resync": "1"}, 400, "confetty set /uuid uuid="),
            ("update", "/uuid", {"uuid": "none"}, 400, '"none" is not a UUID')):
        got = refusal(mgt1, operation, path, **parameters)
        assert got[0] == code and why in got[1], got
    assert stored(mgt1) == before


def import_user(member, folder, **attributes):
    save(folder, {"nodes": {}, "users": {"alice": {"role": "Monitor", **attributes}}})
    collective(member, "restore", str(folder), "--merge")


def test_changes_of_one_user_at_the_same_time_are_all_kept(members, tmp_path):
    import_user(members[0], tmp_path / "import", **{f"a{i}": "x" for i in range(12)})
    catch_up(members)
    assert len(stored(members[0])["users"]["alice"]) == 2 + 12
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda i: ask(members[i % 2], "update", "/users/alice", **{f"a{i}": None}), range(12)))
    catch_up(members)
    assert set(stored(members[0])["users"]["alice"]) == {"id", "role"}


def test_a_redacted_dump_has_only_harmless_values(members, tmp_path):
    mgt1, folder = members[0], str(tmp_path / "redacted")
    hidden = {"passwd": "hunter2", "secret.apikey": "key", "authenticators": KEYS}
    import_user(mgt1, tmp_path / "import", displayname="Alice", **hidden)
    ask(mgt1, "update", "/users/alice", role="Operator")
    mgt1.run("nodedefine n1 deployment.sealedapikey=sealed")
    before = in_clear(mgt1), stored(mgt1)["nodes"]
    assert hidden.items() <= before[0]["alice"].items()
    collective(mgt1, "dump", folder, "--redact")
    assert load(folder)["users"]["alice"] == before[0]["alice"] | dict.fromkeys(hidden, "*REDACTED*")
    assert load(folder)["nodes"]["n1"]["deployment.sealedapikey"] == "*REDACTED*"
    assert "was redacted" in collective(mgt1, "restore", folder, "--replace", rc=1).err
    collective(mgt1, "restore", folder, "--replace", "--without-secrets")
    assert (in_clear(mgt1), stored(mgt1)["nodes"]) == before


def test_a_record_that_no_member_has_written_counts_for_nothing(members):
    mgt1 = members[0]
    etcd, key = mgt1.world.etcd, mgt1.world.key
    ask(mgt1, "create", "/users/", name="alice", role="admin")
    etcd.put(key("users/copy"), etcd.get(key("users/alice")).value)
    etcd.put(key("users/plain"), '{"id":"1","role":"Administrator"}')
    catch_up(members)
    assert list(stored(mgt1)["users"]) == ["alice"]
    for name in ("copy", "plain"):
        assert f"user {name} can't be read" in refusal(mgt1, "update", "/users/" + name, role="admin")[1]
        ask(mgt1, "delete", "/users/" + name)
    assert names(mgt1) == ["alice"]


def test_users_and_the_uuid_are_in_backups(members, tmp_path):
    mgt1 = members[0]
    full, redacted, old = (str(tmp_path / name) for name in ("full", "redacted", "old"))
    collective(mgt1, "dump", old, "--skipkeys")
    ask(mgt1, "create", "/users/", name="alice", role="admin", password="one", displayname="Alice")
    ask(mgt1, "create", "/usergroups/", name="ops", role="op")
    assert ask(mgt1, "update", "/uuid", uuid=UUID) == [{"uuid": {"value": UUID}}]
    collective(mgt1, "dump", full, "--skipkeys")
    collective(mgt1, "dump", redacted, "--redact")
    assert load(full, "globals.json") == {"confluent_uuid": UUID}
    assert load(redacted)["users"]["alice"]["cryptpass"] == "*REDACTED*"

    ask(mgt1, "update", "/users/alice", password="two", role="mon")
    ask(mgt1, "create", "/users/", name="bob", role="admin")
    ask(mgt1, "update", "/uuid", uuid=OTHER_UUID)
    collective(mgt1, "restore", old, "--replace")
    assert names(mgt1) == ["alice", "bob"], "a backup without users deletes none"
    assert "user alice: the password was redacted" in collective(mgt1, "restore", redacted, "--merge", rc=1).err
    got = collective(mgt1, "restore", redacted, "--merge", "--without-secrets")
    assert f"the site keeps its UUID {OTHER_UUID}" in got.err
    alice = stored(mgt1)["users"]["alice"]
    assert alice["role"] == "Administrator" and has_password(alice, "two")

    got = collective(mgt1, "restore", full, "--replace")
    assert got.out.endswith("; restored 1 user and 0 user groups, deleted 1 other\n"), got
    assert stored(mgt1) == load(full)
    assert ask(mgt1, "retrieve", "/uuid") == [{"uuid": {"value": UUID}}]


def add(member, users, uuid):
    """The answer to an import as `collective hardware enable` makes it."""
    session = member.ask("restore", step="begin", mode="add", uuid=uuid)["session"]
    objects = [{"name": name, "entry": entry} for name, entry in users.items()]
    member.ask("restore", step="add", session=session, kind="user", objects=objects)
    return member.ask("restore", step="commit", session=session)


def test_an_import_adds_users_and_changes_none(members):
    mgt1 = members[0]
    first = {"alice": {"id": "100000", "role": "Monitor", "cryptpass": "AAAA!AAAA"}}
    assert add(mgt1, {**first, "a\nb": {}}, UUID)["problems"][0].startswith("user a?b: ")
    assert names(mgt1) == []
    assert add(mgt1, first, UUID)["users"] == 1
    assert add(mgt1, first, UUID)["differences"] == []
    got = add(mgt1, {"alice": {"role": "Administrator"}, "bob": {"id": "100000"}}, OTHER_UUID)
    assert (got["users"], got["existing"]["users"], got["other_uuid"]) == (1, 1, UUID)
    assert got["differences"] == ["user alice: its role, password or other attributes differ"]
    users = stored(mgt1)["users"]
    assert users["alice"] == first["alice"] and users["bob"]["id"] != "100000"


def test_an_import_takes_what_confluent_has_stored_unchecked(members, tmp_path):
    mgt1, folder = members[0], str(tmp_path / "dump")
    node = {"console.method": {"value": "megasol"}, "pubkeys.addpolicy": {"value": "automatic"},
            "hardwaremanagement.method": {"value": "ourpdu"}, "net.a.ipv4_method": {"value": "auto"},
            "crypted.selfapikey": {"hashvalue": SHA256_CRYPT}}
    group = {"type": {"value": "gpu"}, "console.logging": {"expression": "{custom.logging}"}}
    save(folder, {"nodes": {"n1": node}, "nodegroups": {"g": group}})
    notes = collective(mgt1, "restore", folder).err.splitlines()
    assert [note.split(" is stored, but ")[0] for note in notes] == [
        "type: gpu", "hardwaremanagement.method: ourpdu", "net.a.ipv4_method: auto"]
    content = stored(mgt1)
    assert node.items() <= content["nodes"]["n1"].items() and group.items() <= content["nodegroups"]["g"].items()


def test_a_node_and_a_group_of_one_name_are_imported_and_come_back(members, tmp_path):
    def undo():
        last = json.loads(collective(mgt1, "history", "--changes", "--json").out)["history"][-1]
        collective(mgt1, "undo", last["revision"], "--yes")

    mgt1, folder = members[0], str(tmp_path / "dump")
    save(folder, {"nodes": {"login": {}}, "nodegroups": {"login": {}}})
    collective(mgt1, "restore", folder)
    mgt1.run("nodedefine login location.u=1")
    before = stored(mgt1)
    assert "login" in before["nodes"] and "login" in before["nodegroups"]
    for line in ("nodegrouprename login logins", "noderename login login1"):
        mgt1.run(line)
        undo()
        assert stored(mgt1) == before


def test_a_backup_for_confluent_has_its_master_key_and_its_form_of_secrets(members, tmp_path):
    mgt1, folder = members[0], str(tmp_path / "dump")
    mgt1.run("nodedefine n1 secret.ipmikg=hunter2 crypted.grubpassword=pw crypted.rootpassword=")
    key = base64.b64encode(bytes(range(32))).decode()
    with open(mgt1.path("confluent-master.key"), "w", encoding="ascii") as file:
        file.write(key + "\n")
    try:
        collective(mgt1, "dump", folder, "--for-confluent")
    finally:
        os.unlink(mgt1.path("confluent-master.key"))
    assert sorted(os.listdir(folder)) == ["globals.json", "keys.json", "main.json"]
    assert load(folder, "keys.json") == {"cryptkey": "*unencrypted:" + key}
    node = load(folder)["nodes"]["n1"]
    assert node["secret.ipmikg"]["cryptvalue"].endswith("!Ag==") and node["crypted.rootpassword"] == {}
    assert node["crypted.grubpassword"]["grubhashvalue"].startswith("grub.pbkdf2.")
    mgt1.wipe()
    collective(mgt1, "restore", folder)
    assert collective(mgt1, "secret", "get", "n1", "secret.ipmikg").out == "hunter2\n"


def test_users_survive_a_change_of_the_key_and_are_read_without_etcd(world):
    members = world.collective(2)
    # more than one transaction seals anew
    add(members[0], {f"user{i}": {"role": "Operator"} for i in range(100)}, UUID)
    ask(members[0], "create", "/usergroups/", name="ops", role="op")
    before = stored(members[0])
    key = change_key(members)
    records = world.etcd.list(world.key("user"))
    assert len(records) == 101 and all(record.value.startswith(f"sealed:1:{key}:") for record in records)
    catch_up(members)
    mgt2 = members[1]
    mgt2.term()
    mgt2.network("refuse")
    mgt2.start()
    assert stored(mgt2, "--without-quorum") == before
    assert mgt2.read("/uuid") == ({"uuid": {"value": UUID}}, True)
    assert refusal(mgt2, "delete", "/users/user1")[0] == 500


@pytest.mark.confluent
@pytest.mark.takes(5)
def test_confluent_has_the_users_of_the_agents_after_a_change_of_the_key_and_a_restore(new_site, each_etcd, tmp_path):
    site, folder = new_site(etcd=each_etcd).start(2), str(tmp_path / "dump")
    mgt1 = site.agents[0]

    def expect(role, password, former):
        site.serving()
        for server in site.servers:
            server.log_in("alice", password).close()
            assert not server.log_in("alice", former)
            assert {"role": {"value": role}} in server.ask("retrieve", "/users/alice")
            assert {"role": {"value": "Monitor"}} in server.ask("retrieve", "/usergroups/domain users")
            assert server.ask("retrieve", "/uuid") == ask(mgt1, "retrieve", "/uuid")

    ask(mgt1, "create", "/usergroups/", name="domain users", role="mon")
    ask(mgt1, "create", "/users/", name="alice", role="admin", password="one{n1}")
    expect("Administrator", "one{n1}", "two")
    change_key(site.agents)
    collective(mgt1, "dump", folder, "--skipkeys")
    ask(mgt1, "update", "/users/alice", password="two", role="op")
    expect("Operator", "two", "one{n1}")
    collective(mgt1, "restore", folder, "--replace")
    assert {"role": {"value": "Administrator"}} in site.servers[0].ask("retrieve", "/users/alice")
    expect("Administrator", "one{n1}", "two")
    for server in site.servers:
        # Confluent 3 hashes it in Latin-1.
        ask(server.agent, "update", "/users/alice", password="gr\xfcn\xa7")
        site.serving()
        server.log_in("alice", "gr\xfcn\xa7").close()


def test_a_server_that_is_alone_has_users_and_does_not_lose_them_by_a_join(new_site):
    site = new_site(confluent=None)
    mgt1, token = site.found()
    mgt2 = site.agent("mgt2", name="mgt2")
    ask(mgt2, "create", "/users/", name="alice", role="admin", password="one")
    answer = mgt2.join(mgt1, token)
    assert answer.rc == 1 and "users or user groups of its own" in answer.err, answer
    assert has_password(stored(mgt2)["users"]["alice"], "one")


@pytest.mark.slow
@pytest.mark.usefixtures("short_leases")
def test_users_survive_a_rescue(new_site):
    mgt1, mgt2 = members = new_site(confluent=None).grown(2)
    ask(mgt1, "create", "/users/", name="alice", role="admin", password="one")
    catch_up(members)
    mgt1.power_off()
    mgt2.loses_quorum()
    collective(mgt2, "rescue", "-y", "--lost", "mgt1")
    assert has_password(stored(mgt2)["users"]["alice"], "one")
