"""Confluent as a follower of its agent: what it gets, what it writes, and its requests for other members' nodes."""

import contextlib
import functools
import hashlib
import itertools
import re
import ssl
import sys

import msgpack
import pytest

from harness import EVENTUALLY
from harness.base.process import Process
from harness.base.wait import wait_until
from harness.confluent.confluents import StandIns
from harness.confluent.following import make_certificate
from harness.confluent.real import CONFLUENT, answers_in_upper_case, is_older_than
from harness.deployment.installer import STEPS, Installer, arm, meanwhile, together
from harness.member.wire import TEXT, Session
from harness.standins.follower import crypt
from harness.standins.follower_database import VERSIONS, recorded
from harness.standins.follower_link import LENGTH, sized

SET = "_rpc_master_set_node_attributes"
LEADER = "127.13.0.1"

pytestmark = pytest.mark.confluent


@pytest.fixture(scope="module", name="following")
def make_following(shared_site, shared_etcd):
    return shared_site(etcd=shared_etcd).start()


@pytest.fixture(params=[0] if CONFLUENT else [0, 1], ids=["installed"] if CONFLUENT else VERSIONS, name="server")
def make_server(following, request):
    return following.servers[request.param]


@pytest.fixture(scope="module", name="stand_ins")
def make_stand_ins(shared_site, shared_etcd, request):
    if not CONFLUENT:
        return request.getfixturevalue("following")
    return shared_site(etcd=shared_etcd, confluent=StandIns()).start()


@pytest.fixture(params=[0, 1], ids=VERSIONS, name="stand_in")
def make_stand_in(stand_ins, request):
    return stand_ins.servers[request.param]


def installer(site, name):
    return Installer(name, site.servers[0].state()["uuid"])


def loads(site):
    return [server.state()["loads"] for server in site.servers]


# ---- what confluent gets ----


@pytest.mark.takes(20)
@pytest.mark.essential
def test_each_confluent_has_all_nodes_its_own_key_and_the_uuid_of_the_site(following):
    following.run("nodegroupdefine rack location.u={n1+10} bmcpass=secret1 net.bootable=true crypted.rootpassword=x")
    following.run("nodegroupdefine dynamic noderange=v1-v2")
    following.run("nodedefine v1-v2 groups=rack deployment.storage=usb")
    following.serving()
    for number, server in enumerate(following.servers, 1):
        state = server.state()
        node = state["nodes"]["v2"]
        assert node["groups"] == ["rack", "everything"] and state["nodegroups"]["dynamic"]["noderange"]
        assert node["location.u"] == {"value": "12"} and node["net.bootable"] == {"value": True}
        assert node["secret.hardwaremanagementpassword"] == {"value": "secret1"}
        assert node["crypted.rootpassword"]["hashvalue"].startswith("$6$")
        assert ("deployment.storage" in node) == server.version.startswith("4.")
        assert state["master_key"] == "*unencrypted:" + server.master_key
        assert state["uuid"] and state["uuid"] == following.servers[0].state()["uuid"]
        assert sorted(state["members"]) == ["localhost", "mgt1", "mgt2", "mgt3"]
        server.has_consoles(f"n{number}")
    following.run("nodegroupattrib rack -c location.u")
    following.run("noderemove v1")
    following.run("nodegroupremove dynamic")
    following.serving()
    for state in (server.state() for server in following.servers):
        assert "v1" not in state["nodes"] and "dynamic" not in state["nodegroups"]
        assert "location.u" not in state["nodes"]["v2"]
    following.run("noderemove v2")
    following.run("nodegroupremove rack")


@pytest.mark.smoke
def test_each_member_knows_the_version_of_each_confluent(following):
    wanted = [server.version for server in following.servers]
    for server in following.servers:
        wait_until(lambda s=server: [row["confluent"] for row in s.agent.ask("status")["members"]] == wanted,
                   f"{server} to know the versions")


@pytest.mark.stand_in
def test_a_call_that_confluent_drops_is_noticed_and_repeated(stand_ins, stand_in):
    following, server = stand_ins, stand_in
    before = loads(following)
    note = f"dropped by {server}"
    server.control("drop", note)
    following.run("nodeattrib n1-n3", f"info.note={note}")
    server.process("confluent").wait_for_line("dropped _rpc_set_node_attributes")
    for node in ("n1", "n2", "n3"):
        server.has(node, "info.note", note)
    assert loads(following) == before


