"""A command on a terminal of its own."""

import os
import pty
import select
import shlex
import termios
import time

from .. import EVENTUALLY
from ..member.agent import COMMAND


def on_terminal(program, argv, env):
    """Its process, and the terminal."""
    pid, terminal = pty.fork()
    if pid == 0:
        try:
            os.execve(program, argv, env)
        finally:
            os._exit(127)
    return pid, terminal


def answered(line):
    """A shell line that runs this one on a terminal, and says yes to its question."""
    return f"echo y | script -qec {shlex.quote(line)} /dev/null"


def echoes(terminal):
    return bool(termios.tcgetattr(terminal)[3] & termios.ECHO)


def read_until(fd, text, deadline=EVENTUALLY):
    """What a terminal shows up to the text."""
    seen = b""
    end = time.monotonic() + deadline
    while text not in seen:
        ready, _, _ = select.select([fd], [], [], max(0, end - time.monotonic()))
        assert ready, f"{seen} came, not {text}"
        try:
            piece = os.read(fd, 4096)
        except OSError:
            piece = b""
        assert piece, f"{seen} came, not {text}"
        seen += piece
    return seen


def at_terminal(member, *args):
    return on_terminal(COMMAND, ["collective", "-s", member.socket, "restore", *args], dict(os.environ))


def finish(pid, terminal, text):
    shown = read_until(terminal, text)
    status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    os.close(terminal)
    return status, b"Continue" in shown
