"""What etc/packaging/release/patch-etcd.sh adds to the bundled etcd, which ETCD_35_LATEST names."""

import contextlib
import http.client
import os
import socket
import time
import urllib.parse

import pytest

from harness.base.required import missing
from harness.base.wait import wait_until

pytestmark = pytest.mark.slow

HANDSHAKE = 10  # seconds that a connection gets for its TLS handshake
LATE = 20  # seconds by which a busy machine may close it later
BEGUN = b"\x16\x03\x01\x02\x00\x01"  # the first bytes of a client's hello


def address(url):
    parts = urllib.parse.urlsplit(url)
    return parts.hostname, parts.port


@pytest.mark.takes(15)
def test_a_connection_without_a_handshake_is_closed_and_one_with_it_stays(new_site):
    """GHSA-6vch-q96h-7gc3: anybody who reached the client port could use up etcd's file descriptors."""
    bundled = os.environ.get("ETCD_35_LATEST") or missing("the bundled etcd is not at hand: ETCD_35_LATEST is not set")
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
