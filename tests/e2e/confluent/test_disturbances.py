"""Faults in random order on three heads and two service nodes as they are shipped, under two writers, while two racks
install. No acknowledged write is lost, nothing ends beyond LOSSES, and afterwards each console is logged by exactly one
member. harness/deployment/racks.py says what holds for the installers.

FAULT_SEED chooses the order, the servers and the durations. The sequence does not depend on the machine's speed."""

import os
import random
import time

import pytest

from harness.confluent.confluents import followers
from harness.deployment.racks import BREAKS, DELAYS, ENDS_AGENT, HANGS, LOSES_ETCD, POWER, STALLS_AGENT, Racks
from harness.faults import shipped
from harness.faults.load import TIMEOUT, Refused, Writer
from harness.releases.released import use_released

# Five servers have the default lease. A neighbour's load would end leases, which is a fault outside the schedule.
pytestmark = [pytest.mark.confluent, pytest.mark.needs("root"), pytest.mark.alone]

SEED = int(os.environ.get("FAULT_SEED", "1"))
NODES = 50  # that are written to
# Seconds. The lease is suspended after 3 and expires after 6. After a short pause, a fault hits a site that recovers.
DURATIONS, PAUSES = (1, 3, 5, 8, 12), (0.5, 1, 3, 8)
RACKS = 2

# Each has its effect and the function that causes it. One with {} hits one server. Only the heads have an etcd.
FAULTS = {
    "all are cut off": (LOSES_ETCD, shipped.cut),
    "{} is cut off": (LOSES_ETCD, shipped.cut),
    "all etcds stall": (LOSES_ETCD, lambda _, *servers: shipped.stalled("etcd", *servers)),
    "the etcd of {} stalls": (LOSES_ETCD, lambda _, server: shipped.stalled("etcd", server)),
    "the agent of {} stalls": (STALLS_AGENT, lambda _, server: shipped.stalled("agent", server)),
    "the agent of {} restarts": (ENDS_AGENT, lambda _, server: shipped.terminated("agent", server)),
    "the bridge of {} is killed": (BREAKS, lambda _, server: shipped.killed("bridge", server)),
    "the bridge of {} restarts": (BREAKS, lambda _, server: shipped.terminated("bridge", server)),
    "the bridge of {} stalls": (DELAYS, lambda _, server: shipped.stalled("bridge", server)),
    "the confluent of {} stalls": (HANGS, lambda _, server: shipped.stalled("confluent", server)),
    "{} has no power": (POWER, shipped.without_power),
}
# What the product may kill, and from which duration of the fault on. Without a working bridge, confluent would offer
# the installer again to a node whose report can't wait any longer. It has at least REJOIN seconds to follow again.
LOSSES = {"the bridge of {} stalls": {"bridge": 5, "confluent": 5}, "the bridge of {} is killed": {"confluent": 0}}
REJOIN = 7


def schedule(site, seconds, pauses):
    """Yields (fault, servers, duration, pause) for that time. No fault comes again before all others have come."""
    chance, deck = random.Random(SEED), []
    while seconds > 0:
        deck = deck or chance.sample(list(FAULTS), len(FAULTS))
        fault, duration, pause = deck.pop(), chance.choice(DURATIONS), chance.choice(pauses)
        servers = shipped.heads(site) if "etcd" in fault else site.servers
        yield fault, [chance.choice(servers)] if "{}" in fault else servers, duration, pause
        seconds -= duration + pause


def inflict(racks, fault, servers, duration):
    site, server, (effect, cause) = racks.site, servers[0], FAULTS[fault]
    losses = [name for name, least in LOSSES.get(fault, {}).items() if duration >= least]
    site.note(f"FAULT: {fault.format(server)} for {duration} s")
    began = time.monotonic()
    with server.may_lose(*losses):
        with racks.fault(effect, servers), cause(site, *servers):
            shipped.supervise(site, duration)
        # Otherwise the next fault could keep confluent from following, and so justify a kill.
        if losses:
            shipped.wait(site, lambda: server.state()["following"], f"the confluent of {server} to follow")
    if losses and "confluent" not in server.losable:
        assert not began < server.process("confluent").started < began + REJOIN, f"{server} has killed confluent early"


