#!/usr/bin/env python3
"""Records what release 0.9.0 stores and says, into 0.9.0/, in the way of record_0_8_0.py:

    RELEASED=$(sh tests/released.sh build/released) CONFLUENT=FOLDER python3 tests/e2e/released/record_0_9_0.py

CONFLUENT is confluent 4.0.4. Its dump of confluent_4_site.py is kept as confluent-4.json, and both sites import that.
The release stores the attributes that it does not know under names that begin with `custom.`. It drops an imported API
key, and stores in clear text one that is made later."""

import json
import os
import pathlib
import subprocess
import sys
import tempfile

import record
import record_0_7_0 as former
from record_0_2_0 import HERE, catch_up, run
from record_0_3_0 import record_collective, record_confluent, succeed
from record_0_5_0 import ROLES
from record_0_8_0 import lose_bmcs

from harness.base.wait import wait_until
from harness.confluent.following_services import MASTER_KEY
from harness.confluent.real import CONFLUENT, INSTALL
from harness.member.backup import save
from harness.member.users import ask
from harness.releases import released
from harness.releases.released_site import define_roles

RELEASE, COMMIT = "0.9.0", "10171c8d"
SOURCE = os.path.join(RELEASE, "confluent-4.json")
NODES = ("modern1", "modern2")
SECRETS = ("initialhardwaremanagementuser", "initialhardwaremanagementpassword", "adminuser", "adminpassword")
# Adds confluent 4's entries to the dump of the stand-in. Both have the same master key.
DUMP = """
for kind, entries in {main!r}.items():
    files["main"].setdefault(kind, {{}}).update(entries)
json.dump(files["main"], open(f"{{sys.argv[3]}}/main.json", "w"))
"""


def record_confluent_4():
    with tempfile.TemporaryDirectory() as layers, tempfile.TemporaryDirectory() as dump:
        said = subprocess.run(
            ["unshare", "--mount", "sh", "-euc", INSTALL + 'shift 2; exec "$@"', "sh", layers, CONFLUENT,
             sys.executable, os.path.join(HERE, "confluent_4_site.py"), dump, MASTER_KEY],
            env=dict(os.environ, PYTHONPATH="/opt/confluent/lib/python"), stdout=subprocess.PIPE, check=True).stdout
        files = {name: json.loads(pathlib.Path(dump, name).read_text("utf-8")) for name in ("main.json", "keys.json")}
    released.save(SOURCE, {"dump": files, "apikey": json.loads(said)})


def import_confluent_4(site, member):
    """The user's key is set again, as confluent does when the user asks for one."""
    source = released.load(SOURCE)
    folder = pathlib.Path(site.folder, "confluent-4")
    for name, content in source["dump"].items():
        save(folder, content, name)
    succeed(member, "restore", str(folder), "--merge")
    key = source["apikey"]
    ask(member, "update", f"/users/{key['user']}", **{"secret.apikey": key["secret"]})


def describe_confluent_4(member):
    """The answers and secrets of what was imported, under the names that the release has given them."""
    questions = (["nodeattrib", "modern", "-b"], ["nodegroupattrib", "modern"])
    secrets = {node: {} for node in NODES}
    for node in NODES:
        for name in (f"custom.nodesecret.secret.{secret}" for secret in SECRETS):
            rc, out, _ = record.run(member, "collective", "secret", "get", node, name)
            if rc == 0:
                secrets[node][name] = out
    assert [len(secrets[node]) for node in NODES] == [4, 3], secrets
    return {"answers": [[question, list(record.run(member, *question))] for question in questions], "secrets": secrets}


def move_nodes(site, mgt1):
    """Returns the history of nodes that have left mgt3 and have returned."""
    def managed_by_mgt3():
        return mgt1.run("nodelist moved@collective.manager=mgt3").split()

    mgt1.run("nodegroupdefine moved collective.managercandidates=mgt1,mgt3")
    mgt1.run("nodedefine moved[1:3] groups=moved collective.manager=mgt3")
    catch_up(site.agents)
    succeed(mgt1, "drain", "mgt3", "--force")
    wait_until(lambda: not managed_by_mgt3(), "the nodes to leave mgt3")
    succeed(mgt1, "undrain", "mgt3")
    catch_up(site.agents)
    return json.loads(succeed(mgt1, "history", "moved", "--json"))["history"]


def add_news(site, mgt1):
    """Confluent 4's attributes, an API key, and moves that name their nodes."""
    moves = move_nodes(site, mgt1)
    import_confluent_4(site, mgt1)
    catch_up(site.agents)
    return former.add_news(site, mgt1) | {"moves": moves, "confluent_4": describe_confluent_4(mgt1)}


def record_used_collective(site):
    define_roles(site, ROLES)
    record_collective(site, RELEASE, add_news)


def add_confluent_news(mgt1, services):
    key = released.load(SOURCE)["apikey"]
    change = {"secret.apikey": key["secret"]}
    assert services.control("write", "_rpc_master_set_user", None, key["user"], change) is None
    return lose_bmcs(mgt1, services) | {"confluent_4": describe_confluent_4(mgt1)}


def record_enabled_confluent(site):
    dump = DUMP.format(main=released.load(SOURCE)["dump"]["main.json"])
    record_confluent(site, RELEASE, COMMIT, add_confluent_news, dump)


if __name__ == "__main__":
    os.makedirs(os.path.join(HERE, RELEASE), exist_ok=True)
    record_confluent_4()
    run(RELEASE, record_used_collective, record_enabled_confluent)
