"""Status judges a member by what becomes of its nodes."""

import os
import time

import pytest

from harness import EVENTUALLY
from harness.base.ports import free_port
from harness.base.small_disk import SIZE
from harness.base.wait import holds_for, wait_until
from harness.confluent.real import BMC_PASSWORD
from harness.etcd.hosting import LONG_TTL
from harness.faults import results, shipped
from harness.member.findings import PROMPTLY, findings, wait_finding, wait_no_finding

pytestmark = pytest.mark.needs("root")

DELAY = 6  # hardware.delay
RESTART_DELAY = 20  # the same where confluent is restarted: it is killed if its start takes longer
RECHECK = 60  # seconds in which a warning has to end after its cause


def managed(site, server):
    return sorted(node for node, manager in site.managers().items() if manager == server.title)


def get(server, path):
    port = int(server.agent.config["status"]["listen"].split(":")[1])
    with server.host.connect(("127.0.0.1", port), 10) as connection:
        connection.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
        return set(connection.makefile().read().splitlines())


def metrics(server):
    return get(server, "/metrics")


def start_with_metrics(new_site, **arguments):
    """Returns when each agent has seen its consoles connected."""
    site = results.start(new_site, status={"listen": f"127.0.0.1:{free_port()}"}, **arguments)
    wait_until(lambda: all("collective_consoles 2" in metrics(one) for one in site.servers), "the consoles")
    return site


def restart_until_ok(site, *servers):
    for server in servers:
        results.restart_confluent(server)
    for finding in ("outage", "logs_stopped"):
        wait_no_finding(site.agents[0], finding, deadline=RECHECK)
    site.heal()
    shipped.wait(site, results.Logging(site).has_gone_on, "all consoles to be logged")
    assert results.power_errors(site.servers[0]) == {}


@pytest.mark.confluent
@pytest.mark.essential
@pytest.mark.takes(40)
def test_nodes_that_have_stopped_working_are_reported_until_they_leave(new_site):
    site = start_with_metrics(new_site, hardware={"delay": DELAY})
    mgt1, mgt2, mgt3 = site.servers
    with results.without_bmcs(site, mgt2):
        errors = results.power_errors(mgt1)
        assert sorted(errors) == ["n2", "n5"]
        finding = wait_finding(mgt3.agent, "nodes_failing", "mgt2")
        assert finding["text"] == f"most nodes that have worked on mgt2 are failing, such as n2: {errors['n2']}"
        assert "nodepower n2" in finding["remedy"]
        assert {"collective_bmcs_tried 2", "collective_bmcs_failed 2"} <= metrics(mgt2)
        numbers = wait_finding(mgt1.agent, "requests_failed", "mgt2")
        assert (numbers["level"], numbers["text"]) == ("notice", "mgt2: 2 of 2 recently tried BMCs failed: n[2,5]")
        holds_for(lambda: managed(site, mgt2) == ["n2", "n5"], DELAY + 2, "an estimate moves no node")
        assert not site.etcd.list(site.key("outages/"))
        assert mgt1.agent.collective("drain", "mgt2").rc == 0
        for finding in ("nodes_failing", "requests_failed"):
            wait_no_finding(mgt1.agent, finding)


@pytest.mark.confluent
@pytest.mark.takes(90)
def test_dark_nodes_that_a_member_gets_are_named_without_a_warning_until_they_leave(new_site):
    site = results.start(new_site, ttl=LONG_TTL)
    mgt1, mgt2, mgt3 = site.servers
    with results.without_bmcs(site, mgt2):
        site.run("nodeattrib n1,n3,n4,n6 collective.manager=mgt2")
        site.run("nodeattrib n2,n5 collective.manager=mgt3")
        site.serving()
        assert sorted(results.power_errors(mgt1)) == ["n1", "n3", "n4", "n6"]
        wait_until(lambda: ": 4 of 4 consoles" in wait_finding(mgt3.agent, "consoles_down", "mgt2", EVENTUALLY)["text"],
                   "all its consoles to be down")
        assert findings(mgt2.agent, "nodes_failing") == []
        site.run("nodeattrib n1,n3 collective.manager=mgt1")
        wait_until(lambda: wait_finding(mgt3.agent, "consoles_down", "mgt2")["text"].endswith(": n[4,6]"),
                   "it to name only the nodes that mgt2 still has", deadline=PROMPTLY)


@pytest.mark.confluent
@pytest.mark.takes(30)
def test_nodes_avoid_a_member_that_could_not_open_their_consoles(new_site):
    site = results.start(new_site, ttl=LONG_TTL)
    mgt1, mgt2, _ = site.servers
    with shipped.killed("guard", mgt2):
        wait_finding(mgt1.agent, "guard", "mgt2")
        wait_until(lambda: site.etcd.list(site.key("outages/")), "mgt2 to avoid nodes")
        assert mgt1.agent.collective("drain", "mgt3").rc == 0
        assert managed(site, mgt1) == ["n1", "n3", "n4", "n6"]
    wait_until(lambda: not site.etcd.list(site.key("outages/")), "mgt2 to take nodes again")


