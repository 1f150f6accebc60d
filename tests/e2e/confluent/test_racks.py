"""A rack fails alone, and its running installers outlast a disturbance.

Rack 1 has the candidates sn1 and mgt1, rack 2 has sn2 and mgt2."""

import concurrent.futures
import contextlib

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.deployment.deploying import DeadMount, Deployers
from harness.deployment.installer import NO_WAIT, Installer, arm, together
from harness.etcd.hosting import LONG_TTL
from harness.faults import shipped
from harness.member.findings import wait_finding, wait_no_finding
from harness.standins.follower import crypt

pytestmark = [pytest.mark.confluent, pytest.mark.essential, pytest.mark.needs("root")]

APICLIENT = 15  # seconds for which an installer waits for an answer
HANG = 30  # seconds after which a silent confluent counts as hanging
NODEDEPLOY = "deployment.pendingprofile=tiny deployment.state= deployment.stagedprofile= deployment.profile="


@pytest.fixture(scope="module", name="shared")
def make_shared(shared_site):
    return shipped.start(shared_site, 2)


@pytest.fixture(name="racks")
def make_racks(shared):
    shared.heal()
    return shared


def named(site, *titles):
    return [next(one for one in site.servers if one.title == title) for title in titles]


def armed(site, names, candidates="sn1,mgt1"):
    arm(site, ",".join(names), f"collective.managercandidates={candidates}")
    return [Installer(name, site.servers[0].state()["uuid"]) for name in names]


def running(site, server, names, **arguments):
    """Returns nodes that have got their keys from this server."""
    nodes = armed(site, names, **arguments)
    for node in nodes:
        assert node.step("key", server)
    site.serving()
    return nodes


def wait_muted(server, node):
    wait_until(lambda: node.name in server.muted_nodes(), f"{server} to end its offers")


def wait_writes(server, number):
    wait_until(lambda: server.state()["open_writes"] == number, f"{server} to hold {number} writes")


def lost_reports(server):
    return [line for line in server.agent.collective("history").out.splitlines() if "lost a report" in line]


@pytest.mark.takes(15)
@pytest.mark.parametrize("process", ["confluent", "bridge"])
def test_a_node_does_not_wait_for_the_server_of_another_rack(racks, process):
    sn1, mgt1, sn2 = named(racks, "sn1", "mgt1", "sn2")
    (node,) = armed(racks, [f"beside{process}"])
    with shipped.stalled(process, sn2):
        assert node.step("key", sn1)
        assert node.step("deploycfg", mgt1) and node.step("staged", sn1) and not node.step("offer", mgt1)


@pytest.mark.takes(25)
def test_nor_does_it_after_a_restart_of_its_own_member(new_site):
    """On a busy machine, a restart with sanitizers outlasts the default lease, and the guard then kills confluent."""
    site = shipped.start(new_site, 2, ttl=LONG_TTL)
    sn1, sn2 = named(site, "sn1", "sn2")
    (node,) = armed(site, ["restarted"])
    with shipped.stalled("confluent", sn2):
        site.run("nodeattrib restarted info.note=unknown")
        sn1.agent.restart()
        wait_until(lambda: node.step("key", sn1, 1), "a key", deadline=HANG / 2)


@pytest.mark.takes(15)
def test_a_former_candidate_counts_until_its_confluent_knows(racks):
    sn1, sn2 = named(racks, "sn1", "sn2")
    first, second = armed(racks, ["moved1", "moved2"], "sn1,sn2")
    with shipped.stalled("confluent", sn2):
        racks.run("nodeattrib moved1,moved2 collective.managercandidates=sn1,mgt1")
        assert not first.step("key", sn1, NO_WAIT)
    wait_until(lambda: racks.stored(first.name, "deployment.apiarmed") == "once", "the node to be armed")
    racks.serving()
    assert first.step("key", sn1)
    with shipped.stalled("confluent", sn2):
        assert second.step("key", sn1)


