"""An etcd with low limits, behind a proxy, or with credentials that change: it is used, or status quotes the error."""

import os
import subprocess

import pytest

from harness.base.paths import TOP
from harness.base.ports import free_port
from harness.base.process import Process
from harness.base.wait import wait_until
from harness.etcd.hosting import External
from harness.member.edits import reload
from harness.member.findings import findings, wait_finding, wait_no_finding
from harness.member.hurried import DAY, hurried_pair

MANUAL = os.path.join(TOP, "docs", "reference", "etcd.md")
OF_MGT2 = "collective.manager=mgt2 collective.managercandidates=mgt1,mgt2"


def lose(member):
    member.kill()
    member.world.end_lease(member)


def wait_moved(world, count):
    wait_until(lambda: list(world.managers().values()) == ["mgt1"] * count, "all nodes to move")


def change_key(world, member, count):
    """The command also succeeds if the change is still under way."""
    def sealed():
        return {key.value for key in world.etcd.list(world.key("nodes/")) if "/secret." in key.key}
    former = sealed()
    assert len(former) == count
    answer = member.collective("rekey")
    assert answer.rc == 0, answer
    wait_until(lambda: len(sealed() - former) == count, "all secrets to be sealed again")


@pytest.mark.parametrize("flag", ["--max-txn-ops=64", "--max-txn-ops=32", "--max-request-bytes=12000"])
def test_batches_shrink_to_the_limits_of_etcd(new_site, flag):
    world = new_site(etcd=External(flags=[flag]), confluent=None)
    mgt1, mgt2 = world.collective(2)
    mgt2.run(f"nodedefine n1-n150 {OF_MGT2} info.note={'x' * 500}")
    mgt2.run("nodeattrib n1", *(f"custom.a{number}=x" for number in range(70)))
    assert len({key.mod_revision for key in world.etcd.list(world.key("nodes/n1/custom."))}) == 1
    assert "batches are limited" in mgt2.text
    lose(mgt2)
    wait_moved(world, 150)
    assert not findings(mgt1, "etcd_refusal")


@pytest.mark.slow
def test_a_migration_and_a_change_of_the_key_within_low_limits(new_site):
    mgt1, _ = new_site(confluent=None).grown(2)
    external = new_site(etcd=External(flags=["--max-txn-ops=32"]), confluent=None)
    mgt1.run("nodedefine n1-n100 collective.manager=mgt1 secret.hardwaremanagementpassword=calvin")
    mgt1.config["etcd"].update(endpoints=[external.cluster.members[0].url], allow_loopback=True)
    mgt1.restart()
    wait_until(mgt1.is_active, "mgt1 to be active")
    answer = mgt1.collective("migrate", "external")
    assert answer.rc == 0, answer
    change_key(external, mgt1, 100)
    assert len(external.managers()) == 100


def test_a_change_of_the_key_within_a_low_limit_of_bytes(new_site):
    world = new_site(etcd=External(flags=["--max-request-bytes=12000"]), confluent=None)
    mgt1, _ = world.found()
    mgt1.run(f"nodedefine n1-n60 secret.hardwaremanagementpassword={'x' * 200}")
    change_key(world, mgt1, 60)


