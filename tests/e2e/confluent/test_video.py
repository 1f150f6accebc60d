"""Video consoles, with the requests of `nodeconsole -v`."""

import concurrent.futures
import contextlib
import os
import pwd
import socket
import subprocess
import sys

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.confluent.confluents import StandIns
from harness.etcd.hosting import External
from harness.member.wire import Session

pytestmark = pytest.mark.stand_in

UNIX = {"method": "unix"}
AS_DAEMON = {"user": "daemon", "group": "daemon", "extra_groups": []}
# Prints the first line of the video at the socket, which is empty if the viewer is refused.
VIEWER = "import socket, sys; s = socket.socket(socket.AF_UNIX); s.connect(sys.argv[1]); print(s.makefile().readline())"


@pytest.fixture(scope="module", name="site")
def make_site(shared_site):
    return shared_site(etcd=External(), confluent=StandIns()).start(2)


def ask(path, *request):
    with Session(path, EVENTUALLY) as session:
        return session.ask(*request)


def video_socket(agent, node):
    (frame,) = ask(agent.socket, "update", f"/nodes/{node}/console/ikvm", UNIX)
    return frame["item"]["href"]


@contextlib.contextmanager
def viewer(path):
    with socket.socket(socket.AF_UNIX) as sock:
        sock.settimeout(EVENTUALLY)
        sock.connect(path)
        with sock.makefile("rb") as video:
            yield sock, video


def reported(frames):
    """The errors of its first request that make nodeconsole name a node and fail."""
    return {node: about["error"] for frame in frames for node, about in frame.get("databynode", {}).items()
            if "ikvm_methods" not in about}


@pytest.mark.parametrize("node, greeting", [("n1", b"n1 at mgt1\n"), ("n2", b"n2 at mgt2\n")])
def test_any_member_shows_the_video_from_the_manager(site, node, greeting):
    mgt1, data = site.agents[0], os.urandom(3 << 20)
    assert ask(mgt1.socket, "retrieve", f"/noderange/{node}/console/ikvm_methods") == [
        {"databynode": {node: {"ikvm_methods": ["openbmc", "url"]}}}]
    path = video_socket(mgt1, node)
    with viewer(path) as (sock, video), viewer(path) as (_, second), concurrent.futures.ThreadPoolExecutor() as pool:
        assert video.readline() == second.readline() == greeting
        assert video_socket(mgt1, node) == path
        sent = pool.submit(sock.sendall, data)
        assert video.read(len(data)) == data
        sent.result()


def test_what_prevents_video_fails_the_first_request(site):
    mgt1 = site.agents[0]
    assert "nobody" in reported(ask(mgt1.socket, "retrieve", "/noderange/nobody/console/ikvm_methods"))["nobody"]
    other = f"{mgt1.home}/members/mgt2.sock"
    wait_until(lambda: os.path.exists(other), "a socket for mgt2")
    assert "without 'collective on'" in reported(ask(other, "retrieve", "/noderange/n2/console/ikvm_methods"))["n2"]
    assert "without 'collective on'" in ask(other, "update", "/nodes/n2/console/ikvm", UNIX)[0]["error"]
    site.run("nodedefine n3 collective.manager=mgt1 hardwaremanagement.method=redfish")
    site.serving()
    frames = ask(mgt1.socket, "update", "/noderange/n1,n3/console/ikvm", UNIX)
    assert frames and all("one node at a time" in frame["error"] for frame in frames)


@pytest.mark.needs("root")
def test_each_viewer_needs_the_role(site):
    mgt1 = site.agents[0]
    for folder in (site.folder, mgt1.home):
        os.chmod(folder, 0o711)
    path = video_socket(mgt1, "n2")

    def seen():
        return subprocess.run([sys.executable, "-c", VIEWER, path], capture_output=True, text=True, timeout=EVENTUALLY,
                              check=True, **AS_DAEMON).stdout.strip()

    def refusals():
        os.seteuid(pwd.getpwnam("daemon").pw_uid)
        try:
            session = Session(mgt1.socket, EVENTUALLY)
        finally:
            os.seteuid(0)
        with session:
            return reported(session.ask("retrieve", "/noderange/n2/console/ikvm_methods"))

    assert seen() == ""
    mgt1.request("create", "/users/", {"name": "daemon", "role": "Administrator"})
    assert seen() == "n2 at mgt2" and not refusals()
    for role in ("Operator", "Monitor"):
        mgt1.request("update", "/users/daemon", {"role": role})
        assert seen() == "" and "Forbidden" in refusals()["n2"]


def test_a_viewer_is_disconnected_with_confluent_and_gets_the_next_session(site):
    mgt1, mgt2 = site.agents[0], site.servers[1]
    path = video_socket(mgt1, "n2")
    with viewer(path) as (_, video):
        assert video.readline()
        mgt2.process("confluent").kill()
        assert video.read() == b""
    with viewer(path) as (_, video):
        assert video.read() == b""
    mgt1.process.wait_for_line("run nodeconsole again")
    site.heal()
    assert video_socket(mgt1, "n2") == path
    with viewer(path) as (_, video):
        assert video.readline() == b"n2 at mgt2\n"
