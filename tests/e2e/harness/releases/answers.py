"""Compares what an agent answers with what a release answered when its data were recorded."""

import json
import re

from ..member.agent import run_command

# Values with a line end were printed over several lines, of which one could look like another node's.
LINES = ("first\nsecond", "first\\nsecond")
# What release 0.9.0 put before the names that confluent 4 has added.
FORMER = re.compile(r"custom\.(nodesecret\.(?=secret\.(admin|initial))|"
                    r"(?=net\.(\w+\.)?lease_time|snmp\.authprotocol))")


def without_later(text, old):
    """A listing may have further attributes than the old one, if they are not set."""
    return "".join(line for line in text.splitlines(True) if line in old or not re.fullmatch(r"\S+: \S+:\n", line))


def renamed_lines(text):
    """With confluent's names, which sort differently."""
    return sorted(FORMER.sub("", text).splitlines())


def ask(agent, *question):
    """[exit status, standard output, standard error]"""
    program, *args = question
    if program == "collective":
        got = agent.collective(*args)
        return [got.rc, got.out, got.err]
    return list(run_command(program, *args, socket=agent.socket, command=agent.command))


def told(agent, *question):
    """The answer of a command that succeeds."""
    rc, out, err = ask(agent, *question)
    assert rc == 0, (question, rc, out, err)
    return out.replace(*LINES)


def check_answers(agent, recorded, leave_out=()):
    for question, (rc, out, _) in recorded["answers"]:
        assert rc == 0
        if question[1:2] and question[1] in leave_out:
            continue
        if "history" in question:
            # the newest is told last, and more has happened since
            entries = json.loads(told(agent, *question))["history"]
            assert all(entry in entries for entry in json.loads(out)["history"]), question
        elif FORMER.search(out):
            # The former names last until all members run.
            assert renamed_lines(told(agent, *question)) == renamed_lines(out.replace(*LINES)), question
        else:
            assert without_later(told(agent, *question), out) == out.replace(*LINES), question


def check_secrets(agent, recorded):
    for node, secrets in recorded["secrets"].items():
        for name, value in secrets.items():
            assert told(agent, "collective", "secret", "get", node, name) == value, (node, name)


def bundle_format(agent):
    with open(agent.path("cfg", "collective"), encoding="ascii") as f:
        return int(f.readline().split()[1])
