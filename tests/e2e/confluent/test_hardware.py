"""Requests for the hardware of nodes: any member takes them, and the confluent of each node's manager answers."""

import hashlib
import json
import os
import random
import time

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.confluent.hardware import WITH_CONSOLE, open_console, read_console, simulate, start_simulating, states
from harness.member.wire import TEXT, Closed, crowd
from harness.standins.conversations import COMMANDS
from harness.standins.follower_hardware import LOG_SIZE

pytestmark = pytest.mark.confluent


@pytest.fixture(name="site", scope="module")
def make_site(shared_site):
    """Each of three members manages two of s1 to s6, and one of n1 to n3, which have BMCs."""
    site = start_simulating(shared_site)
    simulate(site, 6, WITH_CONSOLE)
    site.servers[0].has_consoles("n1", "s1", "s2")
    return site


@pytest.fixture(name="servers", scope="module")
def make_servers(site):
    return site.agents


@pytest.mark.smoke
def test_any_member_answers_for_all_nodes(servers):
    for member in servers:
        with member.session(timeout=EVENTUALLY) as session:
            found = states(session.ask("retrieve", "/noderange/s1-s6/description"))
            assert {n: a["description"]["value"] for n, a in found.items()} == {
                f"s{i}": f"mgt{(i + 1) // 2}" for i in range(1, 7)}


def test_a_change_is_carried_out_by_the_manager_and_logged_there(servers):
    with servers[2].session(timeout=EVENTUALLY) as session:
        assert states(session.ask("update", "/noderange/s1-s2/power/state", {"state": "off"})) == {
            "s1": {"state": {"value": "off"}}, "s2": {"state": {"value": "off"}}}
        assert session.ask("retrieve", "/nodes/s1/power/state") == [{"state": {"value": "off"}}]
        session.ask("update", "/noderange/s1-s2/power/state", {"state": "on"})
    line = "update /noderange/s1-s2/power/state (state=off), asked by root (uid 0 pid "
    servers[2].process.wait_for_line(line)
    assert "power/state" not in servers[0].text + servers[1].text


def test_more_than_a_thousand_commands_reach_one_manager(servers):
    with crowd(servers[2].socket, 1200) as sessions:
        for session in sessions:
            session.send({"operation": "retrieve", "path": "/noderange/s1/power/state"})
        for session in sessions:
            assert "state" in states(session.answer())["s1"]


@pytest.mark.smoke
def test_a_console_goes_both_ways_through_its_manager(site, servers):
    with servers[2].session(timeout=EVENTUALLY) as session:
        open_console(session, "s1")
        session.send(b"hello\r", TEXT)
        read_console(session, "hello\r")
        session.send({"operation": "stop", "path": "/nodes/s1/console/session"})
        with pytest.raises(Closed):
            read_console(session, "nothing more")
    site.servers[2].has_consoles("n3", "s5", "s6")


def test_a_console_takes_more_than_any_window(servers):
    """What is pasted comes back whole, though nobody reads while it is typed."""
    piece = b"x" * 60000
    with servers[2].session(timeout=EVENTUALLY) as session:
        open_console(session, "s1")
        for _ in range(10):
            session.send(piece, TEXT)
        read_console(session, 10 * piece.decode())


def test_long_answers_reach_a_client_that_reads_late(servers):
    with servers[2].session(timeout=EVENTUALLY) as session, servers[2].session(timeout=EVENTUALLY) as other:
        session.send({"operation": "retrieve", "path": "/noderange/s1-s6/events/hardware/log"})
        assert other.ask("retrieve", "/nodes/s1/power/state") == [{"state": {"value": "on"}}]
        found = states(session.answer())
    assert {n: len(a["events"][0]) for n, a in found.items()} == {f"s{i}": LOG_SIZE for i in range(1, 7)}


@pytest.mark.parametrize("size", [0, 5, 5_000_001])
def test_a_passed_file_reaches_the_confluent_of_the_manager(servers, tmp_path, size):
    """Also if the manager is another member, which can't open the file itself."""
    path = tmp_path / "fw.bin"
    path.write_bytes(os.urandom(size))
    digest = hashlib.sha256(path.read_bytes()).hexdigest()
    with servers[0].session(timeout=EVENTUALLY) as session, open(path, "rb") as f:
        session.send_descriptor({"filename": str(path), "mode": "rb"}, f.fileno())
        for node in ("s1", "s3"):
            jobs = f"nodes/{node}/inventory/firmware/updates/active"
            assert session.ask("create", f"/{jobs}", {"filename": str(path)}) == [{"created": f"{jobs}/{digest}"}]


