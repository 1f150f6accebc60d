"""A site that has configured no etcd: its members run their own.

OwnSite has all its servers on this host, each with a loopback address of its own, so all of them use the default ports
for etcd. OwnLab has each server, with its etcd, on a host of a wire (netns.py). Which etcd a server has installed is said
by install(); a later call is an upgrade of its package.

The supervisor and etcd outlive the agent (detached.py). The test reaches each etcd with the certificate that its server
has, and on a wire by a way that no fault touches."""

import contextlib
import datetime
import json
import os
import re
import shutil
import time
import types

from . import detached
from .agent import SANITIZER_REPORT, Agent
from .etcd import etcd_binary
from .etcdclient import EtcdClient
from .netns import Wire, why_not
from .ports import free_network, release
from .required import missing
from .wait import wait_until
from .wal import cluster_of
from .wirelab import AGENT_PORT
from .world import World


# What a server says while etcd starts or changes its members. The error asks for the same command again.
NOT_READY = re.compile("does not answer yet|was started, but does not answer|run the same command again|"
                       "cannot take a member now|does not have quorum")
# Seconds. A server that joins may first wait for its present collective.
COMMAND_TIMEOUT = 120


def _stamp(line):
    """When a line of a log was written, as time.monotonic() was then."""
    try:
        return datetime.datetime.fromisoformat(line[:23]).timestamp() - time.time() + time.monotonic()
    except ValueError:
        return time.monotonic()


class ServerEtcd:
    """The etcd of a server, with what other parts of the harness want of an Etcd (etcd.py)."""

    def __init__(self, server):
        self.server = server
        self._process = detached.Detached(0, detached.ETCD, server.home)

    @property
    def name(self):
        return self.server.title

    @property
    def process(self):
        if not self._process.running:
            self._process = next(iter(detached.find(self.server.home, detached.ETCD)), self._process)
        return self._process

    @property
    def running(self):
        return self.process.running

    @property
    def config(self):
        """What etcd was told; {} before it has ever run."""
        try:
            with open(self.server.etcd_path("etcd.json"), encoding="utf-8") as f:
                return json.load(f)
        except FileNotFoundError:
            return {}

    @property
    def url(self):
        """Where the test finds it."""
        assert self.config, f"the etcd of {self.name} has never run"
        return self.server.way_to(self.config["listen-client-urls"].split(",")[0])

    @property
    def peer_url(self):
        return self.server.way_to(self.config["listen-peer-urls"].split(",")[0])

    @property
    def cluster_id(self):
        """Of the data that it would start with; None: there are none."""
        return cluster_of(self.server.etcd_path("data"))

    def status(self):
        return self.server.client().status_at(self.url)

    @property
    def log(self):
        """What the supervisor wrote, with etcd's lines, as World.dump() wants it."""
        text = ""
        for name in ("log.old", "log"):
            try:
                with open(self.server.etcd_path(name), encoding="utf-8", errors="replace") as f:
                    text += f.read()
            except FileNotFoundError:
                pass
        return [types.SimpleNamespace(text=text, lines=[(_stamp(line), line) for line in text.splitlines()])]


