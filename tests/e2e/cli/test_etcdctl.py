"""collective etcdctl reaches the collective's etcd, built-in or external, and no other."""

import json
import os
import re
import shutil
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.paths import TOP
from harness.base.required import missing
from harness.base.wait import wait_until
from harness.etcd.cluster import etcd_binary
from harness.etcd.hosting import BuiltIn, External
from harness.member.reader import as_reader
from harness.member.wire import Session

DOCS = os.path.join(TOP, "docs")
# Each of these would break a plain etcdctl, or lead it elsewhere.
INHERITED = {"ETCDCTL_API": "2", "ETCDCTL_ENDPOINTS": "http://127.0.0.1:1", "ETCDCTL_CACERT": "/nonexistent",
             "ETCDCTL_USER": "nobody", "ETCDCTL_PASSWORD": "wrong", "ETCDCTL_WRITE_OUT": "fields",
             "https_proxy": "http://127.0.0.1:1", "HTTPS_PROXY": "http://127.0.0.1:1"}
PATIENT = ("--dial-timeout=20s", "--command-timeout=20s")  # for a busy machine


@pytest.fixture(name="ctl")
def make_ctl(etcd_kind):
    """ctl(member, ARGUMENT, …): the output of a command that succeeds, with the etcdctl of that kind."""
    binary = etcd_binary(etcd_kind)
    folder = os.path.dirname(os.path.abspath(binary)) if binary else ""
    if not shutil.which("etcdctl", path=folder):
        missing(f"no etcdctl beside the etcd {etcd_kind}")

    def run(member, *args, stdin=None, **env):
        answer = member.collective("etcdctl", *PATIENT, *args, stdin=stdin,
                                   env={**INHERITED, "PATH": f"{folder}:{os.environ['PATH']}", **env})
        assert answer.rc == 0, answer
        return answer.out
    return run


def without_agent(member, *args, **kwargs):
    return subprocess.run([member.command, "-s", member.socket, "etcdctl", *args], capture_output=True, text=True,
                          timeout=EVENTUALLY, check=False, **kwargs)


def stand_in(folder, script):
    """An etcdctl that shows how it was called; the environment in which it is found."""
    path = folder / "etcdctl"
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)
    return {**INHERITED, "PATH": f"{folder}:{os.environ['PATH']}"}


def documented(page, start):
    """The arguments of the commands in a page that begin with these words."""
    with open(os.path.join(DOCS, page), encoding="utf-8") as f:
        found = re.findall(rf"collective etcdctl ({start}[^`\n]*?)(?:`|  |\n)", f.read())
    assert found, (page, start)
    return [line.split() for line in found]


@pytest.mark.takes(24)
def test_the_built_in_etcd_from_any_member_and_without_quorum(new_site, etcd_kind, ctl, tmp_path):
    site = new_site(etcd=BuiltIn(installed=(etcd_kind,)), confluent=None)
    members = site.grown(3)
    mgt1, mgt2, mgt3 = members
    with site.set_up():
        mgt4 = site.agent("mgt4", name="mgt4", which=None)
        assert mgt4.join(mgt1, mgt1.invite("mgt4")).rc == 0
    mgt1.run("nodedefine n1")
    (put,) = documented("nodes.md", "put")
    assert ctl(mgt4, *put) == "OK\n"
    wait_until(lambda: mgt2.run("nodeattrib n1 collective.manager") == "n1: collective.manager: mgt3\n", "the change")
    for get in documented("reference/keyspace.md", "(?:get|lease list)"):
        assert ctl(mgt2, *get)
    assert ctl(mgt1, "put", "/other", stdin="from stdin") == "OK\n"
    assert ctl(mgt3, "get", "--print-value-only", "--", "/other") == "from stdin\n"
    ctl(mgt3, "endpoint", "health", "--cluster")
    ctl(mgt3, "snapshot", "save", str(tmp_path / "snap.db"))
    assert (tmp_path / "snap.db").stat().st_size > 0

    mgt2.power_off()
    mgt3.power_off()
    assert "mgt3" in ctl(mgt1, "get", "--consistency=s", "/confluent/nodes/n1/collective.manager")
    status = ctl(mgt1, f"--endpoints={mgt1.etcd.url}", "endpoint", "status", "-w", "json")
    assert [one["Endpoint"] for one in json.loads(status)] == [mgt1.etcd.url]


@pytest.mark.takes(8)
def test_an_external_etcd_with_certificates_and_a_user(new_site, etcd_of_kind, ctl, tmp_path):
    world = new_site(etcd=External(tls="client", auth=True, binary=etcd_of_kind), confluent=None)
    mgt1, mgt2 = world.collective(2)
    mgt1.run("nodedefine n1 info.note=here")
    # the second member has everything from its bundle
    for member in (mgt1, mgt2):
        assert ctl(member, "get", "--print-value-only", world.key("nodes/n1/info.note")) == "here\n"
    denied = mgt2.collective("etcdctl", *PATIENT, "user", "list")
    assert denied.rc == 1 and "permission denied" in denied.err, denied
    assert "app" in ctl(mgt2, "--user", "root", "user", "list", ETCDCTL_PASSWORD="rootpw")
    assert "app" in ctl(mgt2, "user", "list", "--user=root:rootpw")
    for line in documented("reference/etcd.md", "--user root (?:defrag|alarm|member list)"):
        ctl(mgt2, *line, ETCDCTL_PASSWORD="rootpw")

    words = ["-w", "json", "put", "", "a b", "-s", "--help", "--config", "--", "*"]
    answer = mgt2.collective("etcdctl", *words, env=stand_in(tmp_path, 'printf "%s\\n" "$@"; exit 42'))
    assert (answer.rc, answer.out.split("\n")[:-1]) == (42, words)


@pytest.mark.takes(6)
@pytest.mark.smoke
def test_a_single_server_before_its_first_node_and_with_the_agent_stopped(new_site, tmp_path):
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1")
    answer = mgt1.collective("etcdctl", "get", "a")
    assert answer.rc == 1 and "has no etcd yet" in answer.err, answer
    mgt1.run("nodedefine n1 info.note=here")
    get = (*PATIENT, "get", "--print-value-only", "/confluent/nodes/n1/info.note")
    # it is found beside etcd, too
    assert mgt1.collective("etcdctl", *get, env={"PATH": str(tmp_path)}).out == "here\n"

    mgt1.term()
    answer = without_agent(mgt1, *get)
    assert answer.returncode == 1 and "not running" in answer.stderr and "--config FILE" in answer.stderr, answer
    assert without_agent(mgt1, "--config", mgt1.config_file, *get).stdout == "here\n"
    mgt1.use_programs(str(tmp_path))
    answer = without_agent(mgt1, "--config", mgt1.config_file, *get, env={"PATH": str(tmp_path)})
    assert answer.returncode == 127 and "etcd-client" in answer.stderr, answer


@pytest.mark.needs("root")
def test_who_may_only_read_gets_no_credentials(new_site):
    world = new_site(etcd=External(auth=True), confluent=None)
    mgt1 = world.agent("mgt1", start=False)
    mgt1.config["api"] = {"read_group": "nogroup"}
    for folder in (world.folder, mgt1.home):
        os.chmod(folder, 0o755)
    mgt1.start()

    def ask():
        with Session(mgt1.socket) as session:
            return [session.passed, session.collective(operation="etcd_access")]
    passed, answer = as_reader(ask)
    assert passed == 1 and list(answer) == ["error"] and "root" in answer["error"], answer
    # a server that is no member yet uses what is configured
    assert mgt1.ask("etcd_access")["password"] == "apppw"
