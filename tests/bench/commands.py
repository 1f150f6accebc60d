"""Runs every command whose work grows with the nodes, on three servers with the built-in etcd. By itself, with
COLLECTIVED, COLLECTIVE and ETCD in the environment: commands.py [--nodes N] [--log FILE], which prints a row of a
Markdown table after each command. The exit status is 1 if a command has failed or has left a wrong result.

No command is repeated: a user would see each failure."""

import argparse
import os
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

from harness.base.wait import wait_until  # noqa: E402 needs the path above
from harness.etcd.cluster import EtcdCluster  # noqa: E402 needs the path above
from harness.member.agent import spawn_command  # noqa: E402 needs the path above
from harness.site import Site  # noqa: E402 needs the path above

TIMEOUT = 3600  # seconds; the commands are to end by themselves


class Run:
    def __init__(self, site, nodes, log):
        self.site, self.nodes, self.log, self.failures = site, nodes, log, 0
        self.servers = []

    def step(self, title, function):
        began = time.monotonic()
        try:
            result = function() or "ok"
        except AssertionError as error:
            result = "FAILED: " + " ".join(str(error).split())[:400]
            self.failures += 1
        self.site.note(f"{title}: {result}")
        print(f"| {title} | {time.monotonic() - began:.1f} s | {result} |", flush=True)
        if self.log:
            with open(self.log, "w", encoding="utf-8") as f:
                f.write(self.site.dump())

    def command(self, server, line, lines=None, says=""):
        """lines: the number of lines that it has to print. says: a part of its output."""
        def run():
            process = spawn_command(*line.split(), socket=server.socket, stdin=subprocess.DEVNULL)
            out, err = process.communicate(timeout=TIMEOUT)
            assert process.returncode == 0, err
            assert lines in (None, out.count("\n")), f"{out.count(chr(10))} lines instead of {lines}; {err}"
            assert says in out, out
        self.step(f"{server.title}: `{line.replace(self.site.folder + '/', '')}`", run)

    def join(self, number, *voters):
        first, server = self.servers[0], self.site.agent(f"mgt{number}", ttl=8)
        self.servers.append(server)

        def run():
            answer = server.join(first, first.invite(server.title), timeout=TIMEOUT)
            assert answer.rc == 0, answer.err
        self.step(f"{server.title}: `collective join`", run)
        self.command(server, "nodelist", self.nodes)
        self.step(f"until etcd has {sum(voters)} members", lambda: self.site.wait_voters(*voters, 600) and None)

    def edit(self):
        first, n = self.site.agent("mgt1", name="mgt1", ttl=8), self.nodes
        self.servers.append(first)
        self.command(first, "nodegroupdefine compute collective.managercandidates=mgt1,mgt2,mgt3")
        self.command(first, f"nodedefine n1-n{n} groups=compute collective.manager=mgt1", n)
        self.command(first, "nodelist", n)
        self.command(first, "nodeattrib everything secret.hardwaremanagementpassword=secret", n)
        self.command(first, "nodeattrib everything collective.manager", n)
        self.command(first, "nodegrouprename compute batch")
        self.command(first, "nodegroupattrib batch", says=f"n{n}")

    def save(self):
        first, n = self.servers[0], self.nodes
        self.command(first, f"collective dump {self.site.folder}/dump --unprotected", says=f"dumped {n} nodes")
        self.command(first, "collective snapshot", says="mgt1@")
        self.step("mgt1: restart of the agent", lambda: first.restart() and None)
        self.command(first, "nodelist", n)

    def manage(self):
        self.join(2, 1, 1)
        self.join(3, 3, 0)
        first, second, _ = self.servers
        self.command(second, "collective nodes")
        self.command(second, "collective plan mgt1")
        self.command(second, "collective rebalance")
        self.command(second, "collective drain mgt3")
        self.command(first, "collective rekey")
        self.step("until the key is changed", lambda: wait_until(
            lambda: first.ask("rekey", query=True).get("stage") == "idle", "the new key",
            deadline=TIMEOUT, every=1) and None)

    def shrink(self):
        first, second, third = self.servers
        third.term()
        wait_until(lambda: "mgt3" in first.raw_show()["offline"], "the lease of mgt3 to end")
        self.command(first, "collective delete mgt3")
        self.command(first, "noderename everything new{n1}", self.nodes)
        self.command(first, "nodegroupremove batch")
        self.command(second, "noderemove everything", self.nodes)

    def restore(self):
        first, n = self.servers[0], self.nodes
        manual = [name for name in os.listdir(first.etcd_path("snapshots")) if name.endswith("-manual")]
        self.command(first, f"collective restore {min(manual, default='none')} --merge", says=f"restored {n} nodes")
        self.command(first, f"collective restore {self.site.folder}/dump --replace", says="restored ")
        self.command(first, f"collective secret get n{n} secret.hardwaremanagementpassword", says="secret")

    def migrate(self):
        first, second, _ = self.servers
        external = EtcdCluster(os.path.join(self.site.folder, "external"))
        try:
            first.config["etcd"].update(endpoints=[external.members[0].url], allow_loopback=True)
            first.write_config()
            self.command(first, "collective migrate external")
            self.command(second, "nodelist", self.nodes)
            del first.config["etcd"]["endpoints"], first.config["etcd"]["allow_loopback"]
            first.write_config()
            self.command(first, "collective migrate own")
            self.command(second, "nodelist", self.nodes)
        finally:
            external.shut_down()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=200000)
    parser.add_argument("--log", help="write the logs of all agents to this file")
    args = parser.parse_args()
    run = Run(Site(confluent=None), args.nodes, args.log)
    print(f"| with {args.nodes} nodes | took | result |\n|---|---|---|")
    try:
        for part in (run.edit, run.save, run.manage, run.shrink, run.restore, run.migrate):
            part()
    finally:
        for text in run.site.shut_down():
            print(text, file=sys.stderr)
    return 1 if run.failures else 0


if __name__ == "__main__":
    sys.exit(main())
