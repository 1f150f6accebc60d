"""Servers with built-in etcd as releases from 0.2.0 on left them on their disks (../released/).

etcd's data and the bundles contain the addresses of the servers, so all recorded sites use the same ones, and take
turns. The certificates of the servers expired minutes after the recording: today's tests see what later ones will."""

import os
import socket

from . import released
from .own import OwnSite
from .ports import release
from .wait import wait_until

NETWORK = "127.200.0"  # ports.free_network() never chooses it
PORT = 13001
FOLDER = "@FOLDER@"  # stands for the site's temporary folder in recorded texts


class RecordedSite(OwnSite):
    def __init__(self, **kwargs):
        # An abstract socket is a lock with the scope of the addresses, and ends with its process.
        self.turn = socket.socket(socket.AF_UNIX)
        wait_until(self._take_turn, 600, "other tests to release the recorded addresses", every=0.2)
        super().__init__(**kwargs)

    def _take_turn(self):
        try:
            self.turn.bind(f"\0collective-test-{NETWORK}")
        except OSError:
            return False
        return True

    def address(self, number):
        return f"{NETWORK}.{number}"

    def place(self, title, **kwargs):
        made = super().place(title, name=title, **kwargs)
        release(made.port)
        made.port = made.config["member"]["port"] = PORT
        return made

    def pack(self, **folders):
        """As released.pack(), without the name of the site's folder."""
        return _replace(released.pack(**folders), self.folder, FOLDER)

    def unpack(self, packed, **folders):
        released.unpack(_replace(packed, FOLDER, self.folder), **folders)

    def shut_down(self):
        try:
            return super().shut_down()
        finally:
            self.turn.close()


def _replace(packed, old, new):
    files = {name: [mode, content.replace(old, new) if isinstance(content, str) else content, *size]
             for name, (mode, content, *size) in packed["files"].items()}
    return {**packed, "files": files}


def folders_of(*servers):
    """{name in a recording: path}"""
    found = {}
    for server in servers:
        found |= {**released.folders_of(server), f"{server.title}-etcd": server.etcd_folder}
    return found


def load(version, name):
    return released.load(os.path.join(version, name))
