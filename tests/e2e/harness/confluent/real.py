"""The real confluent, unmodified. CONFLUENT is a folder with what its packages install in /opt/confluent.

With CONFLUENT set, a Site has real confluents in the place of the stand-ins:

    server = new_site().start(2).servers[0]             # mark the test `confluent`, or `real_confluent` if it needs one
    server.system.run("useradd", "-G", "users", "alice")  # only this server and its agent know the account
    server.tool("nodepower", "n1", user="alice")        # confluent's tool, at the agent's socket: an Answer
    server.tool("nodepower", "n1", direct=True)         # as root, at confluent's own socket
    server.tool(COMMAND, "show", user="alice")          # any other program
    server.confluent.run("confluentdbutil", ...)        # a tool that works on confluent's files
    server.confluent.http("GET", "/nodes/", headers)    # its web API: (status, body)
    server.folder, server.confluent.logs                # its /etc/confluent and /var/log/confluent

Each server is a host on a wire (netns.py) with a mount namespace, so this host's /etc, /run and /var stay as they are.
The nodes that Site.start() defines have simulated BMCs; site.confluents.bmc() makes another one."""

import contextlib
import functools
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import time

import pytest

from .. import EVENTUALLY
from ..base.process import Process, Service
from ..base.required import missing
from ..base.wait import wait_until
from ..member.agent import Answer
from ..member.wire import TEXT, Session
from ..network.netns import why_not
from ..standins.follower_link import spawn
from .serial import CONTROLLER, CONTROLLER_COMMANDS

CONFLUENT = os.environ.get("CONFLUENT", "")
PROGRAM = ["/opt/confluent/bin/confluent", "-f", "-o"]
PATH = "/opt/confluent/bin:/usr/sbin:/usr/bin:/sbin:/bin"
ENVIRONMENT = ["env", "-i", f"PATH={PATH}", "PYTHONPATH=/opt/confluent/lib/python", "PYTHONUNBUFFERED=1", "HOME=/root",
               "LANG=C.UTF-8"]
BMC_USER, BMC_PASSWORD = "admin", "secret1"

# For a new mount namespace. $1: an empty folder, which gets what is changed below /etc, /var and /opt; $2: CONFLUENT.
INSTALL = """
mkdir "$1/installed"
mount -n --bind "$2" "$1/installed"
for top in etc var opt; do
    mkdir "$1/$top" "$1/$top.work"
    mount -n -t overlay -o "lowerdir=/$top,upperdir=$1/$top,workdir=$1/$top.work" overlay "/$top"
done
mount -n -t tmpfs -o mode=755 tmpfs /run
mkdir -p /run/confluent /opt/confluent
for place in etc var/log var/cache var/lib; do
    mkdir -p "$1/empty/$place" "/$place/confluent"
    mount -n --bind "$1/empty/$place" "/$place/confluent"
done
mount -n --bind -o ro "$1/installed" /opt/confluent
"""

# Confluent's paths are built in. For a new mount namespace: they lead into the folder $1.
PLACES = """
for place in etc run var/log var/cache var/lib; do
    mkdir -p "$1/$place" && mount -n --bind "$1/$place" "/$place/confluent"
done
"""
START = PLACES + """rm -f /run/confluent/api.sock /run/confluent/pid
shift
exec "$@"
"""

# $3: the host name. When its input ends, also with the test's process, it kills all that runs on its host.
HOLD = INSTALL + """
hostname "$3"
mount -n -t sysfs sysfs /sys
mount -n -t tmpfs -o mode=700 tmpfs /root
rm -f /etc/resolv.conf /etc/hosts
echo nameserver 127.0.0.1 >/etc/resolv.conf
echo 127.0.0.1 localhost >/etc/hosts
echo ready
read -r _ || :
own=$(readlink /proc/$$/ns/uts)
for one in $(find /proc/[0-9]*/ns/uts -maxdepth 0 -printf '%l %p\\n' 2>/dev/null | grep -F "$own" | cut -d/ -f3); do
    [ "$one" = $$ ] || kill -9 "$one" 2>/dev/null || :
done
"""

# $1: the socket that the program is to find at the usual place.
AT_SOCKET = """
mount -n -t tmpfs -o mode=755 tmpfs /run/confluent
touch /run/confluent/api.sock
mount -n --bind "$1" /run/confluent/api.sock
shift
exec "$@"
"""


def version(folder=CONFLUENT):
    text = pathlib.Path(folder, "lib/python/confluent/__init__.py").read_text(encoding="ascii")
    return re.search(r"__version__ = ['\"](.*)['\"]", text)[1]


