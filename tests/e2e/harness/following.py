"""Sites whose confluents follow their agents: each server has an agent, a guard, a bridge and a confluent.

That is the stand-in of follower.py, or with CONFLUENT the real one: confluent.py says how to use it."""

import base64
import contextlib
import os
import re
import shutil
import socket
import ssl
import subprocess
import sys

from .agent import AGENT, SANITIZER_REPORT
from .confluent import BMC_PASSWORD, BMC_USER, CONFLUENT, Bmc, Confluent, System, version as installed_version
from .confluent_control import BOOT_NETWORK, NODE_ADDRESS, Control, node_uuid
from .follower_database import VERSIONS
from .follower_link import Frames, tls_context
from .guard import LIST, Group, Guard
from .ports import free_port
from .process import Process
from .required import missing
from .serial import Serial
from .wait import wait_until
from .wire import Session
from .wirelab import Lab
from .world import World

DEADLINE = 40  # seconds; it includes a start of confluent and its pause between attempts to connect


def make_certificate(folder):
    os.makedirs(folder, exist_ok=True)
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:secp384r1", "-nodes",
                    "-subj", "/CN=confluent", "-days", "30", "-keyout", "privkey.pem", "-out", "srvcert.pem"],
                   cwd=folder, check=True, capture_output=True, timeout=30)


