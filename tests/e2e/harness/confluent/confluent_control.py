"""What follower.Control is to the stand-in, for a real confluent: nodes reach it by DHCP, SSDP and HTTP, and changes
are asked for at its socket. It has no faults that would change the program: drop, hold_load, refuse_loads, send."""

import base64
import contextlib
import hmac
import json
import os
import select
import socket
import struct
import time
import uuid

from ..base.wait import wait_until
from ..deployment.node_key import field
from ..standins.follower_database import VERSIONS, recorded, replaced

# Each server has a boot network of its own: a veth pair, of which nodes have the end without an address.
BOOT_NETWORK = """
ip link add boot up type veth peer name nodes
ip link set nodes up
ip address add 192.168.0.1/24 brd + dev boot
"""
NODE_ADDRESS = "192.168.0.2/24"
BROADCAST = "nodes", 0x800, 0, 0, b"\xff" * 6
SILENCE = 0.3  # seconds for which a node listens to a confluent that has no reason to answer

NODE, GROUP = "/nodes/w1/attributes/current", "/nodegroups/rack/attributes/current"
# The requests that lead to the writes of tests/e2e/recorded/.
ACTIONS = {
    "create group": ("create", "/nodegroups/", {"name": "rack"}),
    "set group": ("update", GROUP, {"location.rack": "7", "location.u": {"expression": "{n1}"}}),
    "create node": ("create", "/nodes/", {"name": "w1", "groups": ["rack"], "location.room": "a"}),
    "set node": ("update", NODE, {"info.note": "from the web", "net.hostname": {"expression": "{node}-eth"},
                                  "net.bootable": "true"}),
    "set secrets": ("update", NODE, {"secret.hardwaremanagementpassword": "Secret12345",
                                     "crypted.rootpassword": "root1", "crypted.grubpassword": "grub1"}),
    "clear node": ("update", NODE, {"location.room": None}),
    "remove from group": ("update", NODE, {"groups": {"remove": "rack"}}),
    "add to group": ("update", GROUP, {"nodes": {"prepend": "w1"}}),
    "clear group": ("update", GROUP, {"location.rack": None}),
    "rename node": ("update", "/nodes/w1/attributes/rename", {"rename": "w2"}),
    "rename group": ("update", "/nodegroups/rack/attributes/rename", {"rename": "shelf"}),
    "delete node": ("delete", "/nodes/w2", None),
    "delete group": ("delete", "/nodegroups/shelf", None),
    "create user": ("create", "/users/", {"name": "alice", "role": "admin", "password": "first"}),
    "set user": ("update", "/users/alice", {"role": "Operator", "password": "second"}),
    "delete user": ("delete", "/users/alice", None),
    "create user group": ("create", "/usergroups/", {"name": "ops", "role": "Operator"}),
    "set user group": ("update", "/usergroups/ops", {"role": "Monitor"}),
    "delete user group": ("delete", "/usergroups/ops", None),
}
REPORTS = {"state": {"state": "installing", "state_detail": "disk"}, "staged": {"status": "staged"},
           "complete": {"status": "complete"}}


def node_uuid(node):
    return uuid.uuid5(uuid.NAMESPACE_DNS, node)


def discover(node, xid, mac):
    """The IP packet with which firmware asks for a boot by HTTP."""
    body = (struct.pack("!BBBB4sHH16x16s192x", 1, 1, 6, 0, xid, 0, 0x8000, mac) + bytes([99, 130, 83, 99]) +
            field(53, b"\1") + field(60, b"HTTPClient:Arch:00016:UNDI:003016") + field(93, b"\0\x10") +
            field(97, b"\0" + node_uuid(node).bytes_le) + b"\xff")
    words = [0x4500, 28 + len(body), 0, 0, 0x4011, 0, 0, 0, 0xffff, 0xffff]
    words[5] = 0xffff - sum(words) % 0xffff
    return struct.pack("!14H", *words, 68, 67, 8 + len(body), 0) + body