def shipped_unit(folder=CONFLUENT):
    """The text of its confluent.service: in that folder, or where the package that has installed the folder puts it."""
    own = pathlib.Path(folder, "confluent.service")
    packaged = pathlib.Path(folder, "../../usr/lib/systemd/system/confluent.service")
    for path in (own, packaged):
        if path.exists():
            return path.read_text(encoding="utf-8")
    pytest.fail(f"confluent's unit is neither {own} nor {packaged.resolve()}: copy it from confluent_server/systemd "
                "in the source of that version", pytrace=False)


@functools.cache
def require_gdbm():
    """Without it, Python falls back to a database with other files and without locks, which sites don't have."""
    if subprocess.run([*ENVIRONMENT, "python3", "-c", "import dbm.gnu"], capture_output=True, check=False).returncode:
        pytest.fail("the real confluent needs Python's module dbm.gnu: install python3-gdbm", pytrace=False)


def is_older_than(*numbers):
    """False for the stand-in."""
    return bool(CONFLUENT) and tuple(map(int, re.findall(r"\d+", version()))) < numbers


def since(*numbers, why):
    """The mark for a test that can't work with a confluent before that version."""
    return pytest.mark.skipif(is_older_than(*numbers), reason=f"confluent is too old: {why}")


def answers_in_upper_case(session):
    """Types into a console that has started, and waits for the answer of its node."""
    # 4.0 ends a session in which something is typed before the node's manager has answered.
    while "connectstate" not in session.receive():
        pass
    word, seen = f"hello{os.urandom(4).hex()}", ""
    session.send(word.encode(), TEXT)
    while word.upper() not in seen:
        frame = session.receive()
        seen += frame if isinstance(frame, str) else ""
    return True


class NameServer:
    """At 127.0.0.1 of the host. It knows no name; without one, confluent waits seconds for each."""

    def __init__(self, host):
        self.socket = host.run(lambda: socket.socket(type=socket.SOCK_DGRAM))
        self.socket.bind(("127.0.0.1", 53))
        spawn(self._serve)

    def _serve(self):
        with contextlib.suppress(OSError):
            while (got := self.socket.recvfrom(512))[0]:
                self.socket.sendto(got[0][:2] + b"\x81\x83" + got[0][4:], got[1])

    def close(self):
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)
        self.socket.close()


