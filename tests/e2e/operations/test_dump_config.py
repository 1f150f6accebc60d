"""`collective dump --config`: the site as a file for version control, and what `restore` does with it."""

import json
import os

import pytest

from harness.member.backup import collective, load, save
from harness.member.config_dump import FILE, dump
from harness.member.config_dump import make_mgt1  # noqa: F401 (a fixture)
from harness.member.users import ask, catch_up, stored
from harness.member.users import make_members  # noqa: F401 (a fixture)

EXPECTED = """{
    "nodegroups": {
        "everything": {
            "_strict": {"value":null}
        },
        "odd": {
            "noderange": {"value":"n1"}
        },
        "rack1": {
            "collective.managercandidates": {"value":"mgt1,mgt2"},
            "hardwaremanagement.manager": {"expression":"{node}-bmc"}
        }
    },
    "nodes": {
        "n1": {
            "deployment.encryptboot": {"value":"tpm2"},
            "groups": ["rack1","everything"],
            "net.eth0.bootable": {"value":true}
        },
        "n2": {
            "groups": ["rack1","everything"]
        }
    },
    "usergroups": {
        "ops": {
            "role": "Operator"
        }
    },
    "users": {
        "alice": {
            "role": "Monitor"
        }
    }
}
"""
# What failovers, installations and confluent write, and secrets.
OTHER = ("collective.manager=mgt2 deployment.pendingprofile=a deployment.stagedprofile=b deployment.profile=c "
         "deployment.apiarmed=once deployment.state=booted deployment.state_detail=x deployment.client_ip=10.0.0.1 "
         "deployment.state_last_updated=now deployment.sealedapikey=x crypted.selfapikey=x secret.selfapiarmtoken=x "
         "pubkeys.ssh=x pubkeys.tls_hardwaremanager=x secret.ipmikg=x crypted.rootpassword=x custom.nodesecret.a=x")


def use(mgt1):
    mgt1.run("nodeattrib n1-n2 " + OTHER)
    ask(mgt1, "update", "/nodes/n1/deployment/lock", lock="locked")
    ask(mgt1, "update", "/users/alice", password="two", authenticators={"id": "AAAA"})


@pytest.mark.smoke
def test_only_administrators_change_the_file(members, mgt1, tmp_path):
    (tmp_path / "README").write_text("ours")
    assert dump(mgt1, tmp_path) == EXPECTED
    use(mgt1)
    catch_up(members)
    for member in members:
        assert dump(member, tmp_path) == EXPECTED
    mgt1.run("nodeattrib n2 location.u=4")
    groups = '"n2": {\n            "groups": ["rack1","everything"]'
    assert dump(mgt1, tmp_path) == EXPECTED.replace(groups, groups + ',\n            "location.u": {"value":"4"}')
    assert sorted(os.listdir(tmp_path)) == ["README", FILE]


def test_the_number_of_a_node_is_written_where_a_value_needs_it(mgt1, tmp_path):
    def numbered():
        return [name for name, node in json.loads(dump(mgt1, tmp_path))["nodes"].items() if "id.index" in node]
    mgt1.run("nodeattrib n2 location.u={id.index}")
    assert numbered() == ["n2"]
    mgt1.run("nodegroupattrib rack1 net.ipv4_address=10.0.0.{id.index+1}")
    assert numbered() == ["n1", "n2"]


def test_it_is_not_mixed_with_a_backup(mgt1, tmp_path):
    config, backup = tmp_path / "config", tmp_path / "backup"
    dump(mgt1, config)
    collective(mgt1, "dump", str(backup), "--skipkeys")
    for folder, option in (config, "--unprotected"), (backup, "--config"):
        before = sorted(os.listdir(folder))
        assert "can't share a folder" in collective(mgt1, "dump", str(folder), option, "--force", rc=1).err
        assert sorted(os.listdir(folder)) == before
    assert "neither secrets nor keys" in collective(mgt1, "dump", str(config), "--config", "-u", rc=1).err


@pytest.mark.parametrize("mode", ["--merge", "--replace"])
def test_a_restore_undoes_drift_and_keeps_the_rest(mgt1, tmp_path, mode):
    def drift():
        return mgt1.collective("restore", str(tmp_path), mode, "--dry-run").rc
    dump(mgt1, tmp_path)
    use(mgt1)
    before = stored(mgt1)
    assert drift() == 0
    for change in (lambda: mgt1.run("nodeattrib n1 location.u=4 net.eth0.bootable=no"),
                   lambda: ask(mgt1, "update", "/users/alice", role="Administrator")):
        change()
        assert drift() == 3
        collective(mgt1, "restore", str(tmp_path), mode)
        assert stored(mgt1) == before and drift() == 0


def test_an_edited_file_makes_a_new_site(mgt1, tmp_path):
    content = json.loads(dump(mgt1, tmp_path))
    content["nodes"]["n3"] = content["nodes"].pop("n2")
    content["users"]["bob"] = {"role": None}
    save(tmp_path, content, FILE)
    mgt1.wipe()
    ask(mgt1, "delete", "/users/alice")
    collective(mgt1, "restore", str(tmp_path))
    dump(mgt1, tmp_path)
    assert load(tmp_path, FILE) == content


def test_nobody_becomes_an_administrator_unnoticed(mgt1, tmp_path):
    content = json.loads(dump(mgt1, tmp_path))
    save(tmp_path, content | {"users": {"alice": {"Role": "Monitor"}}}, FILE)
    assert "user alice: it has no role" in collective(mgt1, "restore", str(tmp_path), "--merge", rc=1).err
    save(tmp_path, content | {"users": {}, "usergroups": {}}, FILE)
    assert "user alice: deleted" in collective(mgt1, "restore", str(tmp_path), "--replace", "--dry-run", rc=3).out
    assert "deleted 2 others" in collective(mgt1, "restore", str(tmp_path), "--replace").out
    assert stored(mgt1)["users"] == stored(mgt1)["usergroups"] == {}