class Server:
    """As `collective hardware enable` leaves it. `processes` has those that run beside the agent, by their names."""

    confluent = None  # the real one
    host = None  # of a wire
    helper_program = AGENT  # of guard and bridge

    def __init__(self, agent, version):
        self.agent, self.title, self.version = agent, agent.title, version
        self.folder, self.port, self.socket = self.place()
        self.group = Group(os.path.join(agent.home, "group"), LIST)
        self.processes, self.log = {}, []
        make_certificate(self.folder)
        with open(os.open(agent.path("confluent-master.key"), os.O_CREAT | os.O_WRONLY, 0o600), "w",
                  encoding="ascii") as f:
            f.write(base64.b64encode(os.urandom(32)).decode() + "\n")
        agent.config["hardware"] = agent.config.get("hardware", {}) | {
            "socket": self.socket, "unit": self.group.path, "guard": os.path.join(agent.home, "guard.sock"),
            "bridge": os.path.join(agent.home, "bridge.sock"), "folder": self.folder, "port": self.port}
        agent.write_config()

    def __repr__(self):
        return self.title

    @property
    def master_key(self):
        """The agent may replace the one that the server begins with."""
        with open(self.agent.path("confluent-master.key"), encoding="ascii") as f:
            return f.read().strip()

    def place(self):
        """Confluent's folder, port and socket."""
        return os.path.join(self.agent.home, "confluent"), free_port(), os.path.join(self.agent.home, "hardware.sock")

    def process(self, name):
        return self.agent.process if name == "agent" else self.processes.get(name)

    def start(self, name):
        if name == "agent":
            self.agent.start()
            return
        enter, program = self.agent.enter, self.helper_program
        if name == "guard":
            process = Guard(program, self.agent.config_file, self.agent.config["hardware"]["guard"], enter).process
        elif name == "bridge":
            process = Process(name, [*enter, program, "-c", self.agent.config_file, "--bridge"])
        else:
            process = self.start_confluent()
            self.group.add(process)
        self.processes[name] = process
        self.log.append(process)

    def start_confluent(self):
        return Process("confluent", [*self.agent.enter, sys.executable, "-m", "harness.follower", self.socket,
                                     self.folder, str(self.port), str(self.agent.port), self.version],
                       cwd=os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

    def connect(self, address="127.0.0.1", folder=None):
        """TLS from this server to its agent's port, with the certificate in that folder."""
        target = address, self.agent.port
        plain = self.host.connect(target, DEADLINE) if self.host else socket.create_connection(target, DEADLINE)
        return Frames(tls_context(ssl.PROTOCOL_TLS_CLIENT, "TLSv1.3", folder).wrap_socket(plain))

    def log_in(self, user, password):
        """As upstream's tools do with CONFLUENT_HOST; the session, or None."""
        session = self.connect()
        assert session.receive() == "Confluent -- v4 --" and session.receive() == {"authpassed": 0}
        session.send({"username": user, "password": password})
        if session.receive()["authpassed"]:
            return session
        return session.close()

    def revive(self, names=("confluent", "guard", "bridge", "agent")):
        """Continues those that are stopped, and starts those that have ended, as systemd would."""
        for name in names:
            process = self.process(name)
            if process and process.running:
                process.cont()
            else:
                self.start(name)

    # its confluent

    def control(self, method, *args, timeout=DEADLINE):
        """See follower.Control."""
        with Session(self.socket + ".control", timeout, greet=False) as session:
            session.send([method, *args])
            return session.receive()[0]

    @contextlib.contextmanager
    def requested(self, *request):
        """Sends a node's request, also to a confluent that is stopped. Yields a function that waits for the status."""
        with Session(self.socket + ".control", DEADLINE, greet=False) as session:
            session.send(["request", *request])
            yield lambda: session.receive()[0]

    def lose_database(self):
        self.process("confluent").kill()
        os.remove(os.path.join(self.folder, "cfg.json"))

    def state(self):
        return self.control("state", timeout=10)

    def value(self, node, attribute):
        return self.state()["nodes"].get(node, {}).get(attribute, {}).get("value")

    def has(self, node, attribute, value):
        """Waits for that."""
        wait_until(lambda: self.value(node, attribute) == value, DEADLINE, f"{self} to have {node} {attribute}={value}")

    def has_consoles(self, *nodes):
        """Waits until these are open, and no others."""
        def exactly():
            assert self.state()["consoles"] == sorted(nodes)
            return True
        wait_until(exactly, DEADLINE, f"{self} to have the consoles {nodes}")

    def ask(self, operation, path, parameters=None):
        """A request at confluent's own socket, as its web API makes them."""
        with Session(self.socket, DEADLINE) as session:
            return session.ask(operation, path, parameters)

    def error(self, node):
        """What `nodepower` prints at confluent's own socket. A request below /nodes/ would lose the reason."""
        (frame,) = self.ask("retrieve", f"/noderange/{node}/power/state")
        return frame["databynode"][node]["error"]


class RealServer(Server):
    """With the real confluent. The agent is one of a Lab. outside: the host of the nodes."""

    def __init__(self, agent, outside):
        self.host, self.outside = agent.host, outside
        self.system = System(agent.host, os.path.join(agent.home, "system"))
        self.confluent = Confluent(self.system, os.path.join(agent.home, "confluent"))
        agent.enter = self.system.enter
        super().__init__(agent, installed_version())
        with open(os.path.join(self.folder, "service.cfg"), "w", encoding="ascii") as f:
            f.write(f"[socket]\nbindhost = ::ffff:127.0.0.1\nbindport = {self.port}\n")
        self.name_confluent()

    def place(self):
        return self.confluent.folder, 13004, self.confluent.socket

    def name_confluent(self):
        with open(os.path.join(self.folder, "cfg", "myname"), "w", encoding="ascii") as f:
            f.write(self.title)

    def start_confluent(self):
        return self.confluent.start()

    def control(self, method, *args, timeout=DEADLINE):
        return getattr(Control(self.confluent, self.outside, timeout), method)(*args)

    @contextlib.contextmanager
    def requested(self, *request):
        with contextlib.closing(Control(self.confluent, self.outside, DEADLINE).begin_request(*request)) as connection:
            yield lambda: connection.getresponse().status

    def lose_database(self):
        self.confluent.kill()
        shutil.rmtree(os.path.join(self.folder, "cfg"))
        os.mkdir(os.path.join(self.folder, "cfg"), 0o700)
        self.name_confluent()

    def tool(self, *argv, direct=False, **kwargs):
        """The Answer of a program on this server, at the agent's socket or at confluent's. See System.tool()."""
        return self.system.tool(self.socket if direct else self.agent.socket, *argv, **kwargs)


class StandInSite(World):
    """`servers` are those whose confluents follow; they alternate between the recorded versions."""

    COMPLAINT = "failure:|Traceback"

    def __init__(self, **cluster):
        super().__init__(**cluster)
        self.servers = []
        self.marks = 0

    def server(self, title):
        """Not started."""
        agent = self.agent(title, start=False, name=title)
        self.servers.append(Server(agent, VERSIONS[len(self.servers) % len(VERSIONS)]))
        return self.servers[-1]

    def join(self, agent):
        """To mgt1, which runs."""
        answer = agent.join(self.agents[0], self.agents[0].invite(agent.title))
        assert answer.rc == 0, answer

    def start(self, size=3):
        """mgt1, mgt2, …, of which mgt1 manages n1 and its console, and so on."""
        for number in range(1, size + 1):
            server = self.server(f"mgt{number}")
            server.revive()
            if number > 1:
                self.join(server.agent)
            else:
                server.agent.invite("mgt2")
                wait_until(server.agent.is_active, 60, "mgt1 to found the collective")
        self.run("nodedefine probe")
        self.identify("probe")
        for number, server in enumerate(self.servers, 1):
            self.run(f"nodedefine n{number} collective.manager={server} collective.managercandidates=mgt[1:{size}]",
                     *self.bmc(f"n{number}"))
        self.serving()
        return self

    def bmc(self, _):
        """The attributes of a node that has power and a console."""
        return "console.method=ipmi", "hardwaremanagement.method=ipmi"

    def power(self):
        """{node: the state that was set}; a stand-in keeps it for the nodes that it manages."""
        found = [server.state()["power"] for server in self.servers]
        assert all(server.value(node, "collective.manager") == server.title
                   for server, nodes in zip(self.servers, found) for node in nodes)
        return {node: state for nodes in found for node, state in nodes.items()}

    def identify(self, noderange):
        """Gives nodes what confluent needs to recognize them when they boot."""

    def run(self, line, *arguments):
        return self.agents[0].run(line, *arguments)

    def stored(self, node, attribute):
        """The node's own value in etcd."""
        key = self.etcd.get(self.key(f"nodes/{node}/{attribute}"))
        return key and key.value

    def serving(self, servers=None):
        """Waits until their confluents have all that was written so far, and make offers."""
        servers = servers or self.servers
        self.marks += 1
        mark = f"mark{self.marks}"
        # a change of deployment.* would pass earlier ones
        wait_until(lambda: servers[0].agent.run(f"nodeattrib probe deployment.pendingprofile=mark info.note={mark}"),
                   DEADLINE, "a write")
        for server in servers:
            def serves(server=server):
                server.revive(["confluent"])
                return (server.state()["following"] and server.value("probe", "info.note") == mark and
                        server.control("offer", "probe"))
            wait_until(serves, DEADLINE, f"{server} to serve", every=0.05)

    def heal(self):
        for server in self.servers:
            server.agent.network("pass")
            server.revive()
        self.settled([server.agent for server in self.servers])
        self.serving()

    def dump(self):
        for server in self.servers:
            for process in server.log:
                self.notes += [(t, f"[{server} {process.title}] {text}") for t, text in process.lines]
        self.notes = list(dict.fromkeys(self.notes))
        return super().dump()

    def shut_down(self):
        """Reports, too, what a confluent has refused without a word."""
        found = []
        for server in self.servers:
            for process in server.log:
                try:
                    failed = process.title == "bridge" and not process.expected_exit and process.term() != 0
                except AssertionError:
                    failed = True
                process.kill()
                if failed or SANITIZER_REPORT.search(process.text) or re.search(self.COMPLAINT, process.text):
                    found.append(f"{server} {process.title}: {process.text[-4000:]}")
        return found + super().shut_down()


class Cable:
    """Agent.network() for an agent on a wire."""

    def __init__(self, lab, agent):
        self.lab, self.agent = lab, agent

    def set(self, mode, _):
        self.lab.cut_off(self.agent, down={"pass": False, "blackhole": True}[mode])


class RealConfluents(StandInSite):
    """For a site on a wire. `bmcs` has the BMCs by their nodes. Their consoles answer in upper case."""

    # Confluent prints the exception of a call that it drops. Version 4 prints one about _write_appdata when it writes
    # to a leader that has gone.
    COMPLAINT = r"(?m)^(Exception|(Value|Key|Type|Index|Attribute)Error)\((?!.*_write_appdata).*\)$"

    def __init__(self, **cluster):
        if not shutil.which("ipmi_sim"):
            missing("ipmi_sim is not installed")
        super().__init__(**cluster)
        self.outside = self.wire.host("nodes")
        self.serial = Serial(self.outside.run(Serial.listen))
        self.bmcs, self.confluents = {}, []

    def server(self, title):
        server = RealServer(self.agent(title, start=False, name=title), self.outside)
        self.servers.append(server)
        self.confluents.append(server.confluent)
        server.system.run("sh", "-ec", BOOT_NETWORK)
        return server

    def standalone(self, title):
        """A Confluent without an agent, which answers."""
        home = os.path.join(self.folder, title)
        self.confluents.append(Confluent(System(self.wire.host(title), f"{home}/system"), f"{home}/confluent"))
        self.confluents[-1].start()
        return self.confluents[-1].wait()

    def bmc(self, node):
        if node not in self.bmcs:
            host = self.wire.host(f"{node}-bmc")
            self.bmcs[node] = Bmc(host.enter, os.path.join(self.folder, host.name), host.ip,
                                  f"{self.outside.ip}:{self.serial.port}")
        return (*super().bmc(node), f"hardwaremanagement.manager={self.bmcs[node].address}",
                f"secret.hardwaremanagementuser={BMC_USER}", f"secret.hardwaremanagementpassword={BMC_PASSWORD}")

    def power(self):
        return {node: bmc.power for node, bmc in self.bmcs.items()}

    def identify(self, noderange):
        for node in self.run("nodelist", noderange).split():
            self.run(f"nodeattrib {node} id.uuid={node_uuid(node)} net.boot.ipv4_address={NODE_ADDRESS}")

    def dump(self):
        traces = [one.logs / "trace" for one in self.confluents]
        return super().dump() + "".join(f"\n---- {one}\n{one.read_text()[-2000:]}" for one in traces if one.exists())

    def shut_down(self):
        for confluent in self.confluents:
            confluent.kill()
        return super().shut_down()

    def end_agents(self):
        found = super().end_agents()
        for bmc in self.bmcs.values():
            bmc.process.kill()
        self.serial.listener.close()
        for confluent in self.confluents:
            confluent.system.close()
        return found


class RealSite(RealConfluents, Lab):
    """With an external etcd."""

    def __init__(self, etcds=1, **cluster):
        super().__init__(etcds=etcds, **cluster)

    def agent(self, title, start=True, **kwargs):
        made = super().agent(title, start, **kwargs)
        made.proxies = [Cable(self, made)]
        return made


Site = RealSite if CONFLUENT else StandInSite