class Server(Agent):
    """A server with its agent and, if the collective wants it, an etcd."""

    def __init__(self, world, title, host=None, which="default", **kwargs):
        super().__init__(world, title, [], **kwargs)
        self.host = host
        self.etcd = ServerEtcd(self)
        self.etcd_folder = os.path.join(self.home, "etcd")  # as the test finds it
        self.off_at = 0  # when it had lost its power last
        etcd = self.config["etcd"]
        del etcd["endpoints"], etcd["allow_loopback"]
        etcd["program"] = os.path.join(self.home, "bin", "etcd")
        etcd["supervisor"] = os.path.join(self.home, "etcd.sock")
        self.config["paths"]["etcd_dir"] = self.etcd_folder
        if which:
            self.install(which)

    def install(self, which):
        """That version's programs, as a package brings them: what runs goes on."""
        binary = etcd_binary(which)
        if not binary:
            missing("no etcd 3.5 at hand: ETCD_35 is not set")
        self.use_programs(os.path.dirname(os.path.abspath(binary)))

    def use_programs(self, folder):
        link = os.path.join(self.home, "bin")
        os.symlink(folder, link + "~")
        os.replace(link + "~", link)

    def etcd_path(self, *parts):
        return os.path.join(self.etcd_folder, *parts)

    def way_to(self, url):
        """The same server and port, from where the test is."""
        if not self.host:
            return url
        scheme, address = url.split("://")
        name, port = address.rsplit(":", 1)
        return f"{scheme}://127.0.0.1:{self.host.relay(int(port), name)}"

    @property
    def server(self):
        return self.host.ip if self.host else super().server

    def client(self, urls=None, files=None):
        """A client of etcd with this server's certificate, or with what `files` has (ca.pem, server.pem)."""
        folder = files or self.etcd_path()
        made = EtcdClient(urls or [self.etcd.url], os.path.join(folder, "ca.pem"),
                          [os.path.join(folder, "server.pem")])
        # the way of the test may lead through another address than the certificate has
        made.context.check_hostname = False
        return made

    # its commands

    def collective(self, *args, **kwargs):
        """Repeated only while the site is set up (OwnSite.set_up); a test sees each failure that a user would."""
        kwargs.setdefault("timeout", COMMAND_TIMEOUT)
        if not self.world.setting_up:
            return super().collective(*args, **kwargs)

        def answered():
            answer = Agent.collective(self, *args, **kwargs)
            assert answer.rc == 0 or not NOT_READY.search(answer.err), answer
            return answer
        return wait_until(answered, 60, "etcd to be ready for a command")

    # faults

    def power_off(self):
        """Agent, supervisor and etcd are gone at one moment. On a wire nobody hears the end of a connection."""
        if self.host:
            self.world.wire.isolate(self.host)
        self.process.expected_exit = True
        detached.kill(self.home)
        self.kill()
        self.off_at = time.monotonic()

    def power_on(self, wait=True):
        if self.host:
            self.world.wire.rejoin(self.host)
        return self.start(wait)

    def reinstall(self):
        """Another disk, and the four files from a backup of just now. Switch it off before."""
        self.restore(self.backup())

    def restore(self, backup):
        """The same, with files that backup() has returned earlier."""
        for folder in (self.config_dir, self.state_dir, self.etcd_path()):
            shutil.rmtree(folder, ignore_errors=True)
        for folder in (self.config_dir, self.state_dir, self.path("cfg")):
            os.mkdir(folder, 0o700)
        for name, content in backup.items():
            with open(os.open(self.path(name), os.O_WRONLY | os.O_CREAT, 0o600), "wb") as f:
                f.write(content)

    def backup(self):
        """{name: content} of the four files that a reinstalled member needs."""
        found = {}
        for name in ("privkey.pem", "srvcert.pem", "cfg/collective", "cfg/myname"):
            with open(self.path(name), "rb") as f:
                found[name] = f.read()
        return found


class OwnCluster:
    """The etcd of all servers together, with what a World wants of an EtcdCluster."""

    tls, client_cert, auth, prefix = "", None, False, "/confluent/"

    def __init__(self, site):
        self.site = site

    @property
    def members(self):
        return [server.etcd for server in self.site.agents if server.etcd.config]

    def client_of(self, urls):
        """With a certificate of a server that is a member: of one whose etcd runs, if there is any."""
        servers = sorted((m.server for m in self.members), key=lambda s: not s.etcd.running)
        assert servers, "no server has an etcd yet"
        return servers[0].client(urls)

    @property
    def client(self):
        return self.client_of([m.url for m in self.members if m.running and not m.process.stopped])

    def shut_down(self):
        """OwnSite.end_agents() has done it."""


