"""Slips in commands and their input: each is refused, or gets a warning. The unit tests have the rules."""

import os
import subprocess

import pytest

from harness import EVENTUALLY
from harness.member.backup import collective

LOCKED = "has locked deployment: this would change deployment.pendingprofile of n2"


@pytest.fixture(scope="module", name="only")
def make_only(shared_site):
    return shared_site(confluent=None).found()[0]


@pytest.fixture(name="member")
def make_member(only):
    only.wipe()
    only.run("nodegroupdefine rack1")
    only.run("nodedefine n1-n2 groups=rack1")
    return only


def refusal(member, line, *words):
    answer = member.on_nodes(*line.split(), *words)
    assert answer.rc != 0, answer
    return answer.err


def warnings(member, line):
    answer = member.on_nodes(*line.split())
    assert answer.rc == 0, answer
    return answer.err


def with_input(member, data, *argv):
    return subprocess.run(argv, executable=member.command, env=dict(os.environ, CONFLUENT_HOST=member.socket),
                          input=data, capture_output=True, timeout=EVENTUALLY, check=False)


def test_a_lock_holds_against_a_group(member):
    arming = "deployment.pendingprofile=alma9 deployment.apiarmed=once"
    member.request("update", "/nodes/n2/deployment/lock", {"lock": "locked"})
    assert LOCKED in refusal(member, f"nodegroupattrib rack1 {arming}")
    member.run(f"nodegroupdefine fresh {arming}")
    assert LOCKED in refusal(member, "nodeattrib n1-n2 groups,=fresh")
    assert LOCKED in refusal(member, "nodegroupattrib fresh nodes=n1-n2")
    assert member.run("nodelist deployment.pendingprofile=alma9") == ""


def test_references_and_shared_addresses_get_a_warning(member):
    member.run("nodedefine smm1,pdu1")
    member.run("nodegroupattrib rack1 enclosure.manager=smm{(n1-1)/12+1} power.a.pdu=pdu1")
    assert "enclosure.manager of node n[1:2] refers to smm1, which was renamed to smm-a" in warnings(
        member, "noderename smm1 smm-a")
    assert "power.a.pdu of group rack1 refers to this node" in warnings(member, "noderemove pdu1")
    assert warnings(member, "nodeattrib n1 net.hwaddr=02:00:00:00:00:0a") == ""
    for line in ("nodeattrib n2", "nodedefine n3"):
        assert "which n1 has too" in warnings(member, line + " net.eth0.hwaddr=02:00:00:00:00:0A")


def test_quotes_join_no_lines_of_a_file(member, tmp_path):
    path = tmp_path / "attributes"
    path.write_text("location.u=4\nbmcpass=it's\nlocation.room=O'Hare\n", "ascii")
    assert "line 2: quotation mark within a value" in refusal(member, f"nodeattrib n1 -s {path}")
    assert member.run("nodelist location.u=4") == ""


@pytest.mark.parametrize("encoding, end", [("utf-16", "\r\n"), ("utf-32", "\n"), ("utf-8-sig", "\r")])
def test_standard_input_is_read_like_a_file(member, tmp_path, encoding, end):
    password, folder = "gr\xfcn \u010a", str(tmp_path / "dump")
    name = "secret.hardwaremanagementpassword"
    line, twice = ((count * (password + end)).encode(encoding) for count in (1, 2))
    assert with_input(member, twice, "nodeattrib", "n1", "-p", name).returncode == 0
    assert collective(member, "secret", "get", "n1", name).out == password + "\n"
    assert with_input(member, line, "collective", "dump", folder, "-p", "-").returncode == 0
    collective(member, "restore", folder, "--merge", "-p", "-", stdin=password)


def test_standard_input_with_a_nul_is_refused(member, tmp_path):
    unmarked = "password\n".encode("utf-16-le")
    done = with_input(member, unmarked, "collective", "dump", str(tmp_path / "dump"), "-p", "-")
    assert done.returncode == 1 and b"standard input: line 1: contains a NUL byte" in done.stderr
    assert not (tmp_path / "dump").exists()


def test_too_many_attributes_or_groups_are_refused(member, tmp_path):
    names = [f"custom.{number}" for number in range(60000)]
    path = tmp_path / "attributes"
    path.write_text("".join(f"{name}=1\n" for name in names), "ascii")
    assert "line 1025: 1025 attributes in one request" in refusal(member, f"nodeattrib n1 -s {path}")
    assert "60000 attributes in one request, at most 1024" in refusal(member, "nodeattrib n1 -c", *names)
    assert "more than 65536 groups in one command" in refusal(member, "nodegroupdefine g[1-1000000]")
    assert member.run("nodegrouplist") == "everything\nrack1\n"
