"""A small program in confluent's place: it speaks the protocol of confluent's socket for nodes that exist in its memory
only. Run as a program: standin.py SOCKET [--any] [--restarts] [--pace SECONDS] [--database FILE]
[--protocol WORD] [--version WORD].

--any: every node exists, without having been created. --pace: each frame of an answer takes that long. --database: the
nodes are read from the file and written to it, as with a confluent of its own. --protocol: the version in its greeting.
A node's power state and what it was told are kept; a console repeats what is typed. What was asked is printed, a
request a line. --restarts: after `shutdown` it begins anew, empty, as confluent does under systemd."""

import argparse
import json
import os
import re
import socketserver
import struct
import sys
import threading
import time

from ..base.paths import E2E
from ..base.process import Service
from ..base.wait import wait_until
from ..member.wire import JSON, TEXT, Session
from .client import Client

# Where confluent lists its jobs; the first three are below a node.
FIRMWARE, MEDIA, SUPPORT = "inventory/firmware/updates/active", "media/uploads", "support/servicedata"
IMPORTS = "deployment/importing"
JOBS = re.compile(f"(?:/node(?:s|range)/([^/]+))?/({FIRMWARE}|{MEDIA}|{SUPPORT}|{IMPORTS})/?(.*)")


class StandIn:
    """The program as a process of a test."""

    def __init__(self, path, *args):
        self.path, self.args = path, args
        self.process = None
        os.makedirs(os.path.dirname(path), exist_ok=True)
        self.start()

    def start(self):
        self.process = Service(f"hardware {self.path}",
                               [sys.executable, "-m", "harness.standins.standin", self.path, *self.args], cwd=E2E)
        wait_until(self.answers, "the stand-in for confluent to answer")

    def answers(self):
        with Session(self.path, 5) as session:
            return session.passed == 1

    def asked(self):
        """The requests so far: (operation, path)."""
        return [tuple(line.split(" ", 1)) for line in self.process.text.splitlines() if line.startswith(OPERATIONS)]

    def nodes(self):
        """The nodes it has, with their attributes, secrets in clear."""
        with Session(self.path) as session:
            return session.ask("retrieve", "/stand-in")[0]

    def job(self, *job):
        """See Jobs.set()."""
        with Session(self.path) as session:
            session.ask("update", "/stand-in/jobs", {"job": job})

    def tell(self, name, attributes):
        """Sets attributes there, as the program itself does, or somebody who goes past the agent."""
        with Session(self.path) as session:
            session.ask("create", "/nodes", {"name": name, **attributes})


OPERATIONS = ("retrieve", "update", "create", "delete", "start", "break", "resize", "stop", "shutdown")


def say(*words):
    """Prints a line with one write. Threads that call print() get into each other's lines."""
    os.write(1, f"{' '.join(map(str, words))}\n".encode())


def brackets(text):
    """The names in a text with brackets: n[1:3,7,10:20:2]"""
    match = re.match(r"([^\[]*)\[([^\]]*)\](.*)", text)
    if not match:
        return [text]
    numbers = []
    for part in match[2].split(","):
        first, _, last = part.partition(":")
        last, _, step = last.partition(":")
        numbers += [str(i).zfill(len(first)) for i in range(int(first), int(last or first) + 1, int(step or 1))]
    return [match[1] + number + rest for number in numbers for rest in brackets(match[3])]


class Jobs:
    """`polls` counts how often a single one was read."""

    def __init__(self):
        self.phases = {}
        self.polls = 0

    def set(self, kind, node, name, phase):
        """An import has the node "". Without a phase, reading the job fails. The phase "deleted" removes it."""
        self.phases[kind, node, name] = phase
        if phase == "deleted":
            del self.phases[kind, node, name]

    def read(self, nodes, kind, name):
        """Like confluent's, a list does not say whose the jobs are."""
        if not name:
            return [{"item": {"href": job}} for of_kind, node, job in self.phases if of_kind == kind and node in nodes]
        self.polls += 1
        phase = self.phases.get((kind, nodes[0], name))
        return [{"phase": phase, "progress": 28.4} if phase else {"errorcode": 500, "error": "Unexpected error"}]


