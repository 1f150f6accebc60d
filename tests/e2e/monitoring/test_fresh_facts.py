"""status --wait and --can-stop know what has happened just before the call."""

import contextlib
import glob
import json
import os
import shutil

import pytest

from harness.base.wait import wait_until
from harness.etcd.hosting import External
from harness.etcd.traffic import Traffic
from harness.member.edits import content, option


def warnings(member):
    """The ids that one answer of --wait has."""
    answer = member.collective("status", "--wait", "--timeout", "0", "--json")
    ids = {row["id"] for row in json.loads(answer.out)["findings"] if row["level"] != "notice"}
    assert answer.rc == bool(ids), answer
    return ids


def wait_ok(member):
    answer = member.collective("status", "--wait", "--timeout", "40")
    assert answer.rc == 0, answer


def why_no_start(member, name):
    reasons = {row["id"]: row["text"] for row in member.ask("can_stop", members=[name])["reasons"]}
    assert "unknown" not in reasons, reasons
    return reasons.get("no_restart", "")


def test_nodes_that_were_just_changed(pair):
    mgt1, mgt2 = pair
    wait_ok(mgt1)
    for asked in pair * 2:
        for attribute, wanted in (("bmc=10.0.0.1", "unmanaged"), ("collective.manager=gone", "left_alone")):
            mgt1.run("nodedefine b1", attribute)
            assert wanted in warnings(asked)
            mgt2.run("noderemove b1")
            assert not warnings(asked)


def test_a_revision_of_another_user_of_etcd_is_not_awaited(pair):
    wait_ok(pair[0])
    pair[0].world.etcd.put("/other", "1")
    assert not warnings(pair[0])


def test_a_file_that_was_just_changed_on_another_member(pair):
    mgt1, mgt2 = pair
    wait_ok(mgt1)
    # more often than a member may share its findings
    for _ in range(3):
        with content(mgt1.path("cfg", "invitations"), lambda _: b"x\n"):
            assert "invitations is damaged" in why_no_start(mgt2, "mgt1")
        assert not warnings(mgt2)
        with option(mgt2, "member", "ttl", "soon"):
            assert warnings(mgt1) == {"config_invalid"}
        assert not why_no_start(mgt1, "mgt2")
    assert "fresh" in mgt1.ask("status", fresh=3)["error"]


def test_what_has_just_died(world3):
    mgt1, mgt2 = world3.collective(2)
    wait_ok(mgt1)
    leader = world3.cluster.wait_leader()
    etcd = [one for one in world3.cluster.members if one is not leader][-1]
    etcd.kill()
    assert warnings(mgt1)
    etcd.restart()
    wait_ok(mgt1)
    mgt2.kill()
    assert "unknown" in warnings(mgt1)


def test_a_password_that_only_the_next_start_would_use(new_site):
    mgt1, _ = new_site(etcd=External(auth=True), confluent=None).found()
    wait_ok(mgt1)
    mgt1.use_password("app", "mistyped")
    assert "a new connection to etcd fails" in why_no_start(mgt1, "mgt1")
    assert warnings(mgt1) == {"next_start"}
    mgt1.use_password("app", "apppw")
    assert not why_no_start(mgt1, "mgt1")


def test_an_unchanged_password_is_not_hashed_again(new_site):
    """Log-ins of all members at once can cost a small etcd its leases."""
    site = new_site(etcd=External(auth=True), confluent=None)
    mgt1, _ = site.found()
    wait_ok(mgt1)
    before = Traffic.of(site).logins
    assert not why_no_start(mgt1, "mgt1") and not warnings(mgt1)
    assert Traffic.of(site).logins == before > 0


def cut_short(path):
    os.truncate(path, os.path.getsize(path) // 2)


def open_to_all(path):
    os.chmod(path, 0o666)


def make_a_folder(path):
    os.unlink(path)
    os.mkdir(path)


@contextlib.contextmanager
def damaged(path, damage, saved):
    shutil.copy(path, saved)
    damage(path)
    yield
    if os.path.isdir(path):
        os.rmdir(path)
    shutil.copy(saved, path)


@pytest.mark.takes(60)
@pytest.mark.usefixtures("short_leases")
def test_no_file_prevents_a_start_that_was_promised(new_site, each_etcd, tmp_path):
    """The files are those that an agent has made, so one that a later change adds is tested, too."""
    mgt1, _ = new_site(etcd=each_etcd, confluent=None).found()
    wait_ok(mgt1)
    patterns = [mgt1.path("**"), os.path.join(mgt1.state_dir, "*"), mgt1.socket + ".*"]
    paths = sorted(path for pattern in patterns for path in glob.glob(pattern, recursive=True))
    refused = set()
    for path in filter(os.path.isfile, paths):
        for damage in (cut_short, open_to_all, make_a_folder, os.unlink):
            with damaged(path, damage, tmp_path / "saved"):
                if wait_until(lambda: [why_no_start(mgt1, "mgt1")], "an answer")[0]:
                    refused.add(os.path.basename(path))
                    continue
                mgt1.restart()
                wait_until(mgt1.is_active, f"a start after {damage.__name__} of {path}")
    assert {"privkey.pem", "invitations", "lock"} <= refused and "lease" not in refused
