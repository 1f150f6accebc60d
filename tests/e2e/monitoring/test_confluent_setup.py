"""Configuration management undoes what `collective hardware enable` has done. The real confluent runs under systemd."""

import json

import pytest

from harness.base.wait import wait_until
from harness.machines.confluent_machine import Room
from harness.machines.confluent_steps import enable, repeat

pytestmark = [pytest.mark.real_confluent, pytest.mark.slow]

TEMPLATE = "printf '[http]\\nbindport = 4005\\n' | install -m {} /dev/stdin /etc/confluent/service.cfg"
PURGE = "rm -r /etc/systemd/system/*.service.d; systemctl daemon-reload"
RESTART = "systemctl restart confluent || true"
GREETS = """python3 -c '
import socket, ssl
remote = ssl._create_unverified_context().wrap_socket(socket.create_connection(("mgt2", 13001), 5))
assert b"Confluent -- v" in remote.makefile("rb").read(22)'
"""
RULES = "echo 'deniedbyrole: {Operator: {delete: [/node*]}}' >authorization.yaml"
# A change in /etc/confluent, and a part of the refusal; "": confluent would start.
START_FILES = {
    r"printf 'deniedbyrole: {}\t# none\n' >authorization.yaml": "cannot start any token",
    f"{RULES}; chmod 600 authorization.yaml": "Permission denied",
    f"{RULES}; chmod 640 authorization.yaml": "Permission denied",
    f"{RULES}; chmod 640 authorization.yaml; chgrp confluent authorization.yaml": "",
    r"printf '[log]\n[log]\n' >>service.cfg": "section 'log' already exists",
    r"printf '[log]\nwhen = daily\n' >>service.cfg": "Invalid rollover interval",
    r"printf '[globals]\nlogdirectory = /var/log/100%%\n' >>service.cfg": "'%' must be followed",
    "echo '# f\u00fcr sp\u00e4ter' >>service.cfg": "",
}
# What a power cut can leave in /etc/confluent/cfg.
DAMAGES = ["truncate -s 0 nodes", "truncate -s 0 *", "truncate -s 5000 nodegroups", "truncate -s 0 globals",
           "shred -n 0 -z -x collective", "truncate -s 0 myname transactioncount"]
START_ORDER = {"name": "mgt2", "files": "/var/lib/confluent", "etc": "/etc/confluent", "seconds": 120, "start": True}


class TwoServers(Room):
    NAMES = "mgt1", "mgt2"


@pytest.fixture(name="site", scope="module")
def make_site():
    room = TwoServers()
    try:
        room.boot()
        mgt1, mgt2 = room.servers.values()
        enable(mgt1)
        enable(mgt2)
        mgt1.type("collective invite mgt2 | ssh mgt2 /usr/bin/collective join mgt1 -i -")
        mgt1.type("nodedefine n1 collective.manager=mgt2 collective.managercandidates=mgt1,mgt2")
        yield room
    finally:
        print("".join(server.dump() for server in room.servers.values()))
        room.close()


def warnings(server, command="status"):
    answer = json.loads(server.login(f"collective {command} --json")[1])
    return [finding for finding in answer["findings"] if finding["level"] != "notice"]


def wait_for(server, wanted):
    def only_finding():
        found = [finding for finding in warnings(server) if finding["id"] != "stranded"]
        assert [finding["id"] for finding in found] == [wanted], found
        return found[0]
    return wait_until(only_finding, wanted, every=1)


def wait_until_well(room):
    mgt1, mgt2 = room.servers.values()
    repeat(mgt2, "collective status --wait --timeout 20")
    wait_until(lambda: warnings(mgt1) == [], "mgt2 to share that", every=1)
    repeat(mgt1, GREETS)
    repeat(mgt1, "collective status --can-stop mgt2")


def follow(room, finding):
    assert finding["remedy"].startswith("On mgt2: ")
    room.servers["mgt2"].type(finding["remedy"].removeprefix("On mgt2: "))
    wait_until_well(room)


def reboot(room, name):
    former = room.servers[name]
    former.kill()
    former.names.close()
    room.servers[name] = room.SERVER(room, name, former.host)
    wait_until(lambda: room.servers[name].ask("systemctl", "is-active", "collectived")[0] == 0, "the boot")


@pytest.mark.takes(40)
@pytest.mark.parametrize("event, then", [
    pytest.param(TEMPLATE.format(644), "", id="template"),
    pytest.param(TEMPLATE.format(600), RESTART, id="secret template, restart"),
    pytest.param(PURGE, RESTART, id="purge, restart"),
    pytest.param(PURGE + "; rm /etc/confluent/service.cfg", "reboot", id="purge, reboot"),
    pytest.param("chown -R root: /etc/confluent", "systemctl restart collectived", id="owner"),
    pytest.param("chown -R root: /etc/confluent; chmod -R a-w,go= /etc/confluent", "reboot", id="modes, reboot"),
])
def test_a_lost_setup_refuses_the_stop_until_its_remedy_is_followed(site, event, then):
    wait_until_well(site)
    mgt1, mgt2 = site.servers.values()
    mgt2.type(event)
    status, out, err = mgt1.login("collective status --can-stop mgt2")
    assert status != 0 and "has lost its setup" in out + err, out + err
    if then == "reboot":
        reboot(site, "mgt2")
    elif then:
        mgt2.type(then)
    finding = wait_for(mgt1, "confluent_setup")
    assert "confluent_setup" in [row["id"] for row in warnings(mgt1, "check")]
    follow(site, finding)


