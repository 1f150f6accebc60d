"""What the loss of a member, its loss of the BMCs, and a restart cost a real confluent: as a follower of the agent, and
in its own collective mode, one after the other; a row of a Markdown table for each. It needs root, iproute2, openssl,
ipmi_sim, and in CONFLUENT a folder with what confluent's packages install in /opt/confluent. Options are the defaults,
except that the hold-down and the start delay are off: they would delay a failure that follows another one.

Three servers are network namespaces on a bridge. Everything runs in namespaces of this program, and ends with it.

Each member manages a third of the nodes. Of each third, eight nodes have a simulated BMC: the first, the last, and six
between them. Thousands of simulators would take more processor time than all that is measured. Power *works* when
the confluents of both other members list no node of the lost member any more, and after that one request at the socket
that commands use has returned the power state of its eight nodes. Their consoles are *logged* from the moment
at which the last of the eight printed the first line that is in the log of another member.

A lost route is measured once, because timers decide its time. Only the eight nodes can move then: the BMCs of the
others answer no member."""

import argparse
import base64
import contextlib
import json
import math
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time

from common import cpu_seconds, header, row, spread
from consoles import start_clock, wait_until_logged
from harness.base.wait import Timeout, wait_until
from harness.confluent.real import BMC_PASSWORD, BMC_USER, INSTALL, PLACES, Bmc
from harness.member.wire import Session

NAMES = ("mgt1", "mgt2", "mgt3")
NETWORK = "10.77.0"
GATEWAY = f"{NETWORK}.254"  # this program's address among the servers
BMCS = 8  # for each member
BMC_NETWORK = f"{NETWORK}.96/27"
TIMEOUT = 300  # seconds, for anything

GROUP = {
    "hardwaremanagement.method": "ipmi", "secret.hardwaremanagementuser": BMC_USER,
    "secret.hardwaremanagementpassword": BMC_PASSWORD, "collective.managercandidates": ",".join(NAMES),
    "hardwaremanagement.manager": "10.2.{n1/250}.{n1%250}", "net.ipv4_address": "10.1.{n1/250}.{n1%250}/16",
    "net.ipv4_gateway": "10.1.255.254", "net.hostname": "{node}-eth", "dns.domain": "example", "type": "server",
    "location.rack": "{n1/40}", "location.u": "{n1%40}", "deployment.profile": "alma9",
}

AGENT = """
etcd: {{ program = "{etcd}"; supervisor = "{home}/etcd.sock"; }};
member: {{ name = "{name}"; }};
paths: {{ config_dir = "{home}/agent"; state_dir = "{home}/state"; etcd_dir = "{home}/etcd";
          socket = "{home}/api.sock"; }};
hardware: {{ socket = "{home}/run/api.sock"; unit = "{home}"; guard = "{home}/guard.sock";
             bridge = "{home}/bridge.sock"; folder = "{home}/etc"; }};
"""

# When confluent ends, it is started again.
CONFLUENT = PLACES + """
while :; do
    rm -f /run/confluent/api.sock /run/confluent/pid
    setsid "$2" /opt/confluent/bin/confluent -f -o &
    echo $! >"$1/cgroup.procs"
    wait $! || :
    kill -9 -$! || :
done
"""


def run(*argv):
    done = subprocess.run(argv, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done
    return done.stdout.strip()


def write(path, text, mode=0o600):
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode), "w", encoding="utf-8") as f:
        f.write(text)


def ask(path, operation, resource, parameters=None, timeout=TIMEOUT):
    """The frames of an answer without an error."""
    with Session(path, timeout) as session:
        frames = session.ask(operation, resource, parameters)
    assert not any("error" in frame for frame in frames), frames[-1]
    return frames


def power_works(path, nodes):
    frames = ask(path, "retrieve", f"/noderange/{','.join(nodes)}/power/state")
    return {node for frame in frames for node, about in frame["databynode"].items() if "state" in about} == set(nodes)


