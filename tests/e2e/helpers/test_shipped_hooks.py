"""The hooks in etc/hooks with the programs that they are for: conserver with ipmitool and a simulated
controller, and Prometheus. Debian's packages: conserver-server conserver-client openipmi ipmitool prometheus jq."""

import contextlib
import json
import os
import shlex
import shutil
import signal
import subprocess
import urllib.request

import pytest

from harness import EVENTUALLY
from harness.base.paths import TOP
from harness.base.ports import free_port
from harness.base.process import Process
from harness.base.required import missing
from harness.base.terminal import on_terminal, read_until
from harness.base.wait import wait_until
from harness.confluent.serial import CONTROLLER, CONTROLLER_COMMANDS, Serial
from harness.member.agent import COMMAND

SHIPPED = os.path.abspath(os.path.join(TOP, "etc", "hooks"))
SETTINGS = "/etc/default/collective-hooks"
PASSWORD = "pa$s'\"1"

# conserver 8.2.7 does not survive that consoles are added while a client with encryption is connected.
CONSERVER = """
config * {
	sslrequired no;
}
default * {
	logfile %(home)s/&.log;
	rw *;
}
#include %(home)s/consoles.cf
access * {
	trusted 127.0.0.1;
}
"""

PROMETHEUS = """
scrape_configs:
  - job_name: mgt1
    file_sd_configs: [{files: ["%(mgt1)s/targets.json"]}]
  - job_name: mgt2
    file_sd_configs: [{files: ["%(mgt2)s/targets.json"]}]
"""


def needs(**packages):
    absent = [package for program, package in packages.items()
              if not shutil.which(program, path=os.environ["PATH"] + ":/usr/sbin")]
    if absent:
        missing("not installed: " + " ".join(absent))
    if os.path.exists(SETTINGS):
        pytest.skip(f"{SETTINGS} would count for the hooks of the tests, too")


@pytest.fixture(name="run")
def make_run():
    """run(title, program, argument, …): a program that ends with the test."""
    with contextlib.ExitStack() as ends:
        def run(title, *argv, **kwargs):
            program = Process(title, argv, **kwargs)
            ends.callback(program.term)
            return program
        yield run


def write(path, text, mode=0o644):
    with open(os.open(path, os.O_CREAT | os.O_WRONLY | os.O_TRUNC, mode), "w", encoding="utf-8") as f:
        f.write(text)
    return path


def shipped(agent, name, **settings):
    """A program that runs a shipped one as it is, with the commands that are tested and this agent."""
    commands = agent.path("bin")
    if not os.path.exists(commands):
        os.mkdir(commands)
        for command in ("collective", "nodeattrib", "nodelist"):
            os.symlink(os.path.abspath(shutil.which(COMMAND)), os.path.join(commands, command))
    settings = {"CONFLUENT_HOST": agent.socket, **settings}
    return write(agent.path(name), "#!/bin/sh\n" + f"export PATH={commands}:$PATH\n"
                 + "".join(f"export {k}={shlex.quote(v)}\n" for k, v in settings.items())
                 + f"exec {SHIPPED}/{name} \"$@\"\n", 0o755)


def hook(agent, program, *events):
    for event in events:
        os.makedirs(agent.path("hooks.d", event + ".d"), mode=0o755)
        os.symlink(program, agent.path("hooks.d", event + ".d", os.path.basename(program)))


def by_hand(program, *args):
    return subprocess.run([program, *args], capture_output=True, text=True, check=False, timeout=EVENTUALLY,
                          stdin=subprocess.DEVNULL, umask=0o077)


# ---- consoles ----

class Conserver:
    """A conserver beside an agent, and the hook that gives it its consoles."""

    def __init__(self, run, agent, controller):
        self.home = agent.home
        self.port = free_port()
        pid = f"{self.home}/conserver.pid"
        self.console = shipped(agent, "open-console", IPMITOOL_OPTIONS=f"-C 3 -p {controller}")
        self.hook = shipped(agent, "conserver", CONSERVER_FILE=f"{self.home}/consoles.cf",
                            CONSERVER_COMMAND=self.console,
                            CONSERVER_RELOAD=f"[ ! -e {pid} ] || kill -HUP $(cat {pid})")
        first = by_hand(self.hook)
        assert first.returncode == 0 and not first.stderr, first
        config = write(f"{self.home}/conserver.cf", CONSERVER % {"home": self.home})
        self.process = run(f"conserver of {agent.title}", "/usr/sbin/conserver", "-M", "127.0.0.1",
                           "-p", str(self.port), "-C", config, "-P", "/dev/null")
        wait_until(self.consoles, "conserver to answer")
        write(pid, str(self.process.pid))
        hook(agent, self.hook, "started", "manager-gained", "manager-lost", "quorum-lost", "quorum-regained")

    def client(self, *args):
        return ["console", "-E", "-M", "127.0.0.1", "-p", str(self.port), *args]

    def consoles(self):
        """{name: "up", "down" or whatever else conserver says of it}"""
        told = subprocess.run(self.client("-u"), capture_output=True, text=True, check=False, timeout=EVENTUALLY)
        return dict(line.split()[:2] for line in told.stdout.splitlines())

    def says(self, node, text, answer):
        """Types at a console, again while the way to its node is only being made, until the node answers."""
        pid, terminal = on_terminal(shutil.which("console"), self.client("-f", node), dict(os.environ))

        def answered():
            os.write(terminal, text)
            return read_until(terminal, answer, 1)
        try:
            read_until(terminal, b"for help]")
            return wait_until(answered, f"{node} to answer")
        finally:
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
            os.close(terminal)


