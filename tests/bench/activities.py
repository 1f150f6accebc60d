"""What a site does for rack 1. Each activity is a column of disturbances.py."""

import base64
import collections
import contextlib
import functools
import itertools
import json
import os
import pathlib
import subprocess
import sys
import threading
import time
from typing import Iterator, NamedTuple

from clients import Failure, Node, expect_ok, https
from comparison import GIVE_UP, Attempt
from consoles import logged, wait_until_logged
from following import BMCS, GATEWAY, Server, ask, power_works, run, start_bmcs
from harness.base.paths import E2E
from harness.base.wait import Timeout, wait_until
from harness.confluent.real import at_debug_socket
from harness.deployment.installer_kinds import ENTERPRISE_LINUX, IMAGE, KINDS
from installing import having
from rack_site import HEAD, RECOVERY, RackSite, listed
from redfish import SlowBmc

ATTEMPTS = 12  # of each activity in each case
CONSOLES = [f"n{number + 1}" for number in range(BMCS)]
UPDATED = f"n{BMCS + 1}"  # the node with the Redfish BMC
FIRST_FREE = BMCS + 2
OPERATOR = "benchoperator"
WEB_USER = "webuser"
PASSWORD = "Secret12345"
IMAGE_SIZE = 64 << 20  # far more than the buffers of a socket hold
REBOOT = 10  # seconds from `staged` to the next request for a boot offer


class Cell(NamedTuple):
    count: int
    failures: dict[str, int]  # by reason
    slowest: float = 0  # seconds, among those that have succeeded

    @property
    def failed(self) -> int:
        return sum(self.failures.values())


class Hardware:
    """The BMCs."""

    def __init__(self, folder: str) -> None:
        self.redfish = SlowBmc(GATEWAY, f"{folder}/redfish")
        self.addresses = start_bmcs(folder, len(CONSOLES))


def add_operator(folder: str) -> None:
    """Adds the account to this program's private /etc, and lets it reach the sockets below the folder."""
    run("useradd", "--no-create-home", "--no-log-init", OPERATOR)
    os.chmod(folder, 0o711)


class BusySite(RackSite):
    """Has users, and BMCs in rack 1."""

    def __init__(self, hardware: Hardware, kind: type[Server], folder: str, racks: int, size: int) -> None:
        super().__init__(kind, folder, racks, size)
        self.hardware = hardware
        os.chmod(self.folder, 0o711)

    def set_up(self) -> None:
        super().set_up()
        for node, address in zip(CONSOLES, self.hardware.addresses):
            self.update([node], {"hardwaremanagement.manager": address, "console.method": "ipmi"})
        self.update([UPDATED], {"hardwaremanagement.method": "redfish", "hardwaremanagement.manager": GATEWAY})
        ask(self.head.socket, "create", "/users/", {"name": WEB_USER, "role": "Administrator", "password": PASSWORD})
        ask(self.head.socket, "create", "/users/", {"name": OPERATOR, "role": "Operator"})

    def restore(self) -> None:
        super().restore()
        wait_until(lambda: power_works(self.head.socket, CONSOLES),
                   "power commands to work", deadline=RECOVERY, every=1)
        wait_until_logged(self.folder, CONSOLES, time.monotonic(), RECOVERY)


class Activity:
    """One object serves one case."""

    def __init__(self, site: BusySite) -> None:
        self.site = site
        self.attempts: list[Attempt] = []

    def configure(self, numbers: Iterator[int]) -> None:
        """Takes the nodes that it needs, and sets their attributes."""

    def begin(self, seconds: float) -> None:
        """Runs just before the fault, when all confluents have the attributes. Clients start for `seconds`."""

    def result(self) -> Cell:
        raise NotImplementedError


class Repeated(Activity):
    """Clients start at even intervals, each with a node of its own."""

    def configure(self, numbers: Iterator[int]) -> None:
        self.nodes = [Node(next(numbers)) for _ in range(ATTEMPTS)]
        self.attempts = [Attempt(self.work, node, index / ATTEMPTS) for index, node in enumerate(self.nodes)]
        self.set_attributes()

    def set_attributes(self) -> None:
        pass

    def work(self, node: Node) -> None:
        raise NotImplementedError

    def check(self, _node: Node) -> str:
        """Returns what is wrong in the end with a node whose client has seen no error."""
        return ""

    def result(self) -> Cell:
        reasons = [attempt.failure or self.check(attempt.node) for attempt in self.attempts]
        times = [attempt.seconds for attempt, reason in zip(self.attempts, reasons) if not reason]
        return Cell(ATTEMPTS, collections.Counter(filter(None, reasons)), max(times, default=0))


