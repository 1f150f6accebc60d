"""What a member depends on fails: any member reports it, and the finding ends when its remedy has been applied."""

import json
import os
import shutil
import signal
import socket
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.small_disk import small_disks  # noqa: F401 (a fixture)
from harness.base.wait import holds_for, wait_until
from harness.etcd import detached
from harness.etcd.cluster import SMALL
from harness.etcd.hosting import External
from harness.member.clock import Clock
from harness.member.edits import reload
from harness.member.findings import PROMPTLY, findings, wait_finding, wait_no_finding
from harness.member.guard import Group, Guard
from harness.member.hurried import DAY, Hurried, hurried_pair
from harness.network.networks import Namespaces
from harness.standins.standin import StandIn


@pytest.fixture(scope="module", name="two")
def two_members(shared_site, tmp_path_factory):
    return hurried_pair(shared_site(etcd=External(flags=SMALL), confluent=None), tmp_path_factory.mktemp("clocks"))


def hook(member, name, script, mode=0o755):
    path = member.path("hooks.d", name)
    os.makedirs(os.path.dirname(path), mode=0o755, exist_ok=True)
    with open(path, "w", encoding="ascii") as f:
        f.write(f"#!/bin/sh\n{script}\n")
    os.chmod(path, mode)
    return path


def test_hooks(two):
    mgt1, mgt2, _ = two
    path = hook(mgt2, "manager-gained", "exit 3", 0o644)
    assert f"chmod +x {path}" in wait_finding(mgt1, "hook_refused", "mgt2")["text"]
    os.chmod(path, 0o755)
    missing = wait_finding(mgt1, "hook_missing", "mgt1")
    copy = hook(mgt1.member, "manager-gained", "exit 0")
    assert missing["text"].endswith(copy) and "from mgt2" in missing["remedy"]
    wait_no_finding(mgt1)
    mgt2.run("nodedefine n1 collective.manager=mgt2 collective.managercandidates=mgt1,mgt2")
    assert path in wait_finding(mgt1, "hook_failed", "mgt2")["text"]
    os.utime(path)
    wait_no_finding(mgt1)

    mgt2.config["hooks"] = {"timeout": 3600}
    reload(mgt2)
    mgt2.process.wait_for_line("hooks.timeout")
    hook(mgt2, "manager-lost", f"while test -e {path}; do sleep 0.1; done")
    mgt2.run("nodeattrib n1 collective.manager=mgt1")
    wait_until(lambda: mgt2.raw_show(True)["hooks"]["running"], "the hook to run")
    mgt2.run("nodeattrib n1 collective.manager=mgt2")
    wait_finding(mgt1, "hook_backlog", "mgt2")
    for name in (path, copy, mgt2.path("hooks.d/manager-lost")):
        os.remove(name)
    wait_no_finding(mgt1)


def test_configuration(two):
    mgt1, mgt2, _ = two
    mgt2.config["failover"] = {"delay": "soon"}
    reload(mgt2)
    assert "failover.delay" in wait_finding(mgt1, "config_invalid", "mgt2")["text"]
    mgt2.config["failover"] = {"delay": 7}
    mgt2.config["member"]["ttl"] = 299
    reload(mgt2)
    assert wait_finding(mgt1, "config_differs")["text"] == "mgt1 has failover.delay = 0, but mgt2 has 7"
    assert wait_finding(mgt1, "config_restart", "mgt2")["text"].endswith(" member.ttl")
    del mgt2.config["failover"]
    mgt2.config["member"]["ttl"] = 300
    reload(mgt2)
    wait_no_finding(mgt1)


def test_files_and_keys(two):
    mgt1, mgt2, _ = two
    world, bundle = mgt2.world, mgt2.path("cfg", "collective")
    os.rename(bundle, bundle + ".away")
    world.etcd.put(world.key("groups/everything/location..u"), "1")
    assert wait_finding(mgt1, "files", "mgt2")["text"].endswith(f"{bundle} is missing")
    assert "/confluent/groups/everything/location..u: " in wait_finding(mgt1, "invalid_keys")["text"]
    os.rename(bundle + ".away", bundle)
    assert mgt2.collective("etcdctl", "del", "/confluent/groups/everything/location..u").rc == 0
    wait_no_finding(mgt1)


