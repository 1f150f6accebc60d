"""The socket: upstream's framing and operations, who may do what, hostile peers."""

import json
import os
import select
import socket
import struct
import subprocess
import sys

import pytest

from harness import EVENTUALLY
from harness.base.paths import E2E
from harness.base.wait import wait_until
from harness.member.agent import AGENT, MEASURED
from harness.member.wire import JSON, TEXT, Session, crowd


@pytest.mark.smoke
def test_the_greeting_is_upstreams(trio):
    with Session(trio[0].socket, greet=False) as session:
        (head,) = struct.unpack("!I", session._exactly(4))
        assert head >> 24 == TEXT
        assert session._exactly(head & 0xffffff) == b"Confluent -- v4 --"
        (head,) = struct.unpack("!I", session._exactly(4))
        assert head >> 24 == JSON
        assert json.loads(session._exactly(head & 0xffffff)) == {"authpassed": 1}


def test_show_as_upstreams_tool_asks_it(trio):
    with trio[1].session() as session:
        answer = session.collective(operation="show")
        for key in ("leader", "active", "offline", "nonvoting", "quorum"):
            assert key in answer
        assert answer["leader"] == "mgt1" and answer["active"] == ["mgt2", "mgt3"]
        assert session.at_end(), "one answer, then closed"


@pytest.mark.smoke
def test_invite_and_join_as_upstreams_tool_asks_them(world):
    mgt1, _ = world.found()
    token = mgt1.ask("invite", name="mgt5", role=None)["invitation"]
    world.tokens.append(token)
    joiner = world.agent("mgt5")
    answer = joiner.ask("join", invitation=token, server=mgt1.server)
    assert answer["status"] == "Success"
    wait_until(joiner.is_active, "the joiner to be active")


def test_failures_come_as_errors(trio):
    alone = trio[0].world.agent("alone")
    assert alone.ask("show") == {"error": "Collective mode not enabled on this system"}
    answer = alone.ask("join", invitation="garbage", server="127.0.0.1")
    assert answer["error"].startswith("Invalid token format")
    assert "error" in trio[0].ask("nonsense")
    assert "error" in trio[0].ask("delete", member="nosuch")


def test_the_root_is_listed_and_the_unknown_is_not_found(trio):
    with trio[0].session() as session:
        items = [f["item"]["href"] for f in session.ask("retrieve", "/")]
        for wanted in ("nodes/", "noderange/", "nodegroups/", "version"):
            assert wanted in items
        (frame,) = session.ask("retrieve", "/version")
        assert frame["version"]["value"]
        frames = session.ask("retrieve", "/nosuchthing")
        assert frames[-1]["errorcode"] == 404
        assert frames[-1]["error"].startswith("Target not found")


def test_many_requests_at_once_are_answered_in_order(trio):
    with trio[0].session() as session:
        for _ in range(100):
            session.send({"operation": "retrieve", "path": "/version"})
            session.send({"operation": "retrieve", "path": "/nosuchthing"})
        for _ in range(100):
            assert "version" in session.answer()[0]
            assert session.answer()[-1]["errorcode"] == 404


@pytest.mark.parametrize("data", [
    struct.pack("!I", 0), struct.pack("!I", JSON << 24), struct.pack("!I", 1 << 31 | 5) + b"hello",
    struct.pack("!I", 9 << 24 | 2) + b"{}", struct.pack("!I", JSON << 24 | 5) + b"{bad}",
    struct.pack("!I", JSON << 24 | 0xffffff), struct.pack("!I", JSON << 24 | 8) + b"[" * 8,
    b"GET / HTTP/1.1\r\n\r\n", struct.pack("!I", JSON << 24 | 4) + b"\xff\xfe\xfd\xfc"])
def test_bad_frames_end_the_session_and_nothing_else(trio, data):
    with trio[0].session(timeout=5) as session:
        session.send_raw(data)
        session.sock.shutdown(socket.SHUT_WR)
        try:
            while True:
                session.receive()
        except (ConnectionError, ValueError):
            pass
    assert trio[0].raw_show()["quorum"]


@pytest.mark.parametrize("data, reason", [
    (struct.pack("!I", 9 << 24 | 2) + b"{}", "unknown frame type 9"),
    (struct.pack("!I", JSON << 24 | 2 << 20) + b" " * (2 << 20), "frame of 2097152 bytes")])
