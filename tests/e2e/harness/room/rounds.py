"""Draws rounds of events, and tests what the status claims during and after each.

A round is written as `EVENT@SERVER … stop@SERVER ~NUMBER`. SERVER is 1 to 3 for a head, and 4 for the service node.
`stop` names the server that is switched off if the status allows it. NUMBER decides the rest, such as pauses."""

import contextlib
import random
import re
import time

from ..base.wait import wait_until
from ..confluent.real import CONFLUENT, is_older_than
from ..member.agent import SANITIZER_REPORT
from . import administrator
from .events import EVENTS, restart_agents
from .site import NODES
from .use import failure_of

NOTICE = 45  # seconds in which the status has to notice a fault that a user has met
MISSES_BMC = 70 if CONFLUENT and not is_older_than(4) else 40  # seconds until confluent disconnects a silent console
# As NOTICE, for a console that nobody uses. The agent allows 30 s for a new connection, and polls.
NOTICE_UNUSED = MISSES_BMC + 50
CRASH = re.compile(r"collectived\S*: Main process exited, code=(dumped|killed), status=\d+/(SEGV|ILL|BUS|FPE)")


def draw(seed, count):
    """Each event has its turn before any has a second one."""
    chance, deck, rounds = random.Random(seed), [], []
    while len(rounds) < count:
        names = []
        for _ in range(chance.randint(1, 3)):
            deck = deck or chance.sample(list(EVENTS), len(EVENTS))
            if names and (deck[-1] in names or EVENTS[deck[-1]].alone or EVENTS[names[0]].alone):
                break
            names.append(deck.pop())
        places = {name: chance.randint(1, 4) for name in sorted(names, key=list(EVENTS).index)}
        places["stop"] = chance.choice([*places.values(), chance.randint(1, 4)])
        rounds.append(" ".join(f"{name}@{place}" for name, place in places.items()) + f" ~{chance.randint(1, 999)}")
    return rounds


def judge_ok(room, failures, notice, at_least=0):
    """No member may say OK when something has failed for `notice` seconds. Returns what has failed last."""
    began, since = time.monotonic(), {}
    while True:
        failed = failures() | {f"{server} is off" for server in room.members if server not in room.running}
        now = time.monotonic()
        since = {one: since.get(one, now) for one in failed}
        claims = [server for server, answer in administrator.statuses(room).items() if answer["verdict"] == "ok"]
        lasting = sorted(one for one in failed if now > since[one] + notice)
        assert not (claims and lasting), f"{claims} say OK, although this fails: {lasting}"
        if now >= began + at_least and not (claims and failed):
            room.note(f"OK on {claims}; {len(failed)} uses fail")
            return failed
        room.let_pass(2)


def judge_restart(room):
    """A fault that has been noticed stays so when the agents are restarted once more."""
    silent = room.users.consoles.failures()
    if silent:
        restart_agents(room)
        judge_ok(room, lambda: silent & room.users.consoles.failures(), 0, at_least=administrator.LASTING)


def wait_for_use(room, what, deadline, excused=frozenset()):
    def works():
        failed = room.users.use() - excused
        assert not failed, sorted(failed)
        return True
    wait_until(works, what, deadline=deadline, every=2)


def judge_stop(room, server, failed):
    """What has worked with the server has to work without it, and with it again."""
    if server not in room.running or not administrator.can_stop(room, server):
        return
    failed |= room.users.use()
    # Excluded: a member without quorum can't learn of the failover, and goes on asking the former manager.
    for one, answer in administrator.statuses(room).items():
        if not answer.get("quorum"):
            failed |= {failure_of(name, one, node) for name in ("power", "remote power") for node in NODES}
            failed.add(failure_of("a console", one))
    server.power_off()
    wait_for_use(room, f"the site to work without {server}, which could be stopped", administrator.RECOVERY, failed)
    server.power_on()
    wait_for_use(room, f"the site to work with {server}, which could be stopped", administrator.RECOVERY, failed)


def judge_writes(room):
    ledger = room.users.ledger
    names = list(ledger.acknowledged)
    for server in room.members:
        def has_all(server=server):
            lacking = ledger.lacking(server, names)
            assert not lacking, lacking
            return True
        wait_until(has_all, f"{server} to have the {len(names)} acknowledged writes", deadline=NOTICE, every=1)
    if names:
        room.members[0].boot.type(f"nodeattrib probe -c {' '.join(names)}")
    for name in names:
        del ledger.acknowledged[name]


def judge_recovery(room):
    """Nobody uses the hardware before the site is OK, because a use may end a finding."""
    administrator.recover(room)
    wait_for_use(room, "the site to work after it has said OK", NOTICE)
    judge_writes(room)
    for server in room.members:
        room.work.judge(server, NOTICE)
    room.members[0].attempt("collective rebalance")
    wait_for_use(room, "the site to work after a rebalance", NOTICE)
    administrator.recover(room)
    room.work.judge_offers()


def judge_logs(room):
    log = room.log()
    crash = SANITIZER_REPORT.search(log) or CRASH.search(log)
    assert not crash, log[max(0, crash.start() - 2000):crash.end() + 4000]


def play(room, text):
    room.note(f"ROUND {text}")
    chance = random.Random(text)
    places = {name: int(place) - 1 for name, place in re.findall(r"(\S+)@(\d)", text)}
    stop = places.pop("stop", None)
    with contextlib.ExitStack() as causes:
        for name, place in places.items():
            room.note(f"EVENT {name} at {room.members[place]}")
            causes.enter_context(EVENTS[name].play(room, room.members[place], chance))
            room.let_pass(chance.choice([0, 2, 15]))
        # A use shows a fault to the agents, so at first the site is only watched, for as long as a fault may take
        # to do harm.
        judge_ok(room, room.users.consoles.failures, NOTICE_UNUSED, at_least=NOTICE)
        if "all-agents-restarted" in places:
            judge_restart(room)
        failed = judge_ok(room, room.users.use, NOTICE)
        if stop is not None:
            judge_stop(room, room.members[stop], failed)
        room.note("the causes end")
    judge_recovery(room)
