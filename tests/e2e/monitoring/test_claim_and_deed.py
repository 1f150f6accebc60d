"""A site gets random faults, and is used as an administrator would. A member may say OK only if power, consoles, writes
and keys work on every member, and a healed site has to return to OK. FAULT_SEED chooses the faults."""

import contextlib
import os
import random
import time

import pytest

from harness import results, shipped
from harness.confluent import CONFLUENT
from harness.follower_database import VERSIONS
from harness.installer import Installer, arm, together

pytestmark = [pytest.mark.confluent, pytest.mark.needs("root")]

SEED = int(os.environ.get("FAULT_SEED", "1"))
NOTICE = 45  # seconds in which status has to notice a fault that a user has met


@contextlib.contextmanager
def full_log_disk(_, server):
    with results.full_log_disk(server):
        yield
    results.restart_confluent(server)


@contextlib.contextmanager
def changed(site, server, change, back):
    site.run(change.format(server))
    yield
    site.run(back.format(server))


@contextlib.contextmanager
def drained(_, server):
    assert server.agent.collective("drain", server.title).rc == 0
    yield
    assert server.agent.collective("undrain", server.title).rc == 0


# Those that need a sound site to begin come first. Some do no harm.
FAULTS = {
    "{} is drained": drained,
    "the address of the BMCs is mistyped": lambda site, _: results.mistyped_address(site),
    "n1 has no manager": lambda site, server: changed(
        site, server, "nodeattrib n1 collective.manager=", "nodeattrib n1 collective.manager=mgt1"),
    "{} is the only candidate of n2": lambda site, server: changed(
        site, server, "nodeattrib n2 collective.managercandidates={}", "nodeattrib n2 -c collective.managercandidates"),
    "{} has lost the BMCs": results.without_bmcs,
    "the log disk of {} is full": full_log_disk,
    "{} is cut off": shipped.cut,
    "the confluent of {} stalls": lambda _, server: shipped.stalled("confluent", server),
    "the confluent of {} is dead": lambda _, server: shipped.killed("confluent", server),
    "the bridge of {} is dead": lambda _, server: shipped.killed("bridge", server),
    "the guard of {} is dead": lambda _, server: shipped.killed("guard", server),
    "the etcd of {} stalls": lambda _, server: shipped.stalled("etcd", server),
}


def use_member(server):
    """Returns what has failed there."""
    failed = [f"power of {node}: {error}" for node, error in results.power_errors(server).items()]
    if server.agent.on_nodes("nodeattrib", "probe", f"custom.{server}={time.monotonic()}").rc != 0:
        failed.append("a write")
    node = Installer(f"boots-at-{server}", None)
    if not (node.step("key", server, 3) and node.step("deploycfg", server, 3)):
        failed.append("a key")
    return [f"{server}: {text}" for text in failed]


def use(site):
    failed = sum(together(use_member, site.servers), [])
    logging = results.Logging(site)
    try:
        shipped.wait(site, logging.has_gone_on, "the consoles", 10 if CONFLUENT else 3)
    except AssertionError:
        failed.append(f"the consoles of {logging.silent_nodes()}")
    return failed


def say_ok(site):
    return [one.title for one in site.servers if one.agent.collective("show", "--check").rc == 0]


def check_claim(site):
    """A fault may take some time to do harm, so an OK has to hold for NOTICE."""
    began, failed_at = time.monotonic(), None
    while True:
        failed, claims = use(site), say_ok(site)
        failed_at = (failed_at or time.monotonic()) if failed else None
        if not claims or (not failed and time.monotonic() > began + NOTICE):
            site.seen(f"OK on {claims}; failed: {failed}")
            return
        assert not failed or time.monotonic() < failed_at + NOTICE, f"{claims} say OK, although this fails: {failed}"


def heal(site):
    def is_ok():
        assert use(site) == []
        assert len(say_ok(site)) == len(site.servers), site.agents[0].collective("status").out
        return True
    shipped.heal(site)
    shipped.wait(site, is_ok, "the site to work, and to say OK", 400)
    site.heal()
    assert site.agents[0].collective("rebalance").rc == 0


def play(new_site, rounds):
    chance, deck = random.Random(SEED), []
    # Different versions would be a finding.
    site = results.start(new_site, [chance.choice(VERSIONS)])
    arm(site, "boots-at-mgt[1:3]")
    site.run("nodeattrib boots-at-mgt[1:3] deployment.apiarmed=continuous")
    heal(site)
    for _ in range(rounds):
        deck = deck or chance.sample(list(FAULTS), len(FAULTS))
        # A second fault leaves the processes alone, so that they can be healed one by one.
        names = {deck.pop(), *chance.sample(list(FAULTS)[:5], chance.randint(0, 1))}
        with contextlib.ExitStack() as losses:
            for server in site.servers:
                losses.enter_context(server.may_lose("confluent"))
            with contextlib.ExitStack() as faults:
                for name in sorted(names, key=list(FAULTS).index):
                    server = chance.choice(site.servers)
                    site.seen(f"FAULT: {name.format(server)}")
                    faults.callback(shipped.heal, site)
                    faults.enter_context(FAULTS[name](site, server))
                check_claim(site)
            heal(site)


@pytest.mark.essential
@pytest.mark.takes(70)
def test_ok_goes_with_a_working_site(new_site):
    play(new_site, 2)


@pytest.mark.takes(500)
def test_it_does_so_after_each_fault(new_site):
    play(new_site, len(FAULTS))
