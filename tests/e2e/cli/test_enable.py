"""confluent and the agent on one server, under systemd: `collective hardware enable` and `disable`, with the stand-in as
confluent.service. It has no confluentdbutil, so it is fed; test_enable_following.py has the other mode."""

import json

import pytest

from harness.base.wait import holds_for, wait_until
from harness.machines.standin_machine import BEHIND, DBUTIL, HOME, interrupted
from harness.machines.standin_machine import make_machine  # noqa: F401 (a fixture)

pytestmark = pytest.mark.slow

TOOL = "/opt/confluent/bin/confluentdbutil"


@pytest.fixture(name="server")
def make_server(machine):
    return machine.furnish()


@pytest.mark.takes(20)
@pytest.mark.essential
def test_confluent_and_the_agent_share_a_server(server):
    before, main = server.own_files(), server.run("systemctl", "show", "-P", "MainPID", "confluent")
    server.install()
    # the agent waits, says so once, and changes nothing
    status = server.run("systemctl", "show", "-P", "StatusText", "collectived")
    assert "collective hardware enable" in status, status
    holds_for(lambda: server.version(HOME) == "stand-in", 5, "confluent keeps its socket")
    assert server.run("journalctl", "-u", "collectived").count("commands do not reach this agent") == 1
    assert server.run("systemctl", "show", "-P", "MainPID", "confluent") == main
    assert server.own_files() == before
    rc, _, said = server.ask("collective", "invite", "mgt2")
    assert rc == 1 and "collective hardware enable" in said
    assert "works on its own" in server.run("collective", "hardware", "show")
    server.run("systemctl", "restart", "confluent")
    wait_until(lambda: server.has(HOME) and server.version(HOME) == "stand-in", "confluent to be back")

    # a dry run and a refusal change nothing
    plan = json.loads(server.run("collective", "hardware", "enable", "--dry-run", "--json"))
    assert "drop-in" in plan["steps"] and "import" in plan["steps"]
    rc, said, _ = server.ask("collective", "hardware", "enable", stdin="n\n")
    assert rc == 1 and "deploy operating systems" in said and "(2 nodes, 1 group)" in said
    assert server.nodes(HOME) == ["n1/", "n2/"] and server.own_files() == before

    # a server that nobody has configured anything on needs no second command
    answer = json.loads(server.run("collective", "hardware", "enable", "--yes", "--json"))
    assert answer["imported"] == {"nodes": 2, "groups": 0} and answer["differences"] == []
    assert server.version(HOME) != "stand-in" and server.version(BEHIND) == "stand-in"
    assert server.run("nodeattrib", "n1-n2", "location.u", "collective.manager") == \
        "n1: collective.manager: mgt1\nn1: location.u: 1\nn2: collective.manager: mgt1\nn2: location.u: 2\n"
    assert "Nodes of this member: 2" in server.run("collective", "hardware", "show")
    wait_until(lambda: server.nodes(BEHIND) == ["n1/", "n2/"], "confluent to have this member's nodes")

    # confluent has its place again, and the collective keeps what it has
    deadline = "/run/collectived/guard.sock.deadline"
    assert server.has(deadline)
    rc, _, said = server.ask("collective", "hardware", "disable", "--yes")
    assert rc == 1 and "there is no confluentdbutil" in said and server.version(BEHIND) == "stand-in"
    former = server.files_in("cfg")
    server.write(TOOL, DBUTIL, "0755")
    assert "with the present database" in server.run("collective", "hardware", "disable", "--yes")
    server.run("rm", TOOL)
    assert not server.has(deadline), "the next guard would end the next confluent"
    assert server.nodes(HOME) == ["n1/", "n2/"]
    assert server.files_in("cfg.before-collective.1") == former
    assert not server.has("/etc/systemd/system/confluent.service.d")
    assert server.run("systemctl", "is-active", "collectived") == "active\n"
    assert "nothing to do" in server.run("collective", "hardware", "disable", "--yes")

    # and back: the membership returns, with what confluent has changed
    server.protocol(HOME, "update", "/nodes/n2/attributes/current", {"location.u": "9"})
    server.protocol(HOME, "create", "/nodes", {"name": "n3"})
    rc, _, said = server.ask("collective", "hardware", "enable", "--yes")
    assert rc == 1 and "there is no confluentdbutil" in said
    server.write(TOOL, DBUTIL, "0755")
    server.run("collective", "hardware", "enable", "--yes", "--feed")
    assert server.run("nodelist") == "n1\nn2\nn3\n"
    assert server.run("nodeattrib", "n2", "location.u") == "n2: location.u: 9\n"
    wait_until(lambda: server.nodes(BEHIND) == ["n1/", "n2/", "n3/"], "confluent to have this member's nodes")
    assert server.run("systemctl", "show", "-P", "NRestarts", "confluent") == "0\n", "the guard left it alone"


