"""A collective moves from an etcd that was configured to one of its own, and back (collective migrate)."""

import json
import os
import signal
import time

import pytest

from harness import EVENTUALLY
from harness.base.paths import TOP
from harness.base.wait import wait_until
from harness.etcd import detached
from harness.etcd.hosting import External, Migrating
from harness.faults.load import Writer
from harness.network.networks import Namespaces

MIGRATION, MOVED = "etcd/migration", "etcd/moved"
MOVE_GAP = 30  # seconds: writes are refused from the start of a migration until all members have switched
PAGE = os.path.join(TOP, "docs", "reference", "builtin-etcd.md")
OWN = "The collective uses the built-in etcd now, which begins on {}\n"
EXTERNAL = "The collective has moved to the external etcd in collective.conf\n"


@pytest.fixture(name="moving")
def make_moving(new_site):
    def make(**kwargs):
        # no node is to change its manager only because a server of the test is slow
        return new_site(etcd=Migrating(**kwargs), confluent=None, ttl=20)
    return make


def procedure():
    """The commands of the manual: [(title of the member, arguments, what is printed)]."""
    with open(PAGE, encoding="utf-8") as f:
        section = f.read().split("\n## Migration\n")[1].split("\n## ")[0]
    lines = [line[4:] for line in section.split("\n") if line.startswith("    ")]
    assert len(lines) % 2 == 0, lines
    found = []
    for command, out in zip(lines[::2], lines[1::2]):
        server, line = command.split("# collective ")
        found.append((server.removeprefix("[root@").removesuffix("]"), line.split(), out + "\n"))
    return found


def migrated(member, to, out):
    answer = member.collective("migrate", to)
    assert (answer.rc, answer.out) == (0, out), answer
    member.world.note(f"it took {answer.seconds:.1f} s")
    return answer


def refused(member, to, why):
    answer = member.collective("migrate", to)
    assert answer.rc == 1 and answer.out == "" and why in answer.err, answer


def defines(members):
    """A writer that defines nodes at all of them, by turns."""
    def write(number):
        member = members[number % len(members)]
        for frame in member.request("create", "/noderange/", {"name": f"load{number}"}, 5):
            if "errorcode" in frame:
                raise OSError(str(frame))
    return Writer(write)


def judge(members, writer):
    """Each acknowledged write is on each member."""
    writer.close()
    assert writer.kept, writer.last_error
    wanted = {f"load{number}" for number in writer.kept}
    for member in members:
        wait_until(lambda m=member: wanted <= set(m.run("nodelist").split()), f"{member.title} to have all nodes")


MOVE_KINDS = ("migrated", "learner-added", "voter-added")


def facts(member):
    """What has to be the same after the move."""
    member.knows(member.world.etcd.revision())
    shown = member.raw_show()
    entries = json.loads(member.collective("history", "--json").out)["history"]
    history = [(e["kind"], e["at"]) for e in entries
               if e["kind"] not in ("leader", "resign", "offline", "returned", *MOVE_KINDS)]
    return {"members": sorted([shown["leader"], *shown["active"]]), "history": history,
            "nodes": member.run("nodeattrib n1-n6 collective.manager"),
            "user": member.request("retrieve", "/users/alice"),
            "secret": member.collective("secret", "get", "n1", "secret.hardwaremanagementpassword").out}


def prepared(members):
    mgt1, mgt2, mgt3 = members
    mgt1.run("nodedefine n1-n6 collective.managercandidates=mgt1,mgt2,mgt3")
    defined = mgt1.world.etcd.revision()
    for member in (mgt2, mgt3):
        member.knows(defined)
    for number, member in enumerate(members):
        mgt2.run(f"nodeattrib n{2 * number + 1}-n{2 * number + 2} collective.manager={member.title}")
    mgt3.run("nodeattrib n1 secret.hardwaremanagementpassword=geheim")
    assert mgt1.request("create", "/users/", {"name": "alice", "role": "admin"}) == [{"item": {"href": "alice"}}]
    assert mgt1.collective("pause").rc == 0 and mgt1.collective("resume").rc == 0
    return facts(mgt1)


