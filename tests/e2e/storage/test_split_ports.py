"""An external etcd with --listen-client-http-urls, which has its gateway on another port than gRPC."""

import os
import re
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.ports import free_port
from harness.base.wait import wait_until
from harness.etcd.cluster import Etcd
from harness.etcd.hosting import External

PATIENT = ("--dial-timeout=20s", "--command-timeout=20s")  # for a busy machine


class SplitEtcd(Etcd):
    """`url` is that of the gateway."""

    def __init__(self, cluster, name):
        super().__init__(cluster, name)
        self.grpc_url = f"{cluster.scheme}://127.0.0.1:{free_port()}"
        self.enter = ["env", f"ETCD_LISTEN_CLIENT_HTTP_URLS={self.url}"]

    @property
    def member_url(self):
        return self.grpc_url

    @property
    def listen_urls(self):
        return self.grpc_url


def needs_the_option(binary):
    usage = subprocess.run([binary, "--help"], capture_output=True, text=True, timeout=EVENTUALLY, check=False)
    if "listen-client-http-urls" not in usage.stdout + usage.stderr:
        pytest.skip("this version of etcd has no --listen-client-http-urls")


def restart_with(agent, *urls):
    agent.config["etcd"]["endpoints"] = list(urls)
    return agent.restart()


@pytest.mark.takes(10)
@pytest.mark.parametrize("tls", ["", "server"])
def test_the_agent_takes_the_gateway_and_etcdctl_the_other_port(new_site, etcd_of_kind, tls):
    needs_the_option(etcd_of_kind)
    site = new_site(etcd=External(3, binary=etcd_of_kind, tls=tls, make=SplitEtcd), confluent=None)
    first, second, _ = site.cluster.members
    path = {"PATH": f"{os.path.dirname(os.path.abspath(etcd_of_kind))}:{os.environ['PATH']}"}
    mgt1 = restart_with(site.agent("mgt1", name="mgt1"), first.grpc_url)
    answer = mgt1.collective("invite", "mgt2")
    assert answer.rc == 1 and "--listen-client-http-urls, this port is only for gRPC" in answer.err, answer

    restart_with(mgt1, first.url).invite("mgt2")
    wait_until(lambda: second.grpc_url in mgt1.ask("etcd_access")["endpoints"], "the ports for gRPC")
    answer = mgt1.collective("etcdctl", *PATIENT, "put", "/other", "x", env=path)
    assert (answer.rc, answer.out, answer.err) == (0, "OK\n", ""), answer
    # No endpoint leads to the second server, and its port for gRPC must not count against it.
    assert re.search(rf"{second.grpc_url} +voter, unknown", mgt1.collective("status").out)

    restart_with(mgt1, first.url.replace("127.0.0.1", "localhost"))
    wait_until(lambda: "note" in mgt1.ask("etcd_access"), "the ports for gRPC")
    answer = mgt1.collective("etcdctl", "version", env=path)
    assert "such as --endpoints " in answer.err, answer
