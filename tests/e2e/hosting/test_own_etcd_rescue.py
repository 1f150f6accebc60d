"""The majority of the servers that keep the database is lost for good: an administrator lets one that has survived go on
alone (`collective rescue`), and everybody follows."""

import glob
import json
import os
import re
import shutil
import time

import pytest

from harness.base.wait import wait_until
from harness.etcd import detached
from harness.etcd.cluster import etcd_binary
from harness.etcd.etcdclient import b64, unb64
from harness.etcd.hosting import BuiltIn
from harness.faults.load import Load, judge_clusters
from harness.member.clock import Clock
from harness.network.networks import Namespaces

INSTALLED = {"default": ["default"], "3.5": ["3.5"]}


@pytest.fixture(name="installed", params=["default", pytest.param("3.5", marks=pytest.mark.slow)])
def choose_installed(request):
    return INSTALLED[request.param]


def has(member, prefix="/"):
    """What the etcd of a survivor has, {key: value}: it is asked without quorum."""
    answer = member.client().call_at(member.etcd.url, "/v3/kv/range", {
        "key": b64(prefix), "range_end": b64("0"), "serializable": True}, 10)
    return {unb64(kv["key"]): kv.get("value", "") for kv in answer.get("kvs", [])}


def snapshots(member):
    try:
        return sorted(name for name in os.listdir(member.etcd_path("snapshots")) if not name.startswith("."))
    except FileNotFoundError:
        return []


def kept_twice(site):
    """The snapshots that two servers have, when the last of them is recorded."""
    record = site.etcd.get(site.key("etcd/snapshot"))
    assert record and json.loads(record.value)["copy"], record
    names = [name for m in site.agents for name in snapshots(m)]
    return {name for name in names if names.count(name) == 2}


def follow(site, survivor, others):
    """Waits until all of them are members of the survivor's new etcd. One that returns may see its own former etcd for a
    moment."""
    # The manual promises a minute.
    wait_until(lambda: all(m.etcd.cluster_id == survivor.etcd.cluster_id for m in others),
               f"the others to follow {survivor.title}", every=0.1, deadline=60)
    site.settled([survivor, *others])


def judge_rescued(site, before, load, killed_at):
    """Nothing is gone that the survivor had. What was acknowledged and is missing was acknowledged at the last moment:
    etcd's leader had not told the survivor yet that it is certain."""
    load.nodes.close()
    load.direct.close()
    there = {key.key for key in site.etcd.list("/")}
    gone = [key for key in before if key not in there and "/active/" not in key and not key.endswith("/leader")]
    assert not gone, f"{len(gone)} keys that the survivor had are gone: {gone[:10]}"
    lost = {form.format(n): killed_at - when
            for writer, form in ((load.nodes, site.key("nodes/load{}/groups")), (load.direct, "/load/{}"))
            for n, when in writer.kept.items() if form.format(n) not in there}
    site.seen(f"acknowledged and lost: {len(lost)}, " + ", ".join(f"{1000 * t:.0f} ms before" for t in lost.values()))
    took = max(server.off_at for server in site.agents) - killed_at
    assert all(-0.5 - took < before_end < 0.5 for before_end in lost.values()), lost


