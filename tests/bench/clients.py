"""Nodes of rack 1 on the network. Each step has the timeouts of the program that a real node uses for it, and repeats
only what that program or its script repeats (harness/deployment/installer_kinds.py).
A step that fails raises Failure."""

import base64
import contextlib
import functools
import hmac
import http.client
import itertools
import os
import pathlib
import shutil
import socket
import ssl
import struct
import subprocess
import sys
import time
import uuid

from following import GATEWAY, NETWORK, plug, run
from harness.deployment.installer_kinds import APICLIENT, CLORTHO, CURL, ENTERPRISE_LINUX, KEY_TIMEOUTS
from harness.deployment.node_key import Handshake, Refused
from installing import HTTP_TIMEOUT, KEY_PAUSES, KEY_TIMEOUT, make_keys, node_address
from rack_site import CANDIDATES, CERTIFICATE, NODE_UUID, RECOVERY

ETHERTYPE_IP = 0x0800
DHCP_SERVER = 67
DHCP_CLIENT = 68
SSDP = (f"{NETWORK}.255", 1900)
PXE_TIMEOUTS = (4, 8, 16, 32)  # seconds, like all that follow
SEARCH_TIMEOUT = 2.5  # of copernicus, for the first answer
SEARCH_LINGER = 0.5  # for each further answer
PROBE_TIMEOUTS = (0.1, 5)  # of apiclient, when it chooses a server
SCRIPT_PAUSE = 10  # before a script of the initramfs repeats a step


class Failure(Exception):
    """The client has given up. The message is the reason, and names no node, so that equal ones can be counted."""


@functools.cache
def tls_context() -> ssl.SSLContext:
    return ssl.create_default_context(cafile=CERTIFICATE)


def https(server: str, path: str, headers: dict[str, str], timeout: float, body: str = "",
          source: str = GATEWAY) -> http.client.HTTPResponse:
    connection = http.client.HTTPSConnection(socket.gethostbyname(server), timeout=timeout, context=tls_context(),
                                             source_address=(source, 0))
    with contextlib.closing(connection):
        try:
            connection.request("POST" if body else "GET", f"/confluent-api/{path}", body or None, headers)
            response = connection.getresponse()
            response.read()
        except socket.timeout as error:
            raise Failure(f"{path}: timeout") from error
        except (OSError, http.client.HTTPException) as error:
            raise Failure(f"{path}: no connection") from error
    return response


def expect_ok(what: str, status: int) -> None:
    if status != 200:
        raise Failure(f"{what}: {status}")


def udp_socket(port: int = 0) -> socket.socket:
    made = socket.socket(type=socket.SOCK_DGRAM)
    made.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    made.bind(("", port))
    return made


def broadcast_dhcp(message: bytes) -> None:
    """Sends it from 0.0.0.0, which a UDP socket cannot do. Confluent takes any other sender for a relay, and then also
    makes offers to nodes that are staged."""
    udp = struct.pack("!4H", DHCP_CLIENT, DHCP_SERVER, 8 + len(message), 0) + message
    ip = bytearray(struct.pack("!BxH4xBB6xI", 0x45, 20 + len(udp), 64, socket.IPPROTO_UDP, socket.INADDR_BROADCAST))
    checksum = -sum(struct.unpack("!10H", ip)) % 0xffff
    struct.pack_into("!H", ip, 10, checksum)
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as sender:
        sender.sendto(ip + udp, ("switch", ETHERTYPE_IP, 0, 0, b"\xff" * 6))


