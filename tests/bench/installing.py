"""A cluster installs at once: with three real confluents that follow their agents, and in confluent's own collective
mode, one after the other; a row of a Markdown table for each scenario. It needs what following.py needs, except
ipmi_sim.

Each armed node gets its API key, fetches deploycfg2, and posts `staged` and `complete`, without a pause. Timeouts and
repetitions are those of upstream's apiclient. There is no web server, whose TLS would take more processor time than all
that is measured: requests go to confluent's HTTP port, and stay open as long as a proxy would keep them.

With a limit on the nodes in flight, a node stays with one member. Otherwise each of its steps goes to the next member.
One that pauses for want of a key leaves its place to the next. The *time* ends with the last node that finishes.
A node is *wrong* if it has not finished, or if any confluent does not show it as installed and disarmed. Nodes whose
request was under way at a killed member are counted apart.

A key is handed out when every confluent has it, so none is faster than the *slowest empty request*: four times a second
each confluent gets one that it refuses at once, without its database or its leader."""

import argparse
import asyncio
import collections
import contextlib
import ctypes
import errno
import itertools
import json
import os
import random
import resource
import socket
import sys
import tempfile
import threading
import time
from typing import NamedTuple, Sequence

from common import cpu_seconds, duration, header, row
from following import (GATEWAY, GROUP, NAMES, NETWORK, TIMEOUT, Member, Server, ask, form, in_namespaces, prepare, run,
                       write)
from harness.base.wait import wait_until
from harness.deployment.node_key import ACCEPTED, ECHO, END, GREETING, HASH, NAME, NONCE, field

SUBNET = "10.78"  # of the nodes; routed, because a thousand neighbours would overflow the kernel's table
KEY_TIMEOUT = 1  # seconds, for each answer of the handshake
KEY_PAUSES = (2, 10)  # in turns, after all members were asked: the search for further ones, and apiclient's sleep
KEY_REFUSALS = 4 * len(NAMES)  # in a row; a real node would go on for ever
HTTP_TIMEOUT = 15
PROXY_TIMEOUT = 60
EMPTY_PAUSE = 0.25
PARTS = ("agents", "bridges", "etcd", "confluent")


class Scenario(NamedTuple):
    title: str
    in_flight: int = 0  # 0: all
    writes: bool = False
    kill: bool = False


# The killed member does not return, so that one is last.
SCENARIOS = {
    "100": Scenario("100 in flight", 100),
    "300": Scenario("300 in flight", 300),
    "all": Scenario("all at once"),
    "writes": Scenario("all at once, beside a loop of writes", writes=True),
    "kill": Scenario("all at once, a member is killed", kill=True),
}


def prepare_for_nodes(names: Sequence[str]) -> None:
    """Lets this program connect to these servers from the address of any node."""
    # without these files confluent runs localectl for the requests of nodes
    write("/etc/vconsole.conf", "KEYMAP=us\n")
    write("/etc/locale.conf", "LANG=C.UTF-8\n")
    run("ip", "link", "set", "lo", "up")
    run("ip", "route", "add", "local", f"{SUBNET}.0.0/16", "dev", "lo")
    for name in names:
        run("ip", "-n", name, "route", "add", f"{SUBNET}.0.0/16", "via", GATEWAY)


def node_address(number: int) -> str:
    return f"{SUBNET}.{number // 250}.{number % 250 + 1}"


def make_keys(count):
    """Pairs of a key and its hash. Nodes share them, because hashing costs as much as a node's requests."""
    # crypt() returns a static buffer. PyDLL keeps the interpreter's lock, so that threads do not share it.
    crypt = ctypes.PyDLL("libcrypt.so.1").crypt
    crypt.restype = ctypes.c_char_p
    keys = [os.urandom(16).hex() for _ in range(count)]
    return [(key, crypt(key.encode(), f"$5${key[:8]}".encode())) for key in keys]


def processor_times(server):
    """Seconds so far, by the names in PARTS. Guard and supervisor count as the agent."""
    times = collections.Counter()
    for pid in run("ip", "netns", "pids", server.name).split():
        with contextlib.suppress(OSError), open(f"/proc/{pid}/cmdline", encoding="utf-8") as f:
            argv = f.read().split("\0")
            program = os.path.basename(argv[0])
            part = ("bridges" if "--bridge" in argv else "agents" if program == "collectived" else
                    "etcd" if program == "etcd" else "confluent")
            times[part] += cpu_seconds(int(pid))
    return times