@pytest.mark.confluent
@pytest.mark.takes(70)
def test_failures_outlast_the_agent_and_end_with_a_new_login_or_the_nodes(new_site):
    site = results.start(new_site, ttl=LONG_TTL)
    mgt1, mgt2, mgt3 = site.servers
    site.run("nodeattrib n2,n5 console.logging=none")
    assert results.power_errors(mgt1) == {}
    with results.without_bmcs(site, mgt2), results.without_bmcs(site, mgt3):
        assert sorted(results.power_errors(mgt1)) == ["n2", "n3", "n5", "n6"]
        before = wait_finding(mgt1.agent, "nodes_failing", "mgt2")["text"]
        wait_finding(mgt1.agent, "nodes_failing", "mgt3")
        mgt2.agent.restart()
        site.serving()
        assert wait_finding(mgt2.agent, "nodes_failing", "mgt2")["text"] == before
        site.run("noderemove n3,n6")
        # The finding must not last until its failures expire.
        wait_until(lambda: not findings(mgt3.agent, "nodes_failing", "mgt3"), "it to end with the nodes", deadline=30)
        assert findings(mgt3.agent, "requests_failed", "mgt3") == []
        site.run("nodeattrib n2,n5 secret.hardwaremanagementpassword=another")
        wait_no_finding(mgt1.agent, "nodes_failing")


@pytest.mark.confluent
@pytest.mark.real_confluent
@pytest.mark.takes(120)
def test_a_wrong_password_is_reported_across_restarts_until_it_is_corrected(new_site):
    site = results.start(new_site, ttl=LONG_TTL)
    mgt1, mgt2, _ = site.servers
    # The agent dates a change between two polls, and a connection in that time might be a new one.
    holds_for(lambda: not findings(mgt1.agent, "nodes_failing"), 12, "all is well for two polls")
    site.run("nodeattrib n2,n5 secret.hardwaremanagementpassword=mistyped")
    wait_finding(mgt1.agent, "nodes_failing", "mgt2", deadline=EVENTUALLY)
    for end in (mgt2.agent.term, mgt2.agent.kill):
        end()
        mgt2.agent.start()
        site.serving()
        # The agent has to remember it, and must not need another failed request.
        wait_finding(mgt2.agent, "nodes_failing", "mgt2", deadline=10)
    holds_for(lambda: findings(mgt2.agent, "nodes_failing", "mgt2"), 40, "the finding stays")
    assert sorted(results.power_errors(mgt1)) == ["n2", "n5"]
    site.run(f"nodeattrib n2,n5 secret.hardwaremanagementpassword={BMC_PASSWORD}")
    wait_no_finding(mgt1.agent, "nodes_failing", deadline=RECHECK)


@pytest.mark.confluent
@pytest.mark.real_confluent
@pytest.mark.takes(90)
def test_a_dead_resolver_is_reported_in_confluents_words(new_site):
    site = start_with_metrics(new_site)
    mgt1, mgt2, _ = site.servers
    mgt2.system.names.close()
    site.run("nodeattrib n2,n5 custom.bmc={node}-bmc")
    site.serving()
    errors = results.power_errors(mgt1)
    assert sorted(errors) == ["n2", "n5"]
    assert wait_finding(mgt1.agent, "nodes_failing", "mgt2")["text"].endswith(errors["n2"])
    site.seen(mgt1.agent.collective("status").out)


@pytest.mark.confluent
@pytest.mark.takes(70)
def test_consoles_alone_show_it_also_after_a_restart_of_confluent(new_site):
    site = start_with_metrics(new_site)
    mgt1, mgt2, mgt3 = site.servers
    # A console whose log is removed stays connected.
    for path in (mgt1.logs / "consoles").iterdir():
        path.unlink()
    mgt3.process("confluent").kill()
    with results.without_bmcs(site, mgt2), results.without_bmcs(site, mgt3):
        killed = max(path.stat().st_mtime for path in (mgt3.logs / "consoles").iterdir())
        wait_until(lambda: time.time() > killed + 1, "the next second of the logs")
        mgt3.start("confluent")
        for server in mgt2, mgt3:
            failing = wait_finding(mgt1.agent, "nodes_failing", server.title, deadline=EVENTUALLY)
            assert failing["text"].endswith("disconnected")
            assert ": 2 of 2 consoles are not" in wait_finding(mgt1.agent, "consoles_down", server.title)["text"]
            assert {"collective_consoles_down 2", "collective_bmcs_tried 0"} <= metrics(server)
        assert findings(mgt1.agent, "nodes_failing", "mgt1") == []
    wait_no_finding(mgt1.agent, "nodes_failing", deadline=EVENTUALLY)


