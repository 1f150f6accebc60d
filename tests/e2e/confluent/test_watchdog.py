"""A confluent that follows hangs while nobody waits for it, on a site as it is shipped."""

import os
import time

import pytest

from harness.base.wait import holds_for, wait_until
from harness.confluent.confluents import followers
from harness.confluent.real import CONFLUENT, since
from harness.faults import shipped
from harness.standins.follower_database import VERSIONS

pytestmark = [pytest.mark.confluent, pytest.mark.slow, pytest.mark.needs("root")]

HANG = 30  # seconds of silence after which confluent 4 is killed, unless its unit allows more
REASON = "it answered nothing for the time of its watchdog"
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


# Arguments: the name of a unit, its text, and a command. The command alone sees that unit, with our drop-in.
WITH_UNIT = """
mount -n -t tmpfs tmpfs /etc/systemd/system
mkdir "/etc/systemd/system/$1.d"
echo "$2" >"/etc/systemd/system/$1"
echo WatchdogSec=0 >"/etc/systemd/system/$1.d/collective.conf"
shift 2
exec "$@"
"""


@pytest.mark.takes(70)
@since(4, why="it has no watchdog")
def test_a_longer_watchdog_of_the_unit_is_followed(new_site):
    """The delay is shorter, but the other member is no candidate of the node."""
    watchdog = HANG + 3 * KEEPALIVE

    def install_unit(server):
        if not CONFLUENT:
            server.version = VERSIONS[-1]
        server.agent.enter = [*server.agent.enter, "unshare", "--mount", "sh", "-euc", WITH_UNIT, "sh",
                              os.path.basename(server.group.path), f"[Service]\nWatchdogSec={watchdog}s"]

    site = new_site(confluent=followers(install_unit), hardware={"delay": 15}).start(2)
    site.run("nodeattrib n1 collective.managercandidates=mgt1")
    site.run("nodeattrib probe -c deployment.pendingprofile")
    server = site.servers[0]
    process = server.process("confluent")
    began = time.monotonic()
    with shipped.stalled("confluent", server):
        process.expected_exit = True
        wait_until(lambda: not process.running, "the kill", deadline=watchdog + LATE)
    assert time.monotonic() - began > watchdog - 1
    assert REASON in server.agent.text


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
