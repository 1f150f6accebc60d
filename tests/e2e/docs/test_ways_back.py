"""etcd's data are damaged, rolled back, deleted or lost with all servers. The steps of docs/trouble.md and
docs/backup.md are typed as they are written there."""

import glob
import json
import os
import re
import shutil
import subprocess

import pytest

from harness.base.wait import wait_until
from harness.etcd.etcdclient import b64
from harness.etcd.hosting import BuiltIn
from harness.etcd.own import table
from harness.manual.pages import blocks
from harness.manual.typist import Room

pytestmark = pytest.mark.usefixtures("short_leases")
SECRET = "secret.hardwaremanagementpassword"


class Guide(Room):
    """Replaces the paths of an installed server by those of the test's."""

    def shell(self, script, server="", **options):
        there = self.servers[server]
        for written, real in (("/etc/collective", there.config_dir), ("/etc/confluent", there.config_file),
                              ("/var/lib/collectived-etcd", f"{there.home}/etcd"), (" /root/", f" {there.home}/"),
                              ("-o collective-etcd -g collective-etcd", ""), ("-Mon.", "-*.")):
            script = script.replace(written, real)
        return super().shell(script, server, **options)


def define(member):
    member.run(f"nodedefine n1-n3 {SECRET}=swordfish")


def assert_whole(members):
    for member in members:
        wait_until(lambda m=member: m.run("nodelist").split() == ["n1", "n2", "n3"], "the nodes")
        assert "swordfish" in member.collective("secret", "get", "n2", SECRET).out
        member.run(f"nodeattrib n1 info.note={member.title}")


def finding(member, name):
    def there():
        found = json.loads(member.collective("status", "--json").out)["findings"]
        assert name in [one["id"] for one in found], found
        return next(one for one in found if one["id"] == name)
    return wait_until(there, f"the finding {name}", every=0.2)


def stored_nodes(site, server):
    """What the etcd of this server has itself."""
    return server.client().call_at(server.etcd.url, "/v3/kv/range", {
        "key": b64(site.key("nodes/")), "range_end": b64(site.key("nodes0")), "serializable": True}, 10)["kvs"]


def etcd_id(server):
    return server.etcd.status()["header"]["member_id"]


def lose_log(server):
    server.power_off()
    for path in glob.glob(server.etcd_path("data/member/wal/*.wal")):
        os.remove(path)


@pytest.mark.takes(50)
def test_voters_without_their_log_get_the_data_again(new_site):
    site = new_site(confluent=None)
    members = mgt1, _, mgt3 = site.grown(3)
    define(mgt1)
    former = etcd_id(mgt3)
    lose_log(mgt3)
    mgt3.power_on()
    wait_until(lambda: etcd_id(mgt3) != former, "a new etcd on mgt3", every=0.2)
    site.wait_voters(3)
    assert mgt3.etcd.cluster_id == mgt1.etcd.cluster_id
    assert stored_nodes(site, mgt3) == stored_nodes(site, mgt1)

    site.saved(members)
    for member in members:
        lose_log(member)
    for member in members:
        member.power_on()
    for member in members:
        wait_until(lambda m=member: "has no *.wal file" in m.collective("show").err, "the cause", every=0.2)
    shutil.rmtree(mgt1.etcd_path("data/member/wal"))
    answer = mgt1.collective("rescue", stdin="yes\n")
    assert answer.rc == 0, answer
    site.wait_voters(3)
    site.settled(members)
    assert_whole(members)


def roll_back(site, voters, other, images, watching):
    """The voters return to an image of their disks. Unless the other server is watching, it stays off while they pass
    its revision. Returns the id of its etcd."""
    def folders(server):
        return [server.config_dir, server.state_dir, server.etcd_path()]
    define(voters[0])
    for voter in voters:
        voter.power_off()
        (images / voter.title).mkdir()
        subprocess.run(["cp", "-a", *folders(voter), images / voter.title], check=True)
    for voter in voters:
        voter.power_on()
    site.settled([*voters, other])
    for i in range(20):
        other.run(f"nodedefine later{i}")
    site.saved([other])
    former = etcd_id(other)
    for server in voters if watching else [*voters, other]:
        server.power_off()
    for voter in voters:
        for folder in folders(voter):
            shutil.rmtree(folder)
            shutil.move(images / voter.title / os.path.basename(folder), folder)
        voter.power_on()
    if not watching:
        wait_until(voters[0].is_active, "a voter to be active")
        for i in range(60):
            voters[0].run(f"nodeattrib n1 info.note={i}")
    return former


@pytest.mark.slow
@pytest.mark.parametrize("size", [2, 3])
def test_another_history_is_replaced_although_no_agent_remembers_it(new_site, tmp_path, size):
    site = new_site(confluent=None)
    *voters, other = site.grown(size)
    former = roll_back(site, voters, other, tmp_path, watching=False)
    shutil.rmtree(other.state_dir)
    other.power_on()
    wait_until(lambda: etcd_id(other) != former, "a new etcd", every=0.2)
    site.wait_voters(*table(size))
    wait_until(lambda: stored_nodes(site, other) == stored_nodes(site, voters[0]), "the same data")
    assert_whole([*voters, other])


