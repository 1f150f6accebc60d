"""etcd goes back to older data, in a rescue or from a snapshot of an external one: no node that has installed is armed
again, and the saved cache brings back only what was lost."""

import contextlib
import glob
import hashlib
import json
import os
import re
import shutil
import threading

import pytest

from harness.base.terminal import finish, on_terminal, read_until
from harness.base.wait import wait_until
from harness.member.clock import Clock
from harness.member.findings import findings, wait_no_finding
from harness.member.users import api_keys, ask

pytestmark = pytest.mark.usefixtures("short_leases")

SNAPSHOT = "mgt1@20200101-000000-r1"
ARM = "deployment.pendingprofile=el9 deployment.apiarmed=once"
INSTALLED = "deployment.pendingprofile= deployment.apiarmed= deployment.profile=el9"
API_KEYS = {"revoked": None, "replaced": "present", "same": "former"}


def state(member, node):
    lines = member.run(f"nodeattrib {node} deployment").splitlines()
    pairs = (re.fullmatch(r"\S+: deployment\.(\w+): ?(.*)", line).groups() for line in lines)
    return {name: value for name, value in pairs if value}


def lock(member, node, value):
    member.request("update", f"/nodes/{node}/deployment/lock", {"lock": value})


def armed_and_installed(member, save):
    """n1 and g1 are armed in the snapshot, g1 by its group, and install afterwards. n2 is armed afterwards."""
    member.run(f"nodegroupdefine rack {ARM}")
    member.run(f"nodedefine n1 {ARM} crypted.selfapikey=former")
    lock(member, "n1", "autolock")
    member.run("nodedefine g1 groups=rack")
    member.run("nodedefine n2")
    member.run("nodedefine d1 deployment.pendingprofile=image deployment.apiarmed=continuous")
    for user in API_KEYS:
        ask(member, "create", "/users/", name=user, role="admin", **{"secret.apikey": "former"})
    saved = save()
    for user, key in API_KEYS.items():
        ask(member, "update", f"/users/{user}", **{"secret.apikey": key})
    member.run(f"nodeattrib n1 {INSTALLED} crypted.selfapikey=present")
    lock(member, "n1", "locked")
    member.run("nodegroupattrib rack -c deployment.pendingprofile deployment.apiarmed")
    member.run(f"nodeattrib n2 {ARM}")
    return saved


def save_snapshot(member):
    answer = member.collective("snapshot")
    assert answer.rc == 0, answer
    (made,) = glob.glob(member.etcd_path("snapshots", "*-manual"))
    os.rename(made, member.etcd_path("snapshots", SNAPSHOT))


def lose_etcd(site, members):
    site.saved(members)
    for member in members:
        member.power_off()
        shutil.rmtree(member.etcd_path("data"))


def saved_cache(member):
    (saved,) = wait_until(lambda: glob.glob(os.path.join(member.state_dir, "copy", "saved-*")), "a saved cache")
    return saved


def assert_present_state(site, member, key):
    assert state(member, "n1") == {"profile": "el9", "lock": "locked"}
    assert site.stored("n1", "crypted.selfapikey") == key
    assert not state(member, "g1")
    assert API_KEYS.items() <= api_keys(member).items()
    assert state(member, "d1") == {"pendingprofile": "image", "apiarmed": "continuous"}


def assert_nobody_was_active_before(site, members):
    """A member serves nodes only with a view that is at least as new as its registration."""
    fork = json.loads(site.etcd.get(site.key("etcd/fork")).value)
    assert "open" not in fork
    assert all(site.etcd.get(site.key(f"active/{m.title}")).mod_revision > int(fork["settled"]) for m in members)


@contextlib.contextmanager
def never_pending(servers, nodes):
    seen, over = [], threading.Event()

    def watch():
        while not over.wait(0.01):
            for server in servers:
                has = server.state()["nodes"]
                seen.extend(has.get(node, {}).get("deployment.pendingprofile", {}).get("value") for node in nodes)
    watcher = threading.Thread(target=watch)
    watcher.start()
    try:
        yield
        assert watcher.is_alive()
    finally:
        over.set()
        watcher.join()
    assert seen and "el9" not in seen


