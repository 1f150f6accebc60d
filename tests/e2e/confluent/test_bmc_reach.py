"""A member that can't reach BMCs hands their nodes over, and nothing else that happens to BMCs moves a node."""

import contextlib
import itertools
import time

import pytest

from harness.base.wait import holds_for, wait_until
from harness.confluent.real import CONFLUENT
from harness.etcd.hosting import LONG_TTL
from harness.faults import bmc_site
from harness.member.findings import findings, wait_finding, wait_no_finding

pytestmark = [pytest.mark.needs("root"), pytest.mark.confluent]

DELAY = 10  # hardware.delay
PROMISE = DELAY + 60  # seconds until the nodes have moved


def start(new_site, **arguments):
    return bmc_site.start(new_site, hardware={"delay": DELAY}, **arguments)


def define_machines(site):
    """Each server gets a node without a BMC."""
    for number, server in enumerate(site.servers, 1):
        site.run(f"nodedefine vm{number} collective.manager={server}",
                 f"collective.managercandidates={','.join(map(str, site.servers))}")


def moved_since(site, writes):
    return sorted(node for node, revision in site.manager_writes().items() if revision != writes[node])


def wait_moved(site, writes, nodes, deadline=PROMISE):
    """These nodes, and no others."""
    wait_until(lambda: set(nodes) <= set(moved_since(site, writes)), f"{nodes} to move", deadline=deadline, every=0.5)
    assert moved_since(site, writes) == sorted(nodes)


def is_undisturbed(site, writes):
    """No node has moved, no member is said to lack BMCs, and each can be stopped."""
    assert moved_since(site, writes) == []
    for agent in site.agents:
        assert findings(agent, "bmcs_out_of_reach") == []
        answer = agent.collective("status", "--can-stop", agent.title)
        assert answer.rc == 0, answer
    return True


@pytest.mark.essential
@pytest.mark.takes(60)
def test_a_member_that_loses_one_vlan_gives_up_only_that_rack(new_site):
    site = start(new_site, size=2)
    mgt1, mgt2 = site.servers
    lost, _, dark = (site.add_rack(name, size=4) for name in ("lost", "kept", "dark"))
    define_machines(site)
    writes = site.manager_writes()
    with dark.dark(), lost.without_vlan(mgt2.host):
        wait_moved(site, writes, ["lost2", "lost4"])
        assert site.managed_by(mgt2) == ["dark2", "dark4", "kept2", "kept4", "vm2"]
        finding = wait_finding(mgt1.agent, "bmcs_out_of_reach", "mgt2")
        assert finding["level"] == "warning" and f"mgt2 can't reach the BMCs in {lost.prefix}," in finding["text"]
        assert "nodepower lost" in finding["remedy"]
        wait_until(lambda: f"mgt2 can't reach the BMCs in {lost.prefix}" in mgt1.agent.collective("history").out,
                   "the history to say why")


@pytest.mark.takes(150)
def test_a_lost_route_moves_the_nodes_although_nobody_uses_them(new_site):
    site = start(new_site)
    mgt1, mgt2, _ = site.servers
    racks = [site.add_rack("a", size=3), site.add_rack("b", size=3, ipv6=True, named=True),
             site.add_rack("c", size=3, method="redfish", named=True),
             site.add_rack("d", size=3, method="redfish", ipv6=True)]
    define_machines(site)
    writes = site.manager_writes()
    with site.lost_route(mgt2):
        wait_moved(site, writes, ["a2", "b2", "c2", "d2"])
        assert site.managed_by(mgt2) == ["vm2"]
        wait_finding(mgt1.agent, "bmcs_out_of_reach", "mgt2")
        site.serving()
        assert site.power_errors(mgt2, "a,b") == {}
        assert mgt1.agent.collective("rebalance").rc == 0
        assert all(node.startswith("vm") for node in site.managed_by(mgt2))
        writes = site.manager_writes()
    wait_no_finding(mgt1.agent, "bmcs_out_of_reach")
    holds_for(lambda: moved_since(site, writes) == [], 2 * DELAY, "nothing moves back", every=1)
    for rack in racks[2:]:
        assert any(bmc.connections for bmc in rack.bmcs.values())
        assert not any(bmc.received for bmc in rack.bmcs.values()), "a probe sends nothing to a web server"


@pytest.mark.takes(100)
def test_a_member_that_cannot_resolve_the_names_of_bmcs_gives_up_their_nodes(new_site):
    site = start(new_site, size=2, ttl=LONG_TTL)
    mgt2 = site.servers[1]
    site.add_rack("a", size=4)
    site.add_rack("b", size=4, named=True)
    mgt2.hosts.write_text(bmc_site.LOCALHOST, "ascii")
    writes = site.manager_writes()
    mgt2.agent.restart()
    wait_moved(site, writes, ["b2", "b4"])


