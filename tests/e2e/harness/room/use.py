"""What users and nodes do with the site. Each use returns a set of what has failed, whatever the status says."""

import contextlib
import http.client
import itertools
import os
import socket
import ssl
import threading
import time

from .. import EVENTUALLY
from ..confluent.real import CONFLUENT, answers_in_upper_case
from ..deployment.installer import NO_WAIT, together
from ..deployment.node_key import Handshake
from ..machines.standin_machine import BEHIND
from ..member.wire import TEXT, Session
from ..standins.follower import crypt
from ..standins.follower_link import Frames, tls_context
from .server import LOGS
from .site import NODES, PASSWORD, USER

POWER = "retrieve", "/noderange/compute/power/state"
# Confluent needs about 10 s to give up a BMC.
TIMEOUT = 20
# Any head may deploy the nodes of the others.
NO_DEPLOYMENT = "the deployment of nodes"
# A server that is switched off meanwhile has no first process.
FAILURES = OSError, AssertionError, IndexError, http.client.HTTPException


def unanswered(frames):
    """The nodes whose power state is not in this answer, and the errors."""
    errors = dict.fromkeys(NODES, "no answer")
    for frame in frames:
        errors |= {node: answer.get("error") for node, answer in frame.get("databynode", {}).items()}
    return {node: error for node, error in errors.items() if error}


def power(room, server):
    with server.boot.session(TIMEOUT) as session:
        return unanswered(session.ask(*POWER))


def remote_power(room, server):
    """As with CONFLUENT_HOST on another host."""
    plain = room.outside.run(socket.socket)
    with plain:
        plain.settimeout(TIMEOUT)
        plain.connect((server.host.ip, 13001))
        with Frames(tls_context(ssl.PROTOCOL_TLS_CLIENT, "TLSv1.3").wrap_socket(plain)) as session:
            assert session.receive().startswith("Confluent") and session.receive() == {"authpassed": 0}
            session.send({"username": USER, "password": PASSWORD})
            assert session.receive()["authpassed"], "the login was refused"
            return unanswered(session.ask(*POWER))


def consoles(room, server):
    """They are those that the next member manages while all is well."""
    first = 2 * (room.members.index(server) + 1) % len(NODES)
    for node in NODES[first:first + 2]:
        with server.boot.session(NO_WAIT) as session:
            session.send({"operation": "start", "path": f"/nodes/{node}/console/session"})
            if CONFLUENT:
                answers_in_upper_case(session)
                continue
            session.send(b"hello", TEXT)
            while "hello" not in str(session.receive()):
                pass


def ask_stand_in(server, *request, timeout=NO_WAIT):
    with Session(str(server.boot.path(BEHIND + ".control")), timeout, False) as session:
        session.send(request)
        return session.receive()[0]


def request_as_node(server, node, key, step="deploycfg", timeout=EVENTUALLY):
    """Returns the HTTP status. The other steps are reports. The headers are those that the web server adds."""
    if not CONFLUENT:
        return ask_stand_in(server, "request", node, key, step, timeout=timeout)
    request = ("GET", "/self/deploycfg2") if step == "deploycfg" else ("POST", "/self/updatestatus", f"status: {step}")
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", 4005)) as connection:
        connection.sock = server.host.run(socket.socket)
        connection.sock.settimeout(timeout)
        connection.sock.connect(("127.0.0.1", 4005))
        connection.request(*request, headers={
            "CONFLUENT_NODENAME": node, "CONFLUENT_APIKEY": key, "X-Forwarded-For": server.room.outside.ip,
            "X-Forwarded-Host": server.host.ip})
        return connection.getresponse().status


def new_key(server, node, timeout=EVENTUALLY):
    secret = os.urandom(16).hex()
    with Handshake((server.host.ip, 13001), server.room.outside, timeout=timeout) as handshake:
        handshake.hash = crypt(secret, f"$5${secret[:8]}$")
        handshake.send_name(node)
        handshake.send_key(handshake.read_nonce())
        handshake.read_answer()
    return secret


def key(room, server):
    """A node gets a new API key, and with that its configuration."""
    node = f"boots{room.members.index(server) + 1}"
    status = request_as_node(server, node, new_key(server, node, NO_WAIT), timeout=NO_WAIT)
    assert status == 200, f"status {status}"


