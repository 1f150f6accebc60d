"""The side of a stand-in of a connection to its socket."""

import hashlib
import json
import os
import socket
import struct

from ..member.wire import DESCRIPTOR, JSON, Closed, Session


class Client(Session):
    """`files` has those that the client has passed, by their names."""

    def __init__(self, sock):
        self.sock = sock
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

    def digest(self, name):
        """The SHA-256 of a passed file."""
        return hashlib.file_digest(self.files[name], "sha256").hexdigest()

    def close(self):
        for file in self.files.values():
            file.close()
        super().close()