@pytest.mark.takes(300)
def test_faults_that_all_members_share_move_nothing_and_refuse_no_stop(new_site):
    def stays(seconds):
        holds_for(lambda: is_undisturbed(site, writes), seconds, "the site is undisturbed", every=2)

    site = start(new_site)
    racks = {name: site.add_rack(name, size=6 if name == "flashed" else 3)
             for name in ("dark", "switched", "flashed", "lossy", "dropped", "password")}
    racks |= {name: site.add_rack(name, size=3, method="redfish") for name in ("noisy", "rejected")}
    site.run("nodegroupattrib password bmcpass=mistyped")
    define_machines(site)
    writes = site.manager_writes()
    with contextlib.ExitStack() as faults:
        for fault in (racks["dark"].dark(), racks["lossy"].losing(3), racks["noisy"].losing(3),
                      racks["dropped"].firewall("drop"), racks["rejected"].firewall("reject")):
            faults.enter_context(fault)
        if CONFLUENT:
            site.serving()
            assert sorted(site.power_errors(site.servers[0], "password")) == racks["password"].nodes
        # These times are no multiples of a round, so the changes meet the members in different steps.
        flashed = racks["flashed"]
        for seconds, alive in zip((3, 7, 13, 21, 45), itertools.cycle(reversed(flashed.nodes))):
            with flashed.dark(*(node for node in flashed.nodes if node != alive)):
                with racks["switched"].dark():
                    stays(seconds)
                stays(seconds)
        # The same site does notice a loss, also in a network that loses packets.
        with racks["lossy"].without_vlan(site.servers[1].host):
            wait_moved(site, writes, ["lossy2"], deadline=2 * PROMISE)


@pytest.mark.takes(120)
def test_the_warning_about_a_dark_room_ends_when_it_comes_up(new_site):
    site = start(new_site, size=2)
    mgt1, mgt2 = site.servers
    rack = site.add_rack("a", size=4)
    site.serving()
    assert site.power_errors(mgt1, "a") == {}
    writes = site.manager_writes()
    with site.lost_route(mgt1), site.lost_route(mgt2):
        wait_until(lambda: sorted(site.power_errors(mgt1, "a")) == rack.nodes, "all requests to fail")
        for server in site.servers:
            wait_finding(mgt1.agent, "nodes_failing", server.title)
        holds_for(lambda: moved_since(site, writes) == [], PROMISE, "no node moves", every=1)
        assert findings(mgt1.agent, "bmcs_out_of_reach") == []
    wait_no_finding(mgt1.agent, "nodes_failing")
    assert moved_since(site, writes) == []


@pytest.mark.takes(200)
def test_a_member_of_the_last_release_is_neither_judged_nor_a_witness(new_site):
    site = start(new_site, last_release=["mgt3"])
    mgt1, mgt2, mgt3 = site.servers
    site.add_rack("a")
    site.add_rack("b", size=2, candidates=[mgt2, mgt3])
    writes = site.manager_writes()
    with site.lost_route(mgt3):
        holds_for(lambda: is_undisturbed(site, writes), PROMISE, "the site is undisturbed", every=2)
    with site.lost_route(mgt2):
        wait_moved(site, writes, ["a2", "a5"])
        assert site.managed_by(mgt1) == ["a1", "a2", "a4", "a5"], "only mgt1 is known to reach them"
        holds_for(lambda: site.managed_by(mgt2) == ["b1"], 2 * DELAY, "nobody is known to reach rack b", every=1)
        assert mgt3.agent.ask("status")["quorum"]


@pytest.mark.takes(400)
def test_members_that_lose_the_bmcs_in_turn_do_not_pass_the_nodes_back_and_forth(new_site):
    hold_down = 200
    site = start(new_site, failover={"hold_down": hold_down})
    mgt1, mgt2, mgt3 = site.servers
    rack = site.add_rack("a", size=4, candidates=[mgt1, mgt2])
    with rack.without_vlan(mgt2.host):
        wait_moved(site, site.manager_writes(), ["a2", "a4"])
    moved, writes = time.monotonic(), site.manager_writes()
    for server in (mgt1, mgt2):
        with rack.without_vlan(server.host):
            wait_finding(mgt3.agent, "bmcs_out_of_reach", server.title, deadline=PROMISE)
            holds_for(lambda: moved_since(site, writes) == [], 2 * DELAY, "the nodes stay", every=1)
    # A loss that lasts is still answered.
    with rack.without_vlan(mgt1.host):
        wait_moved(site, writes, rack.nodes, deadline=hold_down + PROMISE)
        assert time.monotonic() > moved + hold_down - DELAY and site.managed_by(mgt2) == rack.nodes