@pytest.mark.takes(20)
@pytest.mark.usefixtures("short_leases")
def test_consoles_are_where_their_nodes_are_managed(world, run):
    """A member that is cut off lets go, the next one opens them, and what is still its own comes back."""
    needs(conserver="conserver-server", console="conserver-client", ipmi_sim="openipmi", ipmitool="ipmitool",
          jq="jq")
    if os.geteuid() != 0:
        missing("open-console reads secrets: only root may")
    if not subprocess.run(["pgrep", "-f", "^/usr/sbin/conserver -d"], capture_output=True, check=False).returncode:
        pytest.skip("this host has a conserver, whose pid file each other one would overwrite")
    mgt1, mgt2 = world.collective(2)
    port, serial = free_port(), Serial(Serial.listen("127.0.0.1"))
    sim = mgt1.path("controller")
    os.makedirs(sim + "/state")
    run("controller", "ipmi_sim", "-n", "-s", sim + "/state",
        "-c", write(sim + "/lan", CONTROLLER % {
            "address": "127.0.0.1", "port": port, "serial": f"127.0.0.1:{serial.port}", "password": PASSWORD}),
        "-f", write(sim + "/commands", CONTROLLER_COMMANDS))
    at1, at2 = Conserver(run, mgt1, port), Conserver(run, mgt2, port)
    assert list(at1.consoles()) == list(at2.consoles()) == ["no-nodes"]

    mgt1.run("nodedefine", "n1,n9,N9", "collective.manager=mgt1")
    mgt1.run("nodedefine", "n8", "collective.manager=mgt1", "console.method=ssh", "console.logging=none")
    mgt1.run("nodeattrib", "n1", "collective.managercandidates=mgt1,mgt2", "console.method=ipmi",
          "hardwaremanagement.manager=127.0.0.1/8", "secret.hardwaremanagementuser=admin",
          f"secret.hardwaremanagementpassword={PASSWORD}")
    by_hand(at1.hook)
    wait_until(lambda: at1.consoles() == {"n1": "up", "n8": "down", "N9": "up"}, "the consoles at mgt1")
    with open(f"{mgt1.home}/consoles.cf", encoding="ascii") as f:
        assert 'console n8 { include collective; options ondemand; logfile ""; }\n' in f
    assert at1.says("n1", b"\rhello\r", b"HELLO")
    assert "console.method of N9 is not set" in subprocess.run(
        at1.client("N9"), capture_output=True, text=True, check=False, timeout=EVENTUALLY).stdout
    refused = by_hand(at2.console, "n1")
    assert refused.returncode == 1 and "n1 is managed by mgt1, not by mgt2" in refused.stderr

    mgt1.network("blackhole")
    wait_until(lambda: list(at1.consoles()) == ["no-nodes"], "mgt1 to let go")
    wait_until(lambda: at2.consoles() == {"n1": "up"}, "mgt2 to have n1")
    assert at2.says("n1", b"\ragain\r", b"AGAIN")
    refused = by_hand(at1.console, "n9")
    assert refused.returncode == 1 and "no quorum" in refused.stderr

    mgt1.network("pass")
    wait_until(lambda: set(at1.consoles()) == {"n8", "N9"}, "mgt1 to have what is still its own")
    for agent in (mgt1, mgt2):
        assert PASSWORD not in agent.text
        assert all(r["status"] == 0 for r in agent.raw_show(True)["hooks"]["last"]), agent.raw_show(True)


# ---- targets ----

HURTS = "a \"b\" \\ 'c' $d `e` ü 字\n\t#"


def targets(port):
    """{job: {node: (address, labels)}} as Prometheus has them."""
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/api/v1/targets?state=active", timeout=EVENTUALLY) as answer:
        active = json.load(answer)["data"]["activeTargets"]
    found = {"mgt1": {}, "mgt2": {}}
    for target in active:
        labels = target["labels"]
        found[labels.pop("job")][labels.pop("node")] = (labels.pop("instance"), labels)
    return found


