"""The files of a backup, and the commands that write and read them."""

import json
import os

from ..base.wait import wait_until


def collective(member, *args, rc=0, **kwargs):
    """A command of `collective` that may take long, and its exit status."""
    answer = member.collective(*args, **kwargs)
    assert answer.rc == rc, answer
    return answer


def load(folder, name="main.json"):
    with open(os.path.join(folder, name), encoding="utf-8") as f:
        return json.load(f)


def save(folder, content, name="main.json"):
    os.makedirs(folder, exist_ok=True)
    with open(os.path.join(folder, name), "w", encoding="utf-8") as f:
        json.dump(content, f)


def change_key(member):
    """Returns when the member's bundle has only the new collective key."""
    key = member.ask("rekey")["key"]
    wait_until(lambda: [member.ask("rekey", query=True)[fact] for fact in ("key", "stage")] == [key, "idle"],
               "the former key to be dropped")