@pytest.mark.takes(60)
@pytest.mark.essential
def test_there_and_back_under_load(moving):
    site = moving()
    members = site.collective(3)
    before = prepared(members)
    writer = defines(members)
    wait_until(lambda: len(writer.kept) > 5, "some writes")

    (title, own, printed), (_, external, printed_then) = procedure()
    assert title == "mgt1" and members[0].collective(*own).out == printed
    site.cluster = site.hosting.built_in
    site.settled(members)
    site.hosting.externals[0].shut_down()
    site.wait_voters(3)
    assert facts(members[2]) == before
    kept = len(writer.kept)
    wait_until(lambda: len(writer.kept) > kept + 5, "further writes")

    another = site.hosting.new_external()
    site.hosting.configure(members[0], another)
    refused(members[0], "external", "on mgt2, mgt3 specifies a different etcd: remove etcd.endpoints")
    for member in members[1:]:
        site.hosting.configure(member, None)
        member.restart()
    site.settled(members)
    before = facts(members[0])
    wait_until(lambda: members[0].collective(*external).out == printed_then, "the others to say so")
    site.cluster = another
    site.settled(members)
    assert facts(members[1]) == before
    moved = "the collective was migrated by root on mgt1"
    assert members[1].history("migrated") == [f"migrated: {moved}: from an external etcd to the built-in etcd",
                                              f"migrated: {moved}: from the built-in etcd to an external etcd"]
    assert sum(line.endswith(moved) for line in members[1].history("leader")) == 2, members[1].history()
    kept = len(writer.kept)
    wait_until(lambda: len(writer.kept) > kept + 5, "further writes")
    judge(members, writer)
    site.seen(f"nothing could be defined for {writer.longest_gap():.1f} s at most")
    writer.assert_gap(MOVE_GAP)
    wait_until(lambda: not any(m.etcd.running for m in members), "the members' own etcd to be ended")
    for member in members:
        wait_until(lambda m=member: not os.path.exists(m.etcd_path("data")), f"{member.title} to archive its data")
        assert [name for name in os.listdir(member.etcd_path()) if name.startswith("data-")], "nothing is thrown away"


def works(site, members, node):
    """They agree on one etcd, which takes changes from each."""
    site.settled(members)
    for member in members:
        def define(m=member):
            frames = m.request("create", "/noderange/", {"name": f"{node}-{m.title}"}, 5)
            return not any("errorcode" in frame for frame in frames)
        wait_until(define, f"{member.title} to define a node")
    names = {f"{node}-{m.title}" for m in members}
    for member in members:
        wait_until(lambda m=member: names <= set(m.run("nodelist").split()), f"{member.title} to have {names}")


def killed_when(site, member, to, reached):
    """The agent of the member that carries it out is killed at that moment, and started again."""
    command = member.spawn("migrate", to)
    wait_until(reached, "the moment to come", every=0.001)
    member.kill()
    command.communicate(timeout=EVENTUALLY)
    site.note(f"{member.title} was killed")
    time.sleep(0.1)
    member.start()


@pytest.mark.takes(45)
@pytest.mark.parametrize("to", ["own", "external"])
def test_the_server_that_moves_the_collective_is_killed(moving, to):
    """What the agent does when it starts again. tests/unit/hosting/migration has a kill at each request."""
    site = moving(external=to == "own")
    members = site.collective(2)
    mgt1, mgt2 = members
    former = site.etcd
    if to == "external":
        site.hosting.configure(mgt1, site.hosting.new_external())
    mgt1.run("nodedefine n1-n2000")

    def moved():
        try:
            return bool(former.get(site.key(MOVED)))
        except OSError:
            return to == "external"  # the members' own etcd was ended

    def fenced():
        """On a busy host the next moment may have come, too."""
        key = former.get(site.key(MIGRATION))
        return key and json.loads(key.value)["fence"] or moved()

    defined = 2000
    for moment in (fenced, moved):
        if not moved():
            killed_when(site, mgt1, to, moment)
            defined += 2
            works(site, members, f"after{defined}")
    assert moved()
    assert len(mgt2.run("nodelist").split()) == defined


