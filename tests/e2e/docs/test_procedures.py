"""The procedures of docs/operation.md, typed into a shell as they are written there, on the built-in etcd.

The shell finds the product's commands, and stand-ins for ssh and systemctl. Like the real one, the stand-in for
systemctl returns before a server has begun to reboot or to power off."""

import collections
import pathlib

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
    room.before_reboot = is_spare
    (script,) = blocks("Reboot all servers in turn")
    room.shell("\n".join(script))
    assert room.booted == ["mgt1", "mgt2", "mgt3"]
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
    room.shell("collective drain mgt3 && collective drain sn2 --stop --timeout 1m --reason memory", "mgt1")

    (script,) = blocks("Reboot all servers in turn")
    room.shell("\n".join(script).replace("mgt1 mgt2 mgt3", "sn1 mgt1 mgt2 mgt3 sn2"), status=3)
    assert room.booted == ["mgt1", "mgt2", "mgt3"]
    assert "sn1 is left out" in room.errors and "sn2 is left out" in room.errors
    assert heads[0].raw_show()["draining"] == ["mgt3", "sn2"]
    assert sorted(site.managers()[f"n{i}"] for i in range(1, 5)) == ["mgt1", "mgt1", "mgt2", "mgt2"]


@pytest.mark.takes(30)
@pytest.mark.essential
def test_the_reboot_script_ends_early_and_leaves_only_a_sick_server_drained(new_site, tmp_path):
    site = new_site(confluent=None)
    room = Room(site, tmp_path, site.grown(3))
    mgt1 = room.servers["mgt1"]
    mgt1.run("nodedefine n1-n4 collective.managercandidates=mgt1,mgt2,mgt3 collective.manager=mgt2")
    script = "reboot-in-turn mgt2 mgt3 mgt1"

    def assert_ended(text, booted, draining):
        assert text in room.errors and room.booted == booted, room.errors
        room.shell("collective status --wait --ignore draining,hook_missing,hook_refused,paused", "mgt1")
        assert mgt1.raw_show().get("draining", []) == draining

    def spoil(name):
        """Gives the server a hook that is not executable."""
        hook = pathlib.Path(room.servers[name].path("hooks.d", "manager-gained"))
        hook.parent.mkdir(exist_ok=True)
        hook.touch()

    room.shell("reboot-in-turn", status=2)
    room.shell("reboot-in-turn mgt2 mtg3", status=1)
    assert_ended("mtg3 is not a member", [], [])

    room.shell("collective pause", "mgt1")
    room.shell(script, status=1, interrupt_at=["cannot yet be stopped"])
    assert_ended("not rebooted: mgt2 mgt3 mgt1", [], [])
    room.shell("collective resume", "mgt1")

    (tmp_path / "mgt2/inhibited").touch()
    room.shell(script, status=1)
    assert_ended("mgt2 refuses to reboot", [], [])
    (tmp_path / "mgt2/inhibited").unlink()

    room.shell(script, status=1, interrupt_at=["rebooting mgt2"])
    assert_ended("not rebooted: mgt3 mgt1", ["mgt2"], [])

    # The same fault on another server is no excuse, and neither is it for the next run.
    spoil("mgt1")
    room.before_reboot = spoil
    fault = "mgt2: 1 hook would not be run"
    room.shell(script, status=1, interrupt_at=[fault, "interrupt once more"])
    assert_ended("mgt2 stays drained", ["mgt2"] * 2, ["mgt2"])
    room.shell("reboot-in-turn mgt3 mgt1", status=1)
    assert_ended("another run has stopped mgt2", ["mgt2"] * 2, ["mgt2"])

    room.shell("collective undrain mgt2 --stop", "mgt1")
    room.shell("TIME_LIMIT=1 reboot-in-turn mgt3 mgt1", status=1)
    assert_ended("mgt3 does not work 1 s after its reboot", ["mgt2", "mgt2", "mgt3"], ["mgt3"])
