"""The pages of the manual, word for word, on three members and three etcd processes."""

import base64
import os
import re
import shlex
import shutil
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.wait import holds_for, wait_until
from harness.manual.pages import literals, read_page, replay
from harness.member.agent import COMMAND, run_command


@pytest.mark.smoke
def test_three_members_form_a_collective_as_the_manual_shows(world3):
    mgt1 = world3.agent("mgt1", name="mgt1")
    mgt2 = world3.agent("mgt2", name="mgt2")
    mgt3 = world3.agent("mgt3", name="mgt3")

    page = mgt1.collective("show")
    assert (page.rc, page.out, page.err) == (0, "Collective mode not enabled on this system\n", "")

    page = mgt1.collective("invite", "mgt2")
    assert page.rc == 0
    token = page.out.rstrip("\n")
    world3.tokens.append(token)
    assert re.fullmatch(r"[A-Za-z0-9+/]+", token), "one line of base64 without padding"
    raw = base64.b64decode(token)
    assert raw.startswith(b"mgt2@") and len(raw) >= len(b"mgt2@") + 64

    page = mgt2.join(mgt1, token)
    assert page.rc == 0, page
    assert page.out in ("Success\n", "Certificate generated successfully\nSuccess\n")
    wait_until(mgt2.is_active, "mgt2 to be active")
    wait_until(lambda: mgt2.leader() == "mgt1", "mgt2 to know the leader")
    page = mgt2.collective("show")
    assert (page.rc, page.err) == (0, "")
    assert page.out == ("Quorum: True\n"
                        "Leader: mgt1\n"
                        "Active collective members:\n"
                        "    mgt2\n")

    token = mgt2.invite("mgt3")
    page = mgt3.collective("join", mgt2.server, stdin=token + "\n")
    assert page.rc == 0, page
    assert (page.out + page.err).count("Paste the invitation here: ") == 1
    assert page.out.endswith("Success\n")
    world3.settled([mgt1, mgt2, mgt3])
    for member in (mgt1, mgt2, mgt3):
        page = member.collective("show")
        assert (page.rc, page.err) == (0, "")
        assert page.out == ("Quorum: True\n"
                            "Leader: mgt1\n"
                            "Active collective members:\n"
                            "    mgt2\n"
                            "    mgt3\n"), member.title


def test_a_certificate_is_announced_only_when_there_was_none(world):
    mgt1, token = world.found()
    fresh = world.agent("fresh")
    page = fresh.join(mgt1, token)
    assert page.out == "Certificate generated successfully\nSuccess\n"
    prepared = world.agent("prepared")
    page = prepared.collective("gencert")
    assert (page.rc, page.out) == (0, "Certificate generated successfully\n")
    page = prepared.join(mgt1, mgt1.invite("mgt3"))
    assert (page.rc, page.out) == (0, "Success\n")


def test_inviting_and_joining_work_as_one_pipeline(world):
    mgt1 = world.agent("mgt1", name="mgt1")
    mgt2 = world.agent("mgt2")
    line = (f"{COMMAND} -s {mgt2.socket} join {mgt1.server} "
            f"-i $({COMMAND} -s {mgt1.socket} invite mgt2)")
    done = subprocess.run(["sh", "-c", line], capture_output=True, text=True, timeout=EVENTUALLY, check=False)
    assert done.returncode == 0, done
    assert done.stdout.endswith("Success\n")
    wait_until(mgt2.is_active, "mgt2 to be active")


def test_a_certificate_made_on_the_way_is_told_on_standard_error(world):
    mgt1 = world.agent("mgt1", name="mgt1")
    page = mgt1.collective("invite", "mgt2")
    assert page.rc == 0
    assert page.out.count("\n") == 1, "the token alone"
    assert page.err == "Certificate generated successfully\n"
    page = mgt1.collective("invite", "mgt3")
    assert page.out.count("\n") == 1
    assert page.err == ""


@pytest.mark.usefixtures("short_leases")
def test_members_that_are_gone_follow_as_offline_and_the_nonvoting_are_marked(world):
    mgt1, mgt2 = world.collective(2)
    quiet = world.add(mgt1, "mgt10", "-n")
    world.settled([mgt1, mgt2, quiet])
    assert mgt1.collective("show").out == ("Quorum: True\n"
                                           "Leader: mgt1\n"
                                           "Active collective members:\n"
                                           "    mgt2\n"
                                           "    mgt10 (nonvoting)\n")
    quiet.kill()
    wait_until(lambda: "mgt10" in mgt1.raw_show()["offline"], "mgt10 to be offline")
    assert mgt1.collective("show").out == ("Quorum: True\n"
                                           "Leader: mgt1\n"
                                           "Active collective members:\n"
                                           "    mgt2\n"
                                           "Offline collective members:\n"
                                           "    mgt10 (nonvoting)\n")


