"""Drain, rebalance and --can-stop respect the jobs that run in confluent, and the drains of administrators."""

import concurrent.futures
import contextlib
import http.server
import json
import re
import runpy
import ssl
import threading

import pytest

from harness.base.paths import TOP
from harness.base.wait import wait_until
from harness.confluent.confluents import StandIns
from harness.confluent.following import make_certificate
from harness.confluent.hardware import managed, with_programs
from harness.confluent.real import at_debug_socket
from harness.releases import released
from harness.standins.standin import FIRMWARE, IMPORTS, MEDIA, SUPPORT


def ok(member, *words):
    answer = member.collective(*words)
    assert answer.rc == 0, answer
    return answer.out + answer.err


def refused(member, *words):
    answer = member.collective(*words)
    assert answer.rc == 1, answer
    return answer.out + answer.err


def wait_until_ready(members):
    wait_until(lambda: all(row["confluent"] for row in members[0].ask("status")["members"]), "the confluents")
    for name in ("mgt2", "mgt3"):
        wait_until(lambda name=name: ok(members[0], "status", "--can-stop", name, "--force"), "all to be ready")


@pytest.fixture(name="site")
def make_site(new_site):
    """mgt2 manages n101 to n200."""
    site = new_site(confluent=StandIns())
    site.start_servers(3)
    site.run("nodedefine probe")
    for server, nodes in zip(site.servers, ("n1-n100", "n101-n200", "n201-n300")):
        site.run(f"nodedefine {nodes} hardwaremanagement.method=ipmi collective.manager={server}",
                 "collective.managercandidates=mgt[1:3]")
    site.serving()
    wait_until_ready(site.agents)
    return site


def polls(server):
    return server.control("count_job_polls")


@pytest.mark.takes(15)
def test_running_jobs_are_named_and_waited_for(site):
    mgt1, (_, second, third) = site.agents[0], site.servers
    for kind, node, title in ((FIRMWARE, "n150", "firmware update of n150"), (MEDIA, "n101", "media upload of n101"),
                              (SUPPORT, "n200", "support data download of n200"),
                              (IMPORTS, "", "osdeploy import of one")):
        ok(mgt1, "status", "--can-stop", "mgt2")
        second.control("job", kind, node, "one", "upload")
        for member in site.agents[:2]:
            for words in (["status", "--can-stop"], ["drain"], ["drain", "--stop"]):
                assert f"confluent on mgt2 is busy: {title} (upload, 28%) (wait, or use --force)\n" in refused(
                    member, *words, "mgt2")
        ok(mgt1, "status", "--can-stop", "mgt3")
        ok(mgt1, "status", "--can-stop", "mgt2", "--force")
        second.control("job", kind, node, "one", "deleted")

    second.control("job", FIRMWARE, "n150", "two", "apply")
    before = polls(second)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        asked = pool.submit(ok, mgt1, "drain", "mgt2", "--stop", "--timeout", "1m")
        wait_until(lambda: polls(second) > before + 1, "two attempts")
        assert not site.etcd.list(site.key("drains/"))
        second.control("job", FIRMWARE, "n150", "two", "complete")
        before = polls(second)
        wait_until(lambda: polls(second) > before + 2, "the drain to wait for the job's client")
        assert not site.etcd.list(site.key("drains/"))
        second.control("job", FIRMWARE, "n150", "two", "deleted")
        assert "100 nodes moved" in asked.result()
    ok(mgt1, "undrain", "mgt2")

    third.control("job", IMPORTS, "", "one", "copying")
    assert "busy" not in ok(mgt1, "rebalance", "--dry-run")
    for number in range(201, 301):
        third.control("job", FIRMWARE, f"n{number}", "1", "upload")
    assert "Warning: confluent on mgt3 is busy" in ok(mgt1, "rebalance", "--dry-run")
    said = refused(mgt1, "rebalance")
    assert said.count("firmware update of") == 5 and ", and more" in said and "->" not in said
    assert "100 nodes moved" in ok(mgt1, "rebalance", "--force")
    assert "100 nodes moved" in ok(mgt1, "drain", "mgt3", "--force")
    refused(mgt1, "drain", "mgt3", "--stop")
    ok(mgt1, "drain", "mgt3", "--stop", "--force")


@pytest.mark.takes(15)
def test_results_that_nobody_reads_do_not_refuse_a_drain(site):
    for phase in ("complete", "error", "pending"):
        site.servers[1].control("job", FIRMWARE, "n150", phase, phase)
    assert "100 nodes moved" in ok(site.agents[0], "drain", "mgt2")


@pytest.mark.takes(20)
def test_a_result_that_a_stalled_confluent_holds_refuses_a_drain(site):
    second = site.servers[1]
    second.control("job", FIRMWARE, "n150", "1", "complete")
    with second.may_lose("confluent"), concurrent.futures.ThreadPoolExecutor() as pool:
        asked = pool.submit(refused, site.agents[0], "drain", "mgt2")
        wait_until(lambda: polls(second) > 1, "a second pass")
        second.process("confluent").stop()
        assert "mgt2 may be busy" in asked.result()
        second.process("confluent").kill()


