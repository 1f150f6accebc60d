"""Web and remote consoles of another member's node come back by themselves. The user is at mgt1, and types nothing."""

import base64
import contextlib
import http.client
import json
import os
import socket
import struct

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.confluent.following import start_bridge
from harness.confluent.real import CONFLUENT, is_older_than
from harness.member.agent import AGENT
from harness.member.wire import TEXT, Session
from harness.releases import released
from harness.standins.follower_link import Frames, spawn

PATH = "/nodes/n2/console/session"
USER, PASSWORD = "alice", "first"
INTERRUPTED = {"connectstate": "connecting"}

pytestmark = pytest.mark.confluent


class WebConsole(Frames):
    """A websocket (RFC 6455) to the real confluent, as its web interface opens one."""

    def __init__(self, server):
        login = {"Authorization": "Basic " + base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode(),
                 "Accept": "application/json", "ConfluentAuthToken": "new"}
        with contextlib.closing(server.confluent.send_http("GET", "/sessions/current/info", login)) as connection:
            info = json.load(connection.getresponse())
        upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
                   "Sec-WebSocket-Key": base64.b64encode(os.urandom(16)), "Sec-WebSocket-Protocol": "confluent.console"}
        super().__init__(server.confluent.send_http("GET", PATH, upgrade).sock)
        with http.client.HTTPResponse(self.sock) as answer:
            answer.begin()
            assert answer.status == 101
        for text in (f"ConfluentSessionId:{info['sessionid']}\n", f"ConfluentAuthToken:{info['authtoken']}\n",
                     '!{"width":80,"height":24}'):
            self.put(0x81, text.encode())

    def put(self, kind, body):
        self.send_raw(bytes([kind, 0x80 | len(body), 0, 0, 0, 0]) + body)

    def send(self, keys, _):
        self.put(0x81, b" " + keys)

    def receive(self):
        kind, length = self.read(2)
        if length == 126:
            (length,) = struct.unpack("!H", self.read(2))
        body = self.read(length)
        if kind == 0x89:
            self.put(0x8a, body)
        if kind != 0x81:
            return ""
        return json.loads(body[1:]) if body.startswith(b"!") else body[1:].decode()


class Screen:
    """Collects the frames of a console."""

    def __init__(self, session):
        self.session, self.frames = session, []
        session.sock.settimeout(None)
        spawn(self.collect)

    def collect(self):
        with contextlib.suppress(OSError):
            while True:
                self.frames.append(self.session.receive())

    def shows(self, text):
        return text.upper() in "".join(frame for frame in self.frames if isinstance(frame, str)).upper()

    def close(self):
        with contextlib.suppress(OSError):
            self.session.sock.shutdown(socket.SHUT_RDWR)
        self.session.close()


def start(session):
    session.send({"operation": "start", "path": PATH})
    assert session.receive() == {"started": 1}
    return session


@contextlib.contextmanager
def open_keyboard(manager):
    if CONFLUENT:
        wait_until(lambda: "n2" in manager.state()["connected"], "the BMC to answer", every=0.3)
    with start(Session(manager.socket, EVENTUALLY)) as session:
        yield session
        session.send({"operation": "stop"})


def show_output(screens, manager, keyboard=None):
    """Waits until they show what the node has printed since they were last cleared, and clears them."""
    if CONFLUENT:
        word = os.urandom(4).hex()
        with contextlib.nullcontext(keyboard) if keyboard else open_keyboard(manager) as session:
            def printed():
                session.send(word.encode(), TEXT)
                return all(screen.shows(word) for screen in screens)
            wait_until(printed, "output on all screens", every=0.3)
    else:
        wait_until(lambda: all(screen.shows(f"n2 at {manager}") for screen in screens), "a new session")
    for screen in screens:
        assert manager.agent.program != AGENT or not screen.shows("not configured")
        screen.frames.clear()


def work(screens, manager):
    if CONFLUENT:
        # A former session may echo until the bridge restores the method. Confluent then reconnects, and drops keys.
        manager.has("n2", "console.method", "ipmi")
    show_output(screens, manager)
    wait_until(lambda: "n2" in manager.state()["consoles"], "the console to be open")
    for screen in screens:
        word = os.urandom(4).hex()
        screen.session.send(word.encode(), TEXT)
        wait_until(lambda: screen.shows(word), "the echo")