class Node:
    """What a real node repeats for ever fails at `deadline`, a value of time.monotonic()."""

    def __init__(self, number: int) -> None:
        self.name = f"n{number}"
        self.address = node_address(number)
        self.uuid = uuid.UUID(NODE_UUID.format(n1=number))
        self.mac = b"\2" + os.urandom(5)
        self.servers = list(CANDIDATES)
        self.kind = ENTERPRISE_LINUX
        self.answered_by = self.deploy_server = self.servers[0]
        self.key = ""
        self.key_timeouts = 0
        self.failed_requests = 0
        self.deadline = time.monotonic() + RECOVERY

    def __str__(self) -> str:
        return self.name

    def time_left(self) -> float:
        return max(self.deadline - time.monotonic(), 0.001)

    def pause(self, seconds: float, reason: str) -> None:
        if seconds >= self.time_left():
            raise Failure(reason)
        time.sleep(seconds)

    # the firmware

    def is_offered_boot(self, timeout: float) -> bool:
        """Sends one DHCPDISCOVER."""
        transaction = os.urandom(4)
        options = {53: b"\1", 60: b"PXEClient:Arch:00007", 93: b"\0\7", 97: b"\0" + self.uuid.bytes_le}
        message = struct.pack("!4B4s20x16s192xI", 1, 1, len(self.mac), 0, transaction, self.mac, 0x63825363)
        message += b"".join(bytes([code, len(value)]) + value for code, value in options.items())
        end = time.monotonic() + timeout
        with udp_socket(DHCP_CLIENT) as answers, contextlib.suppress(socket.timeout):
            broadcast_dhcp(message + b"\xff")
            while (left := end - time.monotonic()) > 0:
                answers.settimeout(left)
                if answers.recv(2048)[4:8] == transaction:
                    return True
        return False

    def boot_from_network(self) -> None:
        if not any(map(self.is_offered_boot, PXE_TIMEOUTS)):
            raise Failure("no offer")

    # single requests

    def search_once(self) -> list[str]:
        message = f"M-SEARCH * HTTP/1.1\r\nST: urn:xcat.org:service:confluent:/uuid={self.uuid}"
        found = set()
        with udp_socket() as answers, contextlib.suppress(socket.timeout):
            answers.sendto(message.encode(), SSDP)
            answers.settimeout(SEARCH_TIMEOUT)
            for _ in CANDIDATES:
                _, (address, _) = answers.recvfrom(2048)
                found.add(address)
                answers.settimeout(SEARCH_LINGER)
        return [name for name in CANDIDATES if socket.gethostbyname(name) in found]

    def ask_for_key(self, server: str, timeout: float) -> bool:
        [(key, hashed)] = make_keys(1)
        try:
            with Handshake((server, 13001), source=self.address, timeout=timeout) as handshake:
                handshake.hash = hashed.decode()
                handshake.send_name(self.name)
                handshake.send_key(handshake.read_nonce())
                handshake.read_answer()
        except (Refused, OSError) as error:
            self.key_timeouts += isinstance(error, socket.timeout)
            return False
        self.key = key
        return True

    def send(self, server: str, path: str, timeout: float, body: str = "", **headers: str) -> int:
        headers.update(CONFLUENT_NODENAME=self.name, CONFLUENT_APIKEY=self.key)
        return https(server, f"self/{path}", headers, timeout, body, self.address).status

    # apiclient

    def get_key(self, servers: list[str]) -> None:
        pauses = itertools.cycle(KEY_PAUSES)
        while not any(self.ask_for_key(server, KEY_TIMEOUT) for server in servers):
            self.pause(next(pauses), "no key")
            servers = list(CANDIDATES)

    def choose_server(self, ignored: set[str]) -> str:
        servers = [server for server in self.servers if server not in ignored]
        for timeout, server in itertools.product(PROBE_TIMEOUTS, servers):
            with contextlib.suppress(OSError), socket.create_connection((server, 443), timeout):
                return server
        if found := self.search_once():
            return found[0]
        raise Failure("no server")

    def run_apiclient(self, path: str, body: str) -> None:
        if not self.key:
            self.get_key(self.servers)
        ignored: set[str] = set()
        server = self.choose_server(ignored)
        status = self.send(server, path, HTTP_TIMEOUT, body)
        while status in (401, 503) and time.monotonic() < self.deadline:
            if status == 401:
                self.key = ""
                self.get_key([server])
            else:
                ignored.add(server)
                server = self.choose_server(ignored)
            status = self.send(server, path, HTTP_TIMEOUT, body)
        expect_ok(path, status)
        self.answered_by = server

    def run_curl(self, path: str, body: str) -> None:
        expect_ok(path, self.send(self.deploy_server, path, self.time_left(), body))

    def request(self, path: str, body: str = "", program: str = APICLIENT) -> None:
        try:
            if program == CURL:
                self.run_curl(path, body)
            else:
                self.run_apiclient(path, body)
        except Failure as failure:
            print(time.strftime("%T"), f"  a request of {self} has failed: {failure}", file=sys.stderr, flush=True)
            self.failed_requests += 1
            raise

    # the scripts

    def search(self) -> None:
        while not (found := self.search_once()):
            self.pause(SEARCH_LINGER, "no answer to the search")
        self.servers = found

    def run_clortho(self) -> None:
        while not self.key and not self.ask_for_key(self.servers[0], KEY_TIMEOUTS[CLORTHO]):
            if self.kind.key_pause is None:
                raise Failure("no key at the only request")
            self.pause(self.kind.key_pause, "no key")

    def begin_installation(self) -> None:
        """Gets a key and the configuration. This is the only run of apiclient that any installer repeats."""
        self.answered_by = self.deploy_server = self.servers[0]
        if self.kind.key == CLORTHO:
            self.run_clortho()
        while True:
            try:
                self.request("deploycfg2", program=self.kind.deploycfg)
                break
            except Failure as failure:
                if self.kind != ENTERPRISE_LINUX:
                    raise
                self.pause(SCRIPT_PAUSE, str(failure))
        self.deploy_server = self.answered_by

    def report(self, status: str) -> None:
        self.request("updatestatus", f"status: {status}", getattr(self.kind, status))

    def register_with_token(self, token: str) -> None:
        """An identity image names one server, and curl asks it once."""
        self.servers = self.servers[:1]
        [(key, hashed)] = make_keys(1)
        proof = base64.b64encode(hmac.digest(token.encode(), hashed, "sha256")).decode()
        status = self.send(self.servers[0], "registerapikey", self.time_left(), hashed.decode(),
                           CONFLUENT_CRYPTHMAC=proof)
        expect_ok("registerapikey", status)
        self.key = key

    def boot_diskless(self) -> None:
        """The initramfs stays with one server. It repeats deploycfg2 only after a 401, with a new key."""
        self.search()
        server = self.servers[0]
        while True:
            self.run_clortho()
            status = self.send(server, "deploycfg2", self.time_left())
            if status != 401 or time.monotonic() > self.deadline:
                break
            self.key = ""
        expect_ok("deploycfg2", status)
        self.request("scriptlist/onboot.d")


