"""Port 13001 while confluent follows the agent: nodes register their API keys there, beside members and joiners."""

import contextlib
import re
import resource
import select
import signal
import socket
import ssl
import subprocess
import time

import pytest

from harness import EVENTUALLY
from harness.base.wait import holds_for, wait_until
from harness.deployment.node_key import END, GREETING, Handshake, Refused, field, register
from harness.etcd.hosting import External
from harness.faults.shipped import stalled
from harness.network.networks import AGENT_PORT, Namespaces
from harness.standins.follower_link import Frames

pytestmark = pytest.mark.confluent

FAR, FAR6 = "192.0.2.7", "2001:db8::7"  # reach mgt1, but belong to none of its networks


def start_pair(make_site, **options):
    """The etcd is external, so that either member can lose it and still reach the other."""
    return make_site(etcd=External(), network=Namespaces(), log={"level": "debug"}, **options).start(2).agents


def on_host(host, line):
    return subprocess.run([*host.enter, *line.split()], check=True, stdout=subprocess.PIPE).stdout


def sysctl(host, name, value):
    def write():
        with open("/proc/sys/net/" + name, "w", encoding="ascii") as f:
            f.write(value)
    host.run(write)


@pytest.fixture(scope="module")
def members(shared_site):
    one, two = start_pair(shared_site)
    on_host(one.host, f"ip route add local {FAR} dev lo")
    on_host(one.host, f"ip route add local {FAR6} dev lo")
    on_host(one.host, "ip address add fe80::1/64 dev lo")
    sysctl(one.host, "ipv6/ip_nonlocal_bind", "1")
    return one, two


def ask(member, name, address=None, **kwargs):
    return register((address or member.host.ip, AGENT_PORT), name, host=member.host, **kwargs)


def connect(member, **kwargs):
    return Handshake((member.host.ip, AGENT_PORT), host=member.host, **kwargs)


def stored(member, node, attribute):
    found = member.world.etcd.get(member.world.key(f"nodes/{node}/{attribute}"))
    return found.value if found else None


def revision(member, node, attribute):
    return member.world.etcd.get(member.world.key(f"nodes/{node}/{attribute}")).mod_revision


def offer_key(member, handshake, name, token=None):
    """Goes as far as the barrier."""
    handshake.send_name(name, token)
    handshake.send_key(handshake.read_nonce())
    wait_until(lambda: stored(member, name, "crypted.selfapikey") == handshake.hash, "the hash to be stored")


def assert_refused(member, name, why, **kwargs):
    with pytest.raises(Refused) as refusal:
        ask(member, name, **kwargs)
    assert refusal.value.sealed is None
    wait_until(lambda: any(f"apikey: {name} at " in line and why in line for line in member.text.splitlines()),
               f"{member.title} to log '{why}'")


@pytest.mark.smoke
def test_a_node_gets_one_key_from_any_member(members):
    one, two = members
    one.run("nodedefine a1 deployment.apiarmed=once deployment.sealedapikey=old")
    key = register((two.host.ip, AGENT_PORT), "a1", host=one.host)
    written = [one.world.etcd.get(one.world.key("nodes/a1/" + name))
               for name in ("crypted.selfapikey", "deployment.apiarmed", "deployment.sealedapikey")]
    assert [k.value for k in written] == [key, "", ""] and len({k.mod_revision for k in written}) == 1
    one.knows(written[0].mod_revision)
    assert_refused(one, "a1", "not armed")
    assert_refused(two, "unknown", "no such node")
    one.run("nodeattrib a1 deployment.sealedapikey=tpm")
    with pytest.raises(Refused) as refusal:
        ask(one, "a1")
    assert refusal.value.sealed == "tpm" and stored(one, "a1", "crypted.selfapikey") == key
    assert one.text.count("warning: apikey:") == 1


