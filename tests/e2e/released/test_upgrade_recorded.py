"""What releases from 0.2.0 on stored opens whole: built-in etcd, snapshots, bundle, cache, users, and confluent."""

import json
import os
import pathlib
import re
import shlex
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.paths import TOP
from harness.base.wait import wait_until
from harness.confluent.following_services import MASTER_KEY, UUID, FollowingServices
from harness.confluent.services import AGENT, BRIDGE, CONFLUENT, DROP_IN, GUARD, Services
from harness.faults.load import judge_clusters
from harness.member.backup import collective, load as load_dump
from harness.member.findings import wait_finding
from harness.member.reader import as_reader
from harness.member.users import stored, with_secrets
from harness.member.wire import Session
from harness.network.networks import Namespaces, Recorded
from harness.network.second_network import add_campus, campus_address
from harness.releases import released
from harness.releases.answers import FORMER, ask, bundle_format, check_answers, check_secrets, told
from harness.releases.released_site import FOLDER, define_roles, folders_of, load, unpack


def shipped(name):
    return (TOP / "etc" / name).read_text(encoding="utf-8")


# Module scope also keeps these tests on one worker, where none waits for the addresses of another.
@pytest.fixture(name="recordings", scope="module")
def load_recordings():
    return {release: load(release, "collective.json")
            for release in ("0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0")}


@pytest.fixture(name="recorded",
                params=[pytest.param("0.2.0", marks=pytest.mark.slow), "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0",
                        "0.8.0", "0.9.0"])
def choose_recording(request, recordings):
    return recordings[request.param]


@pytest.fixture(name="recorded_site")
def make_site(new_site, recordings):
    # nodes keep their recorded managers while members are away
    return new_site(network=Recorded(), confluent=None, failover={"start_delay": 600, "delay": 600})


@pytest.fixture(name="members")
def make_members(recorded_site, recorded):
    """The three members as the release has left them, not started."""
    if "roles" in recorded:
        define_roles(recorded_site, recorded["roles"])
    members = [recorded_site.agent(name, start=False) for name in released.MEMBERS]
    unpack(recorded_site, recorded["disks"], **folders_of(*members))
    return members


def has_expired(certificate):
    done = subprocess.run(["openssl", "x509", "-noout", "-checkend", "0", "-in", certificate],
                          capture_output=True, text=True, check=False)
    assert not done.stderr, done
    return done.returncode == 1


def check_accounts(member, recorded, tmp_path):
    collective(member, "dump", str(tmp_path / "dump"), "--skipkeys")
    for kind, accounts in recorded.get("accounts", {}).items():
        assert with_secrets(member, load_dump(tmp_path / "dump"))[kind] == accounts


def check_earlier_snapshot(member, recorded):
    """Only snapshot-keys.json has its key."""
    member.run("noderemove n1-n2")
    collective(member, "restore", recorded["earlier_snapshot"], "--merge")
    check_secrets(member, recorded)


def check_changes(member, recorded):
    changes = json.loads(told(member, "collective", "history", "--changes", "-n", "1000", "--json"))
    assert [entry for entry in recorded["changes"] if entry not in changes["history"]] == []


def check_confluent_4(member, recorded, renamed=True):
    """What an import from confluent 4 has brought. It gets confluent's names when all members run."""
    if "confluent_4" in recorded:
        wait_until(lambda: bool(FORMER.search(told(member, "nodeattrib", "everything"))) != renamed, "their names")
        check_answers(member, recorded["confluent_4"])
        check_secrets(member, recorded["confluent_4"])


def check_moves(member, recorded):
    assert any("moves" in entry for entry in recorded["moves"])
    entries = json.loads(told(member, "collective", "history", "moved", "--json"))["history"]
    assert entries[:len(recorded["moves"])] == recorded["moves"]


def check_stop(member, stopped, is_drained):
    """The recorded stop keeps another server from stopping, until it is ended."""
    answer = member.collective("drain", member.title, "--stop")
    assert answer.rc == 1 and stopped in answer.out + answer.err, answer
    collective(member, "undrain", stopped)
    if is_drained:
        collective(member, "undrain", stopped)
    assert not member.world.etcd.list(member.world.key("drains/"))


