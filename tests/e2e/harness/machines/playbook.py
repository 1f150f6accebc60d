"""Runs etc/playbook.yml, or a script, for the booted servers of a Room. They have no SSH server, so `ssh` enters their
namespaces."""

import os
import pathlib
import shutil

import pytest

from .. import EVENTUALLY
from ..base.paths import TOP
from ..base.process import Process
from ..base.required import missing
from ..base.wait import wait_until
from .machine import ENTER, ENVIRONMENT

PLAY = 4 * EVENTUALLY  # seconds: a run installs, joins and reboots several servers, one after the other
SSH = f"""#!/bin/bash
while [[ $1 == -* ]]; do [[ $1 != -o ]] || shift; shift; done
pid=$(cat "$HOME/$1.pid") && [ -e /proc/$pid/ns/mnt ] || exit 255
exec nsenter -t $pid {' '.join(ENTER)} -- {' '.join(ENVIRONMENT)} sh -c "${{*:2}}"
"""
CONFIGURATION = """[defaults]
inventory = {0}/inventory
remote_user = root
interpreter_python = /usr/bin/python3
[ssh_connection]
pipelining = true
ssh_args =
ssh_executable = {0}/ssh
"""


def find_ansible(version="debian"):
    """The path of ansible-playbook. ANSIBLE_LATEST names the folder with that of the latest ansible-core."""
    path = shutil.which("ansible-playbook", path=os.environ.get("ANSIBLE_LATEST", "") if version == "latest" else None)
    if not path:
        missing("ANSIBLE_LATEST has no ansible-playbook" if version == "latest" else "ansible-core is not installed")
    return path


@pytest.fixture(name="ansible", params=["debian", "latest"])
def each_ansible(request):
    return find_ansible(request.param)


def play(ansible, room, inventory, boot, *arguments, **options):
    """As control(), for the playbook."""
    folder = pathlib.Path(room.folder)
    (folder / "inventory").write_text(inventory)
    (folder / ".ansible.cfg").write_text(CONFIGURATION.format(folder))
    return control(room, [ansible, f"{TOP}/etc/playbook.yml", "-e", "time_limit=1m30s", *arguments], boot, **options)


def control(room, argv, boot, on_output=lambda text: None, status=0):
    """Runs a program outside the servers, and returns its output. A container ends where a server would boot again;
    boot(name) is called then."""
    def admit(name):
        (folder / f"{name}.pid").write_text(room.servers[name]._first_process())

    def ended():
        on_output(program.text)
        return [name for name, server in room.servers.items() if not server.process.running]

    folder = pathlib.Path(room.folder)
    (folder / "ssh").write_text(SSH)
    (folder / "ssh").chmod(0o755)
    for name in room.servers:
        admit(name)
    program = Process("control", argv,
                      env={"PATH": f"{folder}:{os.environ['PATH']}", "HOME": room.folder, "LANG": "C.UTF-8"})
    try:
        while program.running:
            wait_until(lambda: not program.running or ended(), "the run to end, or a reboot", deadline=PLAY, every=0.2)
            for name in ended():
                (folder / f"{name}.pid").unlink()
                boot(name)
                admit(name)
    finally:
        program.kill()
        print(program.text)
    assert program.popen.returncode == status
    return program.text
