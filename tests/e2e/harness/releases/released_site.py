"""Servers with built-in etcd as releases from 0.2.0 on left them on their disks (tests/e2e/released/).

etcd's data and the bundles contain the addresses of the servers, so a Site for them has `network=Recorded()`. The
certificates of the servers expired minutes after the recording: today's tests see what later ones will."""

import os
import pathlib

from . import released

FOLDER = "@FOLDER@"  # stands for the site's temporary folder in recorded texts


def pack(site, **folders):
    """As released.pack(), without the name of the site's folder."""
    return _replace(released.pack(**folders), site.folder, FOLDER)


def unpack(site, packed, **folders):
    released.unpack(_replace(packed, FOLDER, site.folder), **folders)


def _replace(packed, old, new):
    files = {name: [mode, content.replace(old, new) if isinstance(content, str) else content, *size]
             for name, (mode, content, *size) in packed["files"].items()}
    return {**packed, "files": files}


def folders_of(*servers):
    """{name in a recording: path}"""
    found = {}
    for server in servers:
        found |= {**released.folders_of(server), f"{server.title}-etcd": server.etcd_folder}
    return found


def define_roles(site, text):
    """Gives the agents that are made from now on this authorization.yaml."""
    folder = pathlib.Path(site.folder, "confluent")
    folder.mkdir()
    (folder / "authorization.yaml").write_text(text, "ascii")
    site.options["hardware"] = {"folder": str(folder)}


def load(version, name):
    return released.load(os.path.join(version, name))
