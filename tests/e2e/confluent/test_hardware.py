"""Requests for the hardware of nodes: any member takes them, and the program behind each node's manager answers."""

import hashlib
import json
import os
import random
import time

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.confluent.hardware import managed, states, with_programs
from harness.etcd.hosting import External
from harness.member.wire import TEXT, Closed, crowd
from harness.standins.conversations import COMMANDS

LARGE = 3 << 20


@pytest.fixture(name="servers", scope="module")
def make_servers(shared_site):
    """Three members, and n1 to n6, two for each of them."""
    world = shared_site(etcd=External(), confluent=None)
    members = with_programs(world, "--any", "--large", str(LARGE))
    managed(members, 6)
    yield members
    for program in world.hardware.values():
        program.process.kill()


@pytest.mark.smoke
def test_any_member_answers_for_all_nodes(servers):
    for member in servers:
        with member.session() as session:
            found = states(session.ask("retrieve", "/noderange/n1-n6/description"))
            assert {n: a["description"]["value"] for n, a in found.items()} == {
                f"n{i}": member.world.hardware[f"mgt{(i + 1) // 2}"].path for i in range(1, 7)}


def test_a_change_is_carried_out_by_the_manager_and_logged_there(servers):
    with servers[2].session() as session:
        assert states(session.ask("update", "/noderange/n1-n2/power/state", {"state": "off"})) == {
            "n1": {"state": {"value": "off"}}, "n2": {"state": {"value": "off"}}}
        assert session.ask("retrieve", "/nodes/n1/power/state") == [{"state": {"value": "off"}}]
        session.ask("update", "/noderange/n1-n2/power/state", {"state": "on"})
    line = "update /noderange/n1-n2/power/state (state=off), asked by root (uid 0 pid "
    servers[2].process.wait_for_line(line)
    assert "power/state" not in servers[0].text + servers[1].text


def test_more_than_a_thousand_commands_reach_one_manager(servers):
    with crowd(servers[2].socket, 1200) as sessions:
        for session in sessions:
            session.send({"operation": "retrieve", "path": "/noderange/n1/power/state"})
        for session in sessions:
            assert "state" in states(session.answer())["n1"]


@pytest.mark.smoke
def test_a_console_goes_both_ways_through_its_manager(servers):
    with servers[2].session() as session:
        session.send({"operation": "start", "path": "/nodes/n1/console/session", "parameters": {}})
        assert session.receive() == {"started": 1}
        assert session.receive() == f"n1 at {servers[0].world.hardware['mgt1'].path}\r\n"
        session.send(b"hello\r", TEXT)
        assert session.receive() == "hello\r"
        session.send({"operation": "stop", "path": "/nodes/n1/console/session"})
        with pytest.raises(Closed):
            session.receive()


def test_a_console_takes_more_than_any_window(servers):
    """What is pasted comes back whole, though nobody reads while it is typed."""
    piece = b"x" * 60000
    with servers[2].session(timeout=EVENTUALLY) as session:
        session.send({"operation": "start", "path": "/nodes/n1/console/session", "parameters": {}})
        session.receive()
        session.receive()
        for _ in range(10):
            session.send(piece, TEXT)
        for _ in range(10):
            assert session.receive() == piece.decode()


def test_long_answers_reach_a_client_that_reads_late(servers):
    with servers[2].session(timeout=EVENTUALLY) as session, servers[2].session() as other:
        session.send({"operation": "retrieve", "path": "/noderange/n1-n6/events/hardware/log"})
        assert other.ask("retrieve", "/nodes/n1/power/state") == [{"state": {"value": "on"}}]
        found = states(session.answer())
    assert {n: len(a["events"][0]) for n, a in found.items()} == {f"n{i}": LARGE for i in range(1, 7)}


