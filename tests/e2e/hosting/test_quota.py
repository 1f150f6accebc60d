"""etcd has a quota of 16 MiB, and is written to without end."""

import itertools
import threading

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.etcd.cluster import SMALL
from harness.etcd.etcdclient import b64
from harness.etcd.hosting import BuiltIn, External
from harness.member.backup import collective, save
from harness.member.findings import findings, wait_no_finding

QUOTA = 16 << 20
VALUE = 200_000
RESERVED = "is reserved for failovers"
NUMBERS = itertools.count()


def write(member, node: str) -> str:
    """Returns the error; "": it was written."""
    frames = member.request("update", f"/noderange/{node}/attributes/all", {"info.note": f"{next(NUMBERS):0{VALUE}}"})
    return "".join(frame.get("error", "") for frame in frames)


def fill(member, empty: list) -> str:
    """Gives one node after the other a large value, and takes it from the list; returns the first error."""
    while not (error := write(member, empty[-1])):
        empty.pop()
    return error


class Loop(threading.Thread):
    def __init__(self, member) -> None:
        super().__init__(daemon=True)
        self.member, self.written, self.errors, self.ended = member, 0, [], threading.Event()
        self.start()

    def run(self) -> None:
        while True:
            if error := write(self.member, "n1"):
                self.errors.append(error)
            else:
                self.written += VALUE
            if self.ended.wait(0.1 if error else 0):
                return

    def reach(self, written: int) -> None:
        wait_until(lambda: self.written >= written, f"{written} bytes to be written")

    def end(self) -> None:
        self.ended.set()
        self.join()


