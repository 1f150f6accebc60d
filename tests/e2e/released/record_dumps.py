#!/usr/bin/env python3
"""Records the dumps that releases write of a site with years of leftovers, into dumps.json:

    RELEASED=$(sh tests/released.sh build/released) python3 tests/e2e/released/record_dumps.py [RELEASE...]

Each release is offered all of them, and its dumps have what it has accepted. From 0.9.0 on the site also has what
record_0_9_0.py takes from confluent 4."""

import os
import pathlib
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

import record  # noqa: E402 (needs the path)
import record_0_9_0  # noqa: E402 (needs the path)
from harness.etcd.hosting import External  # noqa: E402 (needs the path)
from harness.member.backup import collective, save  # noqa: E402 (needs the path)
from harness.releases import released  # noqa: E402 (needs the path)
from harness.site import Site  # noqa: E402 (needs the path)

RELEASES = ("0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0")
COMMANDS = (
    ("nodeattrib", "n7", "location.room=hall {{east}}"),
    ("nodegroupattrib", "spare", "location.room={{tbd}}"),
    ("nodeattrib", "n8-n9", "deployment.pendingprofile=el9", "deployment.apiarmed=once"),
    ("nodegroupattrib", "spare", "deployment.lock=locked"),
    ("nodeattrib", "n11", "collective.manager=retired"),
)
# An import from confluent brings what commands refuse.
IMPORTS = (
    {"nodes": {"old1": {"type": {"value": "compute"}, "console.method": {"value": "telnet"}}}},
    {"nodes": {"old2": {"location.u": {"expression": "{n1"}}}},
    {"nodegroups": {"legacy": {"type": {"value": "compute"}}}},
    {"nodegroups": {"cut": {"noderange": {"value": "rack1@"}}}},
    {"nodes": {}, "users": {"alice": {"role": "Administrator"}, "bob": {"role": "PowerOnly"}}},
    {"nodes": {}, "users": {"a/b": {"role": "Monitor"}, "nobody": {"role": None}}},
    {"nodes": {}, "usergroups": {"CORP\\admins": {"role": "Helpdesk"}}},
)


def read(folder):
    return {path.name: path.read_text("utf-8") for path in sorted(folder.iterdir())}


def record_release(site, release):
    folder = pathlib.Path(site.folder)
    member = released.use_released(site.agent("mgt1", start=False, name="mgt1"), release=release).start()
    member.invite("mgt2")
    for command in [command[1:] for command in record.COMMANDS] + list(COMMANDS):
        record.run(member, *command)
    for content in IMPORTS:
        save(folder / "import", content)
        member.collective("restore", str(folder / "import"), "--merge")
    if RELEASES.index(release) >= RELEASES.index("0.9.0"):
        record_0_9_0.import_confluent_4(site, member)
    collective(member, "dump", "--unprotected", str(folder / "dump"))
    found = {"dump": read(folder / "dump"), "secrets": record.secrets(member, ["n1", "n2"])}
    if member.collective("dump", "--config", str(folder / "config")).rc == 0:
        found["config"] = read(folder / "config")
    return found


def main():
    recorded = released.load("dumps.json")
    for release in sys.argv[1:] or RELEASES:
        site = Site(etcd=External(1), confluent=None)
        try:
            recorded[release] = record_release(site, release)
        finally:
            print(*site.shut_down(), sep="\n")
    released.save("dumps.json", recorded)


if __name__ == "__main__":
    main()
