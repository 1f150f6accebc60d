"""A small program in the place of a confluent that follows the agent. Its messages are those of tests/e2e/recorded/.

    follower.py SOCKET FOLDER PORT LEADER_PORT VERSION

FOLDER has its key, its certificate and what it keeps over a restart. It listens at SOCKET and at PORT of 127.0.0.1;
LEADER_PORT stands for 13001. Nodes, web users and tests reach it at SOCKET.control: see class Control. A console
repeats what is typed. It ends at `shutdown`."""

import contextlib
import ctypes
import os
import select
import socket
import ssl
import sys
import time

import msgpack

from ..member.wire import TEXT
from .client import Client
from .follower_database import CANDIDATES, MANAGER, Database, recorded, replaced
from .follower_discovery import Discovery
from .follower_hardware import Hardware
from .follower_link import LENGTH, Frames, Link, fingerprint, sized, spawn, tls_context
from .follower_logs import Logs
from .follower_video import Video
from .standin import JOBS, Jobs, say

SECRET = ("secret.", "crypted.", "custom.nodesecret.")

# PyDLL keeps other threads out of crypt's static buffer.
_crypt = ctypes.PyDLL("libcrypt.so.1").crypt
_crypt.restype = ctypes.c_char_p


def crypt(key, setting):
    return _crypt(key.encode(), setting.encode()).decode()