@pytest.mark.takes(40)
def test_there_and_back_with_certificates_and_a_user(moving):
    site = moving(tls="client", auth=True)
    members = site.collective(2)
    members[0].run("nodedefine n1 info.note=1")
    migrated(members[0], "own", OWN.format("mgt1"))
    site.cluster = site.hosting.built_in
    works(site, members, "own")
    another = site.hosting.new_external()
    for member in members:
        site.hosting.configure(member, another)
        member.restart()
    works(site, members, "restarted")
    migrated(members[1], "external", EXTERNAL)
    site.cluster = another
    works(site, members, "external")
    assert members[1].run("nodeattrib n1 info.note") == "n1: info.note: 1\n"


@pytest.mark.takes(15)
@pytest.mark.smoke
def test_what_is_changed_by_hand_meanwhile_is_not_lost(moving):
    """With etcdctl, which no fence stops."""
    site = moving()
    (mgt1,) = site.collective(1)
    former = site.etcd
    mgt1.run("nodedefine n1-n4000")
    command = mgt1.spawn("migrate", "own")
    wait_until(lambda: former.get(site.key(MIGRATION)), "the migration to begin", every=0.001)
    there = set()
    for number in range(1, 21):
        former.delete(site.key(f"nodes/n{number}/groups"))
        former.put(site.key(f"nodes/n{number}/location"), "here")
        if not former.get(site.key(MOVED)):
            there.add(number)
        time.sleep(0.03)
    assert command.communicate(timeout=EVENTUALLY)[0] == OWN.format("mgt1")
    site.cluster = site.hosting.built_in
    keys = {key.key for key in site.etcd.list(site.key("nodes/"))}
    assert there
    for number in there:
        assert site.key(f"nodes/n{number}/groups") not in keys and site.key(f"nodes/n{number}/location") in keys, number


@pytest.mark.takes(50)
def test_a_member_that_was_offline_asks_the_others(moving):
    site = moving()
    mgt1, mgt2, mgt3 = members = site.collective(3)
    mgt3.kill()
    wait_until(lambda: mgt1.raw_show()["offline"] == ["mgt3"], "mgt3 to be offline")
    answer = migrated(mgt1, "builtin", OWN.format("mgt1"))
    assert answer.err == "mgt3 is offline and will switch over when it returns\n"
    site.cluster = site.hosting.built_in
    site.hosting.externals[0].shut_down()
    site.settled([mgt1, mgt2])
    mgt1.run("nodedefine since")
    mgt3.start()
    site.settled(members)
    assert mgt3.run("nodelist") == "since\n"


@pytest.mark.takes(30)
def test_who_gives_up_goes_on_with_the_present_etcd(moving):
    site = moving()
    members = site.collective(2)
    mgt1, mgt2 = members
    mgt1.run("nodedefine n1-n3000")
    for end in (lambda command: command.send_signal(signal.SIGINT), lambda _: mgt2.collective("migrate", "stop")):
        command = mgt1.spawn("migrate", "own")
        wait_until(lambda: site.etcd.get(site.key(MIGRATION)), "the migration to begin", every=0.001)
        end(command)
        assert command.communicate(timeout=EVENTUALLY)[0] == ""
        works(site, members, f"pid{command.pid}")
        assert not site.etcd.get(site.key(MOVED))
        wait_until(lambda: not mgt1.etcd.running, "the etcd that was begun to be ended")
    # before it has a key in etcd: it waits for mgt2 to try its port
    mgt2.stop()
    command = mgt1.spawn("migrate", "builtin")
    wait_until(lambda: mgt1.etcd.running, "its etcd to start")
    migrated(mgt1, "stop", "The collective stays with its present etcd\n")
    mgt2.cont()
    assert "was stopped by an administrator" in command.communicate(timeout=EVENTUALLY)[1]
    works(site, members, "early")
    wait_until(lambda: not mgt1.etcd.running, "the etcd that was begun to be ended")
    refused(mgt2, "stop", "is not being moved")
    refused(mgt1, "external", "already uses an external etcd")
    migrated(mgt1, "builtin", OWN.format("mgt1"))


