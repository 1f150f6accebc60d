"""Takes a collective that runs its own etcd through changes of its members, and breaks one server after the other on the
way: in each state that etcd's list of members and the key etcd/members take, another one in another way. A seed chooses.

One server at a time is broken, and none for good. So after each fault, without help from anybody,

* etcd takes writes and the agents have quorum again, and the change is completed;
* etcd has the voters and learners that agent/logic/core/voters.h wants for that number of servers, and no others;
* a voter is still one, under the same id, unless the change was about its server, or that one was broken;
* data that were set aside are those of an etcd member that was removed.

Load judges the rest: no acknowledged write is lost, and there is one cluster."""

import glob
import json
import random
import shutil
import threading
import time

from .. import EVENTUALLY
from ..base.wait import NOT_YET, Timeout, wait_until
from ..etcd import detached
from ..etcd.own import table
from ..etcd.wal import member_of
from .load import Load

RECOVERY = 60  # seconds in which writes have to work again after a fault has ended


# ---- faults: begin(journey, server), end(journey, server) ----


def _pause(kinds):
    def begin(_, server):
        for one in detached.find(server.home):
            if one.kind in kinds:
                one.stop()
        server.process.stopped = detached.AGENT in kinds

    def end(_, server):
        for one in detached.find(server.home):
            one.cont()
        server.process.stopped = False
    return begin, end


def _kill(kind):
    def begin(_, server):
        for one in detached.find(server.home, kind):
            one.signal(9)
    return begin, lambda *_: None


FAULTS = {
    "loses its agent": (lambda _, server: server.kill(), lambda _, server: server.start(wait=False)),
    "loses its etcd": _kill(detached.ETCD),
    "loses its supervisor": _kill(detached.SUPERVISOR),
    "loses power": (lambda _, server: server.power_off(), lambda _, server: server.power_on(wait=False)),
    "has its agent paused": _pause([detached.AGENT]),
    "has its etcd paused": _pause([detached.ETCD]),
    "stands still": _pause(detached.KINDS),
    "is cut off": (lambda journey, server: journey.site.wire.isolate(server.host),
                   lambda journey, server: journey.site.wire.rejoin(server.host)),
}
SECONDS = (0, 1, 3, 8)  # after the last one leases have ended


class Act(threading.Thread):
    """What administrators do for a change: repeats it until it has succeeded."""

    def __init__(self, journey, title, act):
        super().__init__(daemon=True)
        self.journey, self.title, self.act = journey, title, act
        self.error = None
        self.over = self.ended = False
        self.start()

    def run(self):
        while not self.ended:
            try:
                self.act()
                self.over = True
                return
            except NOT_YET as error:
                if str(error) != str(self.error):
                    self.journey.site.note(f"{self.title}: not yet: {error}")
                self.error = error
                time.sleep(0.3)


