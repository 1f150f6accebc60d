"""etc/playbook.yml on a head node and a diskless service node, with the real confluent, nginx and tftpd. The agent is
part of the image."""

import json
import os
import re
import shutil

import pytest

from harness.base.required import missing
from harness.confluent.real import is_older_than
from harness.machines.confluent_machine import Room, Server
from harness.machines.confluent_steps import SIGN, repeat
from harness.machines.playbook import each_ansible, play  # noqa: F401 (a fixture)

pytestmark = [pytest.mark.real_confluent, pytest.mark.slow]

NGINX = """user confluent;
pid /run/nginx.pid;
events {}
http {
    server {
        listen 443 ssl;
        listen [::]:443 ssl;
        ssl_certificate /etc/nginx/cert.pem;
        ssl_certificate_key /etc/nginx/key.pem;
        location /confluent-public/ { alias /var/lib/confluent/public/; }
        location /confluent-api/ { proxy_pass http://127.0.0.1:4005/; }
    }
}
"""
IMAGE = """
mkdir -p ~root/.ssh /srv/tftp /var/log/nginx /var/lib/nginx /opt/confluent/lib/ipxe
for name in ipxe.efi ipxe-shim.efi ipxe.kkpxe; do echo ipxe >/opt/confluent/lib/ipxe/$name; done
chown confluent: /var/lib/confluent
systemd-run in.tftpd --foreground --user confluent --secure /srv/tftp
systemctl add-wants multi-user.target nginx
systemctl enable --now confluent
ssh-keygen -q -t ed25519 -N '' -f ~root/.ssh/id_ed25519
"""
PROFILE = """
mkdir -p /var/lib/confluent/public/os/tiny/boot/efi/boot && cd /var/lib/confluent/public/os/tiny
mkdir boot/initramfs && ln -s /var/lib/confluent/public/site/initramfs.cpio boot/initramfs/site.cpio
echo 'label: tiny' | tee profile.yaml boot/kernel
chown -R confluent: ..
osdeploy updateboot tiny
"""
# Before 3.14, confluent takes the paths of the certificate only from Apache's configuration.
APACHE = "SSLCertificateFile /etc/nginx/cert.pem\nSSLCertificateKeyFile /etc/nginx/key.pem\n"


class Deployer(Server):
    """It shares /var/lib/confluent with the others, and can add iPXE to confluent's files."""

    def software(self):
        files, (confluent, *binds) = super().software()
        shutil.copytree(re.split("[=:]", confluent)[1], f"{self.disk}/root/opt/confluent")
        os.makedirs(f"{self.room.folder}/shared", exist_ok=True)
        return files | {"etc/nginx/nginx.conf": NGINX}, [*binds, f"--bind={self.room.folder}/shared:/var/lib/confluent"]

    def start_image(self):
        # Confluent asks for the version of ssh.
        self.wait().write("/usr/bin/ssh", "#!/bin/sh\necho OpenSSH_9.2p1 >&2\n", "0755")
        self.shell(IMAGE)
        if is_older_than(3, 14):
            self.shell("mkdir -p /etc/httpd/conf.d")
            self.write("/etc/httpd/conf.d/ssl.conf", APACHE)
        repeat(self, "nodelist")
        self.install_agent()


class Rack(Room):
    NAMES = "mgt1", "sn1"
    SERVER = Deployer

    def __init__(self, ansible):
        super().__init__()
        self.ansible = ansible

    def boot_blank(self):
        former = self.servers["sn1"]
        former.kill()
        former.names.close()
        shutil.rmtree(former.disk)
        repeat(self.servers["mgt1"], "nodeattrib n1 collective.manager | grep mgt1")
        self.servers["sn1"] = Deployer(self, "sn1", former.host)
        self.servers["sn1"].start_image()

    def play(self, *arguments):
        """Returns the number of changes."""
        text = play(self.ansible, self, "[collective]\nmgt1\n[service_nodes]\nsn1\n", lambda _: self.boot_blank(),
                    *arguments)
        return sum(map(int, re.findall(r" changed=(\d+)", text)))


@pytest.fixture(name="rack")
def make_rack(ansible):
    for program in "nginx", "in.tftpd", "cpio":
        if not shutil.which(program):
            missing(f"{program} is not installed")
    rack = Rack(ansible)
    try:
        rack.boot()
        for server in rack.servers.values():
            server.start_image()
        yield rack
    finally:
        print("".join(server.dump() for server in rack.servers.values()))
        rack.close()


def expect_deploying(rack):
    """Returns the keys of sn1 that nodes trust."""
    head, server = rack.servers.values()
    assert json.loads(head.type("collective show --json"))["nonvoting"] == ["sn1"]
    assert head.type("nodelist collective.manager=sn1") == "n1\nn2\n"
    # After its start, confluent scans the network for some seconds before it opens the last of its ports.
    repeat(server, "ss -Hlun sport = 1900 | grep .")
    assert re.search("ok +the boot images.*\n *ok +web server, TFTP", head.type("collective check"))
    assert head.has("/var/lib/confluent/public/site/ssh/sn1.rootpubkey")
    server.type(SIGN)
    return head.type("cat /var/lib/confluent/public/site/*/sn1.*")


@pytest.mark.takes(300)
def test_one_run_brings_a_blank_service_node_back(rack):
    head = rack.servers["mgt1"]
    head.type("collective hardware enable --yes")
    head.type("nodedefine n1,n2 collective.managercandidates=sn1,mgt1 collective.preferredmanager=sn1 "
              "collective.manager=mgt1 deployment.useinsecureprotocols=firmware")
    head.type("osdeploy initialize -s -a -t -p && systemctl restart nginx")
    head.type(PROFILE)
    assert rack.play()
    keys = expect_deploying(rack)

    rack.boot_blank()
    assert rack.play("--limit", "sn1")
    assert expect_deploying(rack) == keys
    assert rack.play() == 0

    # The only voter can't be spared, and the service node loses everything.
    for server in rack.servers.values():
        server.run("touch", "/run/reboot-required")
    assert rack.play()
    assert [server.has("/run/reboot-required") for server in rack.servers.values()] == [True, False]
    assert expect_deploying(rack) == keys
