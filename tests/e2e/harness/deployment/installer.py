"""A node that installs itself, each step at a server of the test's choice (following.py)."""

import concurrent.futures
import contextlib
import os

from .. import EVENTUALLY
from ..base.required import missing
from ..standins.follower import crypt
from .node_key import Handshake, Refused

STEPS = ("offer", "search", "key", "deploycfg", "staged", "complete")
# A node with this timeout leaves before the empty field with which the agent keeps a request for a key waiting.
NO_WAIT = 3.5


def together(function, items):
    """The results of function(item), all called at the same time."""
    items = list(items)
    with concurrent.futures.ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(function, items))


@contextlib.contextmanager
def meanwhile(function, *args):
    """Calls it in another thread, and waits for it after the block. Processes have to be started in the block: they die
    with the thread that has started them."""
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        future = pool.submit(function, *args)
        yield
        future.result()


def arm(site, noderange, *attributes, servers=None):
    """Defines nodes as `nodedeploy -n tiny` leaves them, and waits until the confluents have them."""
    if os.geteuid() != 0:
        missing("nodes connect from a port that only root may use")
    site.run(f"nodedefine {noderange} deployment.apiarmed=once deployment.pendingprofile=tiny", *attributes)
    site.confluents.identify(noderange)
    site.serving(servers)


class Installer:
    """A server that does not answer in time gives None."""

    def __init__(self, name, uuid):
        self.name, self.uuid = name, uuid
        self.key = None
        self.staged = False

    def ask(self, server, method, *args, timeout=EVENTUALLY):
        try:
            return server.control(method, self.name, *args, timeout=timeout)
        except OSError:
            return None

    def new_key(self, server, timeout=EVENTUALLY):
        """A key that the server has accepted, or None."""
        key = os.urandom(16).hex()
        try:
            with Handshake(("127.0.0.1", server.agent.port), server.host, timeout=timeout) as handshake:
                handshake.hash = crypt(key, f"$5${key[:8]}$")
                handshake.send_name(self.name)
                handshake.send_key(handshake.read_nonce())
                handshake.read_answer()
        except (Refused, OSError):
            return None
        return key

    def step(self, step, server, timeout=EVENTUALLY):
        """Whether it has succeeded."""
        if step == "offer":
            return bool(self.ask(server, "offer", timeout=timeout))
        if step == "search":
            return bool(self.ask(server, "search", self.uuid, timeout=timeout))
        if step == "key":
            self.key = self.new_key(server, timeout)
            return bool(self.key)
        status = self.ask(server, "request", self.key, step, timeout=timeout)
        assert status != 401, f"{server} has answered {step} of {self.name} with 401"
        self.staged |= step == "staged" and status == 200
        return status == 200

    def check(self, server, timeout=EVENTUALLY):
        """What no server may do after the steps so far."""
        if self.staged:
            assert not self.step("offer", server, timeout), f"{server} offers {self.name} a second installation"
        if self.key:
            self.step("deploycfg", server, timeout)
            assert not self.new_key(server, timeout), f"{server} has given {self.name} a second key"
