"""Two head nodes with the real confluent, and the third server of docs/setup.md, which has none."""

import json

import pytest

from harness.machines.confluent_machine import Room, Server
from harness.machines.confluent_steps import enable, repeat
from harness.manual.pages import blocks

pytestmark = [pytest.mark.real_confluent, pytest.mark.slow]


class HeadOrVoter(Server):
    def software(self):
        files, binds = super().software()
        if self.name != "vote1":
            return files, binds
        return ({"etc/passwd": "root:x:0:0::/root:/bin/bash\n", "etc/group": "root:x:0:\n"},
                [bind for bind in binds if not bind.endswith("/opt/confluent")])


class TwoHeads(Room):
    NAMES = "mgt1", "mgt2", "vote1"
    SERVER = HeadOrVoter


@pytest.fixture(name="room")
def make_room():
    room = TwoHeads()
    try:
        room.boot()
        yield room
    finally:
        print("".join(server.dump() for server in room.servers.values()))
        room.close()


@pytest.mark.takes(120)
def test_with_a_server_that_only_votes_the_first_head_may_fail(room):
    mgt1, mgt2, vote1 = room.servers.values()
    enable(mgt1)
    enable(mgt2)
    mgt1.type("collective invite mgt2 | ssh mgt2 /usr/bin/collective join mgt1 -i -")
    mgt1.type("nodedefine n1-n4 collective.manager=mgt1")
    vote1.install_agent()
    (lines,) = blocks("Two head nodes", "setup.md")
    for line in lines:
        mgt1.type(line.removeprefix("[root@mgt1]# "))
    assert json.loads(vote1.type("collective status --wait --json"))["tolerated"] == 1
    mgt1.type("collective check")

    mgt1.kill()
    repeat(mgt2, "collective nodes | grep -F 'mgt2: n[1:4]'")
    assert mgt2.type("nodedefine n5") == "n5: created\n"
