"""The dumps that each release wrote of an untidy site (record_dumps.py) restore that site."""

import json
import shlex

import pytest

from harness.member.backup import change_key, collective, load, save
from harness.member.config_dump import FILE, dump
from harness.member.users import make_members  # noqa: F401 (a fixture)
from harness.member.users import with_secrets
from harness.releases import released
from harness.releases.answers import FORMER

RECORDED = released.load("dumps.json")


def unpack(files, folder):
    folder.mkdir()
    for name, text in files.items():
        (folder / name).write_text(text, "utf-8")
    return str(folder)


def comparable(text):
    """Without marks, and without what depends on the collective key."""
    def reduce(members):
        return {name: value for name, value in members.items()
                if name not in ("unedited", "_strict", "cryptvalue") and not name.endswith(".Door")}
    return {name: part for name, part in json.loads(text, object_hook=reduce).items() if part}


@pytest.mark.parametrize("release", RECORDED)
def test_a_dump(members, tmp_path, release):
    mgt1, recorded = members[0], RECORDED[release]
    restored = json.loads(collective(mgt1, "restore", unpack(recorded["dump"], tmp_path / "old"), "--json").out)
    # Two nodes were armed, which only the printed line brings back.
    assert mgt1.run("nodelist deployment.apiarmed=once") == ""
    mgt1.run(*shlex.split(*restored["deploy"]))
    collective(mgt1, "dump", "--skipkeys", str(tmp_path / "new"))
    written = json.dumps(with_secrets(mgt1, load(tmp_path / "new")))
    assert comparable(written) == comparable(FORMER.sub("", recorded["dump"]["main.json"]))
    for name, value in recorded["secrets"]["n2"].items():
        assert collective(mgt1, "secret", "get", "n2", name).out == value
    remove_all(mgt1, tmp_path)


@pytest.mark.parametrize("release", [release for release in RECORDED if "config" in RECORDED[release]])
def test_a_configuration(members, tmp_path, release):
    mgt1, files = members[0], RECORDED[release]["config"]
    assert all(odd in files[FILE] for odd in ('{"value":"compute"', "hall {east}", "PowerOnly"))
    folder = unpack(files, tmp_path / "old")
    assert ("a command would refuse" in collective(mgt1, "restore", folder).err) == (release == "0.4.0")
    mgt1.run("nodeattrib old1 type=server")
    collective(mgt1, "restore", folder, "--replace")
    collective(mgt1, "restore", folder, "--replace", "--dry-run")
    assert comparable(dump(mgt1, tmp_path / "new")) == comparable(FORMER.sub("", files[FILE]))
    remove_all(mgt1, tmp_path)


def remove_all(member, tmp_path):
    """The fixture leaves names that fit no path, and the attributes of the group of all nodes."""
    save(tmp_path / "none", {"nodes": {}, "nodegroups": {"everything": {}}, "users": {}, "usergroups": {}}, FILE)
    collective(member, "restore", str(tmp_path / "none"), "--replace")


def test_the_last_release_reads_the_present_configuration(world, members, tmp_path):
    members[0].run("nodedefine n1 location.u=1")
    text = dump(members[0], tmp_path / "new")
    old = released.use_released(world.agent("old", start=False, name="old")).start()
    old.invite("other")
    assert collective(old, "restore", str(tmp_path / "new")).err == ""
    assert comparable(dump(old, tmp_path / "old")) == comparable(text)


@pytest.mark.slow
def test_an_undo_copy_of_0_5_0_after_a_change_of_the_key(world, tmp_path):
    member = released.use_released(world.agent("old", start=False, name="old"), release="0.5.0").start()
    member.invite("other")
    member.run("nodedefine n1 bmcpass=one")
    save(tmp_path, {"nodes": {"n2": {}}})
    undo = json.loads(collective(member, "restore", str(tmp_path), "--replace", "--json").out)["undo"]
    released.use_released(member, False).restart()
    change_key(member)
    collective(member, *undo.split()[1:])
    assert member.run("nodelist") == "n1\n"
    assert collective(member, "secret", "get", "n1", "secret.hardwaremanagementpassword").out == "one\n"
