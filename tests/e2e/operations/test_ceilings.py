"""What is too large is refused at once, and what has to wait holds little."""

import os
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.etcd.hosting import External
from harness.member.agent import COMMAND, sanitized
from harness.member.backup import collective
from harness.member.users import make_members  # noqa: F401 (a fixture)
from harness.member.wire import crowd
from harness.network.httpproxy import HttpProxy

MIB = 1 << 20
ARRAY = b"[" + b"1," * 4000
OBJECT = b'{"nodes": ' + ARRAY


def restore_in_little_memory(member, folder) -> str:
    """Returns the error. The sanitizer needs more address space than any limit leaves."""
    limit = "" if sanitized() else "ulimit -v 200000 && "
    done = subprocess.run(["sh", "-c", limit + 'exec "$@"', "sh", COMMAND, "-s", member.socket, "restore", folder],
                          capture_output=True, text=True, timeout=EVENTUALLY, check=False)
    assert done.returncode == 1, done
    return done.stderr


@pytest.mark.parametrize("name, beginning, size, error", [
    ("main.json", OBJECT, 20480 * MIB, "is too large for a backup"),
    ("main.json", ARRAY, 140 * MIB, "does not begin with '{'"),
    ("collective-config.json", ARRAY.decode().encode("utf-16"), 140 * MIB, "does not begin with '{'"),
    ("main.json", b"", 15000 * MIB, "contains a NUL byte"),
    ("main.yaml", b"", 15000 * MIB, "contains a NUL byte"),
    ("main.yaml", b"- 1\n- [", 7, "expected an object, found an array"),
], ids=["20 GiB", "array", "array in UTF-16", "zeros", "zeros as YAML", "array in YAML"])
def test_a_file_that_is_no_backup_is_refused_unread(members, tmp_path, name, beginning, size, error):
    (tmp_path / name).write_bytes(beginning)
    os.truncate(tmp_path / name, size)
    assert error in restore_in_little_memory(members[0], tmp_path)


def test_a_backup_that_needs_more_memory_than_there_is_is_refused(members, tmp_path):
    if sanitized():
        pytest.skip("the sanitizer does not run under ulimit -v")
    (tmp_path / "main.json").write_bytes(OBJECT + b"1," * 3_000_000 + b"1]}")
    assert "not enough memory" in restore_in_little_memory(members[0], tmp_path)
    os.truncate(tmp_path / "main.json", 140 * MIB)
    assert "needs more than 280 MiB of memory" in restore_in_little_memory(members[0], tmp_path)


def test_an_undo_of_revisions_that_do_not_exist_yet_is_refused(members):
    members[0].run("nodedefine n1")
    error = collective(members[0], "undo", "1-99999999999", "--dry-run", rc=1).err
    assert "revision 99999999999 does not exist yet" in error


def test_changes_beyond_the_memory_for_plans_wait_for_their_turn(members):
    """Each counts for 256 KiB at least, so that no more than 512 have a plan."""
    mgt1 = members[0]
    mgt1.run("nodedefine n1-n20 location.u=1")

    def pending() -> int:
        counters = mgt1.raw_show(True)["counters"]
        return counters["writes_under_way"] + counters["writes_waiting"]
    with crowd(mgt1.socket, 600) as sessions:
        etcd, = mgt1.world.cluster.members
        etcd.stop()
        try:
            for session in sessions:
                session.send({"operation": "update", "path": "/noderange/n1-n20/attributes/changed",
                              "parameters": {"location.u": "2"}})
            wait_until(lambda: pending() == len(sessions), "all to wait")
        finally:
            etcd.cont()
        for session in sessions:
            assert [list(frame) for frame in session.answer()] == [["databynode"]] * 20
    assert pending() == 0


@pytest.mark.takes(15)
def test_changes_that_wait_for_their_turn_are_refused_with_the_first_that_waits_in_vain(new_site):
    """The member keeps its lease, but its cache falls behind. Those that have no plan yet never reach the writer."""
    def break_watches(_, connection, __):
        if connection.watch:
            raise EOFError
    world = new_site(etcd=External(), confluent=None)
    world.net.kind = HttpProxy
    mgt1, = world.collective(1)
    mgt1.run("nodedefine n1-n20")
    for proxy in mgt1.proxies:
        proxy.on_answer = break_watches
    world.etcd.put(world.key("nodes/n1/location.u"), "1")
    wait_until(lambda: "stale" in mgt1.raw_show(True), "the cache to fall behind")
    before = mgt1.raw_show(True)["counters"]["writes"]
    with crowd(mgt1.socket, 600) as sessions:
        for session in sessions:
            session.send({"operation": "update", "path": "/noderange/n1-n20/attributes/changed",
                          "parameters": {"location.u": "2"}})
        for session in sessions:
            assert "cache of the database is not current" in session.answer()[-1]["error"]
    assert mgt1.raw_show(True)["counters"]["writes"] - before <= 512
