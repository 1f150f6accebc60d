"""A server whose confluent follows its agent: it has an agent, a guard, a bridge and a confluent.

That is the stand-in of follower.py, or with CONFLUENT the real one: real.py says how to use it."""

import base64
import contextlib
import os
import shutil
import socket
import ssl
import subprocess
import sys

from .. import EVENTUALLY
from ..base.paths import E2E
from ..base.ports import free_port
from ..base.process import Service, check_services
from ..base.wait import holds_for, wait_until
from ..member.agent import AGENT
from ..member.guard import LIST, Group, Guard
from ..member.wire import Session
from ..standins.follower_link import Frames, tls_context
from .confluent_control import Control
from .real import Confluent, System, version as installed_version


def make_certificate(folder):
    os.makedirs(folder, exist_ok=True)
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:secp384r1", "-nodes",
                    "-subj", "/CN=confluent", "-days", "30", "-keyout", "privkey.pem", "-out", "srvcert.pem"],
                   cwd=folder, check=True, capture_output=True, timeout=EVENTUALLY)


def start_bridge(agent, program=None):
    """Returns the process when it is ready, as systemd does. Before that, SIGTERM would kill it."""
    process = Service("bridge", [*agent.enter, program or agent.program, "-c", agent.config_file, "--bridge"])
    process.wait_for_line("ready for the agent")
    return process


class Server:
    """As `collective hardware enable` leaves it. `processes` has those that run beside the agent, by their names."""

    confluent = None  # the real one
    helper_program = AGENT  # of guard and bridge

    def __init__(self, agent, version):
        self.agent, self.title, self.version = agent, agent.title, version
        self.host = agent.host
        self.losable = ()  # see may_lose()
        self.folder, self.port, self.socket = self.place()
        self.group = Group(os.path.join(agent.home, "group"), LIST)
        self.guard = None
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
        check_services()
        if name == "agent":
            self.agent.check_alive()
            self.agent.start()
            return
        enter, program = self.agent.enter, self.helper_program
        if name == "guard":
            self.guard = Guard(program, self.agent.config_file, self.agent.config["hardware"]["guard"], enter)
            process = self.guard.process
        elif name == "bridge":
            process = start_bridge(self.agent, program)
        else:
            if self.guard:
                self.guard.wait_until_idle()
            process = self.start_confluent()
            self.group.add(process)
        process.owner, process.may_end = self.title, name in self.losable
        self.processes[name] = process
        self.log.append(process)

    def start_confluent(self):
        return Service("confluent", [*self.agent.enter, sys.executable, "-m", "harness.standins.follower", self.socket,
                                     self.folder, str(self.port), str(self.agent.port), self.version],
                       cwd=E2E)

    def connect(self, address="127.0.0.1", folder=None):
        """TLS from this server to its agent's port, with the certificate in that folder."""
        target = address, self.agent.port
        plain = self.host.connect(target, EVENTUALLY) if self.host else socket.create_connection(target, EVENTUALLY)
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
        """Continues those that are stopped, and starts those that have not run yet or whose end was planned."""
        if not any(process and process.running for process in map(self.process, ("confluent", "guard", "bridge"))):
            # The server has lost power, and a boot empties /run.
            with contextlib.suppress(FileNotFoundError):
                os.remove(self.agent.config["hardware"]["guard"] + ".deadline")
        for name in names:
            process = self.process(name)
            if process and process.running:
                process.cont()
            else:
                self.start(name)

    @contextlib.contextmanager
    def may_lose(self, *names):
        """Declares that the product may end these (confluent, guard, bridge) during the block, also repeatedly."""
        def declare(losable):
            self.losable = losable
            for name, process in self.processes.items():
                if not process.dead:
                    process.may_end = name in losable

        before = self.losable
        declare((*before, *names))
        try:
            yield
        finally:
            declare(before)

    def restart_lost(self):
        """Starts those that have ended as may_lose() allows, as systemd would."""
        for name, process in list(self.processes.items()):
            if process.may_end and not process.expected_exit and not process.running:
                self.agent.world.note(f"{self}: its {name} has ended with status {process.popen.returncode}")
                self.start(name)

    # its confluent

    def control(self, method, *args, timeout=EVENTUALLY):
        """See follower.Control."""
        with Session(self.socket + ".control", timeout, greet=False) as session:
            session.send([method, *args])
            return session.receive()[0]

    @contextlib.contextmanager
    def requested(self, *request):
        """Sends a node's request, also to a confluent that is stopped. Yields a function that waits for the status."""
        with Session(self.socket + ".control", EVENTUALLY, greet=False) as session:
            session.send(["request", *request])
            yield lambda: session.receive()[0]

    def lose_database(self):
        self.process("confluent").kill()
        os.remove(os.path.join(self.folder, "cfg.json"))

    def state(self):
        return self.control("state", timeout=10)

    def value(self, node, attribute):
        return self.state()["nodes"].get(node, {}).get(attribute, {}).get("value")

    def muted_nodes(self):
        """Those that still have a placeholder with which the bridge keeps confluent from serving them."""
        def is_muted(name, node):
            candidates = node.get("collective.managercandidates", {}).get("value")
            # In release 0.9.0 that placeholder is the node's name.
            return (node.get("crypted.selfapikey", {}).get("hashvalue") is True or
                    candidates == f"{name}@~not-served-at-the-moment" or
                    (candidates == name and name not in state["members"]))

        state = self.state()
        return [name for name, node in state["nodes"].items() if is_muted(name, node)]

    def has(self, node, attribute, value):
        """Waits for that."""
        wait_until(lambda: self.value(node, attribute) == value, f"{self} to have {node} {attribute}={value}")

    def has_consoles(self, *nodes, deadline=EVENTUALLY):
        """Waits until these are open, and no others."""
        def exactly():
            consoles = self.state()["consoles"]
            assert consoles == sorted(nodes), consoles
            return True
        wait_until(exactly, f"{self} to have the consoles {nodes}", deadline=deadline)

    def wait_idle(self):
        """The real confluent stores a change first. It then starts or ends a console handler for each node, which
        delays its answers by seconds. A process that only waits for a processor does not count as sleeping."""
        def is_idle():
            holds_for(lambda: self.process("confluent").state() == "S", 0.3, "confluent sleeps", every=0.01)
            return True
        # 4.0 computes several seconds for 600 nodes, and on a busy machine gets a fraction of a processor.
        wait_until(is_idle, f"confluent on {self} to be idle")

    def ask(self, operation, path, parameters=None):
        """A request at confluent's own socket, as its web API makes them."""
        with Session(self.socket, EVENTUALLY) as session:
            return session.ask(operation, path, parameters)

    def error(self, node):
        """What `nodepower` prints at confluent's own socket. A request below /nodes/ would lose the reason."""
        (frame,) = self.ask("retrieve", f"/noderange/{node}/power/state")
        return frame["databynode"][node]["error"]


