"""The network of one rack's BMCs, beside the wire: a switch, and an interface to it on each server.

The kernel carries its packets, so a fault shows as it would in a machine room: a lost route as an error at once, and a
lost VLAN or a dead BMC as silence. Each fault lasts for its `with` block, and blocks may overlap."""

import collections
import contextlib
import os
import socket

from ..base.wait import wait_until
from ..confluent.real import Bmc
from ..confluent.serial import Serial
from ..standins.follower_link import spawn
from .firewall import on
from .netns import Host

IPMI_PORT, HTTPS_PORT = 623, 443
FIRST_SERVER, SWITCH = 200, 254  # the last part of their addresses; the BMCs count from 1
# Neighbour discovery is left out of the faults, as ARP is.
TO_BMCS = f"meta l4proto {{ tcp, udp }} th dport {{ {IPMI_PORT}, {HTTPS_PORT} }}"
FROM_BMCS = f"meta l4proto {{ tcp, udp }} th sport {{ {IPMI_PORT}, {HTTPS_PORT} }}"


def ip(host, *lines):
    on(host, "ip", "-batch", "-", text="\n".join(lines))


class RedfishBmc:
    """It accepts connections, and speaks no TLS. `received` has all that anybody has sent."""

    def __init__(self, host, address, family):
        self.listener = host.run(lambda: socket.create_server((address, HTTPS_PORT), family=family))
        self.connections, self.received = 0, b""
        spawn(self._accept)

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                spawn(self._read, self.listener.accept()[0])

    def _read(self, connection):
        self.connections += 1
        with contextlib.suppress(OSError), connection:
            self.received += connection.recv(4096)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


class BmcNetwork:
    """`prefix` is 10.78.NUMBER.0/24, or fd78:NUMBER::/64. `addresses` and `bmcs` are by node. The console of a node
    with IPMI answers in upper case, and `serial` prints on all of them."""

    def __init__(self, name, number, folder, ipv6=False):
        self.name, self.folder, self.interface = name, folder, f"rack{number}"
        self.family = socket.AF_INET6 if ipv6 else socket.AF_INET
        self._pattern, self._length = (f"fd78:{number}::{{}}", 64) if ipv6 else (f"10.78.{number}.{{}}", 24)
        self.prefix = f"fd78:{number}::/64" if ipv6 else f"10.78.{number}.0/24"
        self.addresses, self.bmcs = {}, {}
        self._faults, self._tables = collections.Counter(), 0
        self.host = Host(f"switch-{name}", 0)
        # Without an address of its own, a bridge changes it with its ports.
        ip(self.host, "link add name switch address 02:00:00:00:00:01 up type bridge mcast_snooping 0",
           self._add_address(f"{self._pattern.format(SWITCH)}/{self._length}", "switch"))
        self.serial = Serial(self.host.run(lambda: Serial.listen("127.0.0.1")))

    def __repr__(self):
        return f"rack {self.name}"

    @property
    def nodes(self):
        return list(self.addresses)

    def _address_of(self, host):
        return self._pattern.format(FIRST_SERVER + host.number)

    def _add_address(self, address, interface):
        at_once = " nodad" if self.family == socket.AF_INET6 else ""
        return f"address add {address} dev {interface}{at_once}"

    def plug(self, host):
        """Gives that host of a wire its interface."""
        ip(self.host, f"link add name to-{host.number} up master switch type veth peer name {self.interface} "
           f"netns /proc/{os.getpid()}/fd/{host.namespace}")
        ip(host, self._add_address(f"{self._address_of(host)}/{self._length}", self.interface),
           f"link set {self.interface} up")

    def add(self, node, method="ipmi"):
        """Starts the BMC of that node, and returns its address when it listens. method: ipmi or redfish."""
        address = self.addresses[node] = self._pattern.format(len(self.addresses) + 1)
        ip(self.host, self._add_address(address, "switch"))
        if method == "redfish":
            self.bmcs[node] = RedfishBmc(self.host, address, self.family)
            return address
        self.bmcs[node] = Bmc(self.host.enter, os.path.join(self.folder, f"{node}-bmc"), address,
                              f"127.0.0.1:{self.serial.port}")
        wait_until(lambda: on(self.host, "ss", "-Huln", "src", f"[{address}]:{IPMI_PORT}"), f"the BMC of {node}")
        return address

    # faults

    @contextlib.contextmanager
    def _changed(self, host, line, back):
        self._faults[host, line] += 1
        if self._faults[host, line] == 1:
            ip(host, line)
        yield
        self._faults[host, line] -= 1
        if not self._faults[host, line]:
            ip(host, back)

    @contextlib.contextmanager
    def _filtered(self, arriving, leaving=""):
        """Yields the name of the table."""
        self._tables += 1
        table = f"fault{self._tables}"
        on(self.host, "nft", "-f", "-", text=f"table inet {table} {{\n"
           f"chain arriving {{\ntype filter hook input priority 0\n{arriving}\n}}\n"
           f"chain leaving {{\ntype filter hook postrouting priority 0\n{leaving}\n}}\n}}\n")
        yield table
        on(self.host, "nft", "delete", "table", "inet", table)

    def without_route(self, host):
        """The host's kernel refuses to send there, unless it has a default route."""
        route = f"{self.prefix} dev {self.interface}"
        return self._changed(host, f"route delete {route}", f"route add {route}")

    def without_vlan(self, host):
        """The host's link stays up, but its port of the switch leads nowhere."""
        return self._changed(self.host, f"link set to-{host.number} nomaster",
                             f"link set to-{host.number} master switch")

    @contextlib.contextmanager
    def dark(self, *nodes):
        """These BMCs have no power; by default all."""
        with contextlib.ExitStack() as stack:
            for address in (self.addresses[node] for node in nodes or self.addresses):
                stack.enter_context(self._changed(self.host, f"address flush dev switch to {address}",
                                                  self._add_address(address, "switch")))
            yield

    def losing(self, one_in, *hosts):
        """So many packets are lost in each direction, by chance: those of these hosts, by default of all."""
        loss = f"numgen random mod {one_in} 0 drop"
        if not hosts:
            return self._filtered(f"{TO_BMCS} {loss}", f"{FROM_BMCS} {loss}")
        version = "ip6" if self.family == socket.AF_INET6 else "ip"
        addresses = ", ".join(map(self._address_of, hosts))
        return self._filtered(f"{version} saddr {{ {addresses} }} {TO_BMCS} {loss}",
                              f"{version} daddr {{ {addresses} }} {FROM_BMCS} {loss}")

    def firewall(self, verdict="drop"):
        """No server gets through. verdict: drop or reject."""
        return self._filtered(f"{TO_BMCS} {verdict}")

    @contextlib.contextmanager
    def counted(self):
        """Yields a function that returns how many packets have come for the BMCs since."""
        with self._filtered(f"{TO_BMCS} counter") as table:
            yield lambda: int(on(self.host, "nft", "list", "table", "inet", table).split("packets")[1].split()[0])

    def close(self):
        for bmc in self.bmcs.values():
            bmc.close()
        self.serial.listener.close()
        self.host.close()
