"""A yes of --can-stop holds. In each round a site of three servers gets random faults, each server is asked about,
and one that got a yes loses power: writes have to go on, and it has to come back.

FAULT_SEED chooses the faults, their servers, and who is asked. FAULT_ROUNDS is the length of the long test."""

import concurrent.futures
import contextlib
import copy
import os
import random
import shutil

import pytest

from harness.base.wait import wait_until
from harness.etcd.hosting import CLIENT_PORT, PEER_PORT, External
from harness.member.edits import content, moved, option
from harness.member.findings import findings
from harness.network.networks import Namespaces

SEED = int(os.environ.get("FAULT_SEED", "1"))
ROUNDS = int(os.environ.get("FAULT_ROUNDS", "24"))


class Servers:
    """Each server has an agent and a voter of etcd."""

    def __init__(self, kind, new_site):
        self.external = kind == "external"
        self.random = random.Random(SEED)
        self.writes = self.stops = 0
        if self.external:
            self.world = new_site(etcd=External(3, together=True), network=Namespaces(SEED), confluent=None)
            self.servers = self.world.collective(3)
            self.ports = CLIENT_PORT, PEER_PORT
            for server, etcd in zip(self.servers, self.world.cluster.members):
                server.etcd = etcd
        else:
            self.world = new_site(network=Namespaces(SEED), confluent=None)
            self.servers = self.world.grown(3)
            self.ports = 13002, 13003
        self.wait_ok()
        self.servers[0].run("nodedefine n1-n3 collective.manager=mgt{n1} collective.managercandidates=mgt1,mgt2,mgt3")

    def others(self, server):
        return [other for other in self.servers if other is not server]

    def awake(self):
        return [server for server in self.servers if server.running and not server.process.stopped]

    def wait_ok(self):
        for server in self.servers:
            answer = server.collective("status", "--wait", "--timeout", "2m")
            assert answer.rc == 0, answer

    def power_off(self, server):
        if self.external:
            self.world.power_off(server.host)
        elif server.running:
            server.power_off()

    def power_on(self, server):
        if server.running:
            return
        if self.external:
            self.world.power_on(server.host)
        else:
            server.power_on()

    def takes_write(self, server):
        self.writes += 1
        return server.on_nodes("nodeattrib", "n1", f"info.note={self.writes}").rc == 0

    def granted(self):
        """The servers that get a yes."""
        asked = [self.random.choice(self.awake()) for _ in self.servers]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            answers = list(pool.map(lambda a, s: a.collective("status", "--can-stop", s.title), asked, self.servers))
        return [server for server, answer in zip(self.servers, answers) if answer.rc == 0]

    def play(self, faults):
        """One round. Each fault has a server of its own."""
        order = self.random.sample(self.servers, len(self.servers))
        placed = dict(zip(order, sorted(faults, key=ORDER.index)))
        self.world.seen(f"seed {SEED}: " + ", ".join(f"{s.title} {fault.__name__}" for s, fault in placed.items()))
        with contextlib.ExitStack() as on_disk:
            with contextlib.ExitStack() as passing:
                for server, fault in placed.items():
                    (on_disk if fault in ON_DISK else passing).enter_context(fault(self, server))
                    # The next fault may keep it from being asked. Then only what it has shared can count.
                    if fault in NO_START and len(faults) > 1:
                        wait_until(lambda s=server: all(reports_no_start(o, s) for o in self.servers), "a finding")
                # The boldest yes is tested. To stop a server that is of no use anyway proves least.
                order.sort(key=lambda s: (placed.get(s) not in ON_DISK, s in placed))
                stopped = min(self.granted(), key=order.index, default=None)
                self.world.seen(f"stopping {stopped.title if stopped else 'nobody'}")
                if stopped:
                    self.stops += 1
                    self.power_off(stopped)
                    wait_until(lambda: any(map(self.takes_write, self.awake())), f"a write without {stopped.title}")
                    self.power_on(stopped)
            if stopped:
                wait_until(lambda: self.is_back(stopped), f"{stopped.title} to come back")
        self.wait_ok()

    def is_back(self, server):
        return server.is_active() and self.takes_write(server) and self.world.cluster.client_of(
            [server.etcd.url]).get(self.world.key("collective"))


def reports_no_start(member, server):
    return any(row["member"] == server.title and row["id"] in ("files", "config_invalid", "next_start", "etcd_server")
               for row in findings(member))


# Faults that end before the stopped server has to be back.