def test_who_may_ask(members):
    one, _ = members
    one.run("nodedefine b1 deployment.apiarmed=continuous")
    for address in ("127.0.0.1", "::1", "fe80::1%lo"):
        assert ask(one, "b1", address) == stored(one, "b1", "crypted.selfapikey")
    far = [{"source": FAR}, {"source": FAR6, "address": "::1"}]
    for way in far:
        assert_refused(one, "b1", "not trusted", **way)
    one.run("nodeattrib b1", "trusted.subnets=192.0.2.0/29, 2001:db8::/32")
    for way in far:
        assert ask(one, "b1", **way) == stored(one, "b1", "crypted.selfapikey")
    one.run("nodedefine b2 secret.selfapiarmtoken=right")
    assert_refused(one, "b2", "HMAC", source=FAR, token="wrong")
    assert ask(one, "b2", source=FAR, token="right") == stored(one, "b2", "crypted.selfapikey")
    assert_refused(one, "b2", "not trusted", source=FAR, token="right")


def test_of_members_that_are_asked_at_once_one_hands_out_a_key(members):
    one, two = members
    one.run("nodegroupdefine armed deployment.apiarmed=once")
    one.run("nodedefine c1-c10 deployment.apiarmed=once")
    one.run("nodedefine c11-c20 groups=armed")
    two.knows(one.world.etcd.get(one.world.key("nodes/c20/groups")).mod_revision)
    for node in (f"c{i}" for i in range(1, 21)):
        keys = []
        with connect(one) as first, connect(two) as second, connect(one) as third:
            nonces = {}
            for handshake in (first, second, third):
                handshake.send_name(node)
                nonces[handshake] = handshake.read_nonce()
            for handshake, nonce in nonces.items():
                handshake.send_key(nonce)
            for handshake in nonces:
                with contextlib.suppress(Refused):
                    keys.append(handshake.read_answer())
        assert keys == [stored(one, node, "crypted.selfapikey")]


def test_500_nodes_at_once_beside_silent_connections(members):
    one, _ = members
    one.run("nodedefine d1-d500 deployment.apiarmed=once")
    with contextlib.ExitStack() as stack:
        silent = [stack.enter_context(connect(one, source="127.2.0.1")) for _ in range(65)]
        assert silent[0].read(len(GREETING)) == GREETING
        with pytest.raises(Refused):
            silent[0].read(1)
        wait_until(lambda: "too many connections" in one.text, "the oldest of an address to be closed")
        one.stop()  # they all arrive before any is accepted
        try:
            nodes = {f"d{i}": stack.enter_context(connect(one, source=f"127.1.{i // 200}.{i % 200 + 1}"))
                     for i in range(1, 501)}
        finally:
            one.cont()
        for name, handshake in nodes.items():
            handshake.send_name(name)
        for handshake in nodes.values():
            handshake.send_key(handshake.read_nonce())
        keys = {name: handshake.read_answer() for name, handshake in nodes.items()}
    assert keys == {k.key.split("/")[-2]: k.value for k in one.world.etcd.list(one.world.key("nodes/d"))
                    if k.key.endswith("/crypted.selfapikey")}


@pytest.mark.parametrize("node, arming, token", [("e1", "deployment.apiarmed=once", None),
                                                 ("e2", "deployment.apiarmed=2999-01-01T00:00:00Z", None),
                                                 ("e3", "deployment.apiarmed=continuous", None),
                                                 ("e4", "secret.selfapiarmtoken=token", "token")])
def test_of_requests_that_wait_for_the_barrier_the_last_one_wins(members, node, arming, token):
    one, two = members
    one.run(f"nodedefine {node} {arming}")
    attribute = arming.split("=")[0]
    armed = stored(one, node, attribute)
    with connect(one) as second, connect(one) as last:
        two.stop()
        try:
            with connect(one) as impatient:
                offer_key(one, impatient, node, token)
            for handshake in (second, last):
                one.knows(revision(one, node, "crypted.selfapikey"))
                offer_key(one, handshake, node, token)
            assert not select.select([second.socket, last.socket], [], [], 0.1)[0]
            assert stored(one, node, attribute) == armed
            before = revision(one, node, "crypted.selfapikey")
            one.knows(before)
        finally:
            two.cont()
        with pytest.raises(Refused) as refusal:
            second.read_answer()
        assert refusal.value.reset
        assert last.read_answer() == stored(one, node, "crypted.selfapikey")
    if armed == "continuous":
        assert stored(one, node, attribute) == armed and revision(one, node, "crypted.selfapikey") == before
    else:
        assert not stored(one, node, attribute)


