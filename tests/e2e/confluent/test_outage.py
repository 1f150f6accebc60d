"""A program for hardware that is out of service costs no nodes."""

import os
import time

import pytest

from harness.base.wait import holds_for, wait_until
from harness.member.agent import AGENT
from harness.member.guard import Group, Guard, boottime
from harness.member.wire import Closed
from harness.standins.standin import StandIn

DELAY = 5  # hardware.delay; the deadlines below show that its default of 120 s does not apply


class Server:
    """A member with its program and its guard."""

    def __init__(self, world, title, first=None):
        home = os.path.join(world.folder, title)
        self.group = Group(os.path.join(home, "group"))
        self.socket = os.path.join(home, "hardware", "api.sock")
        world.options["hardware"] = {"socket": self.socket, "unit": self.group.path, "delay": DELAY,
                                     "guard": os.path.join(home, "guard.sock")}
        self.agent = world.add(first.agent, title) if first else world.found()[0]
        self.program = self.guard = None
        self.start_program()
        self.guard = Guard(AGENT, self.agent.config_file, self.agent.config["hardware"]["guard"])

    def start_program(self):
        if self.guard:
            self.guard.wait_until_idle()
        self.program = StandIn(self.socket)
        self.group.add(self.program.process)

    def stop_program(self):
        """As systemd does it, which removes the folder."""
        self.program.process.kill()
        os.unlink(self.socket)
        os.rmdir(os.path.dirname(self.socket))

    def has_console(self, node):
        return "console.method" in self.program.nodes().get(node, {}) and self.guard.deadline() > boottime()

    def attention(self, about):
        return [row["text"] for row in self.agent.raw_show()["attention"] if row["about"] == about]

    def manager(self, node):
        return self.agent.run(f"nodeattrib {node} collective.manager").split()[-1]

    def close(self):
        for process in (self.program.process, self.guard.process):
            process.cont()
            process.kill()
        self.group.remove()


@pytest.fixture(name="servers")
def make_servers(world):
    """mgt2 manages n1, which mgt1 could take over, and n2, which has no other candidate."""
    one = Server(world, "mgt1")
    two = Server(world, "mgt2", one)
    world.settled([one.agent, two.agent])
    for node, candidates in ("n1", "mgt1,mgt2"), ("n2", "mgt2"):
        one.agent.run(f"nodedefine {node} collective.manager=mgt2 collective.managercandidates={candidates} "
                      "hardwaremanagement.method=ipmi console.method=ipmi")
    wait_until(lambda: two.has_console("n1"), "mgt2 to open the console")
    yield one, two
    one.close()
    two.close()


def start_console(session, node):
    session.send({"operation": "start", "path": f"/nodes/{node}/console/session", "parameters": {"skipreplay": "True"}})


@pytest.mark.takes(20)
@pytest.mark.essential
def test_the_nodes_of_a_stopped_program_move_and_the_outage_ends_by_itself(servers):
    one, two = servers
    began = time.monotonic()
    two.stop_program()
    with one.agent.session(timeout=30) as session:
        start_console(session, "n1")
        assert session.receive() == {"started": 1}
    assert time.monotonic() - began >= DELAY and one.manager("n1") == "mgt1"
    assert one.agent.text.count("audit: start /nodes/n1/console/session") == 1
    assert "mgt2 can't drive hardware: the program for hardware is not running" in one.agent.collective("history").out
    wait_until(lambda: one.attention("stranded"), "show to count the node that stays")
    assert "not moved: n2 (1 node): neither its manager nor" in one.agent.collective("plan").out
    assert not two.attention("guard")
    assert one.agent.world.etcd.get(one.agent.world.key("outages/mgt2")).lease, "also if it does not lead"

    # an agent that has never seen the program, as after a boot
    two.agent.restart()
    wait_until(two.agent.is_active, "mgt2 to be active")
    (frame,) = one.agent.request("retrieve", "/nodes/n2/power/state")
    assert "is not running" in frame["error"] and "hardware enable" not in frame["error"]
    (text,) = one.attention("outage")
    assert text.startswith("mgt2 can't drive hardware, and its nodes go to other candidates: ")

    two.start_program()
    wait_until(lambda: not one.attention("outage") and two.has_console("n2"), "the outage to end")
    assert one.manager("n1") == "mgt1"


