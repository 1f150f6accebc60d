"""The commands for nodes and groups as processes, against a scripted agent."""

import os
import signal
import subprocess
import sys
import time

import pytest

from harness import EVENTUALLY
from harness.base.terminal import echoes, on_terminal, read_until
from harness.member.agent import COMMAND, run_command, sanitized, spawn_command
from harness.member.fake import FakeAgent, frame, frames


def value(node, attribute, **facts):
    return {"databynode": {node: {attribute: facts}}}


@pytest.fixture
def fake(tmp_path):
    made = []

    def make(answer):
        made.append(FakeAgent(str(tmp_path), answer))
        return made[-1]
    yield make
    for one in made:
        one.close()


@pytest.fixture(scope="module")
def large():
    """An answer of 400,000 frames: 20,000 nodes with 20 attributes."""
    return b"".join(frame(value(f"n{n}", f"custom.a{a}", value="x" * 20, inheritedfrom="everything"))
                    for n in range(1, 20001) for a in range(20)) + frames([])


def test_a_large_answer_is_printed_as_it_comes(fake, large):
    agent = fake(lambda request: large)
    # With less memory than the answer is long.
    limit = "" if sanitized() else f"ulimit -v {len(large) >> 10} && "
    done = subprocess.run(["bash", "-c", limit + 'exec -a nodeattrib "$0" everything custom.a7',
                           COMMAND], capture_output=True, text=True, timeout=EVENTUALLY, check=False,
                          env=dict(os.environ, CONFLUENT_HOST=agent.path))
    assert (done.returncode, done.stderr) == (0, "")
    lines = done.stdout.splitlines()
    assert len(lines) == 20000
    assert lines[12344] == "n12345: custom.a7: " + "x" * 20


def test_a_reader_that_goes_away_ends_a_command_quietly(fake, large):
    agent = fake(lambda request: large)
    process = spawn_command("nodeattrib", "everything", socket=agent.path)
    assert process.stdout.readline() == "n1: custom.a0: " + "x" * 20 + "\n"
    process.stdout.close()
    assert process.wait() == -signal.SIGPIPE
    assert process.stderr.read() == ""
    process.stderr.close()


def test_a_command_that_cannot_write_says_so(fake):
    agent = fake(lambda request: frames([value("n1", "a", value="x")]))
    with open("/dev/full", "w", encoding="ascii") as full:
        process = spawn_command("nodeattrib", "n1", socket=agent.path, stdout=full)
        _, err = process.communicate(timeout=EVENTUALLY)
    assert process.returncode == 1
    assert "No space left on device" in err


def test_a_value_is_not_to_be_seen_in_the_list_of_processes(fake):
    agent = fake(lambda request: None)
    process = spawn_command("nodeattrib", "n1", "secret.x=hunter2", socket=agent.path)
    assert agent.asked.wait(EVENTUALLY)
    with open(f"/proc/{process.pid}/cmdline", "rb") as f:
        seen = f.read()
    agent.release.set()
    process.communicate(timeout=EVENTUALLY)
    assert b"secret.x=" in seen and b"hunter2" not in seen
    assert agent.requests[0]["parameters"] == {"secret.x": "hunter2"}


def terminal_of(socket, *argv):
    return on_terminal(COMMAND, argv, dict(os.environ, CONFLUENT_HOST=socket))


def test_what_is_typed_at_a_prompt_is_not_shown(fake):
    agent = fake(lambda request: frames([value("n1", "secret.x", isset=True)]))
    pid, terminal = terminal_of(agent.path, "nodeattrib", "-p", "n1", "secret.x")
    seen = read_until(terminal, b"Enter value for secret.x: ")
    os.write(terminal, b"hunter2\n")
    seen += read_until(terminal, b"Confirm value for secret.x: ")
    os.write(terminal, b"hunter2\n")
    seen += read_until(terminal, b"n1: secret.x: ********")
    assert os.waitpid(pid, 0)[1] == 0
    os.close(terminal)
    assert b"hunter2" not in seen
    assert agent.requests[0]["parameters"] == {"secret.x": "hunter2"}


def test_an_interrupted_prompt_leaves_the_terminal_as_it_was(fake):
    agent = fake(lambda request: frames([]))
    pid, terminal = terminal_of(agent.path, "nodeattrib", "-p", "n1", "secret.x")
    read_until(terminal, b"Enter value for secret.x: ")
    assert not echoes(terminal)
    os.write(terminal, b"\x03")
    read_until(terminal, b"Error: no value was given for secret.x")
    assert echoes(terminal)
    assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == 1
    os.close(terminal)
    assert not agent.requests


@pytest.mark.timing
@pytest.mark.usefixtures("short_leases")
def test_a_command_starts_and_answers_sooner_than_python_starts(fake):
    agent = fake(lambda request: frames([value("n1", "a", value="x")]))

    def timed(call):
        began = time.perf_counter()
        call()
        return time.perf_counter() - began

    ours = [timed(lambda: run_command("nodeattrib", "n1", socket=agent.path)) for _ in range(9)]
    python = [timed(lambda: subprocess.run([sys.executable, "-c", "pass"], check=True))
              for _ in range(9)]
    # The best of each: others use this machine, too.
    assert sanitized() or min(ours) < min(python), (ours, python)
