"""The operations of the guide in random order: each has to work after any other.

The agents of mgt1 to mgt3 are never restarted, so whatever an operation leaves behind in them meets all later ones.
Operations that end an agent by their nature happen to further servers. No command is repeated.

FAULT_SEED chooses the order, and the members on which the commands are typed. In the long test, each operation has
FAULT_ROUNDS turns."""

import json
import os
import random
import signal
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import EVENTUALLY
from harness.base.paths import TOP
from harness.base.wait import wait_until
from harness.confluent.confluents import StandIns
from harness.confluent.following_services import FollowingServices
from harness.confluent.services import CONFLUENT
from harness.etcd import detached
from harness.etcd.hosting import Migrating
from harness.member.backup import collective
from harness.network.networks import Namespaces

SEED = int(os.environ.get("FAULT_SEED", "1"))
ROUNDS = int(os.environ.get("FAULT_ROUNDS", "3"))
SECRET = "custom.nodesecret.bios"
PATIENT = f"{EVENTUALLY // 2}s"  # for --timeout: the command has to give up, with its reason, before the test does


class Administrator:
    """Each operation is a method that takes the member on which it is typed. Those that have an opposite, such as
    pause and resume, do the one that is due, so other operations fall between the two."""

    def __init__(self, new_site, request, folder, external):
        self.random = random.Random(SEED)
        self.request, self.folder = request, folder
        self.site = new_site(etcd=Migrating(external=external), network=Namespaces(),
                             confluent=StandIns(versions=["3.15.6"]))
        self.site.start()
        self.heads = list(self.site.agents)
        self.members = list(self.heads)
        self.done = []
        self.backups = []  # (what `restore` takes, the secret in it)
        self.paused = False
        self.drained = self.guest = self.services = self.secret = None
        self.set_secret(self.heads[0])
        self.verify()

    @property
    def built_in(self):
        return self.site.cluster is self.site.hosting.built_in

    def play(self, operation, member):
        self.done.append(f"{operation} on {member.title}")
        self.site.seen(f"seed {SEED}, step {len(self.done)}: {self.done[-1]}")
        try:
            getattr(self, operation)(member)
            self.verify()
        except AssertionError as error:
            raise AssertionError(f"seed {SEED}, after {', '.join(self.done)}: {error}") from error

    def verify(self):
        """The status becomes OK, and then secrets, writes and power work on each head."""
        # After a migration to the built-in etcd, the status asks for the restart that this test leaves out.
        findings = {"paused": self.paused, "draining": self.drained,
                    "etcd_options": self.built_in and self.site.hosting.externals}
        expected = [name for name, holds in findings.items() if holds]
        ignore = ["--ignore", ",".join(expected)] if expected else []
        status = ["status", "--wait", "--timeout", PATIENT, *ignore]
        with ThreadPoolExecutor() as threads:
            list(threads.map(lambda member: collective(member, *status), self.heads))
        for member in self.heads:
            member.run(f"nodeattrib probe location.room={member.title}-{len(self.done)}")
            assert collective(member, "secret", "get", "n1", SECRET).out == self.secret + "\n"
            frames = member.request("retrieve", "/noderange/n1-n3/power/state")
            assert len(frames) == 3 and "error" not in repr(frames), frames
        self.site.serving()

    # nodes and users

    def set_secret(self, member):
        self.secret = f"sesame{len(self.done)}"
        member.run(f"nodeattrib n1 {SECRET}={self.secret}")

    def add_user(self, member):
        name = f"user{len(self.done)}"
        assert {"item": {"href": name}} in member.request("create", "/users/", {"name": name, "role": "admin"})

    def undo(self, member):
        member.run("noderemove n1")
        collective(member, "undo", "--yes")

    # managers

    def claim(self, member):
        if member is self.drained:
            self.drain_or_undrain(member)
        member.run("nodedefine extra collective.managercandidates=mgt[1:3]")
        assert collective(member, "claim", "extra").out == f"extra: claimed by {member.title}\n"
        member.run("noderemove extra")

    def pause_or_resume(self, member):
        collective(member, "resume" if self.paused else "pause")
        self.paused = not self.paused

    def allow_moves(self, member):
        if self.paused:
            self.pause_or_resume(member)

    def drain_or_undrain(self, member):
        if self.drained:
            collective(member, "undrain", self.drained.title)
            self.drained = None
            return
        self.allow_moves(member)
        self.drained = self.random.choice(self.heads)
        collective(member, "drain", self.drained.title)
        assert self.drained.title not in self.site.managers().values()

    def take_a_turn_to_stop(self, member):
        self.allow_moves(member)
        collective(member, "drain", member.title, "--stop", "--timeout", PATIENT)
        assert member.title not in self.site.managers().values()
        collective(member, "undrain", member.title, "--stop")

    def rebalance(self, member):
        self.allow_moves(member)
        usable = [head.title for head in self.heads if head is not self.drained]
        member.run(f"nodeattrib n1-n3 collective.manager={usable[0]}")
        collective(member, "rebalance")
        assert set(self.site.managers().values()) == set(usable)

    # backups

    def dump(self, member):
        path = str(self.folder / f"dump{len(self.done)}")
        collective(member, "dump", path, self.random.choice(["--skipkeys", "--unprotected"]))
        self.backups.append((path, self.secret))

    def use_built_in(self, member):
        if not self.built_in:
            self.migrate(member)
            self.verify()

    def snapshot(self, member):
        self.use_built_in(member)
        made = json.loads(collective(member, "snapshot", "--json").out)["made"]
        self.backups.append((made, self.secret))

    def restore(self, member):
        if not self.backups:
            self.dump(member)
        self.set_secret(member)
        source, self.secret = self.random.choice(self.backups)
        how = self.random.choice([["--merge"], ["--replace"], ["--only", "n1"]])
        collective(member, "restore", source, *how, "--keep-managers", "--yes")

    def rescue(self, member):
        """The other voters lose their network, and return afterwards."""
        self.use_built_in(member)
        voters = self.site.wait_voters(3)
        if member.title not in voters:
            member = next(head for head in self.heads if head.title in voters)
        lost = [one for one in self.members if one.title in voters and one is not member]
        for one in lost:
            self.site.wire.isolate(one.host)
        member.loses_quorum()
        collective(member, "rescue", "--yes", "--lost", ",".join(one.title for one in lost))
        for one in lost:
            self.site.wire.rejoin(one.host)
        self.site.settled(self.members)

    # members

    def admit(self, member, server, invite=(), join=()):
        collective(server, "join", member.server, "-i", member.invite(server.title, *invite), *join)
        self.members.append(server)
        self.site.settled(self.members)

    def join_or_delete(self, member):
        if not self.guest:
            self.guest = self.site.agent(f"guest{len(self.done)}")
            self.admit(member, self.guest)
            return
        guest, self.guest = self.guest, None
        self.members.remove(guest)
        guest.term()
        self.site.settled(self.members)
        collective(member, "delete", guest.title)
        if self.built_in:
            wait_until(lambda: guest.title not in set.union(*self.site.voters()), "etcd to drop the server")
        assert not detached.end(guest.home)

    def hardware(self, member):
        """A service node is enabled and joins at the first turn. At each turn it is disabled and enabled again."""
        if not self.services:
            server = self.site.agent("sn1", start=False, name="sn1")
            self.services = FollowingServices(server, lambda name: (TOP / "etc" / name).read_text("utf-8"))
            self.request.addfinalizer(self.services.close)
            self.services.make_certificate()
            self.services.systemctl("start", CONFLUENT)
            self.services.confluent.tell("own", {"location.u": "1"})
            self.services.hardware("enable", "--yes")
            self.admit(member, server, invite=["-n"], join=["--discard"])
        self.services.hardware("disable", "--yes")
        assert "n1" in self.services.confluent.nodes() and "own" not in self.services.confluent.nodes()
        self.services.hardware("enable", "--yes")
        wait_until(lambda: "n1" in self.services.control("state")["nodes"], "its confluent to have the nodes")

    def resign(self, _):
        leader = self.site.settled(self.members)
        collective(leader, "resign")
        assert self.site.settled(self.members) is not leader

    def rekey(self, member):
        def is_over(one):
            facts = one.ask("rekey", query=True)
            assert facts["stage"] == "idle" and "note" not in facts, facts
            return True

        def sealed():
            return self.site.stored("n1", SECRET)

        before = sealed()
        collective(member, "rekey")
        wait_until(lambda: sealed() != before and all(map(is_over, self.members)), "the key to be changed")

    def gencert(self, member):
        before = member.raw_show(True)["certificate"]["serial"]
        collective(member, "gencert")
        assert member.raw_show(True)["certificate"]["serial"] != before

    def reload(self, member):
        def is_served():
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=EVENTUALLY) as page:
                return page.status == 200

        port = 13080 + len(self.done)
        url = f"http://127.0.0.1:{member.host.relay(port)}/metrics"
        member.config["status"]["listen"] = f"127.0.0.1:{port}"
        member.write_config()
        member.process.signal(signal.SIGHUP)
        wait_until(is_served, "the listener to have its new address")

    def log(self, member):
        refusal = member.collective("log", "nothing", "info").err
        for module in refusal.split("(expected all, ")[1].split(")")[0].split(", "):
            answer = member.ask("log", module=module, level="info")
            assert "error" not in answer, (module, answer)

    def migrate(self, member):
        """There is one external etcd, because the agents would have to be restarted for another."""
        site, hosting = self.site, self.site.hosting
        external = hosting.externals[0] if hosting.externals else hosting.new_external()
        if self.built_in:
            hosting.configure(member, external)
            collective(member, "migrate", "external")
            site.cluster = external
        else:
            collective(member, "migrate", "builtin")
            site.cluster = hosting.built_in
        wait_until(lambda: len(site.etcd.list(site.key("active/"))) == len(self.members), "all to switch")
        if self.built_in:
            external.client.delete_prefix(external.prefix)
            for one in self.members:
                hosting.configure(one, None)


