"""A member with the real confluent under systemd loses all its files, as a diskless one does at each boot."""

import pytest

from harness.base.wait import wait_until
from harness.machines.confluent_machine import Room
from harness.machines.confluent_steps import SIGN, enable, repeat

pytestmark = [pytest.mark.real_confluent, pytest.mark.slow]

UNITS = "confluent collectived collectived-bridge collectived-guard collectived-etcd"


class Pair(Room):
    NAMES = "mgt1", "sn1"


@pytest.fixture(name="room")
def make_room():
    room = Pair()
    try:
        room.boot()
        yield room
    finally:
        print("".join(server.dump() for server in room.servers.values()))
        room.close()


def join(head, server):
    """It is refused while the lease of the former sn1 lasts."""
    def has_joined():
        token = head.type("collective invite -n sn1").strip()
        return [server.type(f"echo {token} | collective join mgt1 -i -")]
    wait_until(has_joined, "sn1 to join", every=2)


@pytest.mark.takes(120)
def test_restored_ssh_keys_open_after_a_new_join(room):
    head, server = room.servers.values()
    key = "cat /etc/collective/confluent-master.key"
    # confluent asks for the version of ssh, which the one of these machines does not answer
    server.write("/usr/bin/ssh", "#!/bin/sh\necho OpenSSH_9.2p1 >&2\n", "0755")
    enable(head)
    head.type("nodedefine n1")
    enable(server)
    join(head, server)
    repeat(server, f"[ $({key}) = {head.type(key).strip()} ]")
    repeat(server, "CONFLUENT_HOST=/run/confluent-hardware/run/api.sock /opt/confluent/bin/nodelist n1")
    server.type("mkdir -p /var/lib/confluent/public/site; chown -R confluent: /var/lib/confluent; "
                "osdeploy initialize -s -a")
    server.type(SIGN)

    server.shell(f"tar -czf /root/keys.tar.gz -C /etc/confluent ssh; systemctl stop {UNITS}\n"
                 "rm -rf /etc/confluent/* /etc/collective/* /var/lib/collectived/* "
                 "/etc/systemd/system/confluent.service.d; systemctl daemon-reload\n"
                 "tar -xpzf /root/keys.tar.gz -C /etc/confluent")
    enable(server)
    assert server.login(SIGN)[0] != 0
    join(head, server)
    repeat(server, SIGN)
    repeat(server, "nodelist n1")
