"""The copy of the database: in memory, on disk, across restarts, and without etcd."""

import os
import resource
import signal
import struct

import pytest

from harness import EVENTUALLY
from harness.base.wait import holds_for, wait_until
from harness.etcd.hosting import External

NODES = 200
MANY = 2000
PASSWORD = "secret.hardwaremanagementpassword"


def database(member):
    return member.raw_show(True)["database"]


def fill(world, nodes=NODES):
    """Puts nodes with two keys each directly into etcd; returns the last revision."""
    for n in range(nodes):
        world.etcd.put(world.key(f"nodes/n{n}/groups"), "compute")
    for n in range(nodes):
        revision = world.etcd.put(world.key(f"nodes/n{n}/location.rack"), f"r{n % 10}")
    return revision


def at(member, revision):
    """Waits until the member has applied that revision; returns what it reports about its database."""
    def reached():
        facts = database(member)
        return int(facts["revision"]) >= revision and facts
    return wait_until(reached, f"{member.title} to be at revision {revision}")


def stored(member, revision):
    """Waits until the copy on its disk has that revision."""
    wait_until(lambda: int(database(member)["copy_revision"]) >= revision,
               f"the copy of {member.title} to be at revision {revision}")


def copy_of(member):
    return os.path.join(member.state_dir, "copy", "db")


def keys_in_etcd(world):
    return len(world.etcd.list(world.key("nodes/"))) + len(world.etcd.list(world.key("groups/")))


@pytest.mark.smoke
def test_a_restart_loads_the_copy_and_asks_only_for_the_difference(world):
    (mgt1,) = world.collective(1)
    revision = fill(world)
    assert at(mgt1, revision)["keys"] == 2 * NODES
    stored(mgt1, revision)
    assert oct(os.stat(copy_of(mgt1)).st_mode & 0o777) == "0o600"
    assert os.listdir(os.path.dirname(copy_of(mgt1))) == ["db"]
    mgt1.kill()
    world.etcd.delete(world.key("nodes/n7/location.rack"))
    world.etcd.put(world.key("nodes/n8/location.rack"), "elsewhere")
    revision = world.etcd.put(world.key("nodes/n9/location.room"), "cellar")
    mgt1.start()
    facts = at(mgt1, revision)
    assert facts["keys"] == keys_in_etcd(world) == 2 * NODES
    assert facts["loaded"] >= 2 * NODES
    assert facts["listed"] == 0
    assert facts["changes"] < 20, "no more than the difference was sent"
    wait_until(mgt1.is_active, "it to be active again")
    counters = mgt1.raw_show(True)["counters"]
    assert counters["listings"] == 0 and counters["resumptions"] >= 1, counters
    wait_until(lambda: database(mgt1)["age"] == 0, "it to be current")


def test_a_member_that_missed_much_receives_it_once(world):
    """etcd sends everything in one message; nothing is asked for twice."""
    (mgt1,) = world.collective(1)
    stored(mgt1, racks(world, "old"))
    mgt1.kill()
    for value in ("v0", "v1", "v2"):
        revision = racks(world, value)
    mgt1.start()
    facts = at(mgt1, revision)
    wait_until(lambda: database(mgt1)["age"] == 0, "it to be current")
    counters = mgt1.raw_show(True)["counters"]
    assert counters["listings"] == 0 and counters["resumptions"] >= 1, counters
    assert 3 * 5 * MANY <= facts["changes"] < 3 * 5 * MANY + 50, facts


def test_a_member_that_missed_more_than_a_listing_costs_lists(world):
    (mgt1,) = world.collective(1)
    stored(mgt1, fill(world, 20))
    mgt1.kill()
    for n in range(1100):
        revision = world.etcd.put(world.key("nodes/n1/location.rack"), f"r{n}")
    mgt1.start()
    facts = at(mgt1, revision)
    assert facts["keys"] == 40 and facts["listed"] >= 40 and facts["changes"] < 50, facts
    assert mgt1.raw_show(True)["counters"]["listings"] == 1


def racks(world, value):
    """Makes ten thousand changes, those of location.rack last."""
    names = ("location.room", "location.row", "location.u", "location.height", "location.rack")
    return world.etcd.put_all([(world.key(f"nodes/n{n}/{name}"), value)
                               for name in names for n in range(MANY)])


