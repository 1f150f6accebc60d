"""Three heads with the built-in etcd, and a service node for each rack: invited with -n, diskless, and without a way to
the other racks. Packets between sn1 and sn2 are dropped; sn3 has no route to either."""

import base64
import contextlib
import json
import os
import pathlib
import shutil
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.wait import holds_for, wait_until
from harness.confluent.confluents import RealConfluents, StandIns
from harness.confluent.real import CONFLUENT
from harness.deployment.node_key import Handshake, register
from harness.etcd.hosting import External
from harness.member.agent import COMMAND
from harness.member.findings import findings
from harness.network.networks import AGENT_PORT, Namespaces
from harness.standins.follower import crypt
from harness.standins.follower_database import VERSIONS

pytestmark = [pytest.mark.confluent, pytest.mark.takes(20), pytest.mark.needs("ssh-keygen")]


def join(site, server, *options):
    with site.set_up():
        site.join(server.agent, *options)


@pytest.fixture(scope="module", name="site")
def make_racks(shared_site):
    confluents = RealConfluents() if CONFLUENT else StandIns(versions=VERSIONS[:1])
    site = shared_site(network=Namespaces(), confluent=confluents)
    site.heads = [site.server(f"mgt{number}") for number in (1, 2, 3)]
    site.racks = [site.server(f"sn{number}") for number in (1, 2, 3)]
    hosts = [server.agent.host for server in site.racks]
    site.wire.between(hosts, hosts, down=True)
    for host in hosts[:2]:
        subprocess.run([*hosts[2].enter, "ip", "route", "add", "unreachable", host.ip], check=True)
    # as if mgt2 had been a standalone confluent that deploys
    make_ssh_key(site.heads[1])
    site.first_keys = {server.title: server.master_key for server in site.servers}
    for server in site.servers:
        server.revive()
    with site.set_up():
        site.agents[0].invite("mgt2")
    follows(site.heads[0])
    for server in site.servers[1:]:
        join(site, server, *(["-n"] if server in site.racks else []))
    site.wait_voters(3)
    for number, server in enumerate(site.racks, 1):
        words = (f"nodedefine r{number} collective.manager={server} collective.managercandidates={server},mgt1",
                 *site.confluents.bmc(f"r{number}"))
        # etcd has just got new voters
        wait_until(lambda words=words: site.agents[0].run(*words), "a write")
    for server in site.servers:
        follows(server)
        server.has("r3", "collective.manager", "sn3")
    return site


def follows(server):
    def has_loaded():
        state = server.state()
        return state["following"] and state["master_key"] == "*unencrypted:" + server.master_key
    wait_until(has_loaded, f"{server} to follow")


def make_ssh_key(server):
    folder = pathlib.Path(server.folder, "ssh")
    folder.mkdir(exist_ok=True)
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-a", "1", "-N", server.master_key, "-f", folder / "ca"],
                   check=True)


def switch_off(site, agent):
    """For longer than its lease lasts."""
    agent.kill()
    site.etcd.revoke(site.etcd.get(site.key(f"active/{agent.title}")).lease)
    wait_until(lambda: findings(site.agents[0], "offline", agent.title), f"{agent.title} to be offline")


def signs_host_keys(server):
    """Asks the real confluent for an SSH certificate, as a node does."""
    server.agent.run("nodeattrib r2 deployment.apiarmed=once")
    with Handshake((server.host.ip, AGENT_PORT), host=server.host) as handshake:
        handshake.hash = crypt("key", "$5$saltsalt$")
        handshake.send_name("r2")
        handshake.send_key(handshake.read_nonce())
        handshake.read_answer()
    public = pathlib.Path(server.folder, "ssh/ca.pub").read_text(encoding="ascii")
    connection = server.control("send_request", "r2", "sshcert", {"CONFLUENT_APIKEY": "key"}, public)
    with contextlib.closing(connection):
        return connection.getresponse().read().startswith(b"ssh-ed25519-cert")


def succeeds(agent, *args):
    answer = agent.collective(*args)
    assert answer.rc == 0, answer
    return answer


