"""Managers and their programs that fail while nodes are worked with."""

import time

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.confluent.hardware import managed, states, with_programs
from harness.etcd.hosting import External
from harness.member.wire import TEXT, Closed
from harness.network.networks import Namespaces

COUNT = 1000


@pytest.fixture(name="start")
def make_start(new_site):
    """Makes three members on a wire, with 1,000 nodes."""
    worlds = []

    def start(*args):
        world = new_site(etcd=External(), network=Namespaces(), confluent=None)
        worlds.append(world)
        members = with_programs(world, "--any", *args)
        return members, managed(members, COUNT)
    yield start
    for world in worlds:
        for program in world.hardware.values():
            program.process.cont()
            program.process.kill()


def cut(world, members):
    world.wire.between([members[0].host], [members[1].host], down=True)


FAULTS = {
    "the agent is killed": lambda world, members: members[1].kill(),
    "the agent is paused": lambda world, members: members[1].stop(),
    "the program is killed": lambda world, members: world.hardware["mgt2"].process.kill(),
    "the program is paused": lambda world, members: world.hardware["mgt2"].process.stop(),
    "the network is cut": cut,
}


@pytest.mark.takes(30)
@pytest.mark.parametrize("amid", [False, True], ids=["before", "amid"])
@pytest.mark.parametrize("fault", FAULTS)
def test_each_of_1000_nodes_is_answered_once(start, fault, amid):
    """Those of the lost manager with an error that names it, the others as if nothing had happened."""
    members, managers = start("--pace", "0.003")
    world = members[0].world
    frames = []
    with members[0].session(timeout=EVENTUALLY) as session:
        if not amid:
            FAULTS[fault](world, members)
        session.send({"operation": "retrieve", "path": f"/noderange/n1-n{COUNT}/power/state"})
        if amid:
            frames = [session.receive() for _ in range(100)]
            FAULTS[fault](world, members)
        began = time.monotonic()
        found = states(frames + session.answer())
        world.seen(f"{fault}: answered after {time.monotonic() - began:.1f} s")
    assert found.keys() == managers.keys()
    for node, about in found.items():
        if about != {"state": {"value": "on"}}:
            assert managers[node] == "mgt2" and about["errorcode"] == 503 and "mgt2" in about["error"]
    lost = sum("errorcode" in about for about in found.values())
    assert lost > 0 if amid else lost == sum(m == "mgt2" for m in managers.values())


def console(session):
    session.send({"operation": "start", "path": "/nodes/n1/console/session",
                  "parameters": {"skipreplay": "True"}})
    assert session.receive() == {"started": 1}
    return session.receive()


@pytest.mark.takes(30)
def test_a_console_comes_back_after_its_manager_was_lost(world):
    """As confluent's nodeconsole does it: it connects again once, and waits."""
    members = with_programs(world, "--any")
    managed(members, 3)
    with members[2].session(timeout=EVENTUALLY) as session:
        assert world.hardware["mgt1"].path in console(session)
        members[0].kill()
        with pytest.raises(Closed):
            session.receive()
    with members[2].session(timeout=EVENTUALLY) as session:
        began = time.monotonic()
        assert world.hardware["mgt1"].path not in console(session)
        world.seen(f"the console was back after {time.monotonic() - began:.1f} s")
        session.send(b"hello\r", TEXT)
        assert session.receive() == "hello\r"
    with members[2].session() as session:
        assert session.ask("retrieve", "/nodes/n1/power/state") == [{"state": {"value": "on"}}]
    for program in world.hardware.values():
        program.process.kill()


@pytest.mark.timing
@pytest.mark.usefixtures("short_leases")
def test_a_member_without_a_program_says_what_is_missing(world):
    world.options["hardware"] = {"socket": "/nonexistent/api.sock"}
    members = world.collective(2)
    with members[0].session() as session:
        session.ask("create", "/nodes", {"name": "n1", "collective.manager": "mgt2"})
        began = time.monotonic()
        (frame,) = session.ask("retrieve", "/nodes/n1/power/state")
        assert time.monotonic() - began < 2
    assert frame["errorcode"] == 503
    assert frame["error"].startswith("mgt2: ") and "collective hardware enable" in frame["error"]


@pytest.mark.parametrize("limit", [10, pytest.param(2.5, marks=pytest.mark.timing)], ids=["ends", "at_once"])
@pytest.mark.usefixtures("short_leases")
def test_an_agent_stops_with_a_console_and_a_watch_open(world, limit):
    """Open requests have 3 seconds to be answered. These two are ended."""
    members = with_programs(world, "--any")
    managed(members, 3)
    with members[1].spawn("watch") as watch, members[1].session(timeout=EVENTUALLY) as session:
        assert watch.stdout.readline()
        console(session)
        began = time.monotonic()
        members[1].term()
        assert time.monotonic() - began < limit
        watch.kill()
        with pytest.raises(Closed):
            session.receive()
    wait_until(lambda: "start /nodes/n1/console/session (skipreplay), asked by root" in members[1].text,
               "mgt2 to log the console")
    for program in world.hardware.values():
        program.process.kill()