def test_a_node_that_leaves_while_it_is_being_disarmed_can_ask_again(members):
    one, two = members
    one.run("nodedefine j1 secret.selfapiarmtoken=token")
    with connect(one) as handshake:
        two.stop()
        try:
            offer_key(one, handshake, "j1", "token")
            one.knows(revision(one, "j1", "crypted.selfapikey"))
            one.world.cut_off(one)
        finally:
            two.cont()
        handshake.socket.settimeout(1)
        with pytest.raises(socket.timeout):
            handshake.read_answer()
    one.world.reconnect(one)
    wait_until(lambda: "apikey: j1 at" in one.text, "the end of the request")
    key = wait_until(lambda: ask(one, "j1", source=FAR, token="token"), "a key for the same token")
    assert key == stored(one, "j1", "crypted.selfapikey")


@pytest.mark.parametrize("node, patient", [("m1", False), ("m2", True)])
def test_no_answer_is_sent_when_an_installer_gives_up(members, node, patient):
    """It would close the connection with the answer unread, and be disarmed without a key."""
    one, two = members
    one.run(f"nodedefine {node} deployment.apiarmed=once")
    with connect(one) as handshake:
        def answered():
            return select.select([handshake.socket], [], [], 0)[0]
        began = time.monotonic()
        two.stop()
        try:
            offer_key(one, handshake, node)
            holds_for(lambda: not answered(), 1, "the barrier outlasts the installer's timeout")
        finally:
            two.cont()
        wait_until(lambda: stored(one, node, "deployment.apiarmed") == "", "the node to be disarmed")
        one.knows(revision(one, node, "deployment.apiarmed"))
        if not patient:
            one.stop()  # on a busy machine the answer may be due by now, and must not cross the close
        try:
            if patient or answered():
                handshake.read_answer()
                assert time.monotonic() - began >= 2
                return
            handshake.close()
        finally:
            one.cont()
    wait_until(lambda: stored(one, node, "deployment.apiarmed") == "once", "the rollback")
    assert ask(one, node) == stored(one, node, "crypted.selfapikey")


def test_a_request_that_was_given_up_replaces_no_key(members):
    one, _ = members
    one.run("nodedefine l1 deployment.apiarmed=continuous")
    with connect(one) as handshake:
        handshake.send_name("l1")
        nonce = handshake.read_nonce()
        key = ask(one, "l1")
        one.stop()
        handshake.send_key(nonce)
    one.cont()
    wait_until(lambda: re.search("apikey: l1 at .* closed the connection", one.text), "the refusal")
    assert stored(one, "l1", "crypted.selfapikey") == key


@contextlib.contextmanager
def lost_answer(member, name):
    """Enters when the member has sent its answer to the node's key, which never arrives."""
    node = member.world.wire.host(name)
    with Handshake((member.host.ip, AGENT_PORT), host=node) as handshake:
        handshake.send_name(name)
        nonce = handshake.read_nonce()
        member.world.wire.one_way([member.host], [node], down=True)
        handshake.send_key(nonce)
        wait_until(lambda: on_host(member.host, f"ss -Htn state fin-wait-1 dst {node.ip}"), "the answer to be sent")
        yield


def test_an_answer_that_is_lost_is_taken_back(members):
    one, two = members
    one.run("nodedefine f1 deployment.apiarmed=once")
    with lost_answer(one, "f1"):
        pass
    wait_until(lambda: stored(one, "f1", "deployment.apiarmed") == "once" and "answer was lost" in one.text,
               "the rollback")
    assert ask(two, "f1") == stored(one, "f1", "crypted.selfapikey")


def test_other_tls_does_not_reach_the_agent(members):
    one, _ = members
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with one.host.connect((one.host.ip, AGENT_PORT), 30) as plain, Frames(context.wrap_socket(plain)) as frames:
        assert frames.receive() == "Confluent -- v4 --"


def test_a_member_never_connects_from_the_port_of_a_node(members):
    one, two = members
    sysctl(two.host, "ipv4/ip_unprivileged_port_start", "0")
    sysctl(two.host, "ipv4/ip_local_port_range", "1 1499")
    for _ in range(3):
        one.restart()
        wait_until(one.is_active, "mgt1 to be active")
        answer = two.collective("on", "mgt1", two.command, "show")
        assert answer.rc == 0, answer


