"""The recipe for keepalived, typed from the manual on a site that is in use. The tests build on each other."""

import os
import socket

import pytest

from harness.base.wait import wait_until
from harness.confluent.confluent_control import discover, node_uuid
from harness.deployment.installer import together
from harness.deployment.real_nodes import assert_installed, begin, findings, ip, settle
from harness.deployment.small_site import RELAY, Operator, SmallSite
from harness.machines.confluent_steps import repeat
from harness.manual.pages import blocks
from harness.network.firewall import rules
from harness.network.keepalived import HEALTH, floating, for_server

pytestmark = [pytest.mark.real_confluent, pytest.mark.slow]

# The edits of the example, with a second subnet and IPv6 as the reference has them.
EDIT = (r"sed -i -E 's/=eth0/=lan/; s,^( +)10.1.0.1(.)/16.*,&\n\1 10.4.0.1\2/24 dev lan\n    }\n"
        r"    virtual_ipaddress_excluded {\n\1fd01::1\2/64 preferred_lft 0,' /etc/keepalived/keepalived.conf")
FURTHER = "10.4.0.11 10.4.0.12 10.4.0.13 fd01::11 fd01::12 fd01::13"


@pytest.fixture(name="site", scope="module")
def make_site():
    site = SmallSite()
    try:
        site.boot()
        repeat(site.servers["mgt1"], "nodepower compute")
        yield site
    finally:
        print("".join(one.dump() for one in (*site.servers.values(), *site.nodes)))
        site.close()


def for_web_server(server, line):
    """The manual's lines are for Apache, and mgt3 has nginx."""
    if server.name == "mgt3":
        line = line.replace("apache.conf", "nginx.conf").replace("/etc/httpd/", "/etc/nginx/")
    return for_server(server, line)


def wait_preferred(site):
    def at_home():
        return all(one.holds(floating(other)) == (one is other)
                   for one in site.servers.values() for other in site.servers.values())
    wait_until(at_home, "each server to hold its floating address", every=0.5)


def wait_finding(server, wanted, command="status"):
    return wait_until(lambda: findings(server, command).get(wanted), wanted, every=1)


def relayed_offer(site, node, server):
    """Returns whether the server answers what a relay agent sends for this node."""
    xid = os.urandom(4)
    request = bytearray(discover(node.name, xid, bytes.fromhex(node.mac.replace(":", "")))[28:])
    request[3], request[24:28] = 1, socket.inet_aton(RELAY)
    with site.router.run(lambda: socket.socket(socket.AF_INET, socket.SOCK_DGRAM)) as relay:
        relay.bind(("", 67))
        relay.settimeout(2)
        relay.sendto(request, (server.address, 67))
        return relay.recv(2000)[4:8] == xid


def named_at(node, address, key):
    """What the server at that address tells the node."""
    answer = node.shell(f'curl -gfsS https://{address}/confluent-api/self/deploycfg2 '
                        f'-H "CONFLUENT_NODENAME: {node.name}" '
                        '-H "CONFLUENT_APIKEY: $(cat /etc/confluent/confluent.apikey)"')
    return dict(line.partition(": ")[::2] for line in answer.splitlines())[key]


@pytest.mark.takes(200)
def test_the_recipe_is_applied_to_a_site_in_use(site):
    mgt1, mgt2, _ = site.servers.values()
    installing = site.nodes[0]
    begin(installing, mgt2)
    etcds = [one.run("pidof", "etcd") for one in site.servers.values()]
    (lines,) = blocks("Survive the loss of a server", "deployment.md")
    with Operator(mgt1):
        for server in site.servers.values():
            copy, certify, start, name, reload = (for_web_server(server, line) for line in lines)
            for line in (copy, EDIT, f"{certify} {FURTHER}", start):
                server.type(line)
            assert server.name == wait_finding(mgt1, "floating_unused", "check")["member"]
            server.type(name)
            for subnet in ("10.4.0.", "fd01::"):
                server.type(name.replace("10.1.0.", subnet).replace(" >", " >>"))
            server.type(reload)
        wait_preferred(site)
        installing.finish()
    assert_installed(mgt1, [installing])
    repeat(mgt1, "collective check")
    settle(mgt1)
    assert etcds == [one.run("pidof", "etcd") for one in site.servers.values()]
    ip(installing.host, "address add 10.4.0.101/24 dev lan", "address add fd01::101/64 dev lan nodad")
    for number in (1, 3):
        assert named_at(installing, f"10.1.0.{number}", "deploy_server") == f"10.1.0.1{number}"
        assert named_at(installing, f"10.4.0.{number}", "deploy_server") == f"10.4.0.1{number}"
        assert named_at(installing, f"[fd01::{number}]", "deploy_server_v6") == f"fd01::1{number}"


@pytest.mark.takes(100)
def test_a_restart_of_a_service_costs_no_power_command(site):
    """Without the recipe, too, a member's own nodes need its confluent and its agent."""
    mgt1, mgt2, _ = site.servers.values()
    for unit, noderange in (("keepalived", "compute"), ("httpd", "compute"), ("confluent", "compute,-n2"),
                            ("collectived", "compute,-n2")):
        with Operator(mgt1, noderange):
            mgt2.type(f"systemctl stop {unit}")
            if unit != "collectived":
                wait_until(lambda: not mgt2.holds(floating(mgt2)), "the address to move", every=0.5)
            mgt2.type(f"systemctl start {unit}")
            wait_preferred(site)
        repeat(mgt2, "nodepower compute")
    settle(mgt1)


