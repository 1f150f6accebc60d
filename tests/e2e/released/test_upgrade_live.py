"""A running collective with built-in etcd is upgraded from the last release, and both versions work side by side."""

import os

import pytest

from harness.base.wait import wait_until
from harness.confluent.confluents import followers
from harness.confluent.following import start_bridge
from harness.deployment.installer import STEPS, Installer, arm
from harness.etcd import detached
from harness.faults.load import Load
from harness.member.agent import COMMAND
from harness.member.findings import wait_finding, wait_no_finding
from harness.member.guard import Guard
from harness.releases import released
from harness.standins.standin import StandIn


def server(site, title, old):
    """A standalone server of the last release, or of this tree."""
    made = site.agent(title, start=False, name=title)
    made.config["hardware"] = {"socket": os.path.join(made.home, "hardware", "api.sock")}
    return released.use_released(made, old).start()


def found(site, old):
    """mgt1, and an invitation for mgt2."""
    founder = server(site, "mgt1", old)
    token = founder.invite("mgt2")
    wait_until(founder.is_active, "mgt1 to be active")
    return founder, token


def join(inviter, title, old, token=None):
    joiner = server(inviter.world, title, old)
    answer = joiner.join(inviter, token or inviter.invite(title))
    assert answer.rc == 0, answer
    return joiner


def catch_up(members):
    revision = max(int(member.raw_show(True)["database"]["revision"]) for member in members)
    for member in members:
        member.knows(revision)


def define_nodes(members):
    """mgt1 manages n1, and so on. Each node could fail over to any member."""
    for number, member in enumerate(members, 1):
        member.run(f"nodedefine n{number} collective.manager={member.title} collective.managercandidates=mgt[1:3]")
    catch_up(members)


def exchange_secrets(members, value):
    """Each member writes a secret, and reads those of all."""
    for writer in members:
        writer.run(f"nodeattrib n1 custom.nodesecret.{writer.title}={value}")
    catch_up(members)
    for reader in members:
        for writer in members:
            answer = reader.collective("secret", "get", "n1", f"custom.nodesecret.{writer.title}")
            assert (answer.rc, answer.out) == (0, value + "\n"), answer


def check_commands(member):
    """The commands of both versions work with this agent, and print the same."""
    printed = []
    for version, command in (("old", released.require(released.LAST)[1]), ("new", COMMAND)):
        member.command = command
        member.run(f"nodeattrib n2 custom.command={version}")
        assert member.run("nodeattrib n2 custom.command") == f"n2: custom.command: {version}\n"
        assert member.show()["quorum"]
        nodes = member.collective("nodes", member.title)
        assert nodes.rc == 0, nodes
        printed.append((nodes.out, member.run("nodeattrib n1,n3")))
    assert printed[0] == printed[1]


def etcd_processes(site):
    return {one.pid for one in detached.find(site.folder) if one.kind != detached.AGENT}


def manager_writes(site):
    """{key: revision}: unlike the values, these also show a node that moved and came back."""
    return {key.key: key.mod_revision for key in site.etcd.list(site.key("nodes/"))
            if key.key.endswith("/collective.manager")}


@pytest.mark.takes(20)
@pytest.mark.essential
def test_three_members_are_upgraded_while_writes_go_on(new_site):
    site = new_site(confluent=None)
    with site.set_up():
        mgt1, token = found(site, old=True)
        members = [mgt1, join(mgt1, "mgt2", True, token), join(mgt1, "mgt3", True)]
    site.wait_voters(3)
    leader = site.settled(members)
    define_nodes(members)
    managers, processes = manager_writes(site), etcd_processes(site)
    assert len(managers) == 3 and len(processes) == 6
    load = Load(site, members)
    try:
        load.goes_on()
        # the leader goes second, so that each version leads a member of the other
        first, last = (member for member in members if member is not leader)
        for member in (first, leader, last):
            check_commands(member)
            released.use_released(member, False).restart()
            site.settled(members)
            check_commands(member)
            exchange_secrets(members, f"after-{member.title}")
            load.goes_on()
        load.judge()
    finally:
        load.stop()
    assert manager_writes(site) == managers, "a node was moved"
    assert etcd_processes(site) == processes, "an upgrade restarts neither etcd nor its supervisor"


@pytest.mark.slow
@pytest.mark.takes(15)
@pytest.mark.parametrize("founder_is_old", [True, False], ids=["old-founder", "new-founder"])
def test_each_version_joins_the_other_and_reaches_its_nodes(new_site, request, founder_is_old):
    site = new_site(confluent=None)
    with site.set_up():
        mgt1, token = found(site, founder_is_old)
    mgt2 = join(mgt1, "mgt2", not founder_is_old, token)
    site.wait_voters(1, 1)
    members = [mgt1, mgt2, join(mgt2, "mgt3", founder_is_old)]
    site.wait_voters(3)
    site.settled(members)
    for member in members:
        request.addfinalizer(StandIn(member.config["hardware"]["socket"], "--any", "--restarts").process.kill)
    define_nodes(members)
    exchange_secrets(members, "joined")

    # the stand-in describes a node by its own socket
    for asked in members:
        for number, manager in enumerate(members, 1):
            wanted = [{"description": {"value": manager.config["hardware"]["socket"]}}]
            wait_until(lambda m=asked, n=number, w=wanted: m.request("retrieve", f"/nodes/n{n}/description") == w,
                       f"{asked.title} to reach n{number} through {manager.title}")