@pytest.mark.slow
@pytest.mark.takes(35)
def test_a_program_that_hangs_is_ended_before_its_nodes_move(servers):
    one, two = servers
    with one.agent.session(timeout=40) as session:
        start_console(session, "n1")
        assert session.receive() == {"started": 1}
        two.program.process.expected_exit = True
        two.program.process.stop()
        with pytest.raises(Closed):
            while True:
                session.receive()
    wait_until(lambda: one.manager("n1") == "mgt1", "the node to move", deadline=30)
    assert not two.program.process.running
    assert "the guard will kill the hardware program" in two.agent.text
    two.guard.process.wait_for_line("because the agent found it out of service")


@pytest.mark.slow
@pytest.mark.takes(25)
def test_nothing_moves_until_the_program_of_a_candidate_works(servers):
    one, two = servers
    two.stop_program()
    one.stop_program()
    wait_until(lambda: any(text.startswith("2 nodes stay") for text in one.attention("stranded")),
               "the nodes to be stranded", deadline=20)
    assert one.agent.collective("pause").rc == 0
    one.start_program()
    wait_until(lambda: len(one.attention("outage")) == 1, "the outage of mgt1 to end")
    holds_for(lambda: one.manager("n1") == "mgt2", 1, "the node stays during the pause")
    assert "failover" not in one.agent.collective("history").out
    assert one.agent.collective("resume").rc == 0
    wait_until(lambda: one.has_console("n1"), "mgt1 to open the console")


@pytest.mark.slow
@pytest.mark.takes(20)
def test_members_without_a_program_get_no_nodes_from_an_outage(world, servers):
    one, two = servers
    none = os.path.join(world.folder, "none")
    world.options["hardware"] = {"socket": os.path.join(none, "api.sock"), "guard": os.path.join(none, "guard.sock")}
    world.settled([one.agent, two.agent, world.add(one.agent, "mgt3"), world.add(one.agent, "mgt4")])
    one.agent.run("nodedefine n3,n4 collective.manager=mgt1")
    one.agent.run("nodeattrib n1 collective.managercandidates=mgt1,mgt2,mgt3,mgt4")
    one.agent.run("nodeattrib n2 collective.managercandidates=mgt2,mgt3")
    two.stop_program()
    wait_until(lambda: one.manager("n1") != "mgt2", "the node to move", deadline=20)
    assert (one.manager("n1"), one.manager("n2")) == ("mgt1", "mgt2")
    assert len(one.attention("outage")) == 1
    two.start_program()
    wait_until(lambda: not any(world.etcd.get(world.key(f"outages/mgt{i}")) for i in (2, 3, 4)),
               "all keys to be deleted")


@pytest.mark.parametrize("lost", ["confluent", "bridge"])
@pytest.mark.takes(20)
@pytest.mark.confluent
def test_a_member_whose_confluent_does_not_follow_any_more_gives_up_its_nodes(new_site, each_etcd, lost):
    site = new_site(etcd=each_etcd).start(2)
    one, two = site.servers
    two.agent.config["hardware"]["delay"] = DELAY
    two.agent.write_config()
    two.agent.restart()
    two.has_consoles("n2")
    two.process("confluent").expected_exit = True
    two.process(lost).kill()
    one.has_consoles("n1", "n2", deadline=90)
    assert two.process("confluent").dead
    assert "mgt2 can't drive hardware: " in one.agent.collective("history").out

    two.revive()
    wait_until(lambda: not site.etcd.get(site.key("outages/mgt2")), "the outage to end")
    site.run("nodeattrib n2 collective.manager=mgt2")
    two.has_consoles("n2")
