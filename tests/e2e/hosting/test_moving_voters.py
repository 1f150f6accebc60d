"""Voters that get other addresses, also those of each other, end up listed where they listen."""

import json
from urllib.parse import urlsplit

import pytest

from harness.base.wait import wait_until
from harness.network.networks import Namespaces
from harness.releases.released import LAST, use_released


def address(server):
    return server.host.ip if server.host else server.config["member"]["address"]


def wait_listed(site, servers):
    """Waits until etcd lists each of these servers at its address, and its etcd has announced that it listens there."""
    def listed():
        members = {m["name"]: m for m in site.etcd.call("/v3/cluster/member/list", {})["members"]}
        for server in servers:
            member = members[server.title]
            assert member["peerURLs"] == [server.etcd.config["listen-peer-urls"]], members
            assert [urlsplit(url).hostname for url in member["clientURLs"]] == [address(server)], members
        return True
    wait_until(listed, "the voters to be listed where they listen")


def identities(site):
    return {m["name"]: m["ID"] for m in site.etcd.call("/v3/cluster/member/list", {})["members"]}


def stop_and_write(server, other):
    wait_until(lambda: other.collective("status", "--can-stop", server.title).rc == 0, f"{server.title} to be spared")
    server.power_off()
    wait_until(lambda: other.on_nodes("nodedefine", "n1").rc == 0 or other.run("nodelist") == "n1\n",
               "the others to take a write")


@pytest.mark.takes(50)
@pytest.mark.essential
@pytest.mark.usefixtures("short_leases")
def test_two_voters_exchange_their_addresses(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    servers = mgt1, mgt2, mgt3 = site.grown(3)
    before = identities(site)
    site.saved(servers)
    second, third = address(mgt2), address(mgt3)
    mgt2.power_off()
    mgt3.power_off()
    site.wire.readdress(mgt2.host)
    for server, taken in ((mgt3, second), (mgt2, third)):
        site.wire.readdress(server.host, taken)
        server.power_on(wait=False)
    # A stop must not be granted in the moment before the leader notices the exchange, so it is asked for at once.
    wait_until(lambda: mgt2.collective("status", "--can-stop", "mgt1").rc == 0, "mgt1 to be spared")
    listed = site.etcd.call("/v3/cluster/member/list", {})["members"]
    assert [m["peerURLs"] for m in listed if m["name"] == "mgt3"] == [[mgt3.etcd.config["listen-peer-urls"]]]
    site.settled(servers)
    stop_and_write(mgt1, mgt2)
    wait_listed(site, [mgt2, mgt3])
    assert identities(site) == before, "no voter was replaced"


@pytest.mark.takes(100)
@pytest.mark.usefixtures("short_leases")
def test_three_voters_rotate_their_addresses(new_site):
    """Each takes the address of the one before. The first is off meanwhile, and still listed at its former one."""
    site = new_site(network=Namespaces(), confluent=None)
    servers = mgt1, mgt2, mgt3 = site.grown(3)
    before = identities(site)
    site.saved(servers)
    first, second, third = map(address, servers)
    mgt1.power_off()
    site.wire.readdress(mgt1.host)
    for server, taken in ((mgt2, first), (mgt3, second), (mgt1, third)):
        if server.running:
            server.power_off()
        site.wire.readdress(server.host, taken)
        server.power_on(wait=False)
        wait_listed(site, [server])
        site.saved([server])
    site.settled(servers)
    wait_listed(site, servers)
    assert identities(site) == before, "no voter was replaced"
    stop_and_write(mgt2, mgt3)


@pytest.mark.takes(50)
@pytest.mark.parametrize("release", [None, LAST], ids=["alike", "beside a release"])
def test_three_voters_get_a_new_member_address_without_waiting(new_site, release):
    site = new_site(confluent=None)
    servers = mgt1, mgt2, mgt3 = site.grown(3)
    if release:
        # It never leads, because the others keep their leases while their agents restart.
        use_released(mgt3, release=release)
    for number, server in enumerate(servers, 11):
        server.config["member"]["address"] = site.network.address(number)
        server.restart()
    wait_listed(site, servers)
    site.settled(servers)
    for _, _, key in site.etcd.history(site.key("etcd/members"), 1):
        members = json.loads(key.value)["members"]
        moving = [m["name"] for m in members if m.get("client") and
                  urlsplit(m["client"]).hostname != urlsplit(m["peer"]).hostname]
        assert len(moving) <= 1, members
    stop_and_write(mgt1, mgt2)


@pytest.mark.takes(20)
def test_a_voter_does_not_count_until_it_listens_where_it_is_listed(new_site):
    """A stop holds up the move of mgt3. The test changes its URL all the same, as a leader of 0.7.0 does."""
    site = new_site(confluent=None)
    servers = mgt1, mgt2, mgt3 = site.grown(3)
    wait_until(lambda: mgt2.collective("drain", "--stop", "mgt2").rc == 0, "mgt2 to hold a stop")
    former = address(mgt3)
    mgt3.config["member"]["address"] = site.network.address(13)
    mgt3.restart()
    wait_until(lambda: any("waiting for the stop of mgt2" in s.collective("show", "-v").out for s in servers),
               "the move to wait")
    url = mgt3.etcd.config["listen-peer-urls"].replace(former, address(mgt3))
    site.etcd.call("/v3/cluster/member/update", {"ID": identities(site)["mgt3"], "peerURLs": [url]})
    wait_until(lambda: "mgt3 is moving to another address" in repr(mgt1.collective("status", "--can-stop", "mgt2")),
               "mgt3 not to count")
    assert mgt1.collective("undrain", "mgt2").rc == 0
    wait_listed(site, servers)
    stop_and_write(mgt2, mgt1)
