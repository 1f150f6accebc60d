"""Confluent is upgraded on one member at a time, without systemd. Real ones go from CONFLUENT to CONFLUENT_NEXT."""

import json
import os
import shlex

import pytest

from harness.base.wait import wait_until
from harness.confluent.confluents import StandIns
from harness.confluent.real import version
from harness.deployment.installer import STEPS, Installer, arm
from harness.member.findings import wait_finding
from harness.standins.follower_database import VERSIONS

NEXT = os.environ.get("CONFLUENT_NEXT")


@pytest.mark.stand_in
@pytest.mark.takes(12)
def test_nodes_without_a_method_stay_with_version_3(new_site):
    def collective(*words):
        answer = first.agent.collective(*words)
        assert answer.rc == 0, answer
        return answer

    def managed_by(name):
        return site.run(f"nodelist old@collective.manager={name}").split()

    site = new_site(confluent=StandIns(versions=[min(VERSIONS)]))
    site.start_servers(3)
    first = site.servers[0]
    site.run("nodegroupdefine old bmc=127.0.0.1 collective.managercandidates=mgt[1:3] collective.manager=mgt2")
    site.run("nodedefine o1-o4 groups=old")
    collective("status", "--wait")
    first.process("confluent").kill()
    first.version = max(VERSIONS)
    first.revive(["confluent"])

    finding = wait_finding(first.agent, "no_method")
    assert finding["text"].endswith("confluent 4 needs: o[1:4]")
    report = json.loads(first.agent.collective("check", "--json").out)
    assert not report["ok"] and finding["text"] in [row["text"] for row in report["findings"]]
    wait_until(lambda: "4 to mgt3" in collective("plan", "--without", "mgt2").out, "a plan without mgt1")
    assert "o[1:4] can use only confluent 3" in collective("rebalance").err
    assert len(managed_by("mgt2")) == len(managed_by("mgt3")) == 2
    assert "confluent 3" not in collective("drain", "mgt2").err and len(managed_by("mgt3")) == 4
    assert "o[1:4] need confluent 3" in collective("drain", "mgt3").err and len(managed_by("mgt1")) == 4

    site.run(*shlex.split(finding["remedy"].split(": ")[1]))
    collective("undrain", "mgt2")
    collective("undrain", "mgt3")
    assert "different versions of confluent" in collective("status", "--wait").out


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
