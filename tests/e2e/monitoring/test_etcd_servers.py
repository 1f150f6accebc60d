"""Servers of an external etcd that answer, but on which the collective can't rely."""

import itertools
import os
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.etcd.cluster import restore_snapshot
from harness.etcd.hosting import External
from harness.member.findings import findings
from harness.network.networks import Namespaces
from harness.network.proxy import Proxy


def pair(world, servers=None):
    """Two members. By its name the first one runs on the server of e1. servers: the endpoints of both."""
    members = world.agent("mgt1", name="e1", start=False), world.agent("mgt2", start=False)
    for member in members:
        if servers:
            member.config["etcd"]["endpoints"] = [server.member_url for server in servers]
        member.start()
    joined = members[1].join(members[0], members[0].invite("mgt2"))
    assert joined.rc == 0, joined
    world.settled(members)
    return members


def lead(cluster, server):
    """Faults of the others then cause no election."""
    wanted = cluster.client.status_at(server.url)["header"]["member_id"]
    cluster.client_of([cluster.wait_leader().url]).call("/v3/maintenance/transfer-leadership", {"targetID": wanted})


def can_stop(member):
    return member.collective("status", "--can-stop", "e1")


def wait_yes(member):
    def granted():
        answer, status = can_stop(member), member.ask("status")
        assert answer.rc == 0 and status["summary"] == "it can lose 1 server", (answer, status)
        return True
    wait_until(granted, "a yes", every=0.3)


def wait_no(member, reason):
    """Both --can-stop and a finding give the reason."""
    def refused():
        answer, status = can_stop(member), member.ask("status")
        assert answer.rc == 1 and reason in answer.out, answer
        assert (status["verdict"], status["tolerated"]) == ("degraded", 0), status
        assert reason in str(findings(member)), status
        print(answer.out, member.collective("status").out)
        return True
    wait_until(refused, reason, every=0.3)


@pytest.mark.takes(10)
@pytest.mark.parametrize("auth", [False, True])
def test_a_server_that_was_reinstalled_and_runs_alone(new_site, auth):
    world = new_site(etcd=External(3, auth=auth), confluent=None)
    e1, _, e3 = world.cluster.members
    lead(world.cluster, e1)
    first, _ = pair(world)
    wait_yes(first)
    e3.kill()
    e3.wipe()
    world.cluster.initial = f"e3={e3.peer_url}"
    e3.start()
    wait_no(first, "e3 belongs to another cluster")


@pytest.mark.takes(25)
def test_a_server_whose_peer_traffic_is_dropped(new_site):
    world = new_site(etcd=External(3), network=Namespaces(), confluent=None)
    e1, e2, e3 = world.cluster.members
    lead(world.cluster, e1)
    first, _ = pair(world)
    wait_yes(first)
    world.wire.between([e3.host], [e1.host, e2.host], down=True)
    assert can_stop(first).rc == 1
    wait_no(first, "e3 has no leader")
    world.wire.heal()
    wait_yes(first)


@pytest.mark.takes(20)
def test_two_servers_that_reach_only_the_leader(new_site):
    world = new_site(etcd=External(3), network=Namespaces(), confluent=None)
    e1, e2, e3 = world.cluster.members
    lead(world.cluster, e1)
    first, _ = pair(world)
    wait_yes(first)
    world.wire.between([e3.host], [e2.host], down=True)
    # etcd 3.5 takes minutes to give up a connection that exists.
    e3.restart()
    wait_no(first, "cannot reach e")
    world.wire.heal()
    wait_yes(first)


@pytest.mark.takes(10)
def test_the_members_on_two_servers_notice_the_broken_link_before_etcd_does(new_site):
    world = new_site(etcd=External(3, together=True), network=Namespaces(), confluent=None)
    e1, e2, e3 = world.cluster.members
    lead(world.cluster, e1)
    first, _ = pair(world)
    wait_yes(first)
    world.wire.between([e3.host], [e2.host], down=True)
    assert can_stop(first).rc == 1
    wait_no(first, "cannot reach")


@pytest.mark.takes(15)
def test_a_member_whose_endpoints_name_one_of_three(world3):
    e1, e2, _ = world3.cluster.members
    first, mgt2 = pair(world3)
    mgt2.config["etcd"]["endpoints"] = [e1.url]
    mgt2.restart()
    assert can_stop(first).rc == 1
    for asked in (first, mgt2):
        wait_no(asked, "mgt2 has no working address of e")
    mgt2.config["etcd"]["endpoints"] = [e1.url, e2.url]
    mgt2.restart()
    wait_yes(first)
    lead(world3.cluster, e2)
    first.kill()
    e1.kill()
    mgt2.run("nodedefine n1")


class Balancer(Proxy):
    """Passes connections to a list of ports in turn."""

    @property
    def target_port(self):
        return next(self.turns)

    @target_port.setter
    def target_port(self, ports):
        self.turns = itertools.cycle(ports)


@pytest.mark.takes(15)
@pytest.mark.parametrize("auth", [False, True])
def test_a_load_balancer_counts_for_the_servers_behind_it(new_site, auth):
    world = new_site(etcd=External(3, auth=auth), confluent=None)
    ports = [server.client_port for server in world.cluster.members]
    first, mgt2 = pair(world)
    world.net.kind = Balancer
    balancer = world.net.proxy(ports[:1])
    mgt2.config["etcd"]["endpoints"] = [f"{world.cluster.scheme}://127.0.0.1:{balancer.port}"]
    mgt2.restart()
    wait_no(first, "mgt2 has no working address of e")
    # The connections that are open stay with e1.
    balancer.target_port = ports
    wait_yes(first)
    wait_yes(mgt2)


@pytest.mark.takes(10)
def test_a_server_that_was_restored_from_an_older_snapshot_than_the_others(world3):
    cluster = world3.cluster
    e1, e2, e3 = cluster.members
    for name in ("older", "newer"):
        cluster.client.put("/other", name)
        subprocess.run([os.environ.get("ETCDCTL") or "etcdctl", "--endpoints", e1.url, "snapshot", "save", name],
                       check=True, capture_output=True, timeout=EVENTUALLY, cwd=world3.folder,
                       env=dict(os.environ, ETCDCTL_API="3"))
    cluster.shut_down()
    for server in cluster.members:
        server.wipe()
        restore_snapshot(os.path.join(world3.folder, "older" if server is e3 else "newer"), "--name", server.name,
                         "--data-dir", server.data, "--initial-cluster", cluster.initial,
                         "--initial-advertise-peer-urls", server.peer_url)
    cluster.start()
    first, _ = pair(world3, [e1, e2])
    assert can_stop(first).rc == 1
    wait_no(first, "e3 has diverged from the cluster")