def test_clocks_and_certificates(two):
    mgt1, mgt2, clock = two
    clock.set_wall(90)
    assert wait_finding(mgt1, "clock")["text"].startswith("the clock of mgt1 is 1m ")
    certificate = mgt2.path("srvcert.pem")
    os.rename(certificate, certificate + ".away")
    os.mkdir(certificate)
    clock.set_wall(350 * DAY)
    wait_until(lambda: "can't be renewed" in wait_finding(mgt1, "certificate", "mgt2")["text"],
               "the error", deadline=PROMPTLY)
    clock.set_wall(21 * 365 * DAY)
    assert "expired on" in wait_finding(mgt1, "authority", "mgt2")["text"]
    os.rmdir(certificate)
    clock.set_wall(0)
    assert mgt2.collective("gencert").rc == 0
    wait_no_finding(mgt1)


def test_an_external_etcd_fills_up(two):
    mgt1, mgt2, _ = two
    world = mgt2.world
    while int(world.etcd.status_at(world.cluster.members[0].url)["dbSize"]) < 13 << 20:
        world.etcd.put("/filler", "x" * 200_000)
        # it writes its database in batches
        world.etcd.call("/v3/maintenance/hash", {})
    assert "quota of 16 MiB" in wait_finding(mgt1, "etcd_quota")["text"]
    world.cluster.fill_up()
    assert "alarm disarm" in wait_finding(mgt1, "write_refused")["text"]
    assert wait_finding(Hurried(mgt2, mgt1.clocks), "writes")["level"] == "critical"
    refused = mgt2.collective("status", "--can-stop", "mgt2")
    assert refused.rc == 1 and "no node could be moved" in refused.out, refused
    world.cluster.make_room()
    wait_no_finding(mgt1)
    wait_no_finding(Hurried(mgt2, mgt1.clocks))


@pytest.mark.slow
def test_ports_that_other_programs_have(world, tmp_path):
    mgt1, mgt2, _ = hurried_pair(world, tmp_path)
    mgt2.term()
    with socket.socket() as port, socket.socket(socket.AF_UNIX) as api:
        port.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        port.bind(("127.0.0.1", mgt2.port))
        port.listen()
        api.bind(mgt2.socket)
        api.listen(1000)
        mgt2.start(wait=False)
        assert "in use" in wait_finding(mgt1, "listen", "mgt2")["text"]
        wait_finding(mgt1, "socket", "mgt2")
        assert not findings(mgt1, "member_port"), "no firewall is the cause"
    wait_no_finding(mgt1)


@pytest.mark.slow
@pytest.mark.needs("root")
def test_a_disk_fills_up(world, small_disk, tmp_path):
    clock = Clock(tmp_path)
    member = world.agent("mgt1", start=False, name="mgt1", ttl=300)
    member.env.update(clock.env)
    disk = small_disk(member)
    member.start().invite("mgt2")
    mgt1 = Hurried(member, [clock])
    wait_no_finding(mgt1)
    with open(disk.filler, "wb") as f:
        f.write(bytes(shutil.disk_usage(disk.folder).free - (2 << 20)))
    assert member.state_dir in wait_finding(mgt1, "disk_space")["text"]
    disk.fill()
    wait_finding(mgt1, "disk_full")
    member.run("nodedefine n1-n200", "location.room=" + "x" * 1000)
    wait_until(lambda: "No space left" in json.dumps(member.raw_show(True)["database"]), "the cache to fail")
    assert [row["id"] for row in findings(mgt1)] == ["disk_full"]
    disk.empty()
    wait_no_finding(mgt1)

    mount = [*member.enter, "mount", member.config_dir, "-o"]
    subprocess.run([*member.enter, "mount", "--bind", "-r", member.config_dir, member.config_dir], check=True)
    assert member.config_dir in wait_finding(mgt1, "disk_read_only")["text"]
    subprocess.run([*mount, "remount,bind,rw"], check=True)
    wait_no_finding(mgt1)


