"""What connects the servers of a Site. open() returns the wire, if there is one."""

import contextlib
import functools
import socket

from .. import EVENTUALLY
from ..base.ports import free_network, release
from ..base.required import missing
from ..base.wait import wait_until
from .netns import Wire, why_not

AGENT_PORT = 13001


class Loopback:
    """All servers are on this host."""

    def open(self, cleanup):
        return None

    @functools.cached_property
    def prefix(self):
        return free_network()

    def address(self, number):
        return f"{self.prefix}.{number}"

    def place(self, agent, number):
        """Gives a server an address of its own, so that each built-in etcd can use the default ports."""
        agent.config["member"]["address"] = self.address(number)


class Recorded(Loopback):
    """The addresses in the data that releases have left (released_site.py). Sites that use them take turns."""

    prefix = "127.200.0"  # free_network() never chooses it

    def open(self, cleanup):
        # An abstract socket is a lock with the scope of the addresses, and ends with its process.
        turn = cleanup.enter_context(socket.socket(socket.AF_UNIX))

        def take_turn():
            try:
                turn.bind(f"\0collective-test-{self.prefix}")
            except OSError:
                return False
            return True
        wait_until(take_turn, "other tests to release the recorded addresses", deadline=3 * EVENTUALLY, every=0.2)

    def place(self, agent, number):
        super().place(agent, number)
        release(agent.port)
        agent.port = AGENT_PORT
        agent.config["member"].update(name=agent.title, port=AGENT_PORT)


class Namespaces:
    """Each server is a network namespace on a wire that fails as told (netns.py). No fault touches the test's own
    connections to etcd and to the agents' sockets."""

    def __init__(self, seed=1):
        self.seed = seed

    def open(self, cleanup):
        reason = why_not()
        if reason:
            missing(reason)
        return cleanup.enter_context(contextlib.closing(Wire(self.seed)))


class Cable:
    """Agent.network() for an agent on a wire."""

    def __init__(self, agent):
        self.agent = agent

    def set(self, mode, _):
        self.agent.world.cut_off(self.agent, down={"pass": False, "blackhole": True}[mode])


def put_on(agent, host):
    """Lets the agent run on that host of a wire, with the default port."""
    release(agent.port)
    agent.host, agent.enter, agent.port = host, host.enter, AGENT_PORT
    agent.proxies = [Cable(agent)]
