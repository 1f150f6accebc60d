"""collective snapshot, and collective restore of a snapshot of etcd."""

import json
import os
import shutil
import time

import pytest

from harness.base.wait import holds_for, wait_until
from harness.etcd.hosting import BuiltIn
from harness.member.backup import collective, load
from harness.member.clock import Clock

SECRET = "secret.hardwaremanagementpassword"
RESTORED = "restored 3 nodes and 3 groups; restored 1 user and 0 user groups\n"


def fill(member):
    member.wipe()
    member.run("nodegroupdefine rack1 location.rack=7 secret.ipmikg=grouped")
    member.run("nodegroupdefine range noderange=n1-n2")
    member.run("nodedefine n1-n4 groups=rack1 info.note=N-{node} location.u=1")
    member.run(f"nodeattrib n1 {SECRET}=hunter2 crypted.rootpassword=pw custom.text={{{{x}}}}",
               "custom.long=" + "x" * 9000)
    member.run("nodeattrib n2 -c location.u")
    member.run("noderemove n4")
    member.request("create", "/users/", {"name": "alice", "role": "Operator", "password": "pw"})


def lose_all(member):
    member.wipe()
    member.request("delete", "/users/alice")


def content(member, tmp_path):
    """All that a dump has; secrets in clear."""
    collective(member, "dump", str(tmp_path / "dump"), "--skipkeys", "--force")
    found = load(tmp_path / "dump")
    del found["nodes"]["n1"][SECRET], found["nodegroups"]["rack1"]["secret.ipmikg"]
    return found, [collective(member, "secret", "get", "n1", name).out for name in (SECRET, "secret.ipmikg")]


def make(member, *options):
    return json.loads(collective(member, "snapshot", "--json", *options).out)["made"]


def listed(member):
    return json.loads(collective(member, "snapshot", "--list", "--json").out)


def row_of(member, name):
    return next(row for row in listed(member)["snapshots"] if row["name"] == name)


def refused(member, *args):
    answer = collective(member, *args, rc=1)
    assert answer.out == "", answer
    return answer.err


@pytest.fixture(scope="module", name="single")
def make_single(shared_site):
    member = shared_site(confluent=None).agent("mgt1", name="mgt1")
    member.run("nodedefine n1")
    return member


@pytest.fixture(name="saved")
def make_saved(single):
    """The path of a snapshot; the collective has lost all that is in it."""
    fill(single)
    path = single.etcd_path("snapshots", make(single))
    lose_all(single)
    return path


def test_a_snapshot_directly_after_the_first_change_waits_for_the_voters(new_site):
    member = new_site(confluent=None).agent("mgt1", name="mgt1")
    member.request("create", "/nodes/", {"name": "n1"})
    assert row_of(member, make(member))["nodes"] == 1


@pytest.mark.smoke
def test_everything_comes_back(new_site, etcd_kind, tmp_path):
    member = new_site(etcd=BuiltIn(installed=(etcd_kind,)), confluent=None).agent("mgt1", name="mgt1")
    member.run("nodedefine n1")
    fill(member)
    before = content(member, tmp_path)
    answer = collective(member, "snapshot")
    name = answer.out.split("\n")[0].removeprefix("Made the snapshot ")
    assert answer.out.split("\n")[1].split() == ["SNAPSHOT", "AGE", "SIZE", "NODES", "SERVERS"], answer
    assert answer.err.startswith("Warning: only this server has the snapshot"), answer
    lose_all(member)
    for i in range(4):
        member.run(f"nodegroupattrib everything custom.a={i}")
        make(member)
    assert "--merge" in refused(member, "restore", name)
    assert collective(member, "restore", name, "--merge").out == RESTORED
    assert content(member, tmp_path) == before
    member.run("nodedefine later")
    member.run("nodeattrib n3 custom.later=1")
    member.request("create", "/users/", {"name": "bob", "role": "Monitor"})
    collective(member, "restore", name.split("@")[1], "--merge")
    assert member.run("nodelist").split() == ["later", "n1", "n2", "n3"]
    answer = collective(member, "restore", member.etcd_path("snapshots", name), "--replace", "--json")
    assert "deleted 1 node and 0 groups" in json.loads(answer.out)["status"]
    assert content(member, tmp_path) == before
    member.invite("mgt2")  # a server on its own shows no history
    first, _, last = member.history("restored")
    assert first.startswith(f"restored: a restore was run by root on mgt1: from the snapshot {name}, mode merge; ")
    assert "mode replace; restored 0 nodes" in last and last.endswith(
        "deleted 1 node and 0 groups: user bob: deleted; later: deleted")
    assert member.history("removed")[-1] == "removed: 1 node (later) was removed by root on mgt1: restore --replace"


