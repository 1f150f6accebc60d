"""A full file system. Below the state folder: the agent runs, and does without the files that only save time. Below the
collective's own etcd: that waits for room, and keeps its data and its place."""

import itertools
import os
import shutil
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.required import missing
from harness.base.small_disk import ETCD_SIZE, SIZE
from harness.base.small_disk import small_disks  # noqa: F401 (a fixture)
from harness.base.wait import wait_until
from harness.etcd.hosting import External
from harness.faults.load import Load
from harness.standins.standin import StandIn

pytestmark = pytest.mark.needs("root", "nsenter")


def copy(member):
    return member.raw_show(True)["database"]


def test_a_member_starts_on_a_full_disk_and_writes_its_copy_later(new_site, small_disk):
    world = new_site(etcd=External(tls="server"), confluent=None)
    mgt1, token = world.found()
    mgt2 = world.agent("mgt2", start=False)
    mgt2.config["etcd"] = {"allow_loopback": True}
    disk = small_disk(mgt2)
    mgt2.start()
    assert mgt2.join(mgt1, token).rc == 0
    world.settled([mgt1, mgt2])
    wait_until(lambda: copy(mgt2)["copy"] == "current", "a copy on disk")

    disk.fill()
    mgt2.restart()
    world.settled([mgt1, mgt2])
    revision = world.etcd.put(world.key("nodes/n1/groups"), "x" * 5000)
    wait_until(lambda: int(copy(mgt2)["revision"]) >= revision, "it to follow etcd")
    wait_until(lambda: "No space left" in copy(mgt2)["copy_error"], "the full disk to be reported")
    assert copy(mgt2)["copy"] != "current", copy(mgt2)
    assert os.path.exists(os.path.join(disk.folder, "copy", "db")), "the old copy is still there"

    disk.empty()
    mgt2.restart()
    world.settled([mgt1, mgt2])
    wait_until(lambda: copy(mgt2)["copy"] == "current" and not copy(mgt2)["copy_error"] and
               int(copy(mgt2)["copy_revision"]) >= revision, "the copy to be written again")


def test_a_disk_that_fills_up_while_a_member_runs(world, small_disk):
    mgt1 = world.agent("mgt1", start=False, name="mgt1")
    disk = small_disk(mgt1)
    mgt1.start()
    mgt1.invite("mgt2")
    wait_until(mgt1.is_active, "it to be active")
    wait_until(lambda: copy(mgt1)["copy"] == "current", "a copy on disk")
    disk.fill()
    world.etcd.put_all([(world.key(f"nodes/n{n}/groups"), "x" * 5000) for n in range(200)])
    wait_until(lambda: "No space left" in copy(mgt1)["copy_error"], "the full disk to be reported")
    assert copy(mgt1)["copy"] != "current", "and by both lines of show -v"
    assert mgt1.is_active()
    mgt1.kill()
    mgt1.start()
    wait_until(mgt1.is_active, "it to be active after a crash, too")


def test_a_first_start_on_a_full_disk(world, small_disk):
    mgt1 = world.agent("mgt1", start=False, name="mgt1")
    small_disk(mgt1).fill()
    mgt1.start()
    mgt1.invite("mgt2")
    wait_until(mgt1.is_active, "it to be active")


@pytest.mark.usefixtures("short_leases")
def test_an_adoption_on_a_full_disk_survives_a_restart(world, small_disk):
    mgt1 = world.agent("mgt1", start=False, name="mgt1")
    disk = small_disk(mgt1)
    mgt1.start()
    mgt1.invite("mgt2")
    wait_until(mgt1.is_active, "it to be active")
    etcd = world.cluster.members[0]
    older = etcd.save()
    etcd.restart()
    revision = world.etcd.put_all([(world.key(f"nodes/n{n}/groups"), "") for n in range(300)], 1)
    wait_until(lambda: int(copy(mgt1)["copy_revision"]) >= revision, "a copy on disk")
    etcd.restore(older)
    wait_until(lambda: mgt1.raw_show()["state"] == "held", "it to be held")
    disk.fill()
    assert mgt1.collective("adopt").rc == 0
    wait_until(mgt1.is_active, "it to be active")
    mgt1.restart()
    wait_until(mgt1.is_active, "it to be active again")
    assert mgt1.raw_show()["state"] != "held"


def test_a_passed_file_that_does_not_fit_is_refused(world, small_disk, tmp_path):
    """Firmware for a node of another member is collected in that member's state folder."""
    mgt1, token = world.found()
    path = os.path.join(world.folder, "mgt2", "hardware", "api.sock")
    world.options["hardware"] = {"socket": path}
    mgt2 = world.agent("mgt2", start=False)
    small_disk(mgt2)
    mgt2.start()
    assert mgt2.join(mgt1, token).rc == 0
    world.settled([mgt1, mgt2])
    program = StandIn(path, "--any")
    firmware = tmp_path / "fw.bin"
    with open(firmware, "wb") as f:
        f.truncate(2 * SIZE)
    with mgt1.session(timeout=EVENTUALLY) as session, open(firmware, "rb") as f:
        session.ask("create", "/nodes", {"name": "n1", "collective.manager": "mgt2"})
        session.send_descriptor({"filename": str(firmware), "mode": "rb"}, f.fileno())
        (frame,) = session.ask("create", "/nodes/n1/inventory/firmware/updates/active", {"filename": str(firmware)})
        assert frame["error"].startswith("mgt2: not enough space for the passed file in "), frame
        assert session.ask("retrieve", "/nodes/n1/power/state") == [{"state": {"value": "on"}}]
    program.process.kill()


