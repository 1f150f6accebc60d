"""`collective hardware enable` makes confluent a follower, under systemd and with the shipped units. Confluent is the
stand-in of follower.py if service.cfg names a port, and else that of standin.py."""

import json

import pytest

from harness.base.wait import wait_until
from harness.machines.standin_machine import BEHIND, HOME, MASTER_KEY, SETTINGS, UUID, interrupted, make_follower
from harness.machines.standin_machine import make_machine  # noqa: F401 (a fixture)

pytestmark = pytest.mark.slow


@pytest.fixture(name="server")
def make_server(machine):
    """A confluent of its own, which has the nodes n1 and n2 and a user, and the package beside it."""
    make_follower(machine.furnish()).install()
    return machine


def hardware(server, *args):
    return json.loads(server.run("collective", "hardware", *args, "--json"))


def database(server):
    return server.shell("cd /etc/confluent;"
                        "find cfg service.cfg -type f -printf '%p %u %m ' -exec sha256sum {} + | sort")


def pid(server, unit):
    return server.run("systemctl", "show", "-P", "MainPID", unit)


def expect_following(server, nodes=("n1/", "n2/")):
    shown = hardware(server, "show")
    assert (shown["mode"], shown["bridge"], shown["guard"]) == ("following", "running", "running")
    wait_until(lambda: set(server.nodes(BEHIND)) - {"mgt1/"} == set(nodes), "confluent to have the nodes")
    assert server.run("cat", "/etc/collective/confluent-master.key") == MASTER_KEY + "\n"
    assert server.protocol(HOME, "retrieve", "/users/")[0]["item"]["href"].startswith("alice")
    assert not server.has("/run/collective-dump")
    assert hardware(server, "enable", "--yes")["steps"] == []


def expect_standalone(server, nodes=("n1/", "n2/")):
    assert server.nodes(HOME) == list(nodes) and server.run("cat", "/etc/confluent/service.cfg") == SETTINGS
    assert server.run("cat", "/etc/confluent/cfg/globals") == f"{MASTER_KEY} {UUID}"
    assert server.shell("ls -d /etc/confluent/cfg.next* /run/collective-dump 2>/dev/null || :") == ""
    for path in ("/etc/systemd/system/confluent.service.d", "/etc/collective/confluent-master.key"):
        assert not server.has(path), path
    assert server.ask("systemctl", "is-active", "collectived-bridge")[0] != 0
    assert ":13001 " not in server.run("ss", "-ltn"), "the port is free for confluent"


@pytest.mark.takes(40)
def test_confluent_follows_and_returns(server):
    before = database(server)
    rc, said, _ = server.ask("collective", "hardware", "enable", stdin="n\n")
    assert rc == 1 and "(2 nodes, 1 group)" in said and "deploy operating systems" not in said
    assert database(server) == before and not server.has("/run/collective-dump")

    assert hardware(server, "enable", "--yes")["imported"] == {"nodes": 2, "groups": 0, "users": 1, "usergroups": 0}
    expect_following(server)
    for folder in ([], ["/root/removed-dump"]):
        assert hardware(server, "enable", "--if-needed", *folder)["changed"] is False
    assert UUID in str(server.protocol(HOME, "retrieve", "/uuid"))
    assert server.run("cat", "/etc/confluent/cfg/myname") == "mgt1"
    assert "[http]\nbindport = 4006\n" in server.run("cat", "/etc/confluent/service.cfg")
    assert server.run("find", "/etc/confluent", "!", "-user", "confluent") == "/etc/confluent/collective.conf\n"
    # by this file `confluentdbutil restore` sees that confluent runs
    assert server.run("cat", "/run/confluent/pid") == pid(server, "confluent")

    units = ("collectived", "collectived-bridge", "confluent")
    pids = [pid(server, unit) for unit in units]
    server.install()
    assert [pid(server, unit) == was for unit, was in zip(units, pids)] == [False, True, True]

    hardware(server, "disable", "--yes")
    expect_standalone(server)
    hardware(server, "enable", "--yes")
    server.run("noderemove", "n2")
    server.protocol(HOME, "delete", "/users/alice")
    hardware(server, "disable", "--yes")
    expect_standalone(server, ["n1/"])
    server.protocol(HOME, "create", "/nodes", {"name": "n2"})
    hardware(server, "enable", "--yes")
    assert server.run("nodelist") == "n1\nn2\n" and server.protocol(HOME, "retrieve", "/users/") == []

    server.run("noderemove", "n2")
    hardware(server, "disable", "--yes")
    server.protocol(HOME, "create", "/nodes", {"name": "n2"})
    server.write("/etc/confluent/cfg/globals", f"{MASTER_KEY} {UUID[:-1]}2")
    server.run("chown", "confluent", "/etc/confluent/cfg/globals")
    server.shell("install -d -o confluent /srv/dump;"
                 "runuser -u confluent -- /opt/confluent/bin/confluentdbutil -u dump /srv/dump")
    # With another UUID it may be another confluent, so its database is not taken for the present one.
    rc, _, said = server.ask("collective", "hardware", "enable", "--yes")
    assert rc == 1 and "there is no record" in said and server.nodes(HOME) == ["n1/", "n2/"], said
    hardware(server, "enable", "--yes", "/etc/collective")
    assert server.run("nodelist") == "n1\n"
    rc, _, said = server.ask("collective", "hardware", "enable", "--yes", "/srv/dump")
    assert rc == 0 and f"the collective, which keeps {UUID}" in said
    expect_following(server)