@pytest.mark.takes(20)
def test_unknown_jobs_refuse_a_drain_but_a_dead_confluent_does_not(site):
    second = site.servers[1]
    second.control("job", MEDIA, "n120", "1", None)
    assert "mgt2 may be busy; cannot list its jobs: Unexpected error" in refused(site.agents[0], "drain", "mgt2")
    second.process("confluent").kill()
    wait_until(lambda: not site.agents[0].ask("status")["members"][1]["confluent"], "the status to know")
    assert "mgt2 is drained" in ok(site.agents[0], "drain", "mgt2")


@pytest.mark.takes(15)
def test_the_jobs_of_a_member_of_the_last_release_count(world):
    mgt1, mgt2, _ = members = with_programs(world, "--any")
    for program in world.hardware.values():
        world.cleanup.callback(program.process.kill)
    managed(members, 300)
    wait_until_ready(members)
    ok(mgt1, "pause")
    mgt2.term()
    released.use_released(mgt2).start()
    world.settled(members)
    ok(mgt1, "resume")
    world.hardware["mgt2"].job(FIRMWARE, "n150", "1", "upload")
    assert "firmware update of n150" in refused(mgt1, "drain", "mgt2")
    ok(mgt1, "drain", "mgt2", "--force", "--reason", "bad DIMM")
    ok(mgt1, "drain", "mgt2", "--stop", "--timeout", "1m")
    wait_until(lambda: "holds stop" in ok(mgt2, "status"), "the older member to see the stop")
    assert "bad DIMM" in ok(mgt1, "undrain", "mgt2")


@pytest.mark.takes(5)
def test_a_drain_outlasts_a_stop(world):
    mgt1, _ = world.collective(2)
    drain = "drain", "mgt2", "--reason", "bad DIMM"
    stop = "drain", "mgt2", "--stop", "--timeout", "1m", "--reason", "reboot"
    drained = r"mgt2 is being drained \(by root on mgt1 at \S+ \S+ \S+: bad DIMM\)"

    def finding():
        return "".join(row["text"] for row in mgt1.ask("status")["findings"] if row["id"] == "draining")

    for orders, option in (([drain, stop, stop], []), ([stop, (*drain, "--if-needed"), stop], ["--stop"])):
        for order in orders:
            ok(mgt1, *order)
        both = re.fullmatch(rf"({drained}), and has held a stop since .* \(by root on mgt1: reboot\)", finding())
        assert both, finding()
        assert json.loads(mgt1.collective("show", "--json").out)["drains"][0]["drained"]
        assert re.match("mgt2 holds no stop any more, but stays drained .*DIMM", ok(mgt1, "undrain", "mgt2", *option))
        assert refused(mgt1, "undrain", "mgt2", "--stop") == "mgt2 is not holding a stop\n"
        ok(mgt1, "undrain", "mgt2", "--stop", "--if-needed")
        assert finding() == both[1]
        assert json.loads(world.etcd.get(world.key("drains/mgt2")).value).keys() == {"by", "actor", "at", "reason"}
        ok(mgt1, "undrain", "mgt2")
        assert not finding()
    ok(mgt1, *stop)
    ok(mgt1, "undrain", "mgt2", "--stop")
    assert not finding()


class StalledBmc(http.server.BaseHTTPRequestHandler):
    """It lets confluent log in. The requests of a job get no answer, and fail when `server.released` is set."""

    LINK = {"@odata.id": "/redfish/v1/1"}
    BODY = json.dumps({"Systems": LINK, "Managers": LINK, "Members": [LINK], "Links": {"ManagedBy": [LINK]},
                       "UpdateService": {"@odata.id": "/redfish/v1/UpdateService"}, "UUID": "0",
                       "Oem": {"Lenovo": {"FrontPanelUSB": {}}}}).encode()

    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if "UpdateService" in self.path or not self.path.startswith("/redfish"):
            self.server.released.wait()
            self.send_error(500)
            return
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("X-Auth-Token", "x")
        self.send_header("Content-Length", str(len(self.BODY)))
        self.end_headers()
        self.wfile.write(self.BODY)

    do_POST = do_GET


