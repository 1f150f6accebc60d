"""Later versions of etcd, as far as their numbers go: copies of the default etcd in which the version is replaced.
Such a copy reports it everywhere, and a cluster of them stores it in its data.
It does not have that version's formats."""

import os
import shutil

from .. import EVENTUALLY
from ..base.wait import wait_until
from .cluster import etcd_binary, etcd_version

# etcd serves only versions that are in its tables. These rows are given up for the new ones.
ROWS = {b"3.1.0": b"3.7.0", b"3.2.0": b"3.6.0", b"3.3.0": b"3.5.0"}


def relabelled(site, minor, binary=None):
    """The folder of an etcd of the version "3.6", and its whole version. binary: in place of the default etcd."""
    binary = binary or etcd_binary()
    real = etcd_version(binary)
    # the highest patch level of that length, because 3.6 does not follow an early 3.5
    version = f"{minor}.".ljust(len(real), "9")
    folder = os.path.join(site.folder, "etcd-" + minor)
    if not os.path.exists(folder):
        os.mkdir(folder)
        with open(binary, "rb") as f:
            program = f.read().replace(real.encode(), version.encode())
        for old, new in ROWS.items():
            if new[:3] > real[:3].encode():
                program = program.replace(old, new)
        with open(os.path.join(folder, "etcd"), "wb") as f:
            f.write(program)
        shutil.copymode(binary, os.path.join(folder, "etcd"))
    return folder, version


def wrapped(site, name, script):
    """The folder of a shell script that runs the default etcd after `script`."""
    folder = os.path.join(site.folder, "etcd-" + name)
    os.mkdir(folder)
    with open(os.open(os.path.join(folder, "etcd"), os.O_WRONLY | os.O_CREAT, 0o755), "w", encoding="utf-8") as f:
        f.write(f'#!/bin/sh\n{script}\nexec {etcd_binary()} "$@"\n')
    return folder


def shows(server, *parts):
    def there():
        answer = server.collective("show")
        assert all(part in answer.err for part in parts), answer
        return answer.err
    return wait_until(there, f"show on {server.title} to say {parts}")


def runs(server, version, deadline=EVENTUALLY):
    wait_until(lambda: server.etcd.status()["version"] == version,
               f"etcd {version} on {server.title}", deadline=deadline)


def archived(server):
    return sorted(name for name in os.listdir(server.etcd_path()) if name.startswith("data-"))
