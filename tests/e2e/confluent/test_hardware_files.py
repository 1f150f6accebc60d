"""A file for each node, as with `nodefirmware s1-s150 update '/fw/{node}.bin'`."""

import contextlib
import hashlib
import json
import resource
import struct
import tempfile

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.confluent.hardware import healing, simulate, start_simulating, states
from harness.member.wire import DESCRIPTOR

NODES = [f"s{i}" for i in range(1, 151)]
OF_MGT2 = NODES[50:100]
JOBS = "inventory/firmware/updates/active"

pytestmark = pytest.mark.confluent


@pytest.fixture(name="servers", scope="module")
def make_servers(shared_site):
    site = start_simulating(shared_site)
    simulate(site, len(NODES))
    return site.agents


@contextlib.contextmanager
def stopped(process):
    process.stop()
    try:
        yield
    finally:
        process.cont()


def pass_files(session, nodes):
    for node in nodes:
        with tempfile.TemporaryFile() as f:
            f.write(node.encode())
            f.seek(0)
            session.send_descriptor({"filename": f"/fw/{node}.bin", "mode": "rb"}, f.fileno())


def update(session, nodes):
    session.send({"operation": "create", "path": f"/noderange/{','.join(nodes)}/{JOBS}",
                  "parameters": {"filename": "/fw/{node}.bin"}})


def results(session):
    """By node. Confluent names the node of a new job only in the job's path."""
    return states({"databynode": {frame["created"].split("/")[1]: frame}} if "created" in frame else frame
                  for frame in session.answer())


def updated(nodes):
    return {node: {"created": f"nodes/{node}/{JOBS}/{hashlib.sha256(node.encode()).hexdigest()}"} for node in nodes}


def test_each_node_gets_its_own_file(servers):
    with servers[0].session(timeout=EVENTUALLY) as session:
        with stopped(servers[0].process):  # so that the agent finds many descriptors at once
            pass_files(session, NODES[:30])
        pass_files(session, NODES[30:])
        update(session, NODES)
        assert results(session) == updated(NODES)


def test_commands_that_run_together_wait_for_their_turn(servers):
    with contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(servers[0].session(timeout=EVENTUALLY)) for _ in range(5)]
        for session in sessions:
            pass_files(session, OF_MGT2)
        for session in sessions:
            update(session, OF_MGT2)
        for session in sessions:
            assert results(session) == updated(OF_MGT2)


def test_a_file_that_can_not_be_read_fails_only_its_node(servers):
    with servers[0].session(timeout=EVENTUALLY) as session, open("/dev/zero", "rb") as f:
        pass_files(session, OF_MGT2)
        session.send_descriptor({"filename": "/fw/s51.bin", "mode": "rb"}, f.fileno())
        update(session, OF_MGT2)
        found = results(session)
    assert found.pop("s51")["error"] == "/fw/s51.bin is not a regular file"
    assert found == updated(OF_MGT2[1:])


def test_beyond_the_limit_of_files_each_node_without_one_has_an_error(servers):
    pid = servers[0].process.pid
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (290, limits[1]))
    try:
        with servers[0].session(timeout=EVENTUALLY) as session:
            pass_files(session, NODES)
            update(session, NODES[:7])
            found = results(session)
    finally:
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
    for node in NODES[:5]:
        assert f"{node}.bin was not sent, because collectived keeps at most 145 files" in found.pop(node)["error"]
    assert found == updated(NODES[5:7])


def test_a_file_behind_a_forwarded_socket_has_that_reason(servers):
    """ssh passes the bytes on, but not the descriptor."""
    body = json.dumps({"filename": "/fw/s1.bin", "mode": "rb"}).encode()
    with servers[0].session(timeout=EVENTUALLY) as session:
        session.sock.sendall(struct.pack("!I", DESCRIPTOR << 24 | len(body)) + body)
        update(session, ["s1"])
        assert "was not sent, because an open file can't pass through a forwarded socket" in \
            results(session)["s1"]["error"]


def test_a_request_takes_few_streams_and_names_all_nodes_of_a_lost_manager(servers):
    def streams():
        return servers[0].raw_show(True)["channel"]["streams"]
    site = servers[0].world
    confluent = site.servers[1].process("confluent")
    with healing(site, site.servers[1]), servers[0].session(timeout=EVENTUALLY) as session:
        pass_files(session, OF_MGT2)
        confluent.stop()
        update(session, OF_MGT2)
        wait_until(lambda: streams() == 8, "the request to have 8 streams")
        confluent.kill()
        found = results(session)
    assert {node for node, about in found.items() if "mgt2" in about["error"]} == set(OF_MGT2)