def plug(name, *addresses):
    run("ip", "netns", "add", name)
    run("ip", "link", "add", name, "master", "switch", "up", "type", "veth", "peer", "name", "eth0", "netns", name)
    for address in addresses:
        run("ip", "-n", name, "address", "add", f"{address}/24", "dev", "eth0")
    for interface in ("lo", "eth0"):
        run("ip", "-n", name, "link", "set", interface, "up")


def in_namespaces(**options):
    """Runs this program again in namespaces of its own, with `--inside FOLDER`. options: for subprocess.run()."""
    with tempfile.TemporaryDirectory() as folder:
        return subprocess.run(["unshare", "--pid", "--kill-child", "--mount-proc", "--net", sys.executable, *sys.argv,
                               "--inside", folder], env=dict(os.environ, PYTHONPATH="/opt/confluent/lib/python"),
                              check=False, **options)


def prepare(folder, confluent, names=NAMES):
    """The files of this host stay as they are: what is changed below /etc, /var and /opt is kept in the folder."""
    run("sh", "-euc", INSTALL, "sh", tempfile.mkdtemp(dir=folder), confluent)
    hosts = {name: f"{NETWORK}.{number + 1}" for number, name in enumerate(names)}
    write("/etc/hosts", "127.0.0.1 localhost\n" + "".join(f"{address} {name}\n" for name, address in hosts.items()))
    # A bridge without an address takes that of a port, and is unreachable for half a minute when that port leaves.
    run("ip", "link", "add", "switch", "address", "02:00:00:00:00:01", "up", "type", "bridge")
    run("ip", "address", "add", f"{GATEWAY}/24", "dev", "switch")
    for name, address in hosts.items():
        plug(name, address)


def start_bmcs(folder, count=BMCS * len(NAMES)):
    """Returns their addresses. Their consoles print the time."""
    serial = start_clock(GATEWAY)
    addresses = [f"{NETWORK}.{100 + number}" for number in range(count)]
    plug("bmcs", *addresses)
    for address in addresses:
        Bmc(["ip", "netns", "exec", "bmcs"], f"{folder}/{address}", address, serial)
    return addresses


class Server:
    """With confluent alone."""

    def __init__(self, name, folder):
        self.name, self.home, self.processes = name, os.path.join(folder, name), {}
        self.socket = self.confluent = f"{self.home}/run/api.sock"
        os.makedirs(f"{self.home}/etc/cfg", 0o700)
        write(f"{self.home}/etc/cfg/myname", name)
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:secp384r1", "-nodes", "-subj",
            f"/CN={name}", "-keyout", f"{self.home}/etc/privkey.pem", "-out", f"{self.home}/etc/srvcert.pem")

    def start(self, title, *argv):
        with open(f"{self.home}/{title}.log", "ab") as log:
            self.processes[title] = subprocess.Popen(["ip", "netns", "exec", self.name, *argv], stdout=log, stderr=log,
                                                     stdin=subprocess.DEVNULL, start_new_session=True)

    @property
    def pid(self):
        """Confluent's."""
        with open(f"{self.home}/cgroup.procs", encoding="ascii") as f:
            return int(f.read())

    def power_on(self):
        run("ip", "link", "set", self.name, "master", "switch")
        self.start("confluent", "sh", "-euc", CONFLUENT, "sh", self.home, sys.executable)

    def power_off(self):
        """Nobody hears the end of a connection."""
        run("ip", "link", "set", self.name, "nomaster")
        for pid in run("ip", "netns", "pids", self.name).split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)
        for process in self.processes.values():
            process.wait()

    def restart(self):
        os.kill(self.pid, signal.SIGTERM)

    def collective(self, *argv):
        return run("ip", "netns", "exec", self.name, "env", f"CONFLUENT_HOST={self.socket}", sys.executable,
                   "/opt/confluent/bin/collective", *argv)

    def join(self, first):
        """A server that is not one of the three heads joins as a service node."""
        role = () if self.name in NAMES else ("-n",)
        token = first.collective("invite", *role, self.name).split()[-1]
        assert "Success" in self.collective("join", first.name, "-i", token)
        return True

    def leads(self):
        return self.collective("show").split("Leader: ")[1].split()[0] == self.name

    def count(self, manager):
        """How many nodes that member manages, as this confluent knows it."""
        return len(ask(self.confluent, "retrieve", f"/noderange/collective.manager=={manager}/nodes/"))

    def manager(self, node):
        """As this confluent knows it."""
        frames = ask(self.confluent, "retrieve", f"/nodes/{node}/attributes/current")
        return next(frame["collective.manager"]["value"] for frame in frames if "collective.manager" in frame)

    def spent(self):
        """Seconds of confluent's processor time."""
        return cpu_seconds(self.pid)

    def print_logs(self) -> None:
        print(run("sh", "-c", 'tail -n 20 "$0"/*.log "$0"/var/log/trace || :', self.home), file=sys.stderr)