class Control:
    """For one call, which raises TimeoutError after that many seconds. outside: the host of the nodes."""

    def __init__(self, confluent, outside, timeout):
        self.confluent, self.outside, self.timeout = confluent, outside, timeout
        self.host = confluent.system.host

    def inside(self, *args):
        return self.confluent.inside(*args, timeout=self.timeout)

    # for tests

    def state(self):
        return self.inside("state")

    def disconnect(self):
        self.inside("disconnect")

    def forget_attribute(self, name):
        self.inside("forget_attribute", name)

    def see(self, devices):
        def settle():
            wait_until(lambda: not self.inside("is_detecting"),
                       "confluent to examine the devices", deadline=self.timeout)
        settle()
        self.inside("forget_devices")
        pairs = list(devices.items())
        # The debug socket takes only short lines.
        for start in range(0, len(pairs), 10):
            self.inside("detect", pairs[start:start + 10])
        settle()

    def write(self, function, *args):
        number = self.inside("begin_write", function, *args)
        return wait_until(lambda: self.inside("end_of_write", number),
                          f"the answer to {function}", deadline=self.timeout)[0]

    def replay(self, action, words):
        """Without a request for the action, confluent sends the recorded writes."""
        if action in ACTIONS:
            frames = self.confluent.ask(*replaced(list(ACTIONS[action]), words), timeout=self.timeout)
            return next((["ValueError", frame["error"]] for frame in frames if "error" in frame), None)
        if action == "discover by PXE":
            return self.assign("n11", "02:00:00:00:01:0b")
        for call in replaced(recorded(VERSIONS[0])["writes"][action], words):
            if refusal := self.write(call["function"], *call["args"]):
                return refusal
        return None

    def assign(self, node, mac):
        def is_seen():
            self.offer(node, bytes.fromhex(mac.replace(":", "")))
            return mac.replace(":", "-") in repr(self.confluent.ask("retrieve", "/discovery/by-mac/"))
        wait_until(is_seen, f"confluent to see {mac}", deadline=self.timeout)
        frames = self.confluent.ask("update", f"/discovery/by-mac/{mac.replace(':', '-')}", {"node": node})
        return next((["ValueError", frame["error"]] for frame in frames if "error" in frame), None)

    # for nodes

    def is_answered(self, node, step, sock, send, is_answer):
        """The request is repeated, as a node does it: confluent listens only some seconds after its start."""
        end = time.monotonic() + self.timeout
        while True:
            send()
            expected = self.inside("should_answer", node, step)
            silent = time.monotonic() + SILENCE
            while select.select([sock], [], [], max(0, silent - time.monotonic()))[0]:
                if is_answer(sock.recv(2000)):
                    return True
            if not expected or time.monotonic() > end:
                return False

    def offer(self, node, mac=None):
        xid = os.urandom(4)
        packet = discover(node, xid, mac or b"\2" + node_uuid(node).bytes[:5])
        with self.host.run(lambda: socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)) as sock:
            # the name of an interface is looked up in the namespace of the socket
            sock.bind(("nodes", 0x800))
            return self.is_answered(node, "offer", sock, lambda: sock.sendto(packet, BROADCAST),
                                    lambda got: got[28:29] == b"\2" and got[32:36] == xid)

    def search(self, node, site):
        target = f"urn:xcat.org:service:confluent:/confluentuuid={site}/uuid={node_uuid(node)}"
        text = f"M-SEARCH * HTTP/1.1\r\nST: {target}\r\n"
        with self.outside.run(lambda: socket.socket(type=socket.SOCK_DGRAM)) as sock:
            return self.is_answered(node, "search", sock, lambda: sock.sendto(text.encode(), (self.host.ip, 1900)),
                                    lambda got: f"NODENAME: {node}\r\n".encode() in got)

    def send_request(self, node, path, headers, body=None):
        """With the headers that Apache adds."""
        headers |= {"CONFLUENT_NODENAME": node, "X-Forwarded-For": self.outside.ip, "X-Forwarded-Host": self.host.ip}
        return self.confluent.send_http("POST" if body else "GET", "/self/" + path, headers, body, self.timeout)

    @staticmethod
    def status(connection):
        with contextlib.closing(connection):
            return connection.getresponse().status

    def begin_request(self, node, key, step):
        if step == "sealed key":
            return self.send_request(node, "saveapikey", {"CONFLUENT_APIKEY": key}, "sealed")
        path, body = ("deploycfg2", None) if step == "deploycfg" else ("updatestatus", json.dumps(REPORTS[step]))
        return self.send_request(node, path, {"CONFLUENT_APIKEY": key}, body)

    def request(self, node, key, step):
        return self.status(self.begin_request(node, key, step))

    def my_attributes(self, node, key):
        headers = {"CONFLUENT_APIKEY": key, "Accept": "application/json"}
        with contextlib.closing(self.send_request(node, "myattribs", headers)) as connection:
            return json.load(connection.getresponse())

    def register(self, node, hashed, token):
        proof = base64.b64encode(hmac.digest(token.encode(), hashed.encode(), "sha256")).decode()
        return self.status(self.send_request(node, "registerapikey", {"CONFLUENT_CRYPTHMAC": proof}, hashed))
