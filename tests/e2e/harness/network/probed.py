"""BMCs on the loopback interface that answer probes and nothing else, as many as a test or a benchmark wants.

Each member has a hosts file of its own, in which the names of the BMCs have other addresses. So the one socket knows
which member has sent a probe, and can ignore that member."""

import collections
import os
import pathlib
import socket
import struct
import threading

from ..member.probing import set_probing
from .names import NameServer

IP_PKTINFO = 8
NETWORKS_MAX = 512
REQUEST = bytes.fromhex("0600ff07" "00000000000000000009" "2018c8810038" "8e04b5")
ANSWER = bytes.fromhex("0600ff07" "00000000000000000010" "811c63200038" "000180040200000000" "21")


class ProbedBmcs:
    """The nodes are rXnY, for rack X and place Y, both from 1. `cut` has pairs of a member's title and a rack, `dark`
    has racks, and `dead` has nodes. `packets` counts by member's title and node."""

    def __init__(self, site, racks, places):
        assert racks < NETWORKS_MAX and places < 64
        self.racks, self.places = racks, places
        self.cut, self.dark, self.dead = set(), set(), set()
        self.packets = collections.Counter()
        self.titles = []
        self.names = NameServer(site.folder)
        site.cleanup.callback(self.names.close)
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lo")
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        self.socket.setsockopt(socket.IPPROTO_IP, IP_PKTINFO, 1)
        self.socket.bind(("", 0))
        self.port = self.socket.getsockname()[1]
        self.thread = threading.Thread(target=self._serve, daemon=True)
        self.thread.start()
        site.cleanup.callback(self._close)

    @property
    def attributes(self):
        return f"hardwaremanagement.method=ipmi bmc={{node}}-bmc:{self.port}"

    def subnet(self, title, rack):
        """The first three numbers of the rack's addresses on that member."""
        number = (self.titles.index(title) + 1) * NETWORKS_MAX + rack
        return f"127.{number >> 8}.{number & 255}"

    def prepare(self, agent):
        """For Site.agent()."""
        self.titles.append(agent.title)
        set_probing(agent, True)
        agent.hosts = pathlib.Path(agent.home, "hosts")
        agent.hosts.write_text("127.0.0.1 localhost\n" + "".join(
            f"{self.subnet(agent.title, rack)}.{place} r{rack}n{place}-bmc\n"
            for rack in range(1, self.racks + 1) for place in range(1, self.places + 1)), "ascii")
        self.names.files["/etc/hosts"] = os.fspath(agent.hosts)
        agent.enter = self.names.enter

    def _serve(self):
        while True:
            request, control, _, peer = self.socket.recvmsg(64, socket.CMSG_SPACE(12))
            if not request:
                return
            address = control[0][2][8:]
            member, rack = divmod(int.from_bytes(address[1:3], "big"), NETWORKS_MAX)
            if request != REQUEST or not 0 < member <= len(self.titles):
                continue
            title, node = self.titles[member - 1], f"r{rack}n{address[3]}"
            self.packets[title, node] += 1
            if (title, rack) not in self.cut and rack not in self.dark and node not in self.dead:
                source = struct.pack("i4s4x", 0, address)
                self.socket.sendmsg([ANSWER], [(socket.IPPROTO_IP, IP_PKTINFO, source)], 0, peer)

    def _close(self):
        self.socket.sendto(b"", ("127.0.0.1", self.port))
        self.thread.join(5)
        self.socket.close()