class Program:
    """What it answers at its socket and at its port."""

    def __init__(self, path, folder, leader_port, version):
        self.version, self.recording = version, recorded(version)
        self.answers = self.recording["socket"]
        self.database = Database(key for frame in self.answers["attributes"] for key in frame)
        self.link = Link(self.database, self.recording, folder, leader_port)
        self.power = {}
        self.discovery = Discovery(self.database, version)
        self.hardware = Hardware(self.database)
        self.jobs = Jobs()
        self.video = Video(self.database, os.path.dirname(path))
        self.no_bmcs = os.path.join(folder, "no-bmcs")  # while this file exists, no BMC answers
        self.logs = Logs(folder, lambda: set() if os.path.exists(self.no_bmcs) else set(self.database.consoles))

    def greet(self, frames, greeting):
        self.link.idle.wait()
        frames.send(greeting[0].encode(), TEXT)
        frames.send(greeting[1])

    def serve_socket(self, frames):
        self.greet(frames, self.answers["greeting"])
        request = frames.receive()
        order = request.get("collective", {})
        if order.get("operation") == "join":
            say("join")
            frames.send(self.link.join(order["server"], order["invitation"]))
        elif order:
            frames.send(self.answers["show" if self.database.members else "show alone"])
        else:
            self.serve_requests(frames, request)

    def serve_requests(self, frames, request):
        while True:
            operation, path = request["operation"], request["path"]
            if operation != "retrieve":
                say(operation, path)
            self.link.idle.wait()
            if operation == "shutdown":
                os._exit(0)
            if operation == "start":
                return self.console(frames, path.split("/")[2])
            for frame in self.answer(frames, operation, path.strip("/").split("/"), request.get("parameters") or {}):
                frames.send(frame)
            frames.send({"_requestdone": 1})
            request = frames.receive()

    def answer(self, client, operation, parts, parameters):
        if parts[0] == "noderange" and parts[2:3] == ["nodes"] and parts[3:]:
            parts = parts[2:]
        if parts[0] == "version":
            return self.answers["version"]
        if parts[0] in ("nodes", "noderange") and self.logs.failed and self.version < "4":
            return [{"errorcode": 500, "error": "Target Resource Unavailable - Filesystem full, free up space and "
                                                "restart confluent service"}]
        job = operation == "retrieve" and JOBS.fullmatch("/" + "/".join(parts))
        if job and not job[1]:
            with self.link.lock:
                return self.jobs.read([""], job[2], job[3])
        if parts == ["uuid"]:
            return [{"uuid": {"value": self.link.uuid}}]
        if parts[0] == "discovery" or parts[0] == "networking" and parts[1:]:
            time.sleep(self.discovery.delay)
            with self.link.lock:
                return self.discovery.answer(operation, parts, parameters)
        with self.link.lock:
            if parts == ["nodes"] or parts[0] == "noderange" and parts[2:] == ["nodes"]:
                names = self.database.expand(parts[1]) if parts[1:] else sorted(self.database.nodes)
                return [{"item": {"href": name + "/"}} for name in names]
            if parts[0] in ("users", "usergroups") and parts[1:]:
                account = self.database.data[parts[0]].get(parts[1])
                return [{"role": {"value": account["role"]}}] if account else self.answers["mark alone"]
            if parts[0] == "nodes" and parts[1] not in self.database.nodes:
                return self.answers["mark alone"]
            if not self.link.has_quorum:
                return self.answers["attributes without leader"]
            if parts[0] == "nodes" and parts[2:] == ["attributes", "current"]:
                return [{key: {"isset": True} if key.startswith(SECRET) else value}
                        for key, value in sorted(self.database.nodes[parts[1]].items())]
            if parts[0] == "nodegroups" and operation == "retrieve":
                return self.group(parts[1], parts[2:])
            names = self.database.expand(parts[1]) if parts[0] in ("nodes", "noderange") and parts[1:] else []
            if job:
                return self.jobs.read(names, job[2], job[3])
            if not names or set(names) - self.database.nodes.keys():
                return self.answers["mark alone"]
            if parts[2:] in (["console", "ikvm"], ["console", "ikvm_methods"]):
                return self.video.answer(operation, parts, parameters)
            if self.hardware.has(names):
                return self.hardware.answer(client, operation, parts, names, parameters)
            if parts[2:] != ["power", "state"]:
                return self.answers["mark alone"]
        states = {}
        for name in names:
            if self.database.is_own(name) and os.path.exists(self.no_bmcs):
                states[name] = {"errorcode": 504, "error": "timeout"}
                continue
            try:
                states[name] = {"state": {"value": self.route(name, operation, parameters)}}
            except OSError:
                states[name] = {"errorcode": 503, "error": f"{self.database.value(name, MANAGER)} is unreachable"}
                if parts[0] == "nodes":
                    return [{"errorcode": 500, "error": "Target Resource Unavailable"}]
        return [about if parts[0] == "nodes" else {"databynode": {name: about}} for name, about in states.items()]

    def group(self, name, rest):
        if name not in self.database.data["nodegroups"]:
            return self.answers["unknown group"]
        if rest == ["attributes", "all"]:
            return self.answers["attributes"]
        if rest == ["attributes", "current"]:
            return [{key: value} for key, value in self.database.data["nodegroups"][name].items()]
        return self.answers["mark alone"]

    def switch(self, node, operation, parameters):
        if operation == "update":
            self.power[node] = parameters["state"]
        return self.power.get(node, "on")

    def dial_manager(self, node):
        manager = self.database.members.get(self.database.value(node, MANAGER))
        if not manager:
            raise OSError(f"{node} has no manager")
        return self.link.greeted(self.link.dial(manager["address"], manager["fingerprint"]))

    def route(self, node, operation, parameters):
        """The power state of a node, from its manager."""
        if self.database.is_own(node):
            return self.switch(node, operation, parameters)
        form = self.recording["port"]["dispatch"]
        request = form["request"] | {"name": self.database.name, "nodes": [node], "operation": operation,
                                     "inputdata": parameters}
        body = bytes(form["magic"]) + msgpack.packb(request)
        with self.dial_manager(node) as peer:
            peer.sock.settimeout(180)
            peer.send({"dispatch": {"name": self.database.name, "length": len(body)}})
            peer.send_raw(body)
            answers = []
            while size := LENGTH.unpack(peer.read(LENGTH.size))[0]:
                answers.append(msgpack.unpackb(peer.read(size)))
        if answers[0][0] == "Exception":
            raise OSError(answers[0][1])
        return answers[0][2]

    def console(self, frames, node):
        if node not in self.database.nodes:
            frames.send({"errorcode": 404, "error": "Target not found"})
            return frames.send({"_requestdone": 1})
        if not self.database.is_own(node):
            return self.proxy_console(frames, node)
        with self.link.lock:
            self.database.watch(node)
        frames.send(self.answers["start"][0])
        frames.send(f"{node} at {self.database.name}\r\n".encode(), TEXT)
        client = select.poll()  # select() fails beside a thousand other clients
        client.register(frames.sock, select.POLLIN)
        while node in self.database.nodes:
            if not client.poll(100):
                continue
            typed = frames.receive()
            if isinstance(typed, dict) and typed["operation"] == "stop":
                return None
            if isinstance(typed, str) and node in self.database.consoles:
                frames.send(typed.encode(), TEXT)
        return frames.send({"deleting": True})

    def proxy_console(self, frames, node):
        with self.dial_manager(node) as peer:
            form = self.recording["port"]["proxyconsole"]["frame"]["proxyconsole"]
            peer.send({"proxyconsole": form | {"name": self.database.name, "node": node}})
            while True:
                source = select.select([frames.sock, peer.sock], [], [])[0][0]
                data = source.recv(65536)
                if not data:
                    return
                (peer if source is frames.sock else frames).send_raw(data)

    def serve_port(self, plain):
        context = tls_context(ssl.PROTOCOL_TLS_SERVER, self.recording["tls"], self.link.folder)
        if self.link.certificate:
            context.verify_mode = ssl.CERT_OPTIONAL
            context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
            context.load_verify_locations(cadata=self.link.certificate)
        form = self.recording["port"]
        with Frames(context.wrap_socket(plain.sock, server_side=True)) as frames:
            self.greet(frames, form["greeting"])
            request = frames.receive()
            while "username" in request:
                if self.database.password_fits(request["username"], request["password"], self.version):
                    frames.send(form["login"])
                    return self.serve_requests(frames, frames.receive())
                frames.send(form["wrong password"])
                request = frames.receive()
            ((kind, head),) = request.items()
            member = self.database.members.get(head["name"], {})
            if member.get("fingerprint") == fingerprint(frames.sock.getpeercert(True) or b""):
                return self.serve_member(frames, kind, head)
            return None

    def serve_member(self, frames, kind, head):
        form = self.recording["port"]
        if kind == "proxyconsole":
            self.console(frames, head["node"])
        elif kind == "dispatch":
            request = msgpack.unpackb(frames.read(head["length"])[len(form["dispatch"]["magic"]):])
            for node in request["nodes"]:
                state = self.switch(node, request["operation"], request["inputdata"])
                answer = replaced(form["dispatch"]["answers"][0], {"n2": node, "off": state})
                if os.path.exists(self.no_bmcs):
                    answer = ["Exception", "timeout"]
                frames.send_raw(sized(msgpack.packb(answer)))
            frames.send_raw(sized(b""))
        elif not self.link.stream:
            frames.send(form["assimilate"])
            spawn(self.link.connect)
        elif form["assimilate while following"]:
            frames.send(form["assimilate while following"])


