"""A server loses its power, and with it all that was not synced (harness/base/disk.py).

The sweeps cut an operation after its first rename, its second, and so on. CI has the cuts that once did harm."""

import contextlib
import glob
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import tarfile

import pytest

from harness import EVENTUALLY
from harness.base.disk import Disk, disks  # noqa: F401 (a fixture)
from harness.base.renames import RenameGate
from harness.base.wait import holds_for, wait_until
from harness.etcd.hosting import Migrating
from harness.manual.typist import Room
from harness.member.backup import change_key, collective, load
from harness.site import Site

pytestmark = pytest.mark.needs("root")

SECRET = "custom.nodesecret.bios"
DEFINE = f"nodedefine before {SECRET}=sesame"
TTL = 16  # after most cuts, the member waits for the end of its lease


def own_disk(member):
    """For `prepare` of Site.agent()."""
    member.disk = Disk(member.home)
    member.world.cleanup.callback(member.disk.close)


def cut_power(member):
    """For a member with an external etcd."""
    member.kill()
    member.disk.cut(keep_journal=True)
    member.disk.restart()


def state_file(member, name):
    return pathlib.Path(member.state_dir, name)


# ---- what a member remembers of its etcd ----


@pytest.fixture(name="member")
def make_member(short_leases, world):
    """It has n1 in its cache, and has saved which etcd it follows."""
    member, _ = world.found(prepare=own_disk)
    member.run("nodedefine n1")
    world.saved([member])
    wait_until(state_file(member, "etcd").exists, "etcd's identity to be saved")
    return member


@pytest.mark.parametrize("emptied", [False, True], ids=["synced", "left-empty"])
def test_another_cluster_is_not_adopted_after_a_cut(world, member, emptied):
    cut_power(member)
    assert state_file(member, "etcd").read_text("ascii")
    if emptied:
        state_file(member, "etcd").write_bytes(b"")
    etcd = world.cluster.members[0]
    older = world.etcd.list(world.key(""))
    etcd.replace()
    for key in older:
        if not key.lease and "/nodes/" not in key.key:
            world.etcd.put(key.key, key.value)
    member.start()
    wait_until(lambda: "collective adopt" in member.collective("status").out, "the status to ask for a decision")
    holds_for(lambda: not member.has_quorum(), 1, "the member stays away")
    assert member.run("nodelist") == "n1\n"
    collective(member, "adopt")
    world.settled([member])


def test_a_hold_outlasts_a_cut(world, member):
    etcd = world.cluster.members[0]
    older = etcd.save()
    etcd.restart()
    world.settled([member])
    member.run("nodedefine n2")
    world.saved([member])
    etcd.restore(older)
    wait_until(state_file(member, "hold").exists, "the hold to be saved")
    cut_power(member)
    assert "etcd" in state_file(member, "hold").read_text("ascii")

    state_file(member, "hold").write_bytes(b"")
    state_file(member, "etcd").unlink()
    member.start()
    assert member.raw_show()["state"] == "held" and "hold, which had the details" in member.collective("status").out
    collective(member, "adopt")
    world.settled([member])


def test_an_emptied_file_needs_a_command_only_without_a_cache(world, member):
    member.term()
    state_file(member, "etcd").write_bytes(b"")
    member.start()
    world.settled([member])

    member.term()
    state_file(member, "etcd").write_bytes(b"")
    shutil.rmtree(state_file(member, "copy"))
    member.start()
    assert member.raw_show()["state"] == "held" and "collective adopt" in member.collective("status").out
    collective(member, "adopt")
    world.settled([member])


def test_damaged_keys_of_backups_are_not_overwritten(member):
    keys = pathlib.Path(member.path("cfg", "snapshot-keys.json"))
    remains = wait_until(keys.read_text, "the keys to be saved")[:-9]
    keys.write_text(remains)
    change_key(member)
    wait_until(lambda: keys.read_text() != remains, "the new key to be saved")
    assert keys.with_suffix(".json.damaged").read_text() == remains