@pytest.mark.stand_in
def test_what_changes_during_a_load_arrives_after_it(stand_ins, stand_in):
    """Also for consoles, which a load leaves open."""
    following, server = stand_ins, stand_in
    other = following.servers[2]
    own = [f"n{following.servers.index(server) + 1}"]
    following.run(f"nodedefine moved,removed collective.manager={server} console.method=ipmi")
    server.has_consoles("moved", "removed", *own)
    server.control("hold_load", True)
    server.control("disconnect")
    wait_until(lambda: server.state()["loading"], "the load to begin")
    following.run(f"nodeattrib moved collective.manager={other}")
    following.run("noderemove removed")
    server.control("hold_load", False)
    server.has_consoles(*own)
    other.has_consoles("moved", "n3")
    following.run("noderemove moved")
    following.serving()


def test_a_confluent_that_has_lost_its_database_joins_again(following, server):
    server.lose_database()
    server.start("confluent")
    following.serving()
    state = server.state()
    assert (state.get("joins", 1), state["loads"]) == (1, 1) and state["master_key"].endswith(server.master_key)


# ---- what confluent writes ----


@pytest.mark.smoke
def test_the_recorded_writes_of_the_web_api_are_stored_before_they_are_answered(following, server):
    def replay(action):
        assert server.control("replay", action, {}) is None, action
        return server.state()

    assert "rack" in replay("create group")["nodegroups"]
    replay("set group")
    node = replay("create node")["nodes"]["w1"]
    assert [node[f"location.{part}"]["value"] for part in ("rack", "u", "room")] == ["7", "1", "a"]
    node = replay("set node")["nodes"]["w1"]
    assert node["net.hostname"] == {"value": "w1-eth"} and node["net.bootable"] == {"value": True}
    assert following.stored("w1", "info.note") == "from the web"
    node = replay("set secrets")["nodes"]["w1"]
    assert node["secret.hardwaremanagementpassword"] == {"value": "Secret12345"}
    root, grub = node["crypted.rootpassword"]["hashvalue"], node["crypted.grubpassword"]["grubhashvalue"]
    if server.confluent:
        _, _, _, rounds, salt, digest = grub.split(".")
        assert crypt("root1", root) == root
        assert hashlib.pbkdf2_hmac("sha512", b"grub1", bytes.fromhex(salt), int(rounds)) == bytes.fromhex(digest)
    else:
        sent = recorded(server.version)["writes"]["set secrets"][0]["args"][1]["w1"]
        assert root == sent["crypted.rootpassword"]["hashvalue"]
        assert grub == sent["crypted.grubpassword"]["grubhashvalue"]
    assert "Secret12345" not in following.stored("w1", "secret.hardwaremanagementpassword")
    assert "location.room" not in replay("clear node")["nodes"]["w1"]
    assert replay("remove from group")["nodes"]["w1"]["groups"] == ["everything"]
    assert replay("add to group")["nodes"]["w1"]["groups"] == ["rack", "everything"]
    assert "location.rack" not in replay("clear group")["nodes"]["w1"]
    nodes = replay("rename node")["nodes"]
    assert "w1" not in nodes and nodes["w2"]["net.hostname"] == {"value": "w2-eth"}
    assert replay("rename group")["nodes"]["w2"]["groups"] == ["shelf", "everything"]
    assert "w2" not in replay("delete node")["nodes"]
    assert not {"rack", "shelf"} & replay("delete group")["nodegroups"].keys()


def test_a_bare_string_is_literal(following, server):
    assert server.control("write", SET, None, {"n3": {"info.note": "{n1} " + server.title}}, False) is None
    assert server.value("n3", "info.note") == "{n1} " + server.title


REFUSED = {
    "unknown attribute": (SET, None, {"n1": {"no.such": "x"}}, False),
    "unknown node": (SET, None, {"nobody": {"info.note": "x"}}, False),
    "invalid hash": (SET, None, {"n1": {"crypted.rootpassword": {"hashvalue": "clear"}}}, False),
    "a path for a name": (SET, None, {"../users/eve": {"role": "Administrator"}}, True),
    "a range for a name": ("_rpc_master_del_nodes", None, ["n1-n3"]),
    "a new member": ("add_collective_member", "evil", "127.0.0.1", "sha512$00", None),
    "a member less": ("del_collective_member", "mgt3"),
    "a call of the leader": ("_rpc_del_nodes", None, ["n1"]),
    "no arguments": (SET,),
    "wrong types": (SET, 7, ["n1"], "x"),
    "a node that is no map": (SET, None, {"n1": 7}, False),
    "no UTF-8": (SET, None, {"n1": {"secret.ipmikg": "\udcff"}}, False),
    "a NUL": (SET, None, {"n1": {"secret.ipmikg": "a\0b"}}, False),
}