def test_a_server_that_is_alone_gives_keys_only_while_confluent_follows(new_site):
    site = new_site(network=Namespaces())
    plain, followed = site.agent("mgt1"), site.server("mgt2")
    followed.revive()
    for agent in site.agents:
        agent.run("nodedefine g1 deployment.apiarmed=once")
    with pytest.raises(Refused):
        ask(plain, "g1")
    wait_until(lambda: ask(followed.agent, "g1", "::1"), "a key")


@pytest.mark.takes(12)
def test_a_member_that_is_out_of_reach_or_without_quorum(new_site, short_leases):
    one, two = start_pair(new_site)
    one.run("nodedefine h1-h2 deployment.apiarmed=once")
    one.world.wire.between([one.host], [two.host], down=True)
    key = wait_until(lambda: ask(one, "h1", timeout=1), "a key for a node that waits as long as the installer")
    assert key == stored(one, "h1", "crypted.selfapikey")
    assert one.world.etcd.get(one.world.key("barrier/mgt2"))
    one.world.cut_off(two)
    two.loses_quorum()
    with pytest.raises(socket.timeout):
        ask(two, "h2", timeout=1)
    wait_until(lambda: re.search("apikey: h2 at .* while waiting: .*quorum", two.text), "the reason in the log")
    assert stored(one, "h2", "deployment.apiarmed") == "once"


@pytest.mark.takes(8)
def test_a_member_that_is_killed_during_the_barrier_leaves_the_node_armed(new_site, short_leases):
    one, two = start_pair(new_site)
    one.run("nodedefine k1 deployment.apiarmed=once")
    with stalled("confluent", two.world.servers[1]), connect(one) as handshake:
        offer_key(one, handshake, "k1")
        one.kill()
        with pytest.raises(Refused):
            handshake.read_answer()
    assert stored(two, "k1", "deployment.apiarmed") == "once"
    key = wait_until(lambda: ask(two, "k1", timeout=1), "a key from the other member")
    assert key == stored(two, "k1", "crypted.selfapikey") and stored(two, "k1", "deployment.apiarmed") == ""


@pytest.mark.slow
@pytest.mark.takes(20)
def test_a_rollback_outlasts_a_loss_of_quorum(new_site, short_leases):
    one, _ = start_pair(new_site)
    one.run("nodedefine i1 deployment.apiarmed=once")
    with lost_answer(one, "i1"):
        one.world.cut_off(one)
    # Whether the first attempt is sent in vain or refused at once depends on when the lease ends.
    wait_until(lambda: "the answer was lost" in one.text, "the first attempt")
    wait_until(lambda: not one.world.etcd.get(one.world.key("active/mgt1")), "the lease to end")
    holds_for(lambda: stored(one, "i1", "deployment.apiarmed") != "once", 6, "the node stays disarmed")
    one.world.reconnect(one)
    wait_until(lambda: stored(one, "i1", "deployment.apiarmed") == "once", "the rollback")


def send_request(stack, member, name, **kwargs):
    """As clortho, up to its wait for the answer."""
    handshake = stack.enter_context(connect(member, timeout=10, **kwargs))
    handshake.send_name(name)
    handshake.send_key(handshake.read_nonce())
    return handshake


@pytest.mark.essential
@pytest.mark.takes(30)
def test_requests_wait_for_quorum_unless_the_node_has_left_or_got_its_key_elsewhere(new_site, short_leases):
    one, two = start_pair(new_site)
    two.run("nodedefine waits,leaves,once deployment.apiarmed=once")
    two.run("nodedefine always deployment.apiarmed=continuous")
    one.world.cut_off(two)
    two.loses_quorum()
    one.run("nodedefine late deployment.apiarmed=once")
    with contextlib.ExitStack() as stack:
        nodes = {name: send_request(stack, two, name) for name in ("waits", "leaves", "once", "always")}
        late = stack.enter_context(connect(two, timeout=10))
        late.send_name("late")
        assert [node.read(2) for node in (late, *nodes.values())] == [field(END)] * 5
        nodes["leaves"].close()
        elsewhere = {name: ask(one, name, timeout=10) for name in ("once", "always")}
        one.world.reconnect(two)
        late.send_key(late.read_nonce())
        for name, node in (("waits", nodes["waits"]), ("late", late)):
            assert node.read_answer() == stored(one, name, "crypted.selfapikey")
            assert stored(one, name, "deployment.apiarmed") == ""
        for name, key in elsewhere.items():
            with pytest.raises(Refused):
                nodes[name].read_answer()
            assert stored(one, name, "crypted.selfapikey") == key
    assert stored(one, "leaves", "deployment.apiarmed") == "once"