# ---- the operations of a member ----


class Operation:
    """On `size` servers, of which mgt1 is the only voter.
    `victim` has the disk that is cut. run() may fail at any point; after a cut, it is repeated unless is_done()."""

    size, victim_name, site_arguments = 1, "mgt1", {}

    def __init__(self, site, gate):
        def prepare(member):
            if member.title == self.victim_name:
                own_disk(member)
                member.env.update(gate.env)
                self.victim = member

        self.site, self.gate, self.prepare = site, gate, prepare
        self.expected = "before\n"
        self.members = self.make_members()
        self.set_up()

    def make_members(self):
        return self.site.grown(self.size, prepare=self.prepare)

    def set_up(self):
        self.members[0].run(DEFINE)
        self.site.saved(self.members)

    def run(self):
        raise NotImplementedError

    def is_done(self):
        return all(member.is_active() for member in self.members)

    def recover(self):
        self.site.settled(self.members)

    def judge(self):
        wait_until(self.is_done, "the operation to be complete")
        self.site.settled(self.members)
        for member in self.members:
            wait_until(lambda m=member: m.run("nodelist") == self.expected, f"{member.title} to have the nodes")
            assert collective(member, "secret", "get", "before", SECRET).out == "sesame\n"
        self.victim.run("nodedefine after")
        collective(self.victim, "status", "--wait", "--timeout", f"{EVENTUALLY // 2}s", "--ignore", "etcd_options")

    def repeat(self):
        def succeeds():
            return self.is_done() or self.run().rc == 0
        wait_until(succeeds, "the repeated command to succeed", every=0.5)


class Start(Operation):
    def set_up(self):
        super().set_up()
        self.victim.term()

    def run(self):
        self.victim.start(wait=False)

    def is_done(self):
        return super().is_done() and self.victim.raw_show(True)["database"]["copy_revision"] != "0"

    def judge(self):
        assert "keys at revision" in self.victim.process.text, "the cache is lost"
        super().judge()


class Found(Operation):
    """The first node starts etcd, and the first invitation makes a collective of it."""

    def make_members(self):
        return [self.site.agent("mgt1", name="mgt1", prepare=self.prepare)]

    def set_up(self):
        self.is_defined = False

    def run(self):
        if not self.is_defined:
            self.answer = self.victim.on_nodes(*DEFINE.split())
            self.is_defined = self.answer.rc == 0
        if self.is_defined:
            self.answer = self.victim.collective("invite", "mgt2")
        return self.answer

    def is_done(self):
        return self.answer.rc == 0

    def recover(self):
        self.repeat()
        with self.site.set_up():
            self.members.append(self.site.agent("mgt2"))
            assert self.members[1].join(self.victim, self.answer.out.strip()).rc == 0


class Join(Operation):
    victim_name = "mgt2"

    def make_members(self):
        with self.site.set_up():
            first, self.token = self.site.found(prepare=self.prepare)
        return [first, self.site.agent("mgt2", prepare=self.prepare)]

    def set_up(self):
        self.members[0].run(DEFINE)

    def run(self):
        return self.members[1].join(self.members[0], self.token)

    def is_done(self):
        return super().is_done() and self.site.voters() == ({"mgt1"}, {"mgt2"})

    def recover(self):
        self.repeat()


class Admit(Join):
    victim_name = "mgt1"


class Rekey(Operation):
    size = 2

    def set_up(self):
        super().set_up()
        self.former = self.site.stored("before", SECRET)

    def run(self):
        return self.victim.collective("rekey")

    def is_done(self):
        return (self.site.stored("before", SECRET) != self.former and
                all(member.ask("rekey", query=True)["stage"] == "idle" for member in self.members))

    def recover(self):
        super().recover()
        self.repeat()


