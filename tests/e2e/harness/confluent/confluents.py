"""Which confluents follow the agents of a Site. following.py has a single server."""

import os
import re
import shutil

from ..base.required import missing
from ..member.agent import SANITIZER_REPORT
from ..standins.follower_database import VERSIONS
from .confluent_control import BOOT_NETWORK, NODE_ADDRESS, node_uuid
from .following import RealServer, Server
from .real import BMC_PASSWORD, BMC_USER, CONFLUENT, Bmc
from .serial import Serial


def followers(prepare=None):
    """Real ones if CONFLUENT is set, and else stand-ins."""
    return RealConfluents(prepare) if CONFLUENT else StandIns(prepare)


class StandIns:
    """Those of follower.py, with the recorded versions by turns. `prepare` is called with each new server."""

    needs_wire = False
    complaint = "failure:|Traceback"  # in the output of a server's processes
    expected = None  # a line with this text is no complaint

    def __init__(self, prepare=None, versions=VERSIONS):
        self.prepare, self.versions = prepare, versions
        self.site = None

    def attach(self, site):
        self.site = site

    def add(self, agent):
        server = self.make_server(agent)
        if self.prepare:
            self.prepare(server)
        return server

    def make_server(self, agent):
        return Server(agent, self.versions[len(self.site.servers) % len(self.versions)])

    def bmc(self, _):
        """The attributes of a node that has power and a console."""
        return "console.method=ipmi", "hardwaremanagement.method=ipmi"

    def power(self):
        """{node: the state that was set}; a stand-in keeps it for the nodes that it manages."""
        found = [server.state()["power"] for server in self.site.servers]
        assert all(server.value(node, "collective.manager") == server.title
                   for server, nodes in zip(self.site.servers, found) for node in nodes)
        return {node: state for nodes in found for node, state in nodes.items()}

    def identify(self, noderange):
        """Gives nodes what confluent needs to recognize them when they boot."""

    def traces(self):
        """What the report of a failed test shows beside the output of the processes."""
        return ""

    def complains(self, process):
        lines = [line for line in process.text.splitlines() if re.search(self.complaint, line)]
        return any(not self.expected or self.expected not in line for line in lines)

    def stop(self):
        """Ends all but the agents. Returns complaints, also about what a confluent has silently refused."""
        found = []
        for server in self.site.servers:
            # Confluent goes first, because the guard may kill one whose bridge has ended.
            for process in sorted(server.log, key=lambda one: one.title != "confluent"):
                try:
                    failed = process.title == "bridge" and not process.dead and process.term() != 0
                except AssertionError:
                    failed = True
                process.kill()
                if failed or SANITIZER_REPORT.search(process.text) or self.complains(process):
                    found.append(f"{server} {process.title}: {process.text[-4000:]}")
        return found


class RealConfluents(StandIns):
    """See real.py. `outside` is the host of the nodes. `bmcs` has their BMCs, whose consoles answer in upper
    case."""

    needs_wire = True
    # Confluent prints the exception of a call that it drops. Version 4 prints one about _write_appdata when it writes
    # to a leader that has gone.
    complaint = r"(?m)^(Exception|(Value|Key|Type|Index|Attribute)Error)\((?!.*_write_appdata).*\)$"

    def __init__(self, prepare=None):
        super().__init__(prepare)
        self.outside = self.serial = None
        self.bmcs, self.confluents = {}, []

    def attach(self, site):
        if not shutil.which("ipmi_sim"):
            missing("ipmi_sim is not installed")
        super().attach(site)
        self.outside = site.wire.host("nodes")
        self.serial = Serial(self.outside.run(Serial.listen))
        site.cleanup.callback(self.close)

    def make_server(self, agent):
        server = RealServer(agent, self.outside)
        self.confluents.append(server.confluent)
        server.system.run("sh", "-ec", BOOT_NETWORK)
        return server

    def bmc(self, node):
        if node not in self.bmcs:
            host = self.site.wire.host(f"{node}-bmc")
            self.bmcs[node] = Bmc(host.enter, os.path.join(self.site.folder, host.name), host.ip,
                                  f"{self.outside.ip}:{self.serial.port}")
        return (*super().bmc(node), f"hardwaremanagement.manager={self.bmcs[node].address}",
                f"secret.hardwaremanagementuser={BMC_USER}", f"secret.hardwaremanagementpassword={BMC_PASSWORD}")

    def power(self):
        return {node: bmc.power for node, bmc in self.bmcs.items()}

    def identify(self, noderange):
        for node in self.site.run("nodelist", noderange).split():
            self.site.run(f"nodeattrib {node} id.uuid={node_uuid(node)} net.boot.ipv4_address={NODE_ADDRESS}")

    def traces(self):
        paths = [one.logs / "trace" for one in self.confluents]
        return "".join(f"\n---- {path}\n{path.read_text()[-2000:]}" for path in paths if path.exists())

    def stop(self):
        for confluent in self.confluents:
            confluent.kill()
        return super().stop()

    def close(self):
        for bmc in self.bmcs.values():
            bmc.process.kill()
        self.serial.listener.close()
        for confluent in self.confluents:
            confluent.system.close()
