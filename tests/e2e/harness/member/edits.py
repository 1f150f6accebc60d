"""Changes of a member's files and configuration. Those that are context managers last for their block."""

import contextlib
import os
import signal


@contextlib.contextmanager
def content(path, change):
    with open(path, "rb") as f:
        before = f.read()
    with open(path, "wb") as f:
        f.write(change(before))
    yield
    with open(path, "wb") as f:
        f.write(before)


@contextlib.contextmanager
def option(member, section, name, value):
    before = dict(member.config[section])
    member.config[section][name] = value
    member.write_config()
    yield
    member.config[section] = before
    member.write_config()


@contextlib.contextmanager
def moved(path):
    os.rename(path, path + ".away")
    yield
    os.rename(path + ".away", path)


def reload(member):
    member.write_config()
    member.process.signal(signal.SIGHUP)