@pytest.mark.parametrize("size", [0, 5, 5_000_001])
def test_a_passed_file_reaches_the_program_of_the_manager(servers, tmp_path, size):
    """Also if the manager is another member, which can't open the file itself."""
    path = tmp_path / "fw.bin"
    path.write_bytes(os.urandom(size))
    digest = hashlib.sha256(path.read_bytes()).hexdigest()
    with servers[0].session(timeout=EVENTUALLY) as session, open(path, "rb") as f:
        session.send_descriptor({"filename": str(path), "mode": "rb"}, f.fileno())
        for node in ("n1", "n3"):
            frames = session.ask("create", f"/nodes/{node}/inventory/firmware/updates/active",
                                 {"filename": str(path)})
            assert frames == [{"created": digest}], node


def test_a_file_that_can_not_be_read_is_an_error(servers):
    with servers[0].session() as session:
        with open("/dev/zero", "rb") as f:
            session.send_descriptor({"filename": "/dev/zero", "mode": "rb"}, f.fileno())
        (frame,) = session.ask("create", "/nodes/n3/inventory/firmware/updates/active",
                               {"filename": "/dev/zero"})
        assert "/dev/zero is not a regular file" in frame["error"]
        assert session.ask("retrieve", "/nodes/n3/power/state") == [{"state": {"value": "on"}}]


def test_a_client_that_goes_away_while_its_file_is_sent_leaves_nothing(servers, tmp_path):
    path = tmp_path / "media.iso"
    with open(path, "wb") as f:
        f.truncate(1 << 30)
    with servers[0].session() as session, open(path, "rb") as f:
        session.send_descriptor({"filename": str(path), "mode": "rb"}, f.fileno())
        session.send({"operation": "create", "path": "/nodes/n3/media/uploads",
                      "parameters": {"filename": str(path)}})
        wait_until(lambda: deleted_files(servers[1]), "the file to arrive at mgt2")
    wait_until(lambda: not deleted_files(servers[1]), "mgt2 to drop the file")


def test_clients_that_go_away_at_any_moment_leave_nothing(servers, tmp_path):
    chance = random.Random(12)
    path = tmp_path / "fw.bin"
    path.write_bytes(bytes(700_000))
    for member in servers:  # they keep the connections between them
        assert len(member.request("retrieve", "/noderange/n1-n6/power/state")) == 6
    before = [descriptors(m) for m in servers]
    requests = [
        {"operation": "retrieve", "path": "/noderange/n1-n6/power/state"},
        {"operation": "retrieve", "path": "/noderange/n1-n6/events/hardware/log"},
        {"operation": "update", "path": "/noderange/n3-n6/power/state", "parameters": {"state": "on"}},
        {"operation": "create", "path": "/nodes/n3/media/uploads", "parameters": {"filename": str(path)}},
        {"operation": "start", "path": "/nodes/n5/console/session", "parameters": {}},
    ]
    for _ in range(150):
        with chance.choice(servers).session() as session, open(path, "rb") as f:
            session.send_descriptor({"filename": str(path), "mode": "rb"}, f.fileno())
            for request in chance.choices(requests, k=3):
                session.send(request)
            time.sleep(chance.choice([0, 0, 0.002, 0.01, 0.05]))
    for member, count in zip(servers, before):
        wait_until(lambda m=member, c=count: descriptors(m) <= c, f"{member.title} to close what it had open")
        with member.session() as session:
            assert len(session.ask("retrieve", "/noderange/n1-n6/power/state")) == 6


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
    with servers[0].session() as session:
        session.ask("create", "/nodes", {"name": "n9", "groups": ""})
        (error,) = session.ask("retrieve", "/nodes/n9/power/state")
        session.ask("delete", "/nodes/n9")
    assert error["errorcode"] == 503 and "nodeattrib n9 collective.manager=" in error["error"]


def test_confluents_commands_get_the_same_answers_as_from_confluent(world):
    members = with_programs(world, "--any", "--recorded")
    managed(members, 6)
    try:
        for member in members:
            for command, requests in COMMANDS:
                with member.session() as session:
                    for operation, path, parameters, frames in requests:
                        found = session.ask(operation, path, parameters)
                        assert sorted(map(json.dumps, found)) == sorted(map(json.dumps, frames)), command
    finally:
        for program in world.hardware.values():
            program.process.kill()