class Connection:
    """A plain socket: asyncio's streams take more processor time, and would close it some time after a timeout."""

    def __init__(self, source, timeout):
        self.socket, self.timeout, self.data = socket.socket(), timeout, b""
        self.socket.setblocking(False)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind(source)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    async def wait(self, add, remove):
        """Until the socket is ready, or the timeout is over."""
        loop, fd = asyncio.get_running_loop(), self.socket.fileno()
        woken = loop.create_future()

        def wake():
            if not woken.done():
                woken.set_result(None)
        timer = loop.call_later(self.timeout, wake)
        add(fd, wake)
        try:
            await woken
        finally:
            remove(fd)
            timer.cancel()

    async def connect(self, member, port):
        loop, address = asyncio.get_running_loop(), (f"{NETWORK}.{member + 1}", port)
        self.socket.connect_ex(address)
        error = self.socket.connect_ex(address)
        if error == errno.EALREADY:
            await self.wait(loop.add_writer, loop.remove_writer)
            error = self.socket.connect_ex(address)
        if error == errno.EALREADY:
            raise TimeoutError
        if error not in (0, errno.EISCONN):
            raise OSError(error, os.strerror(error))

    async def read(self, size):
        """Fewer bytes if the server has closed the connection."""
        loop = asyncio.get_running_loop()
        while len(self.data) < size:
            await self.wait(loop.add_reader, loop.remove_reader)
            try:
                more = self.socket.recv(65536)
            except BlockingIOError:
                raise TimeoutError from None
            except ConnectionResetError:
                break
            if not more:
                break
            self.data += more
        data, self.data = self.data[:size], self.data[size:]
        return data


