"""etc/playbook.yml and reboot-in-turn, run over SSH on three booted machines, which install the package, and reboot
on request. Confluent is the stand-in of test_enable_following.py."""

import glob
import json
import os
import pathlib
import re
import signal
import socket
import subprocess

import pytest

from harness.base.paths import TOP
from harness.base.process import Process
from harness.base.wait import wait_until
from harness.deployment.installer import together
from harness.machines.booted_trio import make_servers  # noqa: F401 (a fixture)
from harness.machines.machine import RELEASE, of_the_release, package
from harness.machines.playbook import PLAY, each_ansible, find_ansible  # noqa: F401 (a fixture)
from harness.machines.standin_machine import HOME, Server, make_follower
from harness.manual.pages import blocks

pytestmark = pytest.mark.slow

ETC = os.path.join(TOP, "etc")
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

    def __init__(self, servers, ansible=None):
        self.servers, self.folder, self.ansible = servers, servers.folder, ansible
        self.output, self.drained = "", []
        self.host = servers.wire.host("admin")
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f"{self.folder}/key"], check=True)
        hosts = "".join(f"{name} ansible_host={servers.hosts[name].ip}\n" for name in NAMES)
        for name, text in ("inventory", "[collective]\n" + hosts), ("ansible.cfg", CONFIGURATION):
            with open(f"{self.folder}/{name}", "w", encoding="utf-8") as f:
                f.write(text.format(folder=self.folder))

    def start_ssh(self, name):
        server = self.servers.machines[name].wait()
        with open(f"{self.folder}/key.pub", encoding="utf-8") as f:
            server.write("/etc/ssh/admin.pub", f.read())
        server.write("/etc/ssh/sshd_config.d/test.conf", "UsePAM no\nAuthorizedKeysFile /etc/ssh/admin.pub\n")
        server.run("systemctl", "enable", "--now", "ssh")
        return server

    def prepare(self, name, nodes=()):
        """A server with SSH and a confluent."""
        server = self.start_ssh(name)
        if nodes:
            server.furnish()
        else:
            server.place().shell("install -d -o confluent /etc/confluent/cfg; touch /etc/confluent/privkey.pem")
        main = {"nodegroups": {"everything": {}}, "nodes": dict.fromkeys(nodes, NODE)}
        server.write("/etc/confluent-dump", json.dumps({"main": main}))
        make_follower(server).run("systemctl", "enable", "--now", "confluent")
        wait_until(lambda: server.has(HOME), "confluent to answer")

    def restart_rebooted(self, rebooted):
        """A container ends where a server would boot again."""
        machines = self.servers.machines
        for name in [name for name, machine in machines.items() if not machine.process.running]:
            for other in set(machines) - {name}:
                shown = json.loads(machines[other].run("collective", "show", "--json"))
                assert set(shown["offline"]) <= set(shown["draining"]) == {name, *self.drained}, shown
            machines[name].kill()
            machines[name] = Server(name, machines[name].host, machines[name].disk)
            machines[name].wait()
            rebooted.append(name)

    def start(self, *arguments):
        environment = {"PATH": os.environ["PATH"], "HOME": self.folder, "LANG": "C.UTF-8",
                       "ANSIBLE_CONFIG": f"{self.folder}/ansible.cfg"}
        return Process("ansible", [*self.host.enter, self.ansible, "-v", f"{ETC}/playbook.yml", *arguments],
                       env=environment)

    def install(self, **variables):
        """Only installs the package, on mgt1. Returns Ansible's output."""
        ansible = self.start("--limit", "mgt1", "--tags", "package", "-e", json.dumps(variables))
        try:
            wait_until(lambda: not ansible.running, "the playbook to end", deadline=PLAY)
        finally:
            ansible.kill()
            print(ansible.text)
        return ansible.text

    def play(self, *arguments, status=0):
        """Returns the number of changes of each server, and the servers that have rebooted, in their order."""
        ansible = self.start("-e", f"package={package('deb')} time_limit=90s", *arguments)
        rebooted = []
        try:
            while ansible.running:
                self.restart_rebooted(rebooted)
                wait_until(lambda: not all(p.running for p in (ansible, *self.processes())),
                           "the playbook to end, or a server to reboot", deadline=PLAY)
        finally:
            ansible.kill()
            print("\n".join(line[:600] for line in ansible.text.splitlines()))
        assert ansible.popen.returncode == status and '\\"token\\"' not in ansible.text
        assert status or "fatal: " not in ansible.text
        self.output = ansible.text
        changes = re.findall(r"^(mgt\d) +: ok=\d+ +changed=(\d+)", ansible.text, re.MULTILINE)
        return {name: int(count) for name, count in changes}, rebooted

    def start_script(self):
        """Types the lines of the page, with the controller's key and addresses."""
        hosts = "".join(f"Host {name}\nHostName {self.servers.hosts[name].ip}\n" for name in NAMES)
        folder = pathlib.Path(self.folder)
        (folder / "ssh_config").write_text(f"IdentityFile {folder}/key\nStrictHostKeyChecking accept-new\n"
                                           f"UserKnownHostsFile {folder}/known_hosts\n{hosts}")
        for program in ("ssh", "scp"):
            (folder / program).write_text(f'#!/bin/sh\nexec /usr/bin/{program} -F {folder}/ssh_config "$@"\n')
            (folder / program).chmod(0o755)
        ((copy, run),) = blocks("Reboot all servers in turn")
        return Process("script", [*self.host.enter, "bash", "-ec", f"{copy}; exec {run}"], cwd=self.folder,
                       env={"PATH": f"{folder}:{os.environ['PATH']}", "HOME": self.folder})

    def processes(self):
        return [machine.process for machine in self.servers.machines.values()]


