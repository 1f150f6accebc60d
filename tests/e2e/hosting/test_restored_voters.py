"""Servers return from copies of their disks, or their etcd hangs. The remedies in the status lead to three voters."""

import glob
import json
import os
import re
import shutil
import signal
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.wait import holds_for, wait_until
from harness.etcd.etcdclient import b64
from harness.etcd.hosting import BuiltIn
from harness.member.findings import wait_finding
from harness.network.firewall import firewall
from harness.network.networks import Namespaces

pytestmark = pytest.mark.usefixtures("short_leases")


def folders(server):
    return [server.config_dir, server.state_dir, server.etcd_path()]


def copy_disk(site, server, images):
    """Copies the disk while the server runs, as the backup of a virtual machine does."""
    site.saved(site.agents)
    (images / server.title).mkdir()
    processes = [server.process] + [server.etcd.process] * server.etcd.running
    for process in processes:
        process.signal(signal.SIGSTOP)
    subprocess.run(["cp", "-a", *filter(os.path.exists, folders(server)), images / server.title], check=True)
    for process in processes:
        process.signal(signal.SIGCONT)


def put_back(servers, images):
    for server in servers:
        server.power_off()
    for server in servers:
        for folder in filter(os.path.exists, folders(server)):
            shutil.rmtree(folder)
            shutil.move(images / server.title / os.path.basename(folder), folder)


def etcd_id(server):
    return server.etcd.status()["header"]["member_id"]


def make_raft_leader(server, voters):
    def leads():
        leader = next(m for m in voters if etcd_id(m) == server.etcd.status()["leader"])
        if leader is not server:
            target = {"targetID": etcd_id(server)}
            leader.client().call_at(leader.etcd.url, "/v3/maintenance/transfer-leadership", target, 10)
        return leader is server
    wait_until(leads, f"the etcd of {server.title} to lead")


def has_saved_its_term(server):
    with open(os.path.join(server.state_dir, "etcd"), encoding="ascii") as file:
        return file.read().split()[3] == server.etcd.status()["raftTerm"]


def copy_disks_in_turn(site, servers, images, elections=0, term_saved=False):
    """Each copy has ten more nodes than the one before. The elections precede the last copy, and raise its term."""
    voters = site.agents[:3]
    for server in servers:
        for number in range(elections if server is servers[-1] else 0):
            make_raft_leader(voters[number % 3], voters)
        for number in range(10):
            wait_until(lambda s=server, n=number: s.run(f"nodedefine {s.title}n{n}"), "a write")
        if term_saved and server is servers[-1]:
            wait_until(lambda s=server: has_saved_its_term(s), f"{server.title} to save etcd's term")
        copy_disk(site, server, images)


def go_on(server):
    """The restored voters commit more entries than the newest copy has."""
    wait_until(server.is_active, f"{server.title} to be active")
    for number in range(60):
        wait_until(lambda n=number: server.run(f"nodeattrib {server.title}n0 info.note={n}"), "a write")


def follow_status(site):
    """Runs the printed remedies until all members are OK, and checks that the voters have the same data."""
    def is_ok(member):
        status = member.collective("status").out
        if "run here: collective adopt" in status:
            member.collective("adopt")
        for saved in re.findall(rf"On {member.title}: collective restore --merge (\S+)", status):
            member.collective("restore", "--merge", saved)
        return status.startswith("Collective is OK: it can lose 1 server") or status

    def all_ok():
        verdicts = [is_ok(member) for member in site.agents]
        assert verdicts == [True] * len(verdicts), verdicts
        site.run("nodeattrib everything info.note=written")
        assert len({json.dumps(stored_nodes(site, etcd)) for etcd in site.cluster.members if etcd.running}) == 1
        return site.wait_voters(3, deadline=1)
    wait_until(all_ok, "all members to be OK", every=0.5)


def stored_nodes(site, etcd):
    return etcd.server.client().call_at(etcd.url, "/v3/kv/range", {
        "key": b64(site.key("nodes/")), "range_end": b64(site.key("nodes0")), "serializable": True}, 10)["kvs"]


def archives(server):
    return glob.glob(server.etcd_path("data-*/member/snap/db"))


