"""A whole site: its servers, their etcd, the network between them, and their confluents.

Without arguments it is what we ship: the built-in etcd, and a confluent that follows each agent.

    etcd=       BuiltIn(), External(size, tls=, auth=, ...), Migrating()     etcd/hosting.py
    network=    Loopback(), Namespaces(), Recorded()                         network/networks.py
    confluent=  followers(), StandIns(), Deployers(), None                   confluent/confluents.py

start() and server() make servers with guard, bridge and confluent; collective() and agent() make agents alone."""

import contextlib
import os
import pathlib
import shutil
import tempfile
import time

from . import EVENTUALLY
from .base.wait import wait_until
from .confluent.confluents import followers
from .etcd import detached, keyspace
from .etcd.hosting import BuiltIn
from .member.agent import SANITIZER_REPORT
from .member.probing import set_probing
from .network.networks import Loopback, Namespaces
from .network.proxy import Network

DEFAULT = object()
KEEP = bool(os.environ.get("E2E_KEEP"))


class Site:
    """ttl: member.ttl in seconds. env: variables for all agents. probes: see member/probing.py.
    options: sections of options for all agents."""

    def __init__(self, etcd=BuiltIn(), network=None, confluent=DEFAULT, ttl=None, env=(), probes=False, **options):
        self.hosting = etcd
        self.confluents = followers() if confluent is DEFAULT else confluent
        self.network = network or (Namespaces() if self.confluents and self.confluents.needs_wire else Loopback())
        self._ttl = ttl
        self.env, self.probes = dict(env), probes
        self.options = {"etcd": dict(etcd.options), **options}
        self.agents, self.servers = [], []
        self.tokens, self.notes = [], []
        self.marks = 0
        self.setting_up = False
        self.began = time.monotonic()
        self.cleanup = contextlib.ExitStack()
        try:
            self.wire = self.network.open(self.cleanup)
            self.folder = tempfile.mkdtemp(prefix="co-")  # short, because the path of a socket has a limit
            if not KEEP:
                self.cleanup.callback(shutil.rmtree, self.folder, ignore_errors=True)
            self.net = Network()
            self.cleanup.callback(self.net.shut_down)
            self.cluster = etcd.make_cluster(self)
            self.cleanup.callback(detached.kill, self.folder)
            if self.confluents:
                self.confluents.attach(self)
        except BaseException:
            self.cleanup.close()
            raise

    @property
    def ttl(self):
        return self._ttl or self.hosting.ttl

    def note(self, text):
        self.notes.append((time.monotonic(), text))

    def seen(self, text):
        """A figure that a test has measured: noted, and appended to the file that E2E_SEEN names."""
        self.note(text)
        if os.environ.get("E2E_SEEN"):
            test = os.environ.get("PYTEST_CURRENT_TEST", "").split("::")[-1].split(" ")[0]
            with open(os.environ["E2E_SEEN"], "a", encoding="utf-8") as f:
                f.write(f"{test}: {text}\n")

    @contextlib.contextmanager
    def set_up(self):
        """For commands that only build the site on which the test begins."""
        self.setting_up = True
        try:
            yield
        finally:
            self.setting_up = False

    # agents

    def agent(self, title, start=True, prepare=None, **kwargs):
        """A further agent, standalone. `prepare` is called with it before its start."""
        made = self.hosting.make_agent(self, title, **kwargs)
        made.env.update(self.env)
        set_probing(made, self.probes)
        self.agents.append(made)
        if prepare:
            prepare(made)
        if start:
            made.start()
        return made

    def found(self, name="mgt1", **kwargs):
        """A standalone agent that founds a collective by its first invitation."""
        first = self.agent(name, name=name, **kwargs)
        token = first.invite("mgt2")
        wait_until(first.is_active, f"{name} to be active after founding")
        return first, token

    def add(self, inviter, name, *args, **kwargs):
        """A further member, invited by `inviter`."""
        joiner = self.agent(name, **kwargs)
        answer = joiner.join(inviter, inviter.invite(name, *args))
        assert answer.rc == 0, answer
        return joiner

    def join(self, agent, *options):
        """To mgt1, which runs. options: of the invitation."""
        answer = agent.join(self.agents[0], self.agents[0].invite(agent.title, *options))
        assert answer.rc == 0, answer

    def collective(self, size=3, **kwargs):
        """mgt1 (the leader), mgt2, …, all active and known to each other."""
        with self.set_up():
            first, token = self.found(**kwargs)
            members = [first]
            for number in range(2, size + 1):
                joiner = self.agent(f"mgt{number}", **kwargs)
                if number > 2:
                    token = members[-1].invite(joiner.title)
                answer = joiner.join(members[-1], token)
                assert answer.rc == 0, answer
                members.append(joiner)
        self.settled(members)
        return members

    def grown(self, size=3, **kwargs):
        """The same, and a built-in etcd has grown with the collective."""
        members = self.collective(size, **kwargs)
        self.hosting.wait_grown(self, size)
        return members

    def settled(self, members, deadline=EVENTUALLY):
        """All of them agree that all of them are active, and on the leader, who is returned."""
        def agreed():
            names = sorted(m.raw_show()["name"] for m in members)
            leaders = set()
            for member in members:
                assert member.holds_lease(), f"{member.title} holds no lease"
                facts = member.raw_show()
                active = sorted([facts["leader"], *facts["active"]])
                if not facts["quorum"] or active != names:
                    raise AssertionError(f"{member.title} says {facts}")
                leaders.add(facts["leader"])
            return len(leaders) == 1 and next(m for m in members if m.raw_show()["name"] in leaders)
        return wait_until(agreed, f"{[m.title for m in members]} to agree that all are active", deadline=deadline)

    def acting_leaders(self, members):
        """Titles of those who say of themselves that they lead, with quorum."""
        found = []
        for member in members:
            if member.running and not member.process.stopped:
                facts = member.raw_show()
                if facts.get("quorum") and facts.get("leader") == facts.get("name"):
                    found.append(member.title)
        return found

    @staticmethod
    def saved(members):
        """Waits until each member's cache on disk has what any of them knows now. A power cut takes its last second."""
        def there(member, revision):
            return int(member.raw_show(True)["database"]["copy_revision"]) >= revision
        newest = max(int(member.raw_show(True)["database"]["revision"]) for member in members)
        for member in members:
            wait_until(lambda m=member: there(m, newest), f"the copy on the disk of {member.title}")

    def run(self, line, *arguments):
        return self.agents[0].run(line, *arguments)

    # servers whose confluents follow

    def server(self, title):
        """A further one, not started."""
        assert self.confluents, "this site was made with confluent=None"
        self.servers.append(self.confluents.add(self.agent(title, start=False, name=title)))
        return self.servers[-1]

    def start_servers(self, size):
        """mgt1, mgt2, … in one collective without nodes."""
        with self.set_up():
            for number in range(1, size + 1):
                server = self.server(f"mgt{number}")
                server.revive()
                if number > 1:
                    self.join(server.agent)
                else:
                    server.agent.invite("mgt2")
                    wait_until(server.agent.is_active, "mgt1 to found the collective")
        self.hosting.wait_grown(self, size)
        self.settled([server.agent for server in self.servers])

    def start(self, size=3):
        """The same, and mgt1 manages n1 and its console, mgt2 manages n2, and so on."""
        self.start_servers(size)
        self.run("nodedefine probe")
        self.confluents.identify("probe")
        for number, server in enumerate(self.servers, 1):
            self.run(f"nodedefine n{number} collective.manager={server} collective.managercandidates=mgt[1:{size}]",
                     *self.confluents.bmc(f"n{number}"))
        self.serving()
        return self

    def serving(self, servers=None):
        """Waits until their confluents have all that was written so far, and serve every node."""
        # After a load the probe is urgent, and passes other nodes. Its second change queues behind them.
        for _ in range(2):
            self.pass_mark(servers or self.servers)

    def pass_mark(self, servers):
        self.marks += 1
        mark = f"mark{self.marks}"
        # a change of deployment.* would pass earlier ones
        wait_until(lambda: servers[0].agent.run(f"nodeattrib probe deployment.pendingprofile=mark info.note={mark}"),
                   "a write")
        for server in servers:
            def serves(server=server):
                server.restart_lost()
                # Serving resumes node by node, and the probe's change puts it ahead of the others.
                return (server.state()["following"] and server.value("probe", "info.note") == mark and
                        server.control("offer", "probe") and not server.muted_nodes())
            wait_until(serves, f"{server} to serve", every=0.05)

    def heal(self):
        for server in self.servers:
            server.agent.network("pass")
            server.revive()
        self.settled([server.agent for server in self.servers])
        self.serving()
        # An outage ends only when confluent has worked for a while. Until then the leader moves nodes away again.
        wait_until(lambda: not self.etcd.list(self.key("outages/")), "all members to be back in service")

    # what etcd has

    @property
    def etcd(self):
        return self.cluster.client

    def key(self, rest):
        return self.cluster.prefix + rest

    def stored(self, node, attribute):
        """The node's own value in etcd."""
        key = self.etcd.get(self.key(f"nodes/{node}/{attribute}"))
        return key and key.value

    def managers(self):
        """{node: its own collective.manager}, as etcd has it."""
        return {key.key.split("/")[-2]: key.value for key in self.etcd.list(self.key("nodes/"))
                if key.key.endswith("/collective.manager")}

    def end_lease(self, member):
        """As when its time is over, but at once."""
        self.etcd.revoke(self.etcd.get(self.key(f"active/{member.title}")).lease)

    def leader_key(self):
        return self.etcd.get(self.key("leader"))

    def leader_history(self, since=1):
        return self.etcd.history(self.key("leader"), since)

    def voters(self):
        """What etcd says itself: ({titles of the voters}, {titles of the learners}). One that has not started has no
        name yet; it counts as None."""
        urls = {m.config["initial-advertise-peer-urls"]: m.name for m in self.cluster.members}
        voters, learners = set(), set()
        for member in self.etcd.call("/v3/cluster/member/list", {})["members"]:
            title = urls.get(member["peerURLs"][0]) if member.get("name") else None
            (learners if member.get("isLearner") else voters).add(title)
        return voters, learners

    def wait_voters(self, voters, learners=0, deadline=EVENTUALLY):
        """Waits until the built-in etcd has that many of each, and runs nowhere else. Returns the voters' titles."""
        def there():
            seen = self.voters()
            running = {m.name for m in self.cluster.members if m.running}
            assert [len(s) for s in seen] == [voters, learners] and seen[0] | seen[1] == running, (seen, running)
            assert all(m.status().get("leader", "0") != "0" for m in self.cluster.members if m.running)
            return seen[0]
        return wait_until(there, f"etcd to have {voters} voters and {learners} learners", deadline=deadline, every=0.1)

    # faults of Namespaces

    @property
    def etcd_hosts(self):
        return [m.host for m in self.cluster.members]

    def cut_off(self, agent, etcds=None, **rule):
        """The agent's way to etcd (to all of it): down, or as the rule says."""
        self.wire.between([agent.host], etcds or self.etcd_hosts, **(rule or {"down": True}))

    def reconnect(self, agent):
        self.wire.between([agent.host], self.wire.hosts)

    def of_host(self, host):
        """The processes there."""
        return [x for x in (*self.cluster.members, *self.agents) if x.host is host]

    def power_off(self, host):
        """Nothing comes from there any more, no end of any connection either."""
        self.wire.isolate(host)
        for one in self.of_host(host):
            if one.running:
                one.kill()

    def power_on(self, host):
        self.wire.rejoin(host)
        for one in self.of_host(host):
            one.start()

    # the end of a test

    def complaints(self):
        """What is wrong whatever the test was about: sanitizer reports, crashes, secrets in logs."""
        found = []
        for agent in self.agents:
            for process in agent.log:
                if SANITIZER_REPORT.search(process.text):
                    found.append(f"{agent.title}: a sanitizer or assertion spoke:\n{process.text}")
                code = process.popen.poll()
                if code is not None and code < 0 and not process.expected_exit:
                    found.append(f"{agent.title}: ended by signal {-code}")
            for token in self.tokens:
                if token in agent.text:
                    found.append(f"{agent.title}: an invitation is in its log")
        found += [f"there is a {one}" for one in detached.find(self.folder, detached.SUPERVISOR)]
        return found

    def end_agents(self):
        """SIGTERM to all at once; those that can't end properly are reported."""
        found = []
        alive = [a for a in self.agents if a.running]
        for agent in alive:
            agent.cont()
            agent.network("pass")
            agent.process.expected_exit = True
            agent.process.signal(15)
        for agent in alive:
            try:
                code = agent.process.ended(15)
                if code != 0:
                    found.append(f"{agent.title}: exit status {code} after SIGTERM:\n{agent.process.text[-2000:]}")
            except AssertionError as error:
                found.append(str(error))
        return found

    def dump(self, since=0, until=float("inf")):
        """What happened, in order, for the report of a failed test."""
        lines = list(self.notes)
        for agent in self.agents:
            for process in agent.log:
                lines += [(t, f"[{agent.title}] {text}") for t, text in process.lines]
        for server in self.servers:
            for process in server.log:
                lines += [(t, f"[{server} {process.title}] {text}") for t, text in process.lines]
        for member in self.cluster.members:
            for process in member.log:
                lines += [(t, f"[etcd {member.name}] {text[:300]}")
                          for t, text in process.lines[-40:]]
        lines.sort(key=lambda entry: entry[0])
        traces = self.confluents.traces() if self.confluents else ""
        return "\n".join(f"{t - self.began:9.3f} {text}" for t, text in lines if since <= t <= until) + traces

    def shut_down(self):
        """Ends all processes, and returns the complaints."""
        with self.cleanup:
            found = self.confluents.stop() if self.confluents else []
            if self.wire:
                self.wire.heal()
            found += keyspace.complaints(self.cluster)
            found += self.end_agents() + self.hosting.stop(self) + self.complaints()
            for agent in self.agents:
                if agent.running:
                    agent.kill()
            if KEEP:
                pathlib.Path(self.folder, "site.log").write_text(self.dump() + "\n", "utf-8", "replace")
        return found
