"""What a passing disturbance costs three real confluents with default options: as followers of the agent, and in their
own collective mode. Each case is a row of a Markdown table:

  cut:SECONDS       the servers lose each other; all of them still reach the BMCs
  stall:SECONDS     all etcds stand still, as on stalled disks; confluent's own mode has none
  firmware:SECONDS  such a cut during `nodefirmware update`, while a user is logged in to each web API
  power             a server that does not lead loses power

The site and what it needs are those of following.py, and curl. The 24 nodes with a simulated BMC print the time on
their consoles five times a second. A gap is the time between two lines in the logs of all members together, so 0.2 s
means that no line was lost."""

import argparse
import contextlib
import math
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import threading
import time

import following
from common import header, row
from following import NAMES, NETWORK, TIMEOUT, ask, power_works, run
from harness import detached
from harness.confluent import at_debug_socket
from harness.serial import Serial
from harness.wait import Timeout, wait_until
from redfish import SlowBmc

CASES = "cut:3 cut:8 cut:20 stall:5 stall:8 stall:600 firmware:22 power"
TITLES = {"cut": "the servers lose each other for {} s", "stall": "all etcds stand still for {} s",
          "firmware": "`nodefirmware update` during a cut of {} s", "power": "a server loses power"}
ADDRESS = f"{NETWORK}.99"  # of this program, which has the consoles and the Redfish BMC
AFTERMATH = 12  # seconds; a lease can still expire after the disturbance, and this is twice its time
SILENCE = 60  # seconds that consoles get to come back when power works again
IMAGE_SIZE = 64 << 20  # far more than the buffers of a socket hold
UPDATED = "n2"  # a node of the first server that has no console
USER, PASSWORD = "webuser", "Secret12345"


class Member(following.Member):
    OPTIONS = ""


MODES = {"agent": ("with the agent", Member), "own": ("confluent's own", following.Server)}


def print_times(serial):
    while True:
        serial.print(f"<{time.monotonic():.2f}>")
        time.sleep(0.2)


def web_request(server, *options):
    """The answer with its headers; nothing if confluent does not answer."""
    return subprocess.run(["ip", "netns", "exec", server.name, "curl", "-si", "--noproxy", "*", "--max-time", "60",
                           "-H", "Accept: application/json", *options, "http://127.0.0.1:4005/sessions/current/info"],
                          capture_output=True, text=True, check=False).stdout


def log_in(server):
    """Returns the cookie of the session."""
    answer = web_request(server, "--user", f"{USER}:{PASSWORD}")
    cookie = re.search(r"confluentsessionid=[^;]+", answer)
    assert cookie and is_logged_in(server, cookie[0]), answer
    return cookie[0]


def is_logged_in(server, cookie):
    answer = wait_until(lambda: web_request(server, "--cookie", cookie), TIMEOUT, "the web API", every=1)
    return answer.split()[1] == "200"


