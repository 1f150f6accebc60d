"""Racks whose nodes install themselves again and again while faults happen, and the judgement on them.

Whatever happens:

* no server answers a node's key with 401, and no node gets a second key;
* etcd has each report that was acknowledged;
* no server offers a boot after `staged` was acknowledged, except for the seconds that may_offer_until() allows;
* each node that boots gets a key, at its only request if it is of such a kind.

An installation may fail only for a reason that Racks.excuse() names."""

import collections
import concurrent.futures
import contextlib
import dataclasses
import itertools
import math
import random
import threading
import time

from .. import EVENTUALLY
from ..base.wait import Timeout, wait_until
from ..faults import shipped
from .apiclient import KEY_TIMEOUT, LATE, ApiClient, Failed
from .installer import arm
from .installer_kinds import CLORTHO, KEY_TIMEOUTS, KINDS

LANES = 4  # installations at a time in each rack
STEPS = ("deploycfg", "state", "deploycfg", "staged", "deploycfg", "complete")
# All times are in seconds.
WORK = 2  # the longest time that a node works between two requests
RETRY = 2  # A real node pauses for 10 s before it asks for a key again, and would miss most faults.
REBOOT = shipped.TTL  # from `nodedeploy` to the boot; real firmware takes much longer
BRIDGED = 8.5  # A report is answered in time if the outage that holds it back ends within this time.
ELECTION = 6  # from the loss of one voter until etcd has a leader, and all members use another voter
SILENCE = KEY_TIMEOUTS[CLORTHO] - 4  # An agent that stalls for so long may miss the time of its next empty field.
START = 3  # from the start of an agent until it listens
SPREAD = 1  # in which a change reaches a healthy confluent
ANSWERED = 10  # A report is answered after this time, even if a candidate does not have it.
SETTLED = 40  # A fault has no effect any more this long after its end.

# What a fault does to its servers.
DELAYS = "delays their writes"
STALLS_AGENT = "also keeps their agents from answering"
ENDS_AGENT = "also closes the connections of their agents"
HANGS = "also lets requests queue up at their confluents"
LOSES_ETCD = "also takes their voters from etcd"
BREAKS = "leaves their confluents without a leader"
POWER = "ends all their processes"


@dataclasses.dataclass
class Fault:
    effect: str
    servers: list
    began: float
    ended: float = math.inf


def may_offer_until(fault, node, asked):
    """Returns until when a server with this fault may still make an offer to a node that has reported `staged`."""
    # An earlier fault may have used up most of the time for which the report could wait for this server.
    is_overdue = any(request.step == "staged" and request.ended - request.began > ANSWERED - SPREAD and
                     fault.began < request.ended for request in node.requests)
    # A confluent that wakes may answer a queued request, but not the next step of that boot.
    if fault.effect == HANGS and (is_overdue or fault.began + ANSWERED - SPREAD < asked):
        return fault.ended + SPREAD
    # The offers end with the lease, long before a real node has rebooted.
    if fault.effect in (STALLS_AGENT, ENDS_AGENT, LOSES_ETCD) and is_overdue:
        return fault.began + shipped.TTL + SPREAD
    return 0


class Rack:
    """A node that has installed itself is deployed again. One that has failed is replaced by an unused one."""

    def __init__(self, site, name, candidates, size):
        self.name, self.candidates = name, candidates
        self.unused = [f"{name}u{number}" for number in range(size, 0, -1)]
        self.rebooting = []  # (when it boots, node, profile)
        self.installed, self.lock = [], threading.Lock()
        arm(site, f"{name}u[1:{size}]", f"collective.manager={candidates[0]}",
            "collective.managercandidates=" + ",".join(one.title for one in candidates))

    def next_node(self):
        """Returns (node, profile), or None."""
        with self.lock:
            if self.rebooting and self.rebooting[0][0] < time.monotonic():
                return self.rebooting.pop(0)[1:]
            return (self.unused.pop(), "tiny") if self.unused else None


