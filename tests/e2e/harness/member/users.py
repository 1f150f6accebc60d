"""Confluent's users, through the socket and in backups."""

import base64
import tempfile

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from .backup import collective, load


def ask(member, operation, path, **parameters):
    frames = member.request(operation, path, parameters or None)
    assert not any("errorcode" in frame for frame in frames), frames
    return frames


def names(member, path="/users/"):
    return [frame["item"]["href"] for frame in ask(member, "retrieve", path)]


def stored(member, *options):
    """main.json of a backup: the socket shows no hashes."""
    with tempfile.TemporaryDirectory() as folder:
        collective(member, "dump", folder, "--skipkeys", *options)
        return load(folder)


def in_clear(member):
    """The users with the text of their secrets, from the one kind of backup whose keys a test can use."""
    with tempfile.TemporaryDirectory() as folder:
        collective(member, "dump", folder, "--for-confluent")
        key = base64.b64decode(load(folder, "keys.json")["cryptkey"].split(":")[1])
        users = load(folder)["users"]
    for user in users.values():
        for name, value in user.items():
            if isinstance(value, dict) and "cryptvalue" in value:
                nonce, text, tag, _ = map(base64.b64decode, value["cryptvalue"].split("!"))
                user[name] = AESGCM(key).decrypt(nonce, text + tag, None).decode()
    return users


def with_secrets(member, dump):
    """This main.json of the member, with the users' API keys in clear, as release 0.9.0 wrote them."""
    for name, user in dump["users"].items():
        if "secret.apikey" in user:
            assert list(user["secret.apikey"]) == ["cryptvalue"]
            user["secret.apikey"] = api_keys(member)[name]
    return dump


def api_keys(member):
    return {name: user.get("secret.apikey") for name, user in in_clear(member).items()}


def catch_up(members):
    revision = members[0].world.etcd.revision()
    for member in members:
        member.knows(revision)


@pytest.fixture(name="members")
def make_members(pair):
    """The shared pair without nodes, users and UUID."""
    catch_up(pair)
    pair[0].wipe()
    for path in ("/users/", "/usergroups/"):
        for name in names(pair[0], path):
            ask(pair[0], "delete", path + name)
    pair[0].world.etcd.delete(pair[0].world.key("uuid"))
    pair[0].world.etcd.delete_prefix(pair[0].world.key("revoked/"))
    catch_up(pair)
    return pair