def test_what_cannot_be_taken_is_answered_before_the_session_ends(trio, data, reason):
    with trio[0].session() as session:
        session.send_raw(data)
        answer = session.receive()
        assert answer["errorcode"] == 400 and reason in answer["error"]
        assert "_requestdone" in session.receive()
        assert session.at_end()


def test_what_is_no_object_is_a_bad_request(trio):
    with trio[0].session() as session:
        session.send([1, 2, 3])
        assert session.receive()["errorcode"] == 400


def test_a_descriptor_that_is_sent_is_closed_with_its_session(trio):
    read_end, write_end = os.pipe()
    with trio[0].session() as session:
        session.send_descriptor({"filename": "/x", "mode": "r"}, write_end)
        os.close(write_end)
        assert "version" in session.ask("retrieve", "/version")[0]
    ready, _, _ = select.select([read_end], [], [], EVENTUALLY)
    assert ready and os.read(read_end, 1) == b"", "nobody holds the other end any more"
    os.close(read_end)


def test_a_reader_that_never_reads_does_not_make_the_agent_grow(world):
    world.env.update(MEASURED)
    member, = world.collective(1)
    before = member.process.rss_kib()
    with member.session() as session:
        session.sock.settimeout(0.5)
        try:
            for _ in range(20000):
                session.send({"operation": "retrieve", "path": "/"})
        except TimeoutError:
            pass
        assert member.process.rss_kib() - before < 20000
        assert member.raw_show()["quorum"]


@pytest.mark.takes(10)
def test_the_status_gets_in_when_commands_have_all_connections(trio):
    member = trio[2]
    with crowd(member.socket, 4096) as served, crowd(member.socket, 300):
        for session in served:
            session.send({"operation": "retrieve", "path": "/version"})
        assert all("version" in session.answer()[0] for session in served)
        assert "too many connections" in member.on_nodes("nodelist").err
        assert member.collective("status").out.startswith("Collective ")
    wait_until(lambda: member.on_nodes("nodelist").rc == 0, "the agent to serve commands again")


AS_NOBODY = """
import json, os, sys
sys.path.insert(0, sys.argv[3])
from harness.member.wire import Session
os.setgroups([]); os.setgid(int(sys.argv[2])); os.setuid(int(sys.argv[2]))
with Session(sys.argv[1], 5) as s:
    first = s.passed
    s.send({"collective": {"operation": "show"}})
    try:
        second = s.receive()
    except Exception as e:
        second = type(e).__name__
print(json.dumps([first, second]))
"""


def open_to_all(world, agent):
    for folder in (world.folder, agent.home):
        os.chmod(folder, 0o711)


@pytest.mark.needs("root")
@pytest.mark.parametrize("uid", [65534, 54321])
def test_strangers_may_do_nothing_and_break_nothing(trio, uid):
    open_to_all(trio[0].world, trio[0])
    done = subprocess.run([sys.executable, "-c", AS_NOBODY, trio[0].socket, str(uid), E2E],
                          capture_output=True, text=True, timeout=EVENTUALLY, check=False)
    assert done.returncode == 0 or "Closed" in done.stderr or "Connection" in done.stderr, done
    if done.returncode == 0:
        passed, answer = json.loads(done.stdout)
        assert passed == 0
        assert "leader" not in json.dumps(answer)
    assert trio[0].raw_show()["quorum"], "root is still served"


def test_a_stale_socket_is_replaced(world):
    agent = world.agent("mgt1", name="mgt1")
    agent.kill()
    assert os.path.exists(agent.socket), "a killed agent leaves its socket"
    agent.start()
    assert agent.collective("show").rc == 0


def test_a_live_socket_is_refused(world):
    agent = world.agent("mgt1", name="mgt1")
    second = subprocess.run([AGENT, "-c", agent.config_file], capture_output=True, text=True,
                            timeout=EVENTUALLY, check=False)
    assert second.returncode != 0
    assert "already running" in second.stderr
    assert agent.answers(), "the first goes on"


def test_a_regular_file_in_the_sockets_place_is_not_removed(world):
    agent = world.agent("mgt1", start=False, name="mgt1")
    with open(agent.socket, "w", encoding="ascii") as f:
        f.write("precious")
    agent.start(wait=False)
    agent.process.expected_exit = True
    assert agent.process.wait() != 0
    with open(agent.socket, encoding="ascii") as f:
        assert f.read() == "precious"