def test_a_write_that_is_refused_gives_a_value_error_and_changes_nothing(following):
    server = following.servers[0]
    before, revision = loads(following), following.etcd.revision()
    for case, call in REFUSED.items():
        refusal = server.control("write", *call)
        assert refusal and refusal[0] == "ValueError" and refusal[1], (case, refusal)
    assert not following.etcd.history(following.key("nodes/"), revision + 1)
    assert loads(following) == before


HOSTILE = {
    "no msgpack": sized(b"\xc1" * 20),
    "no map": sized(msgpack.packb([1, 2])),
    "cut short": sized(msgpack.packb({"function": SET, "xid": "x"})[:-1]),
    "deep": sized(b"\x81\xa4args" + b"\x91" * 100000 + b"\xc0"),
    "an array of 4 billion": sized(b"\x81\xa4args\xdd\xff\xff\xff\xff"),
    "a map of 200 million": sized(b"\xdf\x0c\x00\x00\x00"),
    "a length without end": LENGTH.pack(2 ** 64 - 1),
    "numbers for keys": sized(msgpack.packb({1: 2, None: 3})),
    "no xid": sized(msgpack.packb({"function": "_rpc_master_del_nodes", "args": [None, [7]]})),
}


@pytest.mark.takes(10)
@pytest.mark.stand_in
def test_hostile_messages_cost_no_more_than_the_connection(stand_ins):
    following = stand_ins
    server = following.servers[0]
    bridge = server.process("bridge")
    for case, data in HOSTILE.items():
        server.control("send", data.hex())
        # The answer shows that the message was read; without one the connection has ended.
        loaded = server.state()["loads"]
        probe = sized(msgpack.packb({"function": SET, "args": [None, {"n1": {"info.note": case}}, False], "xid": ""}))
        wait_until(lambda: server.state()["loads"] > loaded or server.control("send", probe.hex()) or
                   server.value("n1", "info.note") == case, f"confluent to follow after {case}", every=0.1)
        following.serving([server])
        assert bridge.running, case


def test_of_two_members_that_discover_a_bmc_one_wins(following):
    following.run("nodedefine bmc1-bmc5")
    following.serving()
    for node in (f"bmc{i}" for i in range(1, 6)):
        together(lambda server, node=node: server.control("replay", "discover a BMC",
                                                          {"n13": node, "mgt1": server.title}), following.servers[:2])
        changes = following.etcd.history(following.key(f"nodes/{node}/collective.manager"))
        managers = [key.value for _, _, key in changes]
        assert managers in (["mgt1"], ["mgt2"])
        assert following.stored(node, "pubkeys.tls_hardwaremanager") and following.stored(node, "id.uuid")
        for server in following.servers:
            server.has(node, "collective.manager", managers[0])
    following.run("noderemove bmc1-bmc5")


def test_discovery_by_pxe_gives_no_manager(following, server):
    following.run("nodedefine n11 net.bootable=true")
    following.serving()
    assert server.control("replay", "discover by PXE", {}) is None
    following.servers[2].has("n11", "net.hwaddr", "02:00:00:00:01:0b")
    assert not following.stored("n11", "collective.manager")
    following.run("noderemove n11")


# ---- users ----


def test_a_user_made_on_one_member_runs_remote_commands_on_all(following, server):
    def replay(action):
        assert server.control("replay", action, {}) is None, action
        following.serving()
        return [one.state() for one in following.servers]

    assert all(state["users"]["alice"]["role"] == "Administrator" for state in replay("create user"))
    for one in following.servers:
        with one.log_in("alice", "first") as session:
            assert len(session.ask("retrieve", "/noderange/n1-n3/power/state")) == 3
    assert all(state["users"]["alice"]["role"] == "Operator" for state in replay("set user"))
    other = following.servers[2]
    # Confluent remembers the last password that was right until it is given another one.
    other.log_in("alice", "second").close()
    assert not other.log_in("alice", "first")
    other.control("disconnect")
    following.serving()
    other.log_in("alice", "second").close()
    assert not any("second" in key.value for key in following.etcd.list(following.key("users/")))
    assert all(not state["users"] for state in replay("delete user"))
    assert all(state["usergroups"] == {"ops": {"role": "Operator"}} for state in replay("create user group"))
    assert all(state["usergroups"] == {"ops": {"role": "Monitor"}} for state in replay("set user group"))
    assert all(not state["usergroups"] for state in replay("delete user group"))


