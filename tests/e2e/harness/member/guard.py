"""The guard of an agent, and the group of processes that it ends."""

import os
import socket
import struct
import time

from ..base.process import Service
from ..base.wait import wait_until

FORMAT = b"collective-guard 1"
MESSAGE = struct.Struct("20siq")


def boottime():
    """The guard's clock, in seconds."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


VERSION_2, VERSION_1, LIST = "control group", "control group of version 1", "list"
# Where control groups are made, and what is in each.
TOPS = {VERSION_2: [("/sys/fs/cgroup/unified", "cgroup.controllers"), ("/sys/fs/cgroup", "cgroup.controllers")],
        VERSION_1: [("/sys/fs/cgroup/systemd", "release_agent")],
        LIST: []}


class Group:
    """A control group where tests may make one of that kind, else a folder with the list of processes that a control
    group has, too."""

    def __init__(self, folder, kind=VERSION_2):
        self.path = folder
        self.real = False
        name = "collective-test-" + folder.replace("/", "-")
        for top, file in TOPS[kind]:
            if os.path.exists(os.path.join(top, file)) and self._make(os.path.join(top, name)):
                return
        os.makedirs(folder, exist_ok=True)

    def _make(self, path):
        try:
            os.mkdir(path)
        except OSError:
            return False
        self.path, self.real = path, True
        return True

    def add(self, process):
        """What this process starts from now on belongs to a real group, too."""
        with open(os.path.join(self.path, "cgroup.procs"), "w", encoding="ascii") as f:
            f.write(f"{process.pid}\n")

    def remove(self):
        """Its processes have ended, or end now."""
        if self.real:
            wait_until(self._removed, f"{self.path} to be empty")

    def _removed(self):
        os.rmdir(self.path)
        return True


class Guard:
    """`collectived --guard` with this configuration; `path` is its socket."""

    def __init__(self, program, config_file, path, enter=()):
        self.path = path
        self.argv = [*enter, program, "-c", config_file, "--guard"]
        self.process = None
        self.start()

    def start(self):
        self.process = Service("guard", self.argv)
        self.process.wait_for_line("ready to end")

    def deadline(self):
        """As it is stored, in seconds; 0: there is none."""
        with open(self.path + ".deadline", encoding="ascii") as f:
            return int(f.read().split()[1]) / 1e6

    def wait_until_idle(self):
        """Call it before a restart of the program. The guard kills until it has seen the group empty, so it would also
        kill a successor that comes within milliseconds. On a real server, RestartSec= separates the two."""
        wait_until(lambda: self.process.dead or self.process.stopped or not 0 < self.deadline() <= boottime(),
                   "the guard to finish its kill")

    def send(self, data, answered=True):
        """One datagram; the answer: (error number, deadline in seconds)."""
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as client:
            client.settimeout(5)
            client.connect(self.path)
            client.bind("")
            client.send(data)
            if not answered:
                return None
            kind, rc, until = MESSAGE.unpack(client.recv(100))
            assert kind.rstrip(b"\0") == FORMAT
            return rc, until / 1e6

    def arm(self, until, answered=True):
        """until: in seconds of its clock; 0: disarm."""
        return self.send(MESSAGE.pack(FORMAT, 0, int(until * 1e6)), answered)
