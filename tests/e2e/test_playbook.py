"""etc/playbook.yml, run by Ansible over SSH on three booted machines, which install the package and really reboot.
Confluent is the stand-in of test_enable_following.py."""

import json
import os
import re
import shutil
import subprocess

import pytest

from harness.installer import together
from harness.machine import package
from harness.process import Process
from harness.required import missing
from harness.wait import wait_until
from test_enable import HOME, Server
from test_enable_following import make_follower
from test_own_etcd_machines import make_servers  # noqa: F401 (a fixture)

pytestmark = pytest.mark.slow

PLAYBOOK = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "etc", "playbook.yml")
NAMES = ["mgt1", "mgt2", "mgt3"]
NODE = {"collective.managercandidates": {"value": ",".join(NAMES)}}
CONFIGURATION = """[defaults]
inventory = {folder}/inventory
private_key_file = {folder}/key
interpreter_python = /usr/bin/python3
[ssh_connection]
pipelining = true
ssh_args = -F /dev/null -o ControlMaster=auto -o ControlPersist=20s -o ServerAliveInterval=5
    -o StrictHostKeyChecking=accept-new -o UserKnownHostsFile={folder}/known_hosts
"""


class Controller:
    """A further host of the servers' network, which runs Ansible."""

    def __init__(self, servers):
        self.servers, self.folder = servers, servers.folder
        self.host = servers.wire.host("admin")
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f"{self.folder}/key"], check=True)
        hosts = "".join(f"{name} ansible_host={servers.hosts[name].ip}\n" for name in NAMES)
        for name, text in ("inventory", "[collective]\n" + hosts), ("ansible.cfg", CONFIGURATION):
            with open(f"{self.folder}/{name}", "w", encoding="utf-8") as f:
                f.write(text.format(folder=self.folder))

    def prepare(self, name, nodes=()):
        """A server with SSH and a confluent."""
        server = self.servers.machines[name].wait()
        with open(f"{self.folder}/key.pub", encoding="utf-8") as f:
            server.write("/etc/ssh/admin.pub", f.read())
        server.write("/etc/ssh/sshd_config.d/test.conf", "UsePAM no\nAuthorizedKeysFile /etc/ssh/admin.pub\n")
        server.run("systemctl", "enable", "--now", "ssh")
        if nodes:
            server.furnish()
        else:
            server.place().shell("install -d -o confluent /etc/confluent/cfg; touch /etc/confluent/privkey.pem")
        main = {"nodegroups": {"everything": {}}, "nodes": dict.fromkeys(nodes, NODE)}
        server.write("/etc/confluent-dump", json.dumps({"main": main}))
        make_follower(server).run("systemctl", "enable", "--now", "confluent")
        wait_until(lambda: server.has(HOME), 20, "confluent to answer")

    def restart_rebooted(self, rebooted):
        """A container ends where a server would boot again."""
        machines = self.servers.machines
        for name in [name for name, machine in machines.items() if not machine.process.running]:
            for other in set(NAMES) - {name}:
                shown = json.loads(machines[other].run("collective", "show", "--json"))
                assert shown["draining"] == [name] and set(shown["offline"]) <= {name}, shown
            machines[name].kill()
            machines[name] = Server(name, machines[name].host, machines[name].disk)
            machines[name].wait()
            rebooted.append(name)

    def play(self):
        """Returns the number of changes of each server, and the servers that have rebooted, in their order."""
        environment = {"PATH": os.environ["PATH"], "HOME": self.folder, "LANG": "C.UTF-8",
                       "ANSIBLE_CONFIG": f"{self.folder}/ansible.cfg"}
        ansible = Process("ansible", [*self.host.enter, "ansible-playbook", "-v", PLAYBOOK,
                                      "-e", f"package={package('deb')} time_limit=90s"], env=environment)
        rebooted = []
        try:
            while ansible.running:
                self.restart_rebooted(rebooted)
                wait_until(lambda: not all(p.running for p in (ansible, *self.processes())), 900,
                           "the playbook to end, or a server to reboot")
        finally:
            ansible.kill()
            print("\n".join(line[:600] for line in ansible.text.splitlines()))
        assert ansible.popen.returncode == 0 and '\\"token\\"' not in ansible.text
        changes = re.findall(r"^(mgt\d) +: ok=\d+ +changed=(\d+)", ansible.text, re.MULTILINE)
        return {name: int(count) for name, count in changes}, rebooted

    def processes(self):
        return [machine.process for machine in self.servers.machines.values()]


def expect_collective(machines):
    for machine in machines.values():
        status = json.loads(machine.run("collective", "status", "--wait", "--json"))
        assert [(m["name"], m["etcd_role"], m["draining"]) for m in status["members"]] == [
            (name, "voter", False) for name in NAMES]
        assert json.loads(machine.run("collective", "hardware", "show", "--json"))["mode"] == "following"
        assert machine.run("nodelist") == "n1\nn2\n"


@pytest.mark.takes(130)
def test_the_playbook_makes_a_collective_and_then_changes_nothing(servers):
    if not shutil.which("ansible-playbook"):
        missing("ansible-core is not installed")
    controller, machines = Controller(servers), servers.machines
    for name in NAMES:
        machines[name] = Server(name, servers.hosts[name], f"{servers.folder}/{name}")
    together(lambda name: controller.prepare(name, ["n1", "n2"] if name == "mgt1" else []), NAMES)

    changes, rebooted = controller.play()
    assert rebooted == NAMES and all(changes[name] for name in NAMES)
    expect_collective(machines)

    def state():
        units = "systemctl", "show", "-P", "MainPID", "collectived", "confluent"
        return [machine.run(*units) + machine.run("collective", "history") for machine in machines.values()]
    before = state()
    assert controller.play() == (dict.fromkeys(NAMES, 0), [])
    assert state() == before

    # The first server is reinstalled. It finds a drain that an interrupted run has left behind.
    machines["mgt2"].run("collective", "drain", "mgt2", "--stop", "--force", "--reason", "playbook")
    servers.switch_off("mgt1")
    machines["mgt1"] = Server("mgt1", servers.hosts["mgt1"], f"{servers.folder}/new")
    controller.prepare("mgt1")
    assert controller.play()[1] == ["mgt1"]
    expect_collective(machines)
