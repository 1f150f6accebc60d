"""Loads of the database that confluent refuses."""

import pytest

from harness.base.wait import wait_until
from harness.confluent.confluents import StandIns

pytestmark = pytest.mark.confluent


@pytest.mark.takes(15)
def test_a_refused_load_is_reported_and_the_nodes_follow_by_calls(new_site, each_etcd):
    site = new_site(etcd=each_etcd).start(1)
    (server,) = site.servers
    site.confluents.expected = "location.height"
    site.run("nodeattrib n1 location.height=2 location.room=a")
    server.has("n1", "location.height", "2")
    server.control("forget_attribute", "location.height")
    server.control("disconnect")
    server.process("bridge").wait_for_line("confluent has failed to load the database")
    site.serving()
    server.has("n1", "location.room", "a")
    assert server.value("n1", "location.height") is None
    server.has_consoles("n1")


@pytest.mark.stand_in
@pytest.mark.takes(15)
def test_a_confluent_that_refuses_every_load_is_out_of_service_until_it_takes_one(new_site, each_etcd):
    site = new_site(etcd=each_etcd, confluent=StandIns()).start(1)
    (server,) = site.servers
    server.control("refuse_loads", True)
    server.control("disconnect")
    wait_until(lambda: "it refuses the database even without nodes" in server.agent.collective("status").out,
               "the finding")
    server.control("refuse_loads", False)
    site.heal()


@pytest.mark.stand_in
@pytest.mark.takes(19)
def test_the_status_has_the_latest_error_of_an_outage(new_site):
    (server,) = new_site(confluent=StandIns()).start(1).servers

    def outage():
        return "".join(line for line in server.agent.collective("status").out.splitlines(True)
                       if "can't drive hardware" in line)

    server.control("refuse_loads", True)
    server.control("disconnect")
    wait_until(lambda: "does not follow the agent" in outage(), "the outage")
    server.process("confluent").kill()
    wait_until(lambda: "is not running" in outage(), "the new error, before hardware.delay ends", deadline=60)
