"""Members whose confluents follow them fail, while nodes install themselves and consoles are open."""

import re
import threading
import time

import pytest

from harness.base.wait import wait_until
from harness.deployment.installer import NO_WAIT, STEPS, Installer, arm, meanwhile, together
from harness.network.networks import Namespaces
from harness.standins.follower import crypt

pytestmark = [pytest.mark.confluent, pytest.mark.essential]

HANG = 30  # seconds for which keys wait for a confluent or bridge that does not answer
BRIEFLY = 1  # seconds for which a node waits for a server that may hang, as the real one does for its key


@pytest.fixture(scope="module", name="shared")
def make_shared(shared_site, shared_etcd):
    return shared_site(etcd=shared_etcd, network=Namespaces(), ttl=shared_etcd.short_ttl, failover={"hold_down": 0},
                       hardware={"grace": 0}).start()


@pytest.fixture(name="following")
def make_following(shared):
    """All runs, and mgt2 has the console of n2."""
    shared.heal()
    shared.run("nodeattrib n1-n3 collective.manager=mgt{n1}")
    for number, server in enumerate(shared.servers, 1):
        server.has_consoles(f"n{number}")
    return shared


def holders(servers, node):
    return [server.title for server in servers if node in server.state()["consoles"]]


def next_holders(servers, node):
    """Waits for one. A new manager also reconnects the console a few seconds after the former one has closed it."""
    return wait_until(lambda: holders(servers, node), f"a member to have the console of {node}")


@pytest.mark.takes(20)
def test_a_member_without_quorum_offers_nothing_and_keeps_power(following):
    first, second, third = following.servers
    arm(following, "q1")
    node = Installer("q1", first.state()["uuid"])
    second.agent.network("blackhole")
    next_holders([first, third], "n2")
    # The default grace of 60 s must not apply.
    second.has_consoles(deadline=40)
    assert not node.step("offer", second) and not node.step("search", second)
    assert not node.step("key", second, NO_WAIT)
    carry_out(node, "key", [first])
    assert node.ask(second, "request", node.key, "deploycfg") == 500
    assert second.agent.request("retrieve", "/nodes/n2/power/state") == [{"state": {"value": "on"}}]
    assert "quorum" in second.control("write", "_rpc_master_del_nodes", None, ["q1"])[1]
    assert node.step("staged", third)
    second.agent.network("pass")
    wait_until(lambda: node.check(second) or node.step("deploycfg", second), "mgt2 to serve the node")
    assert not node.step("offer", second) and node.step("complete", second)
    assert len(next_holders(following.servers, "n2")) == 1
    following.run("noderemove q1")


@pytest.mark.takes(10)
def test_consoles_and_requests_go_on_when_a_member_is_lost(following):
    first, second, third = following.servers
    for name in PROCESSES["member"]:
        second.process(name).kill()
    assert re.search("mgt2 (is|went) unreachable", first.error("n2"))
    (manager,) = next_holders([first, third], "n2")
    for server in (first, third):
        server.has("n2", "collective.manager", manager)
        assert server.ask("retrieve", "/nodes/n2/power/state") == [{"state": {"value": "on"}}]
    following.heal()
    assert next_holders(following.servers, "n2") == [manager]


@pytest.mark.takes(5)
@pytest.mark.parametrize("change", ["noderemove away", "nodeattrib away collective.manager=mgt3"])
def test_a_console_ends_whose_node_has_left_while_there_was_no_bridge(following, change):
    """A load leaves consoles open."""
    first, second, _ = following.servers
    following.run("nodedefine away collective.manager=mgt2 console.method=ipmi")
    second.has_consoles("away", "n2")
    second.process("bridge").kill()
    second.agent.run(change)
    following.heal()
    try:
        second.has_consoles("n2")
    finally:
        second.process("confluent").kill()
        first.agent.on_nodes("noderemove", "away")


PROCESSES = {"member": ["agent", "bridge", "guard", "confluent"], "agent": ["agent"], "bridge": ["bridge"],
             "confluent": ["confluent"]}
FAULTS = [f"{action} {what}" for what in PROCESSES for action in ("kill", "stop")] + ["cut member"]
# The guard kills a confluent that can't be silenced in time, and the agent kills a bridge that hangs.
LOSSES = {"stop member": ["confluent"], "stop confluent": ["confluent"], "kill bridge": ["confluent"],
          "stop bridge": ["confluent", "bridge"]}


@pytest.fixture(name="fault", params=FAULTS)
def declare_losses(following, request):
    with following.servers[1].may_lose(*LOSSES.get(request.param, ())):
        yield request.param