@pytest.mark.confluent
@pytest.mark.essential
@pytest.mark.takes(90)
def test_a_full_log_disk_is_reported_and_gets_no_confluent_killed(new_site):
    site = results.start(new_site, hardware={"delay": RESTART_DELAY})
    mgt1, mgt2, mgt3 = site.servers
    with open(mgt1.logs / "filler", "wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, SIZE * 92 // 100)
    assert "backup_count" in wait_finding(mgt3.agent, "log_disk", "mgt1")["remedy"]
    assert findings(mgt3.agent, "outage") == []
    with results.full_log_disk(mgt1), results.full_log_disk(mgt2):
        for server in mgt1, mgt2:
            assert " full" in wait_finding(mgt3.agent, "outage", server.title, deadline=EVENTUALLY)["text"]
        wait_until(lambda: managed(site, mgt3) == results.NODES, "the nodes to move")
    wait_no_finding(mgt3.agent, "log_disk", deadline=EVENTUALLY)
    for server in mgt1, mgt2:
        # After a write that has failed, confluent 3 goes on refusing all requests.
        if "Filesystem full" not in str(server.ask("retrieve", "/nodes/")):
            assert "restart confluent" in wait_finding(mgt3.agent, "logs_stopped", server.title,
                                                       deadline=EVENTUALLY)["remedy"]
        else:
            wait_finding(mgt3.agent, "outage", server.title)
    shipped.supervise(site, RESTART_DELAY)
    assert "killed" not in mgt3.agent.collective("history").out
    restart_until_ok(site, mgt1, mgt2)


@pytest.mark.confluent
@pytest.mark.takes(70)
def test_if_all_log_disks_are_full_confluent_keeps_its_nodes_and_consoles(new_site):
    def refuses():
        results.Logging(site).silent_nodes()
        return "Filesystem full" in str(mgt1.ask("retrieve", "/nodes/"))
    # The key of an outage ends with the lease, which has to outlast the restart of an agent.
    site = results.start(new_site, ttl=LONG_TTL, hardware={"delay": RESTART_DELAY},
                         status={"listen": f"127.0.0.1:{free_port()}"})
    mgt1, mgt2, mgt3 = site.servers
    with results.full_log_disk(mgt1), results.full_log_disk(mgt2), results.full_log_disk(mgt3):
        wait_until(lambda: len(findings(mgt1.agent, "outage")) == 3, "three outages")
        wait_until(lambda: mgt1.version >= "4" or refuses(), "confluent 3 to notice")
        site.run("nodeattrib n1 info.note=changed")
        shipped.supervise(site, 15)
        assert all(("ok" in get(one, "/health")) == (one.version >= "4") for one in (mgt1, mgt2))
        assert not any('"failed"' in key.value for key in site.etcd.list(site.key("outages/")))
    assert mgt1.value("n1", "info.note") == "changed" and mgt1.value("n1", "console.method") == "ipmi"
    if mgt1.version < "4":
        # Only the probe can tell an agent that has not seen the full disk.
        mgt1.agent.restart()
        holds_for(lambda: site.etcd.get(site.key("outages/mgt1")), 15, "the outage goes on")
        wait_finding(mgt2.agent, "outage", "mgt1")
    restart_until_ok(site, mgt1, mgt2, mgt3)
    assert not any("hardware.delay expired" in one.agent.text for one in site.servers)


@pytest.mark.confluent
@pytest.mark.takes(100)
def test_consoles_that_never_connect_count_on_an_old_confluent(new_site):
    site = results.start(new_site, status={"listen": f"127.0.0.1:{free_port()}"})
    mgt1 = site.servers[0]
    os.utime(mgt1.socket, (time.time() - 86400,) * 2)
    with results.without_bmcs(site, mgt1):
        site.run("nodedefine new[1:3] bmc={node}-bmc collective.manager=mgt1")
        wait_until(lambda: "collective_consoles_down 2" in metrics(mgt1), "the two known consoles")
        site.run("nodeattrib new[1:3] console.method=ipmi")
        wait_until(lambda: "collective_consoles_down 5" in metrics(mgt1), "the new consoles")


@pytest.mark.parametrize("size", [1, 2])
def test_an_expression_without_a_value_is_stored_with_a_warning_and_reported(new_site, size):
    def warning(line):
        answer = member.on_nodes(*line.split())
        assert answer.rc == 0, answer
        return answer.err
    site = new_site(confluent=None)
    member = site.collective(size)[0] if size > 1 else site.agent("mgt1", name="mgt1")
    assert "nod is not a valid attribute name" in warning("nodegroupdefine compute bmc={nod}-bmc")
    assert "no value" not in warning("nodedefine n1,n2,r1u1 groups=compute location.u=3 custom.x={location.u*2}")
    assert wait_finding(member, "broken_attributes")["text"].endswith(
        "does not evaluate: hardwaremanagement.manager of n1 (nod is not a valid attribute name)")
    assert "no value for n1: " in warning("nodegroupattrib compute bmc=10.0.{n1}.{n2}")
    assert "no value for n2: " in warning("nodeattrib r1u1,n2 custom.y={n2}")
    assert warning("nodegroupattrib compute bmc={node}-bmc") == ""
    wait_no_finding(member, "broken_attributes")
    assert "power.ps1.pdu" in warning("nodeattrib n2 power.ps1.pdu=pdu{rack}")
    assert "power.ps1.pdu of n2" in wait_finding(member, "broken_attributes")["text"]