@pytest.mark.usefixtures("short_leases")
def test_a_nonvoting_member_never_leads(world):
    mgt1, _ = world.found()
    quiet = world.add(mgt1, "quiet", "-n")
    wait_until(quiet.is_active, "the non-voting member to be active")
    mgt1.kill()
    wait_until(lambda: world.leader_key() is None, "the leader key to be gone")
    holds_for(lambda: world.leader_key() is None, 5, "nobody takes the lead")
    assert quiet.collective("show").rc == 0
    mgt1.start()
    wait_until(lambda: quiet.leader() == "mgt1", "the voting member to lead again")


def test_show_outside_a_collective_says_so_and_delete_fails(world):
    alone = world.agent("alone")
    page = alone.collective("show")
    assert (page.rc, page.out, page.err) == (0, "Collective mode not enabled on this system\n", "")
    page = alone.collective("delete", "mgt2")
    assert page.rc == 1
    assert page.err == "Collective mode not enabled on this system\n"


def run_page(member, name, heading=None, events=None):
    def answer(line):
        _, out, err = run_command(*shlex.split(line), socket=member.socket)
        return out + err, err + out
    return replay(literals(read_page(name), heading), answer, events)


@pytest.fixture(name="mgt1")
def make_mgt1(world):
    mgt1, token = world.found()
    assert world.agent("mgt2").join(mgt1, token).rc == 0
    return mgt1


def test_the_commands_for_nodes_answer_as_their_page_shows(mgt1):
    assert run_page(mgt1, "docs/nodes.md") >= 15


class Trio:
    """Three members, and what happens in brackets in the pages."""

    def __init__(self, world):
        self.members = world.collective(3)
        self.world = world
        self.mgt1, self.mgt2, _ = self.members
        self.events = {"(mgt2 loses power)": self.mgt2_dies, "(mgt2 is back)": self.mgt2_returns}

    def mgt2_dies(self):
        self.mgt2.kill()
        wait_until(lambda: "mgt2" in self.mgt1.raw_show()["offline"], "mgt2 to be offline")
        wait_until(lambda: "mgt2 (offline): no nodes\n" in self.mgt1.collective("nodes").out,
                   "its nodes to have other managers")

    def mgt2_returns(self):
        self.mgt2.start()
        self.world.settled(self.members)

    def run(self, name):
        return run_page(self.mgt1, name, events=self.events)


@pytest.mark.usefixtures("short_leases")
def test_managers_follow_their_members_as_their_page_shows(world):
    trio = Trio(world)
    assert trio.run("docs/managers.md") >= 25
    assert trio.mgt1.collective("nodes").err == "", "nothing is paused any more"


def test_the_hook_of_the_manual_keeps_a_list_of_the_nodes(world):
    lines = literals(read_page("docs/hooks.md"), "Write a hook")
    script = lines[lines.index("#!/bin/sh"):lines.index("mv /run/my-nodes.new /run/my-nodes") + 1]
    first = next(i for i, line in enumerate(lines) if line.startswith("for event in "))
    links = lines[first:lines.index("done", first) + 1]
    mgt1, _ = world.found()
    home = mgt1.path("local")
    os.makedirs(os.path.join(home, "run"), mode=0o755)
    os.symlink(os.path.abspath(shutil.which(COMMAND)), os.path.join(home, "nodelist"))

    def here(text):
        return "\n".join(text).replace("/usr/local/sbin", home).replace("/run/", home + "/run/").replace(
            "/etc/collective/hooks.d", mgt1.path("hooks.d"))
    script[1:1] = [f"export PATH={home}:$PATH CONFLUENT_HOST={mgt1.socket}"]
    with open(os.open(os.path.join(home, "my-nodes"), os.O_CREAT | os.O_WRONLY, 0o755), "w", encoding="utf-8") as f:
        f.write(here(script) + "\n")
    subprocess.run(["sh", "-eu", "-c", "umask 022\n" + here(links)], check=True)

    def listed():
        with open(os.path.join(home, "run", "my-nodes"), encoding="utf-8") as f:
            return f.read().split()
    mgt1.run("nodedefine n1-n3 collective.manager=mgt1")
    wait_until(lambda: listed() == ["n1", "n2", "n3"], "the new nodes in the list")
    mgt1.run("noderemove n2")
    wait_until(lambda: listed() == ["n1", "n3"], "the list without the node that is gone")


def test_the_manual_pages_of_the_commands_for_nodes_show_what_they_print(mgt1):
    assert run_page(mgt1, "docs/man/nodedefine.8", "EXAMPLES") == 2
    assert run_page(mgt1, "docs/man/noderename.8", "EXAMPLES") == 1
    mgt1.run("nodegroupremove rack1")
    assert run_page(mgt1, "docs/man/nodegroupdefine.8", "EXAMPLES") == 2
    mgt1.run("noderemove r1u1,r1u2")
    mgt1.run("nodedefine n1,n3 groups=rack1 collective.manager=mgt1")
    mgt1.run("nodedefine n2 groups=rack1")
    assert run_page(mgt1, "docs/man/nodelist.8", "EXAMPLES") == 2
    mgt1.run("nodedefine n9 groups=compute")
    mgt1.run("noderemove n3")
    assert run_page(mgt1, "docs/man/nodegroupattrib.8", "EXAMPLES") == 3
