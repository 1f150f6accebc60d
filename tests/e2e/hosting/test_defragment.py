"""A defragmentation copies etcd's database, so it has to wait for room on the disk."""

import os
import shutil

import pytest

from harness.base.small_disk import ETCD_SIZE, SmallDisk
from harness.base.wait import wait_until
from harness.etcd.etcdclient import b64
from harness.etcd.hosting import BuiltIn

pytestmark = pytest.mark.needs("root", "nsenter")


def small_server(request, site):
    server = site.agent("small", start=False, name="small")
    os.makedirs(server.etcd_path(), 0o700)
    disk = SmallDisk(server, server.etcd_path(), 3 * ETCD_SIZE)
    request.addfinalizer(disk.close)
    server.etcd_folder = disk.folder
    return server.start(), disk


def write(server, count):
    client = server.client()
    for number in range(count):
        client.call_at(server.etcd.url, "/v3/kv/put", {"key": b64(f"/filler/{number}"), "value": b64("x" * 500_000)})


def leave_30_mib(disk):
    with open(disk.filler, "wb") as f:
        os.posix_fallocate(f.fileno(), 0, shutil.disk_usage(disk.folder).free - (30 << 20))


def waits_for_room(site, small, disk):
    def logged(text):
        return any(text in member.text for member in site.agents)
    process = small.etcd.process
    wait_until(lambda: logged("database at small: this needs"), "the lack of room to be reported")
    assert not logged("defragmenting etcd's database at small")
    size = int(small.etcd.status()["dbSize"])
    disk.empty()
    wait_until(lambda: int(small.etcd.status()["dbSize"]) < size, "the file to shrink", every=0.5)
    assert process.running


@pytest.mark.takes(40)
def test_the_only_server_waits_for_room_even_under_the_alarm(request, new_site):
    site = new_site(etcd=BuiltIn(quota=16), confluent=None)
    small, disk = small_server(request, site)
    small.run("nodedefine n1")
    small.term()
    with pytest.raises(OSError, match="space"):
        write(small, 100)
    leave_30_mib(disk)
    site.etcd.delete_prefix("/filler/")
    small.start()
    waits_for_room(site, small, disk)
    wait_until(lambda: not site.etcd.alarms(), "the alarm to end")


@pytest.mark.takes(60)
def test_the_leader_asks_another_server_for_its_room(request, new_site):
    site = new_site(confluent=None)
    mgt1, mgt2 = site.grown(2)
    small, disk = small_server(request, site)
    assert small.join(mgt1, mgt1.invite("small")).rc == 0
    site.wait_voters(3)
    # The test defragments the other two itself, because the leader would pause for minutes after each.
    for member in (small, mgt2, mgt1):
        member.term()
    write(small, 150)
    site.etcd.delete_prefix("/filler/")
    for member in (mgt1, mgt2):
        client = member.client()
        client.call("/v3/kv/compaction", {"revision": client.put("/filler", ""), "physical": True}, 60)
        client.call("/v3/maintenance/defragment", {}, 60)
    leave_30_mib(disk)
    for member in (mgt1, mgt2, small):
        member.start()
    waits_for_room(site, small, disk)