def test_a_restarted_agent_is_current_only_after_it_caught_up(new_site, etcd_of_kind):
    world = new_site(etcd=External(binary=etcd_of_kind), confluent=None)
    mgt1, mgt2 = world.collective(2)
    world.etcd.put_all([(world.key(f"nodes/n{n}/groups"), "") for n in range(MANY)])
    stored(mgt2, racks(world, "old"))
    mgt1.request("update", "/nodes/n1/attributes/all", {PASSWORD: "old"})
    assert mgt2.term() == 0
    racks(world, "new")
    mgt1.request("update", "/nodes/n1/attributes/all", {PASSWORD: "new"})
    world.etcd.put("/elsewhere", "others use this etcd, too")
    for proxy in mgt2.proxies:
        proxy.slow_after(128 << 10, 0.05)
    mgt2.start()
    with mgt2.session(timeout=EVENTUALLY) as session, mgt2.session(timeout=EVENTUALLY) as other:
        # asked for before the answers are looked at: they have to wait for the copy
        session.send({"operation": "update", "path": f"/nodes/n{MANY - 1}/attributes/all",
                      "parameters": {"location.rack": "old"}})
        other.send({"collective": {"operation": "secret", "node": "n1", "attribute": PASSWORD}})
        backup = mgt2.collective("dump", "--redact", os.path.join(world.folder, "backup"))
        found, stale = mgt2.read("/nodes/n0/attributes/current")
        assert stale or found["location.rack"]["value"] == "new", found
        answer = other.receive()["collective"]
        assert answer.get("stale") or answer["value"] == "new", answer
        assert not any("errorcode" in frame for frame in session.answer())
    assert backup.rc == 0, backup
    key = world.etcd.get(world.key(f"nodes/n{MANY - 1}/location.rack"))
    assert key.value == "old", "it was not taken for already set"
    found, stale = mgt2.read(f"/nodes/n{MANY - 1}/attributes/current")
    assert stale or found["location.rack"]["value"] == "old"
    wait_until(lambda: database(mgt2)["age"] == 0, "it to be current")
    assert mgt2.raw_show(True)["counters"]["listings"] == 0, "the copy was gone on from"


@pytest.mark.usefixtures("short_leases")
def test_a_write_after_a_network_failure_waits_for_the_missed_changes(world):
    _, mgt2 = world.collective(2)
    world.etcd.put_all([(world.key(f"nodes/n{n}/groups"), "") for n in range(MANY)])
    at(mgt2, racks(world, "old"))
    for proxy in mgt2.proxies:
        proxy.slow_after(128 << 10, 0.05)
    mgt2.network("refuse")
    racks(world, "new")
    mgt2.network("pass")

    def written():
        frames = mgt2.request("update", f"/nodes/n{MANY - 1}/attributes/all", {"location.rack": "old"})
        return not any("errorcode" in frame for frame in frames)
    wait_until(written, "quorum, and what was asked for")
    key = world.etcd.get(world.key(f"nodes/n{MANY - 1}/location.rack"))
    assert key.value == "old", "it was not taken for already set"
    assert mgt2.raw_show(True)["counters"]["listings"] <= 1


@pytest.mark.usefixtures("short_leases")
def test_the_end_of_an_agent_commits_the_last_changes(world):
    (mgt1,) = world.collective(1)
    revision = world.etcd.put(world.key("nodes/n1/groups"), "")
    at(mgt1, revision)
    assert mgt1.term() == 0
    mgt1.network("refuse")
    mgt1.start()
    facts = wait_until(lambda: database(mgt1)["keys"] and database(mgt1), "the copy")
    assert int(facts["revision"]) >= revision
    mgt1.network("pass")


