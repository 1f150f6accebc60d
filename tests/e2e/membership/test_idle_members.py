"""What members cost that only belong to the collective. tests/bench/members.py measures the processor time."""

import json

import pytest

from harness.base.wait import wait_until
from harness.etcd import detached
from harness.etcd.traffic import Traffic


def per_renewal(site):
    """(requests, bytes) while each member renews its lease four times."""
    before = Traffic.of(site)

    def enough():
        traffic = Traffic.of(site).since(before)
        return traffic.renewals >= 4 * len(site.agents) and traffic
    traffic = wait_until(enough, "four renewals of each member", every=1)
    return traffic.requests / traffic.renewals, traffic.size / traffic.renewals


def record(site, member):
    return json.loads(site.etcd.get(site.key(f"etcd/hosts/{member.title}")).value)


def wait_supervisors(site, titles):
    def only_there():
        assert {m.title for m in site.agents if detached.find(m.home, detached.SUPERVISOR)} == titles
        return True
    wait_until(only_there, "only the servers of etcd to have a supervisor", every=0.5)


@pytest.mark.takes(50)
def test_a_further_member_costs_the_same_and_has_no_supervisor_until_it_is_needed(new_site):
    site = new_site(confluent=None)
    mgt1, _, mgt3 = site.grown(3, ttl=6)
    with site.set_up():
        further = [site.add(mgt1, f"mgt{number}", ttl=6) for number in range(4, 13)]
    wait_supervisors(site, {"mgt1", "mgt2", "mgt3"})
    requests, size = per_renewal(site)
    site.seen(f"for each renewal {requests:.2f} requests and {size:.0f} bytes")
    # With any number of members a renewal comes with one read of three keys, and each 15 s with the status of three
    # voters and a pulse: 2.5 requests and 1.2 kB. One request or key for each of the twelve would be far more.
    assert requests < 3.5 and size < 2000

    # the leader still learns which servers can run etcd
    wait_until(lambda: all(site.etcd.get(site.key(f"etcd/hosts/{m.title}")) for m in further), "their records")
    assert all(record(site, member)["installed"] for member in further)
    for member in further[:-1]:
        member.use_programs(member.state_dir)
    wait_until(lambda: all(record(site, member).get("unable") for member in further[:-1]), "etcd to be missed")

    mgt3.power_off()
    site.end_lease(mgt3)
    wait_until(lambda: mgt1.collective("delete", "mgt3").rc == 0, "mgt3 to be deleted")
    wait_until(lambda: site.voters() == ({"mgt1", "mgt2", "mgt12"}, set()), "mgt12 to become a voter")
