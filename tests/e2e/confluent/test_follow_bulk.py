"""A loop of bulk writes beside a confluent that can't keep up with it."""

import threading
import time

import pytest

from harness.base.wait import wait_until
from harness.confluent.confluents import StandIns
from harness.deployment.installer import Installer, arm, meanwhile
from harness.member.findings import wait_finding, wait_no_finding

TTL = 5
NODES = 1500
COST = 0.01  # seconds for each node, so that one write takes the slow confluent three times TTL
PACE = 3  # seconds between bulk writes while a confluent lacks the last one


@pytest.mark.alone
@pytest.mark.takes(19)
def test_installers_and_own_writes_pass_the_loop_which_slows_down_and_is_a_finding(new_site, each_etcd):
    site = new_site(etcd=each_etcd, confluent=StandIns(), ttl=TTL)
    fast, slow = site.start(2).servers
    last = f"b{NODES}"
    site.run(f"nodedefine b1-{last}")
    arm(site, "k1")
    node = Installer("k1", fast.state()["uuid"])
    rows, ended = [], threading.Event()

    def loop():
        while not ended.is_set():
            site.run(f"nodeattrib b1-{last} location.row={len(rows)}")
            rows.append(len(rows))

    slow.control("slow_down", COST)
    began = time.monotonic()
    with meanwhile(loop):
        try:
            wait_until(lambda: rows, "the first write")
            wait_until(lambda: node.step("key", fast), "the key")
            # on a busy machine a member's cache may be stale for a moment, and its confluent then answers 500
            assert wait_until(lambda: {node.ask(slow, "request", node.key, "staged")} - {500}, "an answer") == {200}
            assert slow.control("write", "_rpc_master_set_node_attributes", None, {"n1": {"info.note": "own"}},
                                False) is None
            state = slow.state()["nodes"]
            assert state["n1"]["info.note"] == {"value": "own"}
            assert not all("location.row" in state[f"b{n}"] for n in range(1, NODES + 1)), "it has passed nothing"
            assert wait_finding(fast.agent, "confluent_behind")["member"] == "mgt2"
            assert len(rows) <= 1 + (time.monotonic() - began) / PACE
        finally:
            ended.set()
            slow.control("slow_down", 0)
    slow.has(last, "location.row", str(rows[-1]))
    wait_no_finding(fast.agent, "confluent_behind")
