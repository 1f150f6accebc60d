"""Members of a collective that runs its own etcd help each other when one of them can't reach it: they give each other
the present bundle, and nobody goes on with an etcd that was given up."""

import base64
import hashlib
import json
import os
import shlex
import shutil
import subprocess

import pytest

from harness.base.wait import holds_for, wait_until
from harness.etcd.cluster import restore_snapshot
from harness.faults.load import judge_clusters
from harness.member.findings import wait_finding
from harness.network.networks import Namespaces


def lines_of(member):
    """The bundle of the member, without its last line, which is a checksum."""
    with open(member.path("cfg/collective"), encoding="ascii") as f:
        return f.read().splitlines()[:-1]


def sealed(lines):
    text = "".join(f"{line}\n" for line in lines)
    return f"{text}check {hashlib.sha256(text.encode()).hexdigest()}\n".encode()


def field(member, name):
    return [line.split()[1] for line in lines_of(member) if line.startswith(name + " ")]


def address(member):
    return member.config["member"]["address"]


def aged(member, site):
    """The member's four files, from a time when etcd was on other servers."""
    backup = member.backup()
    lines = [line for line in lines_of(member) if not line.startswith(("endpoint ", "revision "))]
    backup["cfg/collective"] = sealed([*lines, f"endpoint https://{site.network.address(99)}:13002", "revision 1"])
    return backup


def knows_the_others(member, others):
    wait_until(lambda: len(field(member, "member")) == others, f"{member.title} to list {others} members")


@pytest.mark.takes(25)
@pytest.mark.usefixtures("short_leases")
def test_a_reinstalled_server_with_old_files_asks_the_others(new_site):
    site = new_site(confluent=None)
    members = site.grown(3)
    mgt3 = members[2]
    knows_the_others(mgt3, 2)
    old = aged(mgt3, site)
    mgt3.power_off()
    mgt3.restore(old)
    mgt3.power_on()
    site.settled(members)
    assert site.network.address(99) not in str(field(mgt3, "endpoint"))
    assert {url.split("//")[1].split(":")[0] for url in field(mgt3, "endpoint")} >= {
        site.network.address(1), site.network.address(2)}
    mgt3.process.wait_for_line("has a newer bundle: switching to it")


@pytest.mark.takes(25)
@pytest.mark.usefixtures("short_leases")
def test_a_server_that_was_off_for_long_asks_the_others(new_site):
    """It has its copy of the database and an old registry, but etcd is elsewhere."""
    site = new_site(confluent=None)
    members = site.grown(3)
    mgt3 = members[2]
    old = aged(mgt3, site)
    mgt3.power_off()
    with open(mgt3.path("cfg/collective"), "wb") as f:
        f.write(old["cfg/collective"])
    mgt3.power_on()
    site.settled(members)
    site.wait_voters(3)


@pytest.mark.takes(25)
@pytest.mark.usefixtures("short_leases")
def test_a_deleted_server_with_old_files_hears_that_it_was_deleted(new_site):
    site = new_site(confluent=None)
    members = site.grown(3)
    mgt1, mgt2, mgt3 = members
    knows_the_others(mgt3, 2)
    old = aged(mgt3, site)
    mgt3.power_off()
    wait_until(lambda: mgt1.raw_show()["offline"] == ["mgt3"], "mgt3 to be offline")
    assert mgt1.collective("delete", "mgt3").rc == 0
    mgt3.restore(old)
    mgt3.power_on(wait=False)
    wait_until(lambda: "it was deleted" in mgt3.raw_show(True)["channel"].get("error", ""), "mgt3 to be refused")
    holds_for(lambda: field(mgt3, "revision") == ["1"], 2, "it gets no bundle")
    site.settled([mgt1, mgt2])