class Nodes:
    """Attributes and states by name of node."""

    def __init__(self, any_node, database=None):
        self.any_node = any_node
        self.database = database
        self.lock = threading.Lock()
        self.attributes = {}
        self.power = {}
        self.jobs = Jobs()
        if database and os.path.exists(database):
            with open(database, encoding="utf-8") as f:
                self.attributes = json.load(f)

    def save(self):
        if self.database:
            os.makedirs(os.path.dirname(self.database), exist_ok=True)
            with open(self.database, "w", encoding="utf-8") as f:
                json.dump(self.attributes, f)

    def show(self, key, value):
        return {"isset": True} if key.startswith("secret.") else {"value": value}

    def expand(self, text):
        """The names in a list, with ranges n1-n3 and n[1:3,7]; all for ~.*"""
        if text == "~.*":
            return sorted(self.attributes)
        names = []
        for part in re.findall(r"(?:[^,\[]|\[[^\]]*\])+", text):
            match = re.fullmatch(r"(\D*)(\d+)-\1(\d+)", part)
            if match:
                names += [f"{match[1]}{i}" for i in range(int(match[2]), int(match[3]) + 1)]
            else:
                names += brackets(part)
        return names

    def missing(self, names):
        return [n for n in names if not self.any_node and n not in self.attributes]

    def pinned(self, text):
        """The nodes for a text such as pubkeys.tls!=,-custom.kept.pubkeys.tls=1"""
        pin, mark = re.fullmatch(r"([\w.]+)!=,-([\w.]+)=1", text).groups()
        return sorted(n for n, known in self.attributes.items() if known.get(pin) and known.get(mark) != "1")

    def set(self, name, parameters):
        known = self.attributes.setdefault(name, {})
        for key, value in parameters.items():
            if value is None:
                known.pop(key, None)
            else:
                known[key] = value["value"] if isinstance(value, dict) else value