# ---- the collective's own etcd ----


@pytest.fixture(name="etcd_disk")
def etcd_disks(small_disk):
    """For a server that has not been started yet."""
    def make(server):
        os.makedirs(server.etcd_folder, mode=0o700)
        disk = small_disk(server, server.etcd_folder, ETCD_SIZE)
        server.etcd_folder = disk.folder
        return disk
    return make


def attention(member):
    return [row["text"] for row in member.raw_show()["attention"]]


@pytest.mark.takes(60)
@pytest.mark.usefixtures("short_leases")
def test_f90_of_three_servers_one_has_a_full_disk(etcd_disk, new_site):
    site = new_site(confluent=None)
    mgt1, token = site.found()
    mgt2 = site.agent("mgt2", start=False)
    disk = etcd_disk(mgt2)
    mgt2.start()
    assert mgt2.join(mgt1, token).rc == 0
    members = [mgt1, mgt2, site.add(mgt1, "mgt3")]
    site.settled(members)
    site.wait_voters(3)
    place = mgt2.etcd.status()["header"]["member_id"]
    load = Load(site, members)

    disk.fill()
    site.etcd.put_all([(f"/ballast/{n}", "x" * 5000) for n in range(200)])

    def told():
        disk.fill()  # a file that etcd has given up leaves room
        said = {m.title: attention(m) for m in members}
        assert all(any(text.startswith("mgt2: ") and "space on its disk" in text for text in texts)
                   for texts in said.values()), said
        return True
    wait_until(told, "all members to say what is wrong on mgt2", every=0.2)
    load.goes_on()
    mgt2.power_off()
    mgt2.power_on()
    site.settled(members)
    wait_until(told, "the same after a restart of the server", every=0.2)

    disk.empty()
    site.wait_voters(3)
    assert mgt2.etcd.status()["header"]["member_id"] == place, "it was not replaced"
    assert not [name for name in os.listdir(mgt2.etcd_path()) if name.startswith("data-")]
    wait_until(lambda: not any("mgt2" in text for m in members for text in attention(m)), "all to be well")
    load.goes_on()
    load.judge()


@pytest.mark.takes(40)
@pytest.mark.usefixtures("short_leases")
def test_f91_a_single_server_with_a_full_disk_says_why_nothing_can_be_changed(etcd_disk, new_site):
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1", start=False)
    disk = etcd_disk(mgt1)
    mgt1.start()
    kept, numbers = [], itertools.count(1)

    def define():
        """The error; "": the node is there."""
        name = f"n{next(numbers)}"
        frames = mgt1.request("create", "/nodes/", {"name": name, "info.note": "x" * 2000})
        error = next((f["error"] for f in frames if "error" in f), "")
        if not error:
            kept.append(name)
        return error
    assert define() == ""

    def refused():
        disk.fill()
        error = define()
        assert "space on its disk" in error, error
        return True
    wait_until(refused, "the reason to be told")
    assert set(kept) <= set(mgt1.run("nodelist").split()), "it still reads"
    mgt1.power_off()
    mgt1.power_on()
    wait_until(refused, "the same after a restart of the server")

    disk.empty()
    # The supervisor has to restart etcd at once, and not after its minute for other failures.
    wait_until(lambda: define() == "", "changes to be possible again", deadline=40)
    assert set(kept) <= set(mgt1.run("nodelist").split())


@pytest.mark.takes(40)
def test_f92_a_slow_disk_is_named_by_all_members(new_site):
    if not shutil.which("strace"):
        missing("no strace to make system calls slow with")
    site = new_site(confluent=None)
    mgt1, token = site.found()
    mgt2 = site.agent("mgt2")
    threads = [option for thread in os.listdir(f"/proc/{mgt2.process.pid}/task") for option in ("-p", thread)]
    with subprocess.Popen(["strace", "-qq", "-o", "/dev/null", "-e", "trace=fdatasync",
                           "-e", "inject=fdatasync:delay_enter=150000", *threads], stdin=subprocess.DEVNULL) as slow:
        try:
            assert mgt2.join(mgt1, token).rc == 0
            site.settled([mgt1, mgt2])
            wait_until(lambda: all(any("the disk of mgt2 takes " in text for text in attention(m))
                                   for m in (mgt1, mgt2)), "both to name mgt2", every=0.2)
        finally:
            slow.terminate()