@pytest.mark.slow
@pytest.mark.needs("root")
def test_confluent_is_installed_and_then_works(world, small_disk, tmp_path):
    clock = Clock(tmp_path)
    member = world.agent("mgt1", start=False, name="mgt1", ttl=300)
    member.env.update(clock.env)
    group = Group(os.path.join(member.home, "group"))
    hardware = member.config["hardware"] = {"socket": os.path.join(member.home, "hardware.sock"), "unit": group.path,
                                            "guard": os.path.join(member.home, "guard.sock")}
    opt = small_disk(member, "/opt").folder
    member.start().invite("mgt2")
    mgt1 = Hurried(member, [clock])
    os.makedirs(f"{opt}/confluent/bin/confluent")
    assert wait_finding(mgt1, "confluent_unused")["level"] == "notice"
    member.run("nodedefine n1 collective.manager=mgt1 secret.hardwaremanagementpassword=calvin")
    wait_until(lambda: wait_finding(mgt1, "confluent_unused")["level"] == "warning", "a warning", deadline=PROMPTLY)
    program = StandIn(hardware["socket"])
    group.add(program.process)
    guard = Guard(member.program, member.config_file, hardware["guard"])
    try:
        wait_no_finding(mgt1)
        # a secret is sealed for its key in etcd
        sealed = world.etcd.get(world.key("nodes/n1/secret.hardwaremanagementpassword")).value
        world.etcd.put(world.key("nodes/n1/secret.hardwaremanagementuser"), sealed)
        assert "secret.hardwaremanagementuser" in wait_finding(mgt1, "hardware")["text"]
        member.run("nodeattrib n1 secret.hardwaremanagementuser=root")
        wait_no_finding(mgt1)
    finally:
        program.process.kill()
        guard.process.kill()
        group.remove()


@pytest.mark.slow
def test_the_etcd_user_may_only_read(new_site, tmp_path):
    world = new_site(etcd=External(auth=True), confluent=None)
    mgt1, mgt2, _ = hurried_pair(world, tmp_path)

    def grant(kind):
        answer = mgt2.collective("etcdctl", "--user", "root:rootpw", "role", "grant-permission", "app", "--prefix",
                                 kind, "/confluent/")
        assert answer.rc == 0, answer
    grant("read")
    assert "permission denied" in wait_finding(mgt1, "write_refused", "mgt1")["text"]
    assert mgt2.on_nodes("nodedefine", "n1").rc == 1
    assert findings(mgt2, "write_refused", "mgt2")
    grant("readwrite")
    wait_no_finding(mgt1)
    wait_no_finding(Hurried(mgt2, mgt1.clocks))


@pytest.mark.slow
def test_the_certificates_for_an_external_etcd_expire(new_site, tmp_path):
    """Those of the harness are valid for 10 and 30 days."""
    mgt1, _, clock = hurried_pair(new_site(etcd=External(tls="client"), confluent=None), tmp_path)
    clock.set_wall(9 * DAY)
    wait_finding(mgt1, "etcd_certificate", "mgt2")
    # The certificate of etcd's server expires on the same day.
    wait_until(lambda: any("(etcd.certificate) expires on" in row["text"]
                           for row in findings(mgt1, "etcd_certificate", "mgt2")),
               "the member's certificate", deadline=PROMPTLY)
    clock.set_wall(31 * DAY)
    wait_until(lambda: any("(etcd.ca) expired on" in row["text"] for row in findings(mgt1)),
               "the authority", deadline=PROMPTLY)
    clock.set_wall(0)
    wait_no_finding(mgt1)


