"""A confluent that follows hangs while nobody waits for it, on a site as it is shipped."""

import time

import pytest

from harness.base.wait import holds_for, wait_until
from harness.faults import shipped

pytestmark = [pytest.mark.confluent, pytest.mark.slow, pytest.mark.needs("root")]

HANG = 30  # seconds of silence after which confluent 4 is killed
REASON = f"it answered nothing for {HANG} s"
LATE = 40  # seconds by which that kill may be late on a busy machine
KEEPALIVE = 5  # seconds until the bridge sends a message that has to be answered


@pytest.mark.takes(70)
def test_only_a_confluent_that_had_a_watchdog_is_restarted_and_keeps_its_nodes(new_site):
    """The stand-ins of the first two servers have different versions; real confluents have the installed one."""
    site = shipped.start(new_site)
    managers, hung = site.managers(), site.servers[:2]
    watched = [server for server in hung if not server.version.startswith("3.")]
    spared = [server.process("confluent") for server in hung if server not in watched]
    began = time.monotonic()
    with shipped.stalled("confluent", *hung):
        for server in watched:
            server.process("confluent").expected_exit = True
        for server in watched:
            wait_until(lambda one=server: not one.process("confluent").running, "the kill", deadline=HANG + LATE)
            assert time.monotonic() - began > HANG - 1
            server.start("confluent")
        holds_for(lambda: all(process.running for process in spared),
                  max(began + HANG + 2 * KEEPALIVE - time.monotonic(), 1), "confluent 3 is not killed")
    site.heal()
    shipped.wait_for_consoles(site)
    assert site.managers() == managers
    entries = [f"killed: {server} killed its confluent: {REASON}" for server in watched]
    wait_until(lambda: sorted(site.servers[2].agent.history("killed")) == entries, f"history to be {entries}")


@pytest.mark.takes(120)
def test_a_confluent_that_hangs_again_after_its_restart_gives_up_its_nodes(new_site):
    """Also a version without a watchdog, which is first killed when the delay has passed."""
    site = shipped.start(new_site, hardware={"delay": 45}, failover={"hold_down": 0, "start_delay": 0})
    server, restarts = site.servers[1], 0
    site.run("nodeattrib n2 collective.manager=mgt2")
    shipped.wait_for_consoles(site)

    def has_moved():
        """Each new confluent hangs as soon as it has opened the console."""
        nonlocal restarts
        process = server.process("confluent")
        if not process.running and restarts < server.agent.text.count(f"kill confluent: {REASON}"):
            restarts += 1
            server.start("confluent")
        elif process.running and not process.stopped and "n2" in server.state()["consoles"]:
            process.expected_exit = True
            process.stop()
        return site.managers()["n2"] != "mgt2"

    wait_until(has_moved, "the node to move", every=0.2)
    assert restarts == (0 if server.version.startswith("3.") else 1)
