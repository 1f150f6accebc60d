"""A case is one of the following. SERVER is mgt1 to mgt3, sn1, sn2 and so on, or `all`.

  none:SECONDS            nothing happens
  cut:SERVER:SECONDS      it loses the other servers, but still reaches nodes and BMCs
  flap:SERVER:SECONDS     the same for two seconds out of three
  hang:SERVER:SECONDS     its confluent stands still, as on a shared folder that hangs
  slow:SERVER:SECONDS     its confluent runs a tenth of the time
  restart:SERVER:SECONDS  its confluent is restarted; the site is watched for that time
  power:SERVER:SECONDS    it loses power until the next case; the site is watched for that time
  stop:SERVER:SECONDS     its agent and its bridge are stopped in order, and started again; not in confluent's own mode
  stall:SECONDS           all etcds stand still, as on stalled disks; not in confluent's own mode

Without SERVER, a case hits all servers."""

import argparse
import contextlib
import os
import re
import signal
import socket
import time
from typing import Callable, NamedTuple

from following import TIMEOUT, Server, run
from harness.etcd import detached
from rack_site import RackSite

ALL = "all"


def stand_still(pids: list[int], seconds: float) -> None:
    def send(number: int) -> None:
        for pid in pids:
            # The guard may have killed a confluent meanwhile.
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
    send(signal.SIGSTOP)
    time.sleep(seconds)
    send(signal.SIGCONT)


def none(_site: RackSite, _victims: list[Server], seconds: int) -> None:
    time.sleep(seconds)


def cut(site: RackSite, victims: list[Server], seconds: int) -> None:
    """Packets are dropped where they arrive, so that no sender gets an error."""
    for server in site.running:
        others = site.running if server in victims else victims
        addresses = ",".join(socket.gethostbyname(other.name) for other in others if other is not server)
        chain = f"type filter hook input priority 0; ip saddr {{ {addresses} }} drop;"
        run("ip", "netns", "exec", server.name, "nft", f"table ip cut {{ chain input {{ {chain} }}; }}")
    time.sleep(seconds)
    for server in site.running:
        run("ip", "netns", "exec", server.name, "nft", "delete table ip cut")


def flap(site: RackSite, victims: list[Server], seconds: int) -> None:
    for _ in range(0, seconds, 3):
        cut(site, victims, 2)
        time.sleep(1)


def hang(_site: RackSite, victims: list[Server], seconds: int) -> None:
    stand_still([server.pid for server in victims], seconds)


def slow(_site: RackSite, victims: list[Server], seconds: int) -> None:
    for _ in range(0, seconds, 2):
        stand_still([server.pid for server in victims], 1.8)
        time.sleep(0.2)


def restart(_site: RackSite, victims: list[Server], seconds: int) -> None:
    for server in victims:
        os.kill(server.pid, signal.SIGTERM)
    time.sleep(seconds)


def power(site: RackSite, victims: list[Server], seconds: int) -> None:
    for server in victims:
        site.dead.append(server)
        server.power_off()
    time.sleep(seconds)


def stop(_site: RackSite, victims: list[Server], seconds: int) -> None:
    for server in victims:
        for title in ("agent", "bridge"):
            server.processes[title].terminate()
            server.processes[title].wait(TIMEOUT)
    time.sleep(seconds)
    for server in victims:
        server.start("bridge", *server.agent, "--bridge")
        server.start("agent", *server.agent)


def stall(_site: RackSite, victims: list[Server], seconds: int) -> None:
    pids = [etcd.pid for server in victims for etcd in detached.find(server.home, detached.ETCD)]
    assert pids, "no etcd runs there"
    stand_still(pids, seconds)


class Kind(NamedTuple):
    action: Callable[[RackSite, list[Server], int], None]
    title: str
    needs_agents: bool = False


KINDS = {
    "none": Kind(none, "no fault"),
    "cut": Kind(cut, "{server} is cut off for {seconds} s"),
    "flap": Kind(flap, "{server}'s link flaps for {seconds} s"),
    "hang": Kind(hang, "{server}'s confluent hangs for {seconds} s"),
    "slow": Kind(slow, "{server}'s confluent is slow for {seconds} s"),
    "restart": Kind(restart, "{server}'s confluent restarts"),
    "power": Kind(power, "{server} loses power"),
    "stop": Kind(stop, "{server}'s agent and bridge stop for {seconds} s", needs_agents=True),
    "stall": Kind(stall, "{server}'s etcd stands still for {seconds} s", needs_agents=True),
}


class Fault(NamedTuple):
    kind: str
    server: str
    seconds: int

    def __str__(self) -> str:
        return f"{self.kind}:{self.server}:{self.seconds}"

    @property
    def title(self) -> str:
        server = "each server" if self.server == ALL else self.server
        return KINDS[self.kind].title.format(server=server, seconds=self.seconds)

    @property
    def needs_agents(self) -> bool:
        return KINDS[self.kind].needs_agents

    def inflict(self, site: RackSite) -> None:
        """Returns when its time is over."""
        victims = site.running if self.server == ALL else [site.servers[self.server]]
        KINDS[self.kind].action(site, victims, self.seconds)


def parse(text: str) -> Fault:
    found = re.fullmatch(r"(\w+)(?::(\w+))?:(\d+)", text)
    if not found or found[1] not in KINDS:
        raise argparse.ArgumentTypeError(f"{text} is not KIND[:SERVER]:SECONDS with one of {', '.join(KINDS)}")
    fault = Fault(found[1], found[2] or ALL, int(found[3]))
    if (fault.kind, fault.server) == ("power", ALL):
        raise argparse.ArgumentTypeError("name the server that loses power, as in power:sn1:20")
    return fault