@pytest.mark.takes(19)
@pytest.mark.usefixtures("short_leases")
def test_f100_a_loop_of_writes_stops_no_failover(new_site, fleet, etcd_kind: str) -> None:
    site = new_site(etcd=BuiltIn(installed=(etcd_kind,), quota=16), confluent=None)
    mgt1, mgt2, mgt3 = members = site.grown(3)
    nodes = fleet(site, members)
    loop = Loop(mgt2)
    loop.reach(QUOTA // 2)
    mgt3.power_off()
    nodes.left_by(mgt3)
    loop.reach(2 * QUOTA)
    loop.end()
    site.seen(f"{loop.written} bytes written, {len(loop.errors)} writes refused")
    assert not site.etcd.alarms() and "NOSPACE" not in mgt1.text + mgt2.text
    # the revision of its cache is compacted by now
    mgt1.run("noderemove n2")
    mgt3.power_on()
    mgt3.knows(site.etcd.revision())
    assert mgt3.run("nodelist") == mgt1.run("nodelist")
    assert mgt3.run("nodeattrib n1 info.note") == mgt2.run("nodeattrib n1 info.note")


@pytest.mark.takes(40)
@pytest.mark.alone
@pytest.mark.usefixtures("short_leases")
def test_f101_a_full_database_has_room_for_failovers_joins_and_deletions(new_site, fleet, etcd_kind: str) -> None:
    site = new_site(etcd=BuiltIn(installed=(etcd_kind,), quota=16), confluent=None)
    mgt1, mgt2, mgt3 = members = site.grown(3)
    nodes = fleet(site, members, count=100)
    mgt1.run("nodegroupdefine old nodes=n1-n3")
    empty = [f"n{number}" for number in range(100, 0, -1)]
    wait_until(lambda: RESERVED in fill(mgt2, empty) and findings(mgt1, "etcd_quota"), "etcd to be full", every=1)
    assert RESERVED in write(mgt1, "n1")
    mgt3.kill()
    nodes.left_by(mgt3)
    mgt3.start()
    site.settled([*members, site.add(mgt1, "mgt4")])
    mgt2.run("nodegroupremove old")
    mgt2.run("nodeattrib n1-n2 info.note=")
    mgt2.run("nodeattrib n1-n15 -c info.note")
    mgt2.run("noderemove n16-n30")
    assert not site.etcd.alarms()
    wait_until(lambda: not write(mgt2, "n100"), "writes to work again", every=0.5)
    wait_no_finding(mgt1, "etcd_quota")


def test_what_cannot_fit_is_refused_before_its_first_write(new_site, tmp_path) -> None:
    site = new_site(etcd=BuiltIn(quota=16), confluent=None)
    mgt1, = site.grown(1)
    mgt1.run("nodedefine n1-n200")
    mgt1.run("nodeattrib n1 location.u=1")
    large = "x" * 100_000
    save(tmp_path, {"nodes": {f"m{n}": {"info.note": {"value": large}} for n in range(200)}})
    wait_until(lambda: mgt1.collective("restore", str(tmp_path), "--merge", "--dry-run").rc, "the quota to be known")
    before = repr(site.etcd.list(site.key("nodes/")))
    for answer in (mgt1.on_nodes("nodeattrib", "n1-n200", f"info.note={large}"),
                   mgt1.on_nodes("nodedefine", "m1-m200", f"info.note={large}"),
                   mgt1.collective("restore", str(tmp_path), "--merge")):
        assert answer.rc and "needs 19.1 MiB in etcd" in answer.err, answer.err
    # In clear, these would fit.
    assert "needs 14.0 MiB in etcd" in mgt1.on_nodes("nodeattrib", "n1-n110", f"custom.nodesecret.a={large}").err
    assert repr(site.etcd.list(site.key("nodes/"))) == before
    collective(mgt1, "undo")
    # Values that the nodes have already need no space.
    mgt1.run(f"nodeattrib n1-n90 info.note={large}")
    mgt1.run(f"nodeattrib n1-n91 info.note={large}")
    assert "in etcd, but only" in mgt1.on_nodes("noderename", "n1-n91", "new{n1}").err
    mgt1.run("noderemove n1-n91")
    assert "in etcd, but only" in collective(mgt1, "undo", rc=1).err


@pytest.mark.takes(40)
@pytest.mark.parametrize("size", [1, 2, 3])
def test_f102_the_alarm_ends_by_itself_though_nobody_has_a_lease(new_site, etcd_kind: str, size: int) -> None:
    """Of two members one is a learner, which etcd does not defragment."""
    site = new_site(etcd=BuiltIn(installed=(etcd_kind,), quota=16), confluent=None)
    members = site.grown(size)
    for member in members:
        member.term()
    for lease in site.etcd.leases():
        site.etcd.revoke(lease)
    with pytest.raises(OSError, match="space"):
        for _ in range(200):
            site.etcd.call_at(members[0].etcd.url, "/v3/kv/put", {"key": b64("/filler"), "value": b64("x" * VALUE)})
    for member in members:
        member.start()
    site.settled(members)
    wait_until(lambda: members[0].run("nodedefine n1"), "a write to work")
    site.wait_voters(*{1: (1, 0), 2: (1, 1), 3: (3, 0)}[size], deadline=2 * EVENTUALLY)
    revision = site.etcd.revision()

    def has_space(member) -> bool:
        status = member.etcd.status()
        return int(status["header"]["revision"]) >= revision and int(status["dbSize"]) < QUOTA * 0.9
    wait_until(lambda: all(map(has_space, members)),
               "all to have caught up, and to have space", deadline=2 * EVENTUALLY)
    wait_until(lambda: not site.etcd.alarms(), "the alarm to end")


@pytest.mark.takes(20)
def test_an_external_etcd_is_compacted_only_with_permission(new_site) -> None:
    world = new_site(etcd=External(flags=SMALL), confluent=None)
    mgt1, = world.collective(1)
    mgt1.run("nodedefine n1")
    first = world.etcd.revision()
    error = next(filter(None, (write(mgt1, "n1") for _ in range(100))))
    assert RESERVED in error and "etcd.compact" in error
    assert not world.etcd.alarms() and world.etcd.list(world.key("nodes/"), first)
    mgt1.config["etcd"]["compact"] = True
    mgt1.write_config()
    mgt1.restart()
    loop = Loop(mgt1)
    loop.reach(QUOTA)
    loop.end()
    world.seen(f"{len(loop.errors)} writes refused")
    assert not world.etcd.alarms()
