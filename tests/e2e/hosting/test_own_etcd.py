"""Nobody has configured an etcd: the members run their own, and it outlives what happens to their servers."""

import contextlib
import os
import pathlib
import re
import socket

import pytest

from harness import EVENTUALLY
from harness.base.wait import holds_for, wait_until
from harness.etcd.hosting import BuiltIn
from harness.etcd.own import table
from harness.faults.checker import judge
from harness.faults.load import GAP, TIMEOUT, Load, judge_clusters
from harness.member.clock import Clock
from harness.network.networks import Namespaces

# Which etcd mgt1, mgt2, … have. The oldest release founds: it can't join a later one.
INSTALLED = {"default": ["default"], "3.5": ["3.5"], "mixed": ["default", "3.5", "3.5"]}

RESTART = 20  # seconds from switching servers on until their etcd takes writes, on a busy machine

STANDALONE = "Collective mode not enabled on this system\n"
AFTER_THE_LOSS_OF_MGT1 = """\
Quorum: True
Leader: {leader}
Active collective members:
    {other}
Offline collective members:
    mgt1
"""
THREE = """\
Quorum: True
Leader: mgt1
Active collective members:
    mgt2
    mgt3
"""


@pytest.fixture(name="installed", params=["default", *(pytest.param(kind, marks=pytest.mark.slow) for kind in ("3.5", "mixed"))])
def choose_installed(request):
    return INSTALLED[request.param]


def started_with(site, size=3, wanted=3):
    """A collective that has grown while nodes were defined: (members, the load)."""
    mgt1, token = site.found()
    members, load = [mgt1], Load(site, [mgt1])
    for number in range(2, size + 1):
        joiner = site.agent(f"mgt{number}")
        answer = joiner.join(members[-1], token or members[-1].invite(joiner.title))
        assert answer.rc == 0, answer
        token = None
        members.append(joiner)
        load.members.append(joiner)
    site.settled(members)
    site.wait_voters(min(wanted, size))
    return members, load


def offline(members, victim):
    wait_until(lambda: all(m.raw_show()["offline"] == [victim.title] for m in members), f"{victim.title} to be offline")


def delete(site, leaving, others):
    """As the guide says: the agent is stopped, and the server stays on until etcd does without it."""
    def deleted():
        answer = others[0].collective("delete", leaving.title)
        assert answer.rc == 0 or "is no longer a member" in answer.err, answer
        return True
    leaving.term()
    wait_until(deleted, f"{leaving.title} to be deleted", every=0.5)
    wait_until(lambda: not leaving.etcd.running, "its etcd to be removed", every=0.2)
    site.wait_voters(*table(len(others)))


# ---- founding ----


@pytest.mark.takes(25)
@pytest.mark.usefixtures("short_leases")
@pytest.mark.essential
def test_f60_three_servers_go_on_without_their_founder(new_site, fleet, installed):
    site = new_site(etcd=BuiltIn(installed=installed), network=Namespaces(), confluent=None)
    mgt1, mgt2, mgt3 = (site.agent(f"mgt{n}", name=f"mgt{n}") for n in (1, 2, 3))
    mgt1.run("nodedefine n1-n4")
    assert mgt1.run("nodelist") == "n1\nn2\nn3\nn4\n"
    assert mgt1.collective("show").out == STANDALONE
    for inviter, joiner in ((mgt1, mgt2), (mgt2, mgt3)):
        answer = joiner.join(inviter, inviter.invite(joiner.title))
        assert answer.rc == 0 and answer.out.endswith("Success\n"), answer
    members = [mgt1, mgt2, mgt3]
    assert site.settled(members) is mgt1
    assert mgt3.collective("show").out == THREE
    site.wait_voters(3)
    mgt1.run("noderemove n1-n4")
    nodes, load = fleet(site, members), Load(site, members)
    load.goes_on()

    mgt1.power_off()
    load.goes_on()
    nodes.left_by(mgt1)
    leader = site.settled([mgt2, mgt3])
    other = mgt2 if leader is mgt3 else mgt3
    assert mgt2.collective("show").out == AFTER_THE_LOSS_OF_MGT1.format(leader=leader.title, other=other.title)
    load.judge()
    assert not judge(site, nodes.since).violations


