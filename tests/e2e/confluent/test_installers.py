"""A planned stop waits for the nodes that install from the member, and status names those whose server was lost."""

import contextlib
import json
import shlex
import time

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.deployment.deploying import DeadMount, Deployers
from harness.deployment.installer import Installer, arm, meanwhile
from harness.faults import shipped
from harness.member.findings import findings, wait_finding, wait_no_finding

pytestmark = pytest.mark.needs("root")

ALL = "collective.managercandidates=mgt1,mgt2,mgt3"
PROFILES = {"image": {"rootimg.sfs": "", "profile.yaml": "kernelargs: quiet # add installtodisk to install\n"},
            "genesis": {"scripts/onboot.sh": ""},
            "clone": {"rootimg.sfs": "", "profile.yaml": "kernelargs: quiet installtodisk # or not\n"}}


@pytest.fixture(name="site")
def make_site(new_site):
    site = new_site(confluent=Deployers(real=False))
    site.confluents.start()
    site.run("nodedefine probe")
    site.wait_voters(3)
    site.confluents.deploy()
    for server in site.servers:
        for profile, files in PROFILES.items():
            for name, text in files.items():
                path = server.files / "public/os" / profile / name
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text(text)
    # This also has each member inspect its files.
    wait_until(lambda: site.agents[0].collective("status", "--wait", "--timeout", "0").rc == 0, "OK", every=1)
    return site


@pytest.fixture(name="plain")
def make_plain_site(new_site):
    """It has no profiles, and the real confluent if there is one."""
    return new_site().start(3)


def begin(site, name, server, profile="tiny"):
    arm(site, name, ALL)
    server.agent.run(f"nodeattrib {name} deployment.pendingprofile={profile}")
    node = Installer(name, server.state()["uuid"])
    assert node.step("key", server)
    return node


def wait_recorded(site, server, *nodes):
    def has_them():
        record = site.etcd.get(site.key(f"installers/{server}"))
        assert sorted(json.loads(record.value)["nodes"] if record else []) == sorted(nodes)
        return [record]
    if record := wait_until(has_them, f"the record of {server}")[0]:
        site.agents[0].knows(record.mod_revision)


def reasons(member, *words):
    answer = member.collective(*words, "--json")
    return [row["text"] for row in json.loads(answer.out).get("reasons", [])]


@pytest.mark.stand_in
@pytest.mark.takes(45)
def test_a_stop_that_is_dated_in_the_future_waits_for_the_last_boots_only_once(site):
    mgt1, key = site.agents[0], site.key("drains/mgt2")
    arm(site, "a1", ALL)
    assert mgt1.collective("drain", "mgt2", "--stop", "--no-wait").rc == 0
    stop = json.loads(site.etcd.get(key).value)
    site.etcd.put(key, json.dumps({**stop, "at": stop["at"] + 86400}))
    mgt1.knows(site.etcd.get(key).mod_revision)
    began = time.monotonic()
    assert mgt1.collective("drain", "mgt2", "--stop", timeout=90).rc == 0
    assert time.monotonic() - began >= 20


