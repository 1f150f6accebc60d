"""A site after years: a dark rack, dead BMCs, nodes without consoles, diskless nodes, and one that installs."""

import json

import pytest

from harness.base.terminal import answered
from harness.base.wait import wait_until
from harness.confluent.real import BMC_PASSWORD, BMC_USER
from harness.deployment.real_nodes import Cluster
from harness.machines.confluent_steps import repeat
from harness.machines.playbook import each_ansible, play  # noqa: F401 (a fixture)
from harness.manual.pages import blocks

pytestmark = [pytest.mark.real_confluent, pytest.mark.slow]


@pytest.fixture(name="room", scope="module")
def make_room():
    room = Cluster()
    try:
        room.boot()
        room.connect_consoles()
        (room.shared / "public/os/image").mkdir()
        for name in ("rootimg.sfs", "boot.ipxe"):
            (room.shared / "public/os/image" / name).touch()
        first = room.servers["mgt1"]
        first.type("nodegroupdefine ipmi console.method=ipmi hardwaremanagement.method=ipmi "
                   f"secret.hardwaremanagementuser={BMC_USER} secret.hardwaremanagementpassword={BMC_PASSWORD}")
        for nodes, manager, bmc in (("dark1-dark10", 1, "10.77.0.{n1+100}"), ("dead1-dead2", 2, "10.77.0.{n1+120}"),
                                    ("good1", 1, room.bmc()), ("good2", 2, room.bmc())):
            first.type(f"nodedefine {nodes} groups=compute,ipmi collective.manager=mgt{manager} "
                       f"hardwaremanagement.manager={bmc}")
        first.type("nodedeploy n2,n3 -n image -p")
        yield room
    finally:
        print("".join(one.dump() for one in room.servers.values()))
        room.close()


def wait_said(server, command, text, said=True):
    def holds():
        report = json.loads(server.login(f"collective {command} --json")[1])
        texts = "\n".join(row["text"] for row in report["findings"])
        assert (text in texts) == said, texts
        return True
    wait_until(holds, f"{command} {'to say' if said else 'not to say'} '{text}'", every=2)


@pytest.mark.takes(150)
def test_mistakes_are_reported_until_their_remedy(room):
    mgt1, mgt2, mgt3 = room.servers.values()
    wait_said(mgt3, "status", "mgt1: 10 of 11 consoles are not connected: dark[1:10]")
    wait_said(mgt3, "status", "mgt2: 2 of 3 consoles are not connected: dead[1:2]")
    assert "warning: " in mgt1.terminal("nodegroupattrib ipmi collective.managercandidates=mgt1,mtg2").lower()
    mgt1.type(answered("collective undo"))

    mgt1.type("nodeattrib good2 secret.hardwaremanagementpassword=mistyped")
    mgt1.type(f"nodeattrib good1 secret.hardwaremanagementpassword={BMC_PASSWORD}")
    mgt3.type("systemctl stop httpd")
    wait_said(mgt1, "status", "the web server of mgt3 does not serve nodes")
    mgt3.type("systemctl start httpd")
    wait_said(mgt3, "status", "mgt2: 3 of 3 consoles are not connected: dead[1:2],good2")
    assert mgt1.login("nodepower good2")[0] != 0
    wait_said(mgt3, "status", "mgt2: 1 of 1 recently tried BMCs failed: good2")
    mgt1.type("nodeattrib good2 -c secret.hardwaremanagementpassword")
    for text in ("good", "web server"):
        wait_said(mgt3, "status", text, False)
    print(mgt3.login("collective status")[1])

    mgt1.type("nodedeploy n2 -n el -p && " + answered("collective undo"))
    assert "pending: image" in mgt1.type("nodedeploy n2")

    hook, install = blocks("Names of BMCs", "hardware.md")
    mgt1.type(f"nodeattrib n1-n3 hardwaremanagement.manager={{node}}-bmc && {hook[-1]}")
    wait_said(mgt2, "check", "mgt3 can't resolve the BMCs of 3 nodes, unlike another candidate: n[1:3]")
    for server in room.servers.values():
        server.write("/usr/local/sbin/bmc-hosts", "\n".join(hook) + "\n", "0755")
        server.type("\n".join(install))
    mgt2.type("nodeattrib n3 collective.manager=mgt2; nodeattrib n2 collective.manager=mgt3")
    wait_said(mgt2, "check", "resolve", False)


@pytest.mark.takes(400)
def test_the_playbook_reboots_all_servers_without_force(room, ansible):
    def boot(name):
        assert name != "mgt2" or not installing
        rebooted.append(name)
        room.servers[name].power_off()
        room.power_on(name)

    def on_output(text):
        if installing and "1 node is installing from mgt2: n1" in text:
            installing.pop().finish()

    mgt1, mgt2, _ = room.servers.values()
    installing, rebooted = [room.nodes[0]], []
    # The run with the other Ansible has spread the nodes.
    mgt1.type("nodeattrib dark1-dark10,good1 collective.manager=mgt1")
    mgt1.type("nodeattrib dead1-dead2,good2 collective.manager=mgt2")
    wait_said(mgt1, "status", "mgt1: 10 of 11 consoles are not connected")
    mgt1.type("nodeattrib n2 collective.manager=mgt3 collective.managercandidates=mgt1,mgt3; nodedeploy n1 -n el -p")
    installing[0].begin(mgt2)
    installing[0].enter("post")
    for server in room.servers.values():
        server.run("touch", "/run/reboot-required")
    text = play(ansible, room, "[collective]\nmgt3\nmgt2\nmgt1\n", boot, on_output=on_output)
    assert sorted(rebooted) == list(room.NAMES)
    assert "consoles" not in text, "a rack that is dark for all members is no reason to warn of a move"
    assert repeat(room.servers["mgt1"], "nodedeploy n1") == "n1: completed: el\n"