class System:
    """A host of a wire with files, accounts and a host name of its own, and with confluent's packages. `enter` is what
    to put before an argv so that it runs there."""

    def __init__(self, host, folder):
        if reason := why_not():
            missing(reason)
        require_gdbm()
        self.host = host
        os.makedirs(folder)
        # pylint: disable=consider-using-with
        self.holder = subprocess.Popen(
            [*host.enter, "unshare", "--mount", "--uts", "sh", "-euc", HOLD, "sh", folder, CONFLUENT, host.name],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
        assert self.holder.stdout.readline() == b"ready\n", f"cannot install {CONFLUENT} on {host}"
        self.enter = ["nsenter", "--net", "--mount", "--uts", f"--target={self.holder.pid}", "--"]
        self.names = NameServer(host)

    def path(self, path):
        """One of its files, for the test."""
        return pathlib.Path(f"/proc/{self.holder.pid}/root{path}")

    def ask(self, *argv, stdin="", timeout=EVENTUALLY):
        started = time.monotonic()
        done = subprocess.run([*self.enter, *ENVIRONMENT, *argv], input=stdin, capture_output=True, text=True,
                              timeout=timeout, check=False)
        return Answer(["", *argv], done.returncode, done.stdout, done.stderr, time.monotonic() - started)

    def run(self, *argv, **kwargs):
        """Standard output of a command, which has to succeed."""
        answer = self.ask(*argv, **kwargs)
        assert answer.rc == 0, answer
        return answer.out

    def tool(self, path, *argv, user=None, **kwargs):
        """A program that finds the socket `path` at /run/confluent/api.sock."""
        become = ["setpriv", "--reuid", user, "--regid", self.run("id", "-g", user).strip(), "--init-groups",
                  "env", f"USER={user}", "HOME=/tmp"] if user else []
        answer = self.ask("unshare", "--mount", "sh", "-euc", AT_SOCKET, "sh", path, *become, *argv, **kwargs)
        answer.argv = ["", *argv]
        return answer

    def close(self):
        self.holder.communicate(timeout=EVENTUALLY)
        self.names.close()


def at_debug_socket(home, line, timeout=EVENTUALLY):
    """Has confluent run a line of Python that prints "result: JSON", and returns that value."""
    with socket.socket(socket.AF_UNIX) as debug:
        debug.settimeout(timeout)
        debug.connect(f"{home}/run/dbg.sock")
        debug.sendall(line.encode())
        said = b""
        while not (found := re.search(rb"result: (.*)\n>>> ", said)):
            more = debug.recv(1 << 20)
            if not more:
                raise ConnectionError("confluent has closed its debug socket")
            said += more
            if b"Traceback" in said and said.endswith(b">>> "):
                raise RuntimeError(said.decode())
    return json.loads(found[1])


class Confluent:
    """It runs as root. `folder` is its /etc/confluent, `logs` its /var/log/confluent."""

    def __init__(self, system, home):
        self.system, self.home, self.process = system, home, None
        self.folder, self.logs = f"{home}/etc", pathlib.Path(home, "var/log")
        self.socket = f"{home}/run/api.sock"
        os.makedirs(f"{self.folder}/cfg", 0o700)
        os.makedirs(f"{home}/run")
        shutil.copy(pathlib.Path(__file__).with_name("confluent_inside.py"), f"{home}/run")

    def start(self):
        """Its Process. It does not answer yet."""
        self.kill()
        # It stays in the tests' session. Linux divides processor time between sessions first (autogroup), so with a
        # session of its own each confluent would get as much as all agents and etcds together.
        self.process = Service("confluent", [*self.system.enter, *ENVIRONMENT, "unshare", "--mount", "sh", "-euc",
                                             START, "sh", self.home, *PROGRAM], own_group=True)
        return self.process

    def kill(self):
        """With the programs that it has started, as systemd does it."""
        if not self.process:
            return
        self.process.expect_exit()
        own = os.readlink(f"/proc/{self.system.holder.pid}/ns/uts")
        for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
            with contextlib.suppress(OSError):
                if os.getpgid(pid) == self.process.pid and os.readlink(f"/proc/{pid}/ns/uts") == own:
                    os.kill(pid, signal.SIGKILL)
        self.process.kill()
        self.process = None

    def wait(self):
        wait_until(lambda: self.ask("retrieve", "/nodes/") is not None, "confluent to answer", every=0.2)
        return self

    def ask(self, operation, path, parameters=None, timeout=EVENTUALLY):
        with Session(self.socket, timeout) as session:
            return session.ask(operation, path, parameters)

    def tool(self, *argv, **kwargs):
        return self.system.tool(self.socket, *argv, **kwargs)

    def run(self, *argv):
        """Standard output of a command that sees confluent's folders at their usual places."""
        return self.system.run("unshare", "--mount", "sh", "-euc", PLACES + 'shift; exec "$@"', "sh", self.home, *argv)

    def send_http(self, method, path, headers=None, body=None, timeout=EVENTUALLY):
        """As the web server in front of it; the connection, which has the answer."""
        connection = http.client.HTTPConnection("127.0.0.1", 4005)
        connection.sock = self.system.host.run(socket.socket)
        connection.sock.settimeout(timeout)
        try:
            connection.sock.connect(("127.0.0.1", 4005))
            connection.request(method, path, body, headers or {})
        except OSError:
            connection.close()
            raise
        return connection

    def http(self, *args, **kwargs):
        """(status, body)"""
        with contextlib.closing(self.send_http(*args, **kwargs)) as connection:
            answer = connection.getresponse()
            return answer.status, answer.read()

    def inside(self, function, *args, timeout=EVENTUALLY):
        """The result of a function of confluent_inside.py, which confluent runs for its debug socket."""
        line = ("import sys; sys.path += {'/run/confluent'} - {*sys.path}; "
                f"__import__('confluent_inside').call({json.dumps([function, *args])!r})\n")
        return at_debug_socket(self.home, line, timeout)


class Bmc:
    """A simulated BMC at that address of the host that `enter` leads to. serial: ADDRESS:PORT of its node's console."""

    CHASSIS = """#!/bin/sh
case "$*" in
*"get power"*) echo "power:$(cat "$0.power")" ;;
*"set power 0"*) echo 0 >"$0.power" ;;
*"set power 1"*) echo 1 >"$0.power" ;;
esac
"""

    def __init__(self, enter, folder, address, serial):
        self.folder, self.address = pathlib.Path(folder), address
        (self.folder / "state").mkdir(parents=True)
        (self.folder / "commands").write_text(CONTROLLER_COMMANDS)
        (self.folder / "chassis").write_text(self.CHASSIS)
        (self.folder / "chassis").chmod(0o700)
        (self.folder / "chassis.power").write_text("1\n")
        (self.folder / "lan").write_text(
            CONTROLLER % {"address": address, "port": 623, "password": BMC_PASSWORD, "serial": serial} +
            f'chassis_control "{folder}/chassis"\n')
        self.process = Process("ipmi_sim", [*enter, "ipmi_sim", "-n", "-c", f"{folder}/lan", "-f", f"{folder}/commands",
                                            "-s", f"{folder}/state"])

    @property
    def power(self):
        return "on" if (self.folder / "chassis.power").read_text() == "1\n" else "off"

    def close(self):
        self.process.kill()