class Member(Server):
    """With agent, guard and bridge, as `collective hardware enable` leaves it."""

    OPTIONS = "failover: { hold_down = 0; start_delay = 0; };\n"

    def __init__(self, name, folder):
        super().__init__(name, folder)
        self.socket = f"{self.home}/api.sock"
        self.agent = os.environ["COLLECTIVED"], "-c", f"{self.home}/collective.conf"
        for place in ("agent", "state", "etcd"):
            os.mkdir(f"{self.home}/{place}", 0o700)
        write(f"{self.home}/collective.conf",
              AGENT.format(home=self.home, name=name, etcd=os.environ["ETCD"]) + self.OPTIONS)
        write(f"{self.home}/agent/confluent-master.key", base64.b64encode(os.urandom(32)).decode() + "\n")
        write(f"{self.home}/etc/service.cfg", "[socket]\nbindhost = ::ffff:127.0.0.1\nbindport = 13004\n")

    def power_on(self):
        super().power_on()
        self.start("guard", *self.agent, "--guard")
        self.start("bridge", *self.agent, "--bridge")
        self.start("agent", *self.agent)

    def restart(self):
        self.processes["agent"].terminate()
        self.processes["agent"].wait(TIMEOUT)
        self.start("agent", *self.agent)

    def collective(self, *argv):
        return run("ip", "netns", "exec", self.name, os.environ["COLLECTIVE"], "-s", self.socket, *argv)

    def leads(self):
        """In etcd, whose leader is the most expensive one to lose."""
        pair = f"{self.home}/etcd/server.pem"
        status = json.loads(run("ip", "netns", "exec", self.name, "etcdctl", "--endpoints", f"{self.name}:13002",
                                "--cacert", f"{self.home}/etcd/ca.pem", "--cert", pair, "--key", pair, "endpoint",
                                "status", "-w", "json"))[0]["Status"]
        return status["leader"] == status["header"]["member_id"]


def form(servers):
    """Starts the servers, and makes a collective of them."""
    first = servers[0]
    for server in servers:
        server.power_on()
        wait_until(lambda s=server: Session(s.socket).close() or True, f"{server.name} to answer", every=0.2)
        if server is not first:
            wait_until(lambda s=server: s.join(first), f"{server.name} to join", every=2)
            wait_until(lambda s=server: s.name in first.collective("show").split("Offline")[0],
                       f"{server.name} to be active", every=1)
            time.sleep(5)  # for etcd, and for confluent's load
    # confluent takes only nodes as candidates
    ask(first.socket, "create", "/noderange/", {"name": ",".join(server.name for server in servers)})


class Client(threading.Thread):
    """Asks a confluent for the power state of a node, 20 times a second. A request that fails is repeated, and waits
    until one succeeds."""

    def __init__(self, path, node):
        super().__init__(daemon=True)
        self.path, self.node, self.longest, self.ended = path, node, 0.0, threading.Event()
        self.start()

    def run(self):
        while not self.ended.wait(0.05):
            began = time.monotonic()
            wait_until(lambda: power_works(self.path, [self.node]),
                       f"the power of {self.node}", deadline=TIMEOUT, every=0.05)
            self.longest = max(self.longest, time.monotonic() - began)

    def end(self):
        self.ended.set()
        self.join()
        return self.longest