@pytest.mark.takes(45)
@pytest.mark.usefixtures("short_leases")
@pytest.mark.essential
def test_f80_one_of_three_servers_goes_on_alone(new_site, installed):
    site = new_site(etcd=BuiltIn(installed=installed), confluent=None)
    site.options["failover"] = {"start_delay": 0}
    members = site.grown(3)
    mgt1, mgt2, mgt3 = members
    mgt1.run("nodedefine n1-n2 collective.manager=mgt1 collective.managercandidates=mgt1,mgt3")
    load = Load(site, members)
    load.goes_on()
    answer = mgt3.collective("rescue", "-y", "--lost", "mgt1,mgt2")
    assert answer.rc == 1 and "nothing to rescue" in answer.err, answer
    killed_at = time.monotonic()
    mgt1.power_off()
    mgt2.power_off()
    load.members = [mgt3]
    mgt3.loses_quorum()
    before = has(mgt3)
    answer = mgt3.collective("rescue", "-y")
    assert answer.rc == 1 and "--lost" in answer.err, answer
    answer = mgt3.collective("rescue", "-y", "--lost", "mgt1")
    assert answer.rc == 1 and "mgt1, mgt2" in answer.err, answer
    answer = mgt3.collective("rescue", stdin="mgt1,mgt2\n")
    assert answer.rc == 0 and "Given up: mgt1,mgt2" in answer.out, answer
    assert mgt3.has_quorum()
    load.goes_on()
    judge_rescued(site, before, load, killed_at)
    rescued = "the collective was rescued by root on mgt3"
    wait_until(lambda: mgt3.history("failover"), "the nodes of mgt1 to be moved", every=0.2)
    first, *rest = mgt3.history("rescued", "leader", "resign", "failover")[-3:]
    assert re.fullmatch(rf"rescued: {rescued}: from the data of mgt3, at revision \d+", first), mgt3.history()
    assert rest == [f"leader: mgt1 -> mgt3: {rescued}",
                    f"failover: mgt1 -> mgt3 2 nodes by leader on mgt3: mgt1 was given up when {rescued}"]

    mgt1.power_on()
    follow(site, mgt3, [mgt1])
    mgt2.power_on()
    follow(site, mgt3, [mgt1, mgt2])
    site.wait_voters(3)
    wait_until(lambda: len(mgt3.history("voter-added")) == 4, "the entries of all new voters")
    assert sorted(mgt3.history("voter-added")) == [
        f"voter-added: {name} was made a voter by leader on {leader}"
        for name, leader in (("mgt1", "mgt3"), ("mgt2", "mgt1"), ("mgt2", "mgt3"), ("mgt3", "mgt1"))]
    assert len(mgt3.history("rescued")) == 1
    judge_clusters(members)


@pytest.mark.takes(40)
@pytest.mark.usefixtures("short_leases")
def test_f81_the_second_of_two_servers_goes_on_alone(new_site, installed):
    """It has a learner, which never decides anything. That of 3.4 makes no snapshot."""
    site = new_site(etcd=BuiltIn(installed=installed), confluent=None)
    mgt1, mgt2 = site.grown(2)
    load = Load(site, [mgt1, mgt2])
    load.goes_on()
    killed_at = time.monotonic()
    mgt1.power_off()
    load.members = [mgt2]
    mgt2.loses_quorum()
    before = has(mgt2)
    answer = mgt2.collective("rescue", "-y", "--lost", "mgt1")
    assert answer.rc == 0, answer
    load.goes_on()
    judge_rescued(site, before, load, killed_at)

    mgt1.power_on()
    follow(site, mgt2, [mgt1])
    site.wait_voters(1, 1)
    assert site.voters()[0] == {"mgt2"}
    judge_clusters([mgt1, mgt2])


@pytest.mark.takes(60)
@pytest.mark.usefixtures("short_leases")
def test_f82_servers_that_were_given_up_do_not_form_the_former_etcd_again(new_site):
    """They return together, and would be the majority there. One has lost its copy of the registry, too."""
    site = new_site(confluent=None)
    members = site.grown(3)
    mgt1, mgt2, mgt3 = members
    mgt1.run("nodedefine n1")
    site.saved(members)
    mgt1.power_off()
    mgt2.power_off()
    shutil.rmtree(mgt2.state_dir)
    mgt3.loses_quorum()
    answer = mgt3.collective("rescue", "-y", "--lost", "mgt1,mgt2")
    assert answer.rc == 0, answer
    mgt3.run("nodedefine n2")
    load = Load(site, members)
    mgt1.power_on(wait=False)
    mgt2.power_on(wait=False)
    follow(site, mgt3, [mgt1, mgt2])
    site.wait_voters(3)
    load.goes_on()
    assert "n1\nn2\n" in mgt1.run("nodelist")
    load.judge()
    for member in (mgt1, mgt2):
        assert [name for name in os.listdir(member.etcd_path()) if name.startswith("data-")], "nothing is thrown away"


