"""`collective on --all`: the discovery of all members as one."""

import concurrent.futures
import contextlib
import itertools
import json
import os
import re
import shutil
import signal
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.confluent.confluents import StandIns
from harness.confluent.real import CONFLUENT, answers_in_upper_case
from harness.member.agent import COMMAND
from harness.member.wire import TEXT, Session
from harness.standins.follower_discovery import devices, mac

LIST, IDS = "/discovery/by-mac/", "/discovery/by-id/"
# The tools of confluent 3 and 4. The stand-in of mgt2 has version 4, the others have 3.
each_tool = pytest.mark.parametrize("selector", [LIST, IDS], ids=["by-mac", "by-id"])
HOLD = "on", "--all", "sh", "-c", 'echo "$CONFLUENT_HOST"; exec cat'
fresh = itertools.count(1000)

pytestmark = pytest.mark.confluent


def start(site):
    site.start()
    wait_until(lambda: os.path.exists(f"{site.agents[0].home}/members/mgt3.sock"), "a socket for mgt3")
    return site


@pytest.fixture(scope="module", name="site")
def make_site(shared_site, any_etcd):
    return start(shared_site(etcd=any_etcd))


@pytest.fixture(scope="module", name="stand_ins")
def make_stand_ins(shared_site, any_etcd, request):
    if not CONFLUENT:
        return request.getfixturevalue("site")
    return start(shared_site(etcd=any_etcd, confluent=StandIns()))


@contextlib.contextmanager
def on_all(site, left_out=(), status=0, command=COMMAND, **user):
    """A session at the socket of a command on mgt1. Standard error has to have one line for each of `left_out`."""
    with subprocess.Popen([command, "-s", site.agents[0].socket, *HOLD], text=True, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, **user) as process:
        path = process.stdout.readline().strip()
        assert path, process.stderr.read()
        with Session(path, EVENTUALLY) as session:
            session.path, session.process = path, process
            yield session
            errors = process.communicate(timeout=EVENTUALLY)[1]
    named = [line.replace(": skipping ", ": ").split()[1].rstrip(":") for line in errors.splitlines()]
    assert named == list(left_out), errors
    assert process.returncode == status and not os.path.exists(os.path.dirname(path))


def see(site, *numbers):
    for server, own in zip(site.servers, numbers):
        server.control("see", devices(own))


def device(number, selector=LIST):
    return selector + mac(number, "-" if selector == LIST else ":")


def listed(asked, path=LIST):
    """The numbers of the devices. A real confluent also hears the site's probe."""
    names = [frame["item"]["href"] for frame in asked.ask("retrieve", path)]
    separator = ":" if "/by-id" in path else "-"
    ours = [name for name in names if re.match("02.d1.00", name)]
    return [int(name[6:].replace(separator, ""), 16) for name in ours]


def record(session, path):
    return {key: value for frame in session.ask("retrieve", path) for key, value in frame.items()}


def assigners(site, number):
    line = f"update /discovery/by-(mac|id)/{mac(number, '.')}"
    return wait_until(lambda: [agent.title for agent in site.agents if re.search(line, agent.process.text)],
                      "the audit line")


@pytest.mark.parametrize("size", [2, 40])
@each_tool
@pytest.mark.smoke
def test_each_device_is_there_once(site, size, selector):
    see(site, range(size, 3 * size), range(2 * size), [])
    with on_all(site) as session:
        assert listed(session, selector) == listed(session, selector[:-1]) == list(range(3 * size))
        for number in range(3 * size):
            owner = site.servers[1 if number < size else 0]
            assert session.ask("retrieve", device(number, selector)) == owner.ask("retrieve", device(number))
        assert record(session, device(999, selector))["errorcode"] == 404
        assert record(session, "/discovery/alldata").keys() >= devices(range(3 * size)).keys()