def expect_collective(machines):
    for machine in machines.values():
        status = json.loads(machine.run("collective", "status", "--wait", "--json"))
        assert [(m["name"], m["etcd_role"], m["draining"]) for m in status["members"]] == [
            (name, "voter", False) for name in NAMES]
        assert json.loads(machine.run("collective", "hardware", "show", "--json"))["mode"] == "following"
        assert machine.run("nodelist") == "n1\nn2\n"


@pytest.mark.takes(160)
def test_the_playbook_makes_a_collective_and_then_changes_nothing(servers, ansible):
    controller, machines = Controller(servers, ansible), servers.machines
    for name in NAMES:
        machines[name] = Server(name, servers.hosts[name], f"{servers.folder}/{name}")
    together(lambda name: controller.prepare(name, ["n1", "n2"] if name == "mgt1" else []), NAMES)

    changes, rebooted = controller.play()
    assert rebooted == [] and all(changes[name] for name in NAMES)
    expect_collective(machines)

    def state():
        units = "systemctl", "show", "-P", "MainPID", "collectived", "confluent"
        return [machine.run(*units) + machine.run("collective", "history") for machine in machines.values()]
    before = state()
    assert controller.play() == (dict.fromkeys(NAMES, 0), [])
    assert state() == before

    for machine in machines.values():
        machine.run("touch", "/run/reboot-required")
    assert controller.play()[1] == NAMES
    expect_collective(machines)

    # The first server is reinstalled. It finds a drain that an interrupted run has left behind.
    machines["mgt2"].run("collective", "drain", "mgt2", "--stop", "--force", "--reason", "playbook")
    servers.switch_off("mgt1")
    machines["mgt1"] = Server("mgt1", servers.hosts["mgt1"], f"{servers.folder}/new")
    controller.prepare("mgt1")
    assert controller.play()[1] == []
    expect_collective(machines)


class RouteLosingController(Controller):
    """A server that reboots loses its routes to `bmcs`."""

    bmcs = ()

    def restart_rebooted(self, rebooted):
        for machine in self.servers.machines.values():
            for bmc in () if machine.process.running else self.bmcs:
                subprocess.run([*machine.host.enter, "ip", "route", "replace", "unreachable", bmc.ip], check=True)
        super().restart_rebooted(rebooted)