class Node:
    def __init__(self, number, rollout):
        self.name, self.address = f"n{number}", node_address(number)
        self.rollout, self.member, self.key = rollout, number % len(NAMES), None
        self.out_of_flight = asyncio.Event()
        self.keys = itertools.cycle(random.sample(rollout.keys, 16))

    def next_member(self):
        self.member = (self.member + 1) % len(NAMES)

    def note_interruption(self):
        if self.member == self.rollout.killed:
            self.rollout.interrupted.add(self.name)

    async def handshake(self, hashed):
        with Connection((self.address, random.randrange(300, 1000)), KEY_TIMEOUT) as c:
            await c.connect(self.member, 13001)
            if await c.read(len(GREETING)) != GREETING:
                return False
            c.socket.send(field(NAME, self.name.encode()) + field(END))
            challenge = await c.read(36)
            if challenge[:1] != bytes([NONCE]):
                return False
            c.socket.send(field(ECHO, challenge[2:34]) + field(HASH, hashed) + field(END))
            try:
                return await c.read(2) == field(ACCEPTED)
            finally:
                self.note_interruption()

    async def get_key(self):
        refusals = 0
        for pause in itertools.cycle(KEY_PAUSES):
            for _ in NAMES:
                (self.key, hashed), began = next(self.keys), time.monotonic()
                try:
                    if await self.handshake(hashed):
                        self.rollout.slowest_key = max(self.rollout.slowest_key, time.monotonic() - began)
                        return True
                    refusals += 1
                except OSError:
                    if self.member != self.rollout.killed:
                        self.rollout.counts["key timeouts"] += 1
                        refusals = 0
                self.next_member()
            if refusals >= KEY_REFUSALS:
                return False
            self.out_of_flight.set()
            await asyncio.sleep(pause)

    async def exchange(self, path, body):
        """The status; 503, as from a proxy, if confluent does not listen, and 502 if it closes the connection."""
        try:
            with Connection((self.address, 0), PROXY_TIMEOUT) as c:
                await c.connect(self.member, 4005)
                c.socket.send(
                    f"{'POST' if body else 'GET'} /self/{path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"
                    f"CONFLUENT_NODENAME: {self.name}\r\nCONFLUENT_APIKEY: {self.key}\r\n"
                    f"X-Forwarded-For: {self.address}\r\nX-Forwarded-Host: {NETWORK}.{self.member + 1}\r\n"
                    f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
                return int((await c.read(1 << 20))[9:12] or 502)
        except TimeoutError:
            return 504
        except OSError:
            return 503

    async def request(self, path, body=""):
        """False: the node can't go on. Installers repeat deploycfg2, but no post."""
        counts = self.rollout.counts
        while True:
            if self.member == self.rollout.killed:
                await asyncio.sleep(0.1)  # apiclient's test of a connection
                self.next_member()
            exchange = asyncio.ensure_future(self.exchange(path, body))
            await asyncio.wait([exchange], timeout=HTTP_TIMEOUT)
            late = not exchange.done()
            if late and self.member == self.rollout.killed:
                exchange.cancel()
                if body:
                    self.note_interruption()
                    return True
                continue
            status = await exchange
            if status == 502:
                self.note_interruption()
            counts["late"] += late
            counts[status] += 1
            if status == 401 and not await self.get_key():
                return False
            if status == 200 or (body and status not in (401, 503)):
                return True
            if status != 401:
                await asyncio.sleep(1)
                self.next_member()

    async def install(self):
        if not await self.get_key():
            return
        self.rollout.on_key()
        for step in (("deploycfg2",), ("updatestatus", "status: staged"), ("updatestatus", "status: complete")):
            if not self.rollout.scenario.in_flight:
                self.next_member()
            if not await self.request(*step):
                return
        self.rollout.finished[self.name] = time.monotonic()


class Rollout:
    """One scenario on a site."""

    def __init__(self, site, scenario, keys):
        self.site, self.scenario, self.keys = site, scenario, keys
        self.counts, self.slowest_key, self.slowest_empty = collections.Counter(), 0.0, 0.0
        self.finished, self.interrupted = {}, set()
        self.killed, self.spent = None, collections.Counter()
        self.ended = threading.Event()

    def on_key(self):
        self.counts["keys"] += 1
        if self.scenario.kill and self.counts["keys"] == self.site.nodes // 3:
            self.killed = len(NAMES) - 1
            asyncio.get_running_loop().run_in_executor(None, self.kill, self.site.servers[self.killed])

    def kill(self, server):
        self.spent.update(processor_times(server))
        server.power_off()

    def write(self):
        for number in itertools.count():
            if self.ended.is_set():
                return
            try:
                self.site.update({"location.row": str(number)}, self.site.nodes)
            except (AssertionError, OSError) as error:
                print(f"the loop of writes: {error}", file=sys.stderr)
                self.ended.wait(1)

    async def time_empty_requests(self, member):
        node = Node(member, self)
        while member != self.killed:
            began = time.monotonic()
            if await node.exchange("whoami", "") == 400:
                self.slowest_empty = max(self.slowest_empty, time.monotonic() - began)
            await asyncio.sleep(EMPTY_PAUSE)

    async def install(self, timeout):
        waiting, tasks = iter([Node(number, self) for number in range(1, self.site.nodes + 1)]), []

        async def one_after_another():
            for node in waiting:
                tasks.append(asyncio.ensure_future(node.install()))
                tasks[-1].add_done_callback(lambda _, done=node: done.out_of_flight.set())
                await node.out_of_flight.wait()

        async def everything():
            await asyncio.gather(*(one_after_another() for _ in range(self.scenario.in_flight or self.site.nodes)))
            await asyncio.gather(*tasks)
        timers = [asyncio.ensure_future(self.time_empty_requests(member)) for member in range(len(NAMES))]
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(everything(), timeout)
        for timer in timers:
            timer.cancel()

    def measure(self, timeout):
        """Cells of a row."""
        profile = f"p{random.getrandbits(32)}"
        self.site.arm(profile)
        writer = threading.Thread(target=self.write, daemon=True)
        if self.scenario.writes:
            writer.start()
        self.counts["transactions"] -= self.site.revision()
        self.spent.subtract(self.site.processor_times())
        began, own = time.monotonic(), time.process_time()
        asyncio.run(self.install(timeout))
        took, own = max(self.finished.values(), default=time.monotonic()) - began, time.process_time() - own
        self.spent.update(self.site.processor_times())
        self.counts["transactions"] += self.site.revision()
        self.ended.set()
        if self.scenario.writes:
            writer.join()
        alive = [server for number, server in enumerate(self.site.servers) if number != self.killed]
        self.site.wait_until_idle()
        right = set(self.finished).intersection(*(installed(server, profile) for server in alive))
        excused = len(self.interrupted - right)
        print(f"{self.scenario.title}: {dict(self.counts)}; the nodes took {own:.1f} s of processor time",
              file=sys.stderr)
        return [duration(took), *(f"{self.spent[part]:.1f} s" if self.spent[part] else "" for part in PARTS),
                f"{self.counts['key timeouts']:,}", duration(self.slowest_key), duration(self.slowest_empty),
                f"{self.counts['late']:,}", f"{self.counts[401]:,}",
                f"{self.site.nodes - len(right) - excused:,}" + (f" (and {excused} apart)" if excused else "")]


def having(server, attribute, value):
    frames = ask(server.confluent, "retrieve", f"/noderange/deployment.{attribute}=={value}/nodes/")
    return {frame["item"]["href"].rstrip("/") for frame in frames}


def installed(server, profile):
    return (having(server, "profile", profile) - having(server, "pendingprofile", profile) -
            having(server, "stagedprofile", profile) - having(server, "apiarmed", "once"))


class Site:
    def __init__(self, kind, folder, nodes):
        self.servers, self.nodes = [kind(name, folder) for name in NAMES], nodes
        for server in self.servers:
            with open(f"{server.home}/etc/service.cfg", "a", encoding="ascii") as f:
                f.write("[http]\nbindhost = 0.0.0.0\n")

    def set_up(self):
        form(self.servers)
        first = self.servers[0].socket
        ask(first, "create", "/nodegroups/", {"name": "compute", **GROUP, "trusted.subnets": f"{SUBNET}.0.0/16"})
        for number, name in enumerate(NAMES):
            low, high = self.nodes * number // len(NAMES) + 1, self.nodes * (number + 1) // len(NAMES)
            ask(first, "create", "/noderange/",
                {"name": f"n{low}-n{high}", "groups": "compute", "collective.manager": name})

    def update(self, attributes, nodes_at_once):
        for low in range(1, self.nodes + 1, nodes_at_once):
            ask(self.servers[0].socket, "update",
                f"/noderange/n{low}-n{min(low + nodes_at_once - 1, self.nodes)}/attributes/current", attributes)

    def arm(self, profile):
        self.update({"deployment.apiarmed": "once", "deployment.pendingprofile": profile}, 250)
        for server in self.servers:
            wait_until(lambda s=server: len(having(s, "pendingprofile", profile)) == self.nodes,
                       f"{server.name} to have the armed nodes", deadline=TIMEOUT, every=0.5)
        self.wait_until_idle()

    def processor_times(self):
        return sum((processor_times(server) for server in self.servers), collections.Counter())

    def revision(self):
        """etcd's; 0 in confluent's own mode."""
        if not isinstance(self.servers[0], Member):
            return 0
        return int(json.loads(self.servers[0].collective("show", "-v", "--json"))["database"]["revision"])

    def wait_until_idle(self):
        def idle():
            before = self.processor_times()["confluent"]
            time.sleep(1)
            return self.processor_times()["confluent"] - before < 0.1
        wait_until(idle, "the confluents to be idle", deadline=TIMEOUT)


def measure(title, kind, args, keys):
    site = Site(kind, tempfile.mkdtemp(dir=args.inside), args.nodes)
    try:
        site.set_up()
        for name in sorted(args.scenarios or SCENARIOS, key=list(SCENARIOS).index):
            row(f"{SCENARIOS[name].title}, {title}", *Rollout(site, SCENARIOS[name], keys).measure(args.seconds))
    except BaseException:
        args.logs = True
        raise
    finally:
        for server in site.servers:
            server.power_off()
            if args.logs:
                server.print_logs()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scenarios", nargs="*", help=f"only these, of {', '.join(SCENARIOS)}; one may be repeated")
    parser.add_argument("--nodes", type=int, default=1000)
    parser.add_argument("--only", choices=("agent", "own"), help="with the agent, or in confluent's own mode")
    parser.add_argument("--seconds", type=float, default=120, help="after which a scenario is ended (default: 120)")
    parser.add_argument("--logs", action="store_true", help="print the end of each log")
    parser.add_argument("--inside", metavar="FOLDER", help=argparse.SUPPRESS)
    args = parser.parse_args()
    for name in set(args.scenarios) - set(SCENARIOS):
        parser.error(f"there is no scenario {name}; choose from {', '.join(SCENARIOS)}")
    if args.scenarios.count("kill") > 1:
        parser.error("kill can't be repeated, because the member does not return")
    if not len(NAMES) <= args.nodes <= 60000:
        parser.error(f"--nodes must be between {len(NAMES)} and 60000")
    if not os.environ.get("CONFLUENT"):
        parser.error("set CONFLUENT to the folder of confluent, usually /opt/confluent")
    if not args.inside:
        return in_namespaces().returncode
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    prepare(args.inside, os.environ["CONFLUENT"])
    prepare_for_nodes(NAMES)
    keys = make_keys(64)
    header(f"{args.nodes:,} nodes", "time", f"processor time of {PARTS[0]}", *PARTS[1:], "key requests timed out",
           "slowest key", "slowest empty request", "other requests timed out", "401", "wrong nodes")
    if args.only != "own":
        measure("with the agent", Member, args, keys)
    if args.only != "agent":
        measure("own mode", Server, args, keys)
    return 0


if __name__ == "__main__":
    sys.exit(main())