@pytest.mark.takes(20)
def test_a_stored_report_is_answered_in_time_although_a_candidate_hangs(racks):
    sn1, mgt1 = named(racks, "sn1", "mgt1")
    (node,) = running(racks, sn1, ["punctual"])
    with shipped.stalled("confluent", mgt1):
        assert node.step("state", sn1, APICLIENT) and node.step("staged", sn1, APICLIENT)
        assert racks.stored(node.name, "deployment.stagedprofile") == "tiny"
    mgt1.has(node.name, "deployment.pendingprofile", "")


@pytest.mark.takes(25)
def test_without_the_heads_reads_are_served_and_reports_are_held(racks):
    (sn1,) = named(racks, "sn1")
    (waiting,) = armed(racks, ["waiting"])
    racks.run("nodedefine found")
    nodes = running(racks, sn1, ["held", "gone", "again", "always"])
    held, gone, again, always = nodes
    racks.run("nodeattrib always deployment.apiarmed=continuous")
    racks.serving()
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        with shipped.cut(racks, sn1):
            wait_muted(sn1, waiting)
            assert not any(waiting.step(step, sn1) for step in ("offer", "search"))
            assert not waiting.step("key", sn1, 1)
            assert waiting.ask(sn1, "request", "a key from elsewhere", "deploycfg") == 500
            assert all(node.step("deploycfg", sn1) for node in nodes)
            reports = [pool.submit(node.step, "staged", sn1) for node in (held, again, always)]
            discovery = pool.submit(sn1.control, "write", "_rpc_master_set_node_attributes", None,
                                    {"found": {"net.hwaddr": "02:00:00:00:00:07"}}, False)
            assert gone.ask(sn1, "request", gone.key, "staged", timeout=1) is None
            wait_writes(sn1, 5)
            racks.run("nodeattrib again deployment.apiarmed=once")
            racks.run(f"nodeattrib again,always {NODEDEPLOY}")
            assert not any(report.done() for report in reports)
        assert [report.result() for report in reports] == [True, False, False]
        assert discovery.result() is None and racks.stored("found", "net.hwaddr")
    wait_until(lambda: racks.stored("gone", "deployment.stagedprofile"), "the report of the node that left")
    assert [racks.stored(node.name, "deployment.pendingprofile") for node in nodes] == ["", "", "tiny", "tiny"]
    assert racks.stored("again", "deployment.apiarmed") == "once"
    for name in ("again", "always"):
        sn1.process("bridge").wait_for_line(f"a report of {name} is lost")
        wait_until(lambda name=name: any(name in line for line in lost_reports(sn1)), "an entry of history")


@pytest.mark.takes(15)
def test_the_key_of_an_identity_image_outlasts_the_lease_unless_its_token_is_replaced(racks):
    (sn1,) = named(racks, "sn1")
    racks.run("nodedefine image1,image2 secret.selfapiarmtoken=token collective.managercandidates=sn1")
    racks.serving()
    nodes = [Installer(name, None) for name in ("image1", "image2")]
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        with shipped.stalled("agent", sn1):
            wait_muted(sn1, nodes[0])
            answers = [pool.submit(node.ask, sn1, "register", crypt("key", "$5$12345678$"), "token") for node in nodes]
            wait_writes(sn1, 2)
            racks.run("nodeattrib image2 secret.selfapiarmtoken=another")
        assert [answer.result() for answer in answers] == [200, 500]
    assert [bool(racks.stored(node.name, "secret.selfapiarmtoken")) for node in nodes] == [False, True]
    assert nodes[0].ask(sn1, "request", "key", "deploycfg") == 200


@pytest.mark.takes(25)
def test_a_report_that_outlasts_the_grace_is_named_in_the_history(new_site):
    site = shipped.start(new_site, hardware={"grace": 5})
    server = site.servers[2]
    (node,) = running(site, server, ["late"], candidates="")
    with shipped.cut(site, server):
        assert node.ask(server, "request", node.key, "staged") == 500
        wait_until(lambda: node.ask(server, "request", node.key, "deploycfg") == 500, "reads to end")
    (line,) = wait_until(lambda: lost_reports(site.servers[0]), "an entry of history")
    assert line.endswith("late lost a report on mgt3: this member had no quorum until hardware.grace had passed")


