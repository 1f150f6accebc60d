"""Each member's program for hardware has the nodes that the member manages, with all that it needs for them."""

import hashlib
import os

import pytest

from harness import EVENTUALLY
from harness.base.wait import holds_for, wait_until
from harness.member.agent import AGENT
from harness.member.guard import Group, Guard
from harness.standins.standin import StandIn

# Seconds in which a change has to reach the program. The agent's listing of all nodes, each minute, must not be needed.
PROMPTLY = 15


@pytest.fixture
def servers(world):
    """Two members, each with a program that starts again, empty, when it is shut down."""
    world.options["failover"] = {"delay": 0, "hold_down": 0}
    world.hardware = {}
    members, guards, groups = [], [], []
    for title in ("mgt1", "mgt2"):
        home = os.path.join(world.folder, title)
        groups.append(Group(os.path.join(home, "group")))
        world.options["hardware"] = {"socket": os.path.join(home, "hardware.sock"),
                                     "guard": os.path.join(home, "guard.sock"), "unit": groups[-1].path}
        world.hardware[title] = StandIn(world.options["hardware"]["socket"], "--restarts")
        world.hardware[title].group = groups[-1]
        groups[-1].add(world.hardware[title].process)
        members.append(world.add(members[0], title) if members else world.found()[0])
        guards.append(Guard(AGENT, members[-1].config_file, world.options["hardware"]["guard"]))
    world.settled(members)
    members[0].run("nodegroupdefine rack location.rack=7 hardwaremanagement.manager={node}-bmc console.method=ipmi")
    members[0].run("nodedefine n1-n4 groups=rack")
    members[0].run("nodeattrib n1-n2 collective.manager=mgt1")
    members[0].run("nodeattrib n3-n4 collective.manager=mgt2")
    yield members
    for program in [*world.hardware.values(), *guards]:
        program.process.kill()
    for group in groups:
        group.remove()


def has(world, title, names, deadline=PROMPTLY):
    """Waits until the program behind that member has these nodes, complete; their attributes. Starts the program after
    a planned end, as systemd does."""
    program = world.hardware[title]

    def complete():
        if not program.process.running:
            program.start()
            program.group.add(program.process)
        known = program.nodes()
        assert sorted(known) == sorted(names), known
        assert all("location.rack" in about for about in known.values()), known
        return known
    return wait_until(complete, f"the program of {title} to have {names}", deadline=deadline)


def with_consoles(known):
    return sorted(name for name, about in known.items() if "console.method" in about)


@pytest.mark.smoke
def test_a_program_has_the_nodes_of_its_member_with_flat_attributes(servers, world):
    servers[0].run("nodegroupattrib rack secret.hardwaremanagementpassword=geheim")
    wait_until(lambda: "secret.hardwaremanagementpassword" in world.hardware["mgt1"].nodes().get("n1", {}),
               "the password to arrive")
    known = has(world, "mgt1", ["n1", "n2"])
    assert {key: known["n2"][key] for key in (
        "hardwaremanagement.manager", "location.rack", "secret.hardwaremanagementpassword")} == {
            "hardwaremanagement.manager": "n2-bmc", "location.rack": "7",
            "secret.hardwaremanagementpassword": "geheim"}
    assert not [key for key in known["n2"] if key.startswith("collective.")]
    has(world, "mgt2", ["n3", "n4"])
    # what the program shows through the agent is no secret
    assert "geheim" not in servers[0].text + servers[1].text


def test_a_node_follows_its_manager_and_requests_wait_for_it(servers, world):
    has(world, "mgt1", ["n1", "n2"])
    with servers[0].session() as session:
        session.ask("update", "/nodes/n2/attributes/current", {"collective.manager": "mgt2"})
        assert session.ask("retrieve", "/nodes/n2/power/state") == [{"state": {"value": "on"}}]
    has(world, "mgt1", ["n1"])
    has(world, "mgt2", ["n2", "n3", "n4"])