class Connection(socketserver.BaseRequestHandler):
    """One client. Answers requests in order, as confluent does."""

    def setup(self):
        self.client = Client(self.request)

    def finish(self):
        self.client.close()

    def send(self, value, kind=JSON):
        body = value if isinstance(value, bytes) else json.dumps(value, separators=(",", ":")).encode()
        self.request.sendall(struct.pack("!I", kind << 24 | len(body)) + body)

    def handle(self):
        try:
            self.send(f"Confluent -- {self.server.protocol} --".encode(), TEXT)
            self.send({"authpassed": 1})
            while True:
                message = self.client.receive()
                if isinstance(message, dict) and not self.serve(message):
                    return
        except ConnectionError:
            pass

    def serve(self, message):
        """False: the connection ends."""
        operation, path = message["operation"], message["path"]
        parameters = message.get("parameters") or {}
        say(operation, path, *([parameters.get("name", "")] if operation == "create" else []))
        if operation == "shutdown" and self.server.restarts:
            os.execv(sys.executable, [sys.executable, "-m", "harness.standins.standin", *sys.argv[1:]])
        if operation == "shutdown":
            os._exit(0)
        if operation == "start":
            self.console(path)
            return False
        with self.server.nodes.lock:
            frames = self.answer(operation, path, parameters)
            if operation != "retrieve":
                self.server.nodes.save()
        for frame in frames:
            self.send(frame)
            time.sleep(self.server.pace)
        self.send({"_requestdone": 1})
        return True

    def answer(self, operation, path, parameters):
        parts = [p for p in path.split("/") if p]
        nodes = self.server.nodes
        if parts == ["version"]:
            return [{"version": {"value": self.server.version}}]
        if parts and parts[0] in ("networking", "discovery"):
            return [{"item": {"href": self.server.server_address}}]
        if parts and parts[0] == "nodegroups":
            return [{"nodes": sorted(nodes.attributes)}] if len(parts) > 1 else [{"item": {"href": "everything/"}}]
        if parts == ["stand-in", "jobs"]:
            nodes.jobs.set(*parameters["job"])
            return []
        if operation == "retrieve" and (match := JOBS.fullmatch(path)):
            return nodes.jobs.read(nodes.expand(match[1]) if match[1] else [""], match[2], match[3])
        if parts == ["stand-in"]:
            return [nodes.attributes]
        if operation == "create" and len(parts) == 1:
            name = parameters.pop("name")
            names = [name] if parts == ["nodes"] else nodes.expand(name)
            for name in names:
                nodes.set(name, parameters)
            return [{"created": name} for name in names]
        if parts == ["nodes"]:
            return [{"item": {"href": name + "/"}} for name in sorted(nodes.attributes)]
        if parts[2:] == ["nodes"]:
            return [{"item": {"href": name + "/"}} for name in nodes.pinned(parts[1])]
        names = nodes.expand(parts[1])
        missing = nodes.missing(names)
        if missing:
            return [{"errorcode": 404, "error": f"Target not found - Invalid Noderange: {missing[0]}"}]
        if operation == "delete" and len(parts) == 2:
            for name in names:
                del nodes.attributes[name]
            return [{"deleted": name} for name in names]
        answers = [(name, self.about(operation, name, parts[2:], parameters)) for name in names]
        if parts[0] == "nodes":
            return [frame for _, frames in answers for frame in frames]
        return [{"databynode": {name: frame}} for name, frames in answers for frame in frames]

    def about(self, operation, name, rest, parameters):
        """The frames about one node."""
        nodes = self.server.nodes
        if rest[0] == "attributes":
            if operation == "update":
                nodes.set(name, parameters)
            return [{key: nodes.show(key, value) for key, value in nodes.attributes[name].items()}]
        if rest[:2] == ["power", "state"]:
            if operation == "update":
                nodes.power[name] = parameters["state"]
            return [{"state": {"value": nodes.power.get(name, "on")}}]
        if "filename" in parameters:
            return [{"created": self.client.digest(parameters["filename"])}]
        if rest[0] == "description":
            return [{"description": {"value": self.server.server_address}}]
        return [{"errorcode": 404, "error": "Target not found"}]

    def console(self, path):
        """Repeats what is typed, until the client stops or the node is deleted."""
        name = path.split("/")[2]
        if self.server.nodes.missing([name]):
            self.send({"errorcode": 404, "error": "Target not found"})
            self.send({"_requestdone": 1})
            return
        self.send({"started": 1})
        self.send(f"{name} at {self.server.server_address}\r\n".encode(), TEXT)
        self.request.settimeout(0.1)
        while True:
            if self.server.nodes.missing([name]):
                self.send({"deleting": True})
                self.send({"connectstate": "unconnected"})
                self.request.settimeout(None)
                self.request.recv(1)
                return
            try:
                message = self.client.receive()
            except TimeoutError:
                continue
            if isinstance(message, str):
                self.send(message.encode(), TEXT)
                continue
            say(message["operation"], message.get("path", ""))
            if message["operation"] == "stop":
                return
            if message["operation"] == "retrieve":
                self.send({"state": {"value": "on"}})
                self.send({"_requestdone": 1})


class Server(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True
    request_queue_size = 5


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("socket")
    parser.add_argument("--any", action="store_true")
    parser.add_argument("--restarts", action="store_true")
    parser.add_argument("--pace", type=float, default=0)
    parser.add_argument("--database")
    parser.add_argument("--protocol", default="v4")
    parser.add_argument("--version", default="stand-in")
    options = parser.parse_args()
    if os.path.exists(options.socket):
        os.remove(options.socket)
    with Server(options.socket, Connection) as server:
        server.nodes = Nodes(options.any, options.database)
        server.restarts, server.protocol, server.version = options.restarts, options.protocol, options.version
        server.pace = options.pace
        server.serve_forever()


if __name__ == "__main__":
    main()