@pytest.mark.takes(40)
@pytest.mark.essential
@pytest.mark.needs("root")
@pytest.mark.parametrize("killed", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_a_rescue_from_a_snapshot_keeps_the_state_of_the_cache(new_site, killed):
    site = new_site().start(2)
    site.wait_voters(1, 1)
    members = mgt1, mgt2 = site.agents
    site.run("noderemove n1,n2")
    armed_and_installed(mgt1, lambda: save_snapshot(mgt1))
    key = site.stored("n1", "crypted.selfapikey")
    site.serving()
    site.saved(members)
    with contextlib.ExitStack() as stack:
        for server in site.servers:
            stack.enter_context(server.may_lose("confluent", "guard", "bridge"))
        lose_etcd(site, members)
        for server in site.servers:
            server.agent.power_on()
            server.revive(("confluent", "guard", "bridge"))
        with never_pending(site.servers, ["n1", "g1"]):
            if killed:
                starts = mgt1.text.count("of the etcd cluster")
                command = mgt1.spawn("rescue", "--yes", "--snapshot", SNAPSHOT)
                wait_until(lambda: mgt1.text.count("of the etcd cluster") > starts, "the new etcd", every=0.005)
                mgt1.kill()
                command.wait()
                mgt1.start()
            else:
                answer = mgt1.collective("rescue", "--yes", "--snapshot", SNAPSHOT)
                assert answer.rc == 0 and "from this server's cache" in answer.err, answer
                assert "for: g1,n" in answer.err and "nodeattrib" not in answer.err, answer
            site.settled(members)
            site.serving()
    assert_nobody_was_active_before(site, members)
    assert_present_state(site, mgt2, key)
    assert state(mgt2, "n2") == {"pendingprofile": "el9", "apiarmed": "once"}
    for server in site.servers:
        server.has("n1", "deployment.lock", "locked")
        server.has("n2", "deployment.pendingprofile", "el9")


@pytest.mark.takes(30)
@pytest.mark.essential
def test_without_a_cache_no_node_is_armed_and_a_later_member_brings_keys_and_locks(new_site, tmp_path):
    (tmp_path / "public/os/image").mkdir(parents=True)
    (tmp_path / "public/os/image/rootimg.sfs").touch()
    site = new_site(confluent=None, hardware={"files": str(tmp_path)})
    members = mgt1, mgt2 = site.grown(2)
    armed_and_installed(mgt1, lambda: save_snapshot(mgt1))
    lock(mgt1, "g1", "locked")
    key = site.stored("n1", "crypted.selfapikey")
    lose_etcd(site, members)
    shutil.rmtree(mgt1.state_dir)
    mgt1.power_on()
    answer = mgt1.collective("rescue", "--yes", "--snapshot", SNAPSHOT)
    assert answer.rc == 0, answer
    assert re.findall("nodeattrib .*", answer.err) == [f"nodeattrib 'g1,n1' {ARM}"], answer
    assert state(mgt1, "n1") == {"lock": "autolock"} and not state(mgt1, "g1") and not state(mgt1, "n2")
    assert site.stored("n1", "crypted.selfapikey") not in (None, key)
    site.settled([mgt1])
    assert_nobody_was_active_before(site, [mgt1])

    mgt1.run("nodeattrib g1 deployment.pendingprofile=el10")
    mgt2.power_on()
    site.settled(members)
    assert state(mgt1, "g1") == {"pendingprofile": "el10"} and not state(mgt1, "n2")
    assert f"nodeattrib 'n2' {ARM}" in mgt2.text
    mgt1.run("nodeattrib g1 deployment.pendingprofile=")
    assert_present_state(site, mgt1, key)


@pytest.mark.takes(25)
def test_a_rescue_from_the_newest_data_keeps_all(new_site, tmp_path):
    site = new_site(confluent=None)
    members = mgt1, mgt2 = site.grown(2)
    mgt1.run(f"nodedefine n1 {ARM}")
    site.saved(members)
    mgt1.power_off()
    mgt2.loses_quorum()
    log = tmp_path / "log"
    line = f"{mgt2.command} -s {mgt2.socket} rescue >{log} 2>&1; status=$?; echo ended; exit $status"
    pid, terminal = on_terminal("/bin/sh", ["sh", "-c", line], dict(os.environ))
    read_until(terminal, b"type the names of the lost servers (mgt1): ")
    os.write(terminal, b"mgt1\n")
    assert finish(pid, terminal, b"ended")[0] == 0 and "Warning" not in log.read_text(), log.read_text()
    assert state(mgt2, "n1") == {"pendingprofile": "el9", "apiarmed": "once"}


@pytest.mark.takes(25)
@pytest.mark.essential
def test_an_external_etcd_that_was_restored_is_corrected_when_it_is_adopted(world):
    members = mgt1, mgt2 = world.collective(2)
    etcd = world.cluster.members[0]

    def save():
        older = etcd.save()
        etcd.restart()
        world.settled(members)
        return older
    older = armed_and_installed(mgt1, save)
    key = world.stored("n1", "crypted.selfapikey")
    world.saved(members)
    etcd.restore(older)
    for member in members:
        wait_until(lambda m=member: m.raw_show()["state"] == "held", f"{member.title} to be held")
    answer = mgt1.collective("adopt")
    assert answer.rc == 0 and "for: g1,n1" in answer.err and f"nodeattrib 'n2' {ARM}" in answer.err, answer
    assert mgt2.collective("adopt").rc == 0
    world.settled(members)
    assert_nobody_was_active_before(world, members)
    assert_present_state(world, mgt2, key)
    assert not state(mgt2, "n2")


@pytest.mark.takes(12)
def test_a_member_that_cannot_correct_older_data_says_so_and_returns_by_itself(world, tmp_path):
    clock = Clock(tmp_path)
    world.env.update(clock.env)
    members = (mgt1,) = world.collective(1)
    etcd = world.cluster.members[0]
    mgt1.run(f"nodedefine n1 {ARM}")
    older = etcd.save()
    etcd.restart()
    world.settled(members)
    mgt1.run(f"nodeattrib n1 {INSTALLED}")
    world.saved(members)
    etcd.restore(older)
    wait_until(lambda: mgt1.raw_show()["state"] == "held", "mgt1 to be held")
    alarm = {"alarm": "NOSPACE", "memberID": "1"}
    world.etcd.call("/v3/maintenance/alarm", {"action": "ACTIVATE", **alarm})

    def trouble():
        clock.jump(2)
        return [row for row in findings(mgt1, "trouble") if "older data in etcd arm no node" in json.dumps(row)]
    with mgt1.spawn("adopt"):
        (row,) = wait_until(trouble, "the deadline")
    assert "space" in json.dumps(row) and not mgt1.is_active(), row
    assert state(mgt1, "n1") == {"profile": "el9"}

    world.etcd.call("/v3/maintenance/alarm", {"action": "DEACTIVATE", **alarm})
    world.settled(members)
    wait_no_finding(mgt1, "trouble")
    assert_nobody_was_active_before(world, members)
    assert state(mgt1, "n1") == {"profile": "el9"}


def notes(member):
    lines = member.run("nodeattrib everything info.note location.u").splitlines()
    return [line.replace("info.note: ", "").replace("location.", "") for line in lines if line.split(":")[-1].strip()]


def roles(member):
    names = [item["item"]["href"] for item in member.request("retrieve", "/users/")]
    return {name: next(item["role"]["value"] for item in member.request("retrieve", f"/users/{name}") if "role" in item)
            for name in names}


@pytest.mark.takes(30)
@pytest.mark.essential
def test_a_saved_cache_brings_back_what_was_lost_and_keeps_later_work(new_site):
    site = new_site(confluent=None)
    members = mgt1, mgt2 = site.grown(2)
    mgt1.run("nodedefine n1-n8 info.note=old location.u=1")
    mgt1.run("nodedefine old1")
    for user in ("ann", "bob", "eve", "max"):
        mgt1.request("create", "/users/", {"name": user, "role": "Monitor"})
    save_snapshot(mgt1)
    mgt1.run("nodeattrib n1-n4 info.note=lost secret.hardwaremanagementpassword=geheim")
    mgt1.run("nodeattrib n5 -c location.u")
    mgt1.run("noderemove n7,n8")
    mgt1.request("delete", "/users/max")
    mgt1.run("noderename old1 renamed1")
    mgt1.run("nodegroupdefine rack location.u=9")
    mgt1.run(f"nodedefine new1-new2 groups=rack info.note=lost {ARM}")
    for user in ("ann", "bob", "eve"):
        mgt1.request("update", f"/users/{user}", {"role": "Operator"})
    lose_etcd(site, members)
    for member in members:
        member.power_on()
    assert mgt1.collective("rescue", "--yes", "--snapshot", SNAPSHOT).rc == 0
    site.settled(members)
    mgt1.run("nodeattrib n1,n8 location.u=2")
    mgt1.run("nodeattrib n2 info.note=later")
    mgt1.run("nodeattrib n3 -c info.note")
    mgt1.run("noderemove n4,n6")
    mgt1.run("nodedefine other info.note=later")
    number = site.stored("other", "id.index")
    mgt1.request("update", "/users/bob", {"role": "Administrator"})
    mgt1.request("delete", "/users/eve")

    answer = mgt1.collective("restore", "--merge", saved_cache(mgt1))
    assert answer.rc == 0, answer
    assert re.findall("Not restored for (.*) since etcd was replaced", answer.err) == [
        "user bob: all (changed", "user eve: all (removed", "n[2:3]: info.note (changed", "n4: all (removed"], answer
    assert re.findall("Not restored for (.*): its deletion", answer.err) == ["user max", "n7,old1"], answer
    assert "renamed1: its name (it is old1 now)" in answer.err and "renamed1" not in mgt1.run("nodelist"), answer
    assert notes(mgt1) == [
        "n1: lost", "n1: u: 2", "n2: later", "n2: u: 1", "n3: u: 1", "n5: old", "n7: old", "n7: u: 1", "n8: old",
        "n8: u: 2", "new1: lost", "new1: u: 9", "new2: lost", "new2: u: 9", "other: later"]
    assert roles(mgt1) == {"ann": "Operator", "bob": "Administrator", "max": "Monitor"}
    assert mgt1.ask("secret", node="n2", attribute="secret.hardwaremanagementpassword")["value"] == "geheim"
    assert not state(mgt1, "new1") and site.stored("other", "id.index") == number

    # The other member's file revives nothing that was removed after it had come back.
    mgt2.run("noderemove new2")
    mgt2.run("nodeattrib n1 -c secret.hardwaremanagementpassword")
    before = notes(mgt2)
    answer = mgt2.collective("restore", "--replace", saved_cache(mgt2))
    assert answer.rc == 0 and "new2" in answer.err and "n1: secret.hardwaremanagementpassword (" in answer.err, answer
    assert notes(mgt2) == [line for line in before if not line.startswith("n7")]
    assert not site.stored("n1", "secret.hardwaremanagementpassword") and "max" not in roles(mgt2)
    assert {"old1", "renamed1"} & set(mgt2.run("nodelist").split()) == {"renamed1"}

    assert mgt2.collective("restore", "--only", "n4", saved_cache(mgt2)).rc == 0
    assert "n4: lost" in notes(mgt2)


@pytest.mark.takes(12)
def test_a_saved_cache_revives_nothing_that_was_cut_from_the_list_of_a_command(new_site):
    names = sorted(f"x{hashlib.sha256(bytes(number)).hexdigest()[:20]}z" for number in range(300))
    cut, everything = names[250], ",".join(names)
    site = new_site(confluent=None)
    (mgt1,) = members = site.grown(1)
    mgt1.run("nodedefine n1")
    save_snapshot(mgt1)
    mgt1.run(f"nodedefine {cut} info.note=lost")
    lose_etcd(site, members)
    mgt1.power_on()
    assert mgt1.collective("rescue", "--yes", "--snapshot", SNAPSHOT).rc == 0
    site.settled(members)

    def merge():
        answer = mgt1.collective("restore", "--merge", saved_cache(mgt1))
        assert answer.rc == 0, answer
        return answer.err

    # A command that removes no node puts none in doubt.
    mgt1.run("nodedefine", ",".join(name for name in names if name != cut))
    merge()
    assert site.stored(cut, "info.note") == "lost"
    mgt1.run("nodeattrib", everything, "-c", "info.note")
    assert f"{cut}: info.note (perhaps changed" in merge() and not site.stored(cut, "info.note")
    mgt1.run("noderemove", everything)
    assert f"{cut}: all (perhaps removed" in merge() and mgt1.run("nodelist") == "n1\n"