@pytest.mark.takes(100)
@pytest.mark.parametrize("name", ["mgt2", "mgt3"], ids=["Apache", "nginx"])
def test_nodes_finish_through_a_power_failure_of_their_server(site, name):
    mgt1, lost = site.servers["mgt1"], site.servers[name]
    first, second, _, routed = site.nodes
    mgt1.type(f"nodeattrib n4 id.uuid={node_uuid('n4')} && nodedeploy n4 -n el -p")
    wait_until(lambda: relayed_offer(site, routed, lost), "an offer through the relay")
    assert together(lambda node: begin(node, lost), site.nodes) == [lost] * 4
    assert {node.configured("deploy_server") for node in site.nodes} == {floating(lost)}
    assert [node.configured("ipv4_method") for node in site.nodes] == ["static", "static", "dhcp", "static"]
    assert second.leave("post")
    second.enter("firstboot")
    lost.power_off()
    assert "n1" in wait_finding(mgt1, "install_moved")["text"].replace("n[1", "n1")
    assert "install_cut_off" not in findings(mgt1)
    assert second.leave("firstboot")
    together(lambda node: node.finish(), [node for node in site.nodes if node is not second])
    assert_installed(mgt1, site.nodes)
    assert named_at(first, f"10.4.0.1{name[3]}", "profile") == "''"
    assert named_at(first, f"[fd01::1{name[3]}]", "profile") == "''"
    site.power_on(name)
    wait_preferred(site)
    settle(mgt1)


@pytest.mark.takes(100)
def test_the_health_script_is_true_without_the_agent(site):
    mgt1, mgt2, _ = site.servers.values()
    node = site.nodes[0]

    def serves():
        return node.login(f"curl -f -H 'CONFLUENT_NODENAME: n1' https://{mgt2.address}/confluent-api/self/myattribs "
                          '-H "CONFLUENT_APIKEY: $(cat /etc/confluent/confluent.apikey)"')[0] == 0
    mgt2.type("systemctl stop collectived")
    assert serves() and mgt2.login(HEALTH)[0] == 0
    wait_until(lambda: not serves(), "confluent to refuse the node", every=1)
    assert mgt2.login(HEALTH)[0] != 0
    wait_until(lambda: not mgt2.holds(floating(mgt2)), "the address to move", every=0.5)
    assert "has not answered" in mgt2.login(f"rm /run/collective-serves-nodes; {HEALTH}")[2]
    mgt2.type("systemctl start collectived")
    wait_preferred(site)
    settle(mgt1)


@pytest.mark.takes(100)
def test_the_status_watches_the_addresses(site):
    servers = mgt1, mgt2, _ = list(site.servers.values())
    mgt2.run("nft", "-f", "-", stdin=rules("input", "ip protocol vrrp drop"))
    assert "mgt2" in wait_finding(mgt1, "floating_shared")["text"]
    mgt2.run("nft", "flush", "ruleset")
    wait_preferred(site)
    settle(mgt1)

    mgt2.type("systemctl stop keepalived")
    begin(site.nodes[0], mgt2)
    site.nodes[0].finish()
    for server in servers:
        server.type("systemctl disable --now keepalived")
    where, remedy = wait_finding(mgt1, "floating_unheld")["remedy"].split(";")[0].split(": ")
    site.servers[where.removeprefix("On ")].type(remedy)
    start = wait_finding(mgt1, "keepalived_missing")["remedy"].split(" run ")[1].split(";")[0]
    for server in servers:
        server.type(start)
    settle(mgt1)


@pytest.mark.takes(60)
def test_the_recipe_is_removed_from_a_site_in_use(site):
    mgt1, mgt2, _ = site.servers.values()
    old, by_dhcp = site.nodes[0], site.nodes[2]
    rule, reload = blocks("Survive the loss of a server", "deployment.md")[0][3:]
    exchanged = rule.replace("s/FIXED/10.1.0.2/; s/FLOATING/", "s/FLOATING/10.1.0.2/; s/FIXED/")
    ((on_nodes,),) = blocks("Remove the floating addresses", "reference/installers.md")
    for node in site.nodes:
        node.write("/etc/yum.repos.d/os.repo", f"baseurl=https://{node.configured('deploy_server')}/\n")
    with Operator(mgt1):
        for server in site.servers.values():
            server.type(f"{for_web_server(server, exchanged)} && {reload}")
        mgt1.type(on_nodes.strip())
        assert old.configured("deploy_server") == mgt2.address and mgt2.address in old.shell("cat /etc/yum.repos.d/*")
        begin(by_dhcp, mgt2)
        for server in site.servers.values():
            server.type("systemctl disable --now keepalived")
            server.type(for_web_server(server, f"rm {rule.split('>')[1]} && {reload}"))
        by_dhcp.finish()
    assert_installed(mgt1, [by_dhcp])
    repeat(mgt1, "collective check")
    settle(mgt1)
