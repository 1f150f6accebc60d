"""The guide's steps for a stolen server."""

import base64
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from harness.base.paths import TOP
from harness.base.tls_policy import CONFIGURATION, ONLY_256, ONLY_TLS13
from harness.base.wait import wait_until
from harness.confluent.confluents import StandIns
from harness.machines.confluent_machine import SSH, Room
from harness.machines.confluent_steps import SIGN, enable, repeat

GUIDE = TOP / "docs/secrets.md"
SITE = "/var/lib/confluent/public/site"
KEY = "cat /etc/collective/confluent-master.key"
TRUST = "~root/.ssh/authorized_keys /etc/ssh/ssh_known_hosts"
LOG_IN = "CONFLUENT_HOST=mgt1 CONFLUENT_USER=alice CONFLUENT_PASSPHRASE={} /opt/confluent/bin/nodegrouplist"


class Pair(Room):
    NAMES = "mgt1", "mgt3"


@pytest.fixture(name="room")
def make_room():
    room = Pair()
    try:
        room.boot()
        yield room
    finally:
        print("".join(server.dump() for server in room.servers.values()))
        room.close()


def initialize(server):
    # Confluent asks for the version of ssh, and takes the paths of its certificate from the web server.
    server.write("/usr/bin/ssh", "#!/bin/sh\necho OpenSSH_9.2p1 >&2\n", "0755")
    server.shell(f"mkdir -p /etc/httpd/conf.d ~root/.ssh {SITE}; chown -R confluent: /var/lib/confluent\n"
                 "ssh-keygen -q -t ed25519 -N '' -f ~root/.ssh/id_ed25519")
    server.write("/etc/httpd/conf.d/ssl.conf", "SSLCertificateFile /etc/web.pem\nSSLCertificateKeyFile /etc/web.key\n")
    server.type("osdeploy initialize -u -s -a -t")


@pytest.mark.real_confluent
@pytest.mark.slow
@pytest.mark.takes(120)
def test_the_commands_of_the_guide_withdraw_its_keys(room):
    section = GUIDE.read_text("utf-8").split("## A server was stolen")[1]
    *scripts, change_password = re.findall(r"(?m)(?:^ {7}.*\n)+", section)
    withdraw, clean, change_key = ("set -e\n" + script for script in scripts)
    head, stolen = room.servers.values()
    # Confluent has to follow and take remote commands under a strict TLS policy, too.
    head.write("/etc/policy.cnf", CONFIGURATION + ONLY_256 + ONLY_TLS13)
    head.shell("mkdir -p /etc/systemd/system/collectived-bridge.service.d")
    head.write("/etc/systemd/system/collectived-bridge.service.d/policy.conf",
               "[Service]\nEnvironment=OPENSSL_CONF=/etc/policy.cnf\n")
    enable(head)
    enable(stolen)
    # mgt1 also stands for a node.
    head.type("nodedefine mgt1 && confetty create /users/alice role=admin password=former")
    stolen.type(f"echo {head.type('collective invite -n mgt3').strip()} | collective join mgt1 -i -")
    former = head.type(KEY).strip()
    repeat(stolen, f"[ $({KEY}) = {former} ]")
    initialize(head)
    initialize(stolen)
    head.type(f"echo {stolen.type(f'tar -cz -C {SITE} ssh tls | base64 -w0')} | base64 -d | tar -xz -C {SITE}")
    head.type(f"osdeploy initialize -s && mkdir -p /etc/ssh && osdeploy initialize -k && "
              f"cat {SITE}/ssh/*pubkey >~root/.ssh/authorized_keys")
    assert "nonmember_keys" not in head.login("collective check")[1]

    stolen.shell("systemctl stop collectived")
    repeat(head, "collective delete mgt3")
    head.type("collective rekey")
    report = head.login("collective check")[1]
    assert all(f"mgt3.{kind}" in report for kind in ("ca", "pem", "rootpubkey", "automationpubkey")), report
    head.type(withdraw.replace("osdeploy updateboot PROFILE", ""))
    assert "mgt3" not in head.type(f"cd {SITE}; cpio -tv <initramfs.cpio; tar -tvf initramfs.tgz")
    assert "nonmember_keys" not in head.login("collective check")[1]

    # This machine has only the configuration of a web server.
    head.type("collective status --wait --timeout 90 --ignore web_server")
    head.type(change_key)
    repeat(head, SIGN)
    assert head.type(KEY).strip() != former
    assert repeat(head, "collective etcdctl get --keys-only --prefix /confluent/masterkeys/").split() == [
        "/confluent/masterkeys/mgt1"]
    assert "ssh_key" not in head.login("collective check")[1]

    head.write("/usr/bin/ssh", SSH, "0755")
    assert head.type(f"cat {TRUST}").count("mgt3") == 3
    head.type(clean)
    trusted = head.type(f"cat {TRUST}")
    assert (trusted.count("mgt1"), trusted.count("mgt3")) == (3, 0)

    head.type(f"confetty <<<'{change_password.strip()}'")
    repeat(head, LOG_IN.format("PASSWORD"))
    assert head.login(LOG_IN.format("former"))[0] != 0


@pytest.mark.needs("ssh-keygen")
@pytest.mark.parametrize("ending", ["\n", ""])
def test_ssh_keygen_gets_the_master_keys_but_not_as_arguments(tmp_path, ending):
    old, new = (base64.b64encode(os.urandom(32)).decode() for _ in range(2))
    (tmp_path / "confluent-master.key.replaced").write_text(old + ending)
    (tmp_path / "confluent-master.key").write_text(new + "\n")
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-a", "1", "-N", old, "-f", tmp_path / "ca"], check=True)
    (line,) = re.findall(r".*ssh-keygen -p.*", GUIDE.read_text("utf-8"))
    # With a display, ssh-keygen would ask in a window.
    typed = subprocess.run(["bash", "-xc", line], cwd=tmp_path, env={**os.environ, "key": "ca", "DISPLAY": ":0"},
                           check=True, capture_output=True, text=True)
    assert "ssh-keygen -p" in typed.stderr and old not in typed.stderr and new not in typed.stderr
    subprocess.run(["ssh-keygen", "-y", "-P", new, "-f", tmp_path / "ca"], check=True)


def test_a_member_without_ssh_keys_keeps_its_new_master_key(new_site, each_etcd):
    site = new_site(etcd=each_etcd, confluent=StandIns()).start(1)
    server, record = site.servers[0], site.key("masterkeys/mgt1")
    stored = wait_until(lambda: site.etcd.get(record), "the key to be stored")
    path, new = server.agent.path("confluent-master.key"), base64.b64encode(os.urandom(32)).decode()
    shutil.copy(path, path + ".replaced")
    pathlib.Path(path).write_text(new + "\n", "ascii")
    server.agent.restart()
    wait_until(lambda: site.etcd.get(record) != stored, "the new key to be stored")
    wait_until(lambda: server.state()["master_key"].endswith(new), "confluent to have it")
    assert server.master_key == new
