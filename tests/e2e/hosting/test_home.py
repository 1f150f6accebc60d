"""A server has one address, and returns to it."""

import os
import time

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.etcd.own import table
from harness.member.findings import findings, wait_finding, wait_no_finding
from harness.network.firewall import on
from harness.network.networks import Namespaces
from harness.network.second_network import add_campus, add_network, campus_address

RETURN = 30  # seconds in which a server uses its home again


def listens_at(server):
    return server.etcd.config["listen-peer-urls"].removeprefix("https://").rsplit(":", 1)[0]


def own_address(server):
    return next(m["address"] for m in server.ask("status")["members"] if m["name"] == server.title)


def announced(site, server):
    key = site.etcd.get(site.key(f"active/{server.title}"))
    return key.value if key else ""


def home_of(server):
    with open(os.path.join(server.state_dir, "home"), encoding="ascii") as f:
        return f.read().split()[2]


def wait_homes(servers):
    wait_until(lambda: [home_of(one) for one in servers] == [one.host.ip for one in servers], "the homes")


def wait_substitute(server):
    wanted = f"{server.title} does not have its address {server.host.ip}, and uses {campus_address(server)} instead"
    wait_until(lambda: wanted in [row["text"] for row in findings(server, "address_missing")], wanted)
    if server.etcd.config:
        wait_until(lambda: listens_at(server) == campus_address(server), "etcd to use the substitute")


def power_cut(site, servers, late):
    """The switch of the wire is not back when these servers are."""
    site.saved(servers)
    for server in servers:
        server.power_off()
    for server in late:
        server.host.drop_address()
    for server in servers:
        server.power_on()


def give_back(site, servers, late):
    """The late servers get their addresses, and all is as it was."""
    def at_home(server):
        return own_address(server) == server.host.ip and (not server.etcd.config or
                                                          listens_at(server) == server.host.ip)
    for server in late:
        server.host.readdress(server.host.ip)
    began = time.monotonic()
    wait_until(lambda: all(map(at_home, servers)), "all servers to use their homes", deadline=RETURN)
    site.seen(f"at home after {time.monotonic() - began:.1f} s")
    site.settled(servers)
    for server in servers:
        wait_until(lambda s=server: f'"{s.host.ip}"' in announced(site, s), "the home to be announced", deadline=RETURN)
        wait_until(lambda s=server: os.path.exists(f"{s.home}/members/{servers[-1].title}.sock"), "its socket")
        assert server.collective("on", servers[-1].title, "true").rc == 0
    answer = servers[-1].collective("status", "--wait")
    assert answer.rc == 0, answer
    servers[-1].run("nodedefine after")
    wait_homes(servers)


def late_switch(heads, service_nodes, *marks):
    return pytest.param(heads, service_nodes, marks=[pytest.mark.takes(70), *marks], id=f"{heads}+{service_nodes}")


@pytest.mark.usefixtures("short_leases")
@pytest.mark.parametrize("heads, service_nodes", [
    late_switch(1, 1), late_switch(2, 0), late_switch(3, 1, pytest.mark.essential), late_switch(5, 0)])
def test_heads_return_from_their_campus_addresses(new_site, heads, service_nodes):
    site = new_site(network=Namespaces(), confluent=None)
    site.options["etcd"]["voters"] = voters = 5 if heads == 5 else 3
    late = site.collective(heads) if heads > 1 else [site.found()[0]]
    racks = [site.add(late[0], "sn1", "-n") for _ in range(service_nodes)]
    site.wait_voters(*table(heads, voters))
    add_campus(late if heads > 1 else [*late, *racks])
    if heads == 1:
        on(racks[0], "ip", "address", "flush", "dev", "second")
    wait_homes([*late, *racks])
    power_cut(site, [*late, *racks], late)
    for head in late:
        wait_substitute(head)
        screen = head.collective("status").out
        assert "member.address" in screen and "rescue" not in screen and "firewall" not in screen, screen
    # A reboot does not make the substitute last.
    late[0].power_off()
    late[0].power_on()
    wait_substitute(late[0])
    give_back(site, [*late, *racks], late)
    site.wait_voters(*table(heads, voters))


@pytest.mark.takes(70)
@pytest.mark.usefixtures("short_leases")
def test_a_service_node_is_told_that_the_heads_work_at_substitutes(new_site):
    """etcd's ports are open on the campus, and one head has both networks."""
    site = new_site(network=Namespaces(), confluent=None)
    heads = mgt1, mgt2, mgt3 = site.grown(3)
    sn1 = site.add(mgt1, "sn1", "-n")
    add_campus(heads, etcd_closed=False)
    on(mgt3, "ip", "route", "replace", "default", "via", campus_address(mgt1))
    on(mgt1, "sysctl", "-w", "net.ipv4.ip_forward=1")
    wait_homes([*heads, sn1])
    mgt3.host.drop_address()
    wait_substitute(mgt3)
    wait_until(lambda: campus_address(mgt3) in announced(site, mgt3), "the substitute to be announced")
    for member in (mgt2, sn1):
        wait_until(lambda m=member: "instead" in wait_finding(m, "address_missing", "mgt3")["text"],
                   "the others to know")
    screen = sn1.collective("status").out
    assert "member.address" in screen and "firewall" not in screen, screen
    assert home_of(mgt3) == mgt3.host.ip
    give_back(site, [*heads, sn1], [mgt3])