class Gencert(Operation):
    def run(self):
        return self.victim.collective("gencert")


class Snapshot(Operation):
    def run(self):
        return self.victim.collective("snapshot")

    def judge(self):
        for row in json.loads(collective(self.victim, "snapshot", "--list", "--json").out)["snapshots"]:
            if row["name"].endswith("-manual"):
                collective(self.victim, "restore", row["name"], "--merge", "--dry-run")
        super().judge()


class Restore(Operation):
    """The command itself writes the copy that is the last way back."""

    def set_up(self):
        super().set_up()
        self.backup = os.path.join(self.site.folder, "backup")
        collective(self.victim, "dump", self.backup, "--skipkeys")
        self.victim.run("nodedefine mistake")

    def run(self):
        return self.victim.collective("restore", self.backup, "--replace", "--yes", env=self.gate.env)

    def is_done(self):
        return self.victim.run("nodelist") == self.expected

    def recover(self):
        super().recover()
        self.repeat()
        copies = glob.glob(f"{self.victim.state_dir}/before-restore/*/main.json")
        assert any("mistake" in load(os.path.dirname(copy))["nodes"] for copy in copies)


class Migrate(Operation):
    site_arguments = {"etcd": Migrating()}

    def run(self):
        return self.victim.collective("migrate", "builtin")

    def is_done(self):
        built_in = self.site.hosting.built_in
        # After an early cut there is no built-in etcd, or it does not run.
        with contextlib.suppress(OSError):
            if built_in.members and len(built_in.client.list(self.site.key("active/"))) == self.size:
                self.site.cluster = built_in
        return self.site.cluster is built_in

    def recover(self):
        self.repeat()


class Rescue(Operation):
    """From a snapshot. Only the victim's cache has the later work."""

    def set_up(self):
        super().set_up()
        self.snapshot = json.loads(collective(self.members[0], "snapshot", "--json").out)["made"]
        self.members[0].run("nodedefine later")
        self.expected += "later\n"
        self.site.saved(self.members)
        for member in self.members:
            member.power_off()
            shutil.rmtree(member.etcd_path("data"))
            if member is not self.victim:
                shutil.rmtree(state_file(member, "copy"))
        self.members[0].power_on()

    def run(self):
        return self.members[0].collective("rescue", "--yes", "--snapshot", self.snapshot)

    def is_done(self):
        return super().is_done() and glob.glob(f"{self.victim.state_dir}/copy/saved-*")

    def recover(self):
        self.repeat()

    def judge(self):
        wait_until(self.is_done, "the cache to be saved")
        self.site.settled(self.members)
        for saved in glob.glob(f"{self.victim.state_dir}/copy/saved-*"):
            collective(self.victim, "restore", "--merge", "--yes", saved)
            os.remove(saved)
        self.is_done = lambda: True
        super().judge()


class ReturnAfterRescue(Rescue):
    size, victim_name = 2, "mgt2"

    def set_up(self):
        super().set_up()
        assert super().run().rc == 0

    def run(self):
        self.victim.power_on(wait=False)

    def recover(self):
        """It needs no command."""


@contextlib.contextmanager
def site_for(kind, sites):
    """A sweep has too many sites to keep them until the end. One that has failed stays, for the report."""
    sites.append(Site(confluent=None, ttl=TTL, **kind.site_arguments))
    yield sites[-1]
    assert not sites.pop().shut_down()


def cut_operation(kind, when, sites, gate, keep_journal=True):
    """Returns the name of the rename; None if there was no such one, and the power was cut after the operation."""
    with site_for(kind, sites) as site:
        operation = kind(site, gate)
        victim = operation.victim
        victim.write_config()
        victim.disk.sync()
        with gate.cut_at(when, victim.disk, victim.power_off, keep_journal) as cut:
            operation.run()
            wait_until(lambda: cut.name or operation.is_done(), "the cut, or the end of the operation")
        if not cut.name:
            victim.power_off()
            victim.disk.cut(keep_journal)
        site.seen(f"cut {when}: {cut.name and cut.name.removeprefix(victim.home)}")
        victim.disk.restart()
        victim.power_on()
        operation.recover()
        operation.judge()
    return cut.name


