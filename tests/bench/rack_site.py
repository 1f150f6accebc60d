"""Three heads and a service node for each rack, with real confluents, web servers and default options. A rack's
candidates are its service node, which manages it, and mgt1. The network is that of following.py."""

import os
import pathlib
import socket
import tempfile
import threading
import time
from typing import Iterable

import following
from following import GATEWAY, GROUP, NAMES, TIMEOUT, Server, ask, form, run, write
from harness.base.wait import wait_until
from installing import PROXY_TIMEOUT, SUBNET, prepare_for_nodes

CANDIDATES = ("sn1", "mgt1")  # of rack 1, in the order in which its nodes try them
HEAD = "mgt2"  # where the administrator works
CERTIFICATE = "/run/web.pem"
PRIVATE_KEY = "/run/web.key"
NODE_UUID = "5eed0000-0000-4000-8000-{n1:012d}"  # both an attribute expression and a format string
RECOVERY = 120  # seconds that a site gets after a disturbance
IDLE = 0.25  # of a processor, for each confluent; the consoles are never silent

# As Apache does, it answers 503 if confluent does not listen, and completes a request whose client has left.
NGINX = """
daemon off;
master_process off;
pid {home}/nginx.pid;
error_log stderr;
events {{ worker_connections 1000; }}
http {{
    access_log {home}/access.log;
    underscores_in_headers on;
    server {{
        listen 443 ssl;
        ssl_certificate {certificate};
        ssl_certificate_key {key};
        location /confluent-api/ {{
            proxy_pass http://127.0.0.1:4005/;
            proxy_set_header X-Forwarded-For $remote_addr;
            proxy_set_header X-Forwarded-Host $server_addr;
            proxy_read_timeout {timeout};
            proxy_ignore_client_abort on;
            error_page 502 = @failed;
        }}
        location @failed {{
            if ($upstream_bytes_sent = 0) {{ return 503; }}
            return 502;
        }}
    }}
}}
"""


class Member(following.Member):
    OPTIONS = ""


def server_names(racks: int) -> list[str]:
    return [*NAMES, *(f"sn{rack + 1}" for rack in range(racks))]


def deny_names(listener: socket.socket) -> None:
    """Answers each DNS query with NXDOMAIN, so that confluent's lookups of nodes do not run into timeouts."""
    while True:
        query, client = listener.recvfrom(512)
        listener.sendto(query[:2] + b"\x81\x83" + query[4:], client)


def prepare(folder: str, racks: int) -> None:
    """Makes the network that the sites of one run use in turn."""
    names = server_names(racks)
    following.prepare(folder, os.environ["CONFLUENT"], names)
    prepare_for_nodes(names)
    listener = socket.socket(type=socket.SOCK_DGRAM)
    listener.bind((GATEWAY, 53))
    threading.Thread(target=deny_names, args=[listener], daemon=True).start()
    # The file may be a link that leads out of the private /etc.
    pathlib.Path("/etc/resolv.conf").unlink(missing_ok=True)
    write("/etc/resolv.conf", f"nameserver {GATEWAY}\n", 0o644)
    addresses = ",".join(f"IP:{socket.gethostbyname(name)}" for name in names)
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj",
        "/CN=site", "-addext", f"subjectAltName={addresses}", "-keyout", PRIVATE_KEY, "-out", CERTIFICATE)


def start_web_server(server: Server) -> None:
    path = f"{server.home}/nginx.conf"
    write(path, NGINX.format(home=server.home, certificate=CERTIFICATE, key=PRIVATE_KEY, timeout=PROXY_TIMEOUT))
    server.start("nginx", "nginx", "-c", path)


def listed(server: Server, noderange: str) -> set[str]:
    """Returns the nodes that this server's confluent finds in the range."""
    frames = ask(server.confluent, "retrieve", f"/noderange/{noderange}/nodes/", timeout=RECOVERY)
    return {frame["item"]["href"].rstrip("/") for frame in frames}