@pytest.mark.usefixtures("short_leases")
def test_without_etcd_the_copy_is_readable_and_says_how_old_it_is(world):
    (mgt1,) = world.collective(1)
    revision = fill(world, 20)
    stored(mgt1, revision)
    mgt1.kill()
    mgt1.network("blackhole")
    mgt1.start()
    facts = wait_until(lambda: database(mgt1)["keys"] and database(mgt1), "the copy")
    assert facts["keys"] == 40 and int(facts["revision"]) >= revision
    assert facts["age"] > 0
    shown = mgt1.raw_show()
    assert not shown["quorum"] and shown["active"] == [], "an old registry counts for nothing"
    older = wait_until(lambda: database(mgt1)["age"] >= facts["age"] + 2 and database(mgt1), "it to grow older")
    assert older["keys"] == 40
    assert world.leader_key() is None or not mgt1.raw_show()["leader"]
    mgt1.network("pass")
    wait_until(lambda: database(mgt1)["age"] == 0, "it to be current")
    wait_until(mgt1.is_active, "it to be active")


def test_the_copy_is_readable_after_many_nodes_came_and_went(world):
    """LMDB then leaves free pages at the end of its file unwritten."""
    (mgt1,) = world.collective(1)
    mgt1.run("nodedefine", "stays")
    mgt1.run("nodedefine", "n1-n1000")
    mgt1.run("noderemove", "n1-n1000")
    stored(mgt1, int(database(mgt1)["revision"]))
    mgt1.kill()
    mgt1.network("blackhole")
    mgt1.start()
    wait_until(lambda: database(mgt1)["keys"] or "damaged" in mgt1.text, "the copy")
    assert "damaged" not in mgt1.text
    assert mgt1.run("nodelist") == "stays\n"


def test_after_a_compaction_everything_is_listed(world):
    (mgt1,) = world.collective(1)
    revision = fill(world, 20)
    stored(mgt1, revision)
    mgt1.kill()
    for n in range(10):
        world.etcd.delete(world.key(f"nodes/n{n}/location.rack"))
    world.etcd.put(world.key("nodes/new/groups"), "")
    world.etcd.compact(world.etcd.revision())
    mgt1.start()
    facts = at(mgt1, world.etcd.revision())
    assert facts["loaded"] >= 40
    wait_until(lambda: database(mgt1)["keys"] == keys_in_etcd(world) == 31, "the difference")
    assert mgt1.raw_show(True)["counters"]["listings"] == 1
    stored(mgt1, int(facts["revision"]))
    mgt1.restart()
    assert wait_until(lambda: database(mgt1)["loaded"], "the new copy") >= 31


