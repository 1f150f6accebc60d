"""What `status --wait` says while it waits."""

import os

from harness import EVENTUALLY
from harness.base.terminal import finish, on_terminal, read_until
from harness.member.agent import COMMAND


def test_a_terminal_shows_what_is_missing_and_a_script_gets_only_the_result(world):
    mgt1, _ = world.found()
    assert mgt1.collective("pause").rc == 0
    with mgt1.spawn("status", "--wait") as script:
        pid, terminal = on_terminal(COMMAND, ["collective", "-s", mgt1.socket, "status", "--wait"],
                                    dict(os.environ, TERM="xterm"))
        shown = read_until(terminal, b"paused")
        assert b"Waiting for the collective:" in shown, shown
        assert mgt1.collective("resume").rc == 0
        assert finish(pid, terminal, b"MEMBER")[0] == 0
        assert script.communicate(timeout=EVENTUALLY)[1] == "" and script.returncode == 0
