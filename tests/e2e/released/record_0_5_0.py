#!/usr/bin/env python3
"""Records what release 0.5.0 stores and says, into 0.5.0/, in the way of record_0_4_0.py:

    RELEASED=$(sh tests/released.sh build/released) python3 tests/e2e/released/record_0_5_0.py

This site has been in use: it has values that only an import brings, and work that is half done."""

import json
import pathlib

import record
import record_0_4_0 as former
from record_0_2_0 import catch_up, run
from record_0_3_0 import record_collective, record_confluent, succeed

from harness.member.backup import save
from harness.member.users import ask, stored
from harness.releases.released_site import FOLDER, define_roles

RELEASE, COMMIT = "0.5.0", "3eb14fee"
ROLES = """allowedbyrole:
  Inventory:
    retrieve: ['/node*/attributes/*']
deniedbyrole:
  Inventory:
    retrieve: ['/node*legacy*']
"""
# Confluent has stored such values, although commands refuse them or take them for expressions.
IMPORTED = {
    "nodegroups": {"imported": {"type": {"value": "compute"}, "location.room": {"value": "hall {B}"}}},
    "nodes": {"legacy1": {"groups": ["imported"], "console.method": {"value": "telnet"},
                          "info.note": {"value": '{"ticket": 7} }{'}},
              "legacy2": {"type": {"value": "compute"}, "info.note": {"value": "{node} is no expression"},
                          "collective.manager": {"value": "retired"},
                          "collective.managercandidates": {"value": "retired,mgt1"}}},
    "users": {"CORP\\carol": {"role": "admin"}, "dave": {"role": "Gone"}},
}
COMMANDS = (
    "nodegroupdefine deploying collective.managercandidates=mgt[1:2] collective.preferredmanager=mgt2 bmcpass=shared",
    "nodedefine armed,keyed,staged,locked,diskless,imaged groups=deploying collective.manager=mgt2",
    "nodeattrib armed deployment.pendingprofile=rocky-9 deployment.apiarmed=once",
    "nodeattrib keyed,staged,diskless crypted.selfapikey=key deployment.apiarmed= deployment.client_ip=10.0.1.7",
    "nodeattrib keyed deployment.pendingprofile=rocky-9 deployment.state=installing",
    "nodeattrib staged deployment.pendingprofile= deployment.stagedprofile=rocky-9",
    "nodeattrib locked deployment.profile=rocky-8",
    "nodeattrib diskless deployment.pendingprofile=rocky-9-diskless deployment.apiarmed=continuous",
    "nodeattrib imaged deployment.pendingprofile=rocky-9 secret.selfapiarmtoken=unused",
)
# A restore of this file takes a secret from the nodes of the group, and odd values from a node.
MISTAKE = {"nodegroups": {"deploying": {"collective.managercandidates": {"value": "mgt[1:2]"},
                                        "collective.preferredmanager": {"value": "mgt2"}}},
           "nodes": {"legacy2": {"type": {"value": "compute"}}}}


def restore(site, member, name, content):
    folder = pathlib.Path(site.folder, name)
    save(folder, content)
    return json.loads(succeed(member, "restore", str(folder), "--merge", "--json"))


def begin_deployments(mgt1):
    """Returns the hashes of the nodes' keys."""
    for line in COMMANDS:
        mgt1.run(line)
    for node, lock in (("locked", "locked"), ("imaged", "autolock")):
        ask(mgt1, "update", f"/nodes/{node}/deployment/lock", lock=lock)
    return {name: node["crypted.selfapikey"] for name, node in stored(mgt1)["nodes"].items()
            if "crypted.selfapikey" in node}


def add_news(site, mgt1):
    """Imported values, a role of the site, deployments, a drain below the stop, and a restore that can be undone."""
    restore(site, mgt1, "import", IMPORTED)
    ask(mgt1, "create", "/users/", name="nobody", role="Inventory")
    keys = begin_deployments(mgt1)
    catch_up(site.agents)
    succeed(mgt1, "drain", "mgt2", "--reason", "a fan {rear} is loud")
    catch_up(site.agents)
    question = ["nodeattrib", "deploying,legacy1,legacy2", "-b"]
    undo = {"answers": [[question, list(record.run(mgt1, *question))]], "secrets": record.secrets(mgt1, ["armed"])}
    undo["command"] = restore(site, mgt1, "mistake", MISTAKE)["undo"].replace(site.folder, FOLDER)
    return former.add_news(site, mgt1) | {"roles": ROLES, "keys": keys, "undo": undo}


def record_used_collective(site):
    define_roles(site, ROLES)
    record_collective(site, RELEASE, add_news)


if __name__ == "__main__":
    run(RELEASE, record_used_collective, lambda site: record_confluent(site, RELEASE, COMMIT))
