"""collective check, and those of its tests that run by themselves."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import time

import pytest

from harness import EVENTUALLY
from harness.base.required import missing
from harness.base.wait import wait_until
from harness.confluent.real import CONFLUENT
from harness.deployment.deploying import DeadMount, Deployers, run
from harness.etcd import detached
from harness.member.findings import wait_finding, wait_no_finding
from harness.network.keepalived import HEALTH, mount_configuration
from harness.releases import released

pytestmark = pytest.mark.confluent


def check(agent, *options):
    answer = agent.collective("check", "--json", *options)
    report = json.loads(answer.out)
    assert answer.rc == (0 if report["ok"] else 1), answer
    return report


def found(report):
    return sorted((finding["id"], finding["member"]) for finding in report["findings"])


def results(report):
    return {test["name"]: test["result"] for test in report["tests"]}


def expect_finding(wanted, report, member="", text=""):
    assert any((f["id"], f["member"]) == (wanted, member) and text in f["text"] for f in report["findings"]), report


def wait_ok(agent):
    def is_ok():
        report = check(agent)
        assert found(report) == []
        return report
    return wait_until(is_ok, "the check to find nothing")


def start(make_site, etcd, **kwargs):
    site = make_site(etcd=etcd, confluent=Deployers(**kwargs))
    site.confluents.start()
    assert results(wait_ok(site.agents[0])) == {
        "members": "ok", "programs": "ok", "files": "skipped", "initialize": "skipped", "images": "skipped",
        "services": "skipped", "pending": "skipped", "names": "skipped", "bmcs": "skipped"}
    site.confluents.deploy()
    return site


@pytest.fixture(name="shared", scope="module")
def make_shared(shared_site, any_etcd):
    return start(shared_site, any_etcd)


@pytest.fixture(name="dep")
def make_site(shared):
    yield shared
    shared.confluents.restore()


@pytest.fixture(name="shared_stand_ins", scope="module")
def make_shared_stand_ins(shared_site, any_etcd, request):
    return start(shared_site, any_etcd, real=False) if CONFLUENT else request.getfixturevalue("shared")


@pytest.fixture(name="stand_ins")
def make_stand_ins(shared_stand_ins):
    yield shared_stand_ins
    shared_stand_ins.confluents.restore()


@pytest.mark.smoke
def test_a_site_that_is_set_up_is_ok_on_each_member_and_many_may_ask_at_once(dep):
    for server in dep.servers:
        for name in ("private/identity_files", ".ansible"):
            (server.files / name).mkdir(parents=True)
            (server.files / name / server.title).touch()
    with concurrent.futures.ThreadPoolExecutor(9) as pool:
        for report in pool.map(check, dep.agents * 3):
            assert found(report) == [] and all(m["checked"] and m["compared"] for m in report["members"])
            assert set(results(report).values()) == {"ok", "skipped"} and results(report)["services"] == "ok"
    answer = dep.agents[1].collective("check")
    assert answer.rc == 0 and answer.out.startswith("Check is OK\n")
    assert f"mgt3    yes      {server.version}" in answer.out
    assert dep.agents[0].collective("check", "--timeout", "1").rc == 2
    assert dep.agents[0].collective("check", "--socket", dep.folder + "/none").rc == 3


def test_the_paths_that_differ_are_named_with_their_members(dep):
    one, two, three = dep.servers
    for server in dep.servers:
        packages = server.files / "distributions/alma/Packages"
        packages.mkdir(parents=True)
        for number in range(300):
            (packages / f"p{number}.rpm").touch()
        # reading it whole would take minutes
        with open(server.files / "public/os/tiny/root.img", "wb") as image:
            image.seek(1 << 40)
            image.write(b"b" if server is two else b"a")
    (three.files / "distributions/alma/Packages/p77.rpm").unlink()
    (two.files / "public/os/tiny/profile.yaml").write_text("tinY")
    (three.files / "public/os/tiny/profile.yaml").unlink()
    one.add_profile("new")
    two.add_profile("new", ["boot.ipxe"])
    os.mkfifo(os.fsencode(one.files) + b"/public/\x1b[2J\xff%")
    report = check(three.agent)
    expect_finding("files_differ", report, text="6 paths")
    assert len(report["findings"]) == 1 and results(report)["files"] == "failed"
    assert [(d["path"], d["versions"], d["missing"]) for d in report["differences"]] == [
        ("distributions/alma/Packages/p77.rpm", [["mgt1", "mgt2"]], ["mgt3"]),
        ("public/%1B[2J%FF%25", [["mgt1"]], ["mgt2", "mgt3"]),
        ("public/os/new", [["mgt1", "mgt2"]], ["mgt3"]),
        ("public/os/new/boot.img", [["mgt1"]], ["mgt2"]),
        ("public/os/tiny/profile.yaml", [["mgt1"], ["mgt2"]], ["mgt3"]),
        ("public/os/tiny/root.img", [["mgt1", "mgt3"], ["mgt2"]], [])]
    assert "    public/os/tiny/profile.yaml: one version on mgt1; another on mgt2; missing on mgt3\n" in \
        one.agent.collective("check").out
    for number in range(250):
        (one.files / f"public/extra{number}").touch()
    assert " more; --json lists" in one.agent.collective("check").out


def test_keys_and_boot_images_are_tested_on_each_member(dep):
    one, two, three = dep.servers
    shutil.rmtree(one.etc / "ssh")
    two.make_ssh_key("ca", "the master key from before it joined")
    (two.etc / "ssh/automation").chmod(0o644)
    (three.site / "confluent_uuid").write_text("another\n")
    os.utime(three.files / "public/os/tiny/boot.img", (1, 1))
    report = check(one.agent)
    expect_finding("not_initialized", report, "mgt1", "ssh/ca")
    expect_finding("ssh_key", report, "mgt2", "ssh/ca")
    expect_finding("foreign_keys", report, "mgt2", "public/site/ssh/mgt2.ca")
    expect_finding("ssh_key_mode", report, "mgt2", "ssh/automation")
    expect_finding("site_uuid", report, "mgt3", "another")
    expect_finding("site_archive", report, "mgt3", "confluent_uuid")
    expect_finding("boot_image", report, "mgt3", "tiny")
    expect_finding("files_differ", report)
    assert len(report["findings"]) == 8


@pytest.mark.parametrize("geometry", ["-t 20", "-t 2000", "-t 2000 -F"], ids=["FAT12", "FAT16", "FAT32"])
def test_an_older_boot_image_counts_only_if_its_keys_differ(dep, geometry):
    def is_reported():
        one.pack()
        return "boot_image" in [finding["id"] for finding in check(one.agent)["findings"]]

    if not shutil.which("mformat"):
        missing("mtools is not installed")
    one = dep.servers[0]
    profile, key = one.files / "public/os/tiny", one.site / "ssh/site.alice.rootpubkey"
    image = profile / "boot.img"
    key.write_text("first")
    one.pack()
    (profile / "boot/kernel").write_bytes(bytes(500_000))
    run("mformat", "-C", "-i", image, "-r", "16", "-d", "1", "-s", "32", "-h", "4", *geometry.split(), "::")
    run("mcopy", "-i", image, "-s", profile / "boot/kernel", profile / "boot/initramfs", "::")
    os.utime(image, (1, 1))
    assert not is_reported()
    key.write_text("other")
    assert is_reported()
    key.unlink()
    assert is_reported()


def test_keys_of_a_server_that_is_no_member_are_reported_until_the_archive_is_packed_again(dep):
    def reported():
        return {name for finding in check(one.agent)["findings"] if finding["id"] == "nonmember_keys"
                for name in finding["text"].split(": ")[1].split(", ")}

    one = dep.servers[0]
    gone = {"ssh/mgt.ca", "tls/mgt.pem", "ssh/mgt11.rootpubkey", "ssh/mgt1.old.automationpubkey"}
    for name in (*gone, "tls/company.pem", "ssh/site.alice.rootpubkey", "ssh/README"):
        shutil.copy(one.site / ("tls/mgt1.pem" if name.endswith(".pem") else "ssh/mgt1.ca"), one.site / name)
    run("openssl", "req", "-x509", "-key", one.etc / "tls/key.pem", "-out", one.site / "tls/sn1.pem",
        "-subj", "/CN=Confluent TLS Certificate authority (sn1)")
    gone.add("tls/sn1.pem")
    one.pack()
    expect_finding("nonmember_keys", check(dep.agents[1]), "mgt1")
    assert reported() == gone
    for name in gone:
        (one.site / name).unlink()
    assert reported() == {f"{name} in initramfs.cpio" for name in gone - {"tls/mgt.pem"}}
    one.pack()
    assert not reported()


def test_a_member_without_any_file_is_not_initialized(dep):
    shutil.rmtree(dep.servers[2].files)
    report = check(dep.agents[2])
    assert found(report) == [("files_differ", ""), ("not_initialized", "mgt3")]
    assert report["differences"] == [{"path": "public", "missing": ["mgt3"], "versions": [["mgt1", "mgt2"]]}]


@pytest.mark.takes(15)
@pytest.mark.parametrize("has_files", [True, False])
def test_a_member_that_can_offer_no_boot_need_not_be_initialized(dep, has_files):
    def reported():
        status = one.agent.collective("status", "--wait", "--timeout", "0", "--json")
        return {finding["id"] for finding in json.loads(status.out)["findings"]} & {"not_initialized", "site_differs"}

    one, _, three = dep.servers
    shutil.rmtree(three.etc / "ssh" if has_files else three.files)
    three.close(443)
    one.agent.run("nodedefine served collective.managercandidates=mgt1,mgt2 collective.manager=mgt1")
    try:
        wait_ok(one.agent)
        wait_until(lambda: not reported(), "the status to accept it")
        for change in ("collective.managercandidates=mgt[1:3]", "-c collective.managercandidates"):
            one.agent.run(f"nodeattrib served {change}")
            wait_until(reported, "the warning")
            expect_finding("not_initialized", check(one.agent), "mgt3")
    finally:
        one.agent.run("noderemove served")


def test_services_are_asked_what_a_node_asks(dep):
    one, two, three = dep.servers
    one.close(443)
    one.close(69)
    two.api, two.boot_files = 503, ()
    three.show_certificate(one)
    assert "tftp" not in dict(found(check(one.agent))), "no node may use PXE"
    one.agent.run("nodedefine pxe deployment.useinsecureprotocols=firmware")
    report = check(one.agent)
    one.agent.run("noderemove pxe")
    expect_finding("web_server", report, "mgt1", "refused")
    expect_finding("tftp", report, "mgt1", "port 69")
    expect_finding("web_server", report, "mgt2", "/confluent-api/ returns status 503")
    expect_finding("tftp", report, "mgt2", "refuses confluent/x86_64/ipxe")
    expect_finding("web_certificate", report, "mgt3", three.agent.host.ip)
    assert len(report["findings"]) == 5
    finding = wait_finding(two.agent, "web_server", "mgt1", deadline=EVENTUALLY)
    assert finding["text"].endswith("nothing is listening on port 443")


# As after an upgrade: confluent offers further files, and the TFTP folder is still that of version 3.
UPGRADED = """
mount -t tmpfs none /opt; mount -t tmpfs none /var/lib
mkdir -p /opt/confluent/lib/python/confluent/discovery/protocols /var/lib/tftpboot/confluent/x86_64
touch /var/lib/tftpboot/confluent/x86_64/ipxe.efi /var/lib/tftpboot/confluent/x86_64/ipxe.kkpxe
printf "name = b'confluent/%s'\\n" x86_64/ipxe.kkpxe x86_64/ipxe-shim.efi aarch64/ipxe-shim.efi \\
    >/opt/confluent/lib/python/confluent/discovery/protocols/pxe.py