class RealServer(Server):
    """With the real confluent. The agent is on a wire. outside: the host of the nodes."""

    def __init__(self, agent, outside):
        self.outside = outside
        self.system = System(agent.host, os.path.join(agent.home, "system"))
        self.confluent = Confluent(self.system, os.path.join(agent.home, "confluent"))
        agent.enter = self.system.enter
        super().__init__(agent, installed_version())
        with open(os.path.join(self.folder, "service.cfg"), "w", encoding="ascii") as f:
            f.write(f"[socket]\nbindhost = ::ffff:127.0.0.1\nbindport = {self.port}\n")
            f.write(f"[globals]\nlogdirectory = {self.confluent.logs}\n")
        self.name_confluent()

    def place(self):
        return self.confluent.folder, 13004, self.confluent.socket

    def name_confluent(self):
        with open(os.path.join(self.folder, "cfg", "myname"), "w", encoding="ascii") as f:
            f.write(self.title)

    def start_confluent(self):
        return self.confluent.start()

    def control(self, method, *args, timeout=EVENTUALLY):
        return getattr(Control(self.confluent, self.outside, timeout), method)(*args)

    @contextlib.contextmanager
    def requested(self, *request):
        control = Control(self.confluent, self.outside, EVENTUALLY)
        with contextlib.closing(control.begin_request(*request)) as connection:
            yield lambda: connection.getresponse().status

    def lose_database(self):
        self.confluent.kill()
        shutil.rmtree(os.path.join(self.folder, "cfg"))
        os.mkdir(os.path.join(self.folder, "cfg"), 0o700)
        self.name_confluent()

    def tool(self, *argv, direct=False, **kwargs):
        """The Answer of a program on this server, at the agent's socket or at confluent's. See System.tool()."""
        return self.system.tool(self.socket if direct else self.agent.socket, *argv, **kwargs)
