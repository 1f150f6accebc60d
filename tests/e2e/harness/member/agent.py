"""One agent of a collective: its folders, its configuration, its process, its commands."""

import json
import os
import re
import subprocess
import time

from .. import EVENTUALLY
from ..base.ports import free_port
from ..base.process import Died, Process
from ..base.wait import wait_until
from .wire import Session

AGENT = os.environ.get("COLLECTIVED", "collectived")
COMMAND = os.environ.get("COLLECTIVE", "collective")
# The environment of an agent whose memory is measured. What the sanitizer holds back after free() would count as growth.
MEASURED = {"ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":quarantine_size_mb=1"}

SANITIZER_REPORT = re.compile(r"ERROR: AddressSanitizer|LeakSanitizer|runtime error:|"
                              r"MemorySanitizer|Assertion .* failed|assertion failed")

# The answer of a member without quorum to a command that changes something.
NO_QUORUM = ("Collective does not have quorum (a majority of etcd's voters is unreachable: "
             "collective status shows which are down)\n")


class Answer:
    """What a command did: rc, out, err, seconds."""

    def __init__(self, argv, rc, out, err, seconds):
        self.argv, self.rc, self.out, self.err, self.seconds = argv, rc, out, err, seconds

    def __repr__(self):
        return f"<{' '.join(self.argv[1:])}: rc {self.rc}, out {self.out!r}, err {self.err!r}>"


def config_text(value, depth=0):
    """A Python value in libconfig's syntax."""
    pad = "    " * depth
    if isinstance(value, dict):
        body = "".join(f"{pad}    {k} = {config_text(v, depth + 1)};\n" for k, v in value.items())
        return "{\n" + body + pad + "}"
    if isinstance(value, (list, tuple)):
        return "[" + ", ".join(config_text(v, depth) for v in value) + "]"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, int):
        return str(value)
    text = str(value).replace("\\", "\\\\").replace('"', '\\"')
    return f'"{text}"'


def sanitized():
    return "asan" in subprocess.run(["ldd", COMMAND], capture_output=True, text=True,
                                    check=False).stdout


def spawn_command(program, *args, socket, command=COMMAND, **kwargs):
    """A command for nodes or groups, called by its own name as the link beside `collective` does."""
    env = dict(os.environ, CONFLUENT_HOST=socket, **kwargs.pop("env", {}))
    kwargs.setdefault("stdout", subprocess.PIPE)
    return subprocess.Popen([program, *args], executable=command, env=env,
                            stderr=subprocess.PIPE, text=True, **kwargs)


def run_command(program, *args, socket, stdin="", env=None, command=COMMAND):
    """The same, waited for: (exit status, standard output, standard error)."""
    process = spawn_command(program, *args, socket=socket, stdin=subprocess.PIPE, env=env or {},
                            command=command)
    out, err = process.communicate(stdin, timeout=EVENTUALLY)
    return process.returncode, out, err