def test_remote_commands_of_one_address_are_limited_and_no_session_ends(following, server):
    assert server.control("replay", "create user", {}) is None
    following.serving()
    with contextlib.ExitStack() as crowd, server.log_in("alice", "first") as session:
        with pytest.raises(OSError):
            for waiting in range(200):
                # Without the greeting, a busy confluent's backlog could overflow, and connections would be lost.
                assert crowd.enter_context(server.connect()).receive()
        assert waiting == 128
        assert len(session.ask("retrieve", "/noderange/n1-n3/power/state")) == 3
    wait_until(lambda: server.log_in("alice", "first"), "a login after the crowd has left").close()
    assert server.control("replay", "delete user", {}) is None


# ---- other members' nodes ----


def test_power_reaches_the_manager_from_every_agent_and_confluent(following):
    asks = [call for one in following.servers for call in (one.ask, one.agent.request)]
    for ask, state in zip(asks, itertools.cycle(["off", "on"])):
        frames = ask("update", "/noderange/n1-n3/power/state", {"state": state})
        assert "error" not in repr(frames)
        assert following.confluents.power() == {f"n{i}": state for i in (1, 2, 3)}


def test_a_console_reaches_the_manager_from_every_agent_and_confluent(following):
    for path in [path for one in following.servers for path in (one.socket, one.agent.socket)]:
        for number, manager in enumerate(following.servers, 1):
            wait_until(lambda: f"n{number}" in manager.state()["consoles"], "the console to be open")
            with Session(path, EVENTUALLY) as session:
                session.send({"operation": "start", "path": f"/nodes/n{number}/console/session"})
                assert session.receive() == {"started": 1}
                if manager.confluent:
                    wait_until(lambda: f"n{number}" in manager.state()["connected"], "the BMC to answer")
                    assert answers_in_upper_case(session)
                    continue
                assert session.receive() == f"n{number} at {manager}\r\n"
                session.send(b"hello\r", TEXT)
                assert session.receive() == "hello\r"


def test_a_console_moves_with_its_node(following):
    first, second, _ = following.servers
    following.run("nodeattrib n1 collective.manager=mgt2")
    second.has_consoles("n1", "n2")
    if CONFLUENT:  # the real one closes a console in the background
        first.has_consoles()
    assert first.state()["consoles"] == []
    following.run("nodeattrib n1 collective.manager=mgt1")
    first.has_consoles("n1")
    if CONFLUENT:
        second.has_consoles("n2")
    assert second.state()["consoles"] == ["n2"]


def test_a_request_for_a_member_without_confluent_fails_with_a_sentence(following):
    first, _, third = following.servers
    # the real one has children that keep its socket open
    (third.confluent or third.process("confluent")).kill()
    try:
        assert re.search("mgt3 (is|went) unreachable", first.error("n3"))
    finally:
        third.start("confluent")
        following.serving()


@pytest.mark.parametrize("certificate", ["another", "none"])
def test_a_stranger_gets_nothing_from_the_leader(following, tmp_path, certificate):
    server = following.servers[0]
    before, form = loads(following), recorded(VERSIONS[0])["port"]
    make_certificate(tmp_path)
    folder = tmp_path if certificate == "another" else None
    other = server.state()["members"]["mgt2"]["address"]
    for address, request in [(LEADER, form[name]) for name in ("connect", "enroll", "getinfo")] + \
            [(other, form["proxyconsole"]["frame"])]:
        received = []
        with pytest.raises((ConnectionError, ssl.SSLError)), server.connect(address, folder) as frames:
            frames.send(request)
            while True:
                received.append(frames.receive())
        assert all("error" in frame for frame in received[2:]), received
    assert loads(following) == before and server.state()["following"]


# ---- deployment ----