@pytest.mark.stand_in
@pytest.mark.essential
@pytest.mark.takes(45)
def test_a_stop_ends_boot_offers_and_waits_for_installers(site):
    mgt1, server = site.agents[0], site.servers[1]
    first = begin(site, "a1", server)
    for profile in ("image", "genesis"):
        begin(site, profile, server, profile)
    arm(site, "a2", ALL)
    arm(site, "tied", ALL)
    second, tied = Installer("a2", first.uuid), Installer("tied", first.uuid)
    wait_recorded(site, server, "a1")
    busy = ["1 node is installing from mgt2: a1 (wait up to 60 min, or use --force)"]
    assert reasons(mgt1, "status", "--can-stop", "mgt2") == busy
    assert reasons(mgt1, "status", "--can-stop", "mgt2", "--force") == []
    assert reasons(mgt1, "status", "--can-stop", "mgt3") == []

    assert mgt1.collective("drain", "mgt2").rc == 0
    site.serving()
    assert second.step("offer", server)
    assert reasons(mgt1, "drain", "mgt2", "--stop") == busy
    wait_until(lambda: second.ask(server, "offer") is False, "the offers to end")
    assert not second.step("search", server) and second.step("offer", site.servers[0])
    mgt1.run("nodeattrib tied collective.managercandidates=mgt2")
    wait_until(lambda: tied.ask(server, "offer"), "an offer for the node that has no other candidate")
    assert "no other candidate serves it: tied" in reasons(mgt1, "drain", "mgt2", "--stop")[0]
    mgt1.run(f"nodeattrib tied {ALL}")
    assert first.step("staged", server)
    assert reasons(mgt1, "drain", "mgt2", "--stop") == busy
    assert first.step("complete", server)

    # A node that has taken one of the last offers asks for its key while the next stop waits.
    def ask_late():
        wait_until(lambda: second.ask(server, "offer") is False, "the offers to end")
        assert second.step("key", server)
    assert mgt1.collective("undrain", "mgt2", "--stop").rc == 0
    wait_until(lambda: second.step("offer", server), "the offers to return")
    with meanwhile(ask_late):
        assert reasons(mgt1, "drain", "mgt2", "--stop") == [busy[0].replace("a1", "a2")]
    assert second.step("complete", server)
    assert reasons(mgt1, "drain", "mgt2", "--stop") == []
    wait_recorded(site, server)


@pytest.mark.stand_in
@pytest.mark.takes(15)
def test_an_installer_holds_a_stop_over_a_restart_but_only_for_an_hour(site):
    mgt1, server = site.agents[0], site.servers[1]
    for name in ("alive", "dead"):
        begin(site, name, server)
    wait_recorded(site, server, "alive", "dead")
    with shipped.terminated("agent", server):
        record = json.loads(site.etcd.get(site.key("installers/mgt2")).value)
        record["nodes"]["dead"]["at"] = int(time.time()) - 3600
        site.etcd.put(site.key("installers/mgt2"), json.dumps(record))
    wait_recorded(site, server, "alive")
    assert any("from mgt2: alive (" in text for text in reasons(mgt1, "status", "--can-stop", "mgt2"))
    assert not findings(mgt1, "install_cut_off")


@pytest.mark.stand_in
@pytest.mark.essential
@pytest.mark.takes(25)
def test_the_installers_of_a_lost_server_are_named_until_they_are_dealt_with(site):
    mgt1, server = site.agents[0], site.servers[2]
    nodes = [begin(site, f"a{number}", server, profile) for number, profile in enumerate(["tiny", "tiny", "clone"], 1)]
    begin(site, "diskless", server, "image")
    begin(site, "other", site.servers[1])
    wait_recorded(site, server, "a1", "a2", "a3")
    with server.may_lose("confluent"):
        server.agent.kill()
        site.end_lease(server.agent)
        row = wait_finding(mgt1, "install_cut_off")
        assert row["text"] == "3 nodes have not finished installing since their server mgt3 was lost: a[1:3]"
        assert row["remedy"] == "To reboot and install them again: nodedeploy -r -n 'a[1:3]'"
        assert site.stored("a1", "deployment.apiarmed") == ""

        record = json.loads(site.etcd.get(site.key("installers/mgt3")).value)
        site.etcd.put(site.key("installers/mgt3"), json.dumps(record | {"floats": True}))
        assert wait_finding(mgt1, "install_moved")["level"] == "notice" and not findings(mgt1, "install_cut_off")
        assert nodes[0].step("complete", site.servers[0])
        assert mgt1.collective("delete", "mgt3").rc == 0
        assert wait_finding(mgt1, "install_moved")["text"].endswith(": a[2:3]")
        with site.set_up():
            mgt1.run("nodeattrib a2,a3 deployment.apiarmed=once")
        wait_no_finding(mgt1, "install_moved")
        wait_recorded(site, server)


