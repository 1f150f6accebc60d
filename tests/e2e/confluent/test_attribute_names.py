"""Attributes keep confluent's names, and commands take those that the confluent of any member lists."""

import pathlib

import pytest

from harness.base.wait import wait_until
from harness.confluent.real import is_older_than
from harness.deployment.installer import Installer, arm
from harness.member.backup import change_key, collective, load

SOURCE = """node = {
    'collective.manager': {'description': 'The member.'},
    # 'former.level': {},
    'future.level': {'description': ("It's low " 'or high.'), 'validvalues': ('low', 'high')},
    'net.future': {'type': bool},
    'secret.future': {},
    'snmp.privacyprotocol': {'validvalues': ('aes', 'aes512')},
}
"""
VALUES = {"future.level": "low", "net.eth0.future": "True", "secret.future": "********",
          "snmp.privacyprotocol": "aes512"}


def install_table(agent):
    """Only this agent finds the table below /opt. Returns its path outside."""
    opt = pathlib.Path(agent.home, "opt")
    table = opt / "confluent/lib/python/confluent/config/attributes.py"
    table.parent.mkdir(parents=True)
    table.write_text(SOURCE, encoding="ascii")
    agent.enter = [*agent.enter, "unshare", "--mount", "sh", "-c", f'mount --bind {opt} /opt && exec "$@"', "sh"]
    return table


def shown(member):
    return dict(line.split(": ")[1:] for line in member.run("nodeattrib n1", *VALUES).splitlines())


@pytest.mark.needs("root")
def test_a_member_without_confluent_takes_the_attributes_of_a_later_one(new_site, tmp_path):
    site = new_site(confluent=None)
    mgt1, mgt2 = site.collective(2)
    mgt1.run("nodedefine n1,n2 custom.future.level=mine")
    assert "future.level attribute on node n1 is invalid" in mgt1.on_nodes("nodeattrib", "n1", "future.level=low").err
    install_table(mgt2)
    mgt2.restart()
    # Completion offers the names of this listing.
    wait_until(lambda: "everything: future.level:\n" in mgt1.run("nodegroupattrib everything all"), "mgt2's table")
    site.settled([mgt1, mgt2])
    mgt1.run("nodeattrib n1 future.level=low net.eth0.future=yes secret.future=hunter2 snmp.privacyprotocol=aes512")
    assert "valid values would be low,high" in mgt1.on_nodes("nodeattrib", "n1", "future.level=medium").err
    assert "is invalid" in mgt1.on_nodes("nodeattrib", "n1", "former.level=low").err
    assert shown(mgt1) == VALUES and mgt1.run("nodelist future.level=low") == "n1\n"
    assert site.stored("n1", "secret.future").startswith("sealed:")
    change_key(mgt1)
    assert site.stored("n2", "custom.future.level") == "mine"
    folder = str(tmp_path / "dump")
    collective(mgt1, "dump", folder, "--unprotected")
    assert "hunter2" not in str(load(folder))

    # What is stored does not depend on the confluents that are installed.
    other = site.agent("other", name="other")
    notes = collective(other, "restore", folder).err
    assert "future.level is stored, but no member's confluent lists it" in notes
    assert shown(other) == {**VALUES, "net.eth0.future": "true"}
    assert collective(other, "secret", "get", "n1", "secret.future").out == "hunter2\n"


@pytest.mark.real_confluent
def test_each_attribute_of_the_installed_confluent_reaches_it_under_its_name(new_site):
    site = new_site().start(1)
    server, = site.servers
    listed = [next(iter(frame)) for frame in server.ask("retrieve", "/nodegroups/everything/attributes/all")]

    def offered():
        names = {line.split(":")[1].strip() for line in site.run("nodegroupattrib everything all").splitlines()}
        assert set(listed) - names <= {"deployment.lock", "id.index"}
        return True

    wait_until(offered, "the commands to have confluent's table")
    values = {"net.lease_time": "3600", "snmp.authprotocol": "sha256", "secret.adminuser": "admin"}
    if "deployment.kernelargs" in listed:
        values["deployment.kernelargs"] = "quiet"
    site.run("nodeattrib n1", *(f"{name}={value}" for name, value in values.items()))
    site.serving()
    assert ("net.lease_time" in listed) != is_older_than(4, 0)
    for name in values:
        assert [found for found in server.state()["nodes"]["n1"] if found.endswith(name)] == [name] * (name in listed)


@pytest.mark.real_confluent
def test_a_node_reads_its_settings_and_not_the_initial_password_of_its_bmc(new_site, tmp_path):
    """Confluent hides an attribute from the node only by the beginning of its name."""
    site, folder = new_site().start(1), str(tmp_path / "dump")
    server, = site.servers
    site.run("nodedefine n1 net.lease_time=3600 secret.initialhardwaremanagementpassword=hunter2")
    collective(server.agent, "dump", folder, "--unprotected")
    site.run("noderemove n1")
    collective(server.agent, "restore", folder, "--merge", "--yes")
    arm(site, "n1")
    key = wait_until(lambda: Installer("n1", None).new_key(server), "n1 to get a key")
    mine = server.control("my_attributes", "n1", key)
    assert mine["deployment.pendingprofile"] == "tiny" and "hunter2" not in str(mine)
    assert mine.get("net.lease_time") == (None if is_older_than(4, 0) else "3600")
