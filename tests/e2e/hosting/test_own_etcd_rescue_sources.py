"""A rescue prefers the newest data, and destroys none."""

import glob
import os
import shutil
import subprocess

import pytest

from harness.base.wait import wait_until
from harness.etcd.cluster import etcd_binary

DATABASE = ("data", "member", "snap", "db")


def programs(folder, version, *tools):
    """An etcd that reports this version, and does not start."""
    folder.mkdir()
    (folder / "etcd").write_text(f'#!/bin/sh\n[ "$1" = --version ] && echo "etcd Version: {version}"\n')
    (folder / "etcd").chmod(0o755)
    for tool in tools:
        (folder / tool).symlink_to(os.path.join(os.path.dirname(etcd_binary()), tool))
    return str(folder)


def empty_database(folder):
    """That of an etcd which has got no key, like a learner that has just joined."""
    peer, client = "unix://peer:1", "unix://client:1"
    process = subprocess.Popen(
        [etcd_binary(), "--data-dir", "data", "--listen-client-urls", client, "--advertise-client-urls", client,
         "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}"],
        cwd=folder, stderr=subprocess.DEVNULL)
    try:
        wait_until((folder / "data" / "member" / "wal").exists, "etcd to write its data")
    finally:
        process.terminate()
        process.wait()
    return folder.joinpath(*DATABASE)


def saved_caches(member):
    return glob.glob(os.path.join(member.state_dir, "copy", "saved-*"))


def notices(member):
    return [row["command"] for row in member.raw_show()["attention"] if row["about"] == "cache" and
            row["member"] == member.title]


@pytest.mark.takes(40)
@pytest.mark.essential
@pytest.mark.usefixtures("short_leases")
@pytest.mark.etcd_34
def test_the_newest_data_are_named_and_newer_caches_are_saved(new_site, tmp_path):
    site = new_site(confluent=None)
    mgt1, mgt2 = members = site.grown(2)
    mgt1.run("nodedefine n1")
    name = "mgt1@20200101-000000-r1"
    os.makedirs(mgt1.etcd_path("snapshots"), exist_ok=True)
    answer = mgt1.collective("etcdctl", "snapshot", "save", mgt1.etcd_path("snapshots", name))
    assert answer.rc == 0, answer
    mgt1.run("nodedefine n2 secret.hardwaremanagementpassword=geheim")
    site.saved(members)
    for member in members:
        member.power_off()
        for daily in glob.glob(member.etcd_path("snapshots", "*")):
            if not daily.endswith(name):
                os.remove(daily)
    shutil.rmtree(mgt1.etcd_path("data"))

    # mgt2's etcd does not run, and its database counts all the same
    mgt2.use_programs(programs(tmp_path / "3.6", "3.6.4", "etcdctl"))
    for member in members:
        member.power_on()
    answer = mgt1.collective("rescue", "-y")
    assert answer.rc == 1 and "mgt2 has newer data than this server: run the command there\n" in answer.err, answer
    answer = mgt2.collective("rescue", stdin="yes\n")
    assert answer.rc == 1 and "3.6.4 is too new for the data" in answer.err and not answer.out, answer

    # an empty database does not count, however new the cache beside it is
    shutil.copyfile(empty_database(tmp_path), mgt2.etcd_path(*DATABASE))
    mgt2.use_programs(programs(tmp_path / "3.4", "3.4.23", "etcdctl"))
    advice = f"mgt1 has newer data than this server: run the command there, with --snapshot {name}"
    wait_until(lambda: advice in mgt2.collective("rescue", "-y").err, "mgt2 to name the snapshot")
    answer = mgt1.collective("rescue", "--snapshot")
    assert name in answer.out and "d " in answer.out.split(name)[1].split("old")[0], answer

    answer = mgt1.collective("rescue", "--snapshot", name, stdin="yes\n")
    assert answer.rc == 0 and all(f"The cache of {m.title} has later changes" in answer.out for m in members), answer
    assert f"collective restore --merge {saved_caches(mgt1)[0]}" in answer.err, answer
    mgt2.install("default")
    wait_until(lambda: mgt2.has_quorum() and mgt2.run("nodelist") == "n1\n", "mgt2 to follow")
    (saved,) = saved_caches(mgt2)
    assert f"collective restore --merge {saved}" in notices(mgt2)[0]
    assert saved in mgt2.collective("show").err
    answer = mgt2.collective("restore", "--merge", saved)
    assert answer.rc == 0, answer
    assert mgt2.run("nodelist") == "n1\nn2\n"
    assert mgt2.ask("secret", node="n2", attribute="secret.hardwaremanagementpassword")["value"] == "geheim"
    os.remove(saved)
    assert not notices(mgt2)


@pytest.mark.takes(30)
@pytest.mark.usefixtures("short_leases")
def test_a_cache_that_is_older_than_the_rescued_data_is_not_saved(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2 = members = site.grown(2)
    mgt1.run("nodedefine n1")
    mgt1.run("nodeattrib n1 info.note=old")
    site.saved(members)
    mgt2.power_off()
    # no key of the last change in mgt2's cache is left
    mgt1.run("nodeattrib n1 info.note=new")
    assert mgt1.collective("etcdctl", "del", "--prefix", site.key("writes/")).rc == 0
    name = "mgt1@20200101-000000-r1"
    os.makedirs(mgt1.etcd_path("snapshots"), exist_ok=True)
    assert mgt1.collective("etcdctl", "snapshot", "save", mgt1.etcd_path("snapshots", name)).rc == 0
    answer = mgt1.collective("rescue", "--snapshot", name)
    assert answer.rc == 1 and "collective restore SNAPSHOT --merge" in answer.err, answer
    mgt1.power_off()
    shutil.rmtree(mgt1.etcd_path("data"))
    mgt1.power_on()
    answer = mgt1.collective("rescue", "--snapshot", name, "-y", "--lost", "mgt2")
    assert answer.rc == 0, answer
    mgt2.power_on()
    wait_until(lambda: mgt2.has_quorum() and "new" in mgt2.run("nodeattrib n1 info.note"), "mgt2 to follow")
    wait_until(lambda: not saved_caches(mgt2) and not notices(mgt2), "mgt2 to drop its cache")
