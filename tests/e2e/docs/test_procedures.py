"""The procedures of docs/operation.md, typed into a shell as they are written there, on the built-in etcd.

The shell finds the product's commands, and stand-ins for ssh and systemctl. Like the real one, the stand-in for
systemctl returns before a server has begun to reboot or to power off."""

import collections

import pytest

from harness.base.wait import wait_until
from harness.etcd import detached
from harness.manual.pages import blocks
from harness.manual.typist import NODES, Room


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


@pytest.mark.takes(15)
def test_one_server_is_rebooted_and_another_is_added(new_site, tmp_path):
    site = new_site(confluent=None)
    room = Room(site, tmp_path, site.grown(3))
    mgt1, mgt2, _ = room.servers.values()
    mgt1.run("nodegroupdefine compute collective.managercandidates=mgt1,mgt2,mgt3")
    mgt1.run(f"nodedefine n1-n{NODES} groups=compute")
    room.shell("collective rebalance --unmanaged", "mgt1")

    def has_started():
        assert room.booted == ["mgt2"] and "mgt2" not in site.managers().values()
        wait_until(mgt2.answers, "mgt2 to start")
    (lines,) = blocks("Reboot one server")
    room.type(lines, {"(wait until mgt2 has started again)": has_started})
    room.assert_well()

    room.place("mgt4", site.agent("mgt4"))
    for lines in blocks("Add a server to a running site"):
        room.type(lines)
    assert sorted(collections.Counter(site.managers().values()).values()) == [7, 7, 8, 8]


@pytest.mark.takes(40)
@pytest.mark.usefixtures("short_leases")
def test_the_reboot_script_takes_a_site_as_its_administrator_has_left_it(new_site, tmp_path):
    site = new_site(confluent=None, failover={"start_delay": 1, "hold_down": 1})
    heads = site.grown(3)
    room = Room(site, tmp_path, [*heads, *(site.add(heads[0], name, "-n") for name in ("sn1", "sn2"))])
    heads[0].run("nodedefine n1-n4 collective.managercandidates=mgt1,mgt2,mgt3 collective.manager=mgt1")
    heads[0].run("nodedefine new collective.managercandidates=mgt1,mgt2")
    room.switch_off("sn1")
    wait_until(lambda: {"offline", "unmanaged"} <= {f["id"] for f in heads[0].raw_show()["attention"]}, "the warnings")
    room.shell("collective drain mgt3 && collective drain sn2 --stop --timeout 1m --reason memory && "
               "collective drain mgt2 --stop --timeout 1m --reason reboot", "mgt1")

    (script,) = blocks("Reboot all servers in turn")
    room.shell("\n".join(script).replace("mgt1 mgt2 mgt3", "sn1 mgt1 mgt2 mgt3 sn2"))
    assert sorted(room.booted) == ["mgt1", "mgt2", "mgt3"]
    assert heads[0].raw_show()["draining"] == ["mgt3", "sn2"]
    assert sorted(site.managers()[f"n{i}"] for i in range(1, 5)) == ["mgt1", "mgt1", "mgt2", "mgt2"]
