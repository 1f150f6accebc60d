"""What status says about an external etcd, also before the first invitation, and how its lines read together."""

import json
import re

import pytest

from harness.base.certs import Authority
from harness.base.wait import wait_until
from harness.etcd.hosting import External
from harness.member.findings import findings, wait_finding, wait_no_finding
from harness.network.networks import Namespaces


def screen(member, *options):
    out = member.collective("status", *options).out
    print(out)
    assert re.sub(r"\(.*\)", "", out.splitlines()[0]).count(": ") == 1
    return out


@pytest.mark.takes(15)
def test_the_external_etcd_is_tested_before_the_first_invitation(new_site):
    site = new_site(etcd=External(tls="server", auth=True), confluent=None)
    mgt1 = site.agent("mgt1", name="mgt1", proxied=False)
    good = dict(mgt1.config["etcd"])

    def expect_error(pattern):
        out = screen(mgt1)
        assert out.startswith("Collective is DEGRADED: mgt1 can't use the external etcd\n")
        assert re.search(f"warning .*{pattern}", out) and "collective invite" not in out and "txn" not in out

    mgt1.use_password("app", "mistyped")
    expect_error("password")
    mgt1.use_password("app", "apppw")
    # Without etcd.ca the agent parses the system's long list, which with sanitizers can outlast the connect timeout.
    other_ca = Authority(f"{site.folder}/other-ca").ca
    for change, error in (({"ca": other_ca}, "certificate"), ({"prefix": "/other/"}, "permission"),
                          ({"allow_loopback": None}, "loopback")):
        mgt1.config["etcd"] = {name: value for name, value in (good | change).items() if value}
        mgt1.restart()
        expect_error(error)
    mgt1.config["etcd"] = good
    mgt1.restart()
    site.cluster.members[0].kill()
    expect_error("refused")
    wait_finding(mgt1, "etcd_access")
    site.cluster.members[0].restart()
    assert re.match("(?s)Collective is OK.* usable\n.*Before you define nodes, run: collective invite", screen(mgt1))
    assert not site.etcd.list(site.key(""))
    mgt1.invite("mgt2")
    mgt1.run("nodedefine n1")
    assert "on a member: collective invite mgt2" in screen(site.agent("mgt2", name="mgt2"))


def test_endpoints_that_the_agent_has_not_read_yet_are_the_first_step(new_site):
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1")
    assert "Define a node" in screen(mgt1)
    mgt1.config["etcd"]["endpoints"] = ["http://etcd.invalid:2379"]
    mgt1.write_config()
    assert "systemctl restart collectived" in findings(mgt1, "standalone")[0]["remedy"]


def test_the_servers_of_an_external_etcd_are_shown(world3):
    mgt1, _ = world3.found()
    out = screen(mgt1, "--wait")
    assert re.findall(r"\n(e\d) +(\S+) +voter, in sync", out) == [(e.name, e.url) for e in world3.cluster.members]
    leader = world3.cluster.wait_leader()
    lost = [one for one in world3.cluster.members if one is not leader][-1]
    lost.kill()
    wait_until(lambda: f"{lost.url}  voter, DOWN" in screen(mgt1, "--wait", "--timeout", "0"), "the lost server")


def test_a_port_of_an_offline_member_is_not_reported(world):
    mgt1, mgt2, mgt3 = world.collective(3)
    # A stopped agent can't withdraw what it has shared.
    mgt2.process.stop()
    row = {"id": "member_port", "level": "warning", "text": "mgt2 can't reach mgt3", "peer": "mgt3"}
    world.etcd.put(world.key("status/mgt2"), json.dumps({"findings": [row]}))
    wait_finding(mgt1, "member_port", "mgt2")
    mgt3.kill()
    world.etcd.delete(world.key("active/mgt3"))
    wait_finding(mgt1, "offline", "mgt3")
    assert not findings(mgt1, "member_port", "mgt2") and not findings(mgt1, "offline", "mgt2")
    mgt2.process.cont()


@pytest.mark.takes(20)
def test_a_renumbered_member_shows_its_new_address(new_site):
    site = new_site(etcd=External(), network=Namespaces(), confluent=None)
    mgt1 = site.agent("mgt1", name="mgt1", start=False)
    del mgt1.config["member"]["address"]
    mgt1.start().invite("mgt2")
    former = mgt1.host.ip
    assert f"mgt1    {former} " in screen(mgt1, "--wait")
    site.wire.readdress(mgt1.host)
    assert f"mgt1    {mgt1.host.ip} " in screen(mgt1)
    assert wait_finding(mgt1, "address_lost")["text"].endswith(former)
    wait_no_finding(mgt1.restart())