class Site:
    IDLE = 0.3  # of a processor, for all confluents together; the consoles are never silent

    def __init__(self, kind, folder, nodes, bmcs):
        self.servers = [kind(name, folder) for name in NAMES]
        self.folder, self.bmcs, self.shares, self.samples = folder, bmcs, {}, {}
        for number, name in enumerate(NAMES):
            first, last = nodes * number // len(NAMES) + 1, nodes * (number + 1) // len(NAMES)
            self.shares[name] = first, last
            self.samples[name] = [f"n{first + (last - first) * step // (BMCS - 1)}" for step in range(BMCS)]

    def set_up(self):
        form(self.servers)
        first = self.servers[0]
        ask(first.socket, "create", "/nodegroups/", {"name": "compute", **GROUP})
        for name, (low, high) in self.shares.items():
            for start in range(low, high + 1, 250):
                ask(first.socket, "create", "/noderange/",
                    {"name": f"n{start}-n{min(start + 249, high)}", "groups": "compute", "collective.manager": name})
        for node, address in zip(sum(self.samples.values(), []), self.bmcs):
            ask(first.socket, "update", f"/nodes/{node}/attributes/current",
                {"hardwaremanagement.manager": address, "console.method": "ipmi"})
        self.settle()

    def settle(self):
        """Until each confluent knows that each member has its third, power works everywhere, all are idle, and the
        consoles are logged."""
        def settled():
            for server in self.servers:
                for name, (low, high) in self.shares.items():
                    assert server.count(name) == high - low + 1, f"{server.name} does not have the nodes of {name}"
                assert power_works(server.socket, sum(self.samples.values(), [])), f"no power at {server.name}"
            before = sum(server.spent() for server in self.servers)
            time.sleep(3)
            return sum(server.spent() for server in self.servers) - before < 3 * self.IDLE
        wait_until(settled, "the site to settle", deadline=TIMEOUT, every=1)
        wait_until_logged(self.folder, sum(self.samples.values(), []), time.monotonic(), TIMEOUT)

    def restart(self, restarted, asked):
        """The longest wait of a request in 8 s without a restart; the same after one, and on until all members are
        reached."""
        def watch(action):
            client = Client(asked.confluent, self.samples[asked.name][0])
            action()
            time.sleep(8)
            wait_until(lambda: power_works(asked.confluent, [nodes[0] for nodes in self.samples.values()]),
                       f"{asked.name} to reach all members", deadline=TIMEOUT, every=1)
            return client.end()
        waits = watch(lambda: None), watch(restarted.restart)
        self.settle()
        return waits

    def lose(self, lost):
        """Seconds until power works for its nodes, and until their consoles are logged."""
        others = [server for server in self.servers if server is not lost]
        began = time.monotonic()
        lost.power_off()
        off = time.monotonic()
        power = consoles = math.inf
        try:
            # asking for all nodes costs confluent as much as moving them, so it does not come before the last one moves
            last = self.samples[lost.name][-1]
            wait_until(lambda: all(other.manager(last) != lost.name for other in others),
                       last, deadline=TIMEOUT, every=0.05)
            wait_until(lambda: not any(other.count(lost.name) for other in others),
                       "the move", deadline=TIMEOUT, every=0.2)
            wait_until(lambda: power_works(others[0].socket, self.samples[lost.name]),
                       "power", deadline=TIMEOUT, every=0.1)
            power = time.monotonic() - began
            consoles = wait_until_logged(self.folder, self.samples[lost.name], off, TIMEOUT) - began
        except Timeout as error:
            print(error, file=sys.stderr)
        return power, consoles

    def lose_route(self, lost):
        """As lose(), if the server only loses its route to the BMCs. Nobody uses them until the nodes have moved."""
        other = next(server for server in self.servers if server is not lost)
        nodes = self.samples[lost.name]
        run("ip", "-n", lost.name, "route", "add", "unreachable", BMC_NETWORK)
        began = time.monotonic()
        power = consoles = math.inf
        try:
            wait_until(lambda: all(other.manager(node) != lost.name for node in nodes),
                       "the move", deadline=TIMEOUT, every=0.2)
            moved = time.monotonic()
            wait_until(lambda: power_works(other.socket, nodes), "power", deadline=TIMEOUT, every=0.1)
            power = time.monotonic() - began
            consoles = wait_until_logged(self.folder, nodes, moved, TIMEOUT) - began
        except Timeout as error:
            print(error, file=sys.stderr)
        run("ip", "-n", lost.name, "route", "delete", "unreachable", BMC_NETWORK)
        return power, consoles

    def bring_back(self, lost):
        low, high = self.shares[lost.name]
        lost.power_on()
        wait_until(lambda: power_works(lost.confluent, self.samples[lost.name]),
                   "its return", deadline=TIMEOUT, every=1)
        ask(lost.socket, "update", f"/noderange/n{low}-n{high}/attributes/current", {"collective.manager": lost.name})
        self.settle()

    def print_logs(self):
        for server in self.servers:
            server.print_logs()


