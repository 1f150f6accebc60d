"""`collective hardware enable` brings back no past: after a `disable`, on a later server, and after a power cut."""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.disk import disks  # noqa: F401 (a fixture)
from harness.base.paths import TOP
from harness.base.wait import wait_until
from harness.confluent.following_services import DUMP, UUID, FollowingServices
from harness.confluent.services import AGENT, CONFLUENT
from harness.etcd import detached
from harness.member.backup import collective
from harness.member.findings import findings, wait_finding, wait_no_finding
from harness.member.users import ask, in_clear
from harness.network.networks import Namespaces

pytestmark = pytest.mark.needs("root")

PASSWORD = "secret.hardwaremanagementpassword"
OTHER_UUID = "0c011ec7-0000-4000-8000-000000000004"


def shipped(name):
    return (TOP / "etc" / name).read_text("utf-8")


def beside_confluent(site, request, name):
    """A server whose confluent runs on its own, with the nodes n1 and n2."""
    server = site.agent(name, start=False, name=name)
    services = FollowingServices(server, shipped)
    request.addfinalizer(services.close)
    services.make_certificate()
    services.systemctl("start", CONFLUENT)
    for node in ("n1", "n2"):
        services.confluent.tell(node, {"location.u": "1"})
    return server, services


def enable(server, *args):
    done = subprocess.run([*server.enter, "env", f"PATH={server.env['PATH']}", server.command, "-s", server.socket,
                           "hardware", "enable", "--yes", *args],
                          capture_output=True, text=True, timeout=EVENTUALLY, check=False)
    print(done.stderr)
    return done.returncode, done.stderr


@contextlib.contextmanager
def database_of(*servers):
    """Changes what confluentdbutil dumps. All get the database of the first, as in confluent's own collective."""
    paths = [pathlib.Path(server.path("cfg", "restored.json")) for server in servers]
    main = json.loads(paths[0].read_text("utf-8"))
    yield main
    for path in paths:
        path.write_text(json.dumps(main), "utf-8")


def values(member, node):
    lines = member.run(f"nodeattrib {node}").splitlines()
    return dict(line.split(": ")[1:] for line in lines if line.count(": ") == 2)


def keys(member):
    return {name: user.get("secret.apikey") for name, user in in_clear(member).items()}


def furnish(member):
    member.run("nodeattrib n1 deployment.pendingprofile=alma9 deployment.apiarmed=once")
    member.run(f"nodeattrib n2 {PASSWORD}=old")
    member.run("nodedefine gone")
    for user in ("bob", "carol", "dave"):
        ask(member, "create", "/users/", name=user, role="admin", **{"secret.apikey": user + "'s"})


def go_on_alone(main):
    nodes, users = main["nodes"], main["users"]
    nodes["n1"].pop("deployment.pendingprofile", None)
    nodes["n1"] |= {"deployment.apiarmed": {"value": ""}, "deployment.profile": {"value": "alma9"}}
    nodes["n2"][PASSWORD] = users["bob"].pop("secret.apikey")
    nodes["new"] = {"groups": ["everything"]}
    del nodes["gone"], users["carol"], main["nodegroups"]["everything"]["nodes"]


def expect_installed(member):
    n1 = values(member, "n1")
    assert n1["deployment.profile"] == "alma9" and not {"deployment.apiarmed", "deployment.pendingprofile"} & set(n1)


@pytest.mark.takes(15)
def test_what_confluent_has_done_alone_comes_into_the_collective(new_site, request):
    mgt1, services = beside_confluent(new_site(network=Namespaces(), confluent=None), request, "mgt1")
    services.hardware("enable", "--yes")
    furnish(mgt1)
    services.hardware("disable", "--yes")
    with database_of(mgt1) as main:
        go_on_alone(main)
    rc, said = enable(mgt1)
    assert rc == 0 and f"n2: {PASSWORD}" in said
    expect_installed(mgt1)
    assert mgt1.run("nodelist collective.manager=mgt1").split() == ["n1", "n2", "new"] == mgt1.run("nodelist").split()
    assert keys(mgt1) == {"alice": None, "bob": None, "dave": "dave's"}

    mgt1.collective("undo", said.split("collective undo ")[1].split()[0], "--yes")
    assert mgt1.run("nodelist").split() == ["gone", "n1", "n2"]
    assert keys(mgt1) == {"alice": None, "bob": None, "carol": "carol's", "dave": "dave's"}
    assert "deployment.apiarmed" not in values(mgt1, "n1")


def two_servers(new_site, request):
    """Both follow, in a collective with a third member, which is returned first."""
    site = new_site(network=Namespaces(), confluent=None)
    head = site.found()[0]
    (sn1, first), (sn2, second) = (beside_confluent(site, request, name) for name in ("sn1", "sn2"))
    for server, services in ((sn1, first), (sn2, second)):
        services.hardware("enable", "--yes")
        collective(server, "join", head.server, "-i", head.invite(server.title, "-n"), "--discard")
    head.run("nodedefine n1,n2")
    furnish(head)
    return head, (sn1, first), (sn2, second)


