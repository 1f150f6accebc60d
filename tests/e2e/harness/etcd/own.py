"""Servers with the built-in etcd. install() says which etcd a server has; a later call is an upgrade of its package.

The supervisor and etcd outlive the agent (detached.py). The test reaches each etcd with the certificate that its server
has, and on a wire by a way that no fault touches."""

import datetime
import json
import os
import re
import shutil
import time
import types

from ..base.required import missing
from ..base.wait import wait_until
from ..member.agent import Agent
from . import detached
from .cluster import etcd_binary
from .etcdclient import EtcdClient, EtcdError
from .wal import cluster_of

# What a server says while etcd starts or changes its members. The error asks for the same command again.
NOT_READY = re.compile("(does not answer|is not responding) yet|was started, but (does not answer|is not responding)|"
                       "run the same command again|has not reported yet which servers|"
                       "cannot take a member now|cannot accept a new member|does not have quorum")


def _stamp(line):
    """When a line of a log was written, as time.monotonic() was then."""
    try:
        return datetime.datetime.fromisoformat(line[:23]).timestamp() - time.time() + time.monotonic()
    except ValueError:
        return time.monotonic()


class ServerEtcd:
    """The etcd of a server, with what other parts of the harness want of an Etcd (cluster.py)."""

    def __init__(self, server):
        self.server = server
        self._process = detached.Detached(0, detached.ETCD, server.home)

    @property
    def name(self):
        return self.server.title

    @property
    def host(self):
        return self.server.host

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
        """Where the test finds it. Another thread may replace the disk at any time, which is no fault of the caller."""
        config = self.config
        if not config:
            raise EtcdError(f"the etcd of {self.name} has never run on this disk")
        return self.server.way_to(config["listen-client-urls"].split(",")[0])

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
        """What the supervisor wrote, with etcd's lines, as Site.dump() wants it."""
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

    def __init__(self, world, title, which="default", **kwargs):
        super().__init__(world, title, [], **kwargs)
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
        # OpenSSL opens the file for the certificate and again for the key, and the agent may replace it in between.
        with open(os.path.join(folder, "server.pem"), "rb") as pair:
            made = EtcdClient(urls or [self.etcd.url], os.path.join(folder, "ca.pem"),
                              [f"/proc/self/fd/{pair.fileno()}"])
        # the way of the test may lead through another address than the certificate has
        made.context.check_hostname = False
        return made

    # its commands

    def collective(self, *args, **kwargs):
        """Repeated only while the site is set up (Site.set_up); a test sees each failure that a user would."""
        if not self.world.setting_up:
            return super().collective(*args, **kwargs)

        def answered():
            answer = Agent.collective(self, *args, **kwargs)
            assert answer.rc == 0 or not NOT_READY.search(answer.err), answer
            return answer
        return wait_until(answered, "etcd to be ready for a command")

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
    """The etcd of all servers together, with what a Site wants of an EtcdCluster."""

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


def table(servers, wanted=3):
    """(voters, learners) that so many servers have, as in agent/logic/core/voters.h."""
    if servers < 3:
        return 1, servers - 1
    return (wanted if servers >= wanted else 3), 0
