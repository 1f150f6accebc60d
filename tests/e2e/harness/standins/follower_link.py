"""The stand-in's connection to its leader: join, load, calls and writes, with the weaknesses of confluent's."""

import base64
import contextlib
import hashlib
import hmac
import json
import os
import queue
import select
import socket
import ssl
import struct
import threading
import time

import msgpack

from ..member.wire import Session
from .standin import say

LENGTH = struct.Struct("!Q")
KEEPALIVE = 20  # seconds
FIRST_RETRY, RETRY = 0.5, 5
NO_QUORUM = "Collective does not have quorum"
LASTING = ("leader", "certificate", "txcount", "master_key", "uuid")


class Frames(Session):
    """The socket's framing on any connection."""

    def __init__(self, sock):
        self.sock = sock

    def read(self, count):
        return self._exactly(count)


def sized(body):
    return LENGTH.pack(len(body)) + body


def fingerprint(certificate):
    return "sha512$" + hashlib.sha512(certificate).hexdigest()


def spawn(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


def connect_tls(address, port, context):
    plain = socket.create_connection((address, port), 15)
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return Frames(context.wrap_socket(plain))


def tls_context(protocol, version, folder=None):
    """It verifies nothing. folder: has the key and the certificate that it shows."""
    context = ssl.SSLContext(protocol)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.maximum_version = ssl.TLSVersion[version.replace(".", "_")]
    if folder:
        context.load_cert_chain(os.path.join(folder, "srvcert.pem"), os.path.join(folder, "privkey.pem"))
    return context


class Link:
    """`failures` lists what confluent would drop or refuse without a word. `idle` is clear during a load."""

    def __init__(self, database, recording, folder, port):
        self.database, self.recording, self.folder, self.port = database, recording, folder, port
        self.context = tls_context(ssl.PROTOCOL_TLS_CLIENT, recording["tls"], folder)
        self.lock = threading.RLock()  # for the database, and for the stream, which TLS can't share among threads
        self.connecting = threading.Lock()
        self.idle, self.may_load = threading.Event(), threading.Event()
        self.idle.set()
        self.may_load.set()
        self.leader = self.certificate = self.master_key = self.uuid = self.stream = None
        self.txcount = self.loads = self.joins = 0
        self.quorum = True
        self.to_drop = None
        self.loading = None  # the connection of the last load, which stays open if that is refused
        self.refuses_loads = False
        self.cost = 0
        self.failures, self.open_writes = [], {}
        self.file = os.path.join(folder, "cfg.json")
        # After a power cut the agent removes a damaged cache of the real confluent. It can't judge this one.
        with contextlib.suppress(FileNotFoundError, json.JSONDecodeError):
            with open(self.file, encoding="ascii") as f:
                stored = json.load(f)
            database.name, database.members, database.data = stored.pop("database")
            vars(self).update(stored)
            spawn(self.retry, 0)

    def save(self):
        database = self.database
        stored = {key: getattr(self, key) for key in LASTING}
        with open(self.file + ".new", "w", encoding="ascii") as f:
            json.dump(stored | {"database": [database.name, database.members, database.data]}, f, default=repr)
        os.replace(self.file + ".new", self.file)

    def fail(self, text):
        say("failure:", text)
        self.failures.append(text)

    @property
    def has_quorum(self):
        return bool(self.stream and self.quorum) or not self.database.members

    def dial(self, address, expected):
        """A greeted connection to the member with that fingerprint."""
        frames = connect_tls(address, self.port, self.context)
        if expected and fingerprint(frames.sock.getpeercert(True)) != expected:
            raise ConnectionError(f"{address} has another certificate")
        return frames

    @staticmethod
    def greeted(frames):
        if frames.receive().split()[2] != "v4":
            raise ConnectionError("another protocol")
        frames.receive()
        return frames

    def join(self, server, invitation):
        """The answer to the order."""
        name, token = base64.b64decode(invitation).split(b"@", 1)
        with open(os.path.join(self.folder, "srvcert.pem"), encoding="ascii") as f:
            own = ssl.PEM_cert_to_DER_cert(f.read())
        try:
            frames = self.dial(server, None)
        except OSError:
            return {"collective": {"status": f"Failed to connect to {server}"}}
        with self.greeted(frames):
            theirs = frames.sock.getpeercert(True)
            proof = base64.b64encode(hmac.digest(token, theirs + own, "sha256")).decode()
            frames.send({"collective": self.recording["port"]["enroll"]["collective"] |
                         {"name": name.decode(), "hmac": proof}})
            answer = frames.receive()
        if "error" in answer:
            return {"collective": {"status": answer["error"]}}
        answer = answer["collective"]
        if base64.b64decode(answer["approval"]) != hmac.digest(token, own + theirs, "sha256"):
            return {"collective": {"status": "Bad server token"}}
        self.database.name, self.leader = name.decode(), answer["leader"]
        self.certificate = ssl.DER_cert_to_PEM_cert(theirs)
        self.joins += 1
        spawn(self.connect, answer["fingerprint"])
        return self.recording["socket"]["join"]

    def retry(self, pause):
        time.sleep(pause)
        while not self.stream and not self.connect():
            time.sleep(RETRY)

    def connect(self, joined=None):
        """joined: the leader's fingerprint, after a join. That loads also if there is a leader."""
        with self.connecting:
            if self.stream and not joined:
                return True
            try:
                voters = [m for m in self.database.members.values() if m.get("role") != "nonvoting"]
                frames = self.dial(self.leader, joined or voters[0]["fingerprint"])
                self.idle.clear()
                self.load(self.greeted(frames))
                return True
            except OSError as error:
                say("cannot follow:", repr(error))
            except (ValueError, KeyError, TypeError) as error:
                self.fail(f"load: {error!r}")
            finally:
                self.idle.set()
            return False

    def load(self, frames):
        frames.send({"collective": self.recording["port"]["connect"]["collective"] |
                     {"name": self.database.name, "txcount": self.txcount}})
        keys = frames.receive()
        if "error" in keys:
            raise ConnectionError(keys["error"])
        self.disconnect()
        members, settings, head = frames.receive(), frames.receive(), frames.receive()
        data = json.loads(frames.read(head["dbsize"]))
        self.loading = frames
        self.may_load.wait()
        if self.refuses_loads:
            raise ConnectionError("the load is refused")
        with self.lock:
            self.database.load(data)
            if [name for name, m in members.items() if m.get("role") != "nonvoting"] != ["localhost"]:
                self.fail(f"it could lead: {members}")
            self.database.members, self.txcount = members, head["txcount"]
            self.master_key, self.uuid = keys["cryptkey"], settings.get("confluent_uuid")
            self.database.key = base64.b64decode(self.master_key.removeprefix("*unencrypted:"))
            self.loads += 1
            self.stream = frames
            self.save()
        say("loaded", len(self.database.nodes), "nodes")
        frames.sock.settimeout(90)
        spawn(self.follow, frames)

    def disconnect(self):
        with self.lock:
            if self.stream:
                try:
                    socket.socket.shutdown(self.stream.sock, socket.SHUT_RDWR)
                except OSError:
                    pass
            self.stream = None

    def follow(self, frames):
        try:
            while self.stream is frames:
                readable = select.select([frames.sock], [], [], KEEPALIVE)[0]
                with self.lock:
                    if readable:
                        self.receive(frames)
                    else:
                        frames.send_raw(bytes.fromhex(self.recording["port"]["keepalive"]))
        except OSError as error:
            say("the leader is gone:", repr(error))
        except (ValueError, KeyError, TypeError, struct.error) as error:
            self.fail(f"message: {error!r}")
        with self.lock:
            if self.stream is frames:
                self.disconnect()
        frames.close()
        self.retry(FIRST_RETRY)

    def receive(self, frames):
        # Confluent reads a length in one piece, and 3.15 does not see a message that shares a record with another.
        head = frames.sock.recv(LENGTH.size)
        if not head:
            raise ConnectionError("closed")
        (size,) = LENGTH.unpack(head)
        if size:
            self.apply(msgpack.unpackb(frames.read(size)))
            frames.send_raw(bytes.fromhex(self.recording["port"]["receipt"]))
        if frames.sock.pending():
            raise ValueError("two messages in one TLS record")

    def apply(self, message):
        self.txcount = message.get("txcount", self.txcount)
        self.quorum = message.get("quorum", self.quorum)
        if "function" in message:
            self.call(message["function"], message["args"])
        if message.get("xid"):
            self.open_writes.pop(message["xid"]).put(message)

    def call(self, function, args):
        if function == "_rpc_set_node_attributes":
            time.sleep(self.cost * len(args[1]))
        if self.to_drop and self.to_drop in repr(args):
            self.to_drop = None
            say("dropped", function)
            return
        try:
            if not function.startswith(("_rpc_", "_true_")):
                raise ValueError("no call of a leader")
            getattr(self.database, function)(*args)
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            self.fail(f"{function}: {error!r}")
        self.save()

    def send(self, data):
        with self.lock:
            if not self.stream:
                raise ConnectionError(NO_QUORUM)
            self.stream.send_raw(data)

    def write(self, call):
        """Sends a call to the leader; None, or [type, text] of the refusal. Waits for ever for an answer that does not
        come, and applies nothing."""
        xid, answer = base64.b64encode(os.urandom(8)).decode(), queue.Queue()
        self.open_writes[xid] = answer
        try:
            self.send(sized(msgpack.packb(call | {"xid": xid}, use_bin_type=False, unicode_errors="surrogateescape")))
        except OSError:
            del self.open_writes[xid]
            return ["DegradedCollective", NO_QUORUM]
        return answer.get().get("exc")