@pytest.mark.takes(40)
def test_a_fed_confluent_is_converted_and_fed_again(server):
    hardware(server, "enable", "--yes", "--feed")
    assert hardware(server, "show")["mode"] == "fed"
    server.run("noderemove", "n2")
    server.protocol(HOME, "delete", "/users/alice")
    steps = hardware(server, "enable", "--dry-run")["steps"]
    assert "follow" in steps and "import" not in steps
    # as after release 0.2.0, which imported no users
    server.run("rm", "/etc/collective/confluent-phase")
    assert hardware(server, "enable", "--yes")["imported"] == {"nodes": 0, "groups": 0, "users": 1, "usergroups": 0}
    expect_following(server, ["n1/"])

    server.write("/etc/confluent-protocol", "--protocol v5")
    server.run("systemctl", "restart", "confluent")
    wait_until(lambda: hardware(server, "show")["version"] == "stand-in", "the new confluent to answer")
    rc, _, said = server.ask("collective", "hardware", "enable", "--yes")
    assert rc == 0 and "protocol version is not v4" in said
    assert hardware(server, "show")["mode"] == "fed"
    assert server.run("cat", "/etc/confluent/service.cfg") == SETTINGS
    wait_until(lambda: hardware(server, "show")["fed"] == 1, "confluent to be fed")


@pytest.mark.takes(30)
@pytest.mark.parametrize("mode", [[], ["--feed"]], ids=["following", "fed"])
def test_disable_hands_over_the_present_or_changes_nothing(server, mode):
    def state():
        return [pid(server, unit) for unit in ("confluent", "collectived-guard")], server.shell(
            "cd /etc; ls confluent collective systemd/system/confluent.service.d; cat confluent/service.cfg")

    def expect_refusal(text):
        before = state()
        for option in ("--dry-run", "--yes"):
            rc, _, said = server.ask("collective", "hardware", "disable", option)
            assert rc == 1 and text in said and "nothing was stopped or changed" in said, said
        assert state() == before and not server.has("/run/collective-dump")

    former = server.files_in("cfg")
    hardware(server, "enable", "--yes", *mode)
    server.run("noderemove", "n2")
    server.run("nodedefine", "n3", "deployment.pendingprofile=alma9", "deployment.apiarmed=once")
    server.protocol(HOME, "delete", "/users/alice")
    server.protocol(HOME, "create", "/users/", {"name": "bob", "role": "Monitor"})

    server.run("touch", "/etc/confluent/refuse")
    expect_refusal("no room for the nodes")
    server.run("rm", "/etc/confluent/refuse")
    server.run("systemctl", "stop", "collectived")
    expect_refusal("systemctl start collectived")
    server.run("systemctl", "start", "collectived")
    wait_until(lambda: server.run("nodeattrib", "n1", "location.u=7"), "the agent to write again")

    assert "with the present database" in hardware(server, "disable", "--yes")["status"]
    expect_standalone(server, ["n1/", "n3/"])
    nodes = server.protocol(HOME, "retrieve", "/stand-in")[0]
    assert nodes["n1"]["location.u"] == "7" and nodes["n3"]["deployment.apiarmed"] == "once"
    assert server.run("cat", "/etc/confluent/cfg/user-names") == '["bob"]'
    assert server.files_in("cfg.before-collective.1") == former
    assert server.run("find", "/etc/confluent", "!", "-user", "confluent") == "/etc/confluent/collective.conf\n"


def test_a_failed_enable_is_taken_back(server):
    def fail_at(call):
        server.write("/opt/fails/systemctl",
                     f'#!/bin/sh\n[ "$*" != "{call}" ] && exec /usr/bin/systemctl "$@"\n', "0755")
        rc, _, said = server.ask("env", "PATH=/opt/fails:/usr/bin:/usr/sbin",
                                 "collective", "hardware", "enable", "--yes")
        assert rc == 1 and "collective hardware disable" in said, said

    before = database(server)
    fail_at("restart collectived.service")
    assert "with its former database" in hardware(server, "disable", "--yes")["status"]
    expect_standalone(server)
    assert database(server) == before

    # After the import, the collective has the present database.
    fail_at("enable --now collectived-bridge.service")
    server.run("noderemove", "n2")
    assert "with the present database" in hardware(server, "disable", "--yes")["status"]
    expect_standalone(server, ["n1/"])