class Journey:
    """On a wire. seconds: how long a fault may last. until: none begins after that many seconds.
    always: (the title of a server, a key of FAULTS) for all states, instead of the seed's choice."""

    def __init__(self, site, seed=1, seconds=SECONDS, until=1e9, always=None):
        self.site = site
        self.always = always
        self.random = random.Random(seed)
        self.seconds = seconds
        self.until = time.monotonic() + until
        self.members = []
        self.load = None
        self.ids = {}       # of voters: {id: title}
        self.faults = []
        self.missed = False  # the server that the present change is about was broken

    def table(self):
        return table(len(self.members), self.site.options.get("etcd", {}).get("voters", 3))

    # what etcd says

    def listed(self):
        """Its members as any voter lists them now, without a question to the others."""
        for member in self.site.cluster.members:
            if member.running and not member.process.stopped:
                try:
                    return member.server.client().call_at(
                        member.url, "/v3/cluster/member/list", {"linearizable": False}, 1)["members"]
                except OSError:
                    pass
        return []

    def state(self):
        """Both lists as a short text: learners in brackets, "+" for a member that has not started."""
        def words(members):
            return " ".join(sorted(f"({m.get('name') or '+'})" if m.get("learner") else m.get("name") or "+"
                                   for m in members))
        there = words({**m, "learner": m.get("isLearner")} for m in self.listed())
        key = None
        for member in self.site.cluster.members:
            if member.running and not member.process.stopped:
                try:
                    key = member.server.client([member.url]).local(self.site.key("etcd/members"))
                    break
                except OSError:
                    pass
        record = json.loads(key.value) if key else {"members": []}
        told = words({**m, "name": m["name"] if m.get("client") else ""} for m in record["members"])
        if "restart" in record:
            told += f", {record['restart']['name']} is to restart"
        return f"{there} / {told}" if there else ""

    # faults

    def roles(self, subject):
        """{what a server is: the server}, of those that are members already."""
        running = [m for m in self.members if m.running]
        roles = {}
        for member in running:
            try:
                leader = member.raw_show().get("leader")
                roles["the leader"] = next(m for m in running if m.title == leader)
                break
            except (*NOT_YET, StopIteration):
                pass
        for member in running:
            try:
                status = member.etcd.status()
                if status.get("leader") == status["header"]["member_id"]:
                    roles["etcd's leader"] = member
            except NOT_YET:
                pass
        if subject.running:
            roles["the one that it is about"] = subject
        others = [m for m in running if m not in roles.values()]
        if others:
            roles["a bystander"] = self.random.choice(others)
        return roles

    def break_one(self, change, state, subject):
        if self.always:
            roles = {"as always": m for m in self.site.agents if m.title == self.always[0] and m.running}
        else:
            roles = self.roles(subject)
        if not roles:
            return
        role = self.random.choice(sorted(roles))
        server = roles[role]
        fault = self.always[1] if self.always else self.random.choice(sorted(FAULTS))
        seconds = self.random.choice(self.seconds)
        begin, end = FAULTS[fault]
        # two voters don't wait for a third server that is off: one of them becomes a learner
        self.missed |= server is subject
        self.faults.append(f"{change}; {state}: {server.title} ({role}) {fault} for {seconds} s")
        self.site.note(f"FAULT {self.faults[-1]}")
        time.sleep(self.random.choice((0, 0, 0.1, 0.3)))
        begin(self, server)
        time.sleep(seconds)
        end(self, server)
        self.site.note(f"{server.title} is well again")
        try:
            self.load.goes_on(1)
        except Timeout as error:
            raise AssertionError(f"after {self.faults[-1]}: {error}") from error

    # changes

    def change(self, title, subject, act, faults=6):
        """act() is repeated until it raises nothing; a state that is new in this change brings a fault, up to that
        number. Then everything is as it should be."""
        self.site.note(f"CHANGE {title}")
        self.missed = False
        doing = Act(self, title, act)
        seen = {self.state()}
        left = None
        try:
            while left is None or time.monotonic() < left:
                state = self.state()
                if state and state not in seen:
                    seen.add(state)
                    self.site.note(f"state {state}")
                    if (faults > 0 or self.always) and time.monotonic() < self.until:
                        faults -= 1
                        self.break_one(title, state, subject)
                        left = None
                if left is None:
                    left = time.monotonic() + EVENTUALLY
                if doing.over and self.is_complete():
                    return
                time.sleep(0.02)
            raise AssertionError(f"not completed: {title}; {doing.error if not doing.over else self.why()}; "
                                 f"faults: {self.faults}")
        finally:
            doing.ended = True

    def why(self):
        try:
            voters, learners = self.site.voters()
        except NOT_YET as error:
            return error
        running = {m.name for m in self.site.cluster.members if m.running}
        return f"etcd has the voters {voters} and the learners {learners}, and runs on {running}"

    def is_complete(self):
        try:
            self.site.wait_voters(*self.table(), deadline=0)
            return True
        except AssertionError:
            return False

    def judge(self, replaced=()):
        """After a change. replaced: the servers whose etcd members may be others now."""
        for server in self.members:
            wait_until(server.answers, f"{server.title} to answer on its socket")
        self.site.settled(self.members)
        self.site.wait_voters(*self.table())
        listed = {int(m["ID"]): m for m in self.listed()}
        lost = [f"{title} ({member:x})" for member, title in self.ids.items()
                if member not in listed and title not in {s.title for s in replaced}]
        assert self.missed or not lost, f"voters were removed without a reason: {lost}; faults: {self.faults}"
        self.ids = {number: m["name"] for number, m in listed.items() if not m.get("isLearner")}
        for server in self.members:
            for folder in glob.glob(server.etcd_path("data-*")):
                assert member_of(folder) not in listed, f"{folder} was set aside, but is that of a member"
        self.load.check()

    # ---- the changes themselves ----

    def go(self, changes):
        """changes: words of CHANGES. The first server is there already, with its first node."""
        first = self.site.agent("mgt1", name="mgt1")
        first.run("nodedefine n1")
        self.members = [first]
        self.load = Load(self.site, self.members)
        try:
            for change in changes:
                CHANGES[change](self)
        finally:
            self.load.stop()
        self.load.judge(gap=max(self.seconds) + RECOVERY)
        self.site.seen(f"{len(self.faults)} faults")

    def anyone(self, but=None):
        """A member that can be asked now."""
        running = [m for m in self.members if m is not but and m.running and not m.process.stopped]
        assert running, "nobody is there to ask"
        return running[int(time.monotonic()) % len(running)]

    def keepers(self):
        """The servers of the voters."""
        return [m for m in self.members if m.title in self.ids.values()]

    def join(self, title=None):
        """A new server."""
        title = title or f"mgt{len(self.members) + 1}"
        joiner = self.site.agent(title)
        invitation = []

        def act():
            if not invitation:
                inviter = self.anyone()
                invitation[:] = inviter, inviter.invite(title)
            inviter, token = invitation
            assert joiner.running, "it does not run"
            answer = joiner.join(inviter, token)
            if answer.rc and "Invalid token" in answer.err:
                invitation.clear()
            assert answer.rc == 0 or "already" in answer.err, answer
            self.members.append(joiner)
            self.load.members.append(joiner)
        self.change(f"{title} joins", joiner, act)
        self.judge()

    def reinstall(self):
        """A server with another disk, and its four files."""
        server = self.random.choice(self.members)
        server.power_off()
        server.reinstall()
        server.power_on(wait=False)
        self.change(f"{server.title} has lost its disk", server, lambda: None)
        self.judge([server])

    def replace(self):
        """A server that is lost is deleted, and a new one gets its name."""
        server = self.random.choice(self.members)

        def act():
            answer = self.anyone().collective("delete", server.title)
            assert answer.rc == 0 or "is no longer a member" in answer.err, answer
        self.members.remove(server)
        self.load.members.remove(server)
        server.power_off()
        self.change(f"{server.title} is deleted", server, act)
        # of two servers that are left only one has a voter
        self.judge([server, *self.members])
        self.site.agents.remove(server)
        shutil.rmtree(server.home)
        self.join(server.title)

    def outlast(self):
        """A server is gone for longer than etcd.replace_after, and a fourth one has taken its place when it returns."""
        server = self.random.choice(self.keepers())
        server.power_off()
        self.change(f"{server.title} is gone for long", server, lambda: None)
        server.power_on(wait=False)
        self.judge([server])

    def rekey(self):
        def act():
            told = self.anyone().ask("rekey", timeout=5)
            assert "in progress" in told.get("error", ""), told

        def is_over(member):
            facts = member.ask("rekey", query=True)
            assert facts["stage"] == "idle" and "note" not in facts, facts
            return True
        self.change("the collective key is changed", self.random.choice(self.members), act)
        for member in self.members:
            wait_until(lambda m=member: is_over(m), f"{member.title} to know of no change of the key")
        self.judge()

    def move(self):
        """A server that keeps the database gets another address."""
        server = self.random.choice(self.keepers())
        server.power_off()
        self.site.wire.readdress(server.host)
        server.power_on(wait=False)

        def known():
            assert any(server.host.ip in m["peerURLs"][0] for m in self.listed()), "etcd lists another address"
        self.change(f"{server.title} has another address", server, known)
        self.judge()

    def upgrade(self):
        for member in self.members:
            member.install("3.5")

        def upgraded():
            for member in self.members:
                assert member.etcd.status()["version"].startswith("3.5"), f"{member.title} has the old one"
        self.change("etcd was upgraded", self.random.choice(self.members), upgraded)
        self.judge()


CHANGES = {
    "join": Journey.join,
    "reinstall": Journey.reinstall,
    "replace": Journey.replace,
    "outlast": Journey.outlast,
    "rekey": Journey.rekey,
    "move": Journey.move,
    "upgrade": Journey.upgrade,
}