def in_confluents_collective(server):
    pathlib.Path(server.path("cfg", "members.json")).write_text('{"sn1": {}, "sn2": {}}', "ascii")


@pytest.mark.takes(60)
def test_a_confluent_that_has_joined_another_brings_back_nothing(new_site, request):
    head, (sn1, first), (sn2, second) = two_servers(new_site, request)
    wait_until(lambda: "dave" in keys(sn1), "sn1 to have the database")
    first.hardware("disable", "--yes")
    ask(head, "delete", "/users/carol")
    head.run("nodedefine later")
    wait_until(lambda: "later" in sn2.run("nodelist"), "sn2 to have the changes")
    second.hardware("disable", "--yes")
    with database_of(sn1, sn2):
        in_confluents_collective(sn1)
        in_confluents_collective(sn2)

    rc, said = enable(sn2)
    assert rc == 1 and "later: deleted" in said and "carol: created" in said and "run the command there first" in said
    assert PASSWORD not in said
    assert enable(sn1)[0] == 0
    assert enable(sn2, "/etc/collective")[0] == 0
    assert "later" in head.run("nodelist") and keys(head) == {"bob": "bob's", "dave": "dave's"}

    # An emptied collective has not deleted what was handed over.
    first.hardware("disable", "--yes")
    head.run("noderemove everything")
    rc, said = enable(sn1)
    assert rc == 1 and "no record" in said
    assert enable(sn1, "/etc/confluent")[0] == 0
    assert sn1.run("nodelist").split() == ["gone", "later", "n1", "n2"]


@pytest.mark.takes(20)
def test_the_users_of_a_fed_confluent_are_imported_after_a_disable(new_site, request):
    mgt1, services = beside_confluent(new_site(network=Namespaces(), confluent=None), request, "mgt1")
    pathlib.Path(mgt1.path("cfg", "globals")).touch()
    os.remove(os.path.join(mgt1.home, "tools", "confluentdbutil"))
    services.hardware("enable", "--yes")
    assert not keys(mgt1)
    services.install_dbutil(DUMP)
    services.hardware("disable", "--yes")
    rc, said = enable(mgt1)
    assert rc == 0 and UUID in said and keys(mgt1) == {"alice": None}


def test_newer_data_is_not_restored_over_a_later_change(new_site):
    mgt1 = new_site(confluent=None).found()[0]

    def delete_all(**mode):
        session = mgt1.ask("restore", step="begin", mode={"name": "present", **mode})["session"]
        return mgt1.ask("restore", step="commit", session=session)

    mgt1.run("nodedefine n1")
    revision = delete_all()["revision"]
    mgt1.run("nodedefine n2")
    assert delete_all(revision=revision) == {"outdated": True}
    assert mgt1.run("nodelist") == "n2\n"


@pytest.mark.takes(60)
def test_two_servers_return_in_turn_and_a_conflict_changes_nothing(new_site, request):
    head, (sn1, first), (sn2, second) = two_servers(new_site, request)
    for server, services in ((sn1, first), (sn2, second)):
        wait_until(lambda s=server: "dave" in keys(s), f"{server.title} to have the database")
        services.hardware("disable", "--yes")

    # Only confluent has changed, and the second server has nothing to add.
    with database_of(sn1, sn2) as main:
        go_on_alone(main)
    assert enable(sn1)[0] == 0
    expect_installed(sn1)
    head.run("nodedefine later")
    rc, said = enable(sn2)
    assert rc == 0 and "collective undo" not in said
    assert head.run("nodelist").split() == ["later", "n1", "n2", "new"]

    # Both have changed.
    head.run("nodeattrib n2 deployment.apiarmed=once")
    for server, services in ((sn1, first), (sn2, second)):
        wait_until(lambda s=server: "deployment.apiarmed" in values(s, "n2"), "the change")
        services.hardware("disable", "--yes")
    head.run("noderemove later")
    with database_of(sn1) as main:
        main["nodes"]["n2"] |= {"deployment.profile": {"value": "alma9"}, "location.u": {"value": "5"}}
        del main["users"]["dave"]["secret.apikey"]
    with database_of(sn2) as main:
        main["nodes"]["n1"]["location.u"] = {"value": "6"}
    before = head.run("nodeattrib everything")
    rc, said = enable(sn1)
    assert rc == 1 and "n2: location.u: (unset) -> 5" in said and "later: created" in said
    assert "To drop them: collective hardware enable /etc/collective" in said
    assert head.run("nodeattrib everything") == before and keys(head)["dave"] == "dave's"
    assert "later" in first.confluent.nodes() and not os.listdir(first.units)

    assert enable(sn1, "/etc/collective")[0] == 0
    n2 = values(sn1, "n2")
    assert n2["deployment.profile"] == "alma9" and not {"deployment.apiarmed", "location.u"} & set(n2)
    assert keys(sn1)["dave"] is None
    assert enable(sn2, "/etc/confluent")[0] == 0
    assert values(sn2, "n1")["location.u"] == "6" and values(sn2, "n2") == n2 and keys(sn2)["dave"] is None
    assert sn2.run("nodelist").split() == ["n1", "n2", "new"]