@pytest.mark.takes(25)
@pytest.mark.parametrize("order", [("agent", "bridge"), ("bridge", "agent")], ids="-".join)
def test_a_bridge_that_is_stopped_ends_the_offers_without_a_kill(new_site, order):
    site = shipped.start(new_site)
    first, second, _ = site.servers
    (node,) = running(site, first, ["pending"], candidates="")
    assert node.step("offer", second)
    with shipped.terminated(order[0], second), shipped.terminated(order[1], second):
        assert not node.step("offer", second) and node.step("staged", first)
        shipped.supervise(site, shipped.TTL)


@pytest.mark.takes(25)
@pytest.mark.parametrize("paused", [False, True])
def test_offers_end_with_the_lease_although_agent_and_bridge_hang(new_site, paused):
    site = shipped.start(new_site)
    first, second, third = site.servers
    (node,) = running(site, first, ["pending"], candidates="mgt1,mgt2")
    site.run("nodeattrib probe deployment.pendingprofile= secret.selfapiarmtoken=unused")
    if paused:
        assert first.agent.collective("pause").rc == 0
    site.run("nodeattrib probe info.note=idle")
    for server in site.servers:
        server.has("probe", "info.note", "idle")
    shipped.supervise(site, 1)
    # The third member deploys nothing, so its confluent has the whole grace.
    with second.may_lose("confluent"), shipped.stalled("agent", second, third), \
            shipped.stalled("bridge", second, third):
        assert node.step("staged", first)
        # The lease has ended, so the kill is due now, and not after the grace.
        wait_until(lambda: second.process("confluent").dead, "the guard to kill confluent", deadline=5)
        shipped.supervise(site, 3)
        assert not node.step("offer", second, 1)


@pytest.mark.takes(50)
def test_a_request_for_a_key_kills_nothing_while_all_confluents_hang(new_site):
    """The pause turns off the watchdog of confluent 4, which acts without any request."""
    site = shipped.start(new_site)
    (node,) = armed(site, ["hopeful"], "")
    assert site.agents[0].collective("pause").rc == 0
    with shipped.stalled("confluent", *site.servers):
        assert not any(node.step("key", server, 1) for server in site.servers)
        shipped.supervise(site, HANG + 5)
    wait_until(lambda: node.step("key", site.servers[0]), "a key")
    site.serving()


@pytest.mark.takes(55)
def test_a_confluent_is_not_killed_while_the_shared_files_hang(new_site):
    """The confluent of the first member has not touched them yet, so that member waits for the others."""
    site = new_site(confluent=Deployers())
    site.confluents.start()
    first, *others = site.servers
    site.run("nodedefine hopeful deployment.apiarmed=once")
    with contextlib.ExitStack() as faults:
        for server in site.servers:
            faults.enter_context(contextlib.closing(DeadMount(server, server.files)))
        faults.enter_context(shipped.stalled("confluent", *others))
        assert not Installer("hopeful", None).step("key", first, 2)
        assert site.stored("hopeful", "crypted.selfapikey")
        shipped.supervise(site, HANG + 5)


@pytest.mark.alone
@pytest.mark.takes(55)
@pytest.mark.parametrize("fault", ["its confluent stalls", "its link fails"])
def test_status_names_the_member_that_delays_keys(new_site, fault):
    """A member that is starved of the processors delays keys itself, and rightly says so."""
    site = shipped.start(new_site, 1)
    mgt1, mgt2, sn1 = named(site, "mgt1", "mgt2", "sn1")
    nodes = armed(site, ["missed1", "missed2", "missed3"])
    with shipped.stalled("confluent", sn1) if "confluent" in fault else shipped.cut(site, sn1):
        assert not any(together(lambda node: node.step("key", mgt1, 2), nodes))
    assert all(node.step("key", mgt1) for node in nodes)
    finding = wait_finding(mgt2.agent, "keys_delayed", "mgt1")
    assert finding["text"] == "deployments at mgt1 are delayed by sn1: requests for API keys time out"
    assert "is OK" not in mgt2.agent.collective("status").out
    wait_no_finding(mgt2.agent, "keys_delayed", deadline=EVENTUALLY)