def is_ok(site):
    return all(succeeds(agent, "show", "--check") for agent in site.agents)


def test_keys_are_handed_out_at_once_and_known_everywhere(site):
    for number, server in enumerate([*site.racks, *site.heads]):
        node = f"key{number}"
        server.agent.run(f"nodedefine {node} deployment.apiarmed=once")
        # the time that an installer waits is shorter still, but this machine may be busy
        hashed = register((server.agent.host.ip, AGENT_PORT), node, host=server.agent.host, timeout=5)
        for other in site.servers:
            assert other.state()["nodes"][node]["crypted.selfapikey"]["hashvalue"] == hashed
        assert "has not confirmed" not in server.agent.text
        server.agent.run(f"noderemove {node}")


def test_a_key_waits_for_the_confluent_of_another_rack(site):
    sn1, sn2, _ = site.racks
    sn1.agent.run("nodedefine late deployment.apiarmed=continuous")
    sn2.has("late", "deployment.apiarmed", "continuous")
    sn2.process("bridge").stop()
    try:
        with pytest.raises(TimeoutError):
            register((sn1.agent.host.ip, AGENT_PORT), "late", host=sn1.agent.host, timeout=1)
    finally:
        sn2.process("bridge").cont()
    sn1.agent.run("noderemove late")


def test_each_member_finds_the_site_ok(site):
    wait_until(lambda: is_ok(site), "all to be OK")
    for agent in site.agents:
        wait_until(lambda a=agent: succeeds(a, "check"), "the check to find nothing")
        for name in ("mgt2", "sn2"):
            wait_until(lambda a=agent, n=name: succeeds(a, "status", "--can-stop", n), "a yes")
    # a closed port is reported within 22 s
    holds_for(lambda: not findings(site.agents[0], "member_port"), 25, "no port is reported")


def test_a_service_node_works_for_the_nodes_of_other_racks(site):
    for server in site.racks:
        frames = server.agent.request("retrieve", "/noderange/r1-r3/power/state")
        assert sorted(node for frame in frames for node, about in frame["databynode"].items()
                      if "state" in about) == ["r1", "r2", "r3"], frames
        # as its web interface asks
        for node in ("r1", "r2", "r3"):
            assert "state" in server.ask("retrieve", f"/nodes/{node}/power/state")[0]
    sn1, sn2, _ = site.racks
    succeeds(sn1.agent, "on", "sn2", COMMAND, "show")
    assert succeeds(sn1.agent, "snapshot", "--list").err == ""
    sn2.has_consoles("r2")
    with sn1.agent.session(timeout=EVENTUALLY) as console:
        console.send({"operation": "start", "path": "/nodes/r2/console/session"})
        assert console.receive() == {"started": 1}
        assert "error" not in console.receive()


def test_another_head_forwards_for_one_that_does_not_reach_a_rack(site):
    sn1, sn2, _ = site.racks
    way = [sn2.agent.host], [site.heads[2].agent.host]
    site.wire.between(*way, down=True)
    try:
        # it ends the connections that the head has, so that no stream is lost with one
        site.heads[2].agent.restart()
        # On a busy machine, a starting agent can take longer than the channel waits for a forwarder.
        site.settled(site.agents)
        for _ in range(2 * len(site.heads)):
            assert "state" in sn1.agent.request("retrieve", "/nodes/r2/power/state")[0]
    finally:
        site.wire.between(*way)
    wait_until(lambda: is_ok(site), "all to be OK")


def test_a_way_that_is_needed_is_a_finding(site):
    mgt1, mgt2, mgt3 = site.heads
    sn1 = site.racks[0]
    try:
        site.wire.between([sn1.agent.host], [mgt1.agent.host], down=True)
        site.wire.between([mgt2.agent.host], [mgt3.agent.host], down=True)
        wait_until(lambda: {("sn1", "member_port"), ("mgt2", "member_port")} <=
                   {(row["member"], row["id"]) for row in findings(mgt1.agent)}, "both to be reported")
        for _ in site.heads:
            assert "state" in sn1.agent.request("retrieve", "/nodes/r2/power/state")[0]
        report = json.loads(site.racks[1].agent.collective("check", "--json").out)
        assert {"sn1", "mgt2"} <= {row["member"] for row in report["findings"] if row["id"] == "unreached"}, report
    finally:
        site.wire.between([sn1.agent.host, mgt2.agent.host], [mgt1.agent.host, mgt3.agent.host])
    wait_until(lambda: is_ok(site), "all to be OK")


