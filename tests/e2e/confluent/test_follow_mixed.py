"""Members whose confluents follow, beside members whose programs are fed."""

import os

import pytest

from harness.base.wait import wait_until
from harness.deployment.installer import STEPS, Installer, arm
from harness.standins.standin import StandIn

pytestmark = pytest.mark.confluent


@pytest.fixture(name="following")
def make_following(new_site, each_etcd):
    """mgt1 alone; programs that a test adds to `fed` are ended after it."""
    site = new_site(etcd=each_etcd).start(1)
    site.fed = []
    yield site
    for program in site.fed:
        program.process.kill()


def install_beside(site, agent, program):
    """The agent manages n2 with the program; n2 is installed from mgt1, whose writes wait for no fed member."""
    server = site.servers[0]
    site.settled([server.agent, agent])
    arm(site, "n2", "collective.manager=mgt2", "hardwaremanagement.method=ipmi", servers=[server])
    wait_until(lambda: list(program.nodes()) == ["n2"], "the program to be fed")
    node = Installer("n2", server.state()["uuid"])
    for step in STEPS:
        assert node.step(step, server, site.ttl / 2), step
    wait_until(lambda: "tiny" in agent.run("nodeattrib n2 deployment.profile"), "mgt2 to know the profile")
    for one in (server.agent, agent):
        assert one.request("retrieve", "/nodes/n1/power/state") == [{"state": {"value": "on"}}]
        assert one.request("retrieve", "/nodes/n2/power/state") == [{"state": {"value": "on"}}]
    assert "mgt2" in server.error("n2")


@pytest.mark.takes(5)
def test_a_member_that_feeds_works_beside_one_that_is_followed(following):
    """Also with what only a following confluent writes: a user, the site's UUID, a node's key."""
    agent = following.agent("mgt2", start=False, name="mgt2")
    agent.config["hardware"] = {"socket": os.path.join(agent.home, "hardware.sock")}
    following.fed.append(StandIn(agent.config["hardware"]["socket"]))
    assert following.servers[0].control("replay", "create user", {}) is None
    following.join(agent.start())
    install_beside(following, agent, following.fed[0])
    assert "error" not in agent.text


def test_a_fed_manager_drives_the_outlets_and_bays_of_its_nodes(following):
    for name in ("mgt2", "mgt3"):
        agent = following.agent(name, start=False, name=name)
        agent.config["hardware"] = {"socket": os.path.join(agent.home, "hardware.sock")}
        following.fed.append(StandIn(agent.config["hardware"]["socket"]))
        following.join(agent.start())
    following.settled(following.agents)
    following.run("nodedefine box collective.manager=mgt3")
    following.run("nodedefine n2 collective.manager=mgt2 power.pdu=box enclosure.manager=box enclosure.bay=1")
    program = following.fed[0]
    wait_until(lambda: set(program.nodes()) == {"n2", "box"}, "the program to be fed")
    for path in ("/nodes/n2/power/inlets/all", "/nodes/n2/power/reseat"):
        answer = following.servers[0].agent.request("retrieve", path)
        assert ("retrieve", path) in program.asked(), answer


@pytest.mark.takes(5)
def test_a_confluent_with_an_unknown_protocol_is_reported_and_can_be_fed(following):
    server = following.server("mgt2")
    following.fed.append(StandIn(server.socket, "--protocol", "v5"))
    server.revive(["bridge", "agent"])
    following.join(server.agent)
    server.agent.process.wait_for_line("repeat collective hardware enable, so that the agent sends it")
    os.remove(server.agent.path("confluent-master.key"))
    install_beside(following, server.agent.restart(), following.fed[0])