def test_damaged_files_change_nothing(single, saved, tmp_path):
    with open(saved, "rb") as f:
        data = f.read()
    at = data.rindex(b"N-{node}")
    path = tmp_path / "snap.db"
    for bad, why in [(data[:at] + b"M" + data[at + 1:], "checksum mismatch"), (data[:8192], "truncated"),
                     (data[:-1], "truncated"), (b"", "is not an etcd snapshot"),
                     (b"{}" * 9000, "is not an etcd snapshot")]:
        path.write_bytes(bad)
        assert why in refused(single, "restore", str(path))
    os.mkfifo(tmp_path / "pipe")
    assert "not a regular file" in refused(single, "restore", str(tmp_path / "pipe"))
    assert "No such file" in refused(single, "restore", str(tmp_path / "none"))
    error = refused(single, "restore", "mgt1@20200101-000000-r1")
    assert "nor a snapshot that collective snapshot --list shows" in error
    assert single.run("nodelist") == ""
    # as the file in etcd's data folder is
    path.write_bytes(data[:-32])
    answer = collective(single, "restore", str(path))
    assert answer.out == RESTORED and "has no checksum" in answer.err


@pytest.mark.takes(15)
def test_a_damaged_daily_snapshot_is_replaced(single):
    def daily():
        return [row["name"] for row in listed(single)["snapshots"] if row["servers"] and not row["manual"]]
    (name,) = wait_until(daily, "the daily snapshot")
    with open(single.etcd_path("snapshots", name), "r+b") as f:
        f.seek(-100, os.SEEK_END)
        f.write(b"damage")
    assert row_of(single, name)["damaged"] == ["mgt1"]
    assert "damaged" in refused(single, "restore", name, "--merge")
    assert wait_until(daily, "another snapshot") != [name]
    assert "(checksum mismatch); replacing it" in single.text


@pytest.mark.takes(40)
@pytest.mark.essential
def test_a_new_site_has_its_nodes_in_a_snapshot_on_the_first_day(new_site, tmp_path):
    clock = Clock(tmp_path)
    site = new_site(confluent=None, env=clock.env)
    member = site.agent("mgt1", name="mgt1")

    def counts():
        return {row["nodes"] for row in listed(member)["snapshots"]}

    def outlast_ten_minutes(former):
        holds_for(lambda: counts() == former, 7, "the nodes get time for their attributes", every=1)
        clock.jump(601)

    member.run("nodegroupdefine rack1")
    wait_until(lambda: counts() == {0}, "the first snapshot", every=1)
    member.run("nodedefine n1-n40")
    outlast_ten_minutes({0})
    wait_until(lambda: counts() == {0, 40}, "a snapshot with the nodes", every=1)
    member.run("nodedefine n41-n80")
    outlast_ten_minutes({0, 40})
    holds_for(lambda: counts() == {0, 40}, 7, "twice as many nodes wait for the next day", every=1)


def test_what_etcdctl_has_written_is_restored_as_it_was(single):
    fill(single)
    world = single.world
    world.etcd.put(world.key("nodes/n2/console.method"), "telnet")
    world.etcd.put(world.key("nodes/n2/no+such"), "x")
    world.etcd.put(world.key("nodes/n2/id.index"), world.etcd.get(world.key("nodes/n3/id.index")).value)
    name = make(single)
    lose_all(single)
    answer = collective(single, "restore", name)
    assert "console.method: telnet is stored, but" in answer.err and "has 1 invalid key" in answer.err
    assert world.etcd.get(world.key("nodes/n2/console.method")).value == "telnet"
    assert len({line.split()[-1] for line in single.run("nodeattrib everything id.index").splitlines()}) == 3


def test_the_repetition_of_a_restore_is_known_by_the_contents_of_the_snapshot(single, saved, tmp_path):
    def task(snapshot, name):
        shutil.copy(snapshot, tmp_path / name)
        single.run("nodeattrib n1 info.note=drifted")
        collective(single, "restore", str(tmp_path / name), "--merge")
        latest = max(single.world.etcd.list(single.world.key("changes/")), key=lambda key: key.mod_revision)
        return json.loads(latest.value)["task"]
    single.run("nodedefine n1")
    first = task(saved, "a.db")
    assert task(saved, "b.db") == first
    assert task(single.etcd_path("snapshots", make(single)), "a.db") != first


