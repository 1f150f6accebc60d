"""A second network beside the wire. No fault of the wire touches it."""

import os
import time

from ..base.wait import wait_until
from .firewall import firewall, on

CAMPUS = "192.0.2.{}"
STAMP = 0.01  # seconds: the unit in which the kernel notes when an address was added


def add_network(servers, *patterns):
    """Each server gets the interface `second`, with these addresses: {} is the number of the server."""
    first, *others = servers
    on(first, "ip", "link", "add", "second", "type", "bridge")
    for server in others:
        on(first, "ip", "link", "add", f"to-{server.host.number}", "up", "master", "second", "type", "veth", "peer",
           "second", "netns", f"/proc/{os.getpid()}/fd/{server.host.namespace}")
    for server in servers:
        for pattern in patterns:
            at_once = ["nodad"] if ":" in pattern else []
            on(server, "ip", "address", "add", pattern.format(server.host.number), "dev", "second", *at_once)
        on(server, "ip", "link", "set", "second", "up")
    added = time.monotonic()
    wait_until(lambda: time.monotonic() > added + 2 * STAMP, "further addresses to count as later ones")


def add_campus(heads, etcd_closed=True):
    """The network of the default route. Its router does not lead to the wire."""
    add_network(heads, CAMPUS + "/24")
    for head in heads:
        on(head, "ip", "route", "add", "default", "via", CAMPUS.format(254))
        if etcd_closed:
            firewall(head, "input", 'iifname "second" tcp dport 13002-13003 drop')


def campus_address(server):
    return CAMPUS.format(server.host.number)
