"""Runs etc/playbook.yml on the booted servers of a Room. They have no SSH server, so Ansible's `ssh` enters their
namespaces."""

import os
import pathlib
import shutil

from .. import EVENTUALLY
from ..base.paths import TOP
from ..base.process import Process
from ..base.required import missing
from ..base.wait import wait_until
from ..confluent.real import is_older_than
from .machine import ENTER, ENVIRONMENT

# Confluent 4 needs a later pysnmp than that of Debian 12, which CONFLUENT then has among its own modules.
PLAY = 4 * EVENTUALLY  # seconds: a run installs, joins and reboots several servers, one after the other
MODULES = "" if is_older_than(4) else "PYTHONPATH=/opt/confluent/lib/python"
SSH = f"""#!/bin/bash
pid=$(cat "$HOME/${{@: -2:1}}.pid") && [ -e /proc/$pid/ns/mnt ] || exit 255
exec nsenter -t $pid {' '.join(ENTER)} -- {' '.join(ENVIRONMENT)} {MODULES} sh -c "${{@: -1}}"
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


def play(room, inventory, boot, *arguments, on_output=lambda text: None):
    """Returns Ansible's output. A container ends where a server would boot again; boot(name) is called then."""
    def admit(name):
        (folder / f"{name}.pid").write_text(room.servers[name]._first_process())

    def ended():
        on_output(ansible.text)
        return [name for name, server in room.servers.items() if not server.process.running]

    if not shutil.which("ansible-playbook"):
        missing("ansible-core is not installed")
    folder = pathlib.Path(room.folder)
    (folder / "inventory").write_text(inventory)
    (folder / ".ansible.cfg").write_text(CONFIGURATION.format(folder))
    (folder / "ssh").write_text(SSH)
    (folder / "ssh").chmod(0o755)
    for name in room.servers:
        admit(name)
    ansible = Process("ansible", ["ansible-playbook", f"{TOP}/etc/playbook.yml", "-e", "time_limit=1m30s", *arguments],
                      env={"PATH": os.environ["PATH"], "HOME": room.folder, "LANG": "C.UTF-8"})
    try:
        while ansible.running:
            wait_until(lambda: not ansible.running or ended(),
                       "the playbook to end, or a reboot", deadline=PLAY, every=0.2)
            for name in ended():
                (folder / f"{name}.pid").unlink()
                boot(name)
                admit(name)
    finally:
        ansible.kill()
        print(ansible.text)
    assert ansible.popen.returncode == 0
    return ansible.text
