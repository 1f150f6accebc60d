"""F73: in each state that the membership of the collective's own etcd takes, a server is broken.

A seed (FAULT_SEED) chooses which one, and how. FAULT_CHANGES are the changes that the collective goes through, words of
CHANGES in harness/faults/changes.py, for example "join join reinstall replace rekey move upgrade"; with it no time is set.

FAULT_SWEEP=1 leaves neither to the seed: for each of three servers and of three faults a collective goes through those
changes, and that server has that fault in every state. This takes too long for each check."""

import os

import pytest

from harness.etcd.hosting import BuiltIn
from harness.faults.changes import SECONDS, Journey
from harness.network.networks import Namespaces

SEED = int(os.environ.get("FAULT_SEED", "1"))
CHANGES = os.environ.get("FAULT_CHANGES")
SHORT = {"seconds": (0, 1), "until": 12}
SWEPT = "join join reinstall replace rekey move upgrade"
FAULTS = ["loses power", "stands still", "is cut off"]
# Two have the older etcd: a single one could not join again after the loss of its data.
INSTALLED = [["default"], ["3.5"], ["default", "3.5", "default"]]


@pytest.mark.takes(30)
@pytest.mark.usefixtures("short_leases")
def test_f73_a_server_is_broken_in_each_state_of_etcds_membership(new_site):
    site = new_site(network=Namespaces(SEED), confluent=None)
    journey = Journey(site, SEED, **({"seconds": SECONDS} if CHANGES else SHORT))
    journey.go((CHANGES or "join join").split())


@pytest.mark.skipif(not os.environ.get("FAULT_SWEEP"), reason="FAULT_SWEEP=1 runs it")
@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("server", [1, 2, 3])
@pytest.mark.usefixtures("short_leases")
@pytest.mark.slow
def test_f73_each_server_has_each_fault_in_every_state(new_site, server, fault):
    """Each server, and each fault, meets each mix of versions."""
    installed = INSTALLED[(server + FAULTS.index(fault)) % len(INSTALLED)]
    site = new_site(etcd=BuiltIn(installed=installed), network=Namespaces(SEED), confluent=None)
    Journey(site, SEED, always=(f"mgt{server}", fault)).go((CHANGES or SWEPT).split())