def test_without_an_etcd_on_the_server_its_package_is_named(moving):
    site = moving()
    mgt1, _ = site.found(which=None)
    refused(mgt1, "own", "etcd-server")
    mgt1.run("nodedefine n1")
    mgt1.install("default")
    wait_until(lambda: mgt1.collective("migrate", "own").out == OWN.format("mgt1"), "the installed etcd to be found")
    assert mgt1.run("nodelist") == "n1\n"


@pytest.mark.takes(20)
def test_an_etcd_that_does_not_fit_is_refused(moving):
    site = moving(external=False)
    mgt1 = site.agent("mgt1", name="mgt1")
    mgt1.run("nodedefine n1")
    refused(mgt1, "own", "already uses the built-in etcd")
    refused(mgt1, "builtin", "already uses the built-in etcd")
    refused(mgt1, "external", "does not specify an external etcd: add etcd.endpoints")
    external = site.hosting.new_external()
    site.hosting.configure(mgt1, external)
    external.client.put(site.key("nodes/other/groups"), "")
    refused(mgt1, "external", "already has keys below /confluent/")
    assert external.client.get(site.key("nodes/other/groups")), "it was left as it was"
    external.client.delete(site.key("nodes/other/groups"))
    external.members[0].kill()
    refused(mgt1, "external", "can't be used from this server")
    mgt1.run("nodedefine n2")
    external.members[0].restart()
    migrated(mgt1, "external", EXTERNAL)
    assert mgt1.run("nodelist") == "n1\nn2\n"


@pytest.mark.takes(30)
def test_members_that_would_not_reach_the_etcd_are_named(new_site):
    """Both reach the etcd that is configured, but not each other."""
    site = new_site(etcd=External(), network=Namespaces(), confluent=None)
    members = [site.agent(name, start=False, name=name) for name in ("mgt1", "mgt2")]
    mgt1, mgt2 = members
    for member in members:
        member.config["etcd"]["supervisor"] = os.path.join(member.home, "etcd.sock")
        member.config["paths"]["etcd_dir"] = os.path.join(member.home, "etcd")
        member.start()
    assert mgt2.join(mgt1, mgt1.invite("mgt2")).rc == 0
    site.settled(members)
    site.wire.between([mgt1.host], [mgt2.host], down=True)
    refused(mgt1, "own", "cannot ask mgt2 whether it can reach the required port 13002/tcp on mgt1")
    site.wire.heal()
    wait_until(lambda: mgt1.collective("migrate", "own").out == OWN.format("mgt1"), "the members to reach each other")
    site.cluster.members[0].kill()
    site.settled(members)
    for member in members:
        member.term()
    detached.kill(site.folder)


@pytest.mark.takes(25)
def test_an_etcd_that_was_left_is_not_used_again(moving):
    """Somebody writes the former one into collective.conf, and even insists."""
    site = moving()
    mgt1, _ = site.found()
    former, another = site.hosting.externals[0], site.hosting.new_external()
    migrated(mgt1, "builtin", OWN.format("mgt1"))
    site.hosting.configure(mgt1, another)
    wait_until(lambda: mgt1.collective("migrate", "external").out == EXTERNAL, "the collective to move again")
    site.hosting.configure(mgt1, former)
    mgt1.restart()
    wait_until(lambda: "collective adopt" in mgt1.collective("show").err, "the other cluster to be noticed")
    mgt1.collective("adopt")
    wait_until(lambda: "still specifies the old etcd" in mgt1.collective("show").err, "show to tell")
    answer = mgt1.request("create", "/noderange/", {"name": "lost"}, 15)
    assert any("errorcode" in frame for frame in answer), answer
    site.hosting.configure(mgt1, another)
    mgt1.restart()
    wait_until(lambda: "collective adopt" in mgt1.collective("show").err, "the other cluster to be noticed")
    mgt1.collective("adopt")
    wait_until(mgt1.is_active, "mgt1 to be back")
    assert mgt1.run("nodelist") == ""