@pytest.mark.takes(18)
def test_a_request_waits_no_longer_than_the_grace(new_site, short_leases):
    one, two = start_pair(new_site, hardware={"grace": 11})
    two.run("nodedefine o1 deployment.apiarmed=once")
    one.world.cut_off(two)
    two.loses_quorum()
    began = time.monotonic()
    assert_refused(two, "o1", "its time ran out while waiting", timeout=10)
    assert time.monotonic() - began >= 11 and stored(one, "o1", "deployment.apiarmed") == "once"


@pytest.mark.takes(40)
def test_a_request_outlasts_a_cut_during_its_disarming(new_site, short_leases):
    one, two = start_pair(new_site)
    one.run("nodedefine p1 deployment.apiarmed=once")
    with connect(one, timeout=10) as handshake:
        with stalled("confluent", two.world.servers[1]):
            offer_key(one, handshake, "p1")
            for member in (one, two):
                member.knows(revision(one, "p1", "crypted.selfapikey"))
            one.world.cut_off(one)
        assert [handshake.read(2) for _ in range(5)] == [field(END)] * 5
        one.world.reconnect(one)
        assert handshake.read_answer() == stored(one, "p1", "crypted.selfapikey")
    assert stored(one, "p1", "deployment.apiarmed") == ""


@pytest.mark.timing
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGUSR1], ids=["restart", "shutdown"])
def test_an_agent_that_stops_takes_back_an_answer_that_is_lost(new_site, number):
    one, two = start_pair(new_site)
    one.run("nodedefine s1 deployment.apiarmed=once")
    one.world.servers[0].process("confluent").expect_exit()
    one.process.expect_exit()
    with lost_answer(one, "s1"):
        one.process.signal(number)
        assert one.process.ended(EVENTUALLY) == 0
    assert stored(two, "s1", "deployment.apiarmed") == "once"


@pytest.mark.takes(40)
def test_an_agent_that_stops_answers_a_node_that_it_has_disarmed(new_site):
    """After the cut, the answer would wait until the stalled confluent knows of the disarming."""
    one, two = start_pair(new_site)
    one.run("nodedefine s2 deployment.apiarmed=once")
    with connect(one, timeout=10) as handshake:
        with stalled("confluent", two.world.servers[1]):
            offer_key(one, handshake, "s2")
            for member in (one, two):
                member.knows(revision(one, "s2", "crypted.selfapikey"))
            one.world.cut_off(one)
        assert [handshake.read(2) for _ in range(5)] == [field(END)] * 5
        with stalled("confluent", two.world.servers[1]):
            one.world.reconnect(one)
            wait_until(lambda: stored(two, "s2", "deployment.apiarmed") == "", "the node to be disarmed")
            assert one.term() == 0
        assert handshake.read_answer() == stored(two, "s2", "crypted.selfapikey")
    one.start()


@pytest.mark.alone
@pytest.mark.takes(60)
def test_2000_nodes_wait_and_other_writes_pass_them(new_site, short_leases):
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    one, two = start_pair(new_site, hardware={"grace": 180})
    two.run("nodedefine q1-q2000 deployment.apiarmed=once deployment.pendingprofile=tiny")
    one.world.serving()
    one.world.cut_off(two)
    two.loses_quorum()
    with contextlib.ExitStack() as stack:
        nodes = {f"q{i}": send_request(stack, two, f"q{i}", source=f"127.1.{i // 200}.{i % 200 + 1}")
                 for i in range(1, 2001)}
        assert two.on_nodes("nodelist", "q7").out == "q7\n"
        one.world.reconnect(two)
        wait_until(two.is_active, "mgt2 to be back")
        two.run("nodeattrib n1 location.u=1")
        keys = {name: node.read_answer() for name, node in nodes.items()}
    hashes = [k for k in one.world.etcd.list(one.world.key("nodes/q")) if k.key.endswith("/crypted.selfapikey")]
    assert keys == {k.key.split("/")[-2]: k.value for k in hashes}
    assert sum(k.mod_revision > revision(one, "n1", "location.u") for k in hashes) > 1000
