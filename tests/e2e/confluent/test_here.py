"""Hardware without the node's manager: outlets and bays, and `collective on --here`."""

import contextlib
import http.server
import json
import os
import ssl
import threading

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.confluent.following import make_certificate
from harness.confluent.hardware import managed, states, with_programs
from harness.confluent.real import CONFLUENT, CONTROLLER_COMMANDS
from harness.etcd.hosting import External
from harness.faults import shipped
from harness.member.reader import as_reader
from harness.member.wire import Session
from harness.standins.follower_link import tls_context

OFF = {"state": {"value": "off"}}
# For ipmi_sim: sensor 1 reads 42 degrees, and its full sensor record calls it Temp.
RECORD = bytes.fromhex("0000 51 01 2f 200001 0701 45 40 01 01 000000000000 000100 00 01") + bytes(22) + b"\xc4Temp"
THERMOMETER = f"""
sensor_add 0x20 0 1 1 1
sensor_set_value 0x20 0 1 42 0
sensor_set_event_support 0x20 0 1 enable scanning per-state {" ".join(["0" * 15] * 4)}
main_sdr_add 0x20 {" ".join(map(hex, RECORD))}
"""


def socket_here(agent):
    return wait_until(lambda: agent.collective("on", "--here", "printenv", "CONFLUENT_HOST").out.strip(),
                      "the socket for --here")


def run_here(server, *argv):
    return server.tool(server.agent.command, "-s", server.agent.socket, "on", "--here", *argv)


class Pdu(http.server.BaseHTTPRequestHandler):
    """As much of a Geist PDU with one outlet as confluent needs."""

    def do_GET(self):
        self.answer({"a": {"type": "pdu", "outlet": {"0": {"state": self.server.state}}}})

    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if request["cmd"] == "control":
            self.server.state = request["data"]["action"]
        self.answer({"token": "t"})

    def answer(self, data):
        body = json.dumps({"data": data}).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@contextlib.contextmanager
def pdu_of(site, manager):
    """Defines it as pdu1."""
    folder = os.path.join(site.folder, "pdu")
    make_certificate(folder)
    context = tls_context(ssl.PROTOCOL_TLS_SERVER, "TLSv1.3", folder)
    context.verify_mode = ssl.CERT_NONE
    outside = site.confluents.outside
    with outside.run(lambda: http.server.ThreadingHTTPServer((outside.ip, 443), Pdu)) as pdu:
        pdu.socket, pdu.state = context.wrap_socket(pdu.socket, server_side=True), "on"
        site.run(f"nodedefine pdu1 hardwaremanagement.method=geist bmc={outside.ip} bmcuser=u bmcpass=p",
                 f"collective.manager={manager}")
        threading.Thread(target=pdu.serve_forever, daemon=True).start()
        try:
            yield pdu
        finally:
            pdu.shutdown()


@pytest.mark.real_confluent
def test_outlets_and_bays_need_no_manager_of_the_node(new_site, each_etcd):
    site = new_site(etcd=each_etcd).start(2)
    mgt1, mgt2 = site.servers
    with pdu_of(site, "mgt1") as pdu:
        site.run("nodedefine sw1,sw2 power.pdu=pdu1 power.outlet=1 enclosure.manager=n1 enclosure.bay=1")
        site.run("nodeattrib sw2 collective.manager=mgt2")
        site.run("nodedefine pdu2 hardwaremanagement.method=geist collective.manager=mgt2")
        site.run("nodedefine sw3 power.a.pdu=pdu1 power.a.outlet=1 power.b.pdu=pdu2 power.b.outlet=1")
        site.serving()
        answer = run_here(mgt2, "nodepower", "sw1", "pdu_status")
        assert answer.out == "sw1: default: on\n", answer
        assert not site.stored("pdu1", "pubkeys.tls_hardwaremanager")
        answer = mgt2.tool("nodepower", "sw1", "pdu_off")
        assert (answer.out, pdu.state) == ("sw1: default: off\n", "off"), answer
        answer = mgt2.tool("nodepower", "sw1,sw2", "pdu_status")
        assert sorted(answer.out.splitlines()) == ["sw1: default: off", "sw2: default: off"], answer
        wait_until(lambda: '"site"' in getattr(site.etcd.get(site.key("status/mgt2")), "value", ""),
                   "mgt2 to share that its confluent follows")
        site.serving()
        mgt2.agent.kill()
        answer = mgt1.tool("nodepower", "sw2", "pdu_on")
        assert (answer.out, pdu.state) == ("sw2: default: on\n", "on"), answer
        answer = mgt1.tool("nodepower", "sw3", "pdu_off")
        assert (answer.out, pdu.state) == ("sw3: a: off\n", "off"), answer
        assert answer.rc and answer.err.startswith("sw3: Error: b: no answer from outlet 1 of pdu2"), answer
    # The simulated BMC has no bays, and confluent says so once it has logged in.
    for node in ("sw1", "sw2"):
        ours, theirs = (mgt1.tool("nodereseat", node, direct=direct) for direct in (False, True))
        assert (ours.out, ours.err) == (theirs.out, theirs.err)