def test_a_passed_file_reaches_the_program_of_each_manager(servers, tmp_path):
    path = tmp_path / "fw.bin"
    path.write_bytes(b"image")
    for node in ("n1", "n3"):
        with servers[0].session(timeout=EVENTUALLY) as session, open(path, "rb") as f:
            session.send_descriptor({"filename": str(path), "mode": "rb"}, f.fileno())
            assert session.ask("create", f"/nodes/{node}/media/uploads", {"filename": str(path)}) == [
                {"created": hashlib.sha256(b"image").hexdigest()}]


@pytest.mark.usefixtures("short_leases")
def test_a_failover_feeds_only_the_difference(servers, world):
    servers[0].run("nodeattrib n1-n4 collective.managercandidates=mgt1,mgt2")
    has(world, "mgt1", ["n1", "n2"])
    has(world, "mgt2", ["n3", "n4"])
    before = len(world.hardware["mgt1"].asked())
    # The guard kills a program whose agent no longer renews the lease.
    world.hardware["mgt2"].process.expect_exit()
    servers[1].kill()
    has(world, "mgt1", ["n1", "n2", "n3", "n4"], PROMPTLY + servers[1].ttl)
    changed = [path for operation, path in world.hardware["mgt1"].asked()[before:] if operation == "create"]
    assert {name for path in changed for name in path.split()[-1].split(",")} == {"n3", "n4"}


def test_a_restart_of_either_program_ends_with_the_same_nodes(servers, world):
    program = world.hardware["mgt1"]
    has(world, "mgt1", ["n1", "n2"])
    wait_until(lambda: servers[0].machines()["hardware"]["state"] == "fed", "the agent to say so")
    before = len(program.asked())
    servers[0].restart()
    wait_until(lambda: servers[0].machines()["hardware"]["state"] == "fed", "the agent to know them again")
    assert [operation for operation, _ in program.asked()[before:] if operation != "retrieve"] == []
    program.process.kill()
    has(world, "mgt1", ["n1", "n2"])
    wait_until(lambda: with_consoles(program.nodes()) == ["n1", "n2"], "consoles")


@pytest.mark.usefixtures("short_leases")
def test_without_quorum_power_stays_and_consoles_end(servers, world):
    has(world, "mgt1", ["n1", "n2"])
    wait_until(lambda: with_consoles(world.hardware["mgt1"].nodes()) == ["n1", "n2"], "consoles")
    program = world.hardware["mgt1"]
    program.process.expect_exit()
    servers[0].network("blackhole")
    servers[0].loses_quorum()
    # by the agent or by the guard, whoever is first
    wait_until(lambda: not program.process.running or "shutdown /" in program.process.text,
               "all consoles to end", deadline=PROMPTLY)
    wait_until(lambda: not with_consoles(has(world, "mgt1", ["n1", "n2"])),
               "the nodes without consoles", deadline=PROMPTLY)
    with servers[0].session() as session:
        session.send({"operation": "retrieve", "path": "/nodes/n1/power/state"})
        assert session.receive() == {"state": {"value": "on"}}
        assert "stale" in session.receive()
    holds_for(lambda: not with_consoles(program.nodes()), 2, "there are no consoles")
    servers[0].network("pass")
    wait_until(lambda: with_consoles(program.nodes()) == ["n1", "n2"], "consoles again")


def test_a_pinned_key_goes_to_the_next_manager(servers, world):
    has(world, "mgt1", ["n1", "n2"])
    pin = "pubkeys.tls_hardwaremanager"
    world.hardware["mgt1"].tell("n1", {pin: "sha512$abc"})
    wait_until(lambda: "sha512$abc" in servers[1].run(f"nodeattrib n1 {pin}"), "the database to have the key")
    servers[1].run("nodeattrib n1 collective.manager=mgt2")
    wait_until(lambda: world.hardware["mgt2"].nodes().get("n1", {}).get(pin) == "sha512$abc", "mgt2 to have it")
