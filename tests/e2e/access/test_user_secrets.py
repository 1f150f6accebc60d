"""The secrets of a user, such as the API key: nothing shows them, backups keep them, and none revives a revoked one."""

import json
import pathlib

from harness.base.wait import wait_until
from harness.member.backup import collective, load, save
from harness.member.users import api_keys, ask, catch_up, in_clear
from harness.member.users import make_members  # noqa: F401 (a fixture)
from harness.member.wire import Session

KEY, LATER, PIN = "text-of-the-key", "text-of-a-later-secret", "text-of-a-pin"


def set_key(member, user, key):
    ask(member, "update", f"/users/{user}", **{"secret.apikey": key})


def create(member, *users):
    for user in users:
        ask(member, "create", "/users/", name=user, role="admin", **{"secret.apikey": f"{user}-1"})


def delete(member, *users):
    for user in users:
        ask(member, "delete", f"/users/{user}")


def restore(member, folder, *options):
    return json.loads(collective(member, "restore", str(folder), "--json", *options).out)


def test_secrets_of_any_name_are_hidden_and_survive_each_backup(members, tmp_path):
    mgt1, mgt2 = members
    ask(mgt1, "create", "/users/", name="alice", role="admin")
    later = {"secret.apikey": KEY, "secret.later": LATER, "webauthid": "AAAA", "later": {"a": ["b"]}}
    with Session(mgt1.socket, 10) as session:
        session.send({"operation": "update", "path": "/users/alice", "for": "confluent",
                      "parameters": later | {"crypted.pin": PIN}})
        assert "error" not in session.receive()
    wait_until(lambda: "later" in in_clear(mgt2)["alice"], "mgt2 to have the change")
    before = in_clear(mgt2)
    assert later.items() <= before["alice"].items() and before["alice"]["crypted.pin"]["hashvalue"].startswith("$6$")

    (tmp_path / "password").write_text("password\n")
    password = "--password-file", str(tmp_path / "password")
    shown = [collective(mgt1, "history", "--changes", "--json").out, repr(ask(mgt1, "retrieve", "/users/alice"))]
    for name, options in {"p": password, "s": ["--skipkeys"], "c": ["--for-confluent"]}.items():
        collective(mgt1, "dump", str(tmp_path / name), *options)
        delete(mgt1, "alice")
        done = collective(mgt1, "restore", str(tmp_path / name), "--merge", *(password if name == "p" else ()))
        assert in_clear(mgt1) == before, name
        shown += [(tmp_path / name / "main.json").read_text(), done.out, done.err]
    ask(mgt1, "update", "/users/alice", role="Monitor")
    shown.append(pathlib.Path(restore(mgt1, tmp_path / "s", "--merge")["copy"], "main.json").read_text())
    shown += [mgt1.text, mgt2.text, mgt1.world.etcd.get(mgt1.world.key("users/alice")).value]
    assert not [text for text in shown if "text-of-" in text]


def test_a_secret_that_cannot_be_decrypted_is_not_lost_in_silence(members, tmp_path):
    mgt1, folder = members[0], str(tmp_path / "dump")
    create(mgt1, "alice")
    collective(mgt1, "dump", folder, "--skipkeys")
    save(folder, {"nodes": {}, "users": {"bob": load(folder)["users"]["alice"]}})
    assert "user bob: secret.apikey (--without-secrets" in collective(mgt1, "restore", folder, "--merge", rc=1).err
    assert restore(mgt1, folder, "--merge", "--without-secrets")["left_out"] == 1
    assert api_keys(mgt1) == {"alice": "alice-1", "bob": None}


def test_a_restore_revives_no_key(members, tmp_path):
    mgt1 = members[0]
    users = "deleted", "emptied", "gone", "replaced", "revoked", "same"
    create(mgt1, *users)
    collective(mgt1, "dump", str(tmp_path / "sealed"), "--skipkeys")
    # Release 0.9.0 wrote the keys in clear.
    save(tmp_path / "clear", {"nodes": {}, "users": in_clear(mgt1)})
    for user, key in {"emptied": "", "gone": None, "replaced": "2", "revoked": None}.items():
        set_key(mgt1, user, key)
    for folder in ("sealed", "clear"):
        delete(mgt1, "deleted", "gone")
        ask(mgt1, "update", "/users/revoked", role="Monitor")
        kept = restore(mgt1, tmp_path / folder, "--replace", "--yes")["kept"]
        assert kept == [f"user {user}: secret.apikey" for user in users[1:5]]
        assert api_keys(mgt1) == dict(zip(users, ("deleted-1", None, None, "2", None, "same-1")))
        assert in_clear(mgt1)["revoked"]["role"] == "Administrator"


def test_an_undo_revives_no_key(members, tmp_path):
    mgt1 = members[0]
    create(mgt1, "alice", "bob")
    set_key(mgt1, "bob", "bob-2")
    save(tmp_path / "alice", {"nodes": {}, "users": {"alice": in_clear(mgt1)["alice"]}})
    save(tmp_path / "carol", {"nodes": {}, "users": {"carol": {"role": "Monitor"}}})
    undo = restore(mgt1, tmp_path / "carol", "--replace", "--yes")["undo"].split()[1:]
    restore(mgt1, tmp_path / "alice", "--merge")
    set_key(mgt1, "alice", None)
    delete(mgt1, "alice")
    catch_up(members)
    assert "user alice: keeps its present secrets" in mgt1.collective(*undo, "--yes").err
    assert api_keys(mgt1) == {"alice": None, "bob": "bob-2"}
