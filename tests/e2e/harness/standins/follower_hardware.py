"""Simulated hardware, for the stand-in of follower.py. harness/confluent/simulated.py says what it answers."""

import hashlib
import json
import os
import socket
import struct
import threading

from ..member.wire import DESCRIPTOR, JSON, Closed
from .conversations import recorded
from .follower_link import Frames

METHOD, CONSOLE, MUTE = "simulated", "xcatsimulated", "mute"
LOG_SIZE = 3 << 20


class Client(Frames):
    """A connection to the socket. `files` has the descriptors that it has passed, by their names."""

    def __init__(self, sock):
        super().__init__(sock)
        self.files, self.descriptors = {}, []

    def _exactly(self, count):
        data = b""
        while len(data) < count:
            piece, descriptors, _, _ = socket.recv_fds(self.sock, count - len(data), 1)
            self.descriptors += descriptors
            if not piece:
                raise Closed()
            data += piece
        return data

    def receive(self):
        while True:
            (head,) = struct.unpack("!I", self._exactly(4))
            kind, body = head >> 24, self._exactly(head & 0xffffff)
            if not body:
                raise Closed()
            if kind != DESCRIPTOR:
                return json.loads(body) if kind == JSON else body.decode()
            self.files[json.loads(body)["filename"]] = os.fdopen(self.descriptors.pop(0), "rb")

    def close(self):
        for file in self.files.values():
            file.close()
        super().close()


class Hardware:
    def __init__(self, database):
        self.database = database
        self.recorded = recorded()
        self.power = {}

    def has(self, nodes):
        return all(self.database.value(node, "hardwaremanagement.method") == METHOD for node in nodes)

    def answer(self, client, operation, parts, nodes, parameters):
        """Yields the frames."""
        answering = [node for node in nodes if self.database.value(node, "info.note") != MUTE]
        for node in answering:
            for frame in self.about(client, operation, "/".join(parts[2:]), node, parameters):
                yield frame if parts[0] == "nodes" or "created" in frame else {"databynode": {node: frame}}
        if answering != nodes:
            threading.Event().wait()

    def about(self, client, operation, path, node, parameters):
        if frames := self.recorded.get((operation, path), {}).get(node):
            return frames
        if operation == "create":
            digest = hashlib.file_digest(client.files[parameters["filename"].format(node=node)], "sha256")
            return [{"created": f"nodes/{node}/{path}/{digest.hexdigest()}"}]
        if path == "description":
            return [{"description": {"value": self.database.name}}]
        if path == "events/hardware/log":
            return [{"events": ["x" * LOG_SIZE]}]
        if operation == "update":
            self.power[node] = parameters["state"]
        return [{"state": {"value": self.power.get(node, "on")}}]
