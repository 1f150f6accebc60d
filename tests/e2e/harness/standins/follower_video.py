"""Video consoles, for the stand-in of follower.py. A viewer gets the line "NODE at MEMBER", and then what it sends."""

import base64
import contextlib
import os
import socket

from .follower_link import spawn


class Video:
    """As with confluent's unit, the path in an answer is not where others find the socket: that is below `folder`."""

    def __init__(self, database, folder):
        self.database, self.folder = database, os.path.join(folder, "vinz", "sessions")
        self.sessions = {}

    def answer(self, operation, parts, parameters):
        """For console/ikvm and console/ikvm_methods. The items of a noderange name no node."""
        names = self.database.expand(parts[1])
        if parts[3] == "ikvm_methods":
            methods = {"ikvm_methods": ["openbmc", "url"]}
            return [methods if parts[0] == "nodes" else {"databynode": {name: methods}} for name in names]
        if operation == "retrieve" or parameters.get("method") not in ("unix", "wss", "url"):
            return [{"errorcode": 400, "error": "Bad Request"}]
        return [{"item": {"href": self.href(name, parameters["method"])}} for name in names]

    def href(self, node, method):
        if method != "unix":
            return f"/vinz/kvmsession/{node}" if method == "wss" else None
        if node not in self.sessions:
            self.sessions[node] = base64.urlsafe_b64encode(os.urandom(33)).decode()
            # The socket of another member's node is on that member's server.
            if self.database.is_own(node):
                os.makedirs(self.folder, 0o700, exist_ok=True)
                path = os.path.join(self.folder, self.sessions[node])
                spawn(self.accept, socket.create_server(path, family=socket.AF_UNIX), node)
        return f"/var/run/confluent/vinz/sessions/{self.sessions[node]}"

    def accept(self, server, node):
        while True:
            spawn(self.show, server.accept()[0], node)

    def show(self, viewer, node):
        with contextlib.suppress(OSError), viewer:
            viewer.sendall(f"{node} at {self.database.name}\n".encode())
            while data := viewer.recv(65536):
                viewer.sendall(data)