def check_config(member, text, tmp_path):
    """The recorded file brings a node back, and is written the same again, but for a line that 0.6.0 added."""
    old, new = (tmp_path / name / "collective-config.json" for name in ("old", "new"))
    old.parent.mkdir()
    old.write_text(text, "utf-8")
    member.run("noderemove n5")
    collective(member, "restore", str(old.parent), "--merge")
    collective(member, "dump", str(new.parent), "--config")
    written, line = new.read_text("utf-8"), '            "_strict": {"value":null},\n'
    if FORMER.search(text):
        # Confluent's names sort differently, and a value that commands take now needs no mark.
        unmarked = re.sub(r'(?<="aes256"),"unedited":"\w+"', "", text)
        assert json.loads(written) == json.loads(FORMER.sub("", unmarked))
    else:
        assert (written if line in text else written.replace(line, "")) == text


def check_shared_finding(reader, owner, status):
    """The owner is stopped meanwhile, because it would correct its key."""
    site = reader.world
    owner.stop()
    try:
        lease = site.etcd.get(site.key(f"active/{owner.title}")).lease
        site.etcd.put(site.key(f"status/{owner.title}"), status["value"], lease)
        assert wait_finding(reader, "config_invalid", about=owner.title)["text"] == status["text"]
    finally:
        owner.cont()


def test_the_copy_on_disk_answers_without_quorum(members, recorded):
    mgt2 = members[1].start()
    assert ask(mgt2, "nodelist")[2].startswith("Showing cached data")
    check_answers(mgt2, recorded, leave_out=["candidates", "history"])
    check_secrets(mgt2, recorded)
    check_confluent_4(mgt2, recorded, renamed=False)


@pytest.mark.takes(15)
@pytest.mark.smoke
def test_the_built_in_etcd_opens_whole(recorded_site, members, recorded, tmp_path):
    certificates = [path for m in members for path in (m.path("srvcert.pem"), m.etcd_path("server.pem"))]
    assert all(map(has_expired, certificates))
    assert [bundle_format(member) for member in members] == [3, 3, 3]
    for member in members:
        # the answers have to come from etcd
        os.remove(os.path.join(member.state_dir, "copy", "db"))
        member.start()
    recorded_site.settled(members)
    assert recorded_site.wait_voters(3) == set(released.MEMBERS)
    assert {f"{member.etcd.cluster_id:x}" for member in members} == {recorded["cluster_id"]}
    for member in members:
        check_answers(member, recorded)
        check_secrets(member, recorded)
    check_confluent_4(members[0], recorded)
    check_accounts(members[0], recorded, tmp_path)
    if "moves" in recorded:
        check_moves(members[0], recorded)
    wait_until(lambda: not any(map(has_expired, certificates)), "all certificates to be renewed")
    if "changes" in recorded:
        check_changes(members[0], recorded)
        check_stop(members[0], recorded["stopped"], is_drained="undo" in recorded)
        check_config(members[0], recorded["config"], tmp_path)

    # the recorded authority admits a server, and the recorded key opens the secrets there
    with recorded_site.set_up():
        mgt4 = recorded_site.add(members[2], "mgt4")
    recorded_site.settled([*members, mgt4])
    check_secrets(mgt4, recorded)
    judge_clusters(members)
    if "status" in recorded:
        check_earlier_snapshot(members[0], recorded)
        check_shared_finding(members[0], members[2], recorded["status"])


@pytest.mark.takes(15)
@pytest.mark.smoke
def test_a_reinstalled_server_is_rescued_from_the_snapshot(members, recorded, tmp_path):
    name = "{by}@{file}".format(**recorded["snapshot"])
    server = next(member for member in members if member.title == recorded["snapshot"]["copy"])
    path = pathlib.Path(server.etcd_path("snapshots", name))
    snapshot = path.read_bytes()
    server.reinstall()
    path.parent.mkdir(parents=True)
    path.write_bytes(snapshot)
    server.start()
    answer = server.collective("rescue", "--snapshot")
    assert answer.rc == 0 and name in answer.out, answer
    answer = server.collective("rescue", "--snapshot", name, stdin="yes\n")
    assert answer.rc == 0, answer
    offline = [member.title for member in members if member is not server]
    wait_until(lambda: server.leader() == server.title and server.raw_show()["offline"] == offline,
               f"{server.title} to lead, and to know the other members")
    # A snapshot arms no node. The printed lines set all of that again, but for the token, which is a secret.
    assert not re.search(r"(pendingprofile|apiarmed|selfapiarmtoken): \S", told(server, "nodeattrib", "everything"))
    for line in re.findall("nodeattrib .*", answer.err):
        told(server, *shlex.split(line))
    if "imaged" in told(server, "nodelist").split():
        server.run("nodeattrib imaged secret.selfapiarmtoken=unused")
    # candidates depend on who is active
    check_answers(server, recorded, leave_out=["candidates"])
    check_secrets(server, recorded)
    check_confluent_4(server, recorded, renamed=False)
    check_accounts(server, recorded, tmp_path)


