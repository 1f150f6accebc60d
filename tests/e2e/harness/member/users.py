"""Confluent's users, through the socket and in backups."""

import tempfile

import pytest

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
    catch_up(pair)
    return pair