def test_a_server_keeps_its_master_key_only_if_ssh_keys_need_it(site):
    first = site.first_keys
    assert {server.title: server.master_key for server in site.servers} == {
        title: first["mgt2" if title == "mgt2" else "mgt1"] for title in first}
    for server in site.servers:
        record = wait_until(lambda s=server: site.etcd.get(site.key(f"masterkeys/{s}")), "its record")
        assert record.value.startswith("sealed:")
        assert not any(server.master_key in agent.text for agent in site.agents)


@pytest.mark.parametrize("way", ["join", "four files", "SSH keys later"])
def test_a_diskless_member_gets_its_master_key_back(site, way):
    server = site.racks[1]
    agent = server.agent

    def set_key():
        with open(os.open(agent.path("confluent-master.key"), os.O_CREAT | os.O_WRONLY, 0o600), "wb") as f:
            f.write(base64.b64encode(os.urandom(32)) + b"\n")

    # a key that no other member has, as where each was enabled by release 0.3.0
    stored = site.etcd.get(site.key("masterkeys/sn2")).value
    set_key()
    shutil.rmtree(os.path.join(server.folder, "ssh"), ignore_errors=True)
    make_ssh_key(server)
    former = server.master_key
    agent.restart()
    wait_until(lambda: site.etcd.get(site.key("masterkeys/sn2")).value != stored, "the key to be stored")
    follows(server)

    files = agent.backup()
    switch_off(site, agent)
    for name in ("guard", "bridge"):
        server.process(name).kill()
    server.lose_database()
    agent.restore(files if way != "join" else {})
    if way == "SSH keys later":
        shutil.rmtree(os.path.join(server.folder, "ssh"))
    set_key()
    server.revive()
    if way == "join":
        join(site, server, "-n")
    wait_until(lambda: server.master_key == former, "the former key")
    follows(server)
    if CONFLUENT and way != "SSH keys later":
        assert signs_host_keys(server)
    wait_until(lambda: is_ok(site), "all to be OK")


def test_master_keys_survive_a_change_of_the_collective_key(site):
    server = site.racks[2]
    record = site.key("masterkeys/sn3")
    key_id = site.etcd.get(record).value.split(":")[2]
    # the leader seals it again, not the member itself
    switch_off(site, server.agent)
    wait_until(lambda: succeeds(site.racks[0].agent, "delete", "sn3"), "sn3 to be deleted")
    succeeds(site.racks[0].agent, "rekey")
    # Before that, the leader restarts each etcd in turn.
    wait_until(lambda: site.etcd.get(record).value.split(":")[2] != key_id, "the record to be sealed again")


def test_a_member_without_the_collective_key_leaves_its_stored_master_key(new_site):
    """With the built-in etcd, the member would get the key along with the new certificates."""
    site = new_site(etcd=External(), confluent=StandIns()).start(1)
    server = site.server("mgt2")
    server.revive()
    site.join(server.agent)
    record = site.key("masterkeys/mgt2")
    key_id = wait_until(lambda: site.etcd.get(record), "its key to be stored").value.split(":")[2]
    switch_off(site, server.agent)
    succeeds(site.agents[0], "rekey")
    wait_until(lambda: site.etcd.get(record).value.split(":")[2] != key_id and
               '"done"' in site.etcd.get(site.key("rekey/state")).value, "the change to end")
    stored = site.etcd.get(record).value
    site.etcd.delete(site.key(f"rekey/wrapped/{stored.split(':')[2]}/mgt2"))
    server.agent.start()
    wait_until(lambda: findings(server.agent, "key_missing"), "the key to be missed")
    holds_for(lambda: site.etcd.get(record).value == stored, 3, "the record stays")