def test_secrets_are_not_lost_silently(server):
    server.protocol(HOME, "update", "/nodes/n1/attributes/current", {"secret.hardwaremanagementpassword": "x"})
    server.install()
    rc, _, said = server.ask("collective", "hardware", "enable", "--yes")
    assert rc == 1 and "1 secret," in said and "confluentdbutil -u dump" in said
    assert server.version(HOME) == "stand-in"
    server.run("collective", "hardware", "enable", "--yes", "--without-secrets")
    assert server.version(BEHIND) == "stand-in"
    # a package that is removed leaves confluent with the present nodes
    server.run("nodedefine", "n3")
    server.write(TOOL, DBUTIL, "0755")
    server.run("dpkg", "--remove", "collective")
    assert server.nodes(HOME) == ["n1/", "n2/", "n3/"]


def test_a_former_collective_of_confluent_is_left_alone(server):
    server.shell("systemctl stop confluent; printf '\\317\\232\\127\\023' >/etc/confluent/cfg/collective;"
                 "chown confluent /etc/confluent/cfg/collective")
    before = server.own_files()
    server.install()
    wait_until(lambda: server.ask("collective", "show")[1] == "Collective mode not enabled on this system\n",
               "the agent to answer")
    server.run("collective", "gencert")
    assert server.has("/etc/collective/privkey.pem")
    assert server.own_files() == before
    rc, _, said = server.ask("collective", "hardware", "enable", "--yes")
    assert rc == 1 and "systemctl start confluent" in said
    server.run("systemctl", "start", "confluent")
    wait_until(lambda: server.version(HOME) == "stand-in", "confluent to take its socket")
    # no member yet, and it has to be invited or to invite: the nodes wait
    server.configure()
    assert "not in a collective yet" in server.run("collective", "hardware", "enable", "--yes")
    assert server.version(BEHIND) == "stand-in" and server.nodes(BEHIND) == []
    server.found()
    assert json.loads(server.run("collective", "hardware", "enable", "--yes", "--json"))["imported"]["nodes"] == 2
    assert server.own_files() == before
    former = server.files_in("cfg")
    server.write(TOOL, DBUTIL, "0755")
    server.run("collective", "hardware", "disable", "--yes")
    assert server.files_in("cfg.before-collective.1") == former and not server.has("/etc/confluent/cfg/collective")


def test_confluent_is_installed_on_a_member(machine):
    machine.install()
    machine.found()
    machine.run("nodedefine", "n1", "collective.manager=mgt1")
    rc, _, said = machine.ask("collective", "hardware", "enable", "--yes")
    assert rc == 1 and "confluent is not installed here" in said
    machine.place()
    answer = json.loads(machine.run("collective", "hardware", "enable", "--yes", "--json"))
    assert "imported" not in answer
    assert machine.has("/etc/collective/cfg/collective") and not machine.has("/etc/confluent/cfg")
    agent = machine.run("systemctl", "show", "-P", "MainPID", "collectived")
    assert machine.version(BEHIND) == "stand-in" and machine.run("nodelist") == "n1\n"
    assert json.loads(machine.run("collective", "hardware", "enable", "--yes", "--json"))["steps"] == []
    assert "is stopped: it was not running before" in machine.run("collective", "hardware", "disable", "--yes")
    assert machine.ask("systemctl", "is-active", "confluent")[0] != 0
    assert machine.run("systemctl", "show", "-P", "MainPID", "collectived") == agent
    wait_until(lambda: "Quorum: True" in machine.run("collective", "show"), "mgt1 to be a member still")


@pytest.mark.takes(60)
def test_interrupted_commands_are_completed_by_repeating_them(server):
    before = server.own_files()
    server.install()
    server.configure()
    for _ in interrupted(server, "enable"):
        assert server.version(BEHIND) == "stand-in" and server.version(HOME) != "stand-in"
        assert server.has("/var/lib/collectived/from-confluent/main.json")
        server.run("collective", "hardware", "disable", "--yes")
        assert server.own_files() == before and server.nodes(HOME) == ["n1/", "n2/"]
    for _ in interrupted(server, "disable"):
        assert server.own_files() == before and server.nodes(HOME) == ["n1/", "n2/"]
        assert not server.has("/etc/systemd/system/confluent.service.d")
        server.run("collective", "hardware", "enable", "--yes")
