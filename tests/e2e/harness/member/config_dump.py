"""A small site, and the file that `collective dump --config` writes of it."""

import pytest

from .backup import collective
from .users import ask

FILE = "collective-config.json"


@pytest.fixture(name="mgt1")
def make_mgt1(members):
    mgt1 = members[0]
    mgt1.run("nodegroupdefine rack1 collective.managercandidates=mgt1,mgt2 bmc={node}-bmc bmcpass=secret")
    mgt1.run("nodegroupdefine odd noderange=n1")
    mgt1.run("nodedefine n2 groups=rack1 collective.manager=mgt1")
    mgt1.run("nodedefine n1 groups=rack1 net.eth0.bootable=yes deployment.encryptboot=tpm2")
    ask(mgt1, "create", "/users/", name="alice", role="Monitor", password="one")
    ask(mgt1, "create", "/usergroups/", name="ops", role="Operator")
    return mgt1


def dump(member, folder):
    assert collective(member, "dump", "--config", str(folder)).err == ""
    return (folder / FILE).read_text()
