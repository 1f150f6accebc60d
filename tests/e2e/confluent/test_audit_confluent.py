"""The trace of confluent's own writes, and what the agent leaves in confluent's audit log."""

import pathlib

import pytest

from harness.base.wait import Timeout, wait_until
from harness.deployment.installer import STEPS, Installer, arm

pytestmark = [pytest.mark.confluent, pytest.mark.slow]
SET = "_rpc_master_set_node_attributes"


@pytest.fixture(scope="module", name="following")
def make_following(shared_site, shared_etcd):
    return shared_site(etcd=shared_etcd).start(2)


def changes(server, *args):
    return [line.removeprefix("changed: ") for line in server.agent.history(args=("--changes", *args))]


def test_what_is_changed_through_confluent_is_not_by_root(following):
    server = following.servers[1]
    for action in ("create group", "create node", "set secrets", "rename node", "delete node", "create user"):
        assert server.control("replay", action, {}) is None, action
    found = changes(server, "w1,w2")
    assert found[0].startswith("w1 by confluent on mgt2: defined, ") and "secret.hardwaremanagementpassword" in found[1]
    assert found[2:] == ["w1 -> w2 by confluent on mgt2: renamed", "w2 by confluent on mgt2: removed"]
    assert changes(server)[-1].startswith("user alice by confluent on mgt2: created, ")
    assert "role=admin" in changes(server)[-1].lower()
    assert server.agent.history("removed") == ["removed: 1 node (w2) was removed by confluent on mgt2"]
    server.agent.process.wait_for_line("audit: delete /nodes/w2, asked by confluent")
    assert not any(secret in server.agent.text + str(changes(server)) for secret in ("Secret12345", "$6$", "pbkdf2"))


def test_one_call_with_several_requests_is_one_entry(following):
    server = following.servers[0]
    following.run("nodedefine r1-u[1:3]")
    following.serving()
    assert server.control("write", "_rpc_master_del_nodes", None, ["r1-u1", "r1-u2", "r1-u3"]) is None
    assert changes(server, "r1-u2")[1:] == ["r1-u[1:3] by confluent on mgt1: removed"]


@pytest.mark.parametrize("name, calls, entries", [
    ("again", [(SET, {"again": {"info.note": "a"}}, False), (SET, {"again": {"info.note": "b"}}, False)],
     ["info.note", "info.note"]),
    ("gone", [("_rpc_master_clear_node_attributes", ["gone"], ["location.u"]), ("_rpc_master_del_nodes", ["gone"])],
     ["location.u cleared", "removed"]),
])
def test_two_commands_in_quick_succession_are_two_entries(following, name, calls, entries):
    server = following.servers[0]
    following.run(f"nodedefine {name} location.u=1")
    following.serving()
    for function, *arguments in calls:
        assert server.control("write", function, None, *arguments) is None
    assert changes(server, name)[1:] == [f"{name} by confluent on mgt1: {entry}" for entry in entries]


def test_the_reports_and_keys_of_a_node_are_left_out(following):
    server = following.servers[0]
    arm(following, "d1")
    before = changes(server)
    node = Installer("d1", server.state()["uuid"])
    for step in STEPS:
        assert node.step(step, server), step
    assert following.stored("d1", "deployment.profile") == "tiny"
    assert changes(server) == before and "/d1/attributes/current" not in server.agent.text
    disarm = {"deployment.pendingprofile": "", "deployment.apiarmed": "", "deployment.state": "x"}
    assert server.control("write", SET, None, {"d1": disarm}, False) is None
    assert changes(server)[-1].startswith("d1 by confluent on mgt1: deployment.pendingprofile=, ")


@pytest.mark.real_confluent
def test_a_command_that_confluent_divides_by_node_is_one_entry(following):
    server = following.servers[0]
    following.run("nodedefine e1-e5 location.room=a")
    following.serving()
    server.ask("update", "/noderange/e1-e5/attributes/current", {"location.room": None, "location.row": "2"})
    assert changes(server, "e1-e5")[1:] == ["e[1:5] by confluent on mgt1: location.room cleared, location.row"]


@pytest.mark.real_confluent
@pytest.mark.takes(60)
def test_the_agent_adds_no_lines_to_the_audit_log_and_still_notices_a_hang(following):
    server = following.servers[0]
    audit = pathlib.Path(server.confluent.logs, "audit")

    def lines(mark):
        """Confluent writes its log with a delay, but in order."""
        server.ask("retrieve", f"/{mark}")
        wait_until(lambda: mark in audit.read_text(encoding="utf-8"), "confluent to write its log")
        return audit.read_text(encoding="utf-8").splitlines()

    def silent():
        return "has not answered for 15 s" in server.agent.text

    before = len(lines("first"))
    following.run("nodeattrib n1 info.note=quiet")
    server.agent.collective("check")
    # Three probes, and an inspection.
    with pytest.raises(Timeout):
        wait_until(silent, "an alarm that has no reason", deadline=16)
    assert lines("second")[before:-1] == []
    # Otherwise confluent 4 would be killed at about the time of the finding.
    assert server.agent.collective("pause").rc == 0
    server.processes["confluent"].stop()
    try:
        wait_until(silent, "the agent to notice the hang")
        wait_until(lambda: "mgt1 can't drive hardware" in server.agent.collective("status").out, "the finding")
    finally:
        server.processes["confluent"].cont()
    assert server.ask("retrieve", "/version")
    assert server.agent.collective("resume").rc == 0