@pytest.mark.takes(15)
@pytest.mark.parametrize("kind, name", [(ReturnAfterRescue, "db.loading"), (Join, "joined")],
                         ids=["loading-the-cache", "joining"])
def test_an_operation_survives_a_cut(sites, tmp_path, kind, name):
    assert cut_operation(kind, name, sites, RenameGate(tmp_path))


@pytest.mark.takes(300)
@pytest.mark.parametrize("kind", [Start, Found, Join, Admit, Rekey, Gencert, Snapshot, Restore, Migrate, Rescue,
                                  ReturnAfterRescue], ids=lambda kind: kind.__name__)
def test_an_operation_survives_a_cut_at_each_rename(sites, tmp_path, kind):
    gate = RenameGate(tmp_path)
    for number in itertools.count(1):
        if not cut_operation(kind, number, sites, gate):
            break
    assert number > 1
    cut_operation(kind, "no rename", sites, gate, keep_journal=False)


# ---- backups ----


@pytest.mark.takes(10)
@pytest.mark.parametrize("old, new", [("--for-confluent", "--unprotected"),
                                      pytest.param("--unprotected", "--for-confluent", marks=pytest.mark.slow)])
def test_a_dump_replaces_another_as_a_whole(world, disk, tmp_path, old, new):
    """The keys of neither kind open the secrets of the other."""
    def dump(name, way, **kwargs):
        member.run(f"nodeattrib n1 {SECRET}={name} location.room={name}")
        return member.collective("dump", str(folder), "--force", way, **kwargs)

    member, _ = world.found()
    member.run("nodedefine n1")
    backups, gate, seen = disk(tmp_path / "disk"), RenameGate(tmp_path), set()
    folder = backups.folder / "dump"
    for number in itertools.count(1):
        assert dump("old", old).rc == 0
        assert not list(folder.glob("*.part"))
        with gate.cut_at(number, backups) as cut:
            answer = dump("new", new, env=gate.env)
        if not cut.name:
            assert answer.rc == 0, answer
            backups.cut()
        backups.restart()

        name = "new" if '"new"' in (folder / "main.json").read_text() else "old"
        assert name == "new" or answer.rc != 0
        member.run(f"nodeattrib n1 {SECRET}=spoiled")
        collective(member, "restore", str(folder), "--merge", "--yes")
        assert collective(member, "secret", "get", "n1", SECRET).out == f"{name}\n"
        if not cut.name:
            break
        seen.add(name)
    assert seen == {"old", "new"}


@pytest.mark.parametrize("at_rename", [True, False], ids=["at-the-rename", "afterwards"])
def test_the_nightly_archive_survives_a_cut_on_the_other_host(world, disk, tmp_path, at_rename):
    member, _ = world.found()
    backups, gate = disk(tmp_path / "backup"), RenameGate(tmp_path)
    room = Room(world, tmp_path, [member])
    backups.sync()
    env = os.environ | gate.env | {"PATH": f"{tmp_path}/bin:{os.environ['PATH']}", "SERVERS": str(room.folder),
                                   "SERVER": str(room.folder / "mgt1")}
    with gate.cut_at(".tar.gz" if at_rename else "no rename", backups) as cut:
        done = subprocess.run(["nightly-archive", "backup"], env=env, capture_output=True, check=False)
    assert cut.name if at_rename else done.returncode == 0, done
    if not at_rename:
        backups.cut()
    backups.restart()
    with tarfile.open(*backups.folder.glob("*.tar.gz")) as archive:
        assert archive.extractfile(member.path("privkey.pem")).read().startswith(b"-----BEGIN")