def write_at_agent(server, node, attribute, value):
    frames = server.agent.request("update", f"/nodes/{node}/attributes/current", {attribute: value}, TIMEOUT)
    if any("error" in frame for frame in frames):
        raise Refused(str(frames))


def write_at_confluent(server, node, attribute, value):
    if server.confluent:
        frames = server.confluent.ask("update", f"/nodes/{node}/attributes/current", {attribute: value}, TIMEOUT)
        refusal = [frame for frame in frames if "error" in frame]
    else:
        refusal = server.control("write", "_rpc_master_set_node_attributes", None, {node: {attribute: value}}, False,
                                 timeout=TIMEOUT)
    if refusal:
        raise Refused(str(refusal))


class AttributeWriter(Writer):
    """Writes at the servers by turns. No write replaces another, so each one can be found at the end."""

    def __init__(self, servers, title, write):
        self.title = title
        super().__init__(lambda number: write(servers[number % len(servers)], *self.change(number)))

    def change(self, number):
        return f"w{number % NODES + 1}", f"custom.{self.title}{number // NODES}", f"write{number}"

    def acknowledged(self):
        return [self.change(number) for number in self.kept]


def has_all(server, changes):
    at_agent = {}
    for frame in server.agent.request("retrieve", f"/noderange/w1-w{NODES}/attributes/current"):
        for node, attributes in frame.get("databynode", {}).items():
            at_agent.setdefault(node, {}).update(attributes)
    for place, nodes in (("agent", at_agent), ("confluent", server.state()["nodes"])):
        lost = [(node, attribute) for node, attribute, value in changes
                if nodes.get(node, {}).get(attribute, {}).get("value") != value]
        assert not lost, f"the {place} of {server} lacks {len(lost)} of {len(changes)} writes, such as {lost[:5]}"
    return True


def writing_works(site, writers):
    """Waits until each server has acknowledged a further write of each writer."""
    size = len(site.servers)
    for writer in writers:
        def everywhere(writer=writer, before=frozenset(writer.kept)):
            assert len({number % size for number in set(writer.kept) - before}) == size, writer.last_error
            return True
        shipped.wait(site, everywhere, f"each {writer.title} to take writes")


def disturb(site, seconds, pauses=PAUSES):
    site.run(f"nodedefine w1-w{NODES}")
    racks = Racks(site, 30 + seconds // 6, SEED)
    writers = [AttributeWriter(site.servers, "agent", write_at_agent),
               AttributeWriter(site.servers, "confluent", write_at_confluent)]
    try:
        with racks.installing():
            writing_works(site, writers)
            for fault, servers, duration, pause in schedule(site, seconds, pauses):
                inflict(racks, fault, servers, duration)
                shipped.supervise(site, pause)
            shipped.heal(site)
            writing_works(site, writers)
    finally:
        for writer in writers:
            writer.close()
        # The report of a failure has only the end of the logs.
        for when, text in site.notes:
            if text.startswith("FAULT"):
                print(f"{when - site.began:9.3f} {text}")
    changes = [change for writer in writers for change in writer.acknowledged()]
    site.seen(f"seed {SEED}: " + ", ".join(f"{len(one.kept)} writes at the {one.title}s" for one in writers))
    shipped.wait(site, lambda: all(has_all(server, changes) for server in site.servers), "all acknowledged writes")
    shipped.wait_for_consoles(site)
    racks.judge()


@pytest.mark.essential
@pytest.mark.takes(110)
def test_a_minute_of_faults_costs_no_write_no_confluent_and_no_console(new_site):
    disturb(shipped.start(new_site, RACKS), 60, PAUSES[:2])


@pytest.mark.takes(660)
def test_ten_minutes_of_faults_cost_no_write_no_confluent_and_no_console(new_site):
    disturb(shipped.start(new_site, RACKS), 600)


def with_last_release(title):
    """Returns the confluents of a site in which that server has agent, bridge and guard of the last release."""
    def downgrade(server):
        if server.title == title:
            server.helper_program = use_released(server.agent).program
    return followers(downgrade)


@pytest.mark.takes(240)
def test_faults_beside_a_member_of_the_last_release_cost_no_more(new_site):
    disturb(shipped.start(new_site, RACKS, confluent=with_last_release("mgt2")), 180)
