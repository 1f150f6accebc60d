"""Other members' agents, reached from this one: `collective on`, and the sockets behind it."""

import json
import os
import time

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.member.reader import as_reader
from harness.member.wire import Closed, Session
from harness.standins.follower_discovery import devices, items, mac

pytestmark = pytest.mark.confluent


def make(make_site):
    """Three members; mgt2 manages n2. The group nogroup may read."""
    site = make_site(api={"read_group": "nogroup"}).start()
    members = site.agents
    for folder in (site.folder, *(member.home for member in members)):
        os.chmod(folder, 0o711)
    for member in members:
        for other in members:
            wait_until(lambda m=member, o=other: os.path.exists(way(m, o.title)),
                       f"{member.title} to have a socket for {other.title}")
    return members


@pytest.fixture(name="servers", scope="module")
def make_servers(shared_site):
    return make(shared_site)


def way(member, other):
    """The socket on this member that leads to the other one."""
    return os.path.join(member.home, "members", f"{other}.sock")


def on(member, other, *command):
    return member.collective("on", other, *command)


def test_what_differs_by_member_comes_from_the_one_that_is_asked(servers):
    for number, there in enumerate(servers[0].world.servers):
        there.control("see", devices([number]))
        for here in servers:
            with Session(way(here, there.title), EVENTUALLY) as session:
                assert session.ask("retrieve", "/discovery/by-mac/") == items([mac(number, "-")])


@pytest.mark.smoke
def test_a_command_gets_the_agent_of_the_member(servers):
    for there in servers:
        answer = on(servers[0], there.title, servers[0].command, "show", "--json")
        assert json.loads(answer.out)["name"] == there.title


def test_arguments_output_and_exit_status_are_those_of_the_command(servers):
    answer = on(servers[0], "mgt2", "sh", "-c", 'echo "$CONFLUENT_HOST $*"; exit 7', "sh", "-s", "--", "--help")
    assert (answer.rc, answer.out) == (7, f"{way(servers[0], 'mgt2')} -s -- --help\n")


def test_a_command_on_a_member_may_go_on_to_the_next(servers):
    command = servers[0].command
    answer = servers[0].collective("on", "mgt2", command, "on", "mgt3", command, "show", "--json")
    assert json.loads(answer.out)["name"] == "mgt3"


@pytest.mark.parametrize("words, rc, error", [
    (("mgt22", "true"), 1, "mgt22 is not a recognized collective member, did you mean 'mgt2'?\n"),
    (("elsewhere", "true"), 1, "elsewhere is not a recognized collective member (collective show lists them)\n"),
    (("mgt2", "no-such-command"), 127, "cannot run no-such-command: No such file or directory\n"),
    (("mgt2", "/"), 126, "cannot run /: Permission denied\n"),
    (("mgt2",), 2, "collective: missing argument (usage: collective on MEMBER COMMAND [ARGUMENT ...])\n")])
def test_what_cannot_be_run_is_explained(servers, words, rc, error):
    answer = servers[0].collective("on", *words)
    assert (answer.rc, answer.out, answer.err) == (rc, "", error)


def test_a_change_names_who_asked_for_it_and_where(servers):
    with Session(way(servers[0], "mgt2"), EVENTUALLY) as session:
        assert session.ask("update", "/nodes/n2/power/state", {"state": "off"}) == [{"state": {"value": "off"}}]
    servers[1].process.wait_for_line(
        f"update /nodes/n2/power/state (state=off), asked by root (uid 0 pid {os.getpid()} on mgt1)")


@pytest.mark.needs("root")
@pytest.mark.parametrize("other", ["mgt1", "mgt2"])
def test_a_reader_stays_a_reader(servers, other):
    def ask():
        with Session(way(servers[0], other), EVENTUALLY) as session:
            return [session.passed, session.ask("retrieve", "/nodes/n2/power/state"),
                    session.ask("update", "/nodes/n2/power/state", {"state": "off"}),
                    session.ask("create", "/nodes", {"name": "n9"})]
    passed, state, *refused = as_reader(ask)
    assert passed == 1 and list(state[0]) == ["state"]
    assert [frames[0]["error"] for frames in refused] == ["Forbidden", "Forbidden"]


@pytest.mark.usefixtures("short_leases")
def test_a_member_that_is_gone(new_site):
    mgt1, mgt2, mgt3 = make(new_site)
    for server in mgt1.world.servers[1:]:
        server.process("confluent").expect_exit()  # its guard ends it with the lease
    with Session(way(mgt1, "mgt3")) as session:
        session.send({"collective": {"operation": "watch"}})
        while session.receive().get("collective", {}).get("event") != "ready":
            pass
        mgt3.kill()
        frame = session.receive()
        while "collective" in frame:
            frame = session.receive()
        assert frame["errorcode"] == 503 and frame["error"].startswith("Collective member mgt3 is unreachable (")
        with pytest.raises(Closed):
            while True:
                session.receive()
    began = time.monotonic()
    answer = on(mgt1, "mgt3", mgt1.command, "show")
    assert answer.rc == 1 and answer.err.startswith("Collective member mgt3 is unreachable ("), answer
    mgt2.stop()
    with Session(way(mgt1, "mgt2"), EVENTUALLY) as session:
        (error,) = session.ask("retrieve", "/discovery/")
    assert error["errorcode"] == 503 and "mgt2 is unreachable" in error["error"]
    assert time.monotonic() - began < 30
    mgt2.cont()
    wait_until(lambda: mgt1.collective("delete", "mgt3").rc == 0, "mgt3 to be deleted")
    for member in (mgt1, mgt2):
        wait_until(lambda m=member: not os.path.exists(way(m, "mgt3")), "its socket to be gone")
    assert "mgt3 is not a recognized collective member" in on(mgt1, "mgt3", "true").err
