"""A member's life: deleted, restored from its files, with another's key, its certificate, its files."""

import asyncio
import json
import os
import shutil
import stat
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.wait import holds_for, wait_until
from harness.etcd.etcdclient import b64
from harness.etcd.hosting import External
from harness.member.agent import NO_QUORUM
from harness.network.httpproxy import HttpProxy, puts_of


def test_an_active_member_is_not_deleted_nor_an_unknown_one(trio):
    for name in ("mgt1", "mgt2", "mgt3"):
        page = trio[1].collective("delete", name)
        assert (page.rc, page.out) == (1, "")
        assert page.err.startswith(f"{name} is still active, stop the "), page
    page = trio[1].collective("delete", "nosuch")
    assert (page.rc, page.out) == (1, "")
    assert page.err == "nosuch is not a recognized collective member\n"


@pytest.mark.takes(18)
def test_a_deletion_says_that_a_long_lease_has_yet_to_end(world):
    mgt1, mgt2 = world.collective(2, ttl=120)
    mgt2.term()
    page = mgt1.collective("delete", "mgt2")
    assert page.rc == 1 and page.err.startswith("mgt2 is still active: its agent does not answer, but its lease"), page
    assert "120 s" in page.err and "stop the" not in page.err


@pytest.mark.usefixtures("short_leases")
@pytest.mark.smoke
def test_an_offline_member_is_deleted_and_out_for_good(world):
    mgt1, mgt2 = world.collective(2)
    mgt2.kill()
    page = mgt1.collective("delete", "mgt2")
    assert (page.rc, page.out) == (0, "Successfully deleted mgt2\n"), "it waits for the lease"
    assert "run collective rekey" in page.err, "and when that is due"
    since = world.etcd.revision()
    wait_until(lambda: mgt1.raw_show()["offline"] == [], "mgt1 to see itself alone")

    mgt2.start()
    wait_until(lambda: mgt2.raw_show()["state"] == "removed", "mgt2 to know that it is out")
    page = mgt2.collective("show")
    assert "redo invitation process" in page.err + page.out, page
    page = mgt2.collective("invite", "mgt3")
    assert (page.rc, page.out) == (1, "") and page.err
    page = mgt2.collective("delete", "mgt1")
    assert page.rc == 1
    holds_for(lambda: mgt1.raw_show()["active"] == [], 3, "mgt2 is not active")
    touched = [key.key for _, _, key in world.etcd.history("/confluent/", since + 1)
               if key.key != world.key("pulse")]
    assert touched == [], "a deleted member writes nothing"


def test_a_member_deleted_while_it_runs_resigns(world):
    """Its record is taken away by hand: the command refuses to delete an active member."""
    mgt1, mgt2 = world.collective(2)
    world.etcd.delete(world.key("members/mgt1"))
    # Neither step may wait for the lease to end.
    wait_until(lambda: mgt1.raw_show()["state"] == "removed", "mgt1 to know that it is out", deadline=10)
    wait_until(lambda: world.acting_leaders([mgt1, mgt2]) == ["mgt2"], "mgt2 to lead", deadline=10)
    assert mgt1.collective("invite", "x").rc == 1


@pytest.mark.usefixtures("short_leases")
def test_delete_is_refused_without_quorum(world):
    mgt1, mgt2 = world.collective(2)
    mgt2.kill()
    wait_until(lambda: mgt1.raw_show()["offline"] == ["mgt2"], "mgt2 to be offline")
    mgt1.network("blackhole")
    wait_until(lambda: not mgt1.raw_show()["quorum"], "quorum to be lost")
    page = mgt1.collective("delete", "mgt2")
    assert (page.rc, page.out, page.err) == (1, "", NO_QUORUM)


KEEP = ("privkey.pem", "srvcert.pem", "cfg/collective", "cfg/myname")


def reinstalled(world, old, title):
    """A new machine with the four files of the old one."""
    new = world.agent(title, start=False, ttl=old.ttl)
    shutil.rmtree(new.config_dir)
    os.makedirs(new.path("cfg"), mode=0o700)
    os.chmod(new.config_dir, 0o700)
    for name in KEEP:
        shutil.copy2(old.path(name), new.path(name))
    return new


