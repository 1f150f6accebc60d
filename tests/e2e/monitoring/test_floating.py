"""The status watches keepalived's addresses. confluent/test_floating_addresses.py has the real keepalived."""

import pytest

from harness import EVENTUALLY
from harness.member.findings import wait_finding, wait_no_finding
from harness.network.firewall import on
from harness.network.keepalived import HEALTH, mount_configuration
from harness.network.networks import Namespaces


def configured(*addresses, script):
    def prepare(agent):
        mount = mount_configuration(agent, *addresses, script=script)
        agent.enter = [*agent.enter, "unshare", "--mount", "sh", "-c", f'{mount} && exec "$@"', "sh"]
    return prepare


@pytest.mark.essential
@pytest.mark.takes(40)
@pytest.mark.usefixtures("short_leases")
def test_addresses_that_nobody_or_several_hold_are_reported(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    members = mgt1, mgt2 = site.grown(2, prepare=configured("10.77.0.111/24", "10.77.0.112/24", script=HEALTH))
    for member in members:
        on(member, "ip", "address", "add", "10.77.0.111/24", "dev", "wire")
    # A fault is reported only when it has lasted 15 s longer than a lease.
    assert wait_finding(mgt2, "floating_shared", deadline=EVENTUALLY)["text"].endswith("10.77.0.111: mgt1,mgt2")
    assert wait_finding(mgt1, "floating_unheld", deadline=EVENTUALLY)["text"].endswith("10.77.0.112")
    on(mgt2, "ip", "address", "delete", "10.77.0.111/24", "dev", "wire")
    on(mgt2, "ip", "address", "add", "10.77.0.112/24", "dev", "wire")
    wait_no_finding(mgt1, "floating_shared")
    wait_no_finding(mgt1, "floating_unheld")
