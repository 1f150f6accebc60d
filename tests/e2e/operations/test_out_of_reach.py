"""Planned work at a site where one member can't reach BMCs that the others reach."""

import json

import pytest

from harness import EVENTUALLY
from harness.base.ports import free_port
from harness.base.wait import wait_until
from harness.manual.browser import DIRECT
from harness.manual.typist import Room
from harness.member.findings import wait_finding, wait_no_finding
from harness.network.probed import ProbedBmcs

pytestmark = pytest.mark.needs("root")


class SlowRoom(Room):
    """Its servers are off for longer than their lease, as real ones are. Otherwise only the agent would restart."""

    def switch_off(self, name):
        super().switch_off(name)
        wait_finding(self.servers["mgt1"], "offline", name, deadline=EVENTUALLY)


@pytest.mark.takes(90)
@pytest.mark.usefixtures("short_leases")
def test_a_server_that_boots_without_a_network_of_bmcs_is_not_counted_on(new_site, tmp_path):
    """mgt2 is a candidate for both racks, and loses the first. Only mgt1 is another candidate for that."""
    def prepare(agent):
        bmcs.prepare(agent)
        agent.config.setdefault("status", {})["listen"] = f"127.0.0.1:{free_port()}"

    def refusal(*words):
        answer = mgt3.collective(*words)
        assert answer.rc == 1, answer
        return answer.out + answer.err

    def nodes_of(name):
        return sorted(node for node, manager in site.managers().items() if manager == name)

    site = new_site(confluent=None, failover={"start_delay": 1, "hold_down": 1})
    bmcs = ProbedBmcs(site, racks=2, places=4)
    mgt1, mgt2, mgt3 = site.grown(3, prepare=prepare)
    room = SlowRoom(site, tmp_path, [mgt1, mgt2, mgt3])
    mgt1.run(f"nodedefine r1n[1:4] {bmcs.attributes} collective.managercandidates=mgt1,mgt2 collective.manager=mgt2")
    mgt1.run(f"nodedefine r2n[1:4] {bmcs.attributes} collective.managercandidates=mgt2,mgt3 collective.manager=mgt3")
    network = f"{bmcs.subnet('mgt2', 1)}.0/24"
    loss = f"mgt2 can't reach the BMCs in {network}"

    room.before_reboot = lambda name: bmcs.cut.add((name, 1))
    room.shell("reboot-in-turn mgt2 mgt3 mgt1", status=1, interrupt_at=[loss, "interrupt once more"])
    assert "mgt2 has not probed the BMCs yet" in room.errors and "mgt2 stays drained" in room.errors
    assert room.booted == ["mgt2"] and nodes_of("mgt2") == []
    mgt1.run("collective undrain mgt2 --stop")

    finding = wait_finding(mgt3, "bmcs_out_of_reach", "mgt2")
    assert network in finding["remedy"] and "collective on --here nodepower r1n" in finding["remedy"]
    wait_until(lambda: room.status()["tolerated"] == 0, "the status to count on no reserve")
    with DIRECT.open(f"http://{mgt3.config['status']['listen']}/metrics") as answer:
        assert 'collective_member_nodes_out_of_reach{member="mgt2"} 4\n' in answer.read().decode()
    assert json.loads(mgt3.collective("candidates", "r1n1", "--json").out)["candidates"][0]["available"] == ["mgt1"]

    left = "4 nodes would be left with mgt2, which can't reach their BMCs: r1n[1:4]"
    assert left in refusal("status", "--can-stop", "mgt1") and left in refusal("drain", "mgt1", "--stop")
    assert f"no other candidate works for r1n[1:4]; {loss}" in refusal("drain", "mgt1")
    assert "4 to mgt2 (which can't reach the BMCs of 4)" in mgt3.collective("plan", "--without", "mgt1").out
    mgt1.run("collective status --can-stop mgt3")

    answer = mgt3.collective("rebalance")
    assert answer.rc == 0, answer
    assert nodes_of("mgt2") == ["r2n1", "r2n2"]

    bmcs.cut.clear()
    wait_no_finding(mgt3, "bmcs_out_of_reach", deadline=30)
    mgt3.run("collective status --can-stop mgt1")
    assert nodes_of("mgt2") == ["r2n1", "r2n2"]
