"""Where the etcd of a Site runs."""

import os
import tempfile

from ..base.ports import release
from ..member.agent import SANITIZER_REPORT, Agent
from ..network.networks import put_on
from . import detached
from .cluster import Etcd, EtcdCluster
from .own import OwnCluster, Server, table

CLIENT_PORT, PEER_PORT = 2379, 2380  # of an external etcd on a wire
# member.ttl in seconds. The shipped lease ends on a busy machine although nothing has failed, so only tests that wait
# for its end get a short one: see the fixture `short_leases`.
LONG_TTL = 30


class BuiltIn:
    """The members run it (own.py). installed: the servers' versions by turns, "default" or "3.5". options: of the
    section etcd."""

    ttl = LONG_TTL
    short_ttl = 8  # each server has an etcd to run, too

    def __init__(self, installed=("default",), **options):
        self.installed, self.options = installed, options

    def make_cluster(self, site):
        site.cleanup.callback(detached.Warden(site.folder).close)
        return OwnCluster(site)

    def make_agent(self, site, title, **kwargs):
        kwargs.setdefault("which", self.installed[len(site.agents) % len(self.installed)])
        agent = Server(site, title, **kwargs)
        member = agent.config["member"]
        if site.wire:
            put_on(agent, site.wire.host(title))
            # It finds its address when it joins.
            del member["address"], member["port"]
        else:
            site.network.place(agent, len(site.agents) + 1)
        return agent

    def wait_grown(self, site, size):
        site.wait_voters(*table(size, self.options.get("voters", 3)))

    def stop(self, site):
        """Called when the agents have ended. Returns complaints."""
        found = [f"{one} of {one.folder} did not end" for one in detached.end(site.folder)]
        return found + [f"{m.name}: a sanitizer or assertion spoke beside etcd:\n{m.log[0].text}"
                        for m in site.cluster.members if SANITIZER_REPORT.search(m.log[0].text)]


class WireEtcd(Etcd):
    """An etcd on a host of the wire."""

    def __init__(self, cluster, name, host):
        super().__init__(cluster, name)
        release(self.client_port)
        release(self.peer_port)
        self.host = host
        self.enter = host.enter
        self.client_port = host.relay(CLIENT_PORT)
        self.peer_port = PEER_PORT

    @property
    def member_url(self):
        return f"http://{self.host.ip}:{CLIENT_PORT}"

    @property
    def listen_urls(self):
        return f"{self.member_url},http://127.0.0.1:{CLIENT_PORT}"

    @property
    def peer_url(self):
        return f"http://{self.host.ip}:{PEER_PORT}"


class External:
    """The test runs it: e1, e2, …. cluster: further arguments of EtcdCluster.

    On loopback an agent reaches each etcd through a proxy of its own. On a wire each etcd has a host, which with
    `together` is also that of the agent with its number, as at small sites."""

    ttl = LONG_TTL
    short_ttl = 5
    options = {}

    def __init__(self, size=1, together=False, **cluster):
        self.size, self.together, self.arguments = size, together, cluster

    def make_cluster(self, site):
        arguments = dict(self.arguments)
        if site.wire:
            arguments["make"] = lambda cluster, name: WireEtcd(cluster, name, site.wire.host(name))
        made = EtcdCluster(os.path.join(site.folder, "etcd"), self.size, **arguments)
        site.cleanup.callback(made.shut_down)
        return made

    def make_agent(self, site, title, proxied=True, **kwargs):
        etcds = site.cluster.members
        if site.wire:
            agent = Agent(site, title, [etcd.member_url for etcd in etcds], **kwargs)
            put_on(agent, etcds[len(site.agents)].host if self.together else site.wire.host(title))
            agent.config["member"].update(address=agent.host.ip, port=agent.port)
            return agent
        proxies = [site.net.proxy(etcd.client_port, f"{title}-{etcd.name}") for etcd in etcds if proxied]
        ports = [proxy.port for proxy in proxies] or [etcd.client_port for etcd in etcds]
        agent = Agent(site, title, [f"{site.cluster.scheme}://127.0.0.1:{port}" for port in ports], **kwargs)
        agent.proxies = proxies
        return agent

    def wait_grown(self, site, size):
        """Its size does not depend on the collective."""

    def stop(self, site):
        return []


class Migrating(BuiltIn):
    """The servers can use either kind, and begin with an external etcd unless `external` is false. After a migration
    the test sets the site's `cluster` to `built_in` or to one of `externals`. cluster: as for External."""

    def __init__(self, external=True, **cluster):
        super().__init__()
        self.begins_external, self.arguments = external, cluster
        self.cleanup = self.built_in = None
        self.externals = []

    def make_cluster(self, site):
        self.cleanup, self.built_in = site.cleanup, super().make_cluster(site)
        if site.wire:
            self.arguments["make"] = lambda cluster, name: WireEtcd(cluster, name, site.wire.host(name))
        return self.new_external() if self.begins_external else self.built_in

    def wait_grown(self, site, size):
        if site.cluster is self.built_in:
            super().wait_grown(site, size)

    def new_external(self):
        # An etcd below the site's folder would count as a built-in one.
        folder = self.cleanup.enter_context(tempfile.TemporaryDirectory(prefix="co-"))
        self.externals.append(EtcdCluster(folder, **self.arguments))
        self.cleanup.callback(self.externals[-1].shut_down)
        return self.externals[-1]

    def make_agent(self, site, title, **kwargs):
        agent = super().make_agent(site, title, **kwargs)
        if site.cluster in self.externals:
            self.configure(agent, site.cluster)
        return agent

    @staticmethod
    def configure(member, external):
        """As an administrator writes it into collective.conf; None: takes it out."""
        member.config["etcd"].pop("endpoints", None)
        member.config["etcd"].pop("allow_loopback", None)
        if external:
            etcd = external.members[0]
            member.config["etcd"].update(endpoints=[etcd.member_url if member.host else etcd.url], allow_loopback=True)
            member.use_etcd(external)
        member.write_config()