def test_a_damaged_copy_is_reported_and_made_anew(world):
    (mgt1,) = world.collective(1)
    revision = fill(world, 50)

    def flip(path):
        with open(path, "r+b") as f:
            data = f.read()
            f.seek(0)
            f.write(data.replace(b"location.rack", b"locatiom.rack"))

    def cut(path):
        os.truncate(path, os.path.getsize(path) // 2)

    def garbage(path):
        with open(path, "wb") as f:
            f.write(b"this is no database" * 1000)

    for n, damage in enumerate((flip, cut, garbage, lambda path: os.truncate(path, 0))):
        stored(mgt1, revision)
        mgt1.kill()
        damage(copy_of(mgt1))
        mgt1.start()
        facts = at(mgt1, revision)
        assert facts["loaded"] == 0 and facts["keys"] == 100, f"damage {n}: {facts}"
        assert mgt1.process.text.count("and reading all keys from etcd") == 1
        wait_until(mgt1.is_active, "it to be active")


def make_fatal(path):
    """Marks each entry of LMDB's leaf pages as one with a table below it, which the table has not: LMDB
    follows a null pointer there."""
    page_size, leaf, with_table = 4096, 0x02, 0x04
    with open(path, "r+b") as f:
        data = bytearray(f.read())
        for page in range(2 * page_size, len(data), page_size):
            flags, lower = struct.unpack_from("<HH", data, page + 10)
            if flags & leaf:
                for n in range(16, lower, 2):
                    entry = page + struct.unpack_from("<H", data, page + n)[0]
                    data[entry + 4] |= with_table
        f.seek(0)
        f.write(data)


def test_a_copy_that_ends_the_agent_does_so_only_once(world):
    (mgt1,) = world.collective(1)
    revision = fill(world, 50)
    stored(mgt1, revision)
    mgt1.kill()
    make_fatal(copy_of(mgt1))
    options = os.environ.get("ASAN_OPTIONS", "")
    mgt1.env["ASAN_OPTIONS"] = f"{options}:handle_segv=0".lstrip(":")
    mgt1.start(wait=False)
    assert mgt1.process.wait() == -signal.SIGSEGV
    mgt1.process.expected_exit = True
    mgt1.start()  # systemd does that
    facts = at(mgt1, revision)
    assert facts["loaded"] == 0 and facts["keys"] == 100, facts
    assert mgt1.process.text.count("and reading all keys from etcd") == 1
    wait_until(mgt1.is_active, "it to be active")
    stored(mgt1, revision)
    assert os.listdir(os.path.dirname(copy_of(mgt1))) == ["db"]
    mgt1.restart()
    assert wait_until(lambda: database(mgt1)["loaded"], "the new copy") >= 100


@pytest.mark.usefixtures("short_leases")
def test_a_copy_of_another_etcd_stays_readable_and_is_not_mixed_with_it(world):
    (mgt1,) = world.collective(1)
    revision = fill(world, 20)
    stored(mgt1, revision)
    mgt1.kill()
    world.cluster.members[0].replace()
    world.etcd.put(world.key("nodes/foreign/groups"), "")
    mgt1.start()
    wait_until(lambda: "cluster" in mgt1.process.text, "the other cluster to be reported")
    wait_until(lambda: database(mgt1)["keys"] == 40, "the copy")
    holds_for(lambda: database(mgt1)["keys"] == 40, 2, "the copy is what it was")
    facts = database(mgt1)
    assert int(facts["revision"]) >= revision and facts["age"] > 0


@pytest.mark.usefixtures("short_leases")
def test_a_store_that_went_back_while_the_agent_was_down_is_not_followed(world):
    (mgt1,) = world.collective(1)
    etcd = world.cluster.members[0]
    older = etcd.save()
    etcd.restart()
    wait_until(mgt1.is_active, "mgt1 to be active")
    revision = fill(world, 20)
    stored(mgt1, revision)
    mgt1.kill()
    etcd.restore(older)
    mgt1.start()
    wait_until(lambda: mgt1.raw_show()["state"] == "held", "it to be held")
    facts = database(mgt1)
    assert facts["keys"] == 40 and int(facts["revision"]) >= revision and facts["age"] > 0
    mgt1.restart()
    wait_until(lambda: database(mgt1)["keys"] == 40, "the copy after a restart on hold")
    assert mgt1.collective("adopt").rc == 0
    wait_until(lambda: database(mgt1)["age"] == 0 and database(mgt1)["keys"] == 0, "etcd to be followed as it is now")


@pytest.mark.parametrize("compacted", [False, True])
@pytest.mark.usefixtures("short_leases")
def test_a_store_that_went_back_and_on_again_is_not_followed(world, compacted):
    """A restored backup whose revision was raised, as with `snapshot restore --bump-revision`; with
    --mark-compacted older revisions can't be read."""
    (mgt1,) = world.collective(1)
    wait_until(lambda: world.etcd.get(world.key("pulse")), "a pulse")
    etcd = world.cluster.members[0]
    older = etcd.save()
    etcd.restart()
    wait_until(mgt1.is_active, "mgt1 to be active")
    fill(world, 20)
    revision = world.etcd.put(world.key("pulse"), "")
    stored(mgt1, revision)
    mgt1.kill()
    etcd.restore(older)
    while world.etcd.put(world.key("nodes/other/groups"), "") < revision + 20:
        pass
    if compacted:
        world.etcd.compact(world.etcd.revision())
    mgt1.start()
    wait_until(lambda: mgt1.raw_show()["state"] == "held", "it to be held")
    said = mgt1.collective("show").err
    assert "restored from a backup" in said and "collective adopt" in said, said
    facts = database(mgt1)
    assert facts["keys"] == 40 and facts["age"] > 0, "what was known stays readable"
    mgt1.restart()
    wait_until(lambda: database(mgt1)["keys"] == 40, "the copy after a restart on hold")
    assert mgt1.collective("adopt").rc == 0
    wait_until(lambda: database(mgt1)["age"] == 0 and database(mgt1)["keys"] == 1, "etcd to be followed as it is now")
    stored(mgt1, int(database(mgt1)["revision"]))
    mgt1.restart()
    wait_until(mgt1.is_active, "it to go on after a restart, too")


@pytest.mark.usefixtures("short_leases")
def test_a_raised_revision_is_noticed_by_an_agent_that_runs(world):
    members = world.collective(2)
    wait_until(lambda: world.etcd.get(world.key("pulse")), "a pulse")
    etcd = world.cluster.members[0]
    older = etcd.save()
    etcd.restart()
    world.settled(members)
    revision = fill(world, 20)
    for member in members:
        at(member, revision)
        member.stop()
    etcd.restore(older)
    while world.etcd.put("/elsewhere", "") < revision + 100:
        pass
    for member in members:
        member.cont()
    for member in members:
        # The manual promises about ten seconds.
        wait_until(lambda m=member: m.raw_show()["state"] == "held", f"{member.title} to hold", deadline=30)
        assert database(member)["keys"] == 40, "what was known stays readable"


@pytest.mark.usefixtures("short_leases")
def test_a_removed_members_copy_stays_readable(world):
    mgt1, mgt2 = world.collective(2)
    revision = fill(world, 20)
    stored(mgt2, revision)
    mgt2.term()
    wait_until(lambda: mgt1.collective("delete", "mgt2").rc == 0, "mgt2 to be removed", every=0.5)
    mgt2.start()
    wait_until(lambda: database(mgt2)["keys"] == 40, "the copy after the restart")
    wait_until(lambda: mgt2.raw_show()["state"] == "removed", "it to be told again")
    assert database(mgt2)["keys"] == 40


def test_a_full_disk_is_reported_once_and_the_agent_goes_on(world):
    (mgt1,) = world.collective(1)
    revision = fill(world, 20)
    stored(mgt1, revision)
    size = os.path.getsize(copy_of(mgt1))
    pid = mgt1.process.popen.pid
    _, hard = resource.prlimit(pid, resource.RLIMIT_FSIZE)
    resource.prlimit(pid, resource.RLIMIT_FSIZE, (size, hard))
    last = fill(world, 300)
    assert at(mgt1, last)["keys"] == 600
    facts = wait_until(lambda: database(mgt1)["copy_error"] and database(mgt1), "the error")
    assert revision <= int(facts["copy_revision"]) < last
    assert f"revision {facts['copy_revision']}" in facts["copy_error"]
    assert mgt1.text.count("the cache on disk stays at revision") == 1
    assert mgt1.is_active()
    mgt1.kill()
    mgt1.start()
    facts = at(mgt1, last)
    assert facts["keys"] == 600 and 40 <= facts["loaded"] < 600 and facts["listed"] == 0
    stored(mgt1, last)


def test_invalid_keys_are_counted_reported_once_and_harmless(world):
    (mgt1,) = world.collective(1)
    foreign = ["nodes/", "nodes/x", "nodes//groups", "nodes/-bad/groups", "nodes/n1/no+such.thing",
               "nodes/n1/location.rack/more", "groups/g1/", "groups/\x01/noderange"]
    world.etcd.put(world.key("nodes/n1/groups"), "")
    for key in foreign:
        revision = world.etcd.put(world.key(key), "something")
    facts = at(mgt1, revision)
    assert facts["odd_keys"] == len(foreign), facts
    stored(mgt1, revision)
    told = mgt1.text.count("nodes/n1/no+such.thing")
    assert told == 1, "each is told once"
    mgt1.restart()
    facts = at(mgt1, revision)
    assert facts["odd_keys"] == len(foreign), "and known after a restart"
    for key in foreign:
        revision = world.etcd.put(world.key(key), "")
        world.etcd.delete(world.key(key))
    wait_until(lambda: database(mgt1)["odd_keys"] == 0, "them to be gone")
    wait_until(mgt1.is_active, "it to be active")


def test_a_change_of_everything_at_once_is_followed(world):
    (mgt1,) = world.collective(1)
    revision = fill(world)
    at(mgt1, revision)
    world.etcd.delete_prefix(world.key("nodes/"))
    wait_until(lambda: database(mgt1)["keys"] == 0, "all nodes to be gone")
    assert mgt1.is_active()