@pytest.mark.confluent
@pytest.mark.takes(30)
def test_one_server_of_three_after_a_power_cut(new_site, monkeypatch):
    monkeypatch.setattr("harness.confluent.real.CONTROLLER_COMMANDS", CONTROLLER_COMMANDS + THERMOMETER)
    site = shipped.start(new_site)
    mgt1, mgt2, mgt3 = site.servers
    site.saved([mgt1.agent])
    with shipped.without_power(site, mgt2), shipped.without_power(site, mgt3):
        with shipped.without_power(site, mgt1):
            pass
        wait_until(lambda: mgt1.ask("retrieve", "/version"), "confluent to listen")
        with Session(socket_here(mgt1.agent), EVENTUALLY) as session:
            frames = session.ask("update", "/noderange/n1-n3/power/state", {"state": "off"})
            assert [about.get("state") for about in states(frames).values()] == [OFF["state"]] * 3, frames
            assert mgt1.state()["consoles"] == []
        if CONFLUENT:
            assert site.confluents.power() == {"n1": "off", "n2": "off", "n3": "off"}
            for line, expected in (("nodepower n2,n3 on", "n3: on"), ("nodesensors n2", "n2: Temp: 42"),
                                   ("nodehealth n2", "n2: ok"), ("nodesetboot n2 network", "n2: network")):
                answer = run_here(mgt1, *line.split())
                assert (answer.rc, answer.err) == (0, "") and expected in answer.out, answer
            answer = run_here(mgt1, "nodeattrib", "n2", "info.note=x")
            assert answer.rc and "--here only drives" in answer.err, answer
            assert site.confluents.power() == {"n1": "off", "n2": "on", "n3": "on"}
        (frame,) = mgt1.agent.request("retrieve", "/nodes/n2/power/state")
        assert "mgt2 is unreachable" in frame["error"] and "collective on --here" in frame["error"]
    shipped.heal(site)
    shipped.wait_for_consoles(site)


@pytest.mark.confluent
@pytest.mark.smoke
def test_nodes_are_borrowed_without_their_consoles_and_given_back(new_site, each_etcd):
    site = new_site(etcd=each_etcd).start(2)
    mgt1, mgt2 = site.servers
    site.run("nodedefine loose", *site.confluents.bmc("loose"))
    path = socket_here(mgt1.agent)
    for _ in range(5):
        with Session(path, EVENTUALLY) as session:
            assert session.ask("retrieve", "/nodes/loose/power/state") == [{"state": {"value": "on"}}]
    with Session(path, EVENTUALLY) as session:
        assert session.ask("update", "/nodes/n2/power/state", {"state": "off"})[0]["state"] == OFF["state"]
        mgt1.has("loose", "collective.manager", None)
        assert mgt1.value("n2", "collective.manager") == "mgt1"
        assert site.stored("n2", "collective.manager") == "mgt2"
        mgt1.has_consoles("n1")
        mgt2.has_consoles("n2")
        site.run("nodeattrib n2 collective.manager=mgt1")
        mgt1.has_consoles("n1", "n2")
        site.run("nodeattrib n2 collective.manager=mgt2")
        mgt1.has_consoles("n1")
        mgt1.agent.kill()
        mgt1.has("n2", "collective.manager", "mgt2")


@pytest.fixture(name="fed", scope="module")
def make_fed(shared_site):
    """mgt1, whose program is fed."""
    world = shared_site(etcd=External(), confluent=None)
    world.options["api"] = {"read_group": "nogroup"}
    members = with_programs(world)
    managed(members, 3)
    for folder in (world.folder, members[0].home):
        os.chmod(folder, 0o711)
    yield members[0]
    for program in world.hardware.values():
        program.process.kill()


def test_a_program_that_is_fed_borrows_too_and_requests_are_audited(fed):
    with Session(fed.world.hardware["mgt1"].path) as program:
        for _ in range(5):
            with Session(socket_here(fed), EVENTUALLY) as session:
                assert session.ask("update", "/noderange/n2/nodes/n2/power/state", {"state": "off"}) == [OFF]
                assert session.ask("retrieve", "/nodes/n2/power/state") == [OFF]
                assert program.ask("retrieve", "/nodes/n2/power/state") == [OFF]
        wait_until(lambda: "n2" not in str(program.ask("retrieve", "/nodes/")), "n2 to be given back")
    for request in ("/nodes/n2/power/state (state=off)", "retrieve /nodes/n2/power/state"):
        fed.process.wait_for_line(f"{request}, asked by root (uid 0 pid {os.getpid()}) with --here")


@pytest.mark.parametrize("operation, path", [
    ("start", "/nodes/n1/console/session"), ("start", "/nodes/n2/power/state"), ("delete", "/nodes/n2"),
    ("update", "/nodes/n2/attributes/current"), ("update", "/noderange/n2/nodes/power/attributes/current"),
    ("update", "/discovery/rescan"), ("retrieve", "/nodes/n2/console/ikvm_screenshot")])
def test_all_else_is_refused(fed, operation, path):
    with Session(socket_here(fed)) as session:
        (frame,) = session.ask(operation, path)
    assert frame["errorcode"] == 403 and "--here only drives" in frame["error"]


def test_no_node_gets_another_manager(fed):
    rebalance = ("-s", socket_here(fed), "rebalance")
    answer = fed.collective("on", "--here", fed.command, *rebalance)
    assert answer.rc and "--here only drives" in answer.err, answer
    assert fed.collective("on", "--here", fed.command, *rebalance, "--dry-run").rc == 0


@pytest.mark.needs("root")
def test_it_is_for_root(fed):
    def ask():
        with Session(path) as session:
            return session.ask("retrieve", "/nodes/n2/power/state")
    path = socket_here(fed)
    assert as_reader(ask)[0]["error"] == "collective on --here may only be used by root"