def carry_out(node, step, servers):
    """At the first server that takes it."""
    # What hangs has to be killed after HANG, and not only after hardware.delay.
    wait_until(lambda: any(node.step(step, server) for server in servers), f"{step} of {node.name}", deadline=HANG + 40)


@pytest.mark.takes(20)
def test_no_node_is_stuck_or_installed_twice(following, fault):
    """The fault meets a node before each step. They try each step at the member that has failed, go on with the
    others, and keep asking it while it comes back."""
    first, victim, third = following.servers
    action, what = fault.split()
    prefix = action + what
    arm(following, f"{prefix}[0:{len(STEPS) - 1}]")
    nodes = [Installer(f"{prefix}{i}", first.state()["uuid"]) for i in range(len(STEPS))]
    together(lambda i: [carry_out(nodes[i], step, [victim]) for step in STEPS[:i]], range(len(nodes)))

    if action == "cut":
        victim.agent.network("blackhole")
    else:
        for name in PROCESSES[what]:
            getattr(victim.process(name), action)()
    healed = threading.Event()

    def finish(i):
        for index, step in enumerate(STEPS[i:]):
            if not nodes[i].step(step, victim, BRIEFLY):
                carry_out(nodes[i], step, [third, first] if index % 2 else [first, third])
            together(nodes[i].check, [first, third])
            nodes[i].check(victim, BRIEFLY)

    def keep_asking(node):
        timeout = BRIEFLY
        while not healed.wait(0.02):
            began = time.monotonic()
            node.check(victim, timeout)
            # Confluent works on abandoned requests, too. On a busy machine they would pile up, and it never recovers.
            if time.monotonic() - began >= timeout:
                timeout *= 2

    together(finish, range(len(nodes)))
    with meanwhile(together, keep_asking, nodes):
        try:
            following.heal()
        finally:
            healed.set()
    for node in nodes:
        assert node.step("deploycfg", victim)
        assert [server.value(node.name, "deployment.profile") for server in following.servers] == ["tiny"] * 3
    wait_until(lambda: holders(following.servers, "n2") == [first.value("n2", "collective.manager")],
               "the manager alone to have the console")
    following.run(f"noderemove {prefix}[0:{len(STEPS) - 1}]")


@pytest.mark.takes(10)
def test_a_confluent_that_has_hung_gives_no_401_to_a_request_that_has_waited(following):
    first, victim, _ = following.servers
    arm(following, "waiting")
    node = Installer("waiting", first.state()["uuid"])
    hung = victim.process("confluent")
    hung.stop()
    following.run("nodeattrib waiting", "info.note=a call that is ahead of the key")
    with victim.may_lose("confluent"):
        carry_out(node, "key", [first])
        try:
            with victim.requested(node.name, node.key, "deploycfg") as status:
                hung.cont()
                assert status() != 401
        except ConnectionError:
            # a process that is killed closes its sockets before it can be reaped
            # It has to be dying already: the guard would end it later in any case.
            wait_until(lambda: not hung.running, "the confluent that refuses connections to end", deadline=5)
    following.run("noderemove waiting")


@pytest.mark.takes(15)
def test_nodes_stay_armed_while_a_confluent_that_serves_lacks_their_keys(following):
    """Without its guard, the member can't end the confluent."""
    first, victim, _ = following.servers
    following.run("nodedefine image secret.selfapiarmtoken=token deployment.pendingprofile=tiny")
    arm(following, "late")
    node, image = (Installer(name, first.state()["uuid"]) for name in ("late", "image"))
    image.key = "key"

    def register() -> int:
        return image.ask(first, "register", crypt(image.key, "$5$12345678$"), "token")

    for name in ("guard", "confluent"):
        victim.process(name).stop()
    try:
        assert together(lambda ask: ask(), [lambda: node.step("key", first, NO_WAIT), register]) == [False, 500]
        wait_until(lambda: following.stored("late", "deployment.apiarmed") == "once", "the node to be armed")
        assert following.stored("image", "secret.selfapiarmtoken")
    finally:
        # The guard finds that its deadline has passed. A confluent that went on could serve once more before that.
        with victim.may_lose("confluent"):
            victim.process("guard").cont()
            wait_until(lambda: victim.process("confluent").dead, "the guard to kill confluent")
            following.heal()
    assert node.step("key", first) and register() == 200
    assert all(one.step("deploycfg", server) for one in (node, image) for server in following.servers)
    following.run("noderemove late,image")