class OwnSite(World):
    """installed: which etcd the servers have, by turns: "default" or "3.5". options: sections of options for all."""

    def __init__(self, installed=("default",), env=(), **options):
        self.setting_up = False
        self.installed = installed
        self.env = dict(env)  # of all agents
        self.network = free_network()
        super().__init__()
        self.options = options
        self.warden = detached.Warden(self.folder)

    def make_cluster(self, etcds, **cluster):
        return OwnCluster(self)

    def agent(self, title, start=True, **kwargs):  # pylint: disable=arguments-differ
        kwargs.setdefault("which", self.installed[len(self.agents) % len(self.installed)])
        made = self.place(title, **kwargs)
        made.env.update(self.env)
        self.agents.append(made)
        if start:
            made.start()
        return made

    def place(self, title, **kwargs):
        made = Server(self, title, **kwargs)
        made.config["member"]["address"] = self.address(len(self.agents) + 1)
        return made

    def address(self, number):
        return f"{self.network}.{number}"

    @contextlib.contextmanager
    def set_up(self):
        """For commands that only build the site on which the test begins."""
        self.setting_up = True
        try:
            yield
        finally:
            self.setting_up = False

    def collective(self, size=3, **kwargs):
        with self.set_up():
            return super().collective(size, **kwargs)

    def settled(self, members, deadline=120):
        return super().settled(members, deadline)

    # etcd as it is

    def voters(self):
        """What etcd says itself: ({titles of the voters}, {titles of the learners}). One that has not started has no
        name yet; it counts as None."""
        urls = {m.config["initial-advertise-peer-urls"]: m.name for m in self.cluster.members}
        voters, learners = set(), set()
        for member in self.etcd.call("/v3/cluster/member/list", {})["members"]:
            title = urls.get(member["peerURLs"][0]) if member.get("name") else None
            (learners if member.get("isLearner") else voters).add(title)
        return voters, learners

    def wait_voters(self, voters, learners=0, deadline=120):
        """Waits until etcd has that many of each, and runs on their servers and on no others; the titles of the voters."""
        def there():
            seen = self.voters()
            running = {m.name for m in self.cluster.members if m.running}
            assert [len(s) for s in seen] == [voters, learners] and seen[0] | seen[1] == running, (seen, running)
            assert all(m.status().get("leader", "0") != "0" for m in self.cluster.members if m.running)
            return seen[0]
        return wait_until(there, deadline, f"etcd to have {voters} voters and {learners} learners", every=0.1)

    def grown(self, size=3, **kwargs):
        """mgt1, mgt2, … in one collective, and etcd has grown with it."""
        members = self.collective(size, **kwargs)
        wanted = self.options.get("etcd", {}).get("voters", 3)
        self.wait_voters(*table(size, wanted))
        return members

    @staticmethod
    def saved(members):
        """Waits until each member's copy on disk has what any of them knows now: a loss of power takes the last second of it."""
        def there(member, revision):
            return int(member.raw_show(True)["database"]["copy_revision"]) >= revision
        newest = max(int(member.raw_show(True)["database"]["revision"]) for member in members)
        for member in members:
            wait_until(lambda m=member: there(m, newest), 30, f"the copy on the disk of {member.title}")

    # the end of a test

    def end_agents(self):
        found = super().end_agents()
        return found + [f"{one} of {one.folder} did not end" for one in detached.end(self.folder)]

    def complaints(self):
        return super().complaints() + [
            f"{m.name}: a sanitizer or assertion spoke beside etcd:\n{m.log[0].text}"
            for m in self.cluster.members if SANITIZER_REPORT.search(m.log[0].text)]

    def shut_down(self):
        try:
            return super().shut_down()
        finally:
            self.warden.close()


class OwnLab(OwnSite):
    """Each server on a host of a wire. Nothing is said about its address: it is found out when joining."""

    def __init__(self, seed=1, **kwargs):
        reason = why_not()
        if reason:
            missing(reason)
        self.wire = Wire(seed)
        super().__init__(**kwargs)

    def place(self, title, **kwargs):
        made = Server(self, title, host=self.wire.host(title), **kwargs)
        release(made.port)
        made.port = AGENT_PORT
        made.enter = made.host.enter
        del made.config["member"]["address"], made.config["member"]["port"]
        return made

    def shut_down(self):
        self.wire.heal()
        try:
            return super().shut_down()
        finally:
            self.wire.close()


def table(servers, wanted=3):
    """(voters, learners) that so many servers have, as in agent/logic/core/voters.h."""
    if servers < 3:
        return 1, servers - 1
    return (wanted if servers >= wanted else 3), 0