def boot_file(room, server):
    with contextlib.closing(http.client.HTTPConnection(server.host.ip, 443)) as connection:
        connection.sock = room.outside.run(socket.socket)
        connection.sock.settimeout(NO_WAIT)
        connection.sock.connect((server.host.ip, 443))
        connection.sock = tls_context(ssl.PROTOCOL_TLS_CLIENT, "TLSv1.3").wrap_socket(connection.sock)
        connection.request("GET", "/confluent-public/site/confluent_uuid")
        status = connection.getresponse().status
    assert status == 200, f"status {status}"


class Consoles:
    """Watches the logs of the consoles. That changes nothing in the site."""

    SILENCE = 10  # seconds

    def __init__(self, room):
        self.room = room
        self.sizes = {}
        self.grown = dict.fromkeys(NODES, time.monotonic())

    def size(self, node):
        paths = (self.room.mounts.path(server.logs) / "consoles" / node for server in self.room.members)
        return sum(path.stat().st_size for path in paths if path.exists())

    def failures(self):
        """A log has to grow by more than the text of an event."""
        self.room.serial.print("." * 450)
        now = time.monotonic()
        for node in NODES:
            size = self.size(node)
            if not 0 <= size - self.sizes.setdefault(node, size) < 400:
                self.sizes[node], self.grown[node] = size, now
        return {f"the log of {node} in {LOGS}" for node in NODES if now > self.grown[node] + self.SILENCE}


class Ledger(threading.Thread):
    """Writes a new attribute at one member after the other, and remembers when each was acknowledged.
    It waits while somebody holds `pause`, because a restore fails for a node that is changed meanwhile."""

    def __init__(self, room):
        super().__init__(daemon=True)
        self.room, self.numbers = room, itertools.count(1)
        self.acknowledged, self.ended = {}, threading.Event()
        self.pause = threading.Lock()

    def run(self):
        for turn in itertools.count():
            if self.ended.wait(2.5):
                return
            with self.pause, contextlib.suppress(*FAILURES):
                running = self.room.running
                if running:
                    self.write(self.room, running[turn % len(running)])

    def write(self, _, server):
        name, boot = f"custom.w{next(self.numbers)}", server.boot
        assert boot, "it is off"
        with boot.session(NO_WAIT) as session:
            frames = session.ask("update", "/nodes/probe/attributes/current", {name: server.name})
        assert not any("error" in frame for frame in frames), frames
        self.acknowledged[name] = time.monotonic()

    def excuse(self, since):
        """For disks that are put back from that time."""
        for name, stamp in list(self.acknowledged.items()):
            if stamp >= since:
                del self.acknowledged[name]

    def lacking(self, server, names):
        stored = server.boot.request("retrieve", "/nodes/probe/attributes/current")
        return sorted(set(names) - {name for frame in stored for name in frame})


def failure_of(use, server, node=None):
    return f"{use} of {node} at {server}" if node else f"{use} at {server}"


class Users:
    def __init__(self, room):
        self.room, self.consoles, self.ledger = room, Consoles(room), Ledger(room)
        self.uses = {"power": power, "remote power": remote_power, "a console": consoles, "a key": key,
                     "a write": self.ledger.write}
        if CONFLUENT:
            self.uses["a boot file"] = boot_file

    def one(self, name, server):
        try:
            errors = self.uses[name](self.room, server) or {}
        except FAILURES as error:
            errors = dict.fromkeys(NODES if "power" in name else [None], repr(error))
        if errors:
            self.room.note(f"{name} at {server} fails: {list(errors)} {set(errors.values())}")
        return {failure_of(name, server, node) for node in errors}

    def use(self):
        """Uses everything on each server that is on."""
        work = list(itertools.product(self.uses, self.room.running))
        failed = together(lambda one: self.one(*one), work) if work else []
        failed = self.consoles.failures().union(self.room.defects, *failed)
        if all(head not in self.room.running or failure_of("a boot file", head) in failed for head in self.room.heads):
            failed.add(NO_DEPLOYMENT)
        return failed
