"""What release 0.1.0 stored opens whole."""

import base64
import json
import subprocess

import pytest

from harness.base.wait import wait_until
from harness.etcd.hosting import External
from harness.releases import released
from harness.releases.answers import ask, bundle_format, check_answers, check_secrets, told

# What was in etcd in clear, because only the exact spelling custom.nodesecret was a secret.
CLEAR = ("r1u02", "custom.nodesecret.Door", "open {sesame}\n")


@pytest.fixture(name="recorded")
def make_recorded():
    """What the release said of what it had stored."""
    return released.load("answers.json")


@pytest.fixture(name="members")
def make_members(new_site):
    """The three members as the release has left them, not started."""
    return released.members(new_site(etcd=External(make=released.RecordedEtcd), confluent=None))


def expire(agent, folder):
    """Gives the member a certificate that ended long ago, from the collective's CA."""
    with open(agent.path("cfg", "collective"), encoding="ascii") as f:
        bundle = dict(line.split(" ", 1) for line in f.read().splitlines())
    for name, field in (("ca.pem", "ca-certificate"), ("ca.key", "ca-key")):
        (folder / name).write_bytes(base64.b64decode(bundle[field]))
    subprocess.run(["openssl", "req", "-new", "-key", agent.path("privkey.pem"), "-subj",
                    f"/CN={agent.title}", "-out", "csr"], cwd=folder, check=True, capture_output=True)
    subprocess.run(["openssl", "x509", "-req", "-in", "csr", "-CA", "ca.pem", "-CAkey", "ca.key",
                    "-set_serial", "7", "-days", "-1", "-out", agent.path("srvcert.pem")],
                   cwd=folder, check=True, capture_output=True)


# ---- today's programs alone ----


def test_the_copy_on_disk_answers_without_etcd(members, recorded):
    mgt1 = members[0]
    mgt1.network("refuse")
    mgt1.start()
    assert ask(mgt1, "nodelist")[2].startswith("Showing cached data")
    # the copy is of nodes and groups
    check_answers(mgt1, recorded, leave_out=["candidates", "history"])
    check_secrets(mgt1, recorded)


@pytest.mark.takes(10)
def test_what_was_stored_opens_whole(members, recorded, tmp_path):
    world, mgt1 = members[0].world, members[0]
    # mgt2 has the collective key from before the last change, mgt3 that and the new one
    assert [bundle_format(agent) for agent in members] == [1, 1, 2]
    expire(mgt1, tmp_path)
    for agent in members:
        agent.start()
    world.settled(members)
    mgt1.process.wait_for_line("renewed (two thirds of its lifetime had passed)")
    for agent in members:
        check_answers(agent, recorded)
        check_secrets(agent, recorded)

    node, name, value = CLEAR
    assert "1 secret is stored unencrypted in etcd" in ask(mgt1, "collective", "show")[2]
    told(mgt1, "collective", "secret", "seal")
    assert told(mgt1, "collective", "secret", "get", node, name) == value

    for title, token in recorded["tokens"].items():
        joiner = world.agent(title)
        assert joiner.join(mgt1, token).rc == 0
        wait_until(joiner.is_active, f"{title} to be active")
        assert ask(joiner, "nodelist") == ask(mgt1, "nodelist")
    assert mgt1.raw_show()["nonvoting"] == ["mgt9"]


def test_a_backup_is_restored(world, recorded, tmp_path):
    released.unpack(recorded["backup"], backup=str(tmp_path))
    agent, _ = world.found()
    got = agent.collective("restore", str(tmp_path), "-p", "-", stdin=recorded["password"] + "\n")
    assert (got.rc, got.err) == (0, ""), got
    stored = [[question, answer] for question, answer in recorded["answers"] if question[0] != "collective"]
    check_answers(agent, {"answers": stored})
    check_secrets(agent, recorded)
    assert told(agent, "collective", "secret", "get", *CLEAR[:2]) == CLEAR[2]

    # one that differs from node to node can't be sealed, and keeps the rest from nobody
    with open(tmp_path / "main.json", encoding="utf-8") as f:
        content = json.load(f)
    content["nodes"]["n1"]["custom.NodeSecret.Each"] = {"expression": "{node}!"}
    with open(tmp_path / "main.json", "w", encoding="utf-8") as f:
        json.dump(content, f)
    restore = ["restore", str(tmp_path), "--replace", "-p", "-"]
    got = agent.collective(*restore, stdin=recorded["password"] + "\n")
    assert "custom.NodeSecret.Each: a secret cannot be an expression: set it again" in got.err, got
    got = agent.collective(*restore, "--without-secrets", stdin=recorded["password"] + "\n")
    assert got.err.startswith("To undo this restore: "), got
    assert (got.rc, got.err.splitlines()[1:]) == (0, [
        "1 secret or hash was left out", "Changed: r1u02: custom.nodesecret.Door"]), got
    check_secrets(agent, recorded)