@pytest.mark.takes(50)
@pytest.mark.usefixtures("short_leases")
def test_a_member_without_quorum_learns_why_it_misses_the_only_voter(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    servers = mgt1, mgt2 = site.grown(2)
    add_campus(servers)
    wait_homes(servers)
    on(mgt1, "ip", "route", "replace", "default", "via", campus_address(mgt2))
    mgt1.host.drop_address()
    wait_until(lambda: f"if mgt1 runs, it may lack its address {mgt1.host.ip}" in wait_finding(mgt2, "quorum")["text"],
               "the address to be named")
    row = wait_finding(mgt2, "address_missing", "mgt1", deadline=EVENTUALLY)
    assert mgt1.host.ip in row["text"] and "member.address" in row["remedy"], row
    wait_substitute(mgt1)
    give_back(site, servers, [mgt1])


@pytest.mark.takes(50)
@pytest.mark.usefixtures("short_leases")
def test_servers_that_boot_without_any_address_wait_for_their_homes(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    servers = site.grown(3)
    servers.append(site.add(servers[0], "sn1", "-n"))
    wait_homes(servers)
    power_cut(site, servers, servers)
    for server in servers:
        assert wait_finding(server, "address_missing", server.title)["text"].endswith(server.host.ip)
    give_back(site, servers, servers)


@pytest.mark.takes(50)
@pytest.mark.usefixtures("short_leases")
def test_a_renumbered_server_gets_a_new_home(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    servers = site.grown(3)
    servers.append(site.add(servers[0], "sn1", "-n"))
    wait_homes(servers)
    for server in servers[2:]:
        site.wire.readdress(server.host)
    wait_until(lambda: all(home_of(one) == one.host.ip for one in servers), "the new homes")
    wait_no_finding(servers[0], "address_missing")
    give_back(site, servers, [])


def test_a_founder_announces_the_address_at_which_it_was_joined(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    servers = mgt1, mgt2 = site.agent("mgt1", name="mgt1", start=False), site.agent("mgt2", start=False)
    add_network(servers, "10.88.0.{}/24")
    token = mgt1.start().invite("mgt2")
    assert mgt2.start().collective("join", "10.88.0.1", "-i", token).rc == 0
    for server, address in zip(servers, ("10.88.0.1", "10.88.0.2")):
        assert f'"{address}"' in announced(site, server)
        wait_until(lambda s=server, a=address: home_of(s) == a, "the home")


@pytest.mark.takes(25)
def test_a_member_without_a_route_is_not_sent_to_the_firewall(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    mgt1, _ = site.found()
    sn1 = site.add(mgt1, "sn1", "-n")
    sn1.host.add_bridge("172.17.0.1")
    sn1.config["member"]["address"] = "172.17.0.1"
    sn1.restart()
    remedy = wait_finding(mgt1, "member_port", deadline=EVENTUALLY)["remedy"]
    assert "add a route to 172.17.0.1" in remedy and "firewall" not in remedy and "nft" not in remedy, remedy


@pytest.mark.takes(60)
@pytest.mark.usefixtures("short_leases")
def test_the_only_voter_returns_although_its_learner_is_off(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    heads = mgt1, mgt2 = site.grown(2)
    sn1 = site.add(mgt1, "sn1", "-n")
    add_campus(heads)
    wait_homes([*heads, sn1])
    mgt2.power_off()
    mgt1.host.drop_address()
    wait_substitute(mgt1)
    wait_until(lambda: campus_address(mgt1) in announced(site, mgt1), "mgt1 to work at its substitute")
    mgt1.host.readdress(mgt1.host.ip)
    wait_until(lambda: listens_at(mgt1) == mgt1.host.ip, "etcd to return", deadline=RETURN)
    site.settled([mgt1, sn1])


def test_an_address_on_the_loopback_interface_of_a_routed_server_is_not_missing(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    mgt1, token = site.found()
    mgt2 = site.agent("mgt2", start=False)
    mgt2.host.drop_address()
    on(mgt2, "ip", "address", "add", f"{mgt2.host.ip}/32", "dev", "lo")
    on(mgt2, "ip", "route", "add", "10.77.0.0/24", "dev", "wire", "src", mgt2.host.ip)
    assert mgt2.start().join(mgt1, token).rc == 0
    site.wait_voters(1, 1)
    wait_homes([mgt1, mgt2])
    site.settled([mgt1, mgt2.restart()])
    assert not findings(mgt2, "address_missing")
