"""Servers of a site that deploys get a bad update, or are lost. The pages are typed on booted servers with the real
confluent, Apache and keepalived. The tests share one site, and each leaves it whole."""

import json
import shutil

import pytest

from harness.base.wait import wait_until
from harness.deployment.installer import together
from harness.deployment.real_nodes import Cluster, findings
from harness.machines.confluent_steps import enable, install, repeat
from harness.machines.playbook import control, each_ansible, play  # noqa: F401 (a fixture)
from harness.manual.guide_reader import Reader
from harness.manual.pages import REST_OF_THE_LIST, blocks, read_page
from harness.network.keepalived import floating, for_server

pytestmark = [pytest.mark.real_confluent, pytest.mark.slow]

ALL = Cluster.NAMES
BAD_UPDATE = "/etc/httpd/conf.d/update.conf"


class Administrator(Reader):
    def on(self, name, line):
        return self.type(f"[root@{name}]# {line}")

    def follow(self, lines, rest_of_the_list):
        for line in lines:
            if line == REST_OF_THE_LIST:
                rest_of_the_list()
            else:
                self.type(line.replace("-Mon.", "-*."))

    def float_addresses(self, name):
        server = self.room.servers[name]
        copy, *others = blocks("Survive the loss of a server", "deployment.md")[0]
        for line in (copy, "sed -i s/=eth0/=lan/ /etc/keepalived/keepalived.conf",
                     *(for_server(server, other) for other in others)):
            self.on(name, line)

    def replace(self, *names, steps=enable):
        """Steps 1 to 4 of the list, on blank disks."""
        def prepare(server):
            server.provide_ssh()
            server.furnish()
            steps(server)

        for name in names:
            self.room.servers[name].power_off()
            shutil.rmtree(self.room.servers[name].disk)
        together(prepare, [self.room.power_on(name) for name in names])

    def start_restored(self, name):
        """The rest of the list. These servers have no TFTP, which `osdeploy initialize -p` is for."""
        assert "enable and restart the web server and keepalived" in read_page("docs/operation.md")
        self.on(name, "systemctl enable httpd keepalived && systemctl restart httpd keepalived")

    def archive(self):
        together(lambda name: self.on(name, " && ".join(blocks("Each night, to another host", "backup.md")[0])), ALL)

    def assert_whole(self):
        self.type("collective status --wait")
        repeat(self.room.servers["mgt1"], "collective check")
        servers = self.room.servers.values()
        wait_until(lambda: all(one.holds(floating(one)) for one in servers), "the floating addresses", every=1)


@pytest.fixture(name="site", scope="module")
def make_site():
    room = Cluster()
    try:
        room.boot()
        site = Administrator(room)
        for name, server in room.servers.items():
            server.provide_ssh()
            site.float_addresses(name)
        site.assert_whole()
        yield site
    finally:
        room.close()


@pytest.fixture(name="admin")
def make_admin(site):
    yield site
    try:
        site.assert_whole()
    finally:
        print(*(server.dump() for server in site.room.servers.values()))


class BadUpdate:
    """Apache runs on, but fails at the next boot."""

    def __init__(self, room):
        self.room, self.rebooted = room, []
        for server in room.servers.values():
            server.write(BAD_UPDATE, "NoSuchDirective\n")

    def boot(self, name):
        self.rebooted.append(name)
        former = self.room.servers[name]
        former.power_off()
        server = self.room.servers[name] = self.room.SERVER(self.room, name, former.host)
        wait_until(lambda: server.ask("systemctl", "is-active", "multi-user.target")[0] == 0, f"{name} to boot")

    def assert_ended_at_the_first(self, text):
        assert self.rebooted == ["mgt1"] and "the web server of mgt1 does not serve nodes" in text
        mgt2 = self.room.servers["mgt2"]
        assert json.loads(mgt2.type("collective show --json"))["draining"] == ["mgt1"]
        assert [one["member"] for one in findings(mgt2).values() if one["id"] == "web_server"] == ["mgt1"]

    def repair(self):
        for server in self.room.servers.values():
            server.shell(f"rm -f {BAD_UPDATE} /run/reboot-required; systemctl start httpd")


@pytest.mark.takes(120)
def test_the_script_ends_at_the_first_server_with_a_bad_update(admin):
    update = BadUpdate(admin.room)
    script = f"{admin.room.folder}/reboot-in-turn"
    with open(script, "w", encoding="utf-8") as copy:
        copy.write(admin.type("cat /usr/share/collective/reboot-in-turn"))
    update.assert_ended_at_the_first(control(admin.room, ["env", "TIME_LIMIT=60", "bash", script, *ALL], update.boot,
                                             status=1))
    update.repair()
    admin.type("collective undrain mgt1 --stop")


@pytest.mark.takes(240)
def test_the_playbook_ends_at_the_first_server_with_a_bad_update(admin, ansible):
    def run(status):
        return play(ansible, admin.room, "[collective]\nmgt[1:3]\n", update.boot, "-e", "time_limit=45s", status=status)

    update = BadUpdate(admin.room)
    for name in ALL:
        admin.on(name, "touch /run/reboot-required")
    for _ in range(2):
        update.assert_ended_at_the_first(run(2))
    update.repair()
    run(0)


@pytest.mark.takes(120)
def test_a_dead_server_is_replaced(admin):
    def rest_of_the_list():
        (set_up,) = blocks("Set up", "deployment.md")
        (everywhere,), _ = blocks("Add or replace a member", "deployment.md")
        for line in set_up:
            # These servers have no TFTP.
            admin.on("mgt3", line.removesuffix(" -p"))
        admin.on("mgt3", "systemctl enable --now httpd")
        together(lambda name: admin.on(name, everywhere), ALL)
        admin.float_addresses("mgt3")

    admin.replace("mgt3")
    admin.follow(blocks("Replace a dead server")[0], rest_of_the_list)


@pytest.mark.takes(90)
def test_a_lost_member_is_restored(admin):
    admin.archive()
    admin.replace("mgt2")
    admin.follow(blocks("Restore a lost member")[0], lambda: admin.start_restored("mgt2"))


@pytest.mark.takes(150)
def test_all_servers_are_lost(admin):
    unpack, rescue, _, finish = blocks("All servers are lost", "trouble.md")
    admin.archive()
    admin.replace(*ALL, steps=install)
    admin.follow(unpack + rescue, None)
    for name in ALL[1:]:
        admin.follow([line.replace("mgt1", name) for line in unpack], None)
    for name in ALL:
        admin.on(name, "collective hardware enable <<<y")
        admin.start_restored(name)
    admin.follow(finish, None)