def test_without_an_etcd_on_the_server_one_sentence_names_the_package(new_site):
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1", which=None)
    for _ in range(2):
        answer = mgt1.collective("invite", "mgt2")
        assert answer.rc == 1 and answer.out == "" and answer.err.count("\n") == 1, answer
        assert "etcd-server" in answer.err and "etcd.program" in answer.err, answer
    assert mgt1.collective("show").out == STANDALONE
    mgt1.install("default")
    wait_until(lambda: mgt1.collective("invite", "mgt2").rc == 0, "the installed etcd to be found")


@pytest.mark.parametrize("installed", ["default", pytest.param("3.5", marks=pytest.mark.slow)], indirect=True)
def test_a_watch_on_which_nothing_happens_is_told_so(new_site, installed):
    """etcd says nothing for ten minutes unless its configuration wants it, in the words of its version."""
    mgt1, _ = new_site(etcd=BuiltIn(installed=installed), confluent=None).found()
    assert mgt1.client().progress(mgt1.etcd.url, timeout=EVENTUALLY)


def test_the_election_timeout_follows_the_ttl(new_site):
    mgt1, _ = new_site(confluent=None).found()
    assert mgt1.etcd.config["election-timeout"] == 1000
    mgt1.config["member"]["ttl"] = 6
    mgt1.write_config()
    mgt1.restart()
    wait_until(lambda: mgt1.etcd.config["election-timeout"] == 500, "the shorter election timeout")


# ---- growing ----


