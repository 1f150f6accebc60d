"""The programs of releases, which are in $RELEASED/RELEASE (tests/released.sh), and what a collective of three
of release 0.1.0 left behind when all of it was switched off (tests/e2e/released/). For later ones see released_site.py.

The recorded files are texts. etcd's are its revisions, in order: a new etcd that is given them has the same
keys at the same revisions, whatever version it is. It has the same cluster id, too, which members remember:
etcd makes that of the token and the peer URLs it is first started with."""

import base64
import hashlib
import json
import lzma
import os
import time

from ..base.paths import E2E
from ..base.ports import free_port
from ..base.required import missing
from ..etcd.cluster import Etcd
from ..etcd.etcdclient import b64
from ..member.agent import AGENT, COMMAND
from ..member.probing import set_probing

RELEASED = os.environ.get("RELEASED")
FOLDER = os.path.join(E2E, "released")
MEMBERS = ("mgt1", "mgt2", "mgt3")
LAST = "0.9.0"  # a test that needs the programs of another release has to be marked `slow`


def programs(release):
    """The paths of collectived and collective of the release, or None."""
    found = [os.path.join(RELEASED or "", release, name) for name in ("collectived", "collective")]
    return found if RELEASED and all(os.access(path, os.X_OK) for path in found) else None


def require(release):
    """programs(), for a test that can't do without them."""
    return programs(release) or missing(f"RELEASED names no programs of release {release}: see tests/released.sh")


class RecordedEtcd(Etcd):
    """Tells others where it was when it was recorded: nobody else is in its cluster."""

    def __init__(self, cluster, name):
        cluster.token = "released"
        cluster.flags += ["--listen-peer-urls", f"http://127.0.0.1:{free_port()}"]
        super().__init__(cluster, name)

    @property
    def peer_url(self):
        return "http://127.0.0.1:2380"


# ---- etcd ----


def revisions(client):
    """All that ever happened: for each revision what it put, [key, value, lease], and deleted, [key]."""
    found = {}
    for revision, kind, key in client.history(""):
        found.setdefault(revision, []).append(
            [key.key, key.value, key.lease] if kind == "PUT" else [key.key])
    return [found[revision] for revision in sorted(found)]


def replay(client, recorded):
    """Gives a new etcd these revisions. Who was alive is not: what hung on a lease ends with it, as it did."""
    leases = set()
    for number, changes in enumerate(recorded, 2):
        operations = []
        for change in changes:
            if len(change) == 1:
                operations.append({"request_delete_range": {"key": b64(change[0])}})
                continue
            key, value, lease = change
            if lease and lease not in leases:
                client.call("/v3/lease/grant", {"ID": str(lease), "TTL": "600"})
                leases.add(lease)
            operations.append({"request_put": {
                "key": b64(key), "value": b64(value), "lease": str(lease)}})
        answer = client.call("/v3/kv/txn", {"success": operations})
        assert int(answer["header"]["revision"]) == number, (number, changes, answer)
    for lease in leases:
        client.revoke(lease)
    assert client.revision() == len(recorded) + 1, "something still hung on a lease"


# ---- files ----


def pack(**folders):
    """All files of these folders: the mode and the text of each, or the length of what is no text. All of that is
    compressed together, because the members' copies of the database are nearly the same. A file that ends in zeros,
    as etcd's preallocated log does, is stored without them, and with its size."""
    files, binary = {}, b""
    for title, folder in folders.items():
        for parent, _, names in os.walk(folder):
            # what a join has replaced is of no use any more
            for name in sorted(names) if "before-join-" not in parent else []:
                path = os.path.join(parent, name)
                with open(path, "rb") as f:
                    whole = f.read()
                data = whole.rstrip(b"\0")
                size = [len(whole)] if len(data) < len(whole) else []
                try:
                    content = data.decode("ascii")
                except UnicodeDecodeError:
                    content = len(data)
                    binary += data
                files[os.path.join(title, os.path.relpath(path, folder))] = [
                    os.stat(path).st_mode & 0o777, content, *size]
    return {"files": files, "binary": base64.b64encode(lzma.compress(binary, preset=9)).decode("ascii")}


def unpack(packed, **folders):
    """Those of these folders, in the same order as they were packed."""
    binary = lzma.decompress(base64.b64decode(packed["binary"]))
    for name, (mode, content, *size) in packed["files"].items():
        if isinstance(content, int):
            data, binary = binary[:content], binary[content:]
        else:
            data = content.encode("ascii")
        title, rest = name.split(os.sep, 1)
        if title in folders:
            path = os.path.join(folders[title], rest)
            os.makedirs(os.path.dirname(path), mode=0o700, exist_ok=True)
            with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode), "wb") as f:
                f.write(data)
                f.truncate(*size)


def folders_of(agent):
    """As they are called in members.json."""
    return {f"{agent.title}-etc": agent.config_dir, f"{agent.title}-state": agent.state_dir}


def load(name):
    with open(os.path.join(FOLDER, name), encoding="utf-8") as f:
        return json.load(f)


def save(name, content):
    with open(os.path.join(FOLDER, name), "w", encoding="utf-8") as f:
        json.dump(content, f, indent=1, ensure_ascii=False)
        f.write("\n")


def reopen_invitations(path):
    """An invitation is good for 30 days at most. Those in the file are as old again as they were when they were
    recorded: all their times are moved, by the same."""
    if not os.path.exists(path):
        return
    with open(path, encoding="ascii") as f:
        first, *lines, _ = f.read().splitlines()
    entries = [line.split(" ") for line in lines]
    now = time.time_ns() // 1000
    later = now - max(int(entry[3]) for entry in entries)
    for entry in entries:
        for field in (3, 4, 5, 10):
            if entry[field] != "0":
                entry[field] = str(int(entry[field]) + later)
    text = "\n".join([first, *(" ".join(entry) for entry in entries), ""])
    with open(path, "w", encoding="ascii") as f:
        f.write(f"{text}check {hashlib.sha256(text.encode()).hexdigest()}\n")


# ---- a site ----


def use_released(agent, released=True, release=LAST):
    """Which programs the agent, from its next start on, and its commands are."""
    if released:
        agent.program, agent.command = require(release)
    else:
        agent.program, agent.command = AGENT, COMMAND
    # A release that does not probe refuses the finding's id, and 0.2.0 even its empty section.
    set_probing(agent, released or agent.world.probes)
    if released:
        if not agent.config["status"]:
            del agent.config["status"]
        agent.write_config()
    return agent


def members(world):
    """The three members with all that was on their disks, not started; etcd has what it had."""
    recorded = load("members.json")
    replay(world.etcd, load("etcd.json"))
    made = []
    for name in MEMBERS:
        agent = world.agent(name, start=False)
        unpack(recorded, **folders_of(agent))
        reopen_invitations(agent.path("cfg", "invitations"))
        made.append(agent)
    return made
