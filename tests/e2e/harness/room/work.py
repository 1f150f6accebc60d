"""The work that going back must not destroy: nodes that have installed, and changes that were made after a backup."""

import contextlib
import itertools
import re
import threading

from ..base.wait import wait_until
from ..confluent.real import CONFLUENT
from ..deployment.installer import together
from ..machines.standin_machine import BEHIND
from ..member.wire import Session
from .use import FAILURES, ask_stand_in, new_key, request_as_node

NOTE, PENDING = "custom.note", "deployment.pendingprofile"
INSTALLED = {"deployment.apiarmed": None, PENDING: None, "deployment.stagedprofile": None, "deployment.profile": "tiny"}
LOOK = 1  # seconds that a confluent has for an answer, before the next ones are asked


def values_in(frames):
    """Those that are set. A node or user that does not exist has none."""
    errors = [frame for frame in frames if "error" in frame]
    assert all(error.get("errorcode") == 404 for error in errors), errors
    return {name: about["value"] for frame in frames for name, about in frame.items()
            if isinstance(about, dict) and about.get("value")}


def node_path(node):
    return f"/nodes/{node}/attributes/current"


def offers_boot(server, node):
    """The real confluent makes an offer to each node that it knows as pending."""
    if not CONFLUENT:
        return ask_stand_in(server, "offer", node, timeout=LOOK)
    with Session(str(server.boot.path(BEHIND)), LOOK) as session:
        return PENDING in values_in(session.ask("retrieve", node_path(node)))


class Work(threading.Thread):
    """`expected` has the values of attributes by path, and `keys` the API keys of the nodes that have installed. The
    thread asks each confluent all the time whether it would install one of these again."""

    def __init__(self, room):
        super().__init__(daemon=True)
        self.room, self.numbers, self.ended = room, itertools.count(1), threading.Event()
        self.expected, self.keys, self.offers = {}, {}, set()

    def run(self):
        while not self.ended.wait(0.25):
            running = self.room.running
            if running and self.keys:
                together(self.look, running)

    def look(self, server):
        with contextlib.suppress(*FAILURES, AttributeError):  # it may be switched off meanwhile
            for node in list(self.keys):
                offer = f"the confluent of {server} has offered {node} another installation"
                if offers_boot(server, node) and offer not in self.offers:
                    self.offers.add(offer)
                    self.room.note(offer)

    def lost(self, server):
        """What differs there from the acknowledged work, by the name of the node or user."""
        lost = {}
        has_users = CONFLUENT or server not in self.room.standalone  # the stand-in has none of its own
        with server.boot.session() as session:
            for path, expected in self.expected.items():
                if path.startswith("/users/") and not has_users:
                    continue
                values = values_in(session.ask("retrieve", path))
                if differing := {name: values.get(name) for name in expected if values.get(name) != expected[name]}:
                    lost[path.split("/")[2]] = differing
        return lost

    def judge_offers(self):
        assert not self.offers, sorted(self.offers)

    def judge(self, server, deadline, named=frozenset()):
        """The member has all work, but for the nodes and users that a command has named."""
        def has_all():
            lost = {name: values for name, values in self.lost(server).items() if name not in named}
            assert not lost, lost
            refused = [node for node, key in self.keys.items() if request_as_node(server, node, key) != 200]
            assert not refused, f"the API keys of {refused} are refused"
            return True
        self.judge_offers()
        wait_until(has_all, f"{server} to have the installed nodes and the later changes", deadline=deadline, every=1)
        self.judge_offers()


class Day:
    """It begins with two nodes that await their installation, after which one of them is locked. That is the time for a
    backup, and go_on() does the rest."""

    def __init__(self, room, server):
        self.work, self.server, self.number = room.work, server, next(room.work.numbers)
        self.unlocked, self.locked, self.edited, self.spoiled, self.new, self.leaver, self.newcomer = (
            f"{name}{self.number}" for name in ("unlocked", "locked", "edited", "spoiled", "new", "leaver", "newcomer"))
        self.nodes = f"{self.unlocked},{self.locked},{self.edited},{self.spoiled}"
        server.boot.type(f"nodedefine {self.nodes} {NOTE}=morning")
        server.boot.request("update", f"/nodes/{self.locked}/deployment/lock", {"lock": "autolock"})
        self.arm()
        self.add_user(self.leaver)

    def arm(self):
        self.server.boot.type(f"nodeattrib {self.unlocked},{self.locked} deployment.apiarmed=once {PENDING}=tiny")

    def add_user(self, name):
        self.server.boot.request("create", "/users/", {"name": name, "role": "Administrator"})
        self.work.expected[f"/users/{name}"] = {"role": "Administrator"}

    def write(self, command, node, note):
        self.server.boot.type(f"{command} {node} {NOTE}={note}")
        self.work.expected[node_path(node)] = {NOTE: note}

    def install(self, node, lock):
        key = new_key(self.server, node)
        for step in ("deploycfg", "staged", "complete"):
            status = request_as_node(self.server, node, key, step)
            assert status == 200, f"{step} of {node}: status {status}"
        self.work.keys[node] = key
        self.work.expected[node_path(node)] = INSTALLED | {"deployment.lock": lock}

    def go_on(self):
        """Somebody makes a mistake, whose revision is returned, and the others continue their work. The mistake
        disarms the nodes, so their installation leaves the same values as the mistake did."""
        boot = self.server.boot
        boot.type(f"nodeattrib {self.nodes} {NOTE}=mistake deployment.apiarmed= {PENDING}=")
        revision = re.findall(r" rev (\S+)", boot.type(f"collective history --changes {self.spoiled}"))[-1]
        self.arm()
        self.install(self.unlocked, None)
        self.install(self.locked, "locked")
        self.write("nodeattrib", self.edited, "noon")
        self.write("nodedefine", self.new, "noon")
        self.add_user(self.newcomer)
        boot.request("delete", f"/users/{self.leaver}")
        self.work.expected[f"/users/{self.leaver}"] = {"role": None}
        return revision

    def is_mended(self):
        """Whether the mistake is taken back."""
        return values_in(self.server.boot.request("retrieve", node_path(self.spoiled)))[NOTE] == "morning"