class Deployment(Repeated):
    ARMED = "once"
    HAS_KEY = False
    NODE_KINDS = KINDS

    def set_attributes(self) -> None:
        for node, kind in zip(self.nodes, itertools.cycle(self.NODE_KINDS)):
            node.kind = kind
        self.profile = self.site.arm(self.nodes, self.ARMED)

    def begin(self, seconds: float) -> None:
        if self.HAS_KEY:
            for node in self.nodes:
                node.begin_installation()


class BootOffer(Deployment):
    def work(self, node: Node) -> None:
        node.boot_from_network()


class Key(Deployment):
    def work(self, node: Node) -> None:
        node.search()
        node.begin_installation()


class RunningInstaller(Deployment):
    """It reads, reports `staged`, and reboots. No server may offer it the installer again."""

    HAS_KEY = True

    def __init__(self, site: BusySite) -> None:
        super().__init__(site)
        self.reboots: dict[Node, threading.Timer] = {}
        self.offered: set[Node] = set()

    def work(self, node: Node) -> None:
        node.request("myattribs")
        node.report("staged")
        self.reboots[node] = threading.Timer(REBOOT, self.reboot, [node])
        self.reboots[node].start()

    def reboot(self, node: Node) -> None:
        if node.is_offered_boot(1):
            self.offered.add(node)

    def check(self, node: Node) -> str:
        self.reboots[node].join()
        if node.name not in having(self.site.head, "stagedprofile", self.profile):
            return "acknowledged, but not stored"
        return "offered the installer again" if node in self.offered else ""


class Diskless(Deployment):
    NODE_KINDS = (IMAGE,)

    def work(self, node: Node) -> None:
        node.boot_diskless()


class DisklessSealed(Diskless):
    """The node is not armed, and takes the key of an earlier boot from its TPM."""

    HAS_KEY = True


class DisklessContinuous(Diskless):
    ARMED = "continuous"


class IdentityImage(Deployment):
    ARMED = ""
    NODE_KINDS = (ENTERPRISE_LINUX,)

    def set_attributes(self) -> None:
        super().set_attributes()
        self.token = os.urandom(16).hex()
        self.site.update(self.nodes, {"secret.selfapiarmtoken": self.token})

    def work(self, node: Node) -> None:
        node.register_with_token(self.token)
        node.begin_installation()


class Discovery(Repeated):
    """A node with a known UUID shows a new MAC address. Confluent ignores its repetitions for 90 s, so none is sent."""

    def set_attributes(self) -> None:
        self.site.update(self.nodes, {"discovery.policy": "pxe", "net.bootable": "true"})

    def work(self, node: Node) -> None:
        node.is_offered_boot(0)

    def check(self, node: Node) -> str:
        frames = ask(self.site.head.confluent, "retrieve", f"/nodes/{node}/attributes/current")
        stored = [frame["net.hwaddr"]["value"] for frame in frames if "net.hwaddr" in frame]
        return "" if stored == [node.mac.hex(":")] else "MAC address not stored"


class Command(Repeated):
    """A user at one server, who repeats nothing."""

    def __init__(self, site: BusySite, server: str) -> None:
        super().__init__(site)
        self.server = site.servers[server]


class Power(Command):
    """Sends the request of `nodepower NODE on`. The tool itself needs half a second of processor time to start."""

    PROGRAM = """
import json, os, pwd, sys
tests, user, path, node = sys.argv[1:]
sys.path.insert(0, tests)
from harness.member.wire import Session
os.setuid(pwd.getpwnam(user).pw_uid)
print(json.dumps(Session(path, None).ask("update", f"/noderange/{node}/power/state", {"state": "on"})[-1]))
"""

    def work(self, node: Node) -> None:
        target = CONSOLES[self.nodes.index(node) % len(CONSOLES)]
        argv = [sys.executable, "-IS", "-c", self.PROGRAM, str(E2E), OPERATOR, self.server.socket, target]
        try:
            done = subprocess.run(argv, capture_output=True, text=True, timeout=node.time_left(), check=True)
        except subprocess.TimeoutExpired as error:
            raise Failure("timeout") from error
        except subprocess.CalledProcessError as error:
            raise Failure(error.stderr.splitlines()[-1]) from error
        frame = json.loads(done.stdout)
        answer = frame.get("databynode", {}).get(target, frame)
        if "state" not in answer:
            raise Failure(answer.get("error", "no state"))