class RealNode(Node):
    """Runs confluent's apiclient, which binds fixed ports and so needs a network namespace of its own."""

    ADDRESSES = [f"{NETWORK}.{number}" for number in range(130, 250)]

    def __init__(self, number: int, address: str, program: str) -> None:
        super().__init__(number)
        self.program = program
        plug(self.name, address)
        # The servers still have the MAC address of the last node with this IP address in their caches.
        run("ip", "-n", self.name, "link", "set", "eth0", "address", f"02:01:{socket.inet_aton(address).hex(':')}")
        # `ip netns exec` mounts this folder at /etc/confluent.
        self.folder = pathlib.Path("/etc/netns", self.name, "confluent")
        self.folder.mkdir(parents=True)
        shutil.copy(CERTIFICATE, self.folder / "ca.pem")
        managers = "".join(f"MANAGER: {socket.gethostbyname(server)}\n" for server in self.servers)
        (self.folder / "confluent.info").write_text(f"NODENAME: {self.name}\n{managers}", encoding="ascii")

    def run_apiclient(self, path: str, body: str) -> None:
        argv = ["ip", "netns", "exec", self.name, sys.executable, self.program, f"/confluent-api/self/{path}"]
        if body:
            argv += ["-d", body]
        try:
            subprocess.run(argv, capture_output=True, text=True, timeout=self.time_left(), check=True)
        except subprocess.TimeoutExpired as error:
            raise Failure(f"{path}: apiclient does not end") from error
        except subprocess.CalledProcessError as error:
            raise Failure(f"{path}: apiclient exits with {error.stderr.splitlines()[-1:]}") from error
        self.key = (self.folder / "confluent.apikey").read_text(encoding="ascii").strip()

    def close(self) -> None:
        run("ip", "link", "delete", self.name)
        run("ip", "netns", "delete", self.name)
        shutil.rmtree(self.folder)