@pytest.mark.confluent
@pytest.mark.takes(10)
def test_the_printed_line_gives_up_dead_installers(plain):
    mgt1, server = plain.agents[0], plain.servers[1]
    nodes = [begin(plain, name, server) for name in ("a1", "a2", "a3")]
    assert nodes[0].step("staged", server)
    wait_recorded(plain, server, "a1", "a2", "a3")
    line = "nodeattrib 'a[1:3]' deployment.pendingprofile= deployment.stagedprofile="
    assert f"dead: {line}\n" in mgt1.collective("status", "--can-stop", "mgt2").out
    refusal = mgt1.collective("drain", "mgt2", "--stop", "--no-wait")
    assert refusal.rc != 0 and f"dead: {line}\n" in refusal.err
    if server.confluent:
        assert server.tool("sh", "-c", line).rc == 0
    else:
        server.agent.run(*shlex.split(line))
    wait_recorded(plain, server)
    assert mgt1.collective("drain", "mgt2", "--stop", "--no-wait").rc == 0
    assert [plain.stored(node.name, "deployment.apiarmed") for node in nodes] == ["", "", ""]


@pytest.mark.confluent
@pytest.mark.takes(10)
def test_the_installers_of_a_restarted_confluent_are_named_until_they_report(plain):
    mgt1, server = plain.agents[0], plain.servers[1]
    alive, _ = [begin(plain, name, server) for name in ("a1", "a2")]
    wait_recorded(plain, server, "a1", "a2")
    with shipped.terminated("agent", server):
        server.process("confluent").kill()
        server.start("confluent")
    row = wait_finding(mgt1, "install_interrupted")
    assert row["text"] == "2 nodes were installing when confluent on mgt2 was interrupted: a[1:2]"
    assert row["level"] == "notice"

    with shipped.terminated("agent", server):
        record = json.loads(plain.etcd.get(plain.key("installers/mgt2")).value)
        record["nodes"]["a2"]["at"] -= 3600
        plain.etcd.put(plain.key("installers/mgt2"), json.dumps(record))
    assert wait_finding(mgt1, "install_overdue")["remedy"].endswith("reboot and install it again: nodedeploy -r -n a2")
    wait_until(lambda: alive.step("staged", server), "the report")
    wait_no_finding(mgt1, "install_interrupted")


@pytest.mark.real_confluent
@pytest.mark.takes(90)
def test_an_installer_is_named_when_the_guard_kills_a_confluent_that_waits_for_its_files(plain):
    mgt1, server = plain.agents[0], plain.servers[1]
    node = begin(plain, "a1", server)
    arm(plain, "a2", ALL)
    wait_recorded(plain, server, "a1")
    with (server.may_lose("confluent"), contextlib.closing(DeadMount(server, "/var/lib/confluent")),
          contextlib.closing(DeadMount(server, "/var/lib/confluent", process="confluent"))):
        with pytest.raises(TimeoutError):
            server.confluent.ask("retrieve", "/deployment/profiles/", timeout=2)
        assert not node.step("staged", server, timeout=2)
        wait_finding(mgt1, "files_unreadable", "mgt2")
        assert wait_finding(mgt1, "outage", "mgt2")["remedy"].startswith("First fix the mount")
        advice = mgt1.collective("status", "--all").out + mgt1.collective("check").out
        assert "restart confluent" not in advice and "updateboot" not in advice

        # The guard kills a confluent that hangs once the key of another node waits for it.
        Installer("a2", node.uuid).step("key", plain.servers[0], timeout=2)
        wait_until(lambda: not server.process("confluent").running, "the guard to kill confluent")
        assert wait_finding(mgt1, "install_interrupted")["text"].endswith(": a1")
        server.restart_lost()
    wait_no_finding(mgt1, "outage", deadline=EVENTUALLY)
    assert plain.stored("a1", "deployment.pendingprofile") == "tiny" and findings(mgt1, "install_interrupted")


@pytest.mark.stand_in
def test_an_undo_gives_only_diskless_nodes_their_profile_back(site):
    site.run("nodedefine d1 deployment.pendingprofile=image")
    site.run("nodedefine d2 deployment.pendingprofile=clone")
    site.run("nodeattrib d1-d2 deployment.pendingprofile=tiny deployment.apiarmed=once")
    assert "boot: nodeattrib 'd2' deployment.pendingprofile=clone\n" in site.agents[0].collective("undo").err
    assert [site.stored(node, "deployment.pendingprofile") for node in ("d1", "d2")] == ["image", ""]