@pytest.mark.takes(35)
@pytest.mark.parametrize("way", ["as-printed", "reinstalled-after-rekey", "with-invitation"])
@pytest.mark.usefixtures("short_leases")
def test_a_service_node_that_was_off_while_all_heads_were_replaced(new_site, way):
    site = new_site(network=Namespaces(), confluent=None)
    mgt1, = site.collective(1)
    with site.set_up():
        sn1 = site.add(mgt1, "sn1", "-n")
        mgt1.run("nodedefine n1")
        wait_until(lambda: sn1.run("nodelist") == "n1\n", "sn1 to have the node")
        site.saved([sn1])
        sn1.power_off()
        mgt2 = site.add(mgt1, "mgt2")
    site.wait_voters(1, 1)
    mgt1.term()
    wait_until(lambda: mgt2.collective("delete", "mgt1").rc == 0, "mgt1 to be deleted")
    wait_until(lambda: site.voters() == ({"mgt2"}, set()), "mgt2 to be the only voter")
    mgt1.power_off()
    wait_until(lambda: mgt2.run("nodedefine n2"), "mgt2 to go on alone")
    if way == "reinstalled-after-rekey":
        assert mgt2.collective("rekey").rc == 0
        sn1.reinstall()
    sn1.power_on(wait=False)

    remedy = f"On sn1: collective join --if-needed {mgt2.host.ip}"
    wait_until(lambda: wait_finding(mgt2, "offline", "sn1")["remedy"] == remedy, "the remedy on the head")
    wait_until(lambda: wait_finding(sn1, "quorum")["text"].endswith(remedy.removeprefix("On sn1")),
               "the command on the service node")
    if way == "with-invitation":
        answer = sn1.join(mgt2, mgt2.invite("sn1", "-n"))
    else:
        answer = sn1.collective(*shlex.split(remedy)[3:])
    assert (answer.rc, answer.out) == (0, "Success\n"), answer
    site.settled([mgt2, sn1])
    wait_until(lambda: sn1.run("nodelist") == "n1\nn2\n", "sn1 to have the present nodes")
    assert "sn1 (nonvoting)" in mgt2.collective("show").out


def forget_the_old_members(member):
    """The restored database still lists the members of the old etcd."""
    process = subprocess.Popen([member.config["etcd"]["program"], "--config-file", member.etcd_path("etcd.json")],
                               stderr=subprocess.DEVNULL)
    try:
        wait_until(lambda: member.client().call("/v3/kv/deleterange", {
            "key": base64.b64encode(b"/confluent/etcd/members").decode()}), "the restored etcd to answer")
    finally:
        process.terminate()
        process.wait()


def rescue(member, others):
    """By hand, while all are off: the server goes on alone, with its data in a new etcd cluster."""
    collective = field(member, "id")[0]
    url, token = f"https://{address(member)}:13003", f"{collective}-1"
    data, made = member.etcd_path("data"), member.etcd_path("restored")
    restore_snapshot(f"{data}/member/snap/db", "--skip-hash-check", "--name", member.title,
                     "--initial-cluster", f"{member.title}={url}", "--initial-advertise-peer-urls", url,
                     "--initial-cluster-token", token, "--data-dir", made)
    os.rename(data, member.etcd_path("data-given-up"))
    os.rename(made, data)
    with open(member.etcd_path("etcd.json"), encoding="utf-8") as f:
        config = json.load(f)
    config.update({"initial-cluster-token": token, "initial-cluster": f"{member.title}={url}"})
    with open(member.etcd_path("etcd.json"), "w", encoding="utf-8") as f:
        json.dump(config, f)
    os.remove(member.path("cfg/etcd"))  # it names the former member
    forget_the_old_members(member)
    gone = tuple(f"endpoint https://{address(other)}:" for other in others)
    lines = [line for line in lines_of(member) if not line.startswith(gone)]
    with open(member.path("cfg/collective"), "wb") as f:
        f.write(sealed([*lines, "epoch 1"]))
    shutil.rmtree(member.state_dir)
    os.mkdir(member.state_dir, 0o700)


@pytest.mark.takes(60)
@pytest.mark.parametrize("at_once", [True, False], ids=["rescued-server-is-there", "rescued-server-is-away"])
@pytest.mark.usefixtures("short_leases")
def test_two_servers_that_return_after_a_rescue_give_up_the_old_etcd(new_site, at_once):
    """Together they are its majority, so it answers them."""
    site = new_site(confluent=None)
    members = site.grown(3)
    mgt1, *others = members
    for member in members:
        member.power_off()
    rescue(mgt1, others)
    mgt1.power_on()
    wait_until(mgt1.has_quorum, "mgt1 to go on alone")
    mgt1.run("nodedefine since")
    if not at_once:
        mgt1.power_off()
    for member in others:
        member.power_on(wait=False)
    if not at_once:
        wait_until(lambda: all(m.has_quorum() for m in others), "the old etcd to answer")
        mgt1.power_on()
    wait_until(lambda: all(field(m, "epoch") == ["1"] for m in others), "the others to hear of the rescue")
    site.settled(members)
    assert [m.run("nodelist") for m in members] == ["since\n"] * 3
    site.wait_voters(3)
    judge_clusters(members)