class Site(following.Site):
    IDLE = 0.5  # the consoles are never silent

    def __init__(self, kind, folder, nodes, bmcs, redfish):
        super().__init__(kind, folder, nodes, bmcs)
        self.folder, self.redfish, self.lost = folder, redfish, None
        self.consoles = sum(self.samples.values(), [])

    @property
    def running(self):
        return [server for server in self.servers if server is not self.lost]

    def update(self, noderange, attributes):
        ask(self.running[0].socket, "update", f"/noderange/{noderange}/attributes/current", attributes)

    def set_up(self):
        super().set_up()
        founder, pid = self.servers[0], self.servers[0].pid
        if not isinstance(founder, Member):
            # In its own mode, the confluent that has founded the collective moves no nodes before its next start.
            founder.restart()
            wait_until(lambda: not os.path.exists(f"/proc/{pid}"), TIMEOUT, "the founder to end", every=1)
            self.settle()
        self.update(",".join(self.consoles), {"console.method": "ipmi"})
        self.update(UPDATED, {"hardwaremanagement.method": "redfish", "hardwaremanagement.manager": ADDRESS})
        ask(self.servers[0].confluent, "create", "/users/", {"name": USER, "role": "admin", "password": PASSWORD})

    def restore(self):
        """Each case begins with all servers, their own nodes, and consoles that are logged."""
        if self.lost:
            self.bring_back(self.lost)
            self.lost = None
        if self.moved():
            for name, (low, high) in self.shares.items():
                self.update(f"n{low}-n{high}", {"collective.manager": name})
        self.settle()
        self.wait_for_logs(time.monotonic())

    # what is measured

    def logged(self, node):
        """The times that any member has in its log of this console, also in a file that was rotated."""
        paths = [path for pattern in (node, f"{node}.[0-9]*")
                 for path in pathlib.Path(self.folder).glob(f"*/var/log/consoles/{pattern}")]
        return sorted(float(text) for path in paths for text in re.findall(rb"<(\d+\.\d\d)>", path.read_bytes()))

    def wait_for_logs(self, moment, timeout=TIMEOUT):
        wait_until(lambda: all(max(self.logged(node), default=0) > moment for node in self.consoles), timeout,
                   "all consoles to be logged", every=1)

    def longest_gap(self, began):
        now = time.monotonic()
        try:
            self.wait_for_logs(now, SILENCE)
        except Timeout:
            silent = [times[-1] for times in map(self.logged, self.consoles) if times[-1] <= now]
            if silent:
                return f"{len(silent)} consoles are not back after {time.monotonic() - min(silent):.0f} s"
        gaps = [later - earlier for times in map(self.logged, self.consoles)
                for earlier, later in zip(times, times[1:]) if later > began]
        return f"{max(gaps):.1f} s"

    def moved(self):
        return sum(len(ask(self.running[0].confluent, "retrieve",
                           f"/noderange/n{low}-n{high},-collective.manager=={name}/nodes/"))
                   for name, (low, high) in self.shares.items())

    def measure(self, case, seconds):
        """The cells of its row."""
        self.restore()
        pids, began = {server: server.pid for server in self.servers}, time.monotonic()
        outcome = self.power() if case == "power" else getattr(self, case)(seconds)
        if case in ("cut", "stall"):
            time.sleep(AFTERMATH)
        if not self.lost:
            wait_until(lambda: all(power_works(server.confluent, self.consoles) for server in self.servers), TIMEOUT,
                       "all confluents to work again", every=1)
        gap = self.longest_gap(began)
        killed = sum(server.pid != pids[server] for server in self.running)
        return f"{killed} of {len(self.running)}", gap, str(self.moved()), outcome or ""

    # the cases

    @staticmethod
    def cut(seconds):
        """An isolated port of a bridge reaches only those that are not isolated."""
        for name in NAMES:
            run("bridge", "link", "set", "dev", name, "isolated", "on")
        time.sleep(seconds)
        for name in NAMES:
            run("bridge", "link", "set", "dev", name, "isolated", "off")

    def stall(self, seconds):
        etcds = detached.find(self.folder, detached.ETCD)
        assert len(etcds) == len(NAMES), etcds
        for etcd in etcds:
            etcd.stop()
        time.sleep(seconds)
        for etcd in etcds:
            etcd.cont()

    def firmware(self, seconds):
        first, image = self.servers[0], f"{self.folder}/firmware.bin"
        with open(image, "wb") as f:
            f.truncate(IMAGE_SIZE)
        source = pathlib.Path(__file__).with_name("old_pyghmi.py").read_text(encoding="ascii")
        at_debug_socket(first.home, f"exec({source!r}, {{}})\n")
        self.redfish.seconds, self.redfish.received = seconds + AFTERMATH, 0
        cookies = [log_in(server) for server in self.servers]
        first.start("nodefirmware", "env", f"CONFLUENT_HOST={first.socket}", sys.executable,
                    "/opt/confluent/bin/nodefirmware", UPDATED, "update", image)
        wait_until(lambda: self.redfish.received, 30, "the upload to begin")
        self.cut(seconds)
        time.sleep(AFTERMATH)
        logins = sum(map(is_logged_in, self.servers, cookies))
        command = first.processes["nodefirmware"]
        with contextlib.suppress(subprocess.TimeoutExpired):
            command.wait(60)
        if self.redfish.received < 1:
            update = f"broken at {100 * self.redfish.received:.0f} %"
        elif command.returncode != 0:
            update = "the image arrives, but the command fails"
        else:
            update = "completes"
        if command.returncode != 0:
            command.kill()
            print(run("tail", "-n", "5", f"{first.home}/nodefirmware.log"), file=sys.stderr)
        return f"{update}; {logins} of {len(cookies)} web logins survive"

    def power(self):
        self.lost = next(server for server in reversed(self.servers) if not server.leads())
        seconds = self.lose(self.lost)
        if math.isinf(seconds):
            return f"power does not work for its nodes within {TIMEOUT} s"
        return f"power works for its nodes after {seconds:.1f} s"


def measure(site, mode, cases):
    try:
        site.set_up()
        for case, seconds in cases:
            row(TITLES[case].format(seconds), mode, *site.measure(case, seconds))
    except BaseException:
        site.print_logs()
        raise
    finally:
        for server in site.servers:
            server.power_off()


def parse_case(text):
    if not re.fullmatch(r"(cut|stall|firmware):\d+|power", text):
        raise argparse.ArgumentTypeError(f"{text} is none of cut:SECONDS, stall:SECONDS, firmware:SECONDS and power")
    case, _, seconds = text.partition(":")
    return case, int(seconds or 0)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", type=parse_case, default=list(map(parse_case, CASES.split())),
                        help=f"default: {CASES}")
    parser.add_argument("--nodes", type=int, default=1000, help="at least 48 (default: 1000)")
    parser.add_argument("--only", choices=MODES, help="one of the two modes")
    parser.add_argument("--inside", metavar="FOLDER", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if not os.environ.get("CONFLUENT"):
        parser.error("set CONFLUENT to the folder of confluent, usually /opt/confluent")
    if args.nodes < 48:
        parser.error(f"{args.nodes} nodes are too few for the BMCs: choose at least 48")
    if not args.inside:
        return following.in_namespaces().returncode
    following.prepare(args.inside, os.environ["CONFLUENT"])
    run("ip", "address", "add", f"{ADDRESS}/24", "dev", "switch")
    serial, redfish = Serial(Serial.listen(ADDRESS)), SlowBmc(ADDRESS, f"{args.inside}/redfish")
    threading.Thread(target=print_times, args=[serial], daemon=True).start()
    bmcs = following.start_bmcs(args.inside, f"{ADDRESS}:{serial.port}")
    header(f"with {args.nodes:,} nodes", "mode", "confluents killed", "longest gap in a console's log", "nodes moved",
           "outcome")
    for name, (mode, kind) in MODES.items():
        cases = [case for case in args.cases if kind is Member or case[0] != "stall"]
        if cases and args.only in (None, name):
            measure(Site(kind, tempfile.mkdtemp(dir=args.inside), args.nodes, bmcs, redfish), mode, cases)
    return 0


if __name__ == "__main__":
    sys.exit(main())