BRIEF = ["undo", "pause_or_resume", "drain_or_undrain", "rebalance", "dump", "snapshot", "restore", "resign", "gencert",
         "reload", "log"]
ALL = [*BRIEF, "set_secret", "add_user", "claim", "take_a_turn_to_stop", "join_or_delete", "hardware", "rekey",
       "migrate", "rescue"]


@pytest.mark.takes(45)
@pytest.mark.essential
def test_a_short_sequence_of_operations_works(new_site, request, tmp_path):
    admin = Administrator(new_site, request, tmp_path, external=True)
    # A leader that has done these has used each kind of connection to etcd.
    for operation in ("rebalance", "rekey", "migrate"):
        admin.play(operation, admin.site.settled(admin.members))
    for operation in admin.random.sample(BRIEF, len(BRIEF)):
        admin.play(operation, admin.random.choice(admin.heads))


@pytest.mark.takes(40)
def test_a_snapshot_is_restored_by_its_name_after_a_migration(new_site, request, tmp_path):
    admin = Administrator(new_site, request, tmp_path, external=False)
    admin.backups.clear()
    for number, operation in enumerate(("set_secret", "snapshot", "set_secret", "migrate", "restore", "restore")):
        admin.play(operation, admin.heads[number % 3])


@pytest.mark.takes(500)
def test_all_operations_work_in_random_order(new_site, request, tmp_path):
    admin = Administrator(new_site, request, tmp_path, external=False)
    for operation in admin.random.sample(ALL * ROUNDS, len(ALL) * ROUNDS):
        admin.play(operation, admin.random.choice(admin.heads))