@pytest.mark.slow
@pytest.mark.takes(40)
@pytest.mark.parametrize("release", ["0.3.0", "0.8.0"])
def test_a_site_of_an_earlier_release_is_stopped_upgraded_and_started(new_site, release):
    """One server is forgotten at first."""
    site = new_site(confluent=None)
    members = mgt1, mgt2, mgt3 = site.grown(3, prepare=lambda agent: released.use_released(agent, release=release))
    define_nodes(members)
    exchange_secrets(members, "before")
    before, managers = mgt1.run("nodeattrib everything"), manager_writes(site)
    site.saved(members)
    for member in members:
        member.power_off()
    for member in members:
        released.use_released(member, member is mgt3, release).power_on()
    site.settled(members)
    finding = wait_finding(mgt1, "too_old", about="mgt3")
    assert f"mgt3 is running release {release}" in finding["text"] and "upgrade" in finding["remedy"]
    late = released.use_released(site.agent("mgt4", start=False), release=release).start()
    assert f"mgt4 runs release {release}, which is too old" in late.join(mgt1, mgt1.invite("mgt4")).err
    assert manager_writes(site) == managers, "a node was moved"

    mgt1.collective("pause")
    mgt3.power_off()
    released.use_released(mgt3, False).power_on()
    site.settled(members)
    wait_no_finding(mgt1, "too_old")
    assert [member.run("nodeattrib everything") for member in members] == [before] * 3
    assert mgt2.collective("secret", "get", "n1", "custom.nodesecret.mgt3").out == "before\n"
    exchange_secrets(members, "after")


@pytest.mark.needs("root")
@pytest.mark.slow
@pytest.mark.takes(15)
@pytest.mark.parametrize("option", ["paths.state_dir", "etcd.program"])
def test_a_path_that_others_can_change_is_a_finding_and_prevents_no_start(new_site, option):
    site = new_site(confluent=None)
    mgt1 = released.use_released(site.agent("mgt1", start=False, name="mgt1"), release="0.3.0")
    section, name = option.split(".")
    folder = os.path.join(mgt1.home, "staff")
    os.mkdir(folder)
    os.chown(folder, 0, 50)
    os.chmod(folder, 0o2775)
    os.symlink(mgt1.config[section][name], os.path.join(folder, name))
    mgt1.config[section][name] = os.path.join(folder, name)
    mgt1.start().invite("mgt2")
    site.settled([mgt1])
    mgt1.run("nodedefine n1")
    mgt1.term()
    assert not detached.end(mgt1.home)

    released.use_released(mgt1, False).start()
    site.settled([mgt1])
    mgt1.run("noderename n1 n2")
    text = wait_finding(mgt1, "config_unsafe")["text"]
    assert option in text and f"chmod go-w {folder}" in text
    os.chmod(folder, 0o2755)
    wait_no_finding(mgt1, "config_unsafe")


def run_release(server):
    """Agent, guard and bridge are those of the release at first."""
    agent = released.use_released(server.agent)
    server.guard = Guard(agent.program, agent.config_file, agent.config["hardware"]["guard"], agent.enter)
    server.processes["guard"] = server.guard.process
    server.processes["bridge"] = start_bridge(agent)
    server.log += server.processes.values()


def check_following(site, node):
    """A node is installed, by turns from both servers, and each confluent has the console of its own node."""
    site.settled([one.agent for one in site.servers])
    arm(site, node)
    site.confluents.identify(node)
    site.serving()
    installer = Installer(node, site.servers[0].state()["uuid"])
    for number, step in enumerate(STEPS):
        assert installer.step(step, site.servers[number % 2]), step
    for number, one in enumerate(site.servers, 1):
        one.has(node, "deployment.profile", "tiny")
        one.has_consoles(f"n{number}")
        assert "state" in site.servers[0].agent.request("retrieve", f"/nodes/n{number}/power/state")[0]


@pytest.mark.takes(10)
def test_bridge_and_guard_outlive_the_upgrade_of_their_agent(new_site, each_etcd):
    site = new_site(etcd=each_etcd, confluent=followers(run_release)).start(2)
    first, second = site.servers
    processes = [dict(one.processes) for one in site.servers]
    released.use_released(first.agent, False).restart()
    check_following(site, "new1")
    assert [one.processes for one in site.servers] == processes

    # between the installation and the agent's restart, a bridge that is started again is the new one
    assert second.processes["bridge"].term() == 0
    second.start("bridge")
    check_following(site, "new2")


@pytest.mark.takes(10)
@pytest.mark.confluent
def test_installations_go_on_over_the_upgrade_of_all_agents(new_site):
    """The upgrade meets a node before each step. Bridges and guards stay those of the release."""
    site = new_site(confluent=followers(run_release)).start(2)
    first, second = site.servers
    arm(site, f"new[0:{len(STEPS) - 1}]", "collective.managercandidates=mgt1,mgt2")
    nodes = [Installer(f"new{done}", first.state()["uuid"]) for done in range(len(STEPS))]
    for done, node in enumerate(nodes):
        assert all(node.step(step, first) for step in STEPS[:done]), node.name
    loads = [one.state()["loads"] for one in site.servers]
    for one in site.servers:
        released.use_released(one.agent, False).restart()
        site.settled(site.agents)
    site.serving()
    for done, node in enumerate(nodes):
        for step in STEPS[done:]:
            assert node.step(step, second), (node.name, step)
            node.check(first)
        assert site.stored(node.name, "deployment.profile") == "tiny"
    assert [one.state()["loads"] for one in site.servers] == loads