def check_role(member):
    """The account nobody may read attributes, except those of the nodes legacy*."""
    def refusals():
        with Session(member.socket, EVENTUALLY) as session:
            return [session.ask("retrieve", path)[0].get("errorcode")
                    for path in ("/nodes/n1/attributes/current", "/nodes/legacy1/attributes/current", "/users/")]
    for folder in (member.world.folder, member.home):
        os.chmod(folder, 0o711)
    assert as_reader(refusals) == [None, 403, 403]


@pytest.mark.needs("root")
@pytest.mark.takes(15)
@pytest.mark.parametrize("recorded", ["0.5.0", "0.6.0", pytest.param("0.7.0", marks=pytest.mark.slow),
                                      pytest.param("0.8.0", marks=pytest.mark.slow), "0.9.0"], indirect=True)
def test_roles_locks_and_a_drain_hold_and_a_restore_is_undone(recorded_site, members, recorded):
    mgt1, _, _ = [member.start() for member in members]
    recorded_site.settled(members)
    check_role(mgt1)
    answer = mgt1.on_nodes("nodeattrib", "locked", "deployment.pendingprofile=rocky-9")
    assert answer.rc != 0 and "has locked deployment" in answer.err, answer
    collective(mgt1, "undrain", recorded["stopped"], "--stop")
    wait_until(lambda: "a fan {rear} is loud" in mgt1.collective("status").out, "status to show the drain")

    undo = recorded["undo"]
    assert "armed" in undo["secrets"] and mgt1.collective("secret", "get", "armed", "bmcpass").rc != 0
    collective(mgt1, *undo["command"].replace(FOLDER, recorded_site.folder).split()[1:])
    check_answers(mgt1, undo)
    check_secrets(mgt1, undo)
    nodes = stored(mgt1)["nodes"]
    assert {name: nodes[name]["crypted.selfapikey"] for name in recorded["keys"]} == recorded["keys"]


@pytest.mark.takes(10)
@pytest.mark.parametrize("recorded", ["0.6.0", "0.7.0", "0.8.0", "0.9.0"], indirect=True)
def test_a_recorded_command_is_undone_and_an_undo_is_redone(recorded_site, members, recorded):
    mgt1, _, _ = [member.start() for member in members]
    recorded_site.settled(members)
    for revision in recorded["revisions"].values():
        collective(mgt1, "undo", revision)
    assert mgt1.run("nodeattrib corrected,removed location.u") == "corrected: location.u: 2\nremoved: location.u: 1\n"
    assert collective(mgt1, "secret", "get", "removed", "bmcpass").out.strip() == "own"


@pytest.mark.takes(15)
@pytest.mark.parametrize("recorded", ["0.7.0", pytest.param("0.8.0", marks=pytest.mark.slow), "0.9.0"], indirect=True)
def test_recorded_installers_are_named_and_their_server_keeps_them(recorded_site, members, recorded):
    mgt1, mgt2, mgt3 = members
    for member in (mgt1, mgt2):
        member.start()
    row = wait_finding(mgt1, "install_cut_off", deadline=EVENTUALLY)
    assert row["text"] == "2 nodes have not finished installing since their server mgt3 was lost: installer[1:2]"

    def stored_nodes():
        return json.loads(recorded_site.etcd.get(recorded_site.key("installers/mgt3")).value)["nodes"]
    with recorded_site.set_up():
        mgt1.run("nodeattrib installer1 deployment.pendingprofile= deployment.profile=rocky-9")
    mgt3.start()
    unfinished = {"installer2": recorded["installers"]["nodes"]["installer2"] | {"lost": True}}
    wait_until(lambda: stored_nodes() == unfinished, "mgt3 to update its record")


@pytest.mark.takes(10)
def test_a_server_uses_its_recorded_home(new_site):
    recorded = load("0.8.0", "home.json")
    site = new_site(network=Namespaces(), confluent=None)
    head = site.found()[0]
    sn1 = site.add(head, "sn1", "-n")
    add_campus([head, sn1])
    assert sn1.term() == 0
    collective_id = json.loads(site.etcd.get(site.key("collective")).value)["id"]
    pathlib.Path(sn1.state_dir, "home").write_text(recorded["home"].replace(recorded["id"], collective_id), "ascii")
    sn1.start()
    wait_until(lambda: {row["name"]: row["address"] for row in head.ask("status")["members"]}.get("sn1") ==
               campus_address(sn1), "sn1 to announce its home")


def files_below(folder):
    """{name: (mode, content)}"""
    return {str(path.relative_to(folder)): (path.stat().st_mode, path.read_bytes())
            for path in pathlib.Path(folder).rglob("*") if path.is_file()}