@contextlib.contextmanager
def is_off(site, server):
    site.power_off(server)
    yield
    site.power_on(server)


@contextlib.contextmanager
def hanging(process):
    process.stop()
    yield
    if process.running:
        process.cont()


def agent_hangs(_, server):
    return hanging(server.process)


def etcd_hangs(_, server):
    return hanging(server.etcd.process)


@contextlib.contextmanager
def links(site, server, others, **rule):
    site.world.wire.between([server.host], [other.host for other in others], **rule)
    yield
    site.world.wire.heal()


def is_cut_off(site, server):
    return links(site, server, site.others(server), down=True)


def loses_one_link(site, server):
    return links(site, server, [site.random.choice(site.others(server))], down=True)


def drops_client_traffic(site, server):
    return links(site, server, site.others(server), down=True, port=site.ports[0])


def drops_peer_traffic(site, server):
    return links(site, server, site.others(server), down=True, port=site.ports[1])


@contextlib.contextmanager
def etcd_runs_alone(_, server):
    """As after a new installation."""
    etcd = server.etcd
    cluster, data = etcd.cluster, etcd.data
    etcd.kill()
    etcd.cluster, etcd.data = copy.copy(cluster), data + ".new"
    etcd.cluster.initial, etcd.cluster.token = f"{etcd.name}={etcd.peer_url}", "reinstalled"
    etcd.start()
    wait_until(etcd.healthy, "the new etcd to serve")
    yield
    etcd.kill()
    shutil.rmtree(etcd.data)
    etcd.cluster, etcd.data = cluster, data
    etcd.start()


# Faults on the disk, with which the stopped server has to come back.

@contextlib.contextmanager
def is_the_only_endpoint(site, server):
    def use(servers):
        for member in site.servers:
            member.config["etcd"]["endpoints"] = [one.etcd.member_url for one in servers]
            member.restart()
        site.world.settled(site.servers)
    use([server])
    yield
    use(site.servers)


def has_a_wrong_endpoint(_, server):
    return option(server, "etcd", "endpoints", [f"http://{server.host.ip}:{CLIENT_PORT + 10}"])


def has_a_wrong_option(site, server):
    return option(server, "member", *site.random.choice([("name", "mtg"), ("ttl", "soon")]))


def has_a_damaged_file(site, server):
    name = site.random.choice(["privkey.pem", "cfg/collective"])
    return content(server.path(name), lambda text: text[:len(text) // 2])


def lacks_its_etcd(_, server):
    return moved(os.path.join(server.home, "bin"))


def lacks_its_certificate(_, server):
    """The start makes a new one."""
    return moved(server.path("srvcert.pem"))


NO_START = [has_a_wrong_endpoint, has_a_wrong_option, has_a_damaged_file, lacks_its_etcd]
ON_DISK = [is_the_only_endpoint, lacks_its_certificate, *NO_START]
# Those that need a working site come first.
ORDER = [*ON_DISK, etcd_runs_alone, drops_client_traffic, drops_peer_traffic, loses_one_link, is_cut_off, etcd_hangs,
         agent_hangs, is_off]
IMPOSSIBLE = {"external": [lacks_its_etcd], "built-in": [is_the_only_endpoint, has_a_wrong_endpoint, etcd_runs_alone]}
BRIEF = {"external": [etcd_runs_alone, drops_peer_traffic, is_the_only_endpoint],
         "built-in": [drops_peer_traffic, has_a_damaged_file]}


@pytest.mark.takes(40)
@pytest.mark.essential
@pytest.mark.parametrize("kind", BRIEF)
def test_a_granted_stop_is_survived(kind, new_site):
    site = Servers(kind, new_site)
    for fault in site.random.sample(BRIEF[kind], len(BRIEF[kind])):
        site.play([fault])
    assert site.stops, "a collective that always says no would pass"


@pytest.mark.takes(500)
@pytest.mark.usefixtures("short_leases")
@pytest.mark.parametrize("kind", BRIEF)
def test_granted_stops_are_survived_with_each_fault_and_with_pairs(kind, new_site):
    site = Servers(kind, new_site)
    faults = [fault for fault in ORDER if fault not in IMPOSSIBLE[kind]]
    rounds = [[fault] for fault in faults]
    rounds += [site.random.sample(faults, 2) for _ in range(ROUNDS - len(faults))]
    for chosen in site.random.sample(rounds, ROUNDS):
        site.play(chosen)
    assert site.stops >= ROUNDS // 4, "a collective that always says no would pass"