def test_a_snapshot_of_another_collective(single, saved, world, tmp_path):
    other = world.found()[0]
    assert "uses an external etcd" in refused(other, "snapshot")
    assert "of another collective" in refused(other, "restore", saved)
    assert "is not in the --keys file" in refused(other, "restore", saved, "--keys", other.path("cfg/collective"))
    assert "has no keys" in refused(other, "restore", saved, "--keys", other.path("srvcert.pem"))
    answer = collective(other, "restore", saved, "--without-secrets")
    assert answer.out == "restored 3 nodes and 3 groups\n" and "2 secrets" in answer.err and "users" in answer.err
    (tmp_path / "password").write_text("pw\n", encoding="ascii")
    password = ("-p", str(tmp_path / "password"))
    collective(single, "dump", str(tmp_path / "keys"), *password)
    with open(single.path("cfg/collective"), encoding="ascii") as f:
        (tmp_path / "pasted").write_bytes(f.read().replace("\n", " \r\n").encode("utf-8-sig"))
    for keys in ((str(tmp_path / "pasted"),), (single.path("cfg/snapshot-keys.json"),),
                 (str(tmp_path / "keys" / "keys.json"), *password)):
        lose_all(other)
        assert collective(other, "restore", saved, "--keys", *keys).out == RESTORED
        assert content(other, tmp_path)[1] == ["hunter2\n", "grouped\n"]


def test_the_list_marks_a_snapshot_of_another_collective(single, new_site):
    other = new_site(confluent=None).agent("mgt1", name="mgt1")
    other.run("nodedefine n1")
    own, name = make(single), "mgt9@20260101-000000-r5"
    shutil.copy(other.etcd_path("snapshots", make(other)), single.etcd_path("snapshots", name))
    assert row_of(single, name)["foreign"] and "foreign" not in row_of(single, own)
    lines = collective(single, "snapshot", "--list").out.splitlines()
    assert [line.split()[0] for line in lines if line.endswith("mgt1 (of another collective)")] == [name]
    os.remove(single.etcd_path("snapshots", name))


def test_an_external_etcd_with_two_collectives(world, single, tmp_path):
    one, _ = world.found()
    two = world.agent("two", start=False, name="two")
    two.config["etcd"]["prefix"] = "/two/"
    two.start().invite("other")
    fill(one)
    two.run("nodedefine other")
    path = str(tmp_path / "snap.db")
    collective(one, "etcdctl", "snapshot", "save", path)
    lose_all(one)
    assert collective(one, "restore", path).out == RESTORED
    single.wipe()
    assert "/confluent/, /two/: select one with --prefix" in refused(single, "restore", path)
    collective(single, "restore", path, "--prefix", "/two/")
    assert single.run("nodelist") == "other\n"


@pytest.mark.takes(30)
def test_a_snapshot_from_before_two_changes_of_the_key(new_site, tmp_path):
    member = new_site(confluent=None).found()[0]
    fill(member)
    before, name = content(member, tmp_path), make(member)
    shutil.copy(member.path("cfg/collective"), tmp_path / "bundle")
    for _ in range(2):
        key = member.ask("rekey")["key"]
        wait_until(lambda k=key: [member.ask("rekey", query=True)[fact] for fact in ("key", "stage")] == [k, "idle"],
                   "the former key to be dropped")
    member.restart()
    lose_all(member)
    assert collective(member, "restore", name).out == RESTORED
    assert content(member, tmp_path) == before
    # as on a server that has joined later
    os.remove(member.path("cfg/snapshot-keys.json"))
    assert "of this collective, which this server does not have" in refused(member, "restore", name, "--merge")
    lose_all(member)
    assert collective(member, "restore", name, "--keys", str(tmp_path / "bundle")).out == RESTORED


@pytest.mark.takes(30)
@pytest.mark.essential
def test_the_list_shows_what_the_servers_have(new_site):
    first, second, third = new_site(confluent=None, member={"ttl": 8}).grown()
    fill(first)
    name = make(second)
    assert row_of(third, name)["servers"] == ["mgt1", "mgt2"]
    lose_all(third)
    answer = collective(third, "restore", name)
    assert (answer.out, answer.err) == (RESTORED, "the snapshot is on mgt1; restoring it there\n")
    assert third.run("nodelist") == "n1\nn2\nn3\n" and row_of(third, name)["nodes"] == 3

    old = time.strftime("mgt2@%Y%m%d-%H%M%S-r5", time.gmtime(time.time() - 3 * 86400))
    shutil.copy(first.etcd_path("snapshots", name), first.etcd_path("snapshots", old))
    shutil.copy(first.etcd_path("snapshots", name), first.etcd_path("snapshots", "copy.db"))
    os.truncate(first.etcd_path("snapshots", name), 4096)
    assert 0 <= row_of(third, old)["age"] - 3 * 86400 < 600 and "age" not in row_of(third, "copy.db")
    assert "mgt2, mgt1 (truncated)\n" in collective(third, "snapshot", "--list").out

    first.power_off()
    second.power_off()
    third.loses_quorum()
    answer = collective(third, "snapshot", "--list")
    assert name not in answer.out and "Cannot list the snapshots on mgt2: it does not answer" in answer.out
    assert "the collective has no quorum" in refused(third, "snapshot")
    assert row_of(third, make(third, "--without-quorum"))["servers"] == ["mgt3"]
