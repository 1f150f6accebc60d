"""A restart moves nothing, whatever was changed in collective.conf."""

import os
import shutil

import pytest

from harness.base.wait import wait_until


def granted(world, key):
    lease = world.etcd.get(world.key(key)).lease
    return int(world.etcd.call("/v3/lease/timetolive", {"ID": str(lease)}).get("grantedTTL", 0))


def restart(world, members, member, section, option, value):
    """The member stays registered: its key is the one that was created before."""
    key = world.key(f"active/{member.title}")
    before = world.etcd.get(key)
    member.term()
    member.config.setdefault(section, {})[option] = value
    member.start()
    wait_until(lambda: world.etcd.get(key).mod_revision != before.mod_revision, f"{member.title} to register")
    wait_until(lambda: granted(world, f"active/{member.title}") == member.ttl, "the configured TTL")
    world.settled(members)
    assert world.etcd.get(key).create_revision == before.create_revision, f"offline after a change of {option}"


def test_a_new_ttl_or_state_folder_keeps_the_member_active(world):
    members = world.collective(2)
    for ttl, leads in ((60, True), (20, True), (40, False), (25, False)):
        leader = world.settled(members)
        restart(world, members, next(m for m in members if (m is leader) == leads), "member", "ttl", ttl)
    member = members[0]
    copy = shutil.copytree(member.state_dir, os.path.join(member.home, "copy"))
    for folder in (copy, os.path.join(member.home, "empty")):
        restart(world, members, member, "paths", "state_dir", folder)
    # the copy then has a lease that has ended
    restart(world, members, member, "member", "ttl", 50)
    os.utime(os.path.join(copy, "lease"), (0, 0))
    restart(world, members, member, "paths", "state_dir", copy)


@pytest.mark.takes(20)
@pytest.mark.parametrize("option, setting", [("client_port", "advertise-client-urls"),
                                             ("peer_port", "initial-advertise-peer-urls")])
def test_a_new_port_of_the_only_voter_keeps_the_members_active(new_site, option, setting):
    site = new_site(confluent=None)
    members = site.grown(2, ttl=8)
    voter, first = members[0], members[0].etcd.process
    voter.config["etcd"][option] = 14002
    voter.restart()
    wait_until(lambda: not first.running and voter.etcd.running, "etcd to be restarted")
    assert voter.etcd.config[setting].endswith(":14002")
    for member in members:
        wait_until(lambda m=member: m.on_nodes("nodegroupdefine", m.title).rc == 0, f"{member.title} to write")
    site.settled(members)
    assert not [m.title for m in members if "lease: suspended -> lost" in m.text or "lease: held -> lost" in m.text]
    assert "offline" not in voter.collective("history").out
