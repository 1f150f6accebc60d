"""etcd behind a host name, and a name server that fails or says something else than before."""

import signal

import pytest

from harness.base.wait import holds_for, wait_until
from harness.etcd.hosting import External
from harness.network.names import NameServer

HOST = "etcd1.example.net"


@pytest.fixture
def member(new_site):
    """The only member of a collective, whose name server is the test's; (member, name server)."""
    world = new_site(etcd=External(), confluent=None)
    names = NameServer(world.folder)
    names.names[HOST] = "127.0.0.1"
    one = world.agent("mgt1", start=False, name="mgt1")
    one.config["etcd"]["endpoints"] = [f"http://{HOST}:{one.proxies[0].port}"]
    one.enter = names.enter
    one.start()
    one.invite("mgt2")
    wait_until(one.is_active, "mgt1 to be active")
    yield one, names
    names.close()


@pytest.mark.takes(12)
@pytest.mark.usefixtures("short_leases")
def test_a_silent_name_server_costs_neither_the_lease_nor_leadership(member):
    mgt1, names = member
    since = mgt1.world.etcd.revision()
    names.silent = True
    asked = names.asked
    mgt1.process.signal(signal.SIGHUP)
    mgt1.network("refuse")
    wait_until(lambda: names.asked > asked, "the name to be looked up")
    mgt1.network("pass")
    wait_until(mgt1.is_active, "mgt1 to reach etcd where it was")
    holds_for(mgt1.is_active, 2 * mgt1.ttl, "mgt1 keeps its lease")
    assert mgt1.world.leader_history(since + 1) == [], "leadership never moved"
    # The question is still open when it ends.
    assert mgt1.term() == 0


def test_an_etcd_that_gets_another_address_is_found(member):
    mgt1, names = member
    names.names[HOST] = "127.0.0.3"
    proxy = mgt1.proxies[0]
    proxy.move("127.0.0.3")
    requests = proxy.requests
    # libcurl would keep the old address for a minute
    wait_until(lambda: proxy.requests > requests and mgt1.is_active(), "mgt1 to find its etcd", deadline=20)
