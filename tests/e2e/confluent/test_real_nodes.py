"""Confluent's own scripts finish on the nodes, whichever server stops."""

import pytest

from harness.base.wait import holds_for, wait_until
from harness.deployment.installer import meanwhile, together
from harness.deployment.real_nodes import Cluster, Deployer, assert_installed, begin, findings, settle
from harness.machines.confluent_steps import enable, repeat
from harness.manual.pages import blocks
from harness.network.keepalived import floating, for_server

pytestmark = [pytest.mark.real_confluent, pytest.mark.slow]


@pytest.fixture(name="room", scope="module")
def make_room():
    room = Cluster()
    try:
        room.boot()
        yield room
    finally:
        print("".join(one.dump() for one in (*room.servers.values(), *room.nodes)))
        room.close()


@pytest.mark.takes(200)
def test_installations_finish_through_a_rolling_reboot(room):
    for node, server in zip(room.nodes, room.servers.values()):
        assert begin(node, server) is server
    for node, (name, server) in zip(room.nodes, list(room.servers.items())):
        stop = f"collective drain {name} --stop"
        assert f"1 node is installing from {name}: {node.name} " in server.login(stop)[2]
        others = {one.address for one in room.servers.values() if one is not server}
        wait_until(lambda node=node, others=others: node.search() == others, "only the others to answer")
        with meanwhile(node.finish):
            server.type(f"{stop} --timeout 90")
            server.power_off()
        server = room.power_on(name)
        repeat(server, f"collective undrain {name} --stop")
        settle(server)
    assert_installed(server, room.nodes)


@pytest.mark.takes(60)
def test_a_node_that_has_lost_its_server_is_named_and_installed_again(room):
    node, other = room.nodes[:2]
    lost = begin(node)
    survivor = next(one for one in room.servers.values() if one is not lost)
    survivor.type(f"nodedeploy {other.name} -n el -p")
    lost.power_off()
    # This node's only request for its key has to wait for the lost server.
    other.begin(survivor)
    assert not node.leave("post")
    wait_until(lambda: "install_cut_off" in findings(survivor), "the finding", every=1)
    back = room.power_on(lost.name)
    repeat(back, "collective status --wait --timeout 20 --ignore install_cut_off")
    remedy = findings(back)["install_cut_off"]["remedy"].split(": ")[1]
    assert remedy == "nodedeploy -r -n n1"
    back.type(f"{remedy} -p")
    assert "install_cut_off" not in findings(back)
    node.begin()
    for one in (node, other):
        one.enter("post")
        one.finish()
    assert_installed(back, [node, other])


@pytest.mark.takes(40)
def test_a_new_member_reaches_the_old_nodes(room):
    old = room.servers["mgt1"]
    for node in room.nodes:
        if not node.has("/root/firstboot.done"):
            begin(node)
            node.finish()
    new = room.servers["mgt4"] = Deployer(room, "mgt4").wait()
    enable(new)
    room.join(new)
    new.initialize()
    # The nodes have the files of Debian, where this command of Enterprise Linux has another name and folder.
    for node in room.nodes:
        node.shell("mkdir -p /etc/pki/ca-trust/source/anchors")
        node.write("/usr/bin/update-ca-trust",
                   "#!/bin/sh\ncat /etc/pki/ca-trust/source/anchors/* >/etc/ssl/certs/ca-certificates.crt\n", "0755")
    fetch = f"curl -fsS https://{new.address}/confluent-public/site/confluent_uuid"
    (everywhere,), on_old = blocks("Add or replace a member", "deployment.md")
    together(lambda server: server.type(everywhere), room.servers.values())
    assert new.login("ssh -o BatchMode=yes n1 true")[0] != 0 and room.nodes[0].login(fetch)[0] != 0
    for line in on_old:
        old.type(line)
    new.type(f"nodeshell compute '{fetch} && {fetch} --cacert /etc/confluent/ca.pem'")


def set_up_keepalived(servers):
    """As the guide has it, except that the certificates come last, when `check` has missed them."""
    (lines,) = blocks("Survive the loss of a server", "deployment.md")
    copy, certify, start, name, _ = lines
    for server in servers:
        for line in (copy, "sed -i s/=eth0/=lan/ /etc/keepalived/keepalived.conf", for_server(server, name)):
            server.type(line)
    together(lambda server: server.type(start), servers)
    wait_until(lambda: all(one.holds(floating(one)) for one in servers), "the addresses", every=0.5)
    assert "floating_certificate" in findings(servers[0], "check")
    for server in servers:
        server.type(f"{certify} && systemctl restart httpd")


@pytest.mark.takes(90)
def test_installations_finish_through_a_power_failure_with_keepalived(room):
    servers = mgt1, mgt2, mgt3 = [room.servers[name] for name in room.NAMES]
    set_up_keepalived(servers)
    repeat(mgt1, "collective check")
    assert together(lambda node: begin(node, mgt2), room.nodes) == [mgt2] * 3
    first, second, third = room.nodes
    assert second.leave("post")
    second.enter("firstboot")
    etcd = mgt3.run("pidof", "etcd")
    mgt2.power_off()
    first.finish()
    assert second.leave("firstboot")
    wait_until(lambda: "install_moved" in findings(mgt1), "the notice", every=1)
    assert findings(mgt1)["install_moved"]["text"].endswith(": n3") and "install_cut_off" not in findings(mgt1)
    assert not {"web_certificate", "floating_certificate", "floating_member"} & findings(mgt1, "check").keys()

    # Without the other members, its confluent starts but does not serve.
    room.wire.isolate(mgt2.host)
    mgt2 = room.power_on("mgt2")
    repeat(mgt2, "curl -ks -o /dev/null -w '%{http_code}' https://localhost/confluent-api/ | grep 401")
    holds_for(lambda: mgt3.holds(floating(mgt2)), 5, "the address stays away", every=0.5)
    assert "MASTER" not in mgt2.run("journalctl", "-b", "-u", "keepalived")
    room.wire.rejoin(mgt2.host)
    wait_until(lambda: mgt2.holds(floating(mgt2)), "the address to return", every=0.2)
    third.finish()
    assert_installed(mgt1, room.nodes)
    # The member that an earlier test adds has no keepalived.
    repeat(mgt1, "collective status --wait --timeout 20 --ignore keepalived_missing")
    assert mgt3.run("pidof", "etcd") == etcd