"""


@pytest.mark.stand_in
def test_the_boot_files_are_those_that_the_installed_confluent_offers(stand_ins):
    def problems():
        return {f["id"]: f["text"] for f in check(one.agent)["findings"] if f["id"] in ("boot_files", "tftp")}

    one, two, _ = stand_ins.servers
    two.boot_files = "ipxe.efi", "ipxe.kkpxe"
    two.shell(UPGRADED)
    try:
        one.agent.run("nodedefine pxe")
        assert problems() == {}, "no node may use PXE"
        one.agent.run("nodeattrib pxe deployment.useinsecureprotocols=firmware")
        assert one.agent.collective("status", "--wait", "--timeout", "1").rc != 0
        assert wait_finding(one.agent, "boot_files", "mgt2")["text"].endswith("offers: confluent/x86_64/ipxe-shim.efi")
        two.shell("touch /var/lib/tftpboot/confluent/x86_64/ipxe-shim.efi")
        assert problems()["tftp"].endswith("mgt2: the server refuses confluent/x86_64/ipxe-shim.efi")
        two.shell("mkdir /opt/confluent/lib/ipxe; touch /opt/confluent/lib/ipxe/ipxe-aarch64.efi")
        assert problems() == {"boot_files": "the TFTP folder of mgt2 lacks boot files that confluent offers: "
                                            "confluent/aarch64/ipxe-shim.efi"}
    finally:
        two.shell("umount /opt /var/lib")
        one.agent.run("noderemove pxe")
    assert one.agent.collective("status", "--wait").rc == 0


def test_the_last_candidate_that_serves_a_node_is_not_stopped(dep):
    def refusal(*options):
        answer = json.loads(two.agent.collective("status", "--can-stop", "mgt1", "--json", *options).out)
        return "\n".join(f"{reason['id']}: {reason['text']}" for reason in answer["reasons"])

    one, two, three = dep.servers
    one.agent.run("nodedefine any")
    one.agent.run("nodedefine rack collective.managercandidates=mgt1,mgt2 deployment.useinsecureprotocols=firmware")
    one.agent.run("nodedefine other collective.managercandidates=mgt2,mgt3")
    try:
        assert one.agent.collective("status", "--wait", "--ignore", "unmanaged").rc == 0
        two.close(69)
        assert re.search(r"^unserved: 1 node .*: rack .*\n.* PXE from mgt2", refusal())
        two.close(443)
        three.api = 503
        assert re.search(r"^unserved: 2 nodes .*: any,rack .*\n.* of mgt2 .*refused.*\n.* of mgt3 .*503$", refusal())
        answer = one.agent.collective("drain", "mgt1", "--stop")
        assert answer.rc == 1 and "no other candidate serves them" in answer.out + answer.err, answer
        assert refusal("--force") == ""
        three.api = None
        three.show_certificate(one)
        assert "reject the certificate of the web server of mgt3" in refusal()
        one.close(443)
        assert refusal() == "", "a server that does not serve either may be rebooted"
        for server in dep.servers:
            server.serve()
        wait_until(lambda: refusal() == "", "the stop to be allowed")
    finally:
        one.agent.run("noderemove any,rack,other")


@pytest.mark.stand_in
def test_a_stop_is_decided_alike_beside_a_member_of_the_last_release(stand_ins):
    def restart_mgt2(old):
        released.use_released(two.agent, old).restart()
        stand_ins.settled(stand_ins.agents)
        wait_until(lambda: refusals() == [""] * 4, "all stops to be allowed")

    def refusals():
        """Each release decides on a stop of the other one, and on its own."""
        answers = [json.loads(asker.agent.collective("status", "--can-stop", name, "--json").out)
                   for asker in (one, two) for name in ("mgt1", "mgt2")]
        return ["\n".join(reason["text"] for reason in answer["reasons"]) for answer in answers]

    one, two, _ = stand_ins.servers
    one.agent.run("nodedefine rack collective.managercandidates=mgt1,mgt2")
    try:
        restart_mgt2(old=True)
        for broken, expected in ((two, [True, False] * 2), (one, [False, True] * 2)):
            broken.close(443)
            texts = refusals()
            assert texts[:2] == texts[2:]
            assert [f"the web server of {broken.title} does not serve nodes" in text for text in texts] == expected
            broken.serve()
    finally:
        stand_ins.confluents.restore()
        restart_mgt2(old=False)
        one.agent.run("noderemove rack")


@pytest.mark.stand_in
def test_the_last_server_that_offers_a_boot_or_holds_the_floating_addresses_is_not_stopped(stand_ins):
    def refusal():
        answer = json.loads(one.agent.collective("status", "--can-stop", "mgt3", "--json").out)
        return "\n".join(reason["text"] for reason in answer["reasons"] if reason["id"] == "unserved")

    def run_keepalived(server):
        server.shell("echo $1 >/run/keepalived.pid", server.agent.process.pid)

    one, two, three = stand_ins.servers
    one.agent.run("nodedefine rack collective.managercandidates=mgt2,mgt3")
    for server in (two, three):
        server.shell(mount_configuration(server.agent, "10.88.0.1/24", script=HEALTH, named="10.88.0.1"))
        server.shell("mount -n -t tmpfs none /run")
    try:
        run_keepalived(three)
        assert "keepalived does not run on mgt2" in refusal()
        run_keepalived(two)
        wait_until(lambda: refusal() == "", "the stop to be allowed")
        two.close(67)
        assert "mgt2 is not listening for nodes on UDP port 67" in refusal()
    finally:
        for server in (two, three):
            server.shell("umount -l /etc /run")
        one.agent.run("noderemove rack")
    wait_no_finding(one.agent, "keepalived_missing")


@pytest.mark.stand_in
def test_a_port_at_which_confluent_does_not_listen_is_named(stand_ins):
    one, _, three = stand_ins.servers
    three.close(4011)
    one.agent.run("nodedefine pxe deployment.useinsecureprotocols=firmware")
    report = check(one.agent)
    one.agent.run("noderemove pxe")
    expect_finding("boot_ports", report, "mgt3", "4011")
    assert len(report["findings"]) == 1


@pytest.mark.stand_in
def test_floating_addresses_have_to_be_in_the_certificate_and_not_those_of_members(stand_ins):
    one, _, three = stand_ins.servers
    three.shell(mount_configuration(three.agent, "10.88.0.1/24", three.agent.host.ip))
    try:
        report = check(one.agent)
    finally:
        three.shell("umount -l /etc")
    expect_finding("floating_certificate", report, "mgt3", "lacks 10.88.0.1, which")
    expect_finding("floating_member", report, "mgt3", three.agent.host.ip)
    assert len(report["findings"]) == 2


@pytest.mark.stand_in
@pytest.mark.parametrize("named", ["", "10.88.0.1"], ids=["fixed", "floating"])
def test_a_server_with_keepalived_has_to_name_a_floating_address(stand_ins, named):
    one, _, three = stand_ins.servers
    three.shell(mount_configuration(three.agent, "10.88.0.1/24", script=HEALTH, named=named))
    try:
        report = check(one.agent)
    finally:
        three.shell("umount -l /etc")
    if named:
        assert found(report) == [("floating_certificate", "mgt3")]
    else:
        expect_finding("floating_unused", report, "mgt3", "not to one of 10.88.0.1")


@pytest.mark.takes(40)
@pytest.mark.stand_in
def test_keepalived_and_roles_that_only_some_members_have_are_named(stand_ins):
    one, two, three = stand_ins.servers
    rules = [server.etc / "authorization.yaml" for server in (one, two)]
    mark = pathlib.Path(three.agent.path("floating"))
    for path in rules:
        path.write_text("deniedbyrole: {Operator: {delete: ['/node*']}}\n")
    three.shell(mount_configuration(three.agent, "10.88.0.1/24", script=HEALTH))
    three.shell("mount -n -t tmpfs none /run; echo $1 >/run/keepalived.pid", three.agent.process.pid)
    try:
        wait_until(lambda: wait_finding(one.agent, "roles_differ")["text"].endswith(
            "one set on mgt1, mgt2; none on mgt3"), "all members to have read their files")
        assert wait_finding(three.agent, "keepalived_missing", "mgt2")["text"].endswith("but runs on mgt3")
        assert mark.read_text(encoding="ascii") == "10.88.0.1"
    finally:
        three.shell("umount -l /etc /run")
        for path in rules:
            path.unlink()
    for name in ("roles_differ", "keepalived_missing"):
        wait_no_finding(one.agent, name)
    assert not mark.exists(), "the addresses were removed on purpose"
    # A restored server has the file, but has never seen the addresses.
    mark.write_text("10.88.0.1", encoding="ascii")
    assert str(mark) in wait_finding(one.agent, "keepalived_missing", "mgt3")["remedy"]
    mark.unlink()
    wait_no_finding(one.agent, "keepalived_missing")


def test_pending_nodes_that_cannot_boot_are_named(dep):
    agent = dep.agents[0]
    for server in dep.servers:
        server.add_profile("pxe", ["boot.ipxe"])
    dep.servers[0].add_profile("local")
    agent.run("nodegroupdefine p deployment.pendingprofile=tiny deployment.useinsecureprotocols=firmware id.uuid=u{n1}")
    agent.run("nodedefine p[1:600] groups=p")
    for line in ("p1 deployment.pendingprofile=local", "p3 id.uuid= net.a.hwaddr=02:00:00:00:00:0A",
                 "p4 collective.managercandidates=gone", "p5 deployment.useinsecureprotocols=never",
                 "p6 deployment.useinsecureprotocols=never deployment.pendingprofile=pxe",
                 "p7 deployment.pendingprofile=local collective.managercandidates=mgt1",
                 "p8 custom.heads=mgt1", "p8 collective.managercandidates={custom.heads}", "p8 custom.heads=mgt[1"):
        agent.run("nodeattrib " + line)
    agent.run("nodedefine twin groups=everything net.hwaddr=02:00:00:00:00:0a")
    agent.run("nodedefine p601 deployment.pendingprofile=tiny deployment.useinsecureprotocols=always")
    # the real confluent answers no web request while it takes so many nodes
    for server in dep.servers:
        server.has("p601", "deployment.pendingprofile", "tiny")
        server.wait_idle()
    report = check(agent)
    agent.run("noderemove p,p601,twin")
    # Removing them keeps confluent 4 as busy as defining them, and each look at its nodes adds to its work.
    for server in dep.servers:
        wait_until(lambda s=server: not any(re.fullmatch(r"p\d+", node) for node in s.state()["nodes"]),
                   f"{server} to have none of the nodes", every=1)
        server.wait_idle()
    expect_finding("pending_profile", report, text="has a profile without boot files: p1 (local on mgt2, mgt3)")
    expect_finding("pending_unknown", report, text=": p601")
    expect_finding("pending_twin", report, text="twin (02:00:00:00:00:0a of p3)")
    expect_finding("pending_candidates", report, text=": p4")
    expect_finding("pending_invalid", report, text="1 pending node has invalid candidates (p8): ")
    expect_finding("pending_https", report, text=": p5")
    expect_finding("pending_pxe", report, text=": p6 (pxe)")
    assert report["pending"] == 601 and len(report["findings"]) == 8


def test_what_is_installed_and_what_root_may_not_read(dep):
    one, two, _ = dep.servers
    for server in dep.servers:
        (server.files / "private/os/tiny").mkdir(parents=True)
    for server, version in ((one, "1.5.70-py3.9.egg"), (two, "1.6.2.dist")):
        server.shell("mount -t tmpfs none /opt; mount -t tmpfs none /etc/profile.d; cd /opt; "
                     "mkdir -p confluent/bin confluent/lib/python/pyghmi-$1-info; "
                     "touch confluent/bin/collective /etc/profile.d/confluent_env.sh", version)
    two.shell("touch /etc/profile.d/zz-collective.sh")
    try:
        with contextlib.closing(DeadMount(two, two.files / "private", owner=913)):
            report = check(one.agent)
    finally:
        for server in (one, two):
            server.shell("umount /opt /etc/profile.d")
    expect_finding("versions", report, text="pyghmi: 1.5.70 on mgt1; 1.6.2 on mgt2")
    expect_finding("command_path", report, "mgt1")
    expect_finding("files_denied", report, "mgt2", "private: Permission denied")
    assert results(report)["files"] == "ok" and len(report["findings"]) == 3


@pytest.mark.takes(4)
def test_a_member_that_is_down_is_never_ok(world):
    first, _ = world.found()
    assert check(first)["ok"] and set(results(check(first)).values()) == {"ok", "skipped"}
    second = world.add(first, "mgt2")
    world.settled([first, second])
    second.kill()
    report = check(first)
    assert not report["ok"] and results(report)["files"] == "unknown"
    expect_finding("unchecked", report, "mgt2")


@pytest.mark.takes(25)
def test_members_that_are_cut_off_stopped_or_slow(dep):
    one, two, three = dep.agents
    dep.wire.between([two.host], [three.host], down=True)
    report = check(one)
    expect_finding("unreached", report, "mgt2", "mgt3")
    expect_finding("unreached", report, "mgt3", "mgt2")
    dep.wire.heal()
    many = dep.servers[1].files / "many"
    many.mkdir()
    with open(many / "0", "wb") as file:
        file.truncate(1 << 20)
    for number in range(1, 30000):
        os.link(many / "0", many / str(number))
    three.stop()
    try:
        report = check(one, "--timeout", "5")
    finally:
        three.cont()
    expect_finding("files_late", report, "mgt2")
    assert found(report) == [("files_late", "mgt2"), ("unchecked", "mgt3")] and report["seconds"] < 10
    shutil.rmtree(many)
    assert results(report)["initialize"] == "unknown"
    wait_ok(one)


@pytest.mark.takes(30)
@pytest.mark.stand_in
def test_the_cheap_tests_become_findings_and_go_away(stand_ins):
    dep = stand_ins
    one, two, three = dep.servers
    two.make_ssh_key("automation", "another")
    shutil.rmtree(three.files)
    three.process("confluent").kill()
    expect_finding("version_unknown", wait_until(
        lambda: (r := check(one.agent))["members"][2]["confluent"] == "" and r, "no version"), "mgt3")
    three.version = "4.0.0"
    three.revive(["confluent"])
    wait_finding(one.agent, "ssh_key", "mgt2")
    assert "none on mgt3" in wait_finding(two.agent, "site_differs")["text"]
    assert "confluent: 3.15.6 on mgt1, mgt2; 4.0" in wait_finding(one.agent, "versions")["text"]
    expect_finding("versions", check(two.agent))
    three.process("confluent").kill()
    three.version = "3.15.6"
    three.revive(["confluent"])
    dep.confluents.restore()
    for wanted in ("ssh_key", "foreign_keys", "site_differs", "versions"):
        wait_no_finding(one.agent, wanted)
    wait_ok(one.agent)


def inspectors(agent):
    """The agent's child processes, except etcd's supervisor."""
    pids = []
    for task in pathlib.Path(f"/proc/{agent.process.pid}/task").iterdir():
        with contextlib.suppress(OSError):
            pids += (task / "children").read_text().split()
    return set(pids) - {str(one.pid) for one in detached.find(agent.home, detached.SUPERVISOR)}


@pytest.mark.takes(40)
def test_no_server_can_be_stopped_while_the_file_server_is_down(dep):
    one, two, three = dep.servers
    with contextlib.closing(DeadMount(two, two.files)):
        wait_finding(one.agent, "files_unreadable", "mgt2")
        assert one.agent.collective("status", "--can-stop", "mgt2").rc == 0, "a reboot may cure a single mount"
        with contextlib.closing(DeadMount(three, three.files)):
            wait_finding(one.agent, "files_unreadable", "mgt3")
            answer = one.agent.collective("status", "--can-stop", "mgt2")
            assert answer.rc == 1 and "mgt2 can't read confluent's files" in answer.out, answer
    wait_no_finding(one.agent, "files_unreadable")


@pytest.mark.alone
@pytest.mark.takes(35)
def test_a_dead_file_server_holds_up_neither_the_agent_nor_its_end(dep):
    one, two, _ = dep.servers
    # A member's answer may come 2 s after the timeout. On a busy machine, opening a channel alone can take that long.
    for agent in dep.agents:
        wait_ok(agent)
    with contextlib.closing(DeadMount(two, two.files)) as mount, \
            concurrent.futures.ThreadPoolExecutor(8) as pool:
        waiting = [pool.submit(check, agent, "--timeout", "5") for agent in dep.agents * 2]
        wait_until(mount.swallow, "a process to wait, which can't be killed from now on")
        two.agent.run("nodedefine meanwhile")
        threads = len(os.listdir(f"/proc/{two.agent.process.pid}/task"))
        for report in [future.result() for future in waiting] + [check(two.agent, "--timeout", "5")]:
            assert found(report) == [("files_unreadable", "mgt2")] and report["seconds"] < 10
            assert 1 <= len(inspectors(two.agent)) <= 2
        wait_until(lambda: len(os.listdir(f"/proc/{two.agent.process.pid}/task")) <= threads, "no thread to be left")
        wait_finding(one.agent, "files_unreadable", "mgt2")
    wait_ok(one.agent)
    wait_no_finding(one.agent, "files_unreadable")
    with contextlib.closing(DeadMount(two, two.files)) as mount, \
            concurrent.futures.ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(check, one.agent)
        wait_until(mount.swallow, "a process to wait")
        began = time.monotonic()
        assert two.agent.term() == 0 and time.monotonic() - began < 5
        expect_finding("unchecked", waiting.result(), "mgt2")
    two.agent.start()
    wait_ok(one.agent)
