"""Sites whose confluents follow their agents: each server has an agent, a guard, a bridge and follower.py."""

import base64
import os
import re
import subprocess
import sys

from .agent import AGENT, SANITIZER_REPORT
from .follower_database import VERSIONS
from .guard import LIST, Group, Guard
from .ports import free_port
from .process import Process
from .wait import wait_until
from .wire import Session
from .world import World

DEADLINE = 40  # seconds; it includes a start of confluent and its pause between attempts to connect


def make_certificate(folder):
    os.makedirs(folder, exist_ok=True)
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:secp384r1", "-nodes",
                    "-subj", "/CN=confluent", "-days", "30", "-keyout", "privkey.pem", "-out", "srvcert.pem"],
                   cwd=folder, check=True, capture_output=True, timeout=30)


class Server:
    """As `collective hardware enable` leaves it. `processes` has those that run beside the agent, by their names."""

    def __init__(self, agent, version):
        self.agent, self.title, self.version = agent, agent.title, version
        self.folder, self.port = os.path.join(agent.home, "confluent"), free_port()
        self.socket = os.path.join(agent.home, "hardware.sock")
        self.group = Group(os.path.join(agent.home, "group"), LIST)
        self.processes, self.log = {}, []
        self.master_key = base64.b64encode(os.urandom(32)).decode()
        make_certificate(self.folder)
        with open(os.open(agent.path("confluent-master.key"), os.O_CREAT | os.O_WRONLY, 0o600), "w",
                  encoding="ascii") as f:
            f.write(self.master_key + "\n")
        agent.config["hardware"] = {
            "socket": self.socket, "unit": self.group.path, "guard": os.path.join(agent.home, "guard.sock"),
            "bridge": os.path.join(agent.home, "bridge.sock"), "folder": self.folder, "port": self.port}
        agent.write_config()

    def __repr__(self):
        return self.title

    def process(self, name):
        return self.agent.process if name == "agent" else self.processes.get(name)

    def start(self, name):
        if name == "agent":
            self.agent.start()
            return
        if name == "guard":
            process = Guard(AGENT, self.agent.config_file, self.agent.config["hardware"]["guard"]).process
        elif name == "bridge":
            process = Process(name, [AGENT, "-c", self.agent.config_file, "--bridge"])
        else:
            process = Process(name, [sys.executable, "-m", "harness.follower", self.socket, self.folder, str(self.port),
                                     str(self.agent.port), self.version],
                              cwd=os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
            self.group.add(process)
        self.processes[name] = process
        self.log.append(process)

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


class Site(World):
    """`servers` are those whose confluents follow; they alternate between the recorded versions."""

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
        for number, server in enumerate(self.servers, 1):
            self.run(f"nodedefine n{number} collective.manager={server} collective.managercandidates=mgt[1:{size}] "
                     "console.method=ipmi hardwaremanagement.method=ipmi")
        self.serving()
        return self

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
        wait_until(lambda: servers[0].agent.run(f"nodeattrib probe deployment.pendingprofile={mark}"), DEADLINE,
                   "a write")
        for server in servers:
            def serves(server=server):
                server.revive(["confluent"])
                return (server.state()["following"] and server.value("probe", "deployment.pendingprofile") == mark and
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
                if failed or SANITIZER_REPORT.search(process.text) or re.search("failure:|Traceback", process.text):
                    found.append(f"{server} {process.title}: {process.text[-4000:]}")
        return found + super().shut_down()
