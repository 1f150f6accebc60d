"""A defragmentation copies etcd's database, so it has to wait for room on the disk."""

import os

import pytest

from harness.etcdclient import b64
from harness.wait import wait_until
from test_full_disk import ETCD_SIZE, SmallDisk

pytestmark = pytest.mark.needs("root", "nsenter")


@pytest.mark.takes(50)
@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.slow)])
def test_a_defragmentation_waits_for_room_even_under_the_alarm(request, own_site, size):
    """The only server measures its own disk. Of three, the leader has to ask another one."""
    site = own_site(etcd={"quota": 16})
    members = site.grown(size - 1) if size > 1 else []
    small = site.agent("small", start=False, **({} if members else {"name": "small"}))
    os.makedirs(small.etcd_path(), 0o700, exist_ok=True)
    disk = SmallDisk(small, small.etcd_path(), 2 * ETCD_SIZE)
    request.addfinalizer(disk.close)
    small.etcd_folder = disk.folder
    small.start()
    if members:
        assert small.join(members[0], members[0].invite("small")).rc == 0
    members.append(small)
    small.run("nodedefine n1")
    site.wait_voters(size)
    process = small.etcd.process
    with open(disk.filler, "wb") as f:
        os.posix_fallocate(f.fileno(), 0, ETCD_SIZE)

    with pytest.raises(OSError, match="space"):
        for number in range(200):
            body = {"key": b64(f"/filler/{number}"), "value": b64("x" * 200_000)}
            site.etcd.call_at(small.etcd.url, "/v3/kv/put", body)
    site.etcd.delete_prefix("/filler/")

    def logged(text):
        return any(text in member.text for member in members)
    wait_until(lambda: logged("at small is not defragmented: that needs"), 90, "the lack of room to be reported")
    assert site.etcd.alarms() and not logged("at small is defragmented")

    disk.empty()
    wait_until(lambda: not site.etcd.alarms(), 90, "the alarm to end")
    assert logged("at small is defragmented") and process.running