@pytest.mark.usefixtures("short_leases")
@pytest.mark.smoke
def test_a_reinstalled_member_comes_back_with_its_four_files(world):
    mgt1, mgt2 = world.collective(2)
    for name in KEEP:
        assert os.path.exists(mgt2.path(name)), name
    mgt2.kill()
    new = reinstalled(world, mgt2, "again")
    new.start()
    wait_until(new.is_active, "the reinstalled member to be active")
    world.settled([mgt1, new])
    token = new.invite("mgt3")
    assert token, "it invites as any member"


@pytest.mark.usefixtures("short_leases")
def test_the_founder_comes_back_with_its_four_files_too(world):
    mgt1, mgt2 = world.collective(2)
    mgt1.kill()
    new = reinstalled(world, mgt1, "again")
    new.start()
    world.settled([mgt2, new])


@pytest.mark.usefixtures("short_leases")
def test_another_key_in_its_place_is_told_to_redo_the_invitation(world):
    mgt1, mgt2 = world.collective(2)
    mgt2.kill()
    new = reinstalled(world, mgt2, "again")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-384", "-nodes", "-keyout", new.path("privkey.pem"),
                    "-out", new.path("srvcert.pem"), "-days", "30", "-subj", "/CN=mgt2"],
                   check=True, capture_output=True, timeout=EVENTUALLY)
    os.chmod(new.path("privkey.pem"), 0o600)
    new.start(wait=False)
    text = "Invalid certificate, redo invitation process"

    def told():
        if not new.running:
            return text in new.text
        page = new.collective("show")
        return text in page.out + page.err
    wait_until(told, "the reason to be given")
    new.process.wait_for_line(text)
    wait_until(lambda: mgt1.raw_show()["offline"] == ["mgt2"], "mgt2 to be offline")
    holds_for(lambda: mgt1.raw_show()["active"] == [], 3, "it is not active")


def test_secret_files_are_private_whatever_the_umask(world):
    old = os.umask(0)
    try:
        mgt1, token = world.found()
        joiner = world.agent("mgt2")
        assert joiner.join(mgt1, token).rc == 0
    finally:
        os.umask(old)
    wait_until(joiner.is_active, "mgt2 to be active")
    mgt1.invite("mgt3")
    for agent, names in ((mgt1, ["privkey.pem", "cfg/collective", "cfg/invitations"]),
                         (joiner, ["privkey.pem", "cfg/collective"])):
        for name in names:
            mode = stat.S_IMODE(os.stat(agent.path(name)).st_mode)
            assert mode & 0o077 == 0, f"{name}: {mode:o}"


@pytest.mark.parametrize("name", ["privkey.pem", "cfg/collective"])
def test_a_secret_that_others_can_read_keeps_the_agent_from_starting(world, name):
    (mgt1,) = world.collective(1)
    mgt1.term()
    os.chmod(mgt1.path(name), 0o644)
    mgt1.start(wait=False)
    mgt1.process.expected_exit = True
    assert mgt1.process.wait() != 0
    said = mgt1.process.text
    assert mgt1.path(name) in said, said
    assert "chmod" in said or "0600" in said, "the remedy is named"
    os.chmod(mgt1.path(name), 0o600)
    mgt1.start()
    wait_until(mgt1.is_active, "it to start once that is repaired")


