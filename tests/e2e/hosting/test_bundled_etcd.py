"""What etc/packaging/release/patch-etcd.sh adds to the bundled etcd, which ETCD_35_LATEST names."""

import contextlib
import http.client
import os
import re
import socket
import time
import urllib.parse

import pytest

from harness.base.required import missing
from harness.base.wait import wait_until
from harness.etcd.cluster import EtcdCluster

pytestmark = pytest.mark.slow

HANDSHAKE = 10  # seconds that a connection gets for its TLS handshake
LATE = 20  # seconds by which a busy machine may close it later
BEGUN = b"\x16\x03\x01\x02\x00\x01"  # the first bytes of a client's hello
CATCH_UP = 5000  # entries of its log that a leader keeps for a voter that is behind


@pytest.fixture(name="bundled")
def find_bundled():
    return os.environ.get("ETCD_35_LATEST") or missing("the bundled etcd is not at hand: ETCD_35_LATEST is not set")


@pytest.fixture(name="cluster")
def make_cluster(bundled, tmp_path):
    cluster = EtcdCluster(str(tmp_path), size=3, binary=bundled, flags=["--snapshot-count=100", "--unsafe-no-fsync"])
    yield cluster
    cluster.shut_down()


def address(url):
    parts = urllib.parse.urlsplit(url)
    return parts.hostname, parts.port


@pytest.mark.takes(15)
def test_a_connection_without_a_handshake_is_closed_and_one_with_it_stays(new_site, bundled):
    """GHSA-6vch-q96h-7gc3: anybody who reached the client port could use up etcd's file descriptors."""
    server = new_site(confluent=None).agent("mgt1", which=None, start=False)
    server.use_programs(os.path.dirname(bundled))
    server.start()
    server.invite("mgt2")
    wait_until(server.is_active, "mgt1 to found the collective")
    wait_until(server.etcd.status, "etcd to answer at its address")

    with contextlib.ExitStack() as stack:
        client = http.client.HTTPSConnection(*address(server.etcd.url), context=server.client().context)
        stack.callback(client.close)
        client.connect()
        began = time.monotonic()
        strangers = []
        for sent in b"", BEGUN:
            strangers.append(stack.enter_context(socket.create_connection(address(server.etcd.url), HANDSHAKE + LATE)))
            strangers[-1].sendall(sent)
        for stranger in strangers:
            assert stranger.recv(1) == b""
            assert time.monotonic() - began >= HANDSHAKE
        client.request("POST", "/v3/maintenance/status", "{}")
        assert client.getresponse().status == 200


def test_the_peer_port_does_not_read_a_large_message_about_a_lease(cluster):
    with contextlib.closing(http.client.HTTPConnection(*address(cluster.members[0].peer_url))) as peer:
        peer.request("POST", "/leases", bytes(100_000))
        assert peer.getresponse().read() == b"error reading body\n"


@pytest.mark.takes(30)
@pytest.mark.needs("strace")
def test_the_folder_is_synced_after_a_received_snapshot_and_after_a_defragmentation(cluster, tmp_path):
    """A power cut can't show it here: XFS writes all earlier renames with the next sync of any file."""
    def is_synced(name):
        # The first sync that follows must be the folder's.
        found = re.search(rf'rename.*{name}"(?s:.*?)fsync\(\d+<(.*?)>', calls.read_text())
        return found and found[1].endswith("/member/snap")

    calls, behind = tmp_path / "calls", cluster.members[2]
    behind.term()
    client = cluster.client_of([cluster.wait_leader().url])
    for _ in range(CATCH_UP + 300):
        client.put("/key", "value")
    behind.enter = ["strace", "-D", "-f", "-y", "--seccomp-bpf", "-e", "trace=/rename|fsync", "-o", str(calls)]
    behind.restart()
    wait_until(lambda: is_synced(r"\.snap\.db"), "the sync of the received snapshot")
    cluster.client_of([behind.url]).call("/v3/maintenance/defragment", {})
    wait_until(lambda: is_synced(r"/db\.tmp\.\d+"), "the sync of the defragmented file")