@each_tool
@pytest.mark.parametrize("manager", ["mgt1", "mgt2"])
def test_a_device_that_one_member_has_assigned_is_not_unidentified(site, selector, manager):
    number, other = next(fresh), next(fresh)
    see(site, *[[number, other]] * 3)
    site.run(f"nodedefine d{number} collective.manager={manager}")
    with on_all(site) as session:
        assert session.ask("update", device(number, selector), {"node": f"d{number}"}) == [{"assigned": f"d{number}"}]
        for only, expected in (("state/unidentified", [other]), ("state/identified", [number]),
                               ("state/discovered", []), (f"node/d{number}", [number])):
            assert listed(session, selector.replace("/by-", f"/by-{only}/by-")) == expected, only
    assert assigners(site, number) == [manager]


@pytest.mark.stand_in
def test_a_discovered_device_has_no_other_state(stand_ins):
    see(stand_ins, [], [1, 2], [])
    stand_ins.servers[0].control("set_answer", "discovery/by-state/discovered/by-mac", items(mac(1, "-")))
    stand_ins.servers[2].control("set_answer", "discovery/by-state/identified/by-mac", items(mac(1, "-")))
    with on_all(stand_ins) as session:
        assert [listed(session, f"/discovery/by-state/{state}/by-id/")
                for state in ("unidentified", "identified", "discovered")] == [[2], [], [1]]


@pytest.mark.stand_in
def test_a_device_without_a_mac_address_has_an_id(stand_ins):
    see(stand_ins, range(20), [], [])
    stand_ins.servers[1].control("see", {"192.0.2.7": ""})
    with on_all(stand_ins) as session:
        assert len(session.ask("retrieve", LIST)) == 20
        assert session.ask("retrieve", IDS) == items(*map(mac, range(20)), "192.0.2.7")
        assert record(session, IDS + "192.0.2.7")["ipaddrs"] == ["192.0.2.7"]
        assert session.ask("delete", IDS + "192.0.2.7") == [{"deleted": "192.0.2.7"}]


@pytest.mark.stand_in
@each_tool
@pytest.mark.parametrize("has_table", [True, False])
def test_a_long_list_needs_few_requests_if_members_have_tables(stand_ins, has_table, selector):
    see(stand_ins, range(50), range(50), range(100))
    if not has_table:
        stand_ins.servers[2].control("set_answer", "discovery/alldata", [{"errorcode": 404, "error": "not found"}])
    with on_all(stand_ins) as session:
        found = [record(session, device(n, selector))["macs"] for n in listed(session, selector)]
    assert found == [[mac(n)] for n in range(100)]
    assert (stand_ins.servers[1].control("count_discovery_requests") < 10) == has_table


def test_clear_and_rescan_go_to_all(site):
    see(site, range(20), [], [1, 2])
    with on_all(site) as session:
        assert record(session, device(listed(session)[1]))["macs"] == [mac(1)]
        assert session.ask("delete", device(1)) == [{"deleted": mac(1)}]
        assert record(session, device(1))["errorcode"] == 404
        assert listed(site.servers[2]) == [2]
        for path in ("/discovery/rescan", "/networking/macs/rescan"):
            assert session.ask("update", path, {"rescan": "start"}) == [{"rescan": "started"}]
            for agent in site.agents:
                agent.process.wait_for_line(f"update {path}")


@pytest.mark.stand_in
@each_tool
def test_a_long_clear_spares_members_that_lack_a_device(stand_ins, selector):
    see(stand_ins, range(20), [1, 2], [])
    with on_all(stand_ins) as session:
        for number in listed(session, selector):
            path = selector + mac(number, ":" if selector == LIST else "-") if number == 2 else device(number, selector)
            assert session.ask("delete", path) == [{"deleted": mac(number)}]
        assert listed(session) == []
    assert stand_ins.servers[2].control("count_discovery_requests") < 2 + 20, "two listings, and each device"


@pytest.mark.stand_in
def test_a_clear_with_a_filter_reaches_a_member_that_did_not_list_the_device(stand_ins):
    path = "discovery/by-type/pxe-client/by-mac"
    see(stand_ins, range(20), [], [])
    with on_all(stand_ins) as session:
        listed(session)
        see(stand_ins, range(20), [1], [])
        stand_ins.servers[1].control("set_answer", path, [])
        session.ask("delete", device(listed(session, "/" + path)[1]))
    assert listed(stand_ins.servers[1]) == []


