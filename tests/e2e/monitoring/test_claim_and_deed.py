"""The status is tested by doing what it says, in a machine room with random events (harness/room/).

FAULT_SEED chooses the events of the long test, and FAULT_ROUNDS the number of its rounds. FAULT_EVENTS plays the given
rounds instead, separated by semicolons, as a failure prints them."""

import os
import re

import pytest

from harness.room import rounds
from harness.room.site import MachineRoom
from harness.room.use import Users
from harness.room.work import Work

pytestmark = [pytest.mark.confluent, pytest.mark.needs("root")]

SEED = int(os.environ.get("FAULT_SEED", "1"))
ROUNDS = int(os.environ.get("FAULT_ROUNDS", "37"))  # about one turn for each event
ROOMS = 3  # that share the rounds
EVENTS = [text.strip() for text in os.environ.get("FAULT_EVENTS", "").split(";") if text.strip()]
# The end of the log covers only the last wait, so a report begins with these lines of all rounds.
COURSE = re.compile(r"^.*(?:>>> (?:ROUND|EVENT|finding) |info: failover: ).*", re.MULTILINE)


@pytest.fixture(name="room")
def make_room():
    room = MachineRoom()
    try:
        room.boot()
        room.users, room.work = Users(room), Work(room)
        rounds.judge_recovery(room)
        room.users.ledger.start()
        room.work.start()
        yield room
    finally:
        if room.users:
            room.users.ledger.ended.set()
            room.work.ended.set()
        log = room.log()
        print(room.folder, *COURSE.findall(log), log[-30000:], sep="\n")
        room.close()


def play(room, texts):
    for number, text in enumerate(texts):
        try:
            rounds.play(room, text)
        except AssertionError as error:
            raise AssertionError(f"FAULT_SEED={SEED}, round {number + 1}: FAULT_EVENTS='{text}'\n"
                                 f"after: {'; '.join(texts[:number]) or 'nothing'}\n{error}") from error
    rounds.judge_logs(room)


@pytest.mark.essential
@pytest.mark.takes(200)
def test_the_claims_hold_in_a_fixed_round(room):
    play(room, ["restore-replace@2 drain@4 drop-ins-purged@2 confluent-killed@1 stop@3 ~1"])


@pytest.mark.takes(500)
def test_going_back_does_no_harm(room):
    play(room, ["undo@1 restore-only@2 restore-merge@4 restore-replace@3 ~1", "rescue@2 ~1", "disabled@3 ~1"])


@pytest.mark.takes(300)
def test_the_claims_hold_after_a_power_cut(room):
    play(room, ["power-cut@1 ~10"])  # of all servers


@pytest.mark.takes(1000)
def test_only_a_member_that_has_lost_bmcs_hands_their_nodes_over(room):
    play(room, ["dark-rack@1 stop@4 ~1", "lost-vlan@1 stop@2 ~1", "lost-route@3 stop@3 ~1"])


@pytest.mark.takes(1300)
@pytest.mark.parametrize("part", range(1 if EVENTS else ROOMS))
def test_the_claims_hold_in_random_rounds(room, part):
    play(room, EVENTS or rounds.draw(SEED, ROUNDS)[part::ROOMS])