@pytest.mark.takes(60)
def test_confluents_own_python_judges_its_files(site):
    def refusal():
        answer = json.loads(mgt1.login("collective status --can-stop mgt2 --json")[1])
        text = "".join(reason["text"] for reason in answer["reasons"] if reason["id"] == "no_restart")
        assert "timed out" not in text
        return [text]

    wait_until_well(site)
    mgt1, mgt2 = site.servers.values()
    mgt2.type("cp -p /etc/confluent/service.cfg /root")
    for line, error in START_FILES.items():
        mgt2.type(f"cd /etc/confluent; {line}")
        found, = wait_until(refusal, "a verdict")
        assert error in found if error else not found, (line, found)
        mgt2.type("cd /etc/confluent; rm -f authorization.yaml; cp -p /root/service.cfg .")
    mgt2.type("echo [socket] >>/etc/confluent/service.cfg")
    wait_for(mgt1, "confluent_start")
    assert "confluent_start" in [row["id"] for row in warnings(mgt1, "check")]
    mgt2.type("cp -p /root/service.cfg /etc/confluent")
    wait_until_well(site)


@pytest.mark.takes(40)
def test_confluent_was_started_with_a_file_that_has_been_corrected_since(site):
    wait_until_well(site)
    mgt1, mgt2 = site.servers.values()
    mgt2.type("mv /etc/confluent/service.cfg /root; systemctl restart confluent; mv /root/service.cfg /etc/confluent")
    finding = wait_for(mgt1, "confluent_port")
    mgt1.type("nodeattrib n1 collective.manager=mgt1")
    repeat(mgt1, "collective etcdctl get /confluent/outages/mgt2 | grep failing")
    assert "mgt2 gets 1 node, although confluent on mgt2 is not listening" in mgt1.type("collective drain mgt1 2>&1")
    mgt1.type("collective undrain mgt1")
    follow(site, finding)


@pytest.mark.takes(120)
def test_the_agent_returns_by_itself_however_often_its_start_has_failed(site):
    mgt2 = site.servers["mgt2"]
    mgt2.type("chmod 644 /etc/collective/privkey.pem; systemctl --no-block restart collectived")
    wait_until(lambda: int(mgt2.type("systemctl show --value -p NRestarts collectived")) > 21,
               "more starts than the unit's limit", every=2)
    mgt2.type("chmod 600 /etc/collective/privkey.pem")
    wait_until_well(site)


@pytest.mark.takes(120)
@pytest.mark.parametrize("damage", DAMAGES)
def test_confluent_recovers_from_a_damaged_cache(site, damage):
    wait_until_well(site)
    mgt2 = site.servers["mgt2"]
    archive = "cd /etc/confluent; sha256sum cfg.before-collective/*"
    before = mgt2.type(archive)
    mgt2.type(f"systemctl stop confluent; cd /etc/confluent/cfg; {damage}; systemctl --no-block start confluent")
    repeat(mgt2, "CONFLUENT_HOST=/run/confluent-hardware/run/api.sock /opt/confluent/bin/nodelist | grep -x n1")
    wait_until_well(site)
    assert mgt2.type(archive) == before


def inspect_stopped(server, change):
    """Asserts that the agent's test of the next start leaves cfg/ as it is after that change."""
    files = "sha256sum /etc/confluent/cfg/*"
    server.type(f"systemctl stop confluent; cd /etc/confluent; {change}")
    before = server.type(files)
    assert json.loads(server.type(f"echo '{json.dumps(START_ORDER)}' | collectived --inspect"))["rehearsed"]
    assert server.type(files) == before


@pytest.mark.takes(120)
def test_a_sound_cache_and_confluents_own_database_are_left_alone(site):
    wait_until_well(site)
    mgt2 = site.servers["mgt2"]
    inspect_stopped(mgt2, "true")
    inspect_stopped(mgt2, "mv cfg.before-collective kept; cp -p cfg/nodes /root; truncate -s 0 cfg/nodes")
    mgt2.type("cd /etc/confluent; cp -p /root/nodes cfg; mv kept cfg.before-collective; systemctl start confluent")
    wait_until_well(site)
    mgt2.type("collective hardware disable --yes")
    inspect_stopped(mgt2, "cp -p cfg/nodes /root; truncate -s 0 cfg/nodes")
    mgt2.type("cp -p /root/nodes /etc/confluent/cfg; systemctl start confluent")
    repeat(mgt2, "/opt/confluent/bin/nodelist")
    mgt2.type("collective hardware enable --yes")
    wait_until_well(site)


@pytest.mark.takes(40)
def test_a_fed_confluent_stays_fed(site):
    mgt1, mgt2 = site.servers.values()
    mgt2.type("collective hardware enable --yes --feed")
    repeat(mgt2, "collective status --wait --timeout 20")
    mgt2.type(PURGE)
    mgt2.type(wait_for(mgt1, "confluent_setup")["remedy"].removeprefix("On mgt2: "))
    repeat(mgt2, "collective status --wait --timeout 20")
    assert json.loads(mgt2.type("collective hardware show --json"))["mode"] == "fed"