def items(*names):
    return [{"item": {"href": name}} for name in names]


@pytest.mark.stand_in
@pytest.mark.parametrize("path, first, second, merged", [
    ("discovery/rescan", [{"scanning": False}], [{"scanning": True}], [{"scanning": True}]),
    ("networking/macs/alldata", [{"m": [["a"]]}], [{"m": [["b"], ["a"]]}], [{"m": [["a"], ["b"]]}])])
def test_answers_are_merged(stand_ins, path, first, second, merged):
    see(stand_ins, [], [], [])
    for server, frames in zip(stand_ins.servers, (first, second)):
        server.control("set_answer", path, frames)
    with on_all(stand_ins) as session:
        assert session.ask("retrieve", "/" + path) == merged


@pytest.mark.stand_in
@pytest.mark.parametrize("failing, status", [(["mgt1"], 0), (["mgt1", "mgt2", "mgt3"], 1)])
def test_errors_of_members_are_printed_once(stand_ins, failing, status):
    error = [{"errorcode": 500, "error": "broken"}]
    see(stand_ins, [1], [2], [])
    for server in stand_ins.servers[:len(failing)]:
        server.control("set_answer", "discovery/by-mac", error)
    with on_all(stand_ins, failing, status) as session:
        for _ in range(2):
            assert session.ask("retrieve", LIST) == (error if status else items(mac(2, "-")))


@pytest.mark.parametrize("attributes, seen_by, chosen", [
    ("manager=mgt3 managercandidates=mgt[1:3]", "123", "mgt3"),
    ("manager=mgt2 managercandidates=mgt1", "123", "mgt2"),
    ("manager=mgt3 managercandidates=mgt[2:3]", "12", "mgt2"),
    ("managercandidates=~mgt[23]", "13", "mgt3"),
    ("managercandidates=mgt[1:3] preferredmanager=mgt2", "123", "mgt2"),
    ("managercandidates=mgt[1:3] preferredmanager=mgt3", "123", "mgt3"),
    ("", "2", "mgt2")])
def test_one_member_assigns(site, attributes, seen_by, chosen):
    number = next(fresh)
    see(site, *([number] * (digit in seen_by) for digit in "123"))
    site.run(f"nodedefine d{number}", *(f"collective.{one}" for one in attributes.split()))
    with on_all(site) as session:
        assert session.ask("update", device(number), {"node": f"d{number}"}) == [{"assigned": f"d{number}"}]
        assert record(session, device(number))["nodename"] == f"d{number}"
        assert listed(session, "/discovery/by-state/unidentified/by-mac/") == []
    assert assigners(site, number) == [chosen]


def test_an_assignment_that_is_refused(site):
    see(site, [1], [1], [])
    site.run("nodedefine far collective.managercandidates=mgt3")
    with on_all(site) as session:
        for number, node, error in ((1, "far", "nor a candidate has seen this device, only mgt1, mgt2:"),
                                    (1, "nobody", "nobody is not a defined node"), (1, "a/b", "not a valid node name"),
                                    (2, "far", "not found")):
            (frame,) = session.ask("update", device(number), {"node": node})
            assert error.lower() in frame["error"].lower()


def test_an_import_has_more_connections_than_an_agent_takes(site):
    numbers = [next(fresh) for _ in range(12)]
    see(site, [], numbers, numbers)
    with on_all(site) as session, contextlib.ExitStack() as stack:
        others = [stack.enter_context(Session(session.path, EVENTUALLY)) for _ in range(300)]
        for other in others:
            assert record(other, device(numbers[0]))["macs"]
        for other, number in zip(others, numbers):
            assert session.ask("create", "/nodes/", {"name": f"d{number}"}) == [{"created": f"d{number}"}]
            other.send({"operation": "update", "path": device(number), "parameters": {"node": f"d{number}"}})
        for other, number in zip(others, numbers):
            assert other.answer() == [{"assigned": f"d{number}"}]
    assert {tuple(assigners(site, number)) for number in numbers} == {("mgt2",), ("mgt3",)}


