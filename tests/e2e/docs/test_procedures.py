"""The procedures of docs/operation.md, typed into a shell as they are written there, on the built-in etcd.

The shell finds the product's commands, and stand-ins for ssh and systemctl. Like the real one, the stand-in for
systemctl returns before a server has begun to reboot or to power off."""

import pytest

from harness import detached
from harness.manual import blocks
from harness.typist import NODES, Room


@pytest.mark.takes(55)
@pytest.mark.usefixtures("short_leases")
def test_the_procedures_work_as_they_are_written(new_site, tmp_path):
    # mgt3 is lost right after the start of the site, and then again
    site = new_site(confluent=None, failover={"start_delay": 1, "hold_down": 1})
    room = Room(site, tmp_path, site.grown(3))
    mgt1 = room.servers["mgt1"]
    mgt1.run("nodegroupdefine compute collective.managercandidates=mgt1,mgt2,mgt3")
    mgt1.run(f"nodedefine n1-n{NODES} groups=compute")
    room.shell("collective rebalance --unmanaged", "mgt1")
    room.assert_well()

    def is_spare(name):
        assert name not in site.managers().values()
        assert all(server.etcd.running for server in room.servers.values())
    room.before_stop = is_spare
    (script,) = blocks("Reboot all servers in turn")
    room.shell("\n".join(script))
    assert sorted(room.booted) == ["mgt1", "mgt2", "mgt3"]
    room.assert_well()

    managers = site.managers()
    down, up = blocks("Shut the site down")
    room.type(down)
    assert not detached.find(site.folder)
    room.type(up)
    room.assert_well()
    assert site.managers() == managers

    for name, lines in zip(("mgt3", "mgt4"), blocks("Replace a dead server"), strict=True):
        room.lose("mgt3")
        room.place(name, site.agent(f"new-{name}"))
        room.type(lines)
        room.assert_well()