@contextlib.contextmanager
def stalled_bmc(host, folder):
    make_certificate(folder)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(folder / "srvcert.pem", folder / "privkey.pem")
    with host.run(lambda: http.server.ThreadingHTTPServer((host.ip, 443), StalledBmc)) as bmc:
        bmc.socket = tls.wrap_socket(bmc.socket, server_side=True, do_handshake_on_connect=False)
        bmc.released = threading.Event()
        threading.Thread(target=bmc.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            bmc.released.set()
            bmc.shutdown()


# Makes an image that confluent recognizes, and lets its process for imports wait as long as /root/hold exists.
PREPARE_IMPORT = """
import libarchive, os, pathlib, site
os.chdir("/root")
for name in ("hold", "rocky-release-9.4-1.x86_64.rpm"):
    pathlib.Path(name).write_text("x")
with libarchive.file_writer("/opt/image.iso", "iso9660") as image:
    image.add_files(name)
os.makedirs(site.USER_SITE)
pathlib.Path(site.USER_SITE, "usercustomize.py").write_text('''
import os, sys, time
while "osimage" in sys.argv[0] and os.path.exists("/root/hold"):
    time.sleep(0.1)
''')
"""


@pytest.mark.takes(40)
@pytest.mark.alone
@pytest.mark.real_confluent
def test_the_jobs_of_the_real_confluent(new_site, each_etcd, tmp_path):
    """A refusal names only the jobs that confluent has listed within 15 s."""
    site = new_site(etcd=each_etcd).start(2)
    mgt1, mgt2 = site.servers
    on_mgt2 = "collective.manager=mgt2", "collective.managercandidates=mgt1,mgt2"
    site.run("nodedefine bare1-bare1000", *on_mgt2)
    site.run("nodedefine r1-r100 hardwaremanagement.method=redfish", *on_mgt2, "secret.hardwaremanagementuser=a",
             "secret.hardwaremanagementpassword=b")
    site.run(f"nodeattrib r1,r50,r100 hardwaremanagement.manager={site.confluents.outside.ip}")
    site.serving()
    old_pyghmi = (TOP / "tests/bench/old_pyghmi.py").read_text()
    at_debug_socket(mgt2.confluent.home, f"exec({old_pyghmi!r}, {{}})\n")
    mgt2.system.run("python3", "-c", PREPARE_IMPORT)
    mgt2.confluent.run("mkdir", "-p", "/var/lib/confluent/public")
    wait_until(lambda: ok(mgt1.agent, "status", "--can-stop", "mgt2"), "confluent to finish with the new nodes")

    with stalled_bmc(site.confluents.outside, tmp_path):
        for path, file in ((f"/nodes/r1/{FIRMWARE}", "/opt/image.iso"), (f"/nodes/r50/{MEDIA}/", "/opt/image.iso"),
                           (f"/nodes/r100/{SUPPORT}", "/opt"), (f"/{IMPORTS}/", "/opt/image.iso")):
            (frame,) = mgt2.ask("create", path, {"filename": file})
            assert "error" not in frame, path
        for server in site.servers:
            for words in (["status", "--can-stop"], ["drain"], ["drain", "--stop"]):
                assert re.search("busy: osdeploy import of rocky-9.4-x86_64 .*firmware update of r1 .*media upload of "
                                 "r50 .*support data download of r100 ", refused(server.agent, *words, "mgt2"))
            assert "firmware update of r1 " in refused(server.agent, "rebalance")
    mgt2.system.path("/root/hold").unlink()
    # Nobody deletes the jobs, so confluent still lists them.
    assert "1101 nodes moved" in ok(mgt1.agent, "drain", "mgt2", "--stop", "--timeout", "1m")


@pytest.mark.takes(90)
@pytest.mark.real_confluent
def test_nodefirmware_gets_its_result_before_a_waiting_drain_moves_the_node(new_site, tmp_path):
    site = new_site().start(2)
    mgt1, mgt2 = site.servers
    outside = site.confluents.outside
    site.run(f"nodedefine r1 hardwaremanagement.method=redfish bmc={outside.ip} bmcuser=a bmcpass=b",
             "collective.manager=mgt2", "collective.managercandidates=mgt1,mgt2")
    site.serving()
    old_pyghmi = (TOP / "tests/bench/old_pyghmi.py").read_text()
    at_debug_socket(mgt2.confluent.home, f"exec({old_pyghmi!r}, {{}})\n")
    mgt1.system.run("truncate", "-s", "1M", "/opt/firmware.bin")
    bmc = outside.run(lambda: runpy.run_path(TOP / "tests/bench/redfish.py")["SlowBmc"](outside.ip, tmp_path))
    with bmc, contextlib.ExitStack() as undo, concurrent.futures.ThreadPoolExecutor() as pool:
        undo.callback(bmc.shutdown)
        # The updates end at different moments between two polls.
        for seconds in (2, 2.5, 3, 3.5):
            bmc.seconds, bmc.received = seconds, 0
            update = pool.submit(mgt1.tool, "nodefirmware", "r1", "update", "/opt/firmware.bin")
            wait_until(lambda u=update: bmc.received or u.done(), "the upload to begin")
            drained = ok(mgt1.agent, "drain", "mgt2", "--stop", "--timeout", "2m")
            assert update.result().rc == 0, update.result()
            assert "firmware update of r1" in drained
            ok(mgt1.agent, "undrain", "mgt2")
            site.run("nodeattrib r1 collective.manager=mgt2")
            site.serving()