def test_damaged_files_are_named_and_never_crash(world):
    (mgt1,) = world.collective(1)
    mgt1.term()
    good = {}
    for name in KEEP:
        with open(mgt1.path(name), "rb") as f:
            good[name] = f.read()
    for name in KEEP:
        for damage in (b"", good[name][:len(good[name]) // 2], b"\0\xff garbage \n" * 5):
            with open(mgt1.path(name), "wb") as f:
                f.write(damage)
            mgt1.start(wait=False)
            mgt1.process.expected_exit = True
            wait_until(lambda: not mgt1.running or mgt1.answers(), "it to answer or to end")
            if mgt1.running:
                assert mgt1.term() == 0
            else:
                assert mgt1.process.popen.returncode > 0, mgt1.process.text
                assert mgt1.path(name) in mgt1.process.text, mgt1.process.text
        with open(mgt1.path(name), "wb") as f:
            f.write(good[name])
    mgt1.start()
    wait_until(mgt1.is_active, "it to start with its own files")


def test_gencert_makes_a_certificate_and_the_facts_are_shown(world):
    alone = world.agent("alone")
    page = alone.collective("gencert")
    assert (page.rc, page.out, page.err) == (0, "Certificate generated successfully\n", "")
    for name in ("privkey.pem", "srvcert.pem"):
        assert os.path.exists(alone.path(name))
    text = subprocess.run(["openssl", "x509", "-in", alone.path("srvcert.pem"), "-noout", "-text"],
                          capture_output=True, text=True, check=True, timeout=EVENTUALLY).stdout
    assert "CN = " in text


def test_an_issued_certificate_is_of_the_collectives_authority(world):
    mgt1, mgt2 = world.collective(2)
    text = subprocess.run(["openssl", "x509", "-in", mgt2.path("srvcert.pem"), "-noout", "-text"],
                          capture_output=True, text=True, check=True, timeout=EVENTUALLY).stdout
    assert "CN = mgt2" in text.replace("CN=mgt2", "CN = mgt2")
    assert "127.0.0.1" in text, "the address is among its names"
    facts = mgt2.raw_show(True)["certificate"]
    year = facts["not_after"] - facts["renew_at"]
    assert 100 * 86400 < year < 140 * 86400, "renewed at two thirds of a year"
    page = mgt2.collective("show", "-v")
    assert "ertificate" in page.out
    assert mgt1


def test_the_registry_holds_no_secret(world):
    mgt1, _ = world.collective(2)
    with open(mgt1.path("cfg/collective"), encoding="ascii", errors="replace") as f:
        bundle = f.read()
    secrets = [line.split(None, 1)[1].strip() for line in bundle.splitlines()
               if "key" in line.lower() and len(line.split(None, 1)) == 2 and len(line) > 40]
    for _, _, key in world.etcd.history("/confluent/"):
        assert "PRIVATE KEY" not in key.value
        for secret in secrets:
            assert secret not in key.value, key.key
        if key.key.startswith("/confluent/members/") and key.value:
            record = json.loads(key.value)
            assert record["key"].startswith("sha256:")


@pytest.mark.usefixtures("short_leases")
def test_the_log_names_who_comes_and_goes_once(world):
    mgt1, mgt2, mgt3 = world.collective(3)
    mgt2.process.wait_for_line("registry: mgt3 is active, at 127.0.0.1")
    mgt3.kill()
    wait_until(lambda: "mgt3" in mgt1.show()["offline"], "mgt3 to be offline")
    wait_until(lambda: "mgt3" in mgt2.show()["offline"], "mgt3 to be offline")
    assert mgt1.collective("delete", "mgt3").rc == 0
    for agent in (mgt1, mgt2):
        agent.process.wait_for_line("registry: mgt3 is no longer a member")
        for line in ("registry: mgt3 is now a member", "registry: mgt3 is active",
                     "warning: registry: mgt3 is offline"):
            assert agent.text.count(line) == 1, agent.text


@pytest.mark.usefixtures("short_leases")
def test_a_lease_that_can_not_be_kept_is_logged_and_no_blank_line_of_show(world):
    (mgt1,) = world.collective(1)
    mgt1.kill()
    os.remove(os.path.join(mgt1.state_dir, "lease"))
    os.mkdir(os.path.join(mgt1.state_dir, "lease"))
    mgt1.start()
    mgt1.process.wait_for_line("warning: state: cannot save the lease for the next start")
    assert "\n\n" not in "\n" + mgt1.collective("show").err
    wait_until(mgt1.is_active, "mgt1 to be active again")
    assert "is writable again" not in mgt1.text, "the other files of the folder say nothing about it"


def test_a_member_that_is_called_otherwise_is_told_its_name(world):
    mgt1, mgt2 = world.collective(2)
    mgt2.term()
    mgt2.config.setdefault("member", {})["name"] = "mgt9"
    mgt2.write_config()
    mgt2.start()
    wait_until(lambda: "joined as mgt2" in mgt2.collective("show").err, "it to be told")
    assert "deleted" not in mgt2.collective("show").err
    mgt2.term()
    mgt2.config["member"]["name"] = "mgt2"
    mgt2.write_config()
    mgt2.start()
    world.settled([mgt1, mgt2])


def test_a_server_named_localhost_founds_nothing(world):
    agent = world.agent("mgt1", name="localhost")
    page = agent.collective("invite", "mgt2")
    assert page.rc == 1 and "hostnamectl set-hostname" in page.err, page
    assert world.etcd.list(world.key("")) == []


def test_the_founding_invitation_outlasts_an_unanswered_call_to_etcd(new_site):
    site = new_site(etcd=External(), confluent=None)
    stall, stalled_until = 4, 0  # seconds; a call times out after half the TTL

    def on_request(_proxy, connection, _path, body):
        nonlocal stalled_until
        loop = asyncio.get_running_loop()
        if site.key("collective") in puts_of(body):
            stalled_until = loop.time() + stall
        elif loop.time() < stalled_until:
            connection.open.clear()
            loop.call_at(stalled_until, connection.open.set)

    def make_proxy(*args):
        proxy = HttpProxy(*args)
        proxy.on_request = on_request
        return proxy

    site.net.kind = make_proxy
    answer = site.agent("mgt1", name="mgt1", ttl=6).collective("invite", "mgt2")
    assert answer.rc == 0 and stalled_until, answer


def test_join_says_as_whom(world):
    mgt1, token = world.found()
    joiner = world.agent("mgt2")
    page = joiner.join(mgt1, token)
    assert page.rc == 0 and page.out.endswith("Success\n") and "joined as mgt2" in page.err, page


SECRET = "custom.nodesecret.bmc"


def change(agent, operation, path, **parameters):
    frames = agent.request(operation, path, parameters)
    assert not any("errorcode" in frame for frame in frames), frames


def offline(agent, name):
    wait_until(lambda: name in agent.raw_show()["offline"], f"{name} to be offline")


def nodes(agent):
    return str(agent.request("retrieve", "/nodes/"))


def secret(agent, node):
    return agent.collective("secret", "get", node, SECRET)


@pytest.mark.usefixtures("short_leases")
def test_a_deleted_member_follows_nothing_new_and_gives_no_secret_out(world):
    mgt1, mgt2 = world.collective(2)
    change(mgt1, "create", "/noderange/", name="n1", **{SECRET: "old password"})
    wait_until(lambda: secret(mgt2, "n1").out == "old password\n", "mgt2 to have it")
    copy = os.path.join(mgt2.state_dir, "copy")
    wait_until(lambda: os.path.isdir(copy) and os.listdir(copy), "the copy to be on disk")
    mgt2.stop()
    offline(mgt1, "mgt2")
    assert mgt1.collective("delete", "mgt2").rc == 0
    change(mgt1, "create", "/noderange/", name="n2", **{SECRET: "new password"})
    mgt2.cont()
    wait_until(lambda: mgt2.raw_show()["state"] == "removed", "mgt2 to know of it")

    def is_out():
        assert "n1" in nodes(mgt2), "what it had can be read"
        assert "n2" not in nodes(mgt2), "what came later can't"
        for node in ("n1", "n2"):
            page = secret(mgt2, node)
            assert page.rc == 1 and "password" not in page.out + page.err, page
        return True
    is_out()
    mgt2.restart()
    wait_until(lambda: mgt2.raw_show()["state"] == "removed", "mgt2 to know of it again")
    change(mgt1, "create", "/noderange/", name="n3")
    holds_for(lambda: is_out() and "n3" not in nodes(mgt2), 2, "it follows nothing")
    page = mgt2.collective("dump", "--unprotected", mgt2.path("backup"))
    assert page.rc == 1 and not os.path.exists(mgt2.path("backup", "keys.json")), page

    assert mgt2.join(mgt1, mgt1.invite("mgt2")).rc == 0
    world.settled([mgt1, mgt2])
    wait_until(lambda: "n3" in nodes(mgt2), "what it missed to be there")
    assert secret(mgt2, "n2").out == "new password\n"


@pytest.mark.usefixtures("short_leases")
def test_an_agent_that_went_on_after_its_deletion_stops_when_it_is_newer(world):
    """Of version 0.1.0, whose copy is past the deletion: nothing tells of that any more."""
    mgt1, mgt2 = world.collective(2)
    mgt2.term()
    offline(mgt1, "mgt2")
    assert mgt1.collective("delete", "mgt2").rc == 0
    change(mgt1, "create", "/noderange/", name="n1")
    revision = int(mgt1.raw_show(True)["database"]["revision"])
    wait_until(lambda: int(mgt1.raw_show(True)["database"]["copy_revision"]) >= revision, "the copy on disk")
    mgt1.term()
    theirs = os.path.join(mgt2.state_dir, "copy")
    shutil.rmtree(theirs)
    shutil.copytree(os.path.join(mgt1.state_dir, "copy"), theirs)
    mgt1.start()
    wait_until(mgt1.is_active, "mgt1 to be active")
    change(mgt1, "create", "/noderange/", name="n2")
    mgt2.start()
    wait_until(lambda: mgt2.raw_show()["state"] == "removed", "mgt2 to know of it")
    change(mgt1, "create", "/noderange/", name="n3")
    holds_for(lambda: "n1" in nodes(mgt2) and "n2" not in nodes(mgt2) and "n3" not in nodes(mgt2), 2,
              "it follows nothing")


def test_when_everything_is_deleted_in_etcd_the_members_keep_it_whole(world):
    mgt1, _ = world.found()
    for group in ("compute", "service"):
        change(mgt1, "create", "/nodegroups/", name=group)
    change(mgt1, "create", "/noderange/", name="n1", groups="compute")
    world.etcd.call("/v3/kv/deleterange", {"key": b64(world.key("")),
                                           "range_end": b64(world.key("")[:-1] + "0")})
    wait_until(lambda: mgt1.raw_show()["state"] == "removed", "it to know of it")
    for _ in range(2):
        groups = str(mgt1.request("retrieve", "/nodegroups/"))
        told = str(mgt1.request("retrieve", "/nodes/n1/attributes/current"))
        assert "compute" in groups and "service" in groups and "compute" in told, (groups, told)
        mgt1.restart()
        wait_until(lambda: mgt1.raw_show()["state"] == "removed", "it to know of it again")


def test_a_ca_that_the_administrator_keeps_in_the_state_folder_stays(new_site):
    world = new_site(etcd=External(tls="server"), confluent=None)
    mgt1 = world.agent("mgt1", start=False, name="mgt1")
    own = os.path.join(mgt1.state_dir, "etcd-ca.pem")
    shutil.copy(mgt1.config["etcd"]["ca"], own)
    mgt1.config["etcd"]["ca"] = own
    mgt1.start()
    mgt1.invite("mgt2")
    mgt1.restart()
    wait_until(mgt1.is_active, "it to be active")


@pytest.mark.usefixtures("short_leases")
def test_delete_says_what_becomes_of_the_nodes_and_the_keys(world):
    mgt1, mgt2 = world.collective(2)
    change(mgt1, "create", "/noderange/", name="n1-n4", **{
        "collective.manager": "mgt2 ", "collective.managercandidates": "mgt1,mgt2"})
    change(mgt1, "update", "/noderange/n3-n4/attributes/current",
           **{"collective.managercandidates": "mgt2"})
    world.etcd.put(world.key("nodes/n1/collective.manager"), "mgt2\n")
    assert mgt1.collective("nodes", "mgt2").out.split() == ["n1", "n2", "n3", "n4"]
    mgt2.kill()
    assert mgt1.collective("pause").rc == 0
    offline(mgt1, "mgt2")
    page = mgt1.collective("delete", "mgt2 ")
    assert (page.rc, page.out) == (0, "Successfully deleted mgt2\n"), page
    said = page.err.splitlines()
    assert any("mgt2 was the manager of " in line for line in said), page
    assert any("mgt2 was the only candidate of 2 nodes (n[3:4])" in line for line in said), page
    assert any("collective rekey" in line and "etcd user" in line for line in said), page
