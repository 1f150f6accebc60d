"""Names of BMCs that only some members resolve."""

import json
import os
import pathlib

import pytest

from harness.base.wait import wait_until
from harness.etcd.hosting import External
from harness.network.names import NameServer
from harness.standins.standin import StandIn

pytestmark = pytest.mark.needs("root")


def start(site, title, names):
    """The member has a program for hardware, and a hosts file of its own."""
    member = site.agent(title, start=False, name=title)
    member.hosts = pathlib.Path(member.home, "hosts")
    member.hosts.write_text("127.0.0.1 localhost\n", "ascii")
    names.files["/etc/hosts"] = member.hosts
    member.enter = names.enter
    member.config["hardware"] = {"socket": os.path.join(member.home, "hardware", "api.sock")}
    site.cleanup.callback(StandIn(member.config["hardware"]["socket"], "--any").process.kill)
    return member.start()


def check(member):
    report = json.loads(member.collective("check", "--json").out)
    return [row["text"] for row in report["findings"] if row["id"].startswith("names_")]


@pytest.mark.takes(15)
@pytest.mark.parametrize("count", [4, pytest.param(10000, marks=pytest.mark.slow)])
def test_check_and_drain_compare_the_candidates(new_site, count):
    site = new_site(etcd=External(), confluent=None)
    names = NameServer(site.folder)
    site.cleanup.callback(names.close)
    mgt1, mgt2 = start(site, "mgt1", names), start(site, "mgt2", names)
    site.join(mgt2)
    site.settled([mgt1, mgt2])
    site.run("nodegroupdefine compute bmc={node}-bmc collective.managercandidates=mgt1,mgt2 collective.manager=mgt1")
    site.run(f"nodedefine n1-n{count},dark groups=compute")
    lines = [f"127.1.{n // 256}.{n % 256}\tN{n}-bmc.example N{n}-bmc # BMC\r\n" for n in range(1, count + 1)]
    mgt1.hosts.write_text("".join(lines), "ascii")
    mgt2.hosts.write_text("".join(lines[3:]), "ascii")
    names.names["n3-bmc"] = "127.1.0.3"
    unknown = "mgt2 can't resolve the BMCs of 2 nodes, unlike another candidate: n[1:2]"
    wait_until(lambda: check(mgt1) == [unknown], "both members to have their programs and the nodes")
    wait_until(lambda: mgt2.collective("status", "--can-stop", "mgt1").rc == 0,
               "the program of mgt1 to have time for the question about its jobs")
    advice = mgt2.collective("status", "--can-stop", "mgt1")
    assert advice.rc == 0 and f"Warning: {unknown}. Add the names" in advice.err, advice
    assert "resolve" not in mgt1.collective("status", "--can-stop", "mgt2").err
    planned = mgt1.collective("rebalance", "--dry-run", "n1")
    assert planned.rc == 0 and "mgt2 can't resolve the BMC of 1 node, unlike another candidate: n1." in planned.err
    assert "resolve" not in mgt1.collective("rebalance", "--dry-run", "n3").err
    drained = mgt2.collective("drain", "mgt1")
    assert drained.rc == 0 and f"Warning: {unknown}. Add the names" in drained.err
    mgt2.hosts.write_text("".join(lines), "ascii")
    assert check(mgt1) == []
    names.silent = True
    mgt2.hosts.write_text("", "ascii")
    assert f"mgt2 has not resolved the BMCs of {count + 1} nodes in time" in [
        text.replace(",", "") for text in check(mgt1)]
