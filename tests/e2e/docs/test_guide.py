"""The guide, typed into interactive login shells of three booted servers with the real confluent."""

import json
import re

import pytest

from harness.base.terminal import answered
from harness.base.wait import wait_until
from harness.confluent.real import BMC_PASSWORD
from harness.deployment.installer import together
from harness.machines.confluent_machine import Room
from harness.machines.confluent_steps import enable, repeat
from harness.manual.guide_reader import Reader
from harness.manual.pages import blocks, literals, read_page

pytestmark = [pytest.mark.real_confluent, pytest.mark.slow]


@pytest.fixture(name="site", scope="module")
def make_site():
    room = Room()
    try:
        room.boot()
        together(enable, room.servers.values())
        reader = Reader(room)
        reader.block("setup.md", "Found the collective and add members")
        yield reader
    finally:
        room.close()


@pytest.fixture(name="reader")
def make_reader(site):
    yield site
    site.type("noderemove everything", (0, 1))
    site.type("for group in $(nodegrouplist | grep -vx everything); do nodegroupremove $group; done")


@pytest.mark.takes(20)
def test_nodes(reader):
    assert reader.transcript("nodes.md") >= 15


def rekey_is_over(server):
    """There is a note until the last etcd has restarted."""
    facts = json.loads(server.type("collective rekey --status --json"))
    assert facts["stage"] == "idle" and "note" not in facts, facts
    return True


@pytest.mark.takes(60)
def test_hardware_and_secrets(reader):
    hosts = "".join(f"{reader.room.bmc()} n{number}-bmc\n" for number in range(1, 5))
    for server in reader.room.servers.values():
        server.run("sh", "-c", "cat >>/etc/hosts", stdin=hosts)
    reader.type("nodedefine n1-n4 collective.manager=mgt2 console.method=ipmi")
    _, attributes, power = literals(read_page("docs/hardware.md"))[:3]
    reader.type(attributes.replace("bmcpass=secret", f"bmcpass={BMC_PASSWORD}"))
    assert len(re.findall(r"(?m)^n\d: o(n|ff)$", reader.type(power))) == 4
    assert re.fullmatch("n1: .*on\n", reader.type("collective on --here nodepower n1 on"))
    repeat(reader.mgt1, "collective console-log n1 | grep -F '[console connected]'")
    assert " mgt2: " in reader.block("hardware.md", "Console logs")
    assert "Serial" in reader.block("hardware.md", "What differs by member")
    reader.type("collective rekey")
    assert reader.type(blocks("Passwords of nodes", "secrets.md")[0][1]).strip() == BMC_PASSWORD
    # The change outlasts the command, and the next tests share this site.
    servers = reader.room.servers.values()
    wait_until(lambda: all(map(rekey_is_over, servers)), "the change to end", every=1)


@pytest.mark.takes(20)
def test_users(reader):
    reader.block("users.md", "Users")
    ((password,),) = blocks("Users", "users.md")[1:]
    assert "Error" not in reader.type(f"confetty <<<'{password}'")
    assert 'role="Administrator"' in reader.type("[root@mgt3]# confetty show /users/alice")
    reader.type("nodedefine n1")
    assert "n1 by root on mgt1: defined" in reader.block("users.md", "Who changed what")
    assert "asked by root (uid 0" in reader.block("users.md", "Who changed what", 1)
    reader.type("confetty rm /users/alice")


@pytest.mark.takes(20)
def test_backups(reader):
    reader.type("nodedefine n1-n9 location.u=3")
    reader.type("echo password | collective dump /root/backup-monday -p -")
    reader.type("collective snapshot")
    reader.type(blocks("Keep the site in git", "automation.md")[0][0])
    drift, replace = blocks("Keep the site in git", "automation.md")[2]
    snapshot = re.search(r"\S+-manual", reader.type("[root@mgt3]# collective snapshot --list"))[0]
    for remedy in ("[root@mgt2]# " + answered("collective undo"),
                   f"[root@mgt3]# collective restore {snapshot} --only n9",
                   "echo password | collective restore /root/backup-monday --only n9 -p -", replace):
        reader.type("noderemove n9")
        reader.type(drift, (3,))
        reader.type(remedy)
        assert reader.type("nodeattrib n9 location.u") == "n9: location.u: 3\n"
    reader.block("backup.md", "Files of the members")


@pytest.mark.takes(20)
def test_hooks_and_monitoring(reader):
    hook, install = blocks("Write a hook", "hooks.md")
    for server in reader.room.servers.values():
        server.write("/usr/local/sbin/my-nodes", "\n".join(hook) + "\n", "0755")
        server.type("\n".join(install))
    reader.type("nodedefine n1 collective.manager=mgt1 collective.managercandidates=mgt1,mgt2")
    repeat(reader.mgt1, "grep -x n1 /run/my-nodes")
    assert "Collective is OK" in reader.block("monitoring.md", "At a terminal")
    assert "OK" in reader.type("/usr/bin/collective show --check")
    assert "Leader: mgt1" in reader.block("operation.md", "Check the status")


@pytest.mark.takes(60)
def test_managers(reader):
    def fail():
        reader.mgt2.kill()
        repeat(reader.mgt1, "collective nodes | grep -F 'mgt2 (offline): no nodes'")

    def boot():
        reader.switch_on("mgt2")
        reader.type("collective status --wait")
    assert reader.transcript("managers.md", {"(mgt2 loses power)": fail, "(mgt2 is back)": boot}) >= 25