@pytest.mark.takes(15)
@pytest.mark.usefixtures("short_leases")
def test_targets_are_where_their_nodes_are_managed(world, run):
    needs(prometheus="prometheus", jq="jq")
    mgt1, mgt2 = world.collective(2)
    for agent in (mgt1, mgt2):
        program = shipped(agent, "prometheus", PROMETHEUS_FILE=f"{agent.home}/targets.json",
                          PROMETHEUS_ATTRIBUTES=".")
        hook(agent, program, "started", "manager-gained", "manager-lost")
    port, exporter = free_port(), free_port()
    run("prometheus", "prometheus", f"--web.listen-address=127.0.0.1:{port}",
        f"--storage.tsdb.path={world.folder}/prometheus", "--config.file="
        + write(f"{world.folder}/prometheus.yml", PROMETHEUS % {"mgt1": mgt1.home, "mgt2": mgt2.home}))

    mgt1.run("nodegroupdefine", "rack1,gpu")
    mgt1.run("nodegroupattrib", "rack1", "location.rack=1", "collective.managercandidates=mgt1,mgt2",
          f"custom.prometheus_address=127.0.0.1:{exporter}")
    mgt1.run("nodedefine", "n1-n2", "collective.manager=mgt1", "groups=gpu,rack1")
    mgt1.run("nodeattrib", "n1", "info.note=" + HURTS, "custom.a-b=1", "custom.a_b=2", "custom.a.b=3",
          "custom.node={node}-{location.rack}", "custom.broken={nosuch}", "custom.empty=",
          "net.eth0.ipv4_address=10.0.0.1/8", "custom.nodesecret.bmc=" + PASSWORD,
          "secret.hardwaremanagementpassword=" + PASSWORD, "crypted.rootpassword=" + PASSWORD)
    plain = {"collective_manager": "mgt1", "collective_managercandidates": "mgt1,mgt2",
             "custom_prometheus_address": f"127.0.0.1:{exporter}", "groups": "gpu,rack1,everything",
             "location_rack": "1"}
    by_hand(mgt1.path("prometheus"))
    wait_until(lambda: len(targets(port)["mgt1"]) == 2, "both nodes to be targets at mgt1")
    found = targets(port)["mgt1"]
    assert found["n2"] == (f"127.0.0.1:{exporter}", {**plain, "id_index": "2"})
    assert found["n1"] == (f"127.0.0.1:{exporter}", {
        **plain, "id_index": "1", "info_note": HURTS, "custom_a_b": "1", "custom_a_b_": "3",
        "custom_a_b__": "2", "custom_node": "n1-1", "net_eth0_ipv4_address": "10.0.0.1/8"})

    mgt1.kill()
    wait_until(lambda: set(targets(port)["mgt2"]) == {"n1", "n2"}, "the nodes to be targets at mgt2")
    assert targets(port)["mgt2"]["n1"][1]["info_note"] == HURTS
    failed = by_hand(mgt1.path("prometheus"))
    assert failed.returncode == 1, failed
    assert failed.stderr.splitlines()[-1].endswith("; the targets are unchanged"), failed
    with open(f"{mgt1.home}/targets.json", encoding="utf-8") as f:
        assert len(json.load(f)) == 2


def test_addresses_and_labels_of_targets(pair):
    mgt1, _ = pair
    needs(jq="jq")
    file = f"{mgt1.home}/made/targets.json"
    program = shipped(mgt1, "prometheus", PROMETHEUS_FILE=file, PROMETHEUS_PORT="9101")

    def made():
        done = by_hand(program)
        assert done.returncode == 0 and not done.stderr, done
        assert os.stat(file).st_mode & 0o777 == 0o640 and os.stat(os.path.dirname(file)).st_mode & 0o777 == 0o755
        with open(file, encoding="utf-8") as f:
            return json.load(f)

    assert made() == []
    expected = {"t1": "t1:9101", "t2": "10.0.0.1:9101", "t3": "10.0.0.1:9200", "t4": "[fe80::1]:9101",
                "t5": "[fe80::1]:9200", "t6": "[fe80::1]:9101", "t7": "t7.ib:9200"}
    given = {"t2": "10.0.0.1/8", "t3": "10.0.0.1:9200", "t4": "fe80::1/64", "t5": "[fe80::1]:9200",
             "t6": "[fe80::1]", "t7": "{node}.ib:9200"}
    mgt1.run("nodedefine", "t1-t7", "collective.manager=mgt1", "location.u=4", "info.note=x", "type=server",
             "custom.type=x", "custom.location.x=x", "deployment.sealedapikey=x", "net.hwaddr=02:00:00:00:00:{n1:02d}")
    for node, address in given.items():
        mgt1.run("nodeattrib", node, "custom.prometheus_address=" + address)
    assert {t["labels"]["node"]: t["targets"] for t in made()} == {n: [a] for n, a in expected.items()}
    assert made()[0]["labels"] == {"node": "t1", "groups": "everything", "type": "server", "location_u": "4"}
    mgt1.run("noderemove", "t1-t7")
    assert made() == []
