"""The line of progress of a command that works for more than two seconds."""

import json
import os
import re

from harness import EVENTUALLY
from harness.base.terminal import on_terminal, read_until
from harness.member.agent import COMMAND, spawn_command
from harness.member.fake import FakeAgent, frame

ERASED = b"\r\x1b[K"
LINE = re.compile(rb"\r[ -~]{0,79}\x1b\[K")


def start(socket, line, **env):
    return on_terminal(COMMAND, line.split(), {**os.environ, "CONFLUENT_HOST": socket, "TERM": "xterm", **env})


def finish(pid, terminal, seen, last):
    """What stays on the terminal, after a check that each line of progress was erased before any other output."""
    seen += read_until(terminal, last)
    os.waitpid(pid, 0)
    os.close(terminal)
    for drawn in LINE.finditer(seen):
        assert drawn[0] == ERASED or LINE.match(seen, drawn.end()), seen
    return LINE.sub(b"", seen).decode().splitlines()


def test_a_large_change_shows_progress_at_a_terminal_only(world):
    member, _ = world.found()
    for letter in "abc":
        member.request("create", "/noderange/", {"name": f"{letter}1-{letter}300"})
    assert b"\x1b" not in read_until(start(member.socket, "noderemove a300")[1], b"deleted")
    etcd = world.cluster.members[0]
    etcd.stop()
    try:
        pid, terminal = start(member.socket, "nodeattrib c1-c300 info.note=x")
        piped = spawn_command("nodeattrib", "a1-a299", "info.note=x", socket=member.socket)
        dumb = start(member.socket, "nodeattrib b1-b300 info.note=x", TERM="dumb")
        seen = read_until(terminal, b"\rcollectived has written 0 of ")
        while int(re.findall(rb"\((\d+) s\)", b"(0 s)" + seen)[-1]) < 3:  # so that the others are due, too
            seen += read_until(terminal, b"\x1b[K")
    finally:
        etcd.cont()
    assert finish(pid, terminal, seen, b"c300: x\r\n") == [f"c{number}: x" for number in range(1, 301)]
    assert b"\x1b" not in read_until(dumb[1], b"b300: x\r\n")
    out, err = piped.communicate(timeout=EVENTUALLY)
    assert (piped.returncode, out.count("\n"), err) == (0, 299, "")


class SlowAgent(FakeAgent):
    """It refuses `working`. It begins an answer, and leaves the rest to the test."""

    def __init__(self, folder, beginning):
        self.connections, self.beginning = [], beginning
        super().__init__(folder, self.begin)

    def begin(self, request):
        about = request["collective"]
        if about["operation"] == "working":
            return frame({"collective": {"error": "'working' is not an operation of the collective"}})
        if about.get("step") == "begin":
            return frame({"collective": {"session": "1"}})
        self.connection = self.connections[-1]
        return b"".join(frame({"collective": one}) for one in self.beginning)

    def _serve(self, conn):
        self.connections.append(conn)
        super()._serve(conn)


def test_each_command_shows_what_the_agent_reports(tmp_path):
    backup = tmp_path / "backup"
    backup.mkdir()
    (backup / "main.json").write_text(json.dumps({"nodes": {"n1": {}, "n2": {}}, "nodegroups": {}}))
    cases = [
        ("drain mgt2", [{"progress": {"left": 7, "all": 9}}], "7 of 9 nodes left"),
        ("rebalance", [{"progress": {"left": 1, "all": 2}}], "1 of 2 nodes left"),
        ("snapshot", [{"progress": {"bytes": 3072}}], "3 KiB of the snapshot"),
        ("migrate external", [{"progress": {"doing": "copying", "keys": 30}}], "copying: 30 keys"),
        ("migrate external", [{"progress": {"doing": "\x1b[2J\n" + "x" * 200, "keys": 1}}],
         "?[2J?" + "x" * 74 + "\x1b"),
        ("rescue", [{"progress": {"doing": "Asking the members"}}], "Asking the members ("),
        (f"dump {tmp_path}/dump --skipkeys", [{"node": f"n{n}", "entry": {}} for n in range(3)], "3 nodes read"),
        (f"restore {backup} --merge", [], "2 backup entries sent"),
        ("join mgt1 -i token", [], "Waiting for the answer ("),
        ("rekey", [], "Waiting for the answer ("),
        ("check", [], "Waiting for the answer ("),
    ]
    running = []
    for number, (line, beginning, shown) in enumerate(cases):
        (tmp_path / str(number)).mkdir()
        agent = SlowAgent(str(tmp_path / str(number)), beginning)
        running.append((agent, *start(agent.path, f"collective {line}"), shown))
    for agent, pid, terminal, shown in running:
        seen = read_until(terminal, b"\r" + shown.encode())
        agent.connection.sendall(frame({"collective": {"error": "the end"}}))
        assert "the end" in finish(pid, terminal, seen, b"the end")[-1]
        assert sum(request["collective"]["operation"] == "working" for request in agent.requests) <= 1
        agent.close()
