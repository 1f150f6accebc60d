"""What release 0.2.0 stored opens whole: built-in etcd, snapshot, bundle, copy on disk, and an enabled confluent."""

import os
import pathlib
import subprocess

import pytest

from harness import released
from harness.answers import ask, bundle_format, check_answers, check_secrets
from harness.load import judge_clusters
from harness.released_site import RecordedSite, folders_of, load
from harness.services import AGENT, CONFLUENT, DROP_IN, GUARD, Services
from harness.wait import wait_until

SHIPPED = pathlib.Path(__file__).parents[2] / "etc" / DROP_IN


# Module scope also keeps these tests on one worker, where none waits for the addresses of another.
@pytest.fixture(name="recorded", scope="module")
def load_recorded():
    return load("collective.json")


@pytest.fixture(name="recorded_site")
def make_site(worlds, recorded):
    # nodes keep their recorded managers while members are away
    worlds.append(RecordedSite(failover={"start_delay": 600, "delay": 600}))
    return worlds[-1]


@pytest.fixture(name="members")
def make_members(recorded_site, recorded):
    """The three members as the release has left them, not started."""
    members = [recorded_site.agent(name, start=False) for name in released.MEMBERS]
    recorded_site.unpack(recorded["disks"], **folders_of(*members))
    return members


def has_expired(certificate):
    done = subprocess.run(["openssl", "x509", "-noout", "-checkend", "0", "-in", certificate],
                          capture_output=True, text=True, check=False)
    assert not done.stderr, done
    return done.returncode == 1


def test_the_copy_on_disk_answers_without_quorum(members, recorded):
    mgt2 = members[1].start()
    assert ask(mgt2, "nodelist")[2].startswith("Showing cached data")
    check_answers(mgt2, recorded, leave_out=["candidates", "history"])
    check_secrets(mgt2, recorded)


@pytest.mark.takes(15)
def test_the_built_in_etcd_opens_whole(recorded_site, members, recorded):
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
    wait_until(lambda: not any(map(has_expired, certificates)), 30, "all certificates to be renewed")

    # the recorded authority admits a server, and the recorded key opens the secrets there
    with recorded_site.set_up():
        mgt4 = recorded_site.add(members[2], "mgt4")
    recorded_site.settled([*members, mgt4])
    check_secrets(mgt4, recorded)
    judge_clusters(members)


@pytest.mark.takes(15)
def test_a_reinstalled_server_is_rescued_from_the_snapshot(members, recorded):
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
    wait_until(lambda: server.leader() == server.title and server.raw_show()["offline"] == offline, 60,
               f"{server.title} to lead, and to know the other members")
    # candidates depend on who is active
    check_answers(server, recorded, leave_out=["candidates"])
    check_secrets(server, recorded)


def files_below(folder):
    """{name: (mode, content)}"""
    return {str(path.relative_to(folder)): (path.stat().st_mode, path.read_bytes())
            for path in pathlib.Path(folder).rglob("*") if path.is_file()}


@pytest.mark.slow  # needs root, which the quick check does not
@pytest.mark.takes(15)
def test_an_enabled_confluent_stays_enabled_and_can_be_disabled(recorded_site, request):
    enabled = load("confluent.json")
    mgt1 = recorded_site.agent("mgt1", start=False)
    del mgt1.config["paths"]["config_dir"]  # the default, which Services leads to the same folder
    services = Services(mgt1, SHIPPED.read_text(encoding="utf-8"))
    request.addfinalizer(services.close)
    recorded_site.unpack(enabled["disks"], **folders_of(mgt1), units=services.units)
    archived = files_below(mgt1.path("aside-confluent"))
    assert {"cfg/nodes", "privkey.pem", "srvcert.pem"} <= set(archived)
    for unit in (GUARD, CONFLUENT, AGENT):
        services.systemctl("start", unit)
    wait_until(lambda: mgt1.ask("hardware").get("writable"), 60, "mgt1 to have opened its database")
    # the agent's files have left confluent's folder
    assert files_below(mgt1.config_dir) == archived
    subprocess.run([*mgt1.enter, "test", "-s", "/etc/collective/cfg/collective"], check=True)
    wait_until(lambda: enabled["show"].items() <= services.hardware("show").items(), 30, "the recorded state")
    check_answers(mgt1, enabled)
    assert mgt1.request("retrieve", "/nodes/n2/power/state") == [{"state": {"value": "on"}}]
    assert services.hardware("enable", "--yes")["steps"] == []

    assert "on its own again" in services.hardware("disable", "--yes")["status"]
    assert services.confluent.nodes() == enabled["nodes"]
    assert archived.items() <= files_below(mgt1.config_dir).items()
    assert not os.listdir(services.units)