class Racks:
    """For a site of shipped.start() with service nodes. Each rack has `size` nodes."""

    def __init__(self, site, size, seed):
        self.site, self.seed = site, seed
        self.racks = [Rack(site, f"r{number}", pair, size) for number, pair in enumerate(shipped.racks(site), 1)]
        self.uuid = site.servers[0].state()["uuid"]
        self.heads = shipped.heads(site)
        self.etcds = [one.agent.client() for one in self.heads]
        self.faults, self.nodes, self.failed, self.violations = [], [], [], []
        self.profiles, self.kinds = itertools.count(1), itertools.cycle(KINDS)
        self.finishing, self.aborted = threading.Event(), threading.Event()

    @contextlib.contextmanager
    def installing(self):
        """The block has to heal its faults. After it, the nodes that have begun finish."""
        with concurrent.futures.ThreadPoolExecutor(LANES * len(self.racks) or 1) as pool:
            lanes = [pool.submit(self.run_lane, rack, number) for rack in self.racks for number in range(LANES)]
            try:
                yield
                self.finishing.set()
                shipped.wait(self.site, lambda: all(lane.done() for lane in lanes), "all nodes to finish",
                             deadline=2 * EVENTUALLY)
            finally:
                self.finishing.set()
                self.aborted.set()
                print(*self.violations, sep="\n")
            for lane in lanes:
                lane.result()

    @contextlib.contextmanager
    def fault(self, effect, servers):
        """Records that the block is a fault. Its effect is worse if the agent has killed a bridge that hung."""
        fault, bridge = Fault(effect, servers, time.monotonic()), servers[0].process("bridge")
        self.faults.append(fault)
        yield
        fault.ended = time.monotonic()
        # The agent may kill a bridge that has resumed, but has not answered yet.
        if "bridge" in servers[0].losable and not bridge.dead:
            shipped.supervise(self.site, SPREAD)
        if effect in (DELAYS, STALLS_AGENT, ENDS_AGENT, HANGS) and bridge.dead:
            fault.effect = BREAKS

    # what the nodes do

    def repeat(self, attempt, what, every=0.5):
        def unless_aborted():
            if self.aborted.is_set():
                raise concurrent.futures.CancelledError()
            return attempt()
        return wait_until(unless_aborted, what, every=every)

    def run_lane(self, rack, number):
        """Half of the nodes hear the service node first, and the others the head."""
        chance = random.Random(f"{self.seed} {rack.name} {number}")
        candidates = rack.candidates[::-1] if number % 2 else rack.candidates
        while not self.finishing.is_set():
            name, profile = self.repeat(rack.next_node, f"a node of {rack.name} that has not failed")
            node = ApiClient(name, self.uuid, next(self.kinds))
            self.nodes.append(node)
            try:
                if self.boot(node, candidates):
                    self.install(node, profile, candidates, chance)
                    rack.installed.append(name)
                    self.deploy_again(rack, name)
            except Failed as failure:
                self.failed += [(node, profile, request) for request in failure.requests]
            except AssertionError as error:
                self.report(node, time.monotonic(), str(error))

    def boot(self, node, candidates):
        """Returns False if a server has lost power during a request for the key: the node may then be disarmed."""
        def has_asked():
            began = time.monotonic()
            return (node.search(candidates) and node.ask_for_key()) or any(
                fault.effect == POWER and fault.began > began - SPREAD and fault.servers[0] in node.servers
                for fault in self.faults)
        self.repeat(lambda: any(node.step("offer", one, KEY_TIMEOUT) for one in candidates), "a boot offer")
        try:
            self.repeat(has_asked, "a key", RETRY)
        except Timeout as error:
            armed = self.stored(node).get("deployment.apiarmed")
            logged = [line for one in candidates for line in one.agent.text.splitlines() if f" {node.name} " in line]
            raise Timeout(f"{error}; apiarmed: {armed!r}; found: {node.servers}; {sorted(logged)[-10:]}") from error
        return bool(node.key)

    def install(self, node, profile, candidates, chance):
        # A server that the node has not found may still have its previous key.
        for server in candidates if profile == "tiny" else node.servers:
            node.send("deploycfg", server, KEY_TIMEOUT)
        for step in STEPS:
            request = node.call(step)
            node.staged |= step == "staged"
            for server in candidates:
                assert not (node.staged and self.offers_again(node, server)), \
                    f"{server} offers a second installation after {request.server} has acknowledged {step}"
            assert step == "deploycfg" or self.is_stored(node, profile, step), \
                f"{request.server} has acknowledged {step}, but etcd lacks it"
            server = chance.choice(candidates)
            assert not node.new_key(server, KEY_TIMEOUT), f"{server} has handed out a second key"
            self.finishing.wait(chance.uniform(0, WORK))

    def offers_again(self, node, server):
        asked = time.monotonic()
        if not node.step("offer", server, KEY_TIMEOUT):
            return False
        for fault in self.faults:
            if server in fault.servers and asked < may_offer_until(fault, node, asked):
                self.repeat(lambda: time.monotonic() > may_offer_until(fault, node, asked), "the node's next step", 0.1)
                return node.step("offer", server, KEY_TIMEOUT)
        return True

    def stored(self, node):
        """Returns its attributes in etcd, from the first linearizable read."""
        def read():
            return next(etcds).list(self.site.key(f"nodes/{node.name}/"), timeout=1)
        etcds = itertools.cycle(self.etcds)
        return {key.key.rpartition("/")[2]: key.value for key in self.repeat(read, "etcd to answer")}

    def is_stored(self, node, profile, step):
        stored = self.stored(node)
        wanted = {"state": {"state": "installing", "state_detail": "disk", "pendingprofile": profile},
                  "staged": {"pendingprofile": "", "stagedprofile": profile},
                  "complete": {"pendingprofile": "", "stagedprofile": "", "profile": profile}}[step]
        return all(stored.get(f"deployment.{name}", "") == value for name, value in wanted.items())

    def deploy_again(self, rack, name):
        """As `nodedeploy`, which an administrator repeats. A new profile keeps old reports from passing for new."""
        def deploy():
            frames = next(heads).agent.request("update", f"/nodes/{name}/attributes/current", change)
            assert not any("error" in frame for frame in frames), frames
            return True
        profile, heads = f"profile{next(self.profiles)}", itertools.cycle(self.heads[::-1])
        change = {f"deployment.{key}": "" for key in ("state", "state_detail", "stagedprofile", "profile")}
        change |= {"deployment.pendingprofile": profile, "deployment.apiarmed": "once"}
        self.repeat(deploy, "nodedeploy")
        rack.rebooting.append((time.monotonic() + REBOOT, name, profile))

    # the judgement

    def report(self, node, when, text):
        self.violations.append(f"{when - self.site.began:9.3f} {node.name}: {text}")

    def recovered(self, fault, server):
        """Returns when the server proved to have caught up, by accepting a key that is newer than the fault."""
        return SPREAD + min((request.ended for node in self.nodes for request in node.requests
                             if request.server is server and request.status == 200 and node.keyed_at > fault.ended),
                            default=fault.ended + SETTLED)

    def held_until(self, request):
        """Returns until when faults may have kept the server from completing the request's writes."""
        ends = [0]
        for fault in self.faults:
            if fault.began > request.ended:
                break
            costs_voter = fault.effect in (LOSES_ETCD, POWER) and fault.servers[0] in self.heads
            if request.server in fault.servers:
                ends.append(fault.ended)
            elif costs_voter:
                ends.append(fault.ended if fault.servers[1:] else min(fault.ended, fault.began + ELECTION))
        return max(ends)

    def is_broken(self, server, began, ended):
        return any(fault.effect in (BREAKS, POWER) and server in fault.servers and fault.began < ended and
                   began < self.recovered(fault, server) for fault in self.faults)

    def has_missed_key(self, node, request):
        """Returns whether a fault may have kept the server from learning that the node has its key."""
        server = request.server
        return any(fault.began - SPREAD < node.keyed_at and fault.began < request.ended and
                   request.began < self.recovered(fault, server) and
                   (server is not node.keyed_by or node.keyed_at < fault.ended)
                   for fault in self.faults if server in fault.servers or fault.servers[1:])

    def excuse_key(self, request):
        """Returns why a node's only request for its key was allowed to fail, or None."""
        for fault in self.faults:
            if request.server not in fault.servers or fault.ended + START < request.began or \
                    fault.began > request.ended:
                continue
            if fault.effect in (ENDS_AGENT, POWER):
                return "its agent has ended"
            if fault.effect == STALLS_AGENT and fault.ended - fault.began >= SILENCE:
                return "its agent was silent for too long"
        return None

    def excuse(self, node, request):
        """Returns why this request was allowed to fail, or None."""
        server = request.server
        if request.step == "key":
            return self.excuse_key(request)
        if self.is_broken(server, request.began, request.ended):
            return "its server lacked power or a bridge"
        # A confluent that still knows the node as armed writes even for a read.
        may_be_armed = not any(one.server is server and one.status == 200 for one in node.requests)
        if request.status == 500 and may_be_armed and self.has_missed_key(node, request):
            return "its server knew it only as armed"
        writes = request.step != "deploycfg" or may_be_armed
        if request.status == LATE and writes and self.held_until(request) > request.began + BRIDGED:
            return "the outage was too long"
        return None

    def check_late_report(self, node, profile, request):
        """It has to be stored although the node has stopped waiting, unless it was lost with its server."""
        held = request.began
        for fault in self.faults:
            if fault.began < max(held, request.ended):
                held = max(held, self.recovered(fault, request.server))
        if not self.is_broken(request.server, request.began, held) and not self.is_stored(node, profile, request.step):
            self.report(node, request.began, f"{request.server} has never stored the late report {request.step}")

    def judge(self):
        self.aborted.clear()
        excused = collections.Counter()
        for node, profile, request in self.failed:
            if reason := self.excuse(node, request):
                excused[reason] += 1
            else:
                self.report(node, request.began, f"{request.step} at {request.server} has failed after "
                            f"{request.ended - request.began:.1f} s: {request.status}")
                # The report of a failure has only the end of the logs.
                print(self.site.dump(request.began, request.ended))
            if request.status == LATE and request.step != "deploycfg":
                self.check_late_report(node, profile, request)
        installed = {rack.name: len(rack.installed) for rack in self.racks}
        self.site.seen(f"installations: {installed}; requests that were allowed to fail: {dict(excused)}")
        assert not self.violations, "\n" + "\n".join(sorted(self.violations))
        assert all(count >= LANES for count in installed.values()), f"too few installations: {installed}"