@pytest.mark.slow  # needs root, which the quick check does not
@pytest.mark.takes(15)
def test_an_enabled_confluent_stays_enabled_and_can_be_disabled(recorded_site, request):
    enabled = load("0.2.0", "confluent.json")
    mgt1 = recorded_site.agent("mgt1", start=False)
    del mgt1.config["paths"]["config_dir"]  # the default, which Services leads to the same folder
    services = Services(mgt1, shipped(DROP_IN))
    request.addfinalizer(services.close)
    unpack(recorded_site, enabled["disks"], **folders_of(mgt1), units=services.units)
    archived = files_below(mgt1.path("aside-confluent"))
    assert {"cfg/nodes", "privkey.pem", "srvcert.pem"} <= set(archived)
    for unit in (GUARD, CONFLUENT, AGENT):
        services.systemctl("start", unit)
    wait_until(lambda: mgt1.ask("hardware").get("writable"), "mgt1 to have opened its database")
    # the agent's files have left confluent's folder
    assert files_below(mgt1.config_dir) == archived
    subprocess.run([*mgt1.enter, "test", "-s", "/etc/collective/cfg/collective"], check=True)
    wait_until(lambda: enabled["show"].items() <= services.hardware("show").items(), "the recorded state")
    check_answers(mgt1, enabled)
    assert mgt1.request("retrieve", "/nodes/n2/power/state") == [{"state": {"value": "on"}}]
    assert services.hardware("enable", "--yes")["steps"] == []

    former = files_below(mgt1.path("cfg"))
    mgt1.run("noderemove n1")
    present = mgt1.run("nodelist").split()
    services.install_dbutil()
    assert "with the present database" in services.hardware("disable", "--yes")["status"]
    assert sorted(services.confluent.nodes()) == sorted(present)
    assert files_below(mgt1.path("cfg.before-collective.1")) == former
    assert not os.listdir(services.units)


@pytest.mark.needs("root")
@pytest.mark.parametrize("release", [pytest.param("0.3.0", marks=pytest.mark.slow), "0.4.0", "0.5.0", "0.6.0", "0.7.0",
                                     "0.8.0", "0.9.0"])
@pytest.mark.takes(15)
def test_a_following_confluent_goes_on_following_and_can_be_disabled(recorded_site, request, release):
    enabled = load(release, "confluent.json")
    mgt1 = recorded_site.agent("mgt1", start=False)
    services = FollowingServices(mgt1, shipped)
    request.addfinalizer(services.close)
    unpack(recorded_site, enabled["disks"], **folders_of(mgt1), units=services.units, collective=services.agent_folder)
    for unit in (GUARD, BRIDGE, AGENT, CONFLUENT):
        services.systemctl("start", unit)
    wait_until(lambda: mgt1.ask("hardware").get("writable"), "mgt1 to have opened its database")
    shown = services.hardware("show")
    assert (shown["mode"], shown["bridge"], shown["guard"]) == ("following", "running", "running")
    check_answers(mgt1, enabled)
    check_secrets(mgt1, enabled)
    check_confluent_4(mgt1, enabled)
    if "failing" in enabled:
        # No request has failed since the start, so this comes from the recorded outcomes.
        assert wait_finding(mgt1, "requests_failed")["text"] == enabled["failing"]
    assert pathlib.Path(services.agent_folder, "confluent-master.key").read_text("ascii") == MASTER_KEY + "\n"
    assert mgt1.request("retrieve", "/users/")[0]["item"]["href"].startswith("alice")

    change = {"n2": {"info.note": "of confluent"}}
    assert services.control("write", "_rpc_master_set_node_attributes", None, change, False) is None
    assert mgt1.run("nodeattrib n2 info.note") == "n2: info.note: of confluent\n"
    mgt1.run("noderemove n1")
    wait_until(lambda: "n1" not in services.control("state")["nodes"], "confluent to have lost n1")
    assert services.control("state")["uuid"] == UUID
    assert services.hardware("enable", "--yes")["steps"] == []

    former = files_below(mgt1.path("cfg.before-collective"))
    present = mgt1.run("nodelist").split()
    assert "with the present database" in services.hardware("disable", "--yes")["status"]
    nodes = services.confluent.nodes()
    assert sorted(nodes) == sorted(present) and nodes["n2"]["info.note"] == "of confluent"
    assert files_below(mgt1.path("cfg.before-collective.1")) == former
    assert pathlib.Path(mgt1.path("service.cfg")).read_text("ascii") == "[http]\nbindport = 4006\n"
    assert not os.listdir(services.units)
