"""Managers and their confluents that fail while nodes are worked with."""

import time

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.confluent.hardware import (WITH_CONSOLE, healing, open_console, read_console, simulate, start_simulating,
                                        states)
from harness.member.wire import TEXT, Closed
from harness.network.networks import Namespaces
from harness.standins.follower_hardware import MUTE

COUNT = 1000

FAULTS = {
    "the agent is killed": lambda site: site.agents[1].kill(),
    "the agent is paused": lambda site: site.agents[1].stop(),
    "confluent is killed": lambda site: site.servers[1].process("confluent").kill(),
    "confluent is paused": lambda site: site.servers[1].process("confluent").stop(),
    "the network is cut": lambda site: site.wire.between([site.agents[0].host], [site.agents[1].host], down=True),
}


@pytest.fixture(name="large_site", scope="module")
def make_large_site(shared_site):
    """The site, and {node: its manager}. Half of mgt2's nodes never answer, so that a fault finds its request open."""
    site = start_simulating(shared_site, network=Namespaces())
    managers = simulate(site, COUNT)
    site.run(f"nodeattrib s500-s666 info.note={MUTE}")
    site.serving()
    return site, managers


@pytest.mark.takes(30)
@pytest.mark.confluent
@pytest.mark.parametrize("amid", [False, True], ids=["before", "amid"])
@pytest.mark.parametrize("fault", FAULTS)
def test_each_of_1000_nodes_is_answered_once(large_site, fault, amid):
    """Those of the lost manager with an error that names it, the others as if nothing had happened."""
    site, managers = large_site
    frames = []
    with healing(site, site.servers[1]), site.agents[0].session(timeout=EVENTUALLY) as session:
        if not amid:
            FAULTS[fault](site)
        session.send({"operation": "retrieve", "path": f"/noderange/s1-s{COUNT}/power/state"})
        if amid:
            while not frames or managers[next(iter(frames[-1]["databynode"]))] != "mgt2":
                frames.append(session.receive())
            FAULTS[fault](site)
        began = time.monotonic()
        found = states(frames + session.answer())
        site.seen(f"{fault}: answered after {time.monotonic() - began:.1f} s")
    assert found.keys() == managers.keys()
    lost = {node: about for node, about in found.items() if about != {"state": {"value": "on"}}}
    assert all(about["errorcode"] == 503 and "mgt2" in about["error"] for about in lost.values())
    of_mgt2 = {node for node, manager in managers.items() if manager == "mgt2"}
    assert set() < lost.keys() < of_mgt2 if amid else lost.keys() == of_mgt2


@pytest.mark.takes(30)
@pytest.mark.confluent
def test_a_console_comes_back_after_its_manager_was_lost(new_site):
    """As confluent's nodeconsole does it: it connects again once, and waits."""
    site = start_simulating(new_site)
    simulate(site, 3, WITH_CONSOLE, "collective.managercandidates=mgt1,mgt2")
    mgt1, _, mgt3 = site.agents
    with healing(site, site.servers[0]):
        with mgt3.session(timeout=EVENTUALLY) as session:
            open_console(session, "s1")
            mgt1.kill()
            with pytest.raises(Closed):
                read_console(session, "nothing more")
        with mgt3.session(timeout=EVENTUALLY) as session:
            began = time.monotonic()
            open_console(session, "s1")
            wait_until(lambda: "s1" in site.servers[1].state()["consoles"], "mgt2 to have the console")
            site.seen(f"the console was back after {time.monotonic() - began:.1f} s")
            session.send(b"hello\r", TEXT)
            read_console(session, "hello\r")
        assert mgt3.request("retrieve", "/nodes/s1/description") == [{"description": {"value": "mgt2"}}]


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
@pytest.mark.confluent
def test_an_agent_stops_with_a_console_and_a_watch_open(new_site, limit):
    """Open requests have 3 seconds to be answered. These two are ended."""
    site = start_simulating(new_site)
    simulate(site, 3, WITH_CONSOLE)
    mgt2 = site.agents[1]
    with healing(site, site.servers[1]):
        with mgt2.spawn("watch") as watch, mgt2.session(timeout=EVENTUALLY) as session:
            assert watch.stdout.readline()
            open_console(session, "s1")
            began = time.monotonic()
            mgt2.term()
            assert time.monotonic() - began < limit
            watch.kill()
            with pytest.raises(Closed):
                read_console(session, "nothing more")
        wait_until(lambda: "start /nodes/s1/console/session (skipreplay), asked by root" in mgt2.text,
                   "mgt2 to log the console")
