"""Confluent is upgraded on one member at a time, as following.md says: from CONFLUENT to CONFLUENT_NEXT."""

import os

import pytest

from harness.base.wait import wait_until
from harness.confluent.real import version
from harness.deployment.installer import STEPS, Installer, arm

NEXT = os.environ.get("CONFLUENT_NEXT")


def upgrade(site, server):
    assert server.agent.collective("drain", server.title).rc == 0
    server.confluent.kill()
    server.system.run("mount", "-n", "--bind", NEXT, "/opt/confluent")
    server.start("confluent")
    site.heal()
    assert version(NEXT) in str(server.ask("retrieve", "/version"))
    assert server.agent.collective("undrain", server.title).rc == 0
    site.run("nodeattrib n1-n3 collective.manager=mgt{n1}")
    site.serving()


@pytest.mark.real_confluent
@pytest.mark.skipif(not NEXT, reason="CONFLUENT_NEXT names no other version")
@pytest.mark.takes(90)
def test_consoles_power_and_installations_work_after_each_step(new_site):
    site = new_site().start()
    site.run("nodeattrib n1 net.a.mtu=9000")
    for turn, upgraded in enumerate(site.servers):
        upgrade(site, upgraded)
        assert upgraded.value("n1", "net.a.mtu") == "9000"
        for manager, node in zip(site.servers, ("n1", "n2", "n3")):
            wait_until(lambda m=manager, n=node: m.state()["connected"] == [n], f"the console of {node}")
            for server in site.servers:
                assert server.ask("retrieve", f"/nodes/{node}/power/state") == [{"state": {"value": "on"}}]
        arm(site, f"new{turn}")
        installer = Installer(f"new{turn}", upgraded.state()["uuid"])
        for number, step in enumerate(STEPS, turn):
            assert installer.step(step, site.servers[number % 3]), step
