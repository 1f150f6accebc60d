"""The site of the machine room: three heads and a service node, each a booted machine with confluent.

All servers, the BMCs and the users are on the wire. The heads also have a campus network, with their default route.
/var/lib/confluent is shared by FUSE. With CONFLUENT, confluent and Apache are real, and with RELEASE the
agent comes from the package. Otherwise the servers have the stand-in for confluent, and the build."""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import time

from ..base.disk import enter_own_mounts
from ..base.process import Process
from ..base.required import missing
from ..base.wait import holds_for, wait_until
from ..confluent.real import BMC_PASSWORD, BMC_USER
from ..deployment.installer import together
from ..deployment.real_nodes import ip
from ..machines.confluent_machine import Room
from ..machines.confluent_steps import repeat
from ..network.netns import Host
from ..network.second_network import CAMPUS
from .server import CONFLUENT_UID, Server

NODES = [f"n{number}" for number in range(1, 9)]
RACKS = NODES[0:6:2], NODES[1:6:2], NODES[6:]  # each head has a node in the first two; the last is the service node's
USER, PASSWORD = "alice", "Secret-of-alice-1"


class Mounts:
    """A mount namespace, in which the servers are started. What is mounted there ends with the test's process.
    It also has the test's disks."""

    def __init__(self):
        enter_own_mounts()
        self.holder = Process("mounts", ["unshare", "--mount", "--propagation", "slave",
                                         "sh", "-c", "echo ready; exec sleep infinity"])
        self.holder.wait_for_line("ready")
        self.enter = ["nsenter", "--mount", f"--target={self.holder.pid}", "--"]

    def run(self, script):
        done = subprocess.run([*self.enter, "sh", "-ec", script], capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"{script}\n{done.stderr}"

    def path(self, path):
        return pathlib.Path(f"/proc/{self.holder.pid}/root{path}")


class MachineRoom(Room):
    """`members` has the heads, and then the service node. `changes` has commands that wait for a member that can
    write. `standalone` has the servers whose confluent is on its own. `defects` has what an event has broken, but no
    use would meet before the next failover. The test sets `users` (use.py) and `work` (work.py)."""

    def __init__(self):
        if not shutil.which("bindfs"):
            missing("bindfs is not installed")
        super().__init__()
        self.members, self.former, self.standalone, self.changes = [], [], [], []
        self.notes, self.findings, self.cuts, self.addresses = [], set(), [], {}
        self.defects = set()
        self.users = self.work = None
        self.mounts = Mounts()
        self.exports = pathlib.Path(self.folder, "exports")
        self.share = self.export()
        self.campus = Host("campus", 250)
        ip(self.campus, "link add name bridge up type bridge")
        self.connect_consoles()
        self.outside = self.wire.hosts[0]

    @property
    def heads(self):
        return self.members[:-1]

    @property
    def service_node(self):
        return self.members[-1]

    @property
    def running(self):
        """Those that are switched on, and act as members."""
        return [server for server in self.members if server.boot and server not in self.standalone]

    def note(self, text):
        self.notes.append((time.monotonic(), text))

    @staticmethod
    def let_pass(seconds):
        """For a pause that is part of an event."""
        holds_for(lambda: True, seconds, "time passes", every=0.5)

    # setting up

    def export(self):
        """Returns the process of the file server."""
        files, share = pathlib.Path(self.folder, "files"), self.exports / "share"
        files.mkdir()
        share.mkdir(parents=True)
        os.chown(files, CONFLUENT_UID, CONFLUENT_UID)
        process = Process("bindfs", [*self.mounts.enter, "bindfs", "-f", str(files), str(share)])
        wait_until(lambda: os.path.ismount(self.mounts.path(share)), "the share")
        return process

    def new_server(self, name, is_head=True):
        """It is switched on, and has no software yet."""
        server = Server(self, name)
        if is_head:
            ip(self.campus, f"link add {name} up master bridge type veth peer name campus "
               f"netns /proc/{os.getpid()}/fd/{server.host.namespace}")
            ip(server.host, f"address add {CAMPUS.format(server.host.number)}/24 dev campus", "link set campus up",
               f"route add default via {CAMPUS.format(254)}")
        self.addresses[name] = server.host.ip
        server.power_on()
        return server

    def join(self, server, inviter):
        role = "-n" if server is self.service_node else ""
        token = inviter.boot.type(f"collective invite {role} {server}").strip()
        server.boot.type(f"echo {token} | collective join {inviter} -i -")
        key = "cat /etc/collective/confluent-master.key"
        repeat(server.boot, f"[ $({key}) = {inviter.boot.type(key).strip()} ]")
        repeat(server.boot, "collective show -v | grep 'permit.*serving'")

    def boot(self):
        self.provide_agent(f"{self.folder}/built")
        self.addresses |= {f"{node}-bmc": self.bmc() for node in NODES}
        for name in ("mgt1", "mgt2", "mgt3", "sn1"):
            self.members.append(self.new_server(name, name != "sn1"))
        self.publish_names()
        together(Server.install, self.members)
        together(Server.enable, self.members)
        first, *others = self.members
        for server in others:
            self.join(server, first)
        for server in self.members:
            server.initialize()
        self.define_nodes(first.boot)

    def define_nodes(self, boot):
        boot.type(f"nodegroupdefine compute console.method=ipmi hardwaremanagement.method=ipmi bmc={{node}}-bmc "
                  f"bmcuser={BMC_USER} bmcpass={BMC_PASSWORD}")
        boot.type(f"nodedefine {','.join(NODES)} groups=compute && nodedefine probe")
        for number, rack in enumerate(RACKS, 1):
            boot.type(f"nodeattrib {','.join(rack)} location.rack={number}")
        boot.type("nodedefine boots[1:4] deployment.apiarmed=continuous deployment.profile=tiny")
        boot.request("create", "/users/", {"name": USER, "role": "Administrator", "password": PASSWORD})
        boot.type(self.assignment())

    def assignment(self):
        """The command line that gives each member two nodes, and the node that boots from it."""
        heads = ",".join(map(str, self.heads))
        lines = []
        for index, server in enumerate(self.members):
            nodes = [*NODES[2 * index:2 * index + 2], f"boots{index + 1}", *(["probe"] if index == 0 else [])]
            candidates = heads if server in self.heads else f"{server},{heads}"
            lines.append(f"nodeattrib {','.join(nodes)} collective.managercandidates={candidates} "
                         f"collective.manager={server} collective.preferredmanager={server}")
        return " && ".join(lines)

    # names and links

    def publish_names(self):
        text = "127.0.0.1 localhost\n" + "".join(f"{address} {name}\n" for name, address in self.addresses.items())
        for server in self.members:
            (server.system / "root/etc/hosts").write_text(text, "ascii")

    def bmc_hosts(self, nodes):
        addresses = {self.addresses[f"{node}-bmc"] for node in nodes}
        return [host for host in self.wire.hosts if host.ip in addresses]

    @contextlib.contextmanager
    def links_down(self, some, others):
        """These blocks may overlap."""
        cut = list(some), list(others)
        self.cuts.append(cut)
        self.wire.between(*cut, down=True)
        yield
        self.cuts.remove(cut)
        self.wire.between(*cut)
        for other in self.cuts:
            self.wire.between(*other, down=True)

    # the end

    def log(self):
        """What the test has done, and the journals of all servers, in order."""
        lines = [(stamp, f" >>> {text}") for stamp, text in self.notes]
        for server in self.members + self.former:
            lines += server.journal()
        return "\n".join(f"{stamp:.3f}{text}" for stamp, text in sorted(lines, key=lambda line: line[0]))

    def close(self):
        self.share.signal(signal.SIGCONT)
        for server in self.members:
            server.power_off()
        if os.environ.get("E2E_KEEP"):
            pathlib.Path(self.folder, "site.log").write_text(self.log() + "\n", "utf-8")
        self.share.kill()
        self.mounts.holder.kill()
        for server in self.members + self.former:
            for disk in server.disks:
                disk.close()
        super().close()
        self.campus.close()