@pytest.mark.takes(30)
@pytest.mark.parametrize("watching", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_the_learner_follows_a_voter_that_was_put_back(new_site, tmp_path, watching):
    site = new_site(confluent=None)
    members = mgt1, mgt2 = site.grown(2)
    former = roll_back(site, [mgt1], mgt2, tmp_path, watching)
    if not watching:
        mgt2.power_on()

    wait_until(lambda: mgt2.raw_show()["state"] == "held", "mgt2 to notice")
    assert "collective adopt" in finding(mgt2, "quorum")["remedy"]
    for verb in ("status", "show"):
        answer = mgt2.collective(verb)
        assert "adopt" in answer.out + answer.err and "starting" not in answer.out + answer.err, answer
    answer = mgt2.collective("adopt")
    assert answer.rc == 0, answer
    assert glob.glob(mgt2.etcd_path("data-*/member/snap/db"))
    wait_until(lambda: etcd_id(mgt2) != former, "a new learner", every=0.2)
    site.wait_voters(1, 1)
    site.settled(members)
    assert_whole(members)
    wait_until(lambda: stored_nodes(site, mgt2) == stored_nodes(site, mgt1), "the same data")
    saved = re.search(r"/\S+/saved-[\w-]+", str(finding(mgt2, "cache")))[0]
    assert mgt2.collective("restore", "--merge", saved).rc == 0
    assert "later19" in mgt2.run("nodelist")


@pytest.mark.takes(20)
def test_the_caches_survive_an_emptied_etcd(new_site, tmp_path, each_etcd):
    site = new_site(etcd=each_etcd, confluent=None)
    members = mgt1, mgt2 = site.grown(2)
    define(mgt1)
    assert mgt1.collective("etcdctl", "del", "--prefix", "/confluent/").rc == 0
    for member in members:
        assert "create a new collective" in finding(member, "removed")["remedy"]
    assert "dump --without-quorum" in mgt2.collective("invite", "mgt1").err
    assert "--without-quorum" in mgt2.collective("dump", "--unprotected", f"{mgt2.home}/nodes").err
    assert mgt2.collective("dump", "--without-quorum", "--unprotected", f"{mgt2.home}/nodes").rc == 0
    mgt1.restart()
    assert "create a new collective" in finding(mgt1, "removed")["remedy"]

    guide = Guide(site, tmp_path, members)
    save, forget, found = blocks("etcd was emptied", "trouble.md")
    guide.type(save)
    for member in members:
        guide.shell(" && ".join(forget), member.title)
    guide.type(found)
    if isinstance(each_etcd, BuiltIn):
        site.wait_voters(1, 1)
    assert_whole(members)


def test_a_deleted_member_saves_its_cache_without_secrets(world, tmp_path):
    mgt1, mgt2 = world.collective(2)
    define(mgt1)
    world.etcd.delete(world.key("members/mgt2"))
    assert "Invite it again" in finding(mgt2, "removed")["remedy"]
    dump = ("dump", "--without-quorum", str(tmp_path / "dump"))
    assert "secrets are not available" in mgt2.collective(*dump, "--unprotected").err
    assert mgt2.collective(*dump, "--redact").rc == 0
    assert "n3" in json.loads((tmp_path / "dump" / "main.json").read_text())["nodes"]


@pytest.mark.takes(45)
def test_a_site_returns_from_its_nightly_archives(new_site, tmp_path):
    site = new_site(confluent=None)
    members = mgt1, _, _ = site.grown(3)
    define(mgt1)
    guide = Guide(site, tmp_path, members)
    nightly, one_node = blocks("Each night, to another host", "backup.md")
    for name in ("mgt2", "mgt1"):
        guide.shell(" && ".join(nightly), name)
    assert [path.stat().st_mode & 0o777 for path in tmp_path.glob("backup/*.tar.gz")] == [0o600] * 2
    mgt1.run("noderemove n2")
    guide.shell(" && ".join(one_node).replace("n9", "n2").replace(">/root/", "> /root/"), "mgt3")
    assert_whole(members)

    for member in members:
        member.power_off()
    for member in members:
        member.restore({})
        member.power_on()
    unpack, rescue, invite, finish = blocks("All servers are lost", "trouble.md")
    # Beside confluent, `hardware enable` founds a collective in the same way.
    mgt1.run("nodedefine founding")
    assert mgt1.collective("snapshot").rc == 0
    foreign = glob.glob(mgt1.etcd_path("snapshots", "*"))
    guide.type(unpack)
    assert "can't be used: it is from another collective" in mgt1.collective("rescue", "--snapshot").out
    advice = mgt1.collective("rescue").err
    assert "--snapshot mgt1@" in advice and not any(os.path.basename(file) in advice for file in foreign), advice
    assert "none of these files" in mgt1.collective("rescue", "--yes", "--snapshot", foreign[0], foreign[0]).err
    assert "is not among" in mgt1.collective("rescue", "--yes", "--snapshot", foreign[0], "typo").err
    out = guide.shell(rescue[0].split("# ")[1], "mgt1")
    assert "WARNING" not in out and "another" not in out, out
    guide.type(line.replace("mgt1", "mgt2") for line in unpack)
    wait_until(lambda: "mgt3" in mgt1.raw_show()["offline"], "mgt3 to be offline")
    guide.type(invite + finish)
    site.wait_voters(3)
    assert_whole(members)