def test_a_node_may_change_its_member_at_every_step(following):
    servers = following.servers
    arm(following, "d1-d6")
    servers[0].agent.request("update", "/noderange/d1-d6/deployment/lock", {"lock": "autolock"})
    following.serving()

    def install(number):
        node = installer(following, f"d{number + 1}")
        for index, step in enumerate(STEPS):
            assert node.step(step, servers[(number + index * (1 + number // 3)) % 3]), (node.name, step)
            together(node.check, servers)
        assert [server.value(node.name, "deployment.profile") for server in servers] == ["tiny"] * 3
        assert is_older_than(3, 14) or following.stored(node.name, "deployment.lock") == "locked"
    together(install, range(6))
    following.run("noderemove d1-d6")


def test_a_key_is_handed_out_once_however_many_members_are_asked(following):
    arm(following, "k1-k5")
    for node in (installer(following, f"k{i}") for i in range(1, 6)):
        (node.key,) = filter(None, together(node.new_key, following.servers * 2))
        assert all(node.step("deploycfg", server) for server in following.servers)
        assert node.ask(following.servers[0], "request", "another key", "deploycfg") == 401
    following.run("noderemove k1-k5")


def test_only_candidates_offer_and_answer_the_search(following):
    def served_by(*members):
        following.serving()
        for step in ("offer", "search"):
            assert tuple(server.title for server in following.servers if node.step(step, server)) == members, step

    arm(following, "c1", "collective.managercandidates=mgt2,mgt3,spare")
    node = installer(following, "c1")
    served_by("mgt2", "mgt3")
    following.run("nodegroupdefine heads")
    following.run("nodedefine mgt1,mgt2 groups=heads")
    following.run("nodeattrib c1 collective.managercandidates=heads,spare")
    served_by("mgt1", "mgt2")
    following.run("noderemove mgt1,mgt2")
    served_by()
    following.run("noderemove c1")
    following.run("nodegroupremove heads")


def test_a_member_that_is_no_node_is_none_in_confluent(following, server):
    following.serving()
    assert sorted(server.state()["nodes"]) == sorted(following.run("nodelist").split())
    assert server.control("write", SET, None, {"mgt1": {"info.note": "x"}}, False)[0] == "ValueError"


def test_a_write_that_sends_back_what_confluent_shows_keeps_the_candidates(following, server):
    following.run("nodedefine c2 collective.managercandidates=mgt1")
    following.serving()
    shown = {"collective.managercandidates": {"value": server.value("c2", "collective.managercandidates")}}
    assert server.control("write", SET, None, {"c2": shown | {"info.note": "edited"}}, False) is None
    assert [following.stored("c2", name) for name in (*shown, "info.note")] == ["mgt1", "edited"]
    following.run("noderemove c2")


def test_the_key_of_an_identity_image_and_a_state_reach_all_members(following, server):
    following.run("nodedefine i1 deployment.pendingprofile=tiny secret.selfapiarmtoken=token")
    following.serving()
    node = installer(following, "i1")
    node.key = "key"
    assert node.ask(server, "register", crypt(node.key, "$5$12345678$"), "token") == 200
    for one in following.servers:
        assert node.step("deploycfg", one) and not one.value("i1", "secret.selfapiarmtoken")
    assert node.step("state", server) and node.step("sealed key", server)
    for one in following.servers:
        assert [one.value("i1", f"deployment.{part}") for part in ("state", "sealedapikey")] == ["installing", "sealed"]
    following.run("noderemove i1")


def test_the_token_of_an_identity_image_gives_one_key_if_two_members_take_it(following):
    following.run("nodedefine t1-t5 secret.selfapiarmtoken=token")
    following.serving()

    def register(node, server):
        return node.ask(server, "register", crypt(server.title, "$5$12345678$"), "token")

    for node in (installer(following, f"t{i}") for i in range(1, 6)):
        statuses = together(functools.partial(register, node), following.servers[:2])
        assert sorted(statuses) in ([200, 401], [200, 500])
        node.key = following.servers[statuses.index(200)].title
        assert all(node.step("deploycfg", server) for server in following.servers)
    following.run("noderemove t1-t5")


# ---- restarts ----


@pytest.mark.parametrize("end", ["term", "kill"])
def test_a_restart_of_the_agent_causes_no_load_and_loses_no_write(following, end):
    first, second, _ = following.servers
    second.has_consoles("n2")
    before, confluent = loads(following), second.process("confluent")
    getattr(second.agent, end)()

    def write():
        assert second.control("write", SET, None, {"n2": {"info.note": end}}, False) is None

    with meanwhile(write):
        try:
            wait_until(lambda: second.state()["open_writes"], "the write to be open")
            first.agent.run(f"nodeattrib n1 info.note={end}")
            assert second.state()["consoles"] == ["n2"]
        finally:
            second.agent.start()
    assert following.stored("n2", "info.note") == end == second.value("n2", "info.note")
    second.has("n1", "info.note", end)
    following.heal()
    assert loads(following) == before and second.process("confluent") is confluent
    second.has_consoles("n2")


def test_the_deadline_of_the_last_run_does_not_end_a_confluent_that_starts(following):
    """The sequence of `hardware enable`, and of `systemctl restart collectived confluent`."""
    server = following.servers[1]
    deadline = server.guard.deadline
    wait_until(deadline, "the guard to be armed")
    assert server.agent.process.term() == 0
    server.process("confluent").kill()
    left = deadline()
    starting = Process("starting", [sys.executable, "-c", "import signal; signal.pause()"])
    try:
        server.group.add(starting)
        server.agent.start()
        wait_until(lambda: not 0 < deadline() <= left, "the deadline to be gone or later")
        assert starting.running
    finally:
        starting.kill()
    following.heal()
    wait_until(deadline, "the guard to be armed again")
