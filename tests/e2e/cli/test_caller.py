"""A command that waits ends with its caller. An interrupted ssh sends it no signal, but only closes its pipes."""

import os
import signal
import subprocess

from harness import EVENTUALLY
from harness.member.agent import COMMAND

DRAIN = "drain mgt1 --stop --timeout 4h"


def start(member, line, before=(), stdout=subprocess.PIPE):
    """The tests themselves may run under nohup, which the command would inherit."""
    return subprocess.Popen(["env", "--default-signal=HUP", *before, COMMAND, *line.split()],
                            env={**os.environ, "CONFLUENT_HOST": member.socket},
                            stdin=subprocess.DEVNULL, stdout=stdout, stderr=subprocess.PIPE, text=True)


def abandon(command):
    for pipe in filter(None, (command.stdout, command.stderr)):
        pipe.close()


def test_a_waiting_command_ends_with_its_caller_unless_it_is_meant_to_outlast_it(new_site, tmp_path):
    site = new_site(confluent=None)
    mgt1, mgt2, _ = site.grown(3)
    assert mgt2.collective("drain", "mgt2", "--stop", "--timeout", "4m").rc == 0
    log = tmp_path / "log"
    with log.open("w") as file:
        outlasting = [start(mgt1, DRAIN, stdout=file), start(mgt1, DRAIN, ["nohup"], subprocess.DEVNULL)]
    drains = [start(mgt1, DRAIN), start(mgt1, DRAIN, stdout=subprocess.DEVNULL)]
    watches = [start(mgt1, "watch"), start(mgt1, "show --watch=1d")]
    ending = [*drains, *watches, start(mgt1, "status --wait --timeout 4h")]
    try:
        # After this output they are silent, so no write can end them.
        for command in outlasting + drains:
            assert command.stderr.readline() == "mgt1 cannot yet be stopped:\n"
            while "mgt2 holds a stop, and counts as gone" not in command.stderr.readline():
                assert command.poll() is None
        for command in watches:
            assert command.stdout.readline()
        for command in outlasting + ending:
            abandon(command)
        assert [command.wait(EVENTUALLY) for command in ending] == [-signal.SIGPIPE] * len(ending)
        assert mgt2.collective("undrain", "mgt2").rc == 0
        assert [command.wait(EVENTUALLY) for command in outlasting] == [0, 0]
        assert log.read_text().startswith("mgt1 is drained")
    finally:
        for command in outlasting + ending:
            command.kill()
            command.wait()
