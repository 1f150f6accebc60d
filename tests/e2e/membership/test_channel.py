"""The connections between members: a request for a node goes to the member that manages it, whatever happens to
either, to etcd, or to their memberships."""

import pytest

from harness.base.wait import wait_until
from harness.confluent.hardware import with_programs
from harness.member.wire import Closed


@pytest.fixture(name="members")
def make_members(world):
    """mgt1 to mgt3, of which each manages the node with its number, n1 to n3."""
    members = with_programs(world, "--any", "--restarts")
    manage(members)
    yield members
    for program in world.hardware.values():
        program.process.kill()


def manage(members):
    with members[0].session() as session:
        for number, member in enumerate(members, 1):
            session.ask("create", "/nodes", {"name": f"n{number}", "groups": "",
                                             "collective.manager": member.title})
    revision = int(members[0].raw_show(True)["database"]["revision"])
    for member in members:
        member.knows(revision)


def power(member, node):
    """The state of the node as the member tells it, or the error."""
    (answer,) = member.request("retrieve", f"/nodes/{node}/power/state")
    return answer["error"] if "error" in answer else answer["state"]["value"]


def connections(member):
    return member.raw_show(True)["channel"]


@pytest.mark.smoke
def test_connections_are_shared_and_shown(members):
    for _ in range(3):
        assert power(members[0], "n2") == power(members[1], "n1") == power(members[0], "n3") == "on"
    shown = connections(members[0])
    assert (shown["made"], shown["accepted"], shown["error"]) == (2, 1, "")
    text = members[0].collective("show", "-v").out
    assert "Connections between members:\n    Made here: 2\n    Made by others: 1\n" in text


@pytest.mark.usefixtures("short_leases")
def test_requests_need_no_etcd(members, world):
    def answers(member, node):
        # the programs are started anew when their member loses its quorum
        wait_until(lambda: power(member, node) == "on", f"{member.title} to reach {node}")

    for member in members:
        member.network("refuse")
    for member in members:
        member.loses_quorum()
    answers(members[0], "n2")
    # one that starts now knows the others from its disk
    members[2].restart()
    answers(members[2], "n1")
    answers(members[0], "n3")
    for member in members:
        member.network("pass")
    world.settled(members)


def test_a_stopped_member_is_an_error_until_it_goes_on(members):
    assert power(members[0], "n2") == "on"
    members[1].stop()
    error = power(members[0], "n2")
    assert any(f"mgt2 is unreachable ({why}" in error for why in ("the peer stopped responding", "timed out")), error
    assert power(members[0], "n3") == "on"
    members[1].cont()
    # its program may be started anew first, because its lease has expired meanwhile
    wait_until(lambda: power(members[0], "n2") == "on", "mgt2 to answer again")
    # to those that it was connected to before it needs new connections, but not to be asked twice
    assert power(members[1], "n1") == "on"
    members[1].stop()
    # The channel has to notice it, before the lease ends.
    wait_until(lambda: connections(members[0])["accepted"] == 0, "mgt1 to notice that mgt2 hangs", deadline=15)
    members[1].cont()
    assert power(members[1], "n1") == "on"


@pytest.mark.usefixtures("short_leases")
def test_a_deleted_member_is_cut_off(members, world):
    """By another one, while the deleted member does not hear of it."""
    assert power(members[2], "n1") == "on"
    with members[2].session() as session:
        session.send({"operation": "start", "path": "/nodes/n1/console/session", "parameters": {}})
        assert session.receive() == {"started": 1}
        members[2].network("refuse")
        wait_until(lambda: "mgt3" in members[0].raw_show()["offline"], "mgt3 to be offline")
        assert members[0].collective("delete", "mgt3").rc == 0
        with pytest.raises(Closed):
            while True:
                session.receive()
    assert "mgt1 does not recognize this server as a member: it was deleted" in power(members[2], "n1")
    assert "its key does not belong to any member" in connections(members[0])["error"]
    members[0].process.wait_for_line("refused a connection from 127.0.0.1:")
    world.settled(members[:2])
