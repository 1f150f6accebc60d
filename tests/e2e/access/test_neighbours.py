"""Other services on the same host, which have the folder of the commands' socket for theirs, too."""

import os
import shutil
import socket

from harness.base.wait import holds_for, wait_until


def test_a_socket_that_goes_with_its_folder_comes_back(world):
    agent = world.agent("mgt1", start=False, name="mgt1")
    folder = os.path.join(agent.home, "run")
    agent.socket = agent.config["paths"]["socket"] = os.path.join(folder, "api.sock")
    agent.start()
    session = agent.session()

    shutil.rmtree(folder)  # as systemd does with a RuntimeDirectory= when its service stops
    wait_until(agent.answers, "the socket to be back")
    assert session.collective(operation="invitations") is not None, "who was connected still is"

    other = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    os.unlink(agent.socket)  # as that service does when it starts
    other.bind(agent.socket)
    other.listen()
    agent.process.wait_for_line("commands do not reach this agent: another program")
    theirs = os.stat(agent.socket).st_ino
    holds_for(lambda: os.stat(agent.socket).st_ino == theirs, 3, "it is left to the other one")
    other.close()
    os.unlink(agent.socket)
    wait_until(agent.answers, "the socket to be back again")
    session.close()


def test_an_agent_that_ends_leaves_the_folder_as_it_was(world):
    agent = world.agent("mgt1", start=False, name="mgt1")
    folder = os.path.join(agent.home, "run")
    os.mkdir(folder, mode=0o750)
    with open(os.path.join(folder, "pid"), "w", encoding="ascii"):
        pass
    before = os.stat(folder)
    agent.socket = agent.config["paths"]["socket"] = os.path.join(folder, "api.sock")
    agent.start()
    assert agent.term() == 0
    after = os.stat(folder)
    assert (after.st_uid, after.st_gid, after.st_mode) == (
        before.st_uid, before.st_gid, before.st_mode)
    assert os.listdir(folder) == ["pid"]
