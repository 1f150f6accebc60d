"""What a member without a lease does with the consoles of its confluent, on a site as it is shipped."""

import re

import pytest

from harness.base.wait import holds_for, wait_until
from harness.confluent.real import since
from harness.faults import shipped
from harness.member.findings import wait_finding, wait_no_finding
from harness.member.guard import boottime
from harness.member.probing import set_probing
from harness.releases import released

pytestmark = [pytest.mark.confluent, pytest.mark.essential, pytest.mark.needs("root")]

# Unless moves are paused, a member holds only after it has reached all others. With sanitizers on a busy machine that
# can take several attempts, each of which times out after 4 s. No other test begins meanwhile.
GRACE = 20


@pytest.fixture(scope="module", name="shared")
def make_shared(shared_site):
    return shipped.start(shared_site, hardware={"grace": GRACE}, failover={"hold_down": 0, "start_delay": 0})


@pytest.fixture(name="site")
def make_site(shared):
    """mgt2 has the console of n2."""
    shared.serving()
    for number in (1, 2, 3):
        shared.run(f"nodeattrib n{number} collective.manager=mgt{number}")
    shipped.wait_for_consoles(shared)
    yield shared
    shipped.heal(shared)
    shipped.wait_for_consoles(shared)


def permit(server):
    """The state according to the log. On a busy machine, polling the agent would use up the processor time
    that it needs to connect to the other members within the grace period."""
    return ["starting", *re.findall(r"permit: [a-z ]+ -> ([a-z ]+) \(", server.agent.process.text)][-1]


def reaches(server, state):
    wait_until(lambda: permit(server) == state, f"{server} to be {state}")


def has_console(server):
    return "n2" in server.state()["consoles"]


@pytest.mark.takes(40)
@pytest.mark.alone
def test_consoles_stay_while_nobody_has_quorum_also_over_a_restart_of_the_agent(site):
    server = site.servers[1]
    with shipped.stalled("etcd", *site.servers):
        reaches(server, "holding")
        with shipped.terminated("agent", server):
            assert has_console(server)
        holds_for(lambda: has_console(server), GRACE + 2, "the console is open")
        reaches(server, "holding")
        assert server.state()["members"].keys() >= {"mgt1", "mgt2", "mgt3"}
        assert not server.control("offer", "probe")


@pytest.mark.takes(40)
def test_a_member_that_is_cut_off_keeps_its_consoles_during_a_pause_and_resume_names_it(site):
    first, server, _ = site.servers
    assert server.agent.collective("pause").rc == 0
    with shipped.cut(site, server):
        reaches(server, "holding")
        holds_for(lambda: has_console(server), GRACE + 2, "the console is open")
        wait_until(lambda: first.agent.raw_show()["offline"] == ["mgt2"], "mgt2 to be offline")
        answer = first.agent.collective("resume")
        assert answer.out == "Automatic moves are resumed\n" and "mgt2 is offline" in answer.err, answer


@pytest.mark.takes(35)
def test_a_member_that_is_cut_off_closes_its_consoles_after_the_grace(site):
    server = site.servers[1]
    began = boottime()
    with shipped.cut(site, server):
        # The default grace of 60 s must not apply.
        server.has_consoles(deadline=40)
        assert boottime() - began > GRACE
        reaches(server, "closed")
        wait_until(lambda: server.guard.deadline() == 0, "the guard to be disarmed")
        assert "suspended" in server.value("n2", "console.method")
        assert server.agent.request("retrieve", "/nodes/n2/power/state") == [{"state": {"value": "on"}}]


@pytest.mark.takes(35)
def test_members_that_all_lose_each_other_close_their_consoles_after_the_grace(site):
    """None of them can know that the others lack quorum, too."""
    with shipped.cut(site, *site.servers):
        for server in site.servers:
            server.has_consoles(deadline=40)
            reaches(server, "closed")


@pytest.mark.takes(35)
def test_the_bridge_closes_the_consoles_and_disarms_the_guard_while_the_agent_hangs(site):
    server = site.servers[1]
    with shipped.stalled("agent", server):
        assert server.guard.deadline() > boottime()
        # The default grace of 60 s must not apply.
        server.has_consoles(deadline=40)
        wait_until(lambda: server.guard.deadline() == 0, "the guard to be disarmed")


@pytest.mark.takes(25)
@pytest.mark.slow
@since(3, 15, why="it refuses the load of that bridge")
def test_a_bridge_that_is_too_old_is_a_finding(site):
    server = site.servers[1]
    with shipped.terminated("bridge", server):
        server.helper_program = released.require("0.5.0")[0]
        # It would refuse the id. The running agent does not read the file again.
        set_probing(server.agent, True)
        server.agent.write_config()
        set_probing(server.agent, False)
    try:
        wait_finding(server.agent, "bridge_outdated")
        site.serving()
    finally:
        with shipped.terminated("bridge", server):
            server.helper_program = server.agent.program
    wait_no_finding(server.agent, "bridge_outdated")


@pytest.mark.takes(20)
def test_history_says_why_a_confluent_that_hung_during_a_deployment_was_killed(site):
    server = site.servers[1]
    server.agent.run("nodeattrib probe deployment.apiarmed=once")
    wait_until(lambda: server.guard.deadline() < boottime() + site.ttl + GRACE, "the earlier deadline")
    hung = server.process("confluent")
    hung.expected_exit = True
    hung.stop()
    with shipped.stalled("agent", server):
        wait_until(lambda: not hung.running, "the guard to kill confluent")
    server.start("confluent")
    entry = "mgt2 killed its confluent: this member's lease was not renewed in time"
    wait_until(lambda: entry in server.agent.collective("history").out, "the entry of history")
    server.agent.run("nodeattrib probe -c deployment.apiarmed")