@pytest.mark.takes(25)
def test_after_a_disable_of_the_last_release_a_difference_needs_a_decision(new_site, request):
    mgt1, services = beside_confluent(new_site(network=Namespaces(), confluent=None), request, "mgt1")

    def disable_without_phase_and_record():
        services.hardware("disable", "--yes")
        pathlib.Path(services.agent_folder, "confluent-phase").unlink()
        shutil.rmtree(os.path.join(mgt1.state_dir, "handed-over"))

    services.hardware("enable", "--yes")
    furnish(mgt1)
    disable_without_phase_and_record()
    assert enable(mgt1)[0] == 0
    disable_without_phase_and_record()
    with database_of(mgt1) as main:
        go_on_alone(main)
    rc, said = enable(mgt1)
    assert rc == 1 and "no record" in said and "gone: deleted" in said
    assert enable(mgt1, "/etc/confluent")[0] == 0
    expect_installed(mgt1)
    assert keys(mgt1) == {"alice": None, "bob": None, "dave": "dave's"}


@pytest.mark.takes(25)
@pytest.mark.parametrize("own_uuid", [False, True])
def test_a_later_server_does_not_import_what_was_removed(new_site, request, own_uuid):
    site = new_site(network=Namespaces(), confluent=None)
    head = site.found()[0]
    if own_uuid:
        session = head.ask("restore", step="begin", mode="add", uuid=OTHER_UUID)["session"]
        assert head.ask("restore", step="commit", session=session)["changed"]
    servers = [beside_confluent(site, request, name) for name in ("sn1", "sn2")]
    for server, services in servers:
        in_confluents_collective(server)
        services.systemctl("stop", CONFLUENT)
        subprocess.run([*server.enter, "mkdir", "-p", "-m", "700", "/etc/collective/cfg"], check=True)
        server.start()
        collective(server, "join", head.server, "-i", head.invite(server.title, "-n"))
    (sn1, _), (sn2, _) = servers
    assert enable(sn1)[0] == 0
    sn1.run("noderemove n2")
    ask(sn1, "delete", "/users/alice")
    rc, said = enable(sn2)
    if own_uuid:
        assert rc == 1 and "n2: created" in said and "alice: created" in said
        rc, said = enable(sn2, "/etc/collective")
    assert rc == 0 and "counts as removed since: 2 of" in said
    assert sn2.run("nodelist").split() == ["n1"] and not keys(sn2)


@pytest.mark.takes(20)
def test_after_a_power_cut_the_status_names_the_command(disk, new_site, request):
    mgt1 = new_site(network=Namespaces(), confluent=None).agent("mgt1", start=False, name="mgt1")
    storage, network = disk(mgt1.home), mgt1.enter

    def boot():
        mgt1.enter, mgt1.config["paths"]["config_dir"] = network, None
        booted = FollowingServices(mgt1, shipped)
        bind = 'mkdir -p -m 700 "$0" /etc/collective; mount -n -B "$0" /etc/collective'
        subprocess.run([*mgt1.enter, "sh", "-ec", bind, os.path.join(mgt1.home, "agent")], check=True)
        return booted

    def systemctl(*words):
        if words == ("restart", AGENT):
            storage.cut(keep_journal=True)
            raise ConnectionAbortedError("the power is off")
        return FollowingServices.systemctl(services, *words)

    services = boot()
    services.make_certificate()
    services.systemctl("start", CONFLUENT)
    services.confluent.tell("n1", {"location.u": "1"})
    storage.sync()
    services.systemctl = systemctl
    assert enable(mgt1, "--without-secrets")[0] == 1
    services.power_off()
    detached.end(mgt1.home)
    storage.restart()

    shutil.rmtree(os.path.join(mgt1.home, "run"))
    services = boot()
    request.addfinalizer(services.close)
    mgt1.start()
    services.systemctl("start", CONFLUENT)
    remedy = wait_finding(mgt1, "hardware_unfinished")["remedy"]
    assert remedy.endswith("collective hardware enable --without-secrets") and not findings(mgt1, "standalone")
    assert enable(mgt1, "--without-secrets")[0] == 0
    assert mgt1.run("nodelist") == "n1\n" and services.hardware("show")["mode"] == "following"
    wait_no_finding(mgt1, "hardware_unfinished")