@pytest.mark.takes(60)
@pytest.mark.usefixtures("short_leases")
def test_f84_a_snapshot_is_enough(new_site, installed):
    """All servers are lost. One is installed anew with its four files, and has a snapshot that was kept elsewhere."""
    site = new_site(etcd=BuiltIn(installed=installed), confluent=None)
    members = site.grown(3)
    mgt1, mgt2, mgt3 = members
    mgt1.run("nodedefine n1-n3")
    first = wait_until(lambda: kept_twice(site), "the first snapshot to be on two servers")
    site.etcd.delete(site.key("etcd/snapshot"))
    (name,) = wait_until(lambda: kept_twice(site) - first, "another one, with these nodes")
    holder = next(m for m in members if name in snapshots(m))
    with open(holder.etcd_path("snapshots", name), "rb") as f:
        snapshot = f.read()
    mgt1.run("nodedefine n4")
    for member in members:
        member.power_off()
    mgt3.reinstall()
    os.makedirs(mgt3.etcd_path("snapshots"))
    with open(mgt3.etcd_path("snapshots", name), "wb") as f:
        f.write(snapshot)
    mgt3.power_on()
    answer = mgt3.collective("rescue")
    assert answer.rc == 1 and "no database to continue with" in answer.err, answer
    answer = mgt3.collective("rescue", "--snapshot")
    assert answer.rc == 0 and name in answer.out, answer
    answer = mgt3.collective("rescue", "--snapshot", name, stdin="yes\n")
    assert answer.rc == 0 and "ALL LATER CHANGES ARE LOST" in answer.out, answer
    site.settled([mgt3])
    assert mgt3.run("nodelist") == "n1\nn2\nn3\n"
    (entry,) = mgt3.history("rescued")
    assert f"rescued by root on mgt3: from snapshots/{name}, at revision " in entry
    mgt1.power_on()
    mgt2.power_on()
    follow(site, mgt3, [mgt1, mgt2])
    site.wait_voters(3)
    judge_clusters(members)


@pytest.mark.takes(60)
@pytest.mark.usefixtures("short_leases")
def test_f85_a_survivor_that_was_only_cut_off(new_site):
    """The others still worked. Two etcds with different contents must not stay."""
    site = new_site(network=Namespaces(), confluent=None)
    members = site.grown(3)
    mgt1, mgt2, mgt3 = members
    mgt1.run("nodedefine n1")
    site.wire.isolate(mgt3.host)
    mgt3.loses_quorum()
    mgt1.run("nodedefine n2")
    answer = mgt3.collective("rescue", "-y", "--lost", "mgt1,mgt2")
    assert answer.rc == 0, answer
    mgt3.run("nodedefine n3")
    assert mgt1.run("nodelist") == "n1\nn2\n"
    site.wire.heal()
    follow(site, mgt3, [mgt1, mgt2])
    site.wait_voters(3)
    judge_clusters(members)
    assert all(m.run("nodelist") == "n1\nn3\n" for m in members)
    for member in (mgt1, mgt2):
        assert [name for name in os.listdir(member.etcd_path()) if name.startswith("data-")], "what they had is kept"
    (saved,) = glob.glob(os.path.join(mgt1.state_dir, "copy", "saved-*"))
    assert mgt1.collective("restore", "--merge", saved).rc == 0
    assert mgt1.run("nodelist") == "n1\nn2\nn3\n"