@pytest.mark.takes(30)
@pytest.mark.parametrize("elections, term_saved", [
    (0, False),
    pytest.param(6, False, marks=pytest.mark.essential),
    pytest.param(6, True, marks=pytest.mark.essential),
])
def test_the_newest_of_three_restored_voters_starts_last(new_site, tmp_path, elections, term_saved):
    """An agent that has saved the higher term rejects the responses of the other voters for some seconds."""
    site = new_site(confluent=None)
    members = mgt1, mgt2, mgt3 = site.grown(3)
    copy_disks_in_turn(site, members, tmp_path, elections, term_saved)
    put_back(members, tmp_path)
    mgt1.power_on()
    mgt2.power_on()
    go_on(mgt1)
    mgt3.power_on()
    follow_status(site)
    assert [len(archives(member)) for member in members] == [0, 0, 1]
    assert "collective adopt" not in mgt1.text + mgt2.text, "the others were not disturbed"
    assert "mgt3n9" in mgt1.run("nodelist")


@pytest.mark.takes(40)
@pytest.mark.parametrize("elections", [0, 6])
def test_two_voters_are_restored_while_the_third_is_suspended(new_site, tmp_path, elections):
    """Its etcd meets the others before its agent can prevent that. With a higher term it may become their leader."""
    site = new_site(confluent=None)
    members = mgt1, mgt2, mgt3 = site.grown(3)
    copy_disks_in_turn(site, members, tmp_path, elections)
    processes = [mgt3.etcd.process, mgt3.process]
    for process in processes:
        process.signal(signal.SIGSTOP)
    put_back([mgt1, mgt2], tmp_path)
    mgt1.power_on()
    mgt2.power_on()
    go_on(mgt1)
    for process in processes:
        process.signal(signal.SIGCONT)
    wait_until(lambda: mgt3.raw_show()["state"] == "held" or archives(mgt3), "mgt3 to notice")
    follow_status(site)


@pytest.mark.takes(30)
@pytest.mark.parametrize("ages, starts", [("1234", "1243"), ("4321", "1234"), ("2314", "4231"), ("4123", "3412")])
def test_three_voters_and_a_service_node_are_restored(new_site, tmp_path, ages, starts):
    site = new_site(confluent=None)
    members = site.grown(3)
    members.append(site.add(members[0], "mgt4"))
    site.settled(members)
    copy_disks_in_turn(site, [members[int(number) - 1] for number in ages], tmp_path)
    put_back(members, tmp_path)
    for number in starts:
        members[int(number) - 1].power_on()
        if sum(member.running for member in members[:3]) == 2:
            wait_until(lambda: any(m.running and m.is_active() for m in members), "a member to be active")
    follow_status(site)


@pytest.mark.takes(20)
@pytest.mark.parametrize("leader", [0, 2])
def test_one_voter_is_restored_while_the_others_run(new_site, tmp_path, leader):
    site = new_site(confluent=None)
    members = mgt1, _, mgt3 = site.grown(3)
    make_raft_leader(members[leader], members)
    copy_disk(site, mgt3, tmp_path)
    mgt1.run("nodedefine later")
    put_back([mgt3], tmp_path)
    mgt3.power_on()
    follow_status(site)
    assert "later" in mgt3.run("nodelist")


@pytest.mark.takes(150)
@pytest.mark.parametrize("hangs", [1, 2])
def test_a_voter_that_hangs_is_restarted_and_then_replaced(new_site, hangs):
    site = new_site(etcd=BuiltIn(replace_after=60), confluent=None)
    mgt1, _, mgt3 = site.grown(3)
    mgt1.run("nodedefine n1")
    for _ in range(hangs):
        wait_until(lambda: mgt3.etcd.running, "a process", every=0.01)
        hung = mgt3.etcd.process
        hung.signal(signal.SIGSTOP)
        assert wait_finding(mgt1, "etcd")["remedy"].startswith("On mgt3: systemctl restart collectived-etcd")
        wait_until(lambda p=hung: not p.running, "the process to be ended", every=0.01)
    follow_status(site)
    assert len(archives(mgt3)) == hangs - 1


@pytest.mark.takes(100)
@pytest.mark.needs("root", "nft")
def test_a_voter_that_starts_behind_a_firewall_keeps_its_data(new_site):
    """Without its peers it serves no client, like one that hangs."""
    site = new_site(etcd=BuiltIn(replace_after=60), network=Namespaces(), confluent=None)
    mgt1, _, mgt3 = site.grown(3)
    mgt1.run("nodedefine n1")
    mgt3.power_off()
    firewall(mgt3, "input", "tcp dport 13003 drop; tcp sport 13003 drop")
    mgt3.power_on(wait=False)
    wait_finding(mgt1, "etcd_port", "mgt3", deadline=EVENTUALLY)
    holds_for(lambda: "makes no progress" not in mgt3.text, 70, "etcd is left alone", every=1)
    firewall(mgt3, "input", "")
    follow_status(site)
    assert archives(mgt3) == []
