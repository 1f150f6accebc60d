"""Faults of a site as it is shipped, which here includes the default lease and open consoles.

    site = shipped.start(new_site, hardware={"grace": 5})
    with shipped.cut(site, site.servers[0]):            # each fault lasts for its block
        shipped.supervise(site, 8)
    shipped.heal(site)"""

import contextlib
import pathlib
import time

from .. import EVENTUALLY
from ..base.wait import holds_for, wait_until
from ..confluent.real import CONFLUENT
from ..network.networks import Namespaces

TTL = 6
HEADS = 3


def start(make_site, service_nodes=0, ttl=TTL, **arguments):
    """Three heads on a wire, and the service nodes sn1, sn2, …. The Nth of all servers has the console of node nN."""
    site = make_site(network=Namespaces(), ttl=ttl, **arguments).start(HEADS)
    for number in range(1, service_nodes + 1):
        server, node = site.server(f"sn{number}"), f"n{HEADS + number}"
        server.revive()
        with site.set_up():
            site.join(server.agent, "-n")
        site.settled(site.agents)
        site.run(f"nodedefine {node} collective.manager={server} collective.managercandidates={server},mgt{number}",
                 *site.confluents.bmc(node))
    wait_for_consoles(site)
    return site


def heads(site):
    return site.servers[:HEADS]


def racks(site):
    """Returns the candidates of each: a service node and a head."""
    return list(zip(site.servers[HEADS:], heads(site)))


# faults


@contextlib.contextmanager
def cut(site, *servers):
    """Each of these loses all other servers. It still reaches the BMCs."""
    hosts, everybody = [one.host for one in servers], [one.host for one in site.servers]
    site.wire.between(hosts, everybody, down=True)
    try:
        yield
    finally:
        site.wire.between(hosts, everybody)


@contextlib.contextmanager
def stalled(name, *servers):
    """name: etcd, agent, bridge, guard or confluent."""
    processes = [one.agent.etcd.process if name == "etcd" else one.process(name) for one in servers]
    for process in processes:
        process.stop()
    try:
        yield
    finally:
        for process in processes:
            process.cont()


@contextlib.contextmanager
def killed(name, server):
    """It is started again after the block."""
    server.process(name).kill()
    yield
    server.start(name)


@contextlib.contextmanager
def terminated(name, server):
    """The same with SIGTERM."""
    # A bridge first ends confluent's boot offers, which takes up to 10 s.
    status = server.process(name).term(40)
    assert status == 0, f"the {name} of {server} has ended with status {status}"
    yield
    server.start(name)


@contextlib.contextmanager
def without_power(site, server):
    restart_lost(site)
    site.wire.isolate(server.host)
    if server.confluent:
        server.confluent.kill()
    for process in server.processes.values():
        process.kill()
    server.agent.power_off()
    # On a real server these files are below /run.
    for helper in ("guard", "bridge"):
        for path in pathlib.Path(server.agent.home).glob(f"{helper}.sock*"):
            path.unlink()
    yield
    site.wire.rejoin(server.host)
    server.revive()


# in the place of systemd


def restart_lost(site):
    for server in site.servers:
        server.agent.check_alive()
        server.restart_lost()


def supervise(site, seconds):
    """Lets that time pass. Only what Server.may_lose() names may end meanwhile, and is started again."""
    holds_for(lambda: restart_lost(site) or True, seconds, "nothing ends", every=0.1)


def wait(site, condition, what, deadline=EVENTUALLY):
    """As wait_until(), with the same supervision."""
    def supervised():
        restart_lost(site)
        return condition()
    return wait_until(supervised, what, deadline=deadline, every=0.2)


def heal(site):
    """Waits until all members are active, and their confluents follow."""
    wait(site, lambda: all(one.agent.is_active() and one.state()["following"] for one in site.servers),
         "all members to be active, and their confluents to follow")


# what has happened


def wait_for_consoles(site):
    """Until the console of each node nN is open at its manager and nowhere else. A real confluent has to log it."""
    def managers():
        found = site.managers()
        return {node: [found[node]] for node in nodes}

    def are_open():
        consoles = {one.title: one.state()["consoles"] for one in site.servers}
        holders = {node: [title for title in consoles if node in consoles[title]] for node in nodes}
        assert holders == managers(), f"open at {holders}, managed by {managers()}"
        return True

    def has_line(server, node):
        path = server.confluent.logs / "consoles" / node
        return path.exists() and line.encode() in path.read_bytes()

    def are_logged():
        site.confluents.serial.print(line)
        loggers = {node: [one.title for one in site.servers if has_line(one, node)] for node in nodes}
        assert loggers == managers(), f"logged by {loggers}, managed by {managers()}"
        return True

    nodes = [f"n{number}" for number in range(1, len(site.servers) + 1)]
    line = f"printed at {time.monotonic()}"
    wait(site, are_open, "each console to be open at its manager alone")
    if CONFLUENT:
        wait(site, are_logged, "each console to be logged by its manager alone")