@pytest.mark.takes(40)
@pytest.mark.usefixtures("short_leases")
def test_f86_a_snapshot_that_is_damaged_changes_nothing(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2 = site.grown(2)
    mgt1.run("nodedefine n1")
    mgt1.power_off()
    mgt2.loses_quorum()
    os.makedirs(mgt2.etcd_path("snapshots"), exist_ok=True)
    with open(mgt2.etcd_path("data", "member", "snap", "db"), "rb") as f:
        database = f.read()
    # only etcd's program notices a wrong hash, when etcd is stopped already
    for name, content in (("damaged", bytes(4096 + 32)), ("wrong-hash", database + bytes(32))):
        with open(mgt2.etcd_path("snapshots", name), "wb") as f:
            f.write(content)
    with open(mgt2.path("cfg", "etcd"), encoding="ascii") as f:
        marker = f.read()
    for name, words in (("damaged", "nothing was changed"), ("missing", "nothing was changed"),
                        ("wrong-hash", "nothing was changed"), ("/etc/hostname", "copy it to")):
        answer = mgt2.collective("rescue", "-y", "--lost", "mgt1", "--snapshot", name)
        assert answer.rc == 1 and words in answer.err, answer
    assert mgt2.run("nodelist") == "n1\n"
    assert not os.path.exists(mgt2.path("cfg", "rescue"))
    with open(mgt2.path("cfg", "etcd"), encoding="ascii") as f:
        assert f.read() == marker
    mgt1.power_on()
    site.settled([mgt1, mgt2])
    assert site.wait_voters(1, 1) == {"mgt1"}, "the former etcd goes on"
    mgt1.run("nodedefine n2")


@pytest.mark.takes(50)
def test_f87_a_snapshot_that_cant_be_written_is_told_and_tried_again(new_site, tmp_path):
    clock = Clock(tmp_path)
    site = new_site(confluent=None, env=clock.env)
    members = site.grown(2)
    first = wait_until(lambda: kept_twice(site), "the first snapshot to be on two servers")
    leader = next(m for m in members if m.title == members[0].leader())
    folder = leader.etcd_path("snapshots")
    os.rename(folder, folder + ".away")
    with open(folder, "w", encoding="ascii"):
        pass
    key = site.key("etcd/snapshot")
    site.etcd.put(key, json.dumps({**json.loads(site.etcd.get(key).value), "at": int(time.time()) - 3 * 86400}))

    def told():
        facts = leader.raw_show(True)
        problems = [row["text"] for row in facts["attention"] if row["about"].startswith("snapshot")]
        return len(problems) == 1 and folder in problems[0] and folder in facts["etcd_snapshot"].get("error", "")
    wait_until(told, "the problem to be told")
    os.remove(folder)
    clock.jump(40)
    wait_until(lambda: kept_twice(site) - first, "another snapshot on two servers")
    wait_until(lambda: not [row for row in members[0].raw_show()["attention"] if "snapshot" in row["about"]],
               "nothing to be wrong any more")


@pytest.mark.takes(50)
@pytest.mark.usefixtures("short_leases")
def test_f88_all_servers_lose_power_and_one_returns(new_site, installed):
    """Its etcd has no quorum from its start on, so it answers nothing at all."""
    site = new_site(etcd=BuiltIn(installed=installed), confluent=None)
    members = site.grown(3)
    site.saved(members)
    load = Load(site, members)
    load.goes_on()
    killed_at = time.monotonic()
    for member in members:
        member.power_off()
    mgt3 = members[2]
    load.members = [mgt3]
    mgt3.power_on()
    wait_until(lambda: mgt3.etcd.running, "its etcd to run")
    answer = mgt3.collective("rescue", "-y", "--lost", "mgt1,mgt2")
    assert answer.rc == 0, answer
    load.goes_on()
    judge_rescued(site, {}, load, killed_at)


@pytest.mark.takes(60)
@pytest.mark.usefixtures("short_leases")
def test_f95_all_servers_have_lost_the_data_of_etcd(new_site, tmp_path):
    """Without a snapshot either: the agents' copies of the nodes are left, as docs/trouble.md says."""
    site = new_site(confluent=None)
    mgt1, mgt2 = site.grown(2)
    mgt1.run("nodedefine n1-n4")
    mgt1.run("nodeattrib n1 secret.hardwaremanagementpassword=geheim")
    site.saved([mgt1, mgt2])
    for member in (mgt1, mgt2):
        member.power_off()
        shutil.rmtree(member.etcd_path())
    for member in (mgt1, mgt2):
        member.power_on()
    folder = str(tmp_path / "nodes")
    dump = ("dump", "--unprotected", folder)
    assert mgt1.collective(*dump).rc == 1
    answer = mgt1.collective(*dump, "--without-quorum")
    assert answer.rc == 0 and "dumped 4 nodes" in answer.out and "Showing cached data" in answer.err, answer
    mgt1.term()
    os.remove(mgt1.path("cfg", "collective"))
    mgt1.start()
    answer = mgt1.collective("restore", folder)
    assert answer.rc == 0 and "restored 4 nodes" in answer.out, answer
    assert mgt1.ask("secret", node="n1", attribute="secret.hardwaremanagementpassword")["value"] == "geheim"
    answer = mgt2.collective("join", mgt1.server, "--discard", "-i", mgt1.invite("mgt2"))
    assert answer.rc == 0 and "dumped 4 nodes" in answer.out, answer
    site.settled([mgt1, mgt2])
    assert mgt2.run("nodelist") == "n1\nn2\nn3\nn4\n"


@pytest.mark.takes(40)
@pytest.mark.usefixtures("short_leases")
def test_data_that_are_later_than_the_bundle_are_rescued(new_site):
    """cfg/collective was put back from a backup that is older than the last rescue."""
    def epoch():
        return int(mgt2.etcd.config["initial-cluster-token"].split("-")[1])
    site = new_site(confluent=None)
    mgt1, mgt2 = site.grown(2)
    site.saved([mgt2])
    bundle = mgt2.backup()["cfg/collective"]
    mgt1.power_off()
    mgt2.loses_quorum()
    assert mgt2.collective("rescue", "-y", "--lost", "mgt1").rc == 0
    mgt2.run("nodedefine n1")
    site.saved([mgt2])
    mgt2.term()
    assert not detached.end(mgt2.home)
    before = epoch()
    with open(mgt2.path("cfg", "collective"), "wb") as f:
        f.write(bundle)
    mgt2.power_on()
    answer = mgt2.collective("rescue", "-y")
    assert answer.rc == 0, answer
    site.settled([mgt2])
    assert mgt2.run("nodelist") == "n1\n"
    assert epoch() > before, "servers that return would otherwise have the later etcd"


# It tells its version, and can't start: something else has its port.
NO_PORT = "#!/bin/sh\n[ \"$1\" = --version ] && exec {0}/etcd --version\necho address already in use >&2\nexit 1\n"


@pytest.fixture(name="waiting")
def make_waiting(new_site, tmp_path):
    """(the site, mgt1, mgt2, mgt3): the first two are off, and mgt3 is rescued, but can't start its new etcd."""
    site = new_site(confluent=None)
    mgt1, mgt2, mgt3 = site.grown(3)
    mgt1.run("nodedefine n1")
    site.saved([mgt1, mgt3])
    mgt1.power_off()
    mgt2.power_off()
    mgt3.loses_quorum()
    programs = os.path.dirname(etcd_binary())
    for name, text in (("etcd", NO_PORT.format(programs)), ("etcdctl", f"#!/bin/sh\nexec {programs}/etcdctl \"$@\"\n")):
        with open(os.open(tmp_path / name, os.O_WRONLY | os.O_CREAT, 0o755), "w", encoding="ascii") as f:
            f.write(text)
    mgt3.use_programs(str(tmp_path))
    answer = mgt3.collective("rescue", "-y", "--lost", "mgt1,mgt2")
    assert answer.rc == 1 and "the data was restored, but etcd can't be started" in answer.err, answer
    answer = mgt3.collective("rescue")
    assert answer.rc == 1 and "etcd will be started as soon as possible" in answer.err, answer
    return site, mgt1, mgt2, mgt3


@pytest.mark.takes(60)
def test_f96_a_rescue_that_waits_gives_way_to_a_later_one(waiting):
    site, mgt1, _, mgt3 = waiting
    mgt1.power_on()
    answer = wait_until(lambda: mgt1.collective("rescue", "-y", "--lost", "mgt2"), "an answer")
    assert answer.rc == 0, answer
    mgt1.run("nodedefine n2")
    mgt3.install("default")
    site.settled([mgt1, mgt3])
    assert mgt3.run("nodelist") == "n1\nn2\n"
    site.wait_voters(1, 1)
    assert not os.path.exists(mgt3.path("cfg", "rescue"))


@pytest.mark.takes(60)
@pytest.mark.parametrize("off", [False, True], ids=["on", "off"])
@pytest.mark.usefixtures("short_leases")
def test_f97_a_rescue_that_waits_ends_when_the_majority_is_back(waiting, off):
    """It was repaired, and works; the survivor was on all the time, or comes later."""
    site, mgt1, mgt2, mgt3 = waiting
    if off:
        mgt3.power_off()
    mgt1.power_on()
    mgt2.power_on()
    wait_until(mgt1.has_quorum, "the two to go on")
    mgt1.run("nodedefine n2")
    mgt3.install("default")
    if off:
        mgt3.power_on()
    site.settled([mgt1, mgt2, mgt3])
    # Until then the supervisor may run the rescued etcd, which wait_voters() takes for the voter.
    wait_until(lambda: not os.path.exists(mgt3.path("cfg", "rescue")), "the rescue to be given up")
    site.wait_voters(3)
    assert [m.run("nodelist") for m in (mgt1, mgt2, mgt3)] == ["n1\nn2\n"] * 3


@pytest.mark.takes(60)
@pytest.mark.usefixtures("short_leases")
def test_f99_a_deleted_server_carries_out_no_rescue(waiting):
    """It was switched off while it waited, and the others were repaired."""
    site, mgt1, mgt2, mgt3 = waiting
    mgt3.power_off()
    mgt1.power_on()
    mgt2.power_on()
    wait_until(lambda: mgt1.raw_show()["offline"] == ["mgt3"], "the two to go on")
    assert mgt1.collective("delete", "mgt3").rc == 0
    mgt3.install("default")
    mgt3.power_on()
    wait_until(lambda: not os.path.exists(mgt3.path("cfg", "rescue")), "the rescue to be given up")
    wait_until(lambda: mgt3.raw_show()["state"] == "removed" and not mgt3.etcd.running, "mgt3 to know that it is out")
    site.settled([mgt1, mgt2])


@pytest.mark.takes(80)
@pytest.mark.usefixtures("short_leases")
def test_f89_the_survivor_that_has_more_is_named(new_site):
    site = new_site(etcd=BuiltIn(voters=5), confluent=None)
    members = site.grown(5)
    *lost, mgt4, mgt5 = members
    mgt4.run("nodedefine n1")
    mgt5.power_off()
    mgt4.run("nodedefine n2")
    for member in lost:
        member.power_off()
    mgt4.loses_quorum()
    mgt5.power_on()
    names = ",".join(m.title for m in lost)

    def told():
        answer = mgt5.collective("rescue")
        assert "mgt4 has newer data than this server" in answer.out, answer
        return True
    wait_until(told, "mgt5 to say that mgt4 has more", every=0.5)
    answer = mgt5.collective("rescue", "-y", "--lost", names)
    assert answer.rc == 1 and "run the command there" in answer.err, answer
    answer = mgt4.collective("rescue", "-y", "--lost", names)
    assert answer.rc == 0, answer
    follow(site, mgt4, [mgt5])
    assert mgt5.run("nodelist") == "n1\nn2\n"
