"""Whose commands an administrator gets in a login shell, on a booted server with the real confluent."""

import re

import pytest

from harness.machines.confluent_machine import Room
from harness.machines.confluent_steps import repeat

pytestmark = [pytest.mark.real_confluent, pytest.mark.slow, pytest.mark.needs("tcsh")]

COMMANDS = ("nodeattrib nodedefine nodelist noderemove noderename nodegroupattrib nodegroupdefine nodegrouplist "
            "nodegroupremove nodegrouprename").split()
SHELLS = "bash", "tcsh"
LINES = ("nodeattrib n1 --b location.u", "nodeattrib -m 5 n1 location.u=2", "nodeattrib n1 -c location.u",
         "nodelist -d , everything", "nodelist n1 -b groups", "nodeattrib n1 -s /root/batch",
         "nodegroupattrib everything -b nodes")


@pytest.fixture(name="server")
def make_server():
    room = Room()
    room.NAMES = ["mgt1"]
    try:
        room.boot_servers()
        server = room.servers["mgt1"]
        server.shell("systemctl enable --now confluent")
        repeat(server, "nodedefine n1-n2 location.u=1")
        server.install_agent()
        yield server
    finally:
        room.close()


def is_ours(server, shell, before=""):
    said = server.terminal(f"{before}\nnodelist --help\nnodeattrib n1 groups", shell)
    assert "n1: groups: everything" in said, said
    return "--json" in said


def options(text):
    return set(re.findall(r"(?<= )--?[a-z]+\b", text.partition("ptions:")[2] or text))


@pytest.mark.takes(60)
def test_typed_commands_are_ours_while_the_agent_serves(server):
    assert not any(is_ours(server, shell) for shell in SHELLS)
    server.write("/etc/confluent/service.cfg", "[http]\nbindhost = /var/run/confluent/httpapi\n")
    status, _, said = server.login("collective hardware enable --yes")
    assert status == 1 and "Set bindhost in [http]" in said
    assert not server.has("/etc/systemd/system/confluent.service.d")
    server.shell("sed -i s,/run/,/cache/, /etc/confluent/service.cfg; chown confluent: /etc/confluent/service.cfg")

    assert is_ours(server, "bash", "collective hardware enable --yes >/dev/null </dev/null")
    repeat(server, "curl -si --unix-socket /var/cache/confluent/httpapi http://localhost/ | grep 401")
    for shell, opt_out in zip(SHELLS, ("export COLLECTIVE_COMMANDS=confluent", "setenv COLLECTIVE_COMMANDS confluent")):
        assert is_ours(server, shell) and not is_ours(server, shell, opt_out)
        assert "--json" not in server.terminal("sh -c 'nodelist --help'", shell)
        assert "in quotes" in server.terminal("cd /root; touch n2\nnoderemove n[2-3]", shell)
    assert "--json" not in server.type("nodelist --help") + server.terminal("CONFLUENT_HOST=mgt2 nodelist --help")

    for command in COMMANDS:
        theirs = options(server.type(f"{command} --help")) - {"-h", "--help"}
        assert theirs <= options(server.terminal(f"{command} -h")), command
    server.write("/root/batch", "location.rack=7\n")
    for line in LINES:
        assert server.type(line) in server.terminal(line), line

    server.type("collective hardware disable --yes")
    assert not any(is_ours(server, shell) for shell in SHELLS)
    assert not is_ours(server, "bash", "rm -rf /usr/share/collective /usr/local/share/collective")
