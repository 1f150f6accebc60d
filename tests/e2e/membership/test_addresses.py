"""Names, address families and NAT, and the remedy for each way in which a connection fails."""

import json
import os
import re
import shutil
import socket

import pytest

from harness.base.ports import free_port
from harness.base.wait import wait_until
from harness.etcd.hosting import Migrating
from harness.etcd.own import table
from harness.network.firewall import firewall, on, rules
from harness.network.keepalived import mount_configuration
from harness.network.networks import Namespaces
from harness.network.second_network import add_network

RULE = "tcp dport {13002,13003} accept' >> /etc/nftables.conf"


def own_file(server, path, text):
    """Only this server sees the text in that file, from its next start on; where the test finds the file."""
    ours = os.path.join(server.home, os.path.basename(path))
    with open(ours, "w", encoding="ascii") as f:
        f.write(text)
    server.enter = [*server.enter, "unshare", "--mount", "sh", "-c", f'mount --bind {ours} {path} && exec "$@"', "sh"]
    return ours


def use_privacy_extensions(server, device):
    """The server gets its lasting IPv6 address and a new temporary one, as at each boot."""
    on(server, "ip", "-6", "address", "flush", "dev", device, "scope", "global")
    on(server, "sh", "-c", f"cd /proc/sys/net/ipv6/conf/{device} && echo 2 > use_tempaddr && echo 0 > accept_dad")
    on(server, "ip", "address", "add", f"fd77::{server.host.number}/64", "dev", device, "mngtmpaddr")
    wait_until(lambda: on(server, "ip", "address", "show", "temporary", "-tentative"), "a temporary address")


def pair(site):
    return site.agent("mgt1", name="mgt1", start=False), site.agent("mgt2", start=False)


def join(site, mgt1, mgt2, server):
    answer = mgt2.collective("join", server, "-i", mgt1.invite("mgt2"))
    assert answer.rc == 0, answer
    site.settled([mgt1, mgt2])
    site.wait_voters(1, 1)
    mgt2.run("nodedefine n1")


def listens_at(server):
    return re.fullmatch(r"https://\[?(.*?)\]?:\d+", server.etcd.config["listen-peer-urls"]).group(1)


def error_of(joiner, server, token):
    answer = joiner.collective("join", server, "-i", token)
    assert answer.rc == 1, answer
    return answer.err


# ---- addresses ----