@pytest.mark.needs("root")
def test_a_user_has_the_rights_of_its_role(site):
    number = next(fresh)
    see(site, [number], [], [number])
    site.run(f"nodedefine d{number} collective.managercandidates=mgt[2:3]")
    for folder in (site.folder, site.agents[0].home):
        os.chmod(folder, 0o711)
    command = shutil.copy(COMMAND, site.folder)
    user = {"user": "daemon", "group": "daemon", "extra_groups": []}
    refused = subprocess.run([command, "-s", site.agents[0].socket, "on", "--all", "true"], capture_output=True,
                             timeout=EVENTUALLY, check=False, **user)
    assert refused.returncode == 1 and b"permission denied" in refused.stderr
    site.agents[0].request("create", "/users/", {"name": "daemon", "role": "Monitor"})
    site.serving()
    with on_all(site, ["mgt1", "mgt2", "mgt3"], 1, command, **user) as session:
        assert record(session, LIST)["errorcode"] == 403
    site.agents[0].request("update", "/users/daemon", {"role": "Operator"})
    site.serving()
    with on_all(site, command=command, **user) as session:
        assert session.ask("update", device(number), {"node": f"d{number}"}) == [{"assigned": f"d{number}"}]
    assert assigners(site, number) == ["mgt3"]


def test_other_requests_go_to_this_agent(site):
    for words, name in (((), "mgt1"), (("on", "mgt2", COMMAND), "mgt2"), (("on", "--all", COMMAND), "mgt1")):
        answer = site.agents[0].collective("on", "--all", COMMAND, *words, "show", "--json")
        assert json.loads(answer.out)["name"] == name
    with on_all(site) as session:
        assert os.stat(os.path.dirname(session.path)).st_mode & 0o777 == 0o700
        with Session(session.path, EVENTUALLY) as other:
            other.send(b"{")
            assert other.answer()[0]["errorcode"] == 400
        with Session(session.path, EVENTUALLY) as other, open(os.devnull, "rb") as file:
            other.send_descriptor({"filename": "f", "mode": "rb"}, file.fileno())
            assert "cannot pass a file" in record(other, "/nodes/")["error"]
        see(site, [], [2], [])
        assert "error" in session.ask("start", "/nodes/nobody/console/session")[0]
        assert listed(session) == [2]
        assert record(session, "/nodes/n2/power/state")["state"] == {"value": "on"}
        site.servers[1].has_consoles("n2")
        session.send({"operation": "start", "path": "/nodes/n2/console/session"})
        if CONFLUENT:
            assert answers_in_upper_case(session)
        else:
            wait_until(lambda: "n2 at mgt2" in session.receive(), "the console")
            session.send(b"typed", TEXT)
            wait_until(lambda: "typed" in session.receive(), "the echo")


@pytest.mark.parametrize("words, status, text", [
    (("--all", "sh", "-c", 'echo "$*"; exit 7', "sh", "--help", "-s"), 7, "--help -s\n"),
    (("--all", "--", "echo", "--here"), 0, "--here\n"),
    (("--all", "no-such-command"), 127, "cannot run no-such-command"),
    (("--all",), 2, "missing argument")])
def test_the_command_line(site, words, status, text):
    answer = site.agents[0].collective("on", *words)
    assert answer.rc == status and text in answer.out + answer.err, answer


def test_a_signal_reaches_the_command(site):
    with on_all(site, status=-signal.SIGTERM) as session:
        session.process.terminate()
        assert session.at_end()


def nodediscover(site, *words):
    answer = site.servers[0].system.ask(COMMAND, "-s", site.agents[0].socket, "on", "--all", "nodediscover", *words)
    assert (answer.rc, answer.err) == (0, ""), answer
    return answer.out


