"""The way to etcd 3.6, which reads its members from the database file.

ETCD_35 is a release before 3.5.20, and ETCD_35_LATEST one from 3.5.26 on. Without ETCD_36 a relabelled copy of the
latter stands in for 3.6. That does not read the members from the file, so the tests do."""

import base64
import contextlib
import http.client
import json
import os
import re
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import EVENTUALLY
from harness.base.required import missing
from harness.base.wait import wait_until
from harness.etcd.cluster import etcd_version
from harness.etcd.etcdclient import b64
from harness.etcd.hosting import BuiltIn
from harness.etcd.relabelled import archived, relabelled, runs, shows
from harness.network.networks import Namespaces

pytestmark = pytest.mark.slow

PRIVATE = "https://127.0.0.1:13003"
REMEDY = "first run etcd 3.5.26 or a later 3.5 on all servers"


@pytest.fixture(name="latest")
def latest_3_5():
    return os.environ.get("ETCD_35_LATEST") or missing("no late etcd 3.5 at hand: ETCD_35_LATEST is not set")


def etcd_3_6(site, latest):
    return os.environ.get("ETCD_36") or os.path.join(relabelled(site, "3.6", latest)[0], "etcd")


def install(server, program):
    server.use_programs(os.path.dirname(program))
    return etcd_version(program)


def write(client, count):
    """On one connection, because the handshakes would take minutes."""
    address = client.urls[0].removeprefix("https://")
    connection = http.client.HTTPSConnection(address, context=client.context, timeout=EVENTUALLY)
    with contextlib.closing(connection):
        for _ in range(count):
            connection.request("POST", "/v3/kv/put", json.dumps({"key": b64("/filler")}))
            assert b"revision" in connection.getresponse().read()


def stored_members(server):
    """{(URL, whether it is a learner)} in the database file. The defragmentation drops the pages of former values."""
    server.client().call("/v3/maintenance/defragment", {}, 30)
    with open(server.etcd_path("data", "member", "snap", "db"), "rb") as f:
        found = map(json.loads, re.findall(rb'\{"id":\d+,"peerURLs":[^}]*\}', f.read()))
    return {(member["peerURLs"][0], member.get("isLearner", False)) for member in found}


def upgrade_to_3_6(site, servers, program):
    for server in servers:
        version = install(server, program)
    for server in servers:
        runs(server, version)
    site.wait_voters(3)
    for server in servers:
        assert stored_members(server) == {(f"https://{one.host.ip}:13003", False) for one in servers}
        assert not archived(server)
    site.settled(servers)
    servers[0].run("nodedefine n1")


@pytest.mark.takes(180)
def test_3_6_follows_an_early_3_5_only_by_way_of_a_late_one(new_site, latest):
    site = new_site(etcd=BuiltIn(installed=("3.5",)), network=Namespaces(), confluent=None)
    mgt1, mgt2, mgt3 = servers = site.grown(3)
    newer = etcd_3_6(site, latest)
    # After raft's snapshot no start replays the changes of the members.
    client = mgt1.client()
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda count: write(client, count), [1290] * 8))
    assert any(name.endswith(".snap") for name in os.listdir(mgt1.etcd_path("data", "member", "snap")))
    assert (PRIVATE, False) in stored_members(mgt3)

    former = mgt1.etcd.process
    install(mgt1, newer)
    shows(mgt2, "mgt1: etcd 3.6", REMEDY)
    assert former.running

    # The founder comes first, so its start corrects nothing on the others.
    for server in (mgt1, mgt2):
        runs(server, install(server, latest))
    assert (PRIVATE, False) in stored_members(mgt2)
    install(mgt2, newer)
    shows(mgt1, "mgt2: etcd 3.6", REMEDY)
    install(mgt2, latest)

    # While no early 3.5 runs, only the data tell that this server has skipped a step.
    mgt3.power_off()
    install(mgt3, newer)
    mgt3.power_on()
    shows(mgt1, "mgt3: etcd 3.6", "would read outdated members")
    assert not mgt3.etcd.running
    runs(mgt3, install(mgt3, latest))
    wait_until(lambda: (PRIVATE, False) not in stored_members(mgt3), "the founder's address in the file", every=2)
    upgrade_to_3_6(site, servers, newer)


@pytest.mark.takes(30)
def test_a_boot_does_not_skip_the_step(new_site, latest):
    site = new_site(etcd=BuiltIn(installed=("3.5",)), confluent=None)
    mgt1, _ = site.found()
    newer = etcd_3_6(site, latest)
    install(mgt1, newer)
    shows(mgt1, REMEDY)
    site.saved([mgt1])
    mgt1.power_off()
    mgt1.power_on()
    shows(mgt1, REMEDY)
    assert "etcd " + etcd_version(newer) + " is running" not in mgt1.etcd.log[0].text
    for program in (latest, newer):
        runs(mgt1, install(mgt1, program))


@pytest.mark.takes(120)
def test_a_site_comes_from_3_4(new_site, latest):
    site = new_site(network=Namespaces(), confluent=None)
    servers = site.grown(3)
    for server in servers:
        runs(server, install(server, latest))
    upgrade_to_3_6(site, servers, etcd_3_6(site, latest))


@pytest.mark.takes(90)
def test_a_founder_that_has_returned_to_loopback_leaves_it(new_site):
    """The list and the founder's files are as 3.6 and an agent of 0.4.0 have left them."""
    site = new_site(etcd=BuiltIn(installed=("3.5",)), network=Namespaces(), confluent=None)
    mgt1, mgt2, _ = servers = site.grown(3)
    founder = mgt1.etcd.status()["header"]["member_id"]
    for server in servers:
        server.term()
    mgt2.client().call("/v3/cluster/member/update", {"ID": founder, "peerURLs": [PRIVATE]})
    for key in map(site.key, ("etcd/members", "etcd/hosts/mgt1")):
        value = base64.b64decode(site.etcd.call("/v3/kv/range", {"key": b64(key)})["kvs"][0]["value"]).decode()
        site.etcd.put(key, value.replace(mgt1.host.ip, "127.0.0.1"))
    mgt1.power_off()
    shutil.rmtree(os.path.join(mgt1.state_dir, "copy"))
    config = json.dumps(mgt1.etcd.config).replace(mgt1.host.ip, "127.0.0.1")
    with open(mgt1.etcd_path("etcd.json"), "w", encoding="utf-8") as f:
        f.write(config)
    for server in reversed(servers):
        server.power_on()

    def corrected():
        listed = mgt2.client().call("/v3/cluster/member/list", {})["members"]
        return "127.0.0.1" not in json.dumps(listed) and mgt1.host.ip in mgt1.etcd.config["listen-peer-urls"]
    wait_until(corrected, "the founder to have its address again", every=0.5)
    site.wait_voters(3)
    assert mgt1.etcd.status()["header"]["member_id"] == founder