def test_a_name_in_member_address_chooses_the_network(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    servers = mgt1, mgt2 = pair(site)
    add_network(servers, "10.88.0.{}/24")
    for server in servers:
        # as on Debian, the server's own name also has a loopback address
        own_file(server, "/etc/hosts", f"127.0.1.1 {server.title}.test\n10.88.0.1 mgt1.test\n10.88.0.2 mgt2.test\n")
        server.config["member"]["address"] = f"{server.title}.test"
        server.start()
    join(site, mgt1, mgt2, mgt1.host.ip)
    assert [listens_at(server) for server in servers] == ["10.88.0.1", "10.88.0.2"]


@pytest.mark.slow
def test_a_server_with_a_name_in_member_address_migrates_to_the_built_in_etcd(new_site):
    site = new_site(etcd=Migrating(), confluent=None)
    mgt1 = site.agent("mgt1", name="mgt1", start=False)
    own_file(mgt1, "/etc/hosts", "127.0.0.1 localhost mgt1.test\n")
    mgt1.config["member"]["address"] = "mgt1.test"
    mgt1.config["etcd"].update(client_port=free_port(), peer_port=free_port())
    mgt1.start().invite("mgt2")
    site.hosting.configure(mgt1, None)
    wait_until(mgt1.restart().is_active, "mgt1 to be active")
    answer = mgt1.collective("migrate", "builtin")
    assert answer.rc == 0 and listens_at(mgt1) == "127.0.0.1", answer


@pytest.mark.parametrize("four, used", [
    pytest.param("10.77.0.1", "10.77.0.", id="both"),
    pytest.param("10.77.0.99", "fd77::", id="no IPv4", marks=pytest.mark.takes(30))])
def test_a_name_with_two_families_leads_to_the_one_that_works(new_site, four, used):
    site = new_site(network=Namespaces(), confluent=None)
    servers = mgt1, mgt2 = pair(site)
    add_network(servers, "fd77::{}/64")
    own_file(mgt2, "/etc/hosts", f"fd77::1 mgt1\n{four} mgt1\n")
    own_file(mgt2, "/etc/gai.conf", "precedence fd00::/8 50\nlabel fd00::/8 1\n")
    join(site, mgt1.start(), mgt2.start(), "mgt1")
    assert [listens_at(server) for server in servers] == [used + "1", used + "2"]
    for server in servers:
        wait_until(lambda s=server: listens_at(s) in site.etcd.get(site.key(f"active/{s.title}")).value,
                   "the agent to be announced in the same network")


def etcd_addresses(server):
    return [member["etcd_address"] for member in json.loads(server.collective("status", "--json").out)["members"]]


def move(site, server, address):
    server.config["member"]["address"] = address
    server.restart()
    wait_until(lambda: any(address in url for m in site.etcd.call("/v3/cluster/member/list", {})["members"]
                           for url in m.get("clientURLs", ())), f"etcd to listen at {address}")


@pytest.mark.takes(30)
@pytest.mark.parametrize("size", [2, 3])
def test_a_voter_takes_a_new_member_address_at_a_restart_of_its_agent(new_site, size):
    site = new_site(confluent=None)
    members = site.grown(size)
    move(site, members[0], site.network.address(11))
    site.settled(members)
    site.wait_voters(*table(size))
    for member in members:
        member.run(f"nodedefine of-{member.title}")
        assert "newer bundle" not in member.log[-1].text, "nobody has had to search for etcd"


@pytest.mark.takes(40)
def test_etcd_moves_to_the_network_that_a_further_server_has(new_site):
    """The only voter moves, and then the learner."""
    site = new_site(network=Namespaces(), confluent=None)
    servers = mgt1, mgt2 = pair(site)
    add_network(servers, "fd77::{}/64")
    join(site, mgt1.start(), mgt2.start(), "[fd77::1]")
    wait_until(lambda: etcd_addresses(mgt2) == ["fd77::1", "fd77::2"], "status to show etcd's addresses")
    assert "fd77::1" in mgt2.collective("status").out
    mgt3, token = site.agent("mgt3"), mgt1.invite("mgt3")
    error = error_of(mgt3, mgt1.server, token)
    assert "etcd listens only at fd77::1" in error and "set member.address" in error and "nft" not in error, error
    for server in servers:
        move(site, server, server.host.ip)
        site.settled(servers)
    assert "newer bundle" not in mgt1.log[-1].text + mgt2.log[-1].text, "nobody has had to search for etcd"
    assert mgt3.join(mgt1, token).rc == 0
    site.wait_voters(3)
    wait_until(lambda: etcd_addresses(mgt3) == [f"10.77.0.{n}" for n in (1, 2, 3)], "the new addresses")


@pytest.mark.parametrize("own, passing, options", [
    pytest.param("fd77::{}/64", None, "", id="temporary"),
    pytest.param("10.88.0.{}/24", "10.88.0.10{}/32", "", id="keepalived"),
    pytest.param("10.88.0.{}/24", "10.88.0.10{}/24", "", id="pacemaker", marks=pytest.mark.slow),
    pytest.param("fd77::{}/64", "fd77::10{}/64", "nodad", id="floating IPv6", marks=pytest.mark.slow),
    pytest.param("fd77::{}/64", "fd78::{}/64", "nodad preferred_lft 0 valid_lft 600", id="deprecated",
                 marks=pytest.mark.slow)])
def test_etcd_takes_no_address_that_a_server_has_only_for_a_while(new_site, own, passing, options):
    site = new_site(network=Namespaces(), confluent=None)
    servers = mgt1, mgt2 = pair(site)
    add_network(servers, own)
    lasting = [own.format(server.host.number).split("/")[0] for server in servers]
    for server in servers:
        if passing:
            on(server, "ip", "address", "add", passing.format(server.host.number), "dev", "second", *options.split())
        else:
            use_privacy_extensions(server, "second")
    reached = (passing or own).format(1).split("/")[0]
    if passing and ":" not in passing:
        on(mgt2, "ip", "route", "add", "10.88.0.0/25", "dev", "second", "src", "10.88.0.102")
    join(site, mgt1.start(), mgt2.start(), f"[{reached}]" if ":" in reached else reached)
    assert [listens_at(server) for server in servers] == lasting


@pytest.mark.parametrize("enabled, network", [(True, "10.89.0."), (False, "10.88.0.")], ids=["enabled", "leftover"])
def test_a_join_at_addresses_of_keepalived_leaves_the_members_at_their_fixed_ones(new_site, enabled, network):
    site = new_site(network=Namespaces(), confluent=None)
    servers = mgt1, mgt2 = pair(site)
    add_network(servers, "10.88.0.{}/24", "10.89.0.{}/24")
    for server in servers:
        mount = mount_configuration(server, "10.88.0.1/24", "10.88.0.2/24", enabled=enabled)
        server.enter = [*server.enter, "unshare", "--mount", "sh", "-c", f'{mount} && exec "$@"', "sh"]
    join(site, mgt1.start(), mgt2.start(), "10.88.0.1")
    assert [listens_at(server) for server in servers] == [network + "1", network + "2"]
    assert set(re.findall(r"10\.8\d\.0\.", mgt1.collective("status").out)) <= {network}


@pytest.mark.takes(40)
def test_three_servers_with_privacy_extensions_return_after_a_power_cut(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    servers = mgt1, *others = [*pair(site), site.agent("mgt3", start=False)]
    add_network(servers)
    for server in servers:
        use_privacy_extensions(server, "second")
        server.start()
    for server in others:
        assert server.collective("join", "[fd77::1]", "-i", mgt1.invite(server.title)).rc == 0
    site.wait_voters(3)
    site.saved(servers)
    for server in servers:
        server.power_off()
        use_privacy_extensions(server, "second")
    for server in servers:
        server.power_on(wait=False)
    site.wait_voters(3)
    site.settled(servers)
    assert [listens_at(server) for server in servers] == ["fd77::1", "fd77::2", "fd77::3"]


@pytest.mark.takes(40)
def test_a_member_whose_bundle_was_removed_survives_a_change_of_its_address(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    servers = _, mgt2 = site.grown(2)
    os.remove(mgt2.path("cfg/collective"))
    site.wire.readdress(mgt2.host)
    wait_until(lambda: mgt2.host.ip in str(site.etcd.list(site.key("active/"))), "the new address to be announced")
    site.settled(servers)


def test_an_address_that_etcd_cannot_use_is_refused_before_it_is_used(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    servers = mgt1, mgt2 = pair(site)
    add_network(servers, "fe80::{}/64")
    # That is usual beside keepalived, and lets a program bind to any address.
    on(mgt2, "sh", "-c", "echo 1 | tee /proc/sys/net/ipv4/ip_nonlocal_bind /proc/sys/net/ipv6/ip_nonlocal_bind")
    token = mgt1.start().invite("mgt2")
    assert "link-local" in error_of(mgt2.start(), "[fe80::1%second]", token)
    assert "needs its interface" in error_of(mgt2, "[fe80::1]", token)
    for address, cause in (("fe80::2", "link-local"), ("10.77.0.22", "no interface"),
                           (mgt1.host.ip, "that is the address of mgt1")):
        mgt2.config["member"]["address"] = address
        error = error_of(mgt2.restart(), mgt1.server, token)
        assert f"member.address is {address}" in error and cause in error and "nft" not in error, error
    answer = mgt2.collective("invite", "mgt3")
    assert answer.rc == 1 and "no interface" in answer.err, answer


@pytest.mark.takes(25)
@pytest.mark.usefixtures("short_leases")
@pytest.mark.takes(25)
def test_a_founder_that_is_reset_with_another_address_right_after_the_first_join(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    mgt1, token = site.found()
    site.saved([mgt1])
    # what the cache has when the power fails before its next write
    cache, kept = os.path.join(mgt1.state_dir, "copy"), os.path.join(mgt1.home, "cache")
    shutil.copytree(cache, kept)
    mgt2 = site.agent("mgt2")
    assert mgt2.join(mgt1, token).rc == 0
    mgt1.power_off()
    shutil.rmtree(cache)
    os.rename(kept, cache)
    site.wire.readdress(mgt1.host)
    mgt1.config["member"]["address"] = mgt1.host.ip
    mgt1.power_on()
    site.settled([mgt1, mgt2])
    site.wait_voters(1, 1)


def test_with_another_member_port_nobody_tries_the_default_one(new_site):
    site = new_site(network=Namespaces(), confluent=None, member={"port": 14001})
    servers = mgt1, mgt2 = pair(site)
    for server in servers:
        server.config["member"]["port"] = 14000 + server.host.number
        firewall(server, "output", "tcp dport 13001 counter")
        server.start()
    join(site, mgt1, mgt2, f"{mgt1.host.ip}:14001")
    for server in servers:
        server.restart()
    site.settled(servers)
    for server in servers:
        assert "counter packets 0 " in on(server, "nft", "list", "ruleset")
    assert "SERVER:PORT" in error_of(site.agent("mgt3"), mgt1.host.ip, mgt1.invite("mgt3"))


# ---- remedies ----


@pytest.mark.takes(12)
def test_each_failure_of_a_join_has_its_own_remedy(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    servers = mgt1, mgt2 = pair(site)
    own_file(mgt2, "/etc/nsswitch.conf", "hosts: files\npasswd: files\ngroup: files\n")
    add_network(servers, "10.88.0.{}/24")
    token = mgt1.start().invite("mgt2")
    mgt2.start()

    def fails(cause, rule=False, server=mgt1.server):
        error = error_of(mgt2, server, token)
        assert cause in error and ("nft" in error) == rule, error
        admitted = mgt1 if "on this server" in cause else mgt2
        assert not rule or f"ip saddr {admitted.host.ip} {RULE}" in error, error
        for one in servers:
            on(one, "nft", "flush", "ruleset")

    fails("this server can't resolve that name", server="mgt1.invalid")
    fails("this server has no route to that address", server="10.99.0.1")
    fails("no server answers at that address", server="10.88.0.11")
    firewall(mgt1, "input", "tcp dport 13001 reject with tcp reset")
    fails("nothing is listening on that port, or a firewall rejects", rule=True)
    firewall(mgt2, "input", "tcp dport 13003 reject with icmpx admin-prohibited")
    fails("a firewall rejects the connection; on this server: ", rule=True)
    firewall(mgt1, "input", 'iifname != "lo" tcp dport 13002 drop')
    fails("a firewall drops the packets; there: ", rule=True)
    # a joiner behind NAT
    on(mgt2, "ip", "route", "add", "local", "10.88.0.9", "dev", "lo")
    on(mgt2, "ip", "neighbour", "add", "proxy", "10.88.0.9", "dev", "second")
    firewall(mgt2, "postrouting", "tcp dport 13001 snat ip to 10.88.0.9", "nat")
    firewall(mgt1, "output", "ip daddr 10.88.0.2 tcp dport 13001-13003 reject")
    fails("has the source address 10.88.0.9, which is not its address", server="10.88.0.1")
    # an inviter behind NAT
    firewall(mgt2, "output", "ip daddr 10.88.0.8 dnat ip to 10.88.0.1", "nat")
    firewall(mgt1, "input", 'iifname != "lo" tcp dport 13002-13003 reject')
    fails("10.88.0.8 is translated to 10.88.0.1", server="10.88.0.8")
    # an address in a network that the inviter does not have
    mgt2.host.add_bridge("172.17.0.1")
    mgt2.config["member"]["address"] = "172.17.0.1"
    mgt2.restart()
    fails("mgt1 has no route to that address")


def test_the_command_for_a_closed_inviter_opens_all_ports_also_after_a_boot(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    mgt1, mgt2 = pair(site)
    at_boot = own_file(mgt1, "/etc/nftables.conf", rules("input", 'iifname != "lo" tcp flags syn / syn,ack reject'))
    on(mgt1, "nft", "-f", at_boot)
    error = error_of(mgt2.start(), mgt1.server, mgt1.start().invite("mgt2"))
    on(mgt1, "sh", "-c", re.search(f"there: (nft .*{re.escape(RULE)})", error).group(1))
    on(mgt1, "nft", "-f", at_boot)
    join(site, mgt1, mgt2, mgt1.server)


def test_a_single_server_whose_disk_is_not_mounted_says_so(new_site):
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1")
    mgt1.run("nodedefine n1")
    mgt1.power_off()
    os.rename(mgt1.etcd_folder, mgt1.etcd_folder + ".disk")
    os.mkdir(mgt1.etcd_folder, 0o700)
    mgt1.power_on()
    for command in (lambda: mgt1.on_nodes("nodedefine", "n2"), lambda: mgt1.collective("invite", "mgt2"),
                    lambda: mgt1.collective("show", "--check")):
        wait_until(lambda c=command: f"{mgt1.etcd_folder}/data is empty or missing. If its disk is not mounted" in
                   repr(c()), "the remedy")
    mgt1.power_off()
    shutil.rmtree(mgt1.etcd_folder)
    os.rename(mgt1.etcd_folder + ".disk", mgt1.etcd_folder)
    mgt1.power_on()
    wait_until(lambda: mgt1.run("nodedefine n2") and mgt1.run("nodelist") == "n1\nn2\n", "the nodes to be back")


def test_a_join_says_what_it_waits_for(world):
    _, token = world.found()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        server = f"127.0.0.1:{silent.getsockname()[1]}"
        with world.agent("mgt2").spawn("join", server, "-i", token) as command:
            assert command.stderr.readline() == f"Waiting for an answer from {server}\n"
            command.kill()


@pytest.mark.takes(15)
@pytest.mark.usefixtures("short_leases")
def test_a_member_that_joins_elsewhere_says_what_it_waits_for(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2 = site.grown(2)
    token = mgt1.invite("other")
    mgt1.power_off()
    mgt2.loses_quorum()
    with mgt2.spawn("join", mgt1.server, "-i", token) as command:
        line = command.stderr.readline()
        command.kill()
    assert line == "Waiting for the current collective to regain quorum, or to be considered lost (at most 65 s)\n"