@pytest.mark.real_confluent
def test_the_unmodified_tool(site, tmp_path):
    first, *rest = numbers = [next(fresh) for _ in range(30)]
    see(site, numbers[:10], numbers, numbers[:20])
    assert nodediscover(site, "rescan") == "Rescan complete\n"
    for options in ((), ("-t", "pxe-client", "-c", "-f", "mac,switch,port"), ("-e", mac(rest[-1]))):
        assert nodediscover(site, "list", *options) == site.servers[1].tool("nodediscover", "list", *options).out
    assert nodediscover(site, "assign", "-n", "n3", "-e", mac(first)) == "Assigned: n3\n"
    assert nodediscover(site, "reassign", "-n", "n3") == "Assigned: n3\n"
    assert assigners(site, first) == ["mgt3"]
    assert [nodediscover(site, "list", "-d", state).count(mac(first)) for state in ("unknown", "identified")] == [0, 1]
    site.run("nodegroupdefine rack collective.managercandidates=mgt2")
    (tmp_path / "nodes.csv").write_text("node,groups,mac\n" + "".join(f"d{n},rack,{mac(n)}\n" for n in rest))
    assert nodediscover(site, "assign", "-i", str(tmp_path / "nodes.csv")).count("Discovered") == len(rest)
    for number in rest:
        assert assigners(site, number) == ["mgt2"]
        assert site.stored(f"d{number}", "id.uuid") == devices([number])[mac(number)]
    assert nodediscover(site, "clear").count("02:d1:00") == len(numbers)
    assert not any(listed(server) for server in site.servers)


@pytest.mark.parametrize("process", ["agent", pytest.param("confluent", marks=pytest.mark.slow)])
def test_a_member_that_hangs_is_named_and_not_asked_again(site, process):
    number = next(fresh)
    see(site, [1], [2, number], [3, number])
    site.run(f"nodedefine d{number} collective.manager=mgt2")
    site.serving()
    with on_all(site, ["mgt2"]) as session, Session(session.path, EVENTUALLY) as other:
        site.servers[1].process(process).stop()
        try:
            with concurrent.futures.ThreadPoolExecutor() as pool:
                assert list(pool.map(listed, (session, other))) == [[1, 3, number]] * 2
        finally:
            site.heal()
        with Session(session.path, EVENTUALLY) as later:
            assert listed(later) == [1, 3, number]
            assert later.ask("update", device(number), {"node": f"d{number}"}) == [{"assigned": f"d{number}"}]
    assert assigners(site, number) == ["mgt3"]


@pytest.mark.slow
@pytest.mark.stand_in
@pytest.mark.parametrize("seconds, answered", [(12, 2), (3600, 0)])
def test_a_late_member_does_not_delay_each_device(stand_ins, seconds, answered):
    see(stand_ins, range(30), [], [])
    stand_ins.servers[1].control("delay_discovery", seconds)
    with on_all(stand_ins, ["mgt2"]) as session:
        for number in range(30):
            assert session.ask("delete", device(number)) == [{"deleted": mac(number)}]
    assert stand_ins.servers[1].control("count_discovery_requests") == answered


def test_a_member_that_has_stopped_is_named(site):
    see(site, [1], [2], [3])
    site.agents[2].term()
    try:
        with on_all(site, ["mgt3"]) as session:
            assert listed(session) == [1, 2]
    finally:
        site.heal()


def test_a_drained_member_assigns_only_what_no_other_has_seen(site):
    only, *shared = numbers = [next(fresh) for _ in range(5)]
    see(site, [], shared, numbers)
    site.run(f"nodedefine d[{only}:{shared[-1]}]")
    assert site.agents[0].collective("drain", "--force", "mgt3").rc == 0
    try:
        with on_all(site) as session:
            for number in numbers:
                session.ask("update", device(number), {"node": f"d{number}"})
    finally:
        site.agents[0].collective("undrain", "mgt3")
    assert [assigners(site, number) for number in numbers] == [["mgt3"]] + [["mgt2"]] * len(shared)
