"""The harness itself: what the other tests rely on holds."""

import concurrent.futures
import socket
import threading
import time
import types

import pytest

from harness import EVENTUALLY
from harness.base import admission
from harness.base.process import Died, Process
from harness.base.wait import NarrowDeadline, Timeout, holds_for, wait_until
from harness.etcd.cluster import EtcdCluster
from harness.etcd.etcdclient import EtcdClient, EtcdError
from harness.etcd.own import ServerEtcd
from harness.faults.fleet import Recorder
from harness.faults.load import Load, Writer
from harness.network.echo import echo
from harness.network.proxy import Network


@pytest.fixture
def network():
    net = Network()
    yield net
    net.shut_down()


@pytest.fixture(name="echo")
def make_echo():
    """The port of a server that sends back what it gets."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        echo(listener)
        yield listener.getsockname()[1]


def connect(proxy):
    return socket.create_connection(("127.0.0.1", proxy.port), timeout=2)


def test_a_proxy_passes_bytes_both_ways(network, echo):
    with connect(network.proxy(echo)) as sock:
        sock.sendall(b"ping")
        assert sock.recv(10) == b"ping"


def test_a_blackhole_keeps_connections_and_lets_held_bytes_flow_when_it_ends(network, echo):
    proxy = network.proxy(echo)
    with connect(proxy) as sock:
        sock.sendall(b"one")
        assert sock.recv(10) == b"one"
        proxy.set("blackhole")
        sock.sendall(b"two")
        sock.settimeout(0.3)
        with pytest.raises(TimeoutError):
            sock.recv(10)
        proxy.set("pass")
        sock.settimeout(2)
        assert sock.recv(10) == b"two"


def test_no_replies_lets_requests_through(network, echo):
    proxy = network.proxy(echo)
    with connect(proxy) as sock:
        proxy.set("no_replies")
        sock.sendall(b"x" * 10)
        wait_until(lambda: proxy.bytes_up == 10, "the request to pass")
        sock.settimeout(0.3)
        with pytest.raises(TimeoutError):
            sock.recv(10)


def test_refuse_resets_what_is_connected_and_refuses_the_rest(network, echo):
    proxy = network.proxy(echo)
    with connect(proxy) as sock:
        sock.sendall(b"one")
        assert sock.recv(10) == b"one"
        proxy.set("refuse")
        with pytest.raises(ConnectionError):
            sock.recv(10)
            sock.sendall(b"x")
            raise ConnectionError("the end of the stream")
    with pytest.raises(ConnectionRefusedError):
        connect(proxy)
    proxy.set("pass")
    with connect(proxy) as sock:
        sock.sendall(b"again")
        assert sock.recv(10) == b"again"


def test_delay_delays(network, echo):
    proxy = network.proxy(echo)
    proxy.set("delay", 0.2)
    with connect(proxy) as sock:
        began = time.monotonic()
        sock.sendall(b"x")
        assert sock.recv(10) == b"x"
        assert time.monotonic() - began >= 0.4


def test_waiting_says_what_it_waited_for():
    with pytest.raises(Timeout, match="the moon"):
        wait_until(lambda: False, "the moon", deadline=0.05)


def test_a_stalled_poll_is_followed_by_another_and_the_narrow_wait_is_named(monkeypatch):
    polls = []
    clock = types.SimpleNamespace(monotonic=lambda: 11 * len(polls), sleep=lambda seconds: None)
    monkeypatch.setattr("harness.base.wait.time", clock)
    with pytest.warns(NarrowDeadline, match="11.0 of 10 s for: a second poll"):
        wait_until(lambda: polls.append(1) or len(polls) == 2, "a second poll", deadline=10)
    with pytest.raises(Timeout):
        wait_until(lambda: polls.append(1) or len(polls) == 5, "a third poll", deadline=10)


@pytest.mark.parametrize("first_is_alone", [False, True])
def test_a_test_that_is_alone_overlaps_with_no_other(tmp_path, first_is_alone):
    def second():
        with admission.Worker(tmp_path).admitted(admission.SHORT, not first_is_alone):
            return True
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with admission.Worker(tmp_path).admitted(admission.SHORT, first_is_alone):
            admitted = pool.submit(second)
            holds_for(lambda: not admitted.done(), 0.5, "the second test waits")
        assert admitted.result(EVENTUALLY)


def test_a_site_keeps_its_place_until_its_last_test(tmp_path):
    one_place = admission.Rule(always=1, period=0.1, idle=2)
    first = admission.Worker(tmp_path)

    def second():
        with admission.Worker(tmp_path).admitted(one_place, False):
            return True
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with first.admitted(one_place, False, site_stays=True):
            admitted = pool.submit(second)
        holds_for(lambda: not admitted.done(), 0.5, "the other worker waits between two tests of the site")
        with first.admitted(one_place, False):
            assert not admitted.done()
        assert admitted.result(EVENTUALLY)


def test_a_cluster_of_three_survives_its_leader_and_tells_its_history(tmp_path):
    cluster = EtcdCluster(str(tmp_path / "etcd"), 3)
    try:
        first = cluster.client.put("/confluent/x", "1")
        leader = cluster.wait_leader()
        leader.kill()
        wait_until(lambda: cluster.leader() not in (None, leader), "a new leader")
        cluster.client.put("/confluent/x", "2")
        cluster.client.delete("/confluent/x")
        leader.start()
        cluster.wait_healthy()
        history = cluster.client.history("/confluent/", first)
        assert [(kind, key.value) for _, kind, key in history] == [
            ("PUT", "1"), ("PUT", "2"), ("DELETE", "")]
    finally:
        cluster.shut_down()


@pytest.mark.parametrize("tls, auth", [("server", False), ("client", False), ("", True),
                                       ("client", True)])
def test_a_cluster_with_tls_and_users_serves(tmp_path, tls, auth):
    cluster = EtcdCluster(str(tmp_path / "etcd"), 1, tls=tls, auth=auth)
    try:
        cluster.client.put("/confluent/x", "1")
        assert cluster.client.get("/confluent/x").value == "1"
    finally:
        cluster.shut_down()


def test_the_newer_etcd_serves_where_it_is_at_hand(tmp_path, etcd_kind, etcd_of_kind):
    cluster = EtcdCluster(str(tmp_path / "etcd"), 1, binary=etcd_of_kind)
    try:
        assert cluster.client.put("/confluent/x", etcd_kind) == 2
    finally:
        cluster.shut_down()


def test_the_recorder_goes_on_behind_what_was_compacted(world):
    etcd, key = world.etcd, world.key("nodes/n1/collective.manager")
    etcd.put(key, "mgt1")
    etcd.put(world.key("nodes/n2/groups"), "")
    since = etcd.revision()
    known = etcd.list(world.cluster.prefix, since)
    etcd.put(key, "mgt2")
    etcd.delete(world.key("nodes/n2/groups"))
    last = etcd.put(world.key("other"), "x")
    etcd.compact(last)
    recorder = Recorder(world, world.cluster.prefix, known, since)
    try:
        recorder.wait(lambda: recorder.counts["mgt2"] == 1, "the change that is no event any more")
        assert recorder.counts["mgt1"] == 0
        assert sorted(recorder.keys) == [key, world.key("other")]
        etcd.put(key, "mgt3")
        recorder.wait(lambda: recorder.counts["mgt3"] == 1, "the next event")
    finally:
        recorder.close()


def test_a_mistake_in_a_condition_ends_the_wait():
    with pytest.raises(KeyError):
        wait_until(lambda: {}["quorum"], "a key that does not exist")


def test_an_agent_that_has_died_ends_the_wait(world):
    agent = world.agent("mgt1")
    agent.process.popen.kill()
    agent.process.wait()
    with pytest.raises(Died):
        wait_until(agent.is_active, "a dead agent to be active")
    agent.process.expected_exit = True


def test_a_log_is_current_although_its_reader_thread_is_late(monkeypatch):
    monkeypatch.setattr(Process, "_read", lambda self: None)
    process = Process("writer", ["sh", "-c", "printf 'one\\ntw'; kill -STOP $$; echo o; kill -STOP $$"])
    try:
        for expected in ("one", "one\ntwo"):
            wait_until(lambda: process.state() == "T", "the writer to stop itself")
            assert process.text == expected
            process.cont()
    finally:
        process.kill()


def test_a_log_keeps_a_long_last_line_without_a_newline():
    process = Process("writer", ["printf", "one\\n%200000s", "two"])
    assert process.wait() == 0
    assert process.text == "one\n" + "two".rjust(200000)


def test_the_time_after_the_last_write_is_a_gap():
    writer = Writer(lambda number: None)
    writer.close()
    writer.kept = {1: writer.ended - 12, 2: writer.ended - 11}
    writer.assert_gap(11.5)
    with pytest.raises(AssertionError, match="for 11.0 s"):
        writer.assert_gap(10)


def test_a_gap_that_is_too_long_shows_its_part_of_the_log(capsys):
    site = types.SimpleNamespace(seen=lambda text: None, dump=lambda since, until: f"the log from {since} to {until}")
    load = Load(site, [])
    load.stop()
    load.nodes.kept, load.nodes.ended = {1: 100, 2: 101, 3: 121}, 122
    with pytest.raises(AssertionError, match="for 20.0 s"):
        load.judge()
    assert capsys.readouterr().out == "the log from 101 to 121\n"


def test_a_writer_outlives_the_disk_of_its_etcd(tmp_path):
    server = types.SimpleNamespace(title="mgt1", home=str(tmp_path), etcd_path=tmp_path.joinpath)
    writer = Writer(lambda _: ServerEtcd(server).url)
    try:
        assert "has never run" in str(wait_until(lambda: writer.last_error, "a write to fail"))
        assert writer.is_alive()
    finally:
        writer.close()


def test_an_answer_of_etcd_that_breaks_off_is_no_answer():
    def answer():
        with listener.accept()[0] as connection:
            connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{")
            connection.shutdown(socket.SHUT_WR)
            while connection.recv(4096):
                pass

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=answer, daemon=True).start()
        with pytest.raises(EtcdError, match="broke off"):
            EtcdClient([]).call_at(f"http://127.0.0.1:{listener.getsockname()[1]}", "/v3/kv/put", {})
