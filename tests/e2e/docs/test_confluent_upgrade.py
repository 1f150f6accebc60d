"""docs/reference/confluent-upgrade.md, typed on three booted servers: from CONFLUENT to CONFLUENT_NEXT."""

import contextlib
import json
import os
import pathlib
import re
import shutil

import pytest

from harness.base.required import missing
from harness.confluent.real import BMC_PASSWORD, BMC_USER, CONFLUENT, is_older_than, shipped_unit, version
from harness.deployment.installer import together
from harness.deployment.real_nodes import APACHE, FILES, HTTPD, WANTED
from harness.machines.confluent_machine import CONFLUENT_UID, UNIT, Room, Server
from harness.machines.confluent_steps import SIGN, enable, repeat
from harness.machines.machine import RELEASE
from harness.manual.guide_reader import Reader
from harness.manual.pages import blocks
from harness.room.server import LEAK_SEARCH

NEXT = os.environ.get("CONFLUENT_NEXT")
pytestmark = [pytest.mark.real_confluent, pytest.mark.skipif(not NEXT, reason="CONFLUENT_NEXT names no other version"),
              pytest.mark.skipif(not is_older_than(4), reason="the page begins with confluent 3")]

INITIALIZE = """
mkdir -p /etc/ssh /etc/httpd/conf.d /srv/tftp
ssh-keygen -q -t ed25519 -N '' -f ~root/.ssh/id_ed25519
systemd-run in.tftpd --foreground --user confluent --secure /srv/tftp
osdeploy initialize -u -s -a -t -p && systemctl enable --now httpd
"""


class Deployer(Server):
    """It has a web server, TFTP, the shared files, and a copy of confluent that can be replaced."""

    def unpack(self, confluent):
        """Confluent's packages include iPXE."""
        folder = pathlib.Path(self.disk, "root/opt/confluent")
        shutil.rmtree(folder, ignore_errors=True)
        shutil.copytree(confluent, folder)
        (folder / "lib/ipxe").mkdir(exist_ok=True)
        for name in ("ipxe.efi", "ipxe.kkpxe", "ipxe-shim.efi"):
            (folder / "lib/ipxe" / name).write_text(name)

    def software(self):
        files, (_, *binds) = super().software()
        self.unpack(CONFLUENT)
        files["etc/passwd"] += "nobody:x:65534:65534::/:/bin/false\n"
        files["etc/group"] += "nobody:x:65534:\n"
        files |= {"etc/apache2/apache2.conf": APACHE, "etc/systemd/system/httpd.service": HTTPD + WANTED}
        if not RELEASE:
            files["etc/systemd/system.control/collectived.service.d/leaks.conf"] = LEAK_SEARCH
        return files, [*binds, f"--bind={self.room.folder}/shared:{FILES}"]

    def upgrade(self):
        """As confluent's packages do it: they replace the files of the running service, and restart it."""
        self.unpack(NEXT)
        self.write(f"/{UNIT}", shipped_unit(NEXT))
        self.shell("systemctl daemon-reload; systemctl restart confluent")


class Deployers(Room):
    SERVER = Deployer

    def boot(self):
        for program in ("apache2", "in.tftpd", "cpio"):
            if not shutil.which(program):
                missing(f"{program} is not installed")
        os.mkdir(f"{self.folder}/shared")
        os.chown(f"{self.folder}/shared", CONFLUENT_UID, CONFLUENT_UID)
        self.boot_servers()
        self.connect_consoles()


def set_up(room, reader):
    """The nodes rely on the default method of confluent 3."""
    together(enable, room.servers.values())
    key = "cat /etc/collective/confluent-master.key"
    for server in (reader.mgt2, reader.mgt3):
        token = reader.mgt1.type(f"collective invite {server.name}").strip()
        server.type(f"echo {token} | collective join mgt1 -i -")
        repeat(server, f"[ $({key}) = {reader.mgt1.type(key).strip()} ]")
    for server in room.servers.values():
        repeat(server, "collective show -v | grep 'permit.*serving'")
        server.type("set -e" + INITIALIZE)
    reader.type(f"nodegroupdefine compute collective.managercandidates=mgt1,mgt2,mgt3 bmcuser={BMC_USER} "
                f"bmcpass={BMC_PASSWORD} deployment.useinsecureprotocols=firmware")
    for number, name in enumerate(room.NAMES, 1):
        reader.type(f"nodedefine n{number} groups=compute bmc={room.bmc()} collective.manager={name}")
    repeat(reader.mgt1, "collective check")


def warnings(server):
    report = json.loads(server.login("collective check --json")[1])
    return {row["id"]: row for row in report["findings"] if row["level"] != "notice"}


def expect_power(server):
    assert len(re.findall(r"(?m)^n\d: o(n|ff)$", server.type("nodepower compute"))) == 3


def expect_what_was_forgotten(server):
    """The first server has version 4, and has not yet got its boot files."""
    server.type("nodeattrib n3 -c hardwaremanagement.method")
    repeat(server, "(collective status --json || :) | grep no_method | grep -q boot_files")
    found = warnings(server)
    assert found["boot_files"]["text"].endswith("confluent/x86_64/ipxe-shim.efi")
    assert found["no_method"]["text"].endswith(": n3")
    server.type(found["no_method"]["remedy"].split(": ")[1])


@pytest.mark.takes(240)
def test_each_server_is_upgraded_while_the_site_works():
    (methods,), turn, end = blocks("Steps", "reference/confluent-upgrade.md")
    with contextlib.closing(Deployers()) as room:
        try:
            room.boot()
            reader = Reader(room)
            set_up(room, reader)
            reader.type(methods)
            for server in room.servers.values():
                for line in turn:
                    if not line.startswith("("):
                        reader.type(line.replace("mgt2", server.name))
                        continue
                    expect_power(reader.mgt1)
                    server.upgrade()
                    if server is reader.mgt1 and version(NEXT) >= "4":
                        expect_what_was_forgotten(server)
                expect_power(reader.mgt1)
            repeat(reader.mgt3, "ss -Hlun sport = 1900 | grep .")
            for line in end:
                reader.type(line)
            assert reader.type("collective status").count(version(NEXT)) == 3
            for server in room.servers.values():
                assert server.type(f"nodelist collective.manager={server.name}").count("\n") == 1
                expect_power(server)
                server.type(SIGN)
        finally:
            print("".join(server.dump() for server in room.servers.values()))