class Agent:
    """Started with start(). Settings are changed in `config` (sections of options) before that, or
    before write_config() and a SIGHUP."""

    common_env = {}  # for all agents; conftest.py sets it for each test

    def __init__(self, world, title, endpoints, ttl=None, name=None):
        self.world = world
        self.title = title
        self.home = os.path.join(world.folder, title)
        self.config_dir = os.path.join(self.home, "etc")
        self.state_dir = os.path.join(self.home, "state")
        self.socket = os.path.join(self.home, "api.sock")
        self.config_file = os.path.join(self.home, "collective.conf")
        self.port = free_port()
        self.host = None  # of a wire
        self.enter = []  # what its argv begins with
        self.program, self.command = AGENT, COMMAND
        self.proxies = []
        self.process = None
        self.log = []
        self.env = {}
        for folder in (self.home, self.config_dir, self.state_dir):
            os.makedirs(folder, mode=0o700, exist_ok=True)
        self.config = {
            "etcd": {"endpoints": list(endpoints), "allow_loopback": True},
            "member": {"address": "127.0.0.1", "port": self.port, "ttl": ttl or world.ttl},
            "paths": {"config_dir": self.config_dir, "state_dir": self.state_dir,
                      "socket": self.socket},
            "log": {"level": "debug" if os.environ.get("E2E_DEBUG") else "info"},
        }
        for section, options in world.options.items():
            self.config.setdefault(section, {}).update(options)
        if name:
            self.config["member"]["name"] = name
        self.use_etcd(world.cluster)

    def use_etcd(self, cluster):
        """What it takes to be let in there, besides the endpoints."""
        if cluster.tls:
            self.config["etcd"]["ca"] = cluster.authority.ca
        if cluster.client_cert:
            self.config["etcd"]["certificate"], self.config["etcd"]["key"] = cluster.client_cert
        if cluster.auth:
            self.use_password("app", "apppw")

    def use_password(self, user, password):
        path = os.path.join(self.home, "etcd.password")
        with open(os.open(path, os.O_CREAT | os.O_WRONLY | os.O_TRUNC, 0o600), "w",
                  encoding="ascii") as f:
            f.write(password + "\n")
        self.config["etcd"]["user"] = user
        self.config["etcd"]["password_file"] = path

    @property
    def ttl(self):
        return self.config["member"]["ttl"]

    @property
    def server(self):
        """What others give to `collective join`."""
        return f"{self.config['member']['address']}:{self.port}"

    def path(self, *parts):
        """A file of the configuration folder."""
        return os.path.join(self.config_dir, *parts)

    def write_config(self):
        """Replaces the file at once. A bridge or guard that read an empty one would take the host's default paths."""
        with open(self.config_file + ".new", "w", encoding="utf-8") as f:
            for section, options in self.config.items():
                f.write(f"{section}: {config_text(options)};\n")
        os.replace(f.name, self.config_file)

    def start(self, wait=True, args=()):
        self.write_config()
        env = dict(os.environ, **self.common_env, **self.env)
        env.pop("CONFLUENT_HOST", None)
        self.process = Process(f"agent {self.title}",
                               [*self.enter, self.program, "-c", self.config_file, *args], env=env,
                               cwd=self.home)
        self.log.append(self.process)
        if wait:
            wait_until(self.answers, f"{self.title} to answer on its socket")
        return self

    def answers(self):
        with self.session(timeout=5) as session:
            return session.passed == 1

    def check_alive(self):
        process = self.process
        if process and not process.running and not process.expected_exit:
            raise Died(f"{self.title} ended with status {process.popen.returncode}: {process.text[-2000:]}")

    @property
    def running(self):
        return self.process is not None and self.process.running

    @property
    def text(self):
        return "\n".join(p.text for p in self.log)

    def kill(self):
        self.process.kill()

    def term(self):
        return self.process.term()

    def stop(self):
        self.process.stop()

    def cont(self):
        self.process.cont()

    def restart(self, wait=True):
        self.term()
        return self.start(wait)

    # its network to etcd

    def network(self, mode, delay=0.0):
        for proxy in self.proxies:
            proxy.set(mode, delay)

    def cut(self):
        for proxy in self.proxies:
            proxy.cut()

    # its commands

    def collective(self, *args, stdin=None, timeout=EVENTUALLY, env=None):
        self.check_alive()
        argv = [self.command, "-s", self.socket, *args]
        started = time.monotonic()
        done = subprocess.run(argv, input=stdin if stdin is not None else "", text=True,
                              capture_output=True, timeout=timeout, check=False,
                              env=dict(os.environ, **(env or {})))
        answer = Answer(argv, done.returncode, done.stdout, done.stderr,
                        time.monotonic() - started)
        self.world.note(f"{self.title}# collective {' '.join(args)} -> {answer!r}")
        return answer

    def on_nodes(self, program, *arguments):
        """A command for nodes or groups."""
        self.check_alive()
        started = time.monotonic()
        done = run_command(program, *arguments, socket=self.socket, command=self.command)
        return Answer([self.command, program, *arguments], *done, time.monotonic() - started)

    def run(self, line, *arguments):
        """A command for nodes or groups that succeeds: the words of `line`, and arguments that may
        contain blanks; its standard output."""
        answer = self.on_nodes(*line.split(), *arguments)
        self.world.note(f"{self.title}# {line} {' '.join(arguments)} -> {answer.rc} {answer.err}")
        assert answer.rc == 0, answer
        return answer.out

    def wipe(self):
        """Removes all nodes, and all groups but `everything`."""
        if self.run("nodelist"):
            self.run("noderemove everything")
        groups = [group for group in self.run("nodegrouplist").split() if group != "everything"]
        # Each group is a transaction, and on a busy machine hundreds of them take longer than one command may.
        for first in range(0, len(groups), 50):
            self.run("nodegroupremove " + ",".join(groups[first:first + 50]))

    def spawn(self, *args):
        """A command that is not waited for: a Popen, which the caller ends."""
        return subprocess.Popen([self.command, "-s", self.socket, *args], stdin=subprocess.PIPE,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def show(self):
        """The facts of `collective show --json`."""
        answer = self.collective("show", "--json", timeout=10)
        assert answer.rc == 0, answer
        return json.loads(answer.out)

    def ask(self, operation, timeout=EVENTUALLY, **members):
        """One operation of the collective over the socket, without the cost of a command."""
        with self.session(timeout=timeout) as session:
            return session.collective(operation=operation, **members)

    def request(self, operation, path, parameters=None, timeout=EVENTUALLY):
        """A request for nodes or groups over the socket; the frames of its answer."""
        with self.session(timeout=timeout) as session:
            return session.ask(operation, path, parameters)

    def read(self, path):
        """The resource as one object, and whether it may be outdated."""
        found = {}
        with self.session(timeout=EVENTUALLY) as session:
            session.send({"operation": "retrieve", "path": path})
            while "_requestdone" not in (frame := session.receive()):
                found.update(frame)
        return found, "stale" in frame

    def raw_show(self, verbose=False):
        """The facts of show() over the socket."""
        return self.ask("show", timeout=5, verbose=verbose)

    def history(self, *kinds, args=()):
        """The lines of `collective history` with these kinds, or all, as "KIND: SENTENCE". Values are left out."""
        answer = self.collective("history", "-n", "0", *args)
        assert answer.rc == 0, answer
        rows = [(line + " ").split(None, 4)[4].split(" ", 1) for line in answer.out.splitlines()
                if not line.startswith(" ")]
        return [f"{kind}: {text.strip()}" for kind, text in rows if not kinds or kind in kinds]

    def machines(self):
        return {m["machine"]: m for m in self.raw_show(True).get("machines", [])}

    def invite(self, name, *args, **kwargs):
        answer = self.collective("invite", name, *args, **kwargs)
        assert answer.rc == 0, answer
        token = answer.out.strip()
        self.world.tokens.append(token)
        return token

    def join(self, other, token, **kwargs):
        return self.collective("join", other.server, "-i", token, **kwargs)

    def leader(self):
        return self.raw_show().get("leader") or None

    def holds_lease(self):
        """After an outage, a member has quorum and its old active key before it learns whether its lease survived."""
        return self.machines().get("lease", {}).get("state") == "held"

    def is_active(self):
        """Holds a lease and its active key, as it says itself, and sees itself in the view."""
        if not self.holds_lease():
            return False
        facts = self.raw_show()
        return (facts.get("quorum") and facts.get("state") == "active" and
                facts["name"] in [facts["leader"], *facts["active"]])

    def knows(self, revision, deadline=EVENTUALLY):
        """Waits until its copy of the database has this revision of etcd."""
        wait_until(lambda: int(self.raw_show(True)["database"]["revision"]) >= revision,
                   f"{self.title} to know revision {revision}", deadline=deadline)

    def has_quorum(self):
        return self.raw_show()["quorum"]

    def loses_quorum(self):
        """Waits for that."""
        wait_until(lambda: not self.has_quorum(), f"{self.title} to lose its quorum")

    def session(self, **kwargs):
        self.check_alive()
        return Session(self.socket, **kwargs)