class WebLogin(Command):
    """A user logs in, and a session from before the fault goes on."""

    PATH = "sessions/current/info"

    def log_in(self, timeout: float) -> str:
        credentials = base64.b64encode(f"{WEB_USER}:{PASSWORD}".encode()).decode()
        headers = {"Accept": "application/json", "Authorization": f"Basic {credentials}"}
        response = https(self.server.name, self.PATH, headers, timeout)
        expect_ok("login", response.status)
        return response.headers["Set-Cookie"].split(";")[0]

    def begin(self, seconds: float) -> None:
        self.cookie = self.log_in(RECOVERY)

    def work(self, node: Node) -> None:
        self.log_in(node.time_left())
        headers = {"Accept": "application/json", "Cookie": self.cookie}
        expect_ok("earlier session", https(self.server.name, self.PATH, headers, node.time_left()).status)


class Write(Command):
    def begin(self, seconds: float) -> None:
        self.value = os.urandom(4).hex()

    def work(self, node: Node) -> None:
        try:
            ask(self.server.socket, "update", f"/nodes/{node}/attributes/current", {"location.row": self.value},
                node.time_left())
        except BlockingIOError:
            # The socket's backlog is full. Confluent's tools connect without a timeout, and so wait for a place.
            node.pause(0.5, "timeout")
            self.work(node)
        except AssertionError as error:
            raise Failure(error.args[0].get("error", "error")) from error
        except OSError as error:
            raise Failure(type(error).__name__) from error

    def check(self, node: Node) -> str:
        stored = listed(self.site.head, f"location.row=={self.value}")
        return "" if node.name in stored else "acknowledged, but not stored"


class Console(Activity):
    """Its time is the longest gap between two lines in the logs of all members together."""

    def begin(self, seconds: float) -> None:
        self.began = time.monotonic()
        self.end = self.began + seconds

    def result(self) -> Cell:
        with contextlib.suppress(Timeout):
            wait_until_logged(self.site.folder, CONSOLES, self.end, self.end + GIVE_UP - time.monotonic())
        logs = [times for node in CONSOLES if (times := logged(self.site.folder, node))[-1] > self.end]
        gaps = [later - earlier for times in logs for earlier, later in zip(times, times[1:]) if later > self.began]
        silent = len(CONSOLES) - len(logs)
        return Cell(len(CONSOLES), {"not back": silent} if silent else {}, max(gaps, default=0))


class Firmware(Activity):
    """One `nodefirmware update` at sn1, whose upload lasts for the whole case."""

    def begin(self, seconds: float) -> None:
        server = self.site.servers["sn1"]
        image = f"{self.site.folder}/firmware.bin"
        with open(image, "wb") as f:
            f.truncate(IMAGE_SIZE)
        source = pathlib.Path(__file__).with_name("old_pyghmi.py").read_text(encoding="ascii")
        at_debug_socket(server.home, f"exec({source!r}, {{}})\n")
        self.bmc = self.site.hardware.redfish
        self.bmc.seconds = seconds
        self.bmc.received = 0
        server.start("nodefirmware", "env", f"CONFLUENT_HOST={server.socket}", sys.executable,
                     "/opt/confluent/bin/nodefirmware", UPDATED, "update", image)
        self.command = server.processes["nodefirmware"]
        wait_until(lambda: self.bmc.received, "the upload to begin", deadline=RECOVERY)

    def result(self) -> Cell:
        self.bmc.seconds = 0
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.command.wait(GIVE_UP)
        self.command.kill()
        try:
            wait_until(lambda: self.bmc.received == 1, "the rest of the image", deadline=3)
        except Timeout:
            return Cell(1, {"the upload is broken off": 1})
        return Cell(1, {"the image arrives, but the command fails": 1} if self.command.wait() else {})


class Confluents(Activity):
    """A confluent has failed if it has ended on a server that has power."""

    def begin(self, seconds: float) -> None:
        self.pids = {server: server.pid for server in self.site.running}

    def result(self) -> Cell:
        ended = {f"ended on {server.name}": 1 for server in self.site.running if server.pid != self.pids[server]}
        return Cell(len(self.site.running), ended)


ACTIVITIES = {
    "boot offer": BootOffer,
    "key": Key,
    "running installer": RunningInstaller,
    "diskless, sealed key": DisklessSealed,
    "diskless, continuous": DisklessContinuous,
    "identity token": IdentityImage,
    "discovery": Discovery,
    **{f"{title} at {server}": functools.partial(kind, server=server)
       for title, kind in (("power", Power), ("web login", WebLogin), ("write", Write))
       for server in ("sn1", HEAD)},
    "firmware": Firmware,
    "console": Console,
    "confluents": Confluents,
}