def cell(values):
    if math.inf in values:
        return f"not within {TIMEOUT} s in {values.count(math.inf)} of {len(values)} runs"
    return spread(values) if values else ""


def measure(kind, folder, nodes, bmcs, runs):
    """Cells of a row. Confluent's own mode has no agent: there the leader is restarted, and a follower asked."""
    site = Site(kind, tempfile.mkdtemp(dir=folder), nodes, bmcs)
    try:
        site.set_up()
        restarts, losses, lost = [], {False: [], True: []}, None
        for number in range(runs):
            if kind is Member:
                restarts.append(site.restart(*[site.servers[number % len(NAMES)]] * 2))
            else:
                restarts.append(site.restart(*sorted(site.servers, key=lambda s: not s.leads())[:2]))
        for leads in (False, True) if kind is Member else (False,):
            for number in range(runs):
                if lost:
                    site.bring_back(lost)
                choice = [server for server in site.servers if server.leads() == leads]
                lost = choice[-1 - number % len(choice)]
                losses[leads].append(site.lose(lost))
                print(f"{kind.__name__}: losses {losses}, restarts {restarts}", file=sys.stderr)
        site.bring_back(lost)
        measured = *losses.values(), restarts, [site.lose_route(site.servers[1])]
        return [cell([one[column] for one in results]) for results in measured for column in (0, 1)]
    except BaseException:
        site.print_logs()
        raise
    finally:
        for server in site.servers:
            server.power_off()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=1000)
    parser.add_argument("--runs", type=int, default=3, help="the members take turns")
    parser.add_argument("--only", choices=("agent", "own"), help="with the agent, or in confluent's own mode")
    parser.add_argument("--inside", metavar="FOLDER", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if not os.environ.get("CONFLUENT"):
        parser.error("set CONFLUENT to the folder of confluent, usually /opt/confluent")
    if not args.inside:
        return in_namespaces().returncode
    prepare(args.inside, os.environ["CONFLUENT"])
    bmcs = start_bmcs(args.inside)
    header("", "from a member's loss of power until power works for its nodes", "until their consoles are logged",
           "power, if it had etcd's leader", "consoles, in that case",
           "longest wait of a request", "the same during a restart",
           "from a member's loss of its route to the BMCs until power works", "consoles, in that case")
    for mode, title, kind in (("agent", "with the agent", Member), ("own", "confluent's own mode", Server)):
        if args.only in (None, mode):
            row(f"{title}, {args.nodes:,} nodes", *measure(kind, args.inside, args.nodes, bmcs, args.runs))
    return 0


if __name__ == "__main__":
    sys.exit(main())