@pytest.mark.slow
def test_a_member_lacks_the_key(world, tmp_path):
    mgt1, mgt2, _ = hurried_pair(world, tmp_path)
    key = world.key("rekey/state")
    assert mgt2.collective("rekey").rc == 0
    for member in (mgt1.member, mgt2):
        member.term()
    world.etcd.put(key, json.dumps({**json.loads(world.etcd.get(key).value), "key": "0badc0de", "under": "0badc0de"}))
    for member in (mgt1.member, mgt2):
        member.start()
    remedy = wait_finding(mgt1, "key_missing", "mgt2")["remedy"]
    assert mgt2.collective(*remedy.split(": collective ")[1].split()).rc == 0
    wait_no_finding(mgt1)


@pytest.mark.takes(60)
@pytest.mark.needs("root")
def test_a_voter_with_a_read_only_disk_is_not_taken_for_a_firewall(new_site, small_disk):
    site = new_site(confluent=None)
    mgt1, _ = site.grown(2)
    mgt3 = site.agent("mgt3", start=False)
    small_disk(mgt3)
    assert mgt3.start().join(mgt1, mgt1.invite("mgt3")).rc == 0
    site.wait_voters(3)
    subprocess.run([*mgt3.enter, "mount", "--bind", "-r", mgt3.etcd_folder, mgt3.etcd_folder], check=True)
    os.kill(mgt3.etcd.process.pid, signal.SIGKILL)

    def no_firewall():
        out = mgt1.collective("status", "--all").out
        assert "firewall" not in out and "MTU" not in out, out
        return True
    holds_for(no_firewall, 25, "no cause in the network is named", every=1)
    wait_finding(mgt1, "disk_read_only", "mgt3")


def nft(server, *words):
    subprocess.run([*server.host.enter, "nft", *words], check=True, capture_output=True, timeout=EVENTUALLY)


@pytest.mark.takes(60)
@pytest.mark.needs("nft")
def test_faults_around_the_built_in_etcd_in_real_time(new_site):
    """The firewall lets established connections pass, so everything goes on for now."""
    site = new_site(network=Namespaces(), confluent=None)
    mgt1, mgt2, mgt3 = site.grown(3)
    key = site.key("etcd/snapshot")
    wait_until(lambda: json.loads(site.etcd.get(key).value)["copy"] if site.etcd.get(key) else None, "a snapshot")
    wait_no_finding(mgt3)

    nft(mgt2, "add table inet filter; add chain inet filter input { type filter hook input priority 0; }; "
              "add rule inet filter input tcp dport { 13001, 13003 } tcp flags syn drop")
    folder = mgt1.etcd_path("snapshots")
    os.rename(folder, folder + ".away")
    with open(folder, "w", encoding="ascii"):
        site.etcd.delete(key)
    (supervisor,) = detached.find(mgt3.home, detached.SUPERVISOR)
    os.kill(supervisor.pid, signal.SIGSTOP)
    try:
        mgt3.restart()
        wanted = {"member_port", "etcd_port", "snapshot_failed", "etcd_start"}

        def reported():
            assert wanted <= {row["id"] for row in findings(mgt2)}, findings(mgt2)
            return True
        wait_until(reported, "all faults to be reported", deadline=PROMPTLY)
    finally:
        os.kill(supervisor.pid, signal.SIGCONT)
    assert "port 13003/tcp of etcd on mgt2" in wait_finding(mgt2, "etcd_port", "mgt1")["text"]
    assert wait_finding(mgt1, "etcd_port", "mgt1")["peer"] == "mgt2"
    remedy = wait_finding(mgt2, "member_port", "mgt1")["remedy"]
    assert "on mgt2: " in remedy and "13001" in remedy
    nft(mgt2, "insert rule inet filter input tcp dport { 13001, 13002, 13003 } accept")
    os.remove(folder)
    wait_no_finding(mgt3, deadline=EVENTUALLY)