class RackSite:
    """Rack 1 has the nodes n1 to n`size`. `dead` lists the servers without power."""

    def __init__(self, kind: type[Server], folder: str, racks: int, size: int) -> None:
        self.folder = tempfile.mkdtemp(dir=folder)
        self.has_agents = kind is Member
        self.racks = range(1, racks + 1)
        self.size = size
        self.servers = {name: kind(name, self.folder) for name in server_names(racks)}
        self.dead: list[Server] = []

    @property
    def running(self) -> list[Server]:
        return [server for server in self.servers.values() if server not in self.dead]

    @property
    def head(self) -> Server:
        return self.running[0] if self.servers[HEAD] in self.dead else self.servers[HEAD]

    def set_up(self) -> None:
        form(self.running)
        for server in self.running:
            start_web_server(server)
        for rack in self.racks:
            self.define(rack)
        if not self.has_agents:
            # In its own mode, the confluent that has founded the collective moves no nodes before its next start.
            founder = self.running[0]
            pid = founder.pid
            founder.restart()
            wait_until(lambda: founder.pid != pid, "the founder to restart", deadline=TIMEOUT, every=1)
        self.settle()

    def define(self, rack: int) -> None:
        ask(self.head.socket, "create", "/nodegroups/", {
            **GROUP,
            "name": f"rack{rack}",
            "collective.managercandidates": f"sn{rack},mgt1",
            "deployment.useinsecureprotocols": "firmware",
            "id.uuid": NODE_UUID,
            "trusted.subnets": f"{SUBNET}.0.0/16",
        })
        ask(self.head.socket, "create", "/noderange/", {
            "name": f"n{(rack - 1) * self.size + 1}-n{rack * self.size}",
            "groups": f"rack{rack}",
            "collective.manager": f"sn{rack}",
        })

    def update(self, nodes: Iterable[object], attributes: dict) -> None:
        noderange = ",".join(map(str, nodes))
        ask(self.head.socket, "update", f"/noderange/{noderange}/attributes/current", attributes, RECOVERY)

    def arm(self, nodes: Iterable[object], armed: str = "once") -> str:
        """Does what nodedeploy does. Returns the profile, whose name is new, so that no earlier report counts."""
        profile = f"p{os.urandom(4).hex()}"
        self.update(nodes, {
            "deployment.apiarmed": armed,
            "deployment.pendingprofile": profile,
            "deployment.stagedprofile": "",
        })
        return profile

    def moved(self, rack: int) -> int:
        return self.size - self.head.count(f"sn{rack}")

    def synchronize(self) -> None:
        """Waits until the confluents of all running servers have all that was written so far."""
        mark = os.urandom(4).hex()

        def has_spread() -> bool:
            self.update([HEAD], {"location.room": mark})
            return all(listed(server, f"location.room=={mark}") for server in self.running)
        wait_until(has_spread, "a write to reach all confluents", deadline=RECOVERY, every=0.5)

    def is_idle(self) -> bool:
        before = {server: server.spent() for server in self.running}
        time.sleep(1)
        return all(server.spent() - spent < IDLE for server, spent in before.items())

    def settle(self) -> None:
        self.synchronize()
        wait_until(self.is_idle, "the confluents to be idle", deadline=RECOVERY)

    def restore(self) -> None:
        """Starts the dead servers, and gives each service node its rack back."""
        while self.dead:
            server = self.dead.pop()
            server.power_on()
            start_web_server(server)
        self.synchronize()
        for rack in filter(self.moved, self.racks):
            self.update([f"rack{rack}"], {"collective.manager": f"sn{rack}"})
        # A confluent opens this port some seconds after its start.
        for name in CANDIDATES:
            wait_until(lambda n=name: run("ss", "-N", n, "-Hlun", "sport = 1900"),
                       f"SSDP at {name}", deadline=RECOVERY, every=1)

    def shut_down(self) -> None:
        for server in self.running:
            server.power_off()