def test_the_dry_run_says_that_confluent_is_too_old_to_follow(server):
    server.write("/etc/confluent-protocol", "--version 3.8.2")
    server.run("systemctl", "restart", "confluent")
    wait_until(lambda: "3.8.2" in str(server.protocol(HOME, "retrieve", "/version")), "confluent to answer")
    rc, out, said = server.ask("collective", "hardware", "enable", "--dry-run")
    assert rc == 0 and "too old to follow the agent: upgrade it to 3.9" in said, said
    assert "In fed mode" in out and "as a follower" not in out


def test_nothing_is_stopped_before_it_is_known_to_work(server):
    def expect_refusal(text):
        for option in ("--dry-run", "--yes"):
            rc, _, said = server.ask("collective", "hardware", "enable", option)
            assert rc == 1 and text in said and "nothing was stopped or changed" in said, said

    def state():
        return pid(server, "confluent"), server.shell(
            "find /etc/confluent /etc/collective /etc/systemd/system /run/collective-dump /var/lib/collectived*"
            " -printf '%p %u %T@\\n' 2>&1 | sort")

    server.protocol(HOME, "update", "/nodes/n1/attributes/current", {"no.such": "attribute"})
    before = state()
    rc, out, said = server.ask("collective", "hardware", "enable", "--dry-run", "--json")
    assert rc == 0 and "no.such" in said and json.loads(out)["missing"]["nodes"] == 2, said
    server.write("/etc/confluent-dump", json.dumps({"keys": {"cryptkey": "*unencrypted:AAAA"}}))
    expect_refusal("no 32-byte master key")
    server.run("rm", "/etc/confluent-dump")
    server.run("mv", "/usr/bin/etcd", "/root")
    expect_refusal("etcd is not installed")
    server.run("mv", "/root/etcd", "/usr/bin")
    server.run("systemd-run", "--unit=other", "python3", "-m", "http.server", "-b", "127.0.0.1", "13004")
    wait_until(lambda: ":13004 " in server.run("ss", "-ltn"), "the port to be taken")
    expect_refusal("port 13004 is in use")
    server.run("systemctl", "stop", "other", "collectived")
    assert hardware(server, "enable", "--dry-run")["missing"]["users"] == 1
    assert state()[0] == before[0] and set(state()[1].splitlines()) - set(before[1].splitlines()) == set()


def test_a_standalone_confluent_manages_its_nodes_unless_their_candidates_exclude_it(server):
    server.protocol(HOME, "update", "/nodes/n1/attributes/current", {"collective.managercandidates": "mgt[1:3]"})
    server.protocol(HOME, "update", "/nodes/n2/attributes/current", {"collective.managercandidates": "mgt2,mgt3"})
    server.protocol(HOME, "create", "/nodes", {"name": "n3", "collective.manager": ""})
    rc, _, said = server.ask("collective", "hardware", "enable", "--yes")
    assert rc == 0 and "1 node gets no manager" in said, said
    assert server.run("nodelist", "collective.manager=mgt1") == "n1\nn3\n"


def test_the_nodes_of_a_confluent_collective_keep_their_managers(server):
    members = {name: {"name": name, "address": "127.0.0.1"} for name in ("mgt1.cluster", "mgt2")}
    server.write("/etc/confluent-dump", json.dumps({"collective": members}))
    server.protocol(HOME, "update", "/nodes/n1/attributes/current", {"collective.manager": "mgt2"})
    rc, _, said = server.ask("collective", "hardware", "enable", "--yes")
    assert rc == 0 and "set member.name" in said, said
    assert server.run("nodeattrib", "n1-n2", "collective.manager").split() == \
        ["n1:", "collective.manager:", "mgt2", "n2:", "collective.manager:"]


def test_a_database_that_was_imported_with_corrections_is_not_refused_again(server):
    users = {f"user{i}": {"role": "Monitor"} for i in range(5000)}
    server.write("/etc/confluent-dump", json.dumps({"collective": {"mgt1": {}, "mgt2": {}},
                                                    "main": {"nodes": {"n1": {}, "n2": {}}, "users": users}}))
    assert server.ask("collective", "hardware", "enable", "--dry-run")[0] == 1
    server.write("/srv/dump/main.json", json.dumps({"nodes": {"n1": {}}}))
    server.write("/srv/dump/globals.json", json.dumps({"confluent_uuid": UUID}))
    server.shell("systemctl stop confluent; systemctl restart collectived; collective restore /srv/dump")
    rc, _, said = server.ask("collective", "hardware", "enable", "--yes")
    assert rc == 0 and said.count("corrected copy") == 1, said
    assert server.run("nodelist") == "n1\n" and hardware(server, "show")["mode"] == "following"


@pytest.mark.takes(90)
def test_interrupted_commands_are_completed_by_repeating_them(server):
    former = server.files_in("cfg")
    for _ in interrupted(server, "enable"):
        expect_following(server)
        hardware(server, "disable", "--yes")
        expect_standalone(server)
    server.run("noderename", "n2", "m0")
    for number in interrupted(server, "disable"):
        expect_standalone(server, [f"m{number - 1}/", "n1/"])
        hardware(server, "enable", "--yes")
        server.run("noderename", f"m{number - 1}", f"m{number}")
    assert server.files_in("cfg.before-collective.1") == former