class Nginx:
    """In front of the etcd of a world."""

    def __init__(self, world, folder):
        self.folder, self.port, self.process = folder, free_port(), None
        self.etcd = world.cluster.members[0].url
        self.url = f"http://127.0.0.1:{self.port}"
        self.client = world.cluster.client_of([self.url])

    def start(self, settings):
        self.stop()
        paths = "".join(f"{kind}_temp_path {self.folder}/{kind};"
                        for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (self.folder / "nginx.conf").write_text(
            f"daemon off; master_process off; pid {self.folder}/pid; events {{}} http {{ access_log off; {paths}"
            f"server {{ listen 127.0.0.1:{self.port}; location / {{ proxy_pass {self.etcd}; {settings} }} }} }}")
        self.process = Process("nginx", ["nginx", "-e", "stderr", "-c", str(self.folder / "nginx.conf")])
        wait_until(self.client.revision, "nginx to serve")

    def stop(self):
        if self.process:
            self.process.kill()


@pytest.fixture(name="nginx")
def nginx_of_world(world, tmp_path):
    proxy = Nginx(world, tmp_path)
    yield proxy
    proxy.stop()


def pair_behind(world, nginx):
    """Both use nginx with the settings of the manual, which are returned, too."""
    with open(MANUAL, encoding="utf-8") as f:
        settings = f.read().split("proxy_pass ")[1].split(";", 1)[1].split("}")[0]
    nginx.start(settings)
    mgt1, mgt2 = members = [world.agent(name, start=False, name=name) for name in ("mgt1", "mgt2")]
    for member in members:
        member.config["etcd"]["endpoints"] = [nginx.url]
        member.start()
    assert mgt2.join(mgt1, mgt1.invite("mgt2")).rc == 0
    world.settled(members)
    return mgt1, mgt2, settings


@pytest.mark.slow
@pytest.mark.needs("nginx")
def test_a_proxy_that_buffers(world, nginx):
    mgt1, mgt2, settings = pair_behind(world, nginx)
    wait_no_finding(mgt1)
    nginx.start("")
    mgt2.restart()

    def explained(member):
        out = member.collective("status", "--all").out
        assert f"{nginx.url}: watch: creation timed out" in out and "proxy_buffering off" in out, out
        return out
    for member in (mgt1, mgt2):
        assert "MTU" not in wait_until(lambda m=member: explained(m), "the error of the watch")
    nginx.start(settings)
    wait_no_finding(mgt1)


@pytest.mark.slow
@pytest.mark.needs("nginx")
def test_a_proxy_that_limits_requests(world, nginx):
    _, mgt2, _ = pair_behind(world, nginx)
    nginx.start("proxy_buffering off; client_max_body_size 16k;")
    mgt2.run("nodedefine n1-n50 info.note=" + "x" * 1000)
    refused = mgt2.on_nodes("nodeattrib", "n1", *(f"custom.a{number}=" + "x" * 1000 for number in range(20)))
    assert refused.rc != 0 and "HTTP status 413" in refused.err, refused


@pytest.mark.slow
def test_a_refusal_that_repeats_is_shown(world):
    """The pulse and the findings still fit into a transaction, but no move does."""
    mgt1, mgt2 = world.collective(2)
    mgt2.run(f"nodedefine n1-n5 {OF_MGT2}")
    world.cluster.flags.append("--max-txn-ops=4")
    world.cluster.members[0].restart()
    lose(mgt2)
    assert "etcdserver: too many operations in txn request" in wait_finding(mgt1, "etcd_refusal", "mgt1")["text"]
    assert "etcd refuses" in wait_finding(mgt1, "waiting")["remedy"]
    world.cluster.flags.pop()
    world.cluster.members[0].restart()
    wait_moved(world, 5)
    wait_no_finding(mgt1, "etcd_refusal")


def test_a_server_certificate_expires_and_is_renewed(new_site, tmp_path):
    """That of the harness is valid for 10 days. The connections of the agents stay open."""
    world = new_site(etcd=External(tls="server"), confluent=None)
    mgt1, mgt2, clock = hurried_pair(world, tmp_path)
    clock.set_wall(9 * DAY)
    url = mgt2.config["etcd"]["endpoints"][0]
    assert f"server certificate of etcd at {url} expires on" in wait_finding(mgt2, "etcd_certificate", "mgt2")["text"]
    wait_finding(mgt1, "etcd_certificate", "mgt2")
    subprocess.run("openssl x509 -req -in server.csr -CA ca.pem -CAkey ca.key -days 25 -extfile server.ext "
                   "-out server.pem".split(), cwd=world.cluster.authority.folder, check=True, capture_output=True)
    wait_no_finding(mgt1, "etcd_certificate")


def test_a_reload_reads_the_password_again(new_site):
    world = new_site(etcd=External(auth=True), confluent=None)
    mgt1, _ = world.found()
    world.etcd.call("/v3/auth/user/changepw", {"name": "app", "password": "another-one"})
    mgt1.process.wait_for_line("authentication failed")
    mgt1.use_password("app", "another-one")
    reload(mgt1)
    mgt1.process.wait_for_line("has a new password")
    wait_until(mgt1.has_quorum, "quorum")
    mgt1.run("nodedefine n1")
    assert "another-one" not in mgt1.text
