"""The change of the management network in docs/operation.md, typed on three servers with confluent."""

import threading
import time

import pytest

from harness.base.wait import wait_until
from harness.faults import shipped
from harness.manual.pages import blocks
from harness.manual.typist import Room
from harness.network.firewall import firewall
from harness.network.second_network import add_network

NEW = "10.88.0.{}"
EDIT = "(set member.address to the new IP address in collective.conf)"


class Operator(threading.Thread):
    """Asks for the power of all nodes again and again, at the agent that `at` names."""

    def __init__(self, at):
        super().__init__(daemon=True)
        self.at, self.rounds, self.failures = at, 0, []
        self.ended = threading.Event()

    def run(self):
        while not self.ended.wait(0.1):
            began = time.monotonic()
            try:
                frames = self.at.request("retrieve", "/noderange/n1-n3/power/state")
            except (AssertionError, OSError) as error:
                frames = [error]
            if len(frames) != 3 or "error" in repr(frames).lower():
                self.failures.append((began, time.monotonic(), frames))
            self.rounds += 1

    def move_to(self, agent):
        self.at, rounds = agent, self.rounds
        wait_until(lambda: self.rounds > rounds + 1, "a power command at another agent")


@pytest.mark.confluent
@pytest.mark.takes(80)
def test_power_commands_work_while_the_servers_move_to_another_network(new_site, tmp_path):
    site = shipped.start(new_site, ttl=15)
    agents = list(site.agents)
    room = Room(site, tmp_path, agents)
    add_network(agents, NEW + "/24")
    (lines,) = blocks("Change the management network")
    operator = Operator(agents[1])

    def edit(agent):
        agent.config["member"].update(address=NEW.format(agent.host.number))
        # The restart would end a command that began before the drain, as the guide says.
        operator.move_to(operator.at)

    operator.start()
    try:
        for agent, other in zip(agents, [*agents[1:], agents[0]]):
            operator.move_to(other)
            room.type([line.replace("mgt1", agent.title) for line in lines], {EDIT: lambda a=agent: edit(a)})
        wait_until(lambda: "10.77." not in room.shell("collective status || :", "mgt1"), "only new addresses")
        # The wire also leads to the BMCs, so the servers lose only each other there.
        site.wire.between(*[[agent.host for agent in agents]] * 2, down=True)
        for agent in agents:
            firewall(agent, "output", 'oifname "wire" tcp dport 13001-13003 reject')
        room.shell("collective rebalance && collective status --wait", "mgt1")
        for agent in agents:
            operator.move_to(agent)
    finally:
        operator.ended.set()
        operator.join()
    assert not operator.failures, "\n".join(f"{frames}\n{site.dump(began - 1, ended + 1)}"
                                            for began, ended, frames in operator.failures)
    assert site.wait_voters(3) and sorted(site.managers().values()) == ["mgt1", "mgt2", "mgt3"]
    agents[2].run("nodedefine after")