@pytest.mark.takes(20)
@pytest.mark.usefixtures("short_leases")
def test_f61_of_two_servers_only_the_first_one_is_needed(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2 = site.grown(2)
    assert site.voters() == ({"mgt1"}, {"mgt2"})
    load = Load(site, [mgt1, mgt2])
    mgt2.power_off()
    load.goes_on()
    mgt2.power_on()
    site.settled([mgt1, mgt2])
    site.wait_voters(1, 1)
    mgt1.power_off()
    mgt2.loses_quorum()
    assert f"load{min(load.nodes.kept)}" in mgt2.run("nodelist").split(), "it still reads"
    mgt1.power_on()
    site.settled([mgt1, mgt2])
    load.goes_on()
    load.judge(gap=mgt2.ttl + RESTART)


def client_certificates(member):
    """The PEM texts in the agent's files that exist in memory only."""
    found = set()
    for descriptor in pathlib.Path(f"/proc/{member.process.pid}/fd").iterdir():
        # The agent closes other descriptors all the time.
        with contextlib.suppress(FileNotFoundError):
            if os.readlink(descriptor).startswith("/memfd:"):
                found.update(re.findall(rb"BEGIN CERTIFICATE-+([^-]+)", descriptor.read_bytes()))
    return found


@pytest.mark.needs("root")
def test_other_voters_cost_no_new_certificate_which_would_end_every_connection(new_site):
    site = new_site(confluent=None)
    mgt1, _ = site.found()
    before = client_certificates(mgt1)
    assert len(before) == 2, "the authority's and its own"
    for title in ("mgt2", "mgt3"):
        site.add(mgt1, title)
    wait_until(lambda: len(mgt1.raw_show(verbose=True)["etcd"]) == 3, "mgt1 to have three endpoints")
    assert client_certificates(mgt1) == before


@pytest.mark.takes(100)
@pytest.mark.alone
@pytest.mark.usefixtures("short_leases")
def test_f62_etcd_grows_to_five_and_back_while_nodes_are_defined(new_site):
    """Five servers, of which two start at once, need all processors to keep the gaps in writing within their bound."""
    site = new_site(etcd=BuiltIn(installed=["default"] * 2 + ["3.5"] * 3, voters=5), network=Namespaces(),
                    confluent=None)
    members, load = started_with(site, 5, wanted=5)
    gone = members[:2]
    for member in gone:
        member.power_off()
    load.goes_on()
    for member in gone:
        member.power_on()
    site.settled(members)
    site.wait_voters(5)
    for member in members:
        member.config["etcd"]["voters"] = 3
        member.write_config()
        member.process.signal(1)
    site.wait_voters(3)
    while len(members) > 1:
        leaving = members.pop(0)
        load.members.remove(leaving)
        delete(site, leaving, members)
    load.goes_on()
    # two servers are lost at once, and a write may time out at each
    load.judge(gap=GAP + TIMEOUT)


@pytest.mark.takes(50)
def test_f63_a_leader_killed_at_every_step_leaves_no_half_grown_etcd(new_site):
    """The agent, not the server: etcd's own list has to tell the next leader what is left to do."""
    site = new_site(confluent=None)
    members, load = [], None
    mgt1, token = site.found()
    members, load = [mgt1], Load(site, [mgt1])
    seen = set()
    for title in ("mgt2", "mgt3"):
        joiner = site.agent(title)
        inviter = members[0]
        answer = joiner.join(inviter, token or inviter.invite(title))
        assert answer.rc == 0, answer
        token = None
        members.append(joiner)
        load.members.append(joiner)

    def killed_after_each_step():
        now = [sorted(map(str, titles)) for titles in site.voters()]
        leader = next((m for m in members if m.title == members[0].leader()), None)
        # one that was just started does not know it yet
        if str(now) not in seen and leader:
            seen.add(str(now))
            leader.kill()
            leader.start()
        return now == [["mgt1", "mgt2", "mgt3"], []]
    wait_until(killed_after_each_step, "etcd to have three voters", every=0.05)
    site.settled(members)
    site.wait_voters(3)
    site.note(f"etcd's members were: {seen}")
    assert len(seen) >= 3, "each step was seen"
    load.judge()


# ---- losing servers ----


@pytest.mark.takes(30)
def test_f64_a_server_that_is_lost_is_replaced(new_site, tmp_path):
    """The others have long leases, which the jumps of their clock don't end."""
    clock = Clock(tmp_path)
    site = new_site(etcd=BuiltIn(replace_after=60), confluent=None, env=clock.env)
    mgt1, _ = site.found(ttl=300)
    mgt2 = site.add(mgt1, "mgt2", ttl=5)
    mgt3, mgt4 = (site.add(mgt1, title, ttl=300) for title in ("mgt3", "mgt4"))
    members, others = [mgt1, mgt2, mgt3, mgt4], [mgt1, mgt3, mgt4]
    assert site.wait_voters(3) == {"mgt1", "mgt2", "mgt3"}
    load = Load(site, members)
    mgt2.power_off()
    offline(others, mgt2)
    clock.jump(15)
    load.goes_on()
    assert "mgt2" in site.voters()[0], "a server that restarts keeps its place"
    clock.jump(45)
    # The jumps have completed etcd.replace_after; without them it would take a minute.
    wait_until(lambda: site.voters()[0] == {"mgt1", "mgt3", "mgt4"}, "mgt4 to replace mgt2", deadline=40)
    mgt2.power_on()
    site.settled(members)
    assert site.wait_voters(3) == {"mgt1", "mgt3", "mgt4"}
    load.judge()


def admitted(files, url):
    """Does etcd serve who has the certificate in that folder? The refusal may come with the first answer."""
    context = files.client([url]).context
    host, port = url.split("://")[1].rsplit(":", 1)
    with socket.create_connection((host, int(port)), 5) as plain:
        try:
            with context.wrap_socket(plain) as connection:
                connection.sendall(b"GET /version HTTP/1.0\r\n\r\n")
                return connection.recv(100).startswith(b"HTTP/")
        except (OSError, EOFError):
            return False


@pytest.mark.takes(20)
@pytest.mark.parametrize("installed", ["default", pytest.param("3.5", marks=pytest.mark.slow)], indirect=True)
@pytest.mark.usefixtures("short_leases")
def test_f65_a_deleted_member_is_refused_by_etcd_with_its_own_files(new_site, installed):
    site = new_site(etcd=BuiltIn(installed=installed), confluent=None)
    mgt1, mgt2, mgt3 = site.grown(3)
    doors = [url for m in (mgt1, mgt2) for url in (m.etcd.url, m.etcd.peer_url)]
    mgt3.power_off()
    assert [admitted(mgt3, url) for url in doors] == [True] * 4
    offline([mgt1, mgt2], mgt3)
    answer = mgt1.collective("delete", "mgt3")
    assert (answer.rc, answer.out) == (0, "Successfully deleted mgt3\n")
    # A deletion locks the server out at once.
    wait_until(lambda: not any(admitted(mgt3, url) for url in doors), "etcd to refuse mgt3", deadline=10)
    # of two servers one is a learner, whose etcd begins anew
    site.wait_voters(1, 1)
    assert all(admitted(mgt2, url) for url in doors), "and nobody else"
    removed = "voter-removed: mgt3 was removed as a voter by leader on mgt1: the server was deleted from the collective"
    assert removed in mgt1.history(args=("--member", "mgt3")), mgt1.history()
    mgt3.power_on()
    wait_until(lambda: mgt3.raw_show()["state"] == "removed", "mgt3 to know that it is out")
    wait_until(lambda: not mgt3.etcd.running, "its etcd to end")
    # the nodes that it still has are not its own, so nothing is to be discarded
    assert mgt3.join(mgt1, mgt1.invite("mgt3")).rc == 0
    site.wait_voters(3)


@pytest.mark.takes(25)
@pytest.mark.usefixtures("short_leases")
def test_a_server_that_is_deleted_may_be_the_only_one_with_the_database(new_site):
    """Its agent was stopped, as `collective delete` wants it; its etcd goes on until another one has taken over."""
    site = new_site(confluent=None)
    mgt1, mgt2 = site.grown(2)
    assert site.voters() == ({"mgt1"}, {"mgt2"})
    load = Load(site, [mgt2])
    mgt1.stop()
    offline([mgt2], mgt1)
    answer = mgt2.collective("delete", "mgt1")
    assert (answer.rc, answer.out) == (0, "Successfully deleted mgt1\n")
    assert "the other members still need the etcd on mgt1: leave it running" in answer.err, answer
    wait_until(lambda: [m["name"] for m in mgt2.raw_show(True)["etcd_members"]] == ["mgt2"],
               "mgt2 alone to have the database")
    load.goes_on()
    load.judge()


# It tells its version, and that is all.
BROKEN = "#!/bin/sh\n[ \"$1\" = --version ] && exec /usr/bin/etcd --version\nexit 1\n"


@pytest.mark.takes(25)
@pytest.mark.parametrize("program", [None, BROKEN], ids=["none", "broken"])
@pytest.mark.usefixtures("short_leases")
def test_the_only_server_that_can_keep_the_database_is_not_deleted(new_site, program):
    site = new_site(confluent=None)
    mgt1, token = site.found()
    mgt2 = site.agent("mgt2", which=None, start=False)
    if program:
        os.mkdir(os.path.dirname(mgt2.config["etcd"]["program"]))
        with open(os.open(mgt2.config["etcd"]["program"], os.O_WRONLY | os.O_CREAT, 0o755), "w", encoding="ascii") as f:
            f.write(program)
    mgt2.start()
    assert mgt2.join(mgt1, token).rc == 0
    site.settled([mgt1, mgt2])
    if program:
        wait_until(lambda: site.voters() == ({"mgt1"}, {None}), "etcd to expect one on mgt2")
    mgt1.term()
    offline([mgt2], mgt1)
    answer = mgt2.collective("delete", "mgt1")
    assert answer.rc == 1 and "only mgt1 hosts the database" in answer.err, answer
    mgt2.run("nodedefine n1")


@pytest.mark.takes(25)
@pytest.mark.usefixtures("short_leases")
def test_f66_a_reinstalled_member_gets_a_new_etcd_with_its_four_files(new_site):
    """The files are from when there were two servers, and one of them kept the database."""
    site = new_site(confluent=None)
    mgt1, mgt2 = site.grown(2)
    backup = mgt2.backup()
    mgt3 = site.add(mgt1, "mgt3")
    members = [mgt1, mgt2, mgt3]
    site.settled(members)
    site.wait_voters(3)
    load = Load(site, members)
    others = [m.etcd.status()["header"]["member_id"] for m in (mgt1, mgt3)]
    mgt2.power_off()
    load.goes_on()
    mgt2.restore(backup)
    mgt2.power_on()
    site.settled(members)
    site.wait_voters(3)
    assert others == [m.etcd.status()["header"]["member_id"] for m in (mgt1, mgt3)], "they stayed"
    load.goes_on()
    load.judge()


@pytest.mark.takes(25)
@pytest.mark.usefixtures("short_leases")
def test_f67_a_founder_that_has_lost_its_disk_founds_nothing(new_site):
    """It is the first one back after a power cut, and its configuration is from a backup."""
    site = new_site(confluent=None)
    members, load = started_with(site)
    for member in members:
        member.power_off()
    mgt1, mgt2, mgt3 = members
    mgt1.reinstall()
    mgt1.power_on()
    holds_for(lambda: not mgt1.has_quorum() and mgt1.etcd.cluster_id is None, 3, "mgt1 waits for the others")
    answer = mgt1.collective("invite", "mgt4")
    assert answer.rc == 1 and answer.out == "", answer
    mgt2.power_on()
    mgt3.power_on()
    site.settled(members)
    site.wait_voters(3)
    load.goes_on()
    load.judge(gap=2 * RESTART)


# ---- surviving ----


@pytest.mark.takes(40)
@pytest.mark.usefixtures("short_leases")
def test_f68_a_power_cut_of_all_servers_is_survived_in_any_order_of_return(new_site, installed):
    site = new_site(etcd=BuiltIn(installed=installed), confluent=None)
    members, load = started_with(site)
    load.goes_on()
    for member in members:
        member.power_off()
    last, *first = members
    for member in reversed(first):
        member.power_on()
    site.settled(first)
    load.goes_on()
    last.power_on()
    site.settled(members)
    for member in members:
        member.power_off()
    for member in members:
        member.power_on(wait=False)
    for member in members:
        wait_until(member.answers, f"{member.title} to answer on its socket")
    site.settled(members)
    site.wait_voters(3)
    load.goes_on()
    load.judge(gap=RESTART)


@pytest.mark.takes(35)
@pytest.mark.usefixtures("short_leases")
def test_f69_servers_that_come_back_with_other_addresses_are_found(new_site):
    site = new_site(confluent=None)
    members, load = started_with(site)
    for number, member in enumerate(members, 11):
        member.power_off()
        member.config["member"]["address"] = site.network.address(number)
        member.power_on()
        site.settled(members)
        # The manual promises a minute for the whole move.
        wait_until(lambda m=member: m.config["member"]["address"] in str(site.etcd.call(
            "/v3/cluster/member/list", {})["members"]), f"etcd to know the new address of {member.title}", deadline=20)
        site.wait_voters(3)
    load.judge()


@pytest.mark.takes(75)
@pytest.mark.usefixtures("short_leases")
@pytest.mark.parametrize("restart", [False, True], ids=["agent runs", "agent restarts"])
def test_a_network_of_containers_leads_to_no_other_server(new_site, restart):
    """The switch is slower than a server after a power cut, so the network of its containers is all that it has."""
    site = new_site(network=Namespaces(), confluent=None)
    mgt1, _, mgt3 = site.grown(3)
    mgt3.power_off()
    mgt3.host.add_bridge("172.17.0.1")
    mgt3.host.drop_address()
    mgt3.power_on()
    wait_until(lambda: "172.17.0.1" in mgt3.etcd.config.get("listen-peer-urls", ""), "etcd to try what there is")
    if restart:
        mgt3.restart()
    site.wire.readdress(mgt3.host)
    # The manual promises a minute.
    wait_until(lambda: mgt3.host.ip in str(site.etcd.list(site.key("active/"))),
               "the others to be told where it is", deadline=60)
    wait_until(lambda: mgt3.host.ip in str(site.etcd.call("/v3/cluster/member/list", {})["members"]),
               "etcd, too", deadline=60)
    site.wait_voters(3)
    assert mgt1.collective("on", "mgt3", "true").rc == 0


@pytest.mark.takes(40)
def test_f70_etcd_is_upgraded_one_server_after_the_other(new_site):
    site = new_site(confluent=None)
    members, load = started_with(site)
    agents = [m.process.pid for m in members]
    for member in members:
        member.install("3.5")
    wait_until(lambda: all(m.etcd.running and m.etcd.status()["version"].startswith("3.5") for m in members),
               "all to run the new version", every=0.2)
    site.wait_voters(3)
    site.settled(members)
    assert agents == [m.process.pid for m in members]
    load.goes_on()
    load.judge()


@pytest.mark.takes(25)
@pytest.mark.parametrize("end", ["term", "kill"])
def test_f94_a_full_database_is_mended_though_nobody_can_lead(new_site, end):
    """etcd refuses every change then, also the election of somebody who would end that. A leader that was killed is still
    the leader to all, but can't register."""
    site = new_site(confluent=None)
    members = site.grown(3, ttl=60)
    for member in members:
        getattr(member, end)()
    etcd = members[0].etcd
    site.etcd.call("/v3/maintenance/alarm", {
        "action": "ACTIVATE", "alarm": "NOSPACE", "memberID": etcd.status()["header"]["member_id"]})
    for member in members:
        member.start()
    wait_until(lambda: not site.etcd.alarms(), "the alarm to end")
    site.settled(members)
    members[0].run("nodedefine n1")


@pytest.mark.takes(20)
def test_f71_agent_and_etcd_live_apart(new_site):
    site = new_site(confluent=None)
    members = site.grown(3)
    load = Load(site, members)
    etcds = [m.etcd.process.pid for m in members]
    for member in members:
        member.restart()
        member.kill()
        member.start()
    site.settled(members)
    assert etcds == [m.etcd.process.pid for m in members], "etcd went on"
    agents = [m.process.pid for m in members]
    members[1].etcd.process.signal(9)
    # The supervisor has to restart it at once, and not after its minute for other failures.
    wait_until(lambda: members[1].etcd.running, "etcd to be started again", deadline=20)
    site.wait_voters(3)
    assert agents == [m.process.pid for m in members], "the agents went on"
    load.goes_on()
    load.judge()


@pytest.mark.takes(25)
@pytest.mark.usefixtures("short_leases")
def test_f72_a_founder_that_is_cut_off_takes_no_writes(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    members = site.grown(3)
    mgt1, *others = members
    load = Load(site, others)
    site.wire.isolate(mgt1.host)
    mgt1.loses_quorum()
    load.goes_on()
    assert mgt1.collective("invite", "mgt4").rc == 1
    site.wire.heal()
    site.settled(members)
    judge_clusters(members)
    load.judge()


@pytest.mark.takes(25)
def test_a_deleted_server_keeps_the_only_voter_until_another_one_has_taken_over(new_site):
    mgt1, mgt2 = new_site(confluent=None).grown(2)
    mgt1.term()
    wait_until(lambda: mgt2.collective("delete", "mgt1").rc == 0, "mgt1 to be deleted", every=0.3)
    mgt1.start()  # it hears at once that it was deleted
    wait_until(lambda: not mgt1.etcd.running, "its etcd to be removed")
    mgt2.run("nodedefine n1")