def are_interrupted(screens):
    wait_until(lambda: all(INTERRUPTED in screen.frames for screen in screens), "the state connecting")


@pytest.fixture(scope="module", name="following")
def make_following(shared_site, shared_etcd):
    site = shared_site(etcd=shared_etcd).start(3 if CONFLUENT else 2)
    assert site.servers[0].control("replay", "create user", {}) is None
    assert site.agents[0].collective("pause").rc == 0
    site.serving()
    return site


@pytest.fixture(name="screens")
def make_screens(following):
    """A remote console; with the real confluent also a web console."""
    server, manager = following.servers[:2]
    screens = [Screen(start(server.log_in(USER, PASSWORD)))]
    if CONFLUENT:
        screens.append(Screen(WebConsole(server)))
    show_output(screens, manager)
    yield screens
    for screen in screens:
        screen.close()
    following.heal()


@pytest.mark.parametrize("index, name", [(0, "agent"), (1, "agent"), (1, "bridge"), (1, "confluent")])
def test_a_console_returns_after_a_restart(following, screens, index, name):
    server = following.servers[index]
    if name == "confluent":
        (server.confluent or server.process(name)).kill()
    else:
        server.process(name).term()
    server.start(name)
    following.serving()
    work(screens, following.servers[1])


def test_a_console_returns_after_the_channel_was_silent(following, screens):
    server, manager = following.servers[:2]
    if CONFLUENT:
        following.wire.between([server.host], [manager.host], down=True)
        are_interrupted(screens)
        following.reconnect(server.agent)
    else:
        manager.agent.stop()
        are_interrupted(screens)
        manager.agent.cont()
    work(screens, manager)


@pytest.mark.real_confluent
def test_a_web_console_returns_after_a_restart_of_the_users_bridge(following, screens):
    """The remote one ends, because the bridge has its connection."""
    server, manager = following.servers[:2]
    server.process("bridge").term()
    server.start("bridge")
    following.serving()
    work(screens[1:], manager)


@pytest.mark.real_confluent
def test_a_console_follows_its_node(following, screens):
    first, second, third = following.servers
    for manager in (third, first, second):
        following.run(f"nodeattrib n2 collective.manager={manager}")
        work(screens, manager)
    second.confluent.kill()
    second.agent.kill()
    are_interrupted(screens)
    following.run("nodeattrib n2 collective.manager=mgt3")
    work(screens, third)
    following.heal()
    following.run("nodeattrib n2 collective.manager=mgt2")
    work(screens, second)


@pytest.mark.real_confluent
def test_a_console_that_was_closed_after_the_grace_says_so_and_returns(following, screens):
    manager = following.servers[1]
    manager.agent.config["hardware"]["grace"] = 0
    manager.agent.restart()
    following.serving()
    screens.append(Screen(WebConsole(manager)))
    show_output(screens, manager)
    manager.agent.stop()
    try:
        # The default grace of 60 s must not apply.
        manager.has_consoles(deadline=40)
        # Before 3.12, a web console shows none of confluent's own messages.
        if not is_older_than(3, 12):
            wait_until(lambda: screens[-1].shows("this console is suspended"), "the explanation")
    finally:
        manager.agent.cont()
    del manager.agent.config["hardware"]["grace"]
    manager.agent.restart()
    following.serving()
    work(screens, manager)


def test_a_console_returns_from_a_manager_of_the_last_release(following, screens):
    manager = following.servers[1]
    agent = released.use_released(manager.agent)
    agent.term()
    manager.process("bridge").term()
    manager.processes["bridge"] = start_bridge(agent)
    manager.log.append(manager.processes["bridge"])
    try:
        agent.start()
        following.serving()
        work(screens, manager)
        with open_keyboard(manager) as keyboard:
            for restarted in (agent, following.agents[0]):
                restarted.restart()
                show_output(screens, manager, keyboard)
    finally:
        released.use_released(agent, False).term()
        (manager.confluent or manager.process("confluent")).kill()
        manager.process("bridge").term()