@pytest.mark.takes(200)
def test_the_playbook_ends_at_the_first_server_that_boots_without_its_bmcs(servers, ansible, request):
    controller, machines = RouteLosingController(servers, ansible), servers.machines
    for name in NAMES:
        machines[name] = Server(name, servers.hosts[name], f"{servers.folder}/{name}")
    together(lambda name: controller.prepare(name, ["n1", "n2"] if name == "mgt1" else []), NAMES)
    controller.play()
    controller.bmcs = [servers.wire.host(f"n{number}-bmc") for number in (1, 2)]
    for number, bmc in enumerate(controller.bmcs, 1):
        request.addfinalizer(bmc.run(lambda: socket.create_server(("", 443), backlog=1000)).close)
        machines["mgt1"].run("nodeattrib", f"n{number}", "hardwaremanagement.method=redfish", f"bmc={bmc.ip}",
                             "collective.manager=mgt1")
    for machine in machines.values():
        machine.run("touch", "/run/reboot-required")

    assert controller.play(status=2)[1] == ["mgt1"]
    assert "mgt1 can't reach the BMCs" in controller.output.replace("\\'", "'")
    assert json.loads(machines["mgt2"].run("collective", "show", "--json"))["draining"] == ["mgt1"]
    assert "mgt1" not in machines["mgt2"].run("nodeattrib", "n1,n2", "collective.manager")


@pytest.mark.takes(200)
def test_the_playbook_takes_a_site_as_its_administrator_has_left_it(servers, ansible):
    """mgt2 is fed. mgt3 has no confluent, and was invited with -n."""
    controller, machines = Controller(servers, ansible), servers.machines
    for name in NAMES:
        machines[name] = Server(name, servers.hosts[name], f"{servers.folder}/{name}")
    controller.prepare("mgt1", ["n1", "n2"])
    controller.prepare("mgt2")
    controller.start_ssh("mgt3")
    together(Server.install, list(machines.values()))
    mgt1 = machines["mgt1"]
    mgt1.shell("collective hardware enable --yes")
    machines["mgt2"].shell("collective hardware enable --yes --feed")
    for name, option in ("mgt2", ""), ("mgt3", "-n"):
        token = mgt1.shell(f"collective invite {option} {name}")
        machines[name].run("collective", "join", "mgt1", "-i", "-", stdin=token)
    for machine in machines.values():
        machine.run("touch", "/run/reboot-required")
    # The new node is a warning that stays.
    mgt1.shell("nodedefine n3 collective.managercandidates=mgt1; collective drain mgt2; collective pause")

    assert controller.play()[1] == []
    assert re.search("mgt3 is NOT REBOOTED.*paused", controller.output)
    mgt1.run("collective", "resume")
    controller.drained = ["mgt2"]
    assert controller.play()[1] == ["mgt3"]
    assert re.search("mgt1 is NOT REBOOTED.*only voter", controller.output)
    shown = json.loads(mgt1.run("collective", "show", "--json"))
    assert (shown["draining"], shown["nonvoting"]) == (["mgt2"], ["mgt3"])
    assert json.loads(machines["mgt2"].run("collective", "hardware", "show", "--json"))["mode"] == "fed"
    controller.play("--check")

    # One server is off, which Ansible's exit status reports, and another one is reinstalled.
    servers.switch_off("mgt2", "mgt3")
    machines["mgt3"] = Server("mgt3", servers.hosts["mgt3"], f"{servers.folder}/new")
    controller.start_ssh("mgt3").run("touch", "/run/reboot-required")
    assert controller.play(status=4)[1] == ["mgt3"]
    assert not re.search("failed=[1-9]", controller.output)
    shown = json.loads(mgt1.run("collective", "show", "--json"))
    assert (shown["active"], shown["draining"], shown["nonvoting"]) == (["mgt3"], ["mgt2"], ["mgt3"])