class Control:
    """A request is [method, arguments…]; the answer is [its result]."""

    def __init__(self, program):
        self.program, self.link, self.database = program, program.link, program.database

    def serve(self, frames):
        method, *args = frames.receive()
        frames.send([getattr(self, method)(*args)])

    # for tests

    def state(self):
        link, database = self.link, self.database
        with link.lock:
            return replaced(database.data, {}) | {
                "following": bool(link.stream), "loading": not link.idle.is_set(), "loads": link.loads,
                "joins": link.joins, "failures": link.failures, "open_writes": len(link.open_writes),
                "master_key": link.master_key, "uuid": link.uuid, "members": database.members,
                "consoles": sorted(database.consoles), "power": self.program.power}

    def see(self, devices):
        """From now on it has discovered just these: {ID: UUID}. An ID is a MAC or IP address."""
        with self.link.lock:
            self.program.discovery.see(devices)

    def set_answer(self, path, frames):
        """For a path below discovery/ or networking/, until the next see()."""
        self.program.discovery.fixed[path] = frames

    def delay_discovery(self, seconds):
        self.program.discovery.delay = seconds

    def count_discovery_requests(self):
        return self.program.discovery.requests

    def job(self, *job):
        """See Jobs.set()."""
        with self.link.lock:
            self.program.jobs.set(*job)

    def count_job_polls(self):
        return self.program.jobs.polls

    def hold_load(self, held):
        (self.link.may_load.clear if held else self.link.may_load.set)()

    def refuse_loads(self, refused):
        self.link.refuses_loads = refused

    def forget_attribute(self, name):
        """It no longer knows the attribute, like an older version."""
        answers = self.program.answers
        answers["attributes"] = [frame for frame in answers["attributes"] if name not in frame]
        self.database.known.remove(name)

    def drop(self, word):
        """The next call with this word in its arguments is acknowledged, and not applied."""
        self.link.to_drop = word

    def slow_down(self, seconds):
        """Each node of a call takes this long."""
        self.link.cost = seconds

    def disconnect(self):
        self.link.disconnect()

    def send(self, data):
        """Bytes for the leader, in hexadecimal."""
        self.link.send(bytes.fromhex(data))

    def write(self, function, *args):
        self.link.idle.wait()
        return self.link.write({"function": function, "args": list(args)})

    def replay(self, action, words):
        """The recorded writes of an action, up to the first refusal, which is returned."""
        for call in replaced(self.program.recording["writes"][action], words):
            refusal = self.write(call["function"], *call["args"])
            if refusal:
                return refusal
        return None

    # for nodes

    def is_candidate(self, node):
        candidates = self.database.value(node, CANDIDATES)
        return not candidates or self.database.name in self.database.expand(candidates)

    def offer(self, node):
        """Once it has had a leader, it offers also without one."""
        self.link.idle.wait()
        return bool(self.link.loads and self.database.value(node, "deployment.pendingprofile") and
                    self.is_candidate(node))

    def search(self, node, uuid):
        self.link.idle.wait()
        candidates = self.database.value(node, CANDIDATES)
        if self.program.version == "4.0.0" and candidates and \
                set(self.database.expand(candidates)) - self.database.nodes.keys():
            return False
        return (self.link.has_quorum and uuid == self.link.uuid and node in self.database.nodes and
                self.is_candidate(node))

    def register(self, node, hashed, token):
        """The HTTP status of the request with which an identity image registers its key."""
        self.link.idle.wait()
        if self.database.value(node, "secret.selfapiarmtoken") != token:
            return self.program.recording["self"]["no key"]
        action = "key of an identity image"
        recorded_hash = self.program.recording["writes"][action][0]["args"][1]["n1"]["crypted.selfapikey"]["hashvalue"]
        return 500 if self.replay(action, {"n1": node, recorded_hash: hashed}) else 200

    def request(self, node, key, step):
        """The HTTP status of a request below /self/: deploycfg, state, sealed key, staged or complete."""
        self.link.idle.wait()
        status = self.program.recording["self"]
        if not self.link.has_quorum:
            return status["without leader"]
        hashed = self.database.nodes.get(node, {}).get("crypted.selfapikey", {}).get("hashvalue")
        if not hashed:
            return status["no key"]
        if not isinstance(hashed, str):
            return status["hash is no string"]
        if crypt(key, hashed) != hashed:
            return status["wrong key"]
        words = {"n1": node}
        if self.database.value(node, "deployment.apiarmed") == "once" and \
                self.replay("first request while armed", words):
            return 500
        if step in ("staged", "complete"):
            return self.report(node, step)
        return 500 if step != "deploycfg" and self.replay(step, words) else status["right key"]

    def report(self, node, step):
        """Confluent reads the profile between its two writes, so it sees what has changed during the first."""
        status, (first, second) = self.program.recording["self"], self.program.recording["writes"][step]
        if self.write(first["function"], *replaced(first["args"], {"n1": node})):
            return 500
        profile = (step == "complete" and self.database.value(node, "deployment.stagedprofile") or
                   self.database.value(node, "deployment.pendingprofile"))
        if not profile:
            return status["staged twice"]
        args = replaced(second["args"], {"n1": node, "tiny": profile})
        if self.database.value(node, "deployment.lock") != "autolock":
            args[1][node].pop("deployment.lock", None)
        return 500 if self.write(second["function"], *args) else status["right key"]


def listen(address, serve, framing=Frames):
    """Each connection gets a thread."""
    def session(sock):
        with contextlib.suppress(OSError), framing(sock) as frames:
            serve(frames)

    def accept():
        while True:
            spawn(session, server.accept()[0])

    if isinstance(address, str):
        with contextlib.suppress(FileNotFoundError):
            os.remove(address)
        server = socket.create_server(address, family=socket.AF_UNIX)
    else:
        server = socket.create_server(address)
    spawn(accept)


def main():
    path, folder, port, leader_port, version = sys.argv[1:]
    program = Program(path, folder, int(leader_port), version)
    listen(("127.0.0.1", int(port)), program.serve_port)
    listen(path, program.serve_socket, Client)
    listen(path + ".control", Control(program).serve)
    while True:
        time.sleep(3600)


if __name__ == "__main__":
    main()
