"""A site whose members have BMCs and log their consoles to small disks, with the faults that only results show."""

import contextlib
import pathlib

from ..base.small_disk import SIZE, SmallDisk, fill
from ..confluent.confluents import RealConfluents, StandIns
from ..confluent.real import CONFLUENT
from ..network.networks import Namespaces
from ..standins.follower_database import VERSIONS
from . import shipped

NODES = [f"n{number}" for number in range(1, 7)]


def give_log_disk(server):
    """Sets server.logs, the folder as the test sees it."""
    folder = server.confluent.logs if server.confluent else pathlib.Path(server.agent.home, "logs")
    folder.mkdir(parents=True)
    if server.confluent:
        server.system.run("mount", "-n", "-t", "tmpfs", "-o", f"size={SIZE},mode=0700", "none", folder)
        server.logs = server.system.path(folder)
    else:
        disk = SmallDisk(server.agent, folder, SIZE)
        server.agent.world.cleanup.callback(disk.close)
        server.logs = pathlib.Path(disk.folder)
        pathlib.Path(server.folder, "service.cfg").write_text(f"[globals]\nlogdirectory = {folder}\n", "ascii")


def start(make_site, versions=VERSIONS, ttl=shipped.TTL, **arguments):
    """mgt1 has n1 and n4, mgt2 has n2 and n5, and mgt3 has n3 and n6. Their BMCs' addresses come from the group."""
    confluents = RealConfluents(give_log_disk) if CONFLUENT else StandIns(give_log_disk, versions)
    site = make_site(network=Namespaces(), ttl=ttl, confluent=confluents, **arguments)
    site.start_servers(3)
    site.run("nodedefine probe")
    site.confluents.identify("probe")
    site.heal()
    site.run("nodegroupdefine compute bmc={custom.bmc} collective.managercandidates=mgt[1:3]")
    for number, node in enumerate(NODES):
        attributes = dict(one.split("=") for one in site.confluents.bmc(node))
        attributes["custom.bmc"] = attributes.pop("hardwaremanagement.manager", f"{node}-bmc")
        attributes["collective.manager"] = attributes["collective.preferredmanager"] = f"mgt{number % 3 + 1}"
        site.run(f"nodedefine {node} groups=compute", *map("=".join, attributes.items()))
    site.serving()
    shipped.wait(site, Logging(site).has_gone_on, "all consoles to be logged")
    return site


def power_errors(server, nodes=NODES):
    """Runs `nodepower` there, and returns {node: error}."""
    errors = dict.fromkeys(nodes, "no answer")
    for frame in server.agent.request("retrieve", f"/noderange/{','.join(nodes)}/power/state", None, 120):
        errors |= {node: answer.get("error") for node, answer in frame.get("databynode", {}).items()}
    return {node: error for node, error in errors.items() if error}


class Logging:
    """Finds out whether the logs grow by more than an event."""

    def __init__(self, site):
        self.site, self.before = site, {node: self.size(site, node) for node in NODES}

    @staticmethod
    def size(site, node):
        paths = [one.logs / "consoles" / node for one in site.servers]
        return sum(path.stat().st_size for path in paths if path.exists())

    def silent_nodes(self):
        if CONFLUENT:
            self.site.confluents.serial.print("." * 100)
        return [node for node in NODES if self.size(self.site, node) < self.before[node] + 400]

    def has_gone_on(self):
        silent = self.silent_nodes()
        assert not silent, f"nothing is logged of {silent}"
        return True


# faults


@contextlib.contextmanager
def without_bmcs(site, server):
    bmcs = [host for host in site.wire.hosts if host.name.endswith("-bmc")]
    marker = pathlib.Path(server.folder, "no-bmcs")
    site.wire.between([server.host], bmcs, down=True)
    marker.touch()
    yield
    marker.unlink()
    site.wire.between([server.host], bmcs)


@contextlib.contextmanager
def full_log_disk(server):
    if server.confluent:
        server.confluent.inside("log_as_daemon")
    fill(server.logs / "filler")
    yield
    (server.logs / "filler").unlink()


def restart_confluent(server):
    server.process("confluent").kill()
    server.start("confluent")