def test_a_file_that_can_not_be_read_is_an_error(servers):
    with servers[0].session(timeout=EVENTUALLY) as session:
        with open("/dev/zero", "rb") as f:
            session.send_descriptor({"filename": "/dev/zero", "mode": "rb"}, f.fileno())
        (frame,) = session.ask("create", "/nodes/s3/inventory/firmware/updates/active",
                               {"filename": "/dev/zero"})
        assert "/dev/zero is not a regular file" in frame["error"]
        assert session.ask("retrieve", "/nodes/s3/power/state") == [{"state": {"value": "on"}}]


def test_a_client_that_goes_away_while_its_file_is_sent_leaves_nothing(servers, tmp_path):
    path = tmp_path / "media.iso"
    with open(path, "wb") as f:
        f.truncate(1 << 30)
    with servers[0].session(timeout=EVENTUALLY) as session, open(path, "rb") as f:
        session.send_descriptor({"filename": str(path), "mode": "rb"}, f.fileno())
        session.send({"operation": "create", "path": "/nodes/s3/media/uploads",
                      "parameters": {"filename": str(path)}})
        wait_until(lambda: deleted_files(servers[1]), "the file to arrive at mgt2")
    wait_until(lambda: not deleted_files(servers[1]), "mgt2 to drop the file")


def test_clients_that_go_away_at_any_moment_leave_nothing(servers, tmp_path):
    chance = random.Random(12)
    path = tmp_path / "fw.bin"
    path.write_bytes(bytes(700_000))
    for member in servers:  # they keep the connections between them
        assert len(member.request("retrieve", "/noderange/s1-s6/power/state")) == 6
    before = [descriptors(m) for m in servers]
    requests = [
        {"operation": "retrieve", "path": "/noderange/s1-s6/power/state"},
        {"operation": "retrieve", "path": "/noderange/s1-s6/events/hardware/log"},
        {"operation": "update", "path": "/noderange/s3-s6/power/state", "parameters": {"state": "on"}},
        {"operation": "create", "path": "/nodes/s3/media/uploads", "parameters": {"filename": str(path)}},
        {"operation": "start", "path": "/nodes/s5/console/session", "parameters": {}},
    ]
    for _ in range(150):
        with chance.choice(servers).session(timeout=EVENTUALLY) as session, open(path, "rb") as f:
            session.send_descriptor({"filename": str(path), "mode": "rb"}, f.fileno())
            for request in chance.choices(requests, k=3):
                session.send(request)
            time.sleep(chance.choice([0, 0, 0.002, 0.01, 0.05]))
    for member, count in zip(servers, before):
        wait_until(lambda m=member, c=count: descriptors(m) <= c, f"{member.title} to close what it had open")
        with member.session(timeout=EVENTUALLY) as session:
            assert len(session.ask("retrieve", "/noderange/s1-s6/power/state")) == 6


def descriptors(member):
    return len(os.listdir(f"/proc/{member.process.pid}/fd"))


def deleted_files(member):
    """The files without a name that an agent has open in its state folder."""
    folder = f"/proc/{member.process.pid}/fd"
    found = []
    for fd in os.listdir(folder):
        try:
            target = os.readlink(os.path.join(folder, fd))
        except OSError:
            continue
        if target.startswith(member.state_dir) and target.endswith("(deleted)"):
            found.append(target)
    return found


def test_a_node_without_a_manager_says_how_to_give_it_one(servers):
    with servers[0].session(timeout=EVENTUALLY) as session:
        session.ask("create", "/nodes", {"name": "s9", "groups": ""})
        (error,) = session.ask("retrieve", "/nodes/s9/power/state")
        session.ask("delete", "/nodes/s9")
    assert error["errorcode"] == 503 and "nodeattrib s9 collective.manager=" in error["error"]


@pytest.mark.stand_in
def test_recorded_answers_reach_the_client_unchanged(site, servers):
    simulate(site, 6, prefix="r")
    for member in servers:
        for command, requests in COMMANDS:
            with member.session(timeout=EVENTUALLY) as session:
                for operation, path, parameters, frames in requests:
                    found = session.ask(operation, path, parameters)
                    assert sorted(map(json.dumps, found)) == sorted(map(json.dumps, frames)), command


@pytest.mark.real_confluent
@pytest.mark.parametrize("command", ["nodepower n2", "nodehealth n2", "nodesensors n2", "nodesetboot n2 network",
                                     "nodeeventlog n2", "nodeinventory n2", "nodeidentify n2 on", "nodefirmware n2"])
def test_a_command_says_the_same_as_at_the_socket_of_the_managers_confluent(site, command):
    """The simulated BMC can't do most of that, so errors are compared, too."""
    def said(server, **how):
        answer = server.tool(*command.split(), **how)
        return answer.rc, answer.out, answer.err
    assert said(site.servers[0]) == said(site.servers[1], direct=True)
    assert site.servers[0].tool("nodepower", "n2").out == "n2: on\n"