@pytest.mark.takes(90)
def test_the_packaged_script_reboots_in_turn_and_leaves_no_command_behind(servers):
    controller = Controller(servers)
    machines = servers.machines
    for name in NAMES:
        machines[name] = Server(name, servers.hosts[name], f"{servers.folder}/{name}")
    together(lambda name: controller.start_ssh(name).install(), NAMES)
    for name in NAMES[1:]:
        token = machines["mgt1"].run("collective", "invite", name)
        machines[name].run("collective", "join", "mgt1", "-i", "-", stdin=token)
    machines["mgt1"].shell("collective status --wait; collective pause")

    script = controller.start_script()
    try:
        wait_until(lambda: "cannot yet be stopped" in script.text, "the drain to wait")
        script.expected_exit = True
        script.popen.send_signal(signal.SIGTERM)
        wait_until(lambda: not script.running, "the script to end")
        wait_until(lambda: machines["mgt1"].ask("pgrep", "-x", "collective")[0] == 1, "the drain to end")
        machines["mgt1"].shell("collective resume; collective status --wait")

        script, rebooted = controller.start_script(), []
        while script.running:
            controller.restart_rebooted(rebooted)
            wait_until(lambda: not all(p.running for p in (script, *controller.processes())), "the end, or a reboot")
    finally:
        script.kill()
        print(script.text)
    assert (script.popen.returncode, rebooted) == (0, NAMES)
    machines["mgt1"].run("collective", "status", "--wait")


def copies_of_the_rpm(folder, platform):
    """Returns the paths of an unsigned RPM of the release, of one signed with a throw-away key, and of that key."""
    original, = glob.glob(f"{RELEASE}/*.{platform}.*.rpm")
    subprocess.run(["sh", "-euc", """
        mkdir -m 700 gnupg signed
        export GNUPGHOME=$PWD/gnupg
        trap 'gpgconf --kill gpg-agent' EXIT
        gpg --batch --passphrase '' --quick-generate-key throw-away rsa2048 sign
        cp "$0" unsigned.rpm
        rpmsign --delsign unsigned.rpm
        cp unsigned.rpm signed/signed.rpm
        sh "$1" throw-away signed""", original, f"{ETC}/packaging/release/sign.sh"], cwd=folder, check=True)
    return f"{folder}/unsigned.rpm", f"{folder}/signed/signed.rpm", f"{folder}/signed/collective-key.asc"


def provide_requirements(server, rpm):
    """Debian has what the RPM requires, but the database of rpm does not know that."""
    # zypper would not find the database where Debian's rpm has it, in the home folder.
    server.write("/etc/rpm/macros", "%_dbpath /var/lib/rpm\n")
    required = server.run("rpm", "-qpR", rpm).splitlines()
    provides = "".join(f"Provides: {line}\n" for line in required if not line.startswith(("rpmlib(", "config(")))
    server.write("/root/base.spec",
                 f"Name: base\nVersion: 1\nRelease: 1\nSummary: base\nLicense: MIT\n{provides}%description\n%files\n")
    server.shell("rpmbuild -bb /root/base.spec; rpm -i /root/rpmbuild/RPMS/*/base-*.rpm")


@pytest.mark.takes(60)
@pytest.mark.parametrize("manager, platform, refusal", [
    ("dnf", "el9", "is not signed"), ("zypper", "sles15", "Signature verification failed")])
def test_the_rpm_is_installed_by_the_package_manager_which_checks_its_signature(servers, manager, platform, refusal):
    """The machine is a Debian with dnf and zypper, so the test names the manager."""
    controller = Controller(servers, find_ansible())
    servers.switch_on("mgt1")
    server = controller.start_ssh("mgt1")
    provide_requirements(server, of_the_release(server, f"*.{platform}.*.rpm"))
    unsigned, signed, key = copies_of_the_rpm(servers.folder, platform)

    assert "apt cannot install" in controller.install(package=unsigned)
    assert "failed=0" in controller.install(manager=manager, package=unsigned)
    server.run("rpm", "-e", "collective")

    assert refusal in controller.install(manager=manager, package=unsigned, rpm_key=key)
    if manager == "dnf":
        server.write("/etc/dnf/dnf.conf", "[main]\nlocalpkg_gpgcheck=1\n")
        assert refusal in controller.install(manager=manager, package=unsigned)
    assert not server.has("/usr/sbin/collectived")

    assert re.search("changed=2 .* failed=0", controller.install(manager=manager, package=signed, rpm_key=key))
    assert server.run("nodedefine", "n1") == "n1: created\n"
    assert re.search("changed=0 .* failed=0", controller.install(manager=manager, package=signed, rpm_key=key))
