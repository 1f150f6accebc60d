"""A name service or a disk that hangs costs no lease: nothing on the loop waits for either."""

import os

import pytest

from harness import EVENTUALLY
from harness.base.required import missing
from harness.base.wait import holds_for, wait_until
from harness.member.reader import as_reader
from harness.member.wire import Session

SLOW_HOST = os.environ.get("SLOW_HOST")


@pytest.fixture(autouse=True)
def preloaded():
    if not SLOW_HOST:
        missing("`make check-e2e` builds what is preloaded")


class Host:
    """What the agents' host has to do with its name service and its disk."""

    def __init__(self, world):
        self.names, self.disk, self.witness = (
            os.path.join(world.folder, name) for name in ("names-hang", "disk-hangs", "witness"))
        self.env = {"LD_PRELOAD": SLOW_HOST, "SLOW_HOST_NAMES": self.names,
                    "SLOW_HOST_DISK": self.disk, "SLOW_HOST_WITNESS": self.witness}
        options = os.environ.get("ASAN_OPTIONS", "")
        self.env["ASAN_OPTIONS"] = f"{options}:verify_asan_link_order=0".lstrip(":")

    def hang(self, path):
        with open(path, "w", encoding="ascii"):
            pass

    def seen(self):
        if not os.path.exists(self.witness):
            return []
        with open(self.witness, encoding="ascii") as f:
            return sorted(set(f.read().split()))


@pytest.fixture(name="host")
def slow_host(world):
    made = Host(world)
    yield made
    for path in (made.names, made.disk):
        if os.path.exists(path):
            os.unlink(path)


def start_on(host, member):
    member.env.update(host.env)
    member.restart()
    wait_until(member.is_active, f"{member.title} to be back")


def reload(member, said):
    since = len(member.process.lines)
    member.write_config()
    member.process.signal(1)
    member.process.wait_for_line(said, since=since)


@pytest.mark.usefixtures("short_leases")
def test_a_reload_does_not_wait_for_the_name_service(world, host):
    (mgt1,) = world.collective(1)
    start_on(host, mgt1)
    lease = world.etcd.get(world.key("active/mgt1")).create_revision
    host.hang(host.names)
    mgt1.config["api"] = {"read_group": "nogroup"}
    reload(mgt1, "api.read_group")
    holds_for(mgt1.is_active, 2 * mgt1.ttl, "it is active, and answers")
    assert world.etcd.get(world.key("active/mgt1")).create_revision == lease
    os.unlink(host.names)
    assert host.seen() == []


def test_a_start_does_not_wait_for_the_name_service(world, host):
    (mgt1,) = world.collective(1)
    mgt1.config["api"] = {"read_group": "nogroup"}
    host.hang(host.names)
    start_on(host, mgt1)
    mgt1.process.wait_for_line("the name service has not answered yet")
    since = len(mgt1.process.lines)
    assert mgt1.term() == 0, "it does not wait at its end either"
    assert "name service" not in "\n".join(t for _, t in mgt1.process.lines[since:])


@pytest.mark.needs("root")
def test_a_reader_needs_no_name_service(world, host):
    world.options["api"] = {"read_group": "nogroup"}
    (mgt1,) = world.collective(1)
    for folder in (world.folder, mgt1.home):
        os.chmod(folder, 0o711)
    start_on(host, mgt1)
    mgt1.run("nodedefine n1")
    host.hang(host.names)

    def ask():
        with Session(mgt1.socket, EVENTUALLY) as session:
            return [session.ask("retrieve", "/nodes/"), session.ask("delete", "/nodes/n1")]
    listed, refused = as_reader(ask)
    assert listed == [{"item": {"href": "n1/"}}] and "name service" in refused[0]["error"]
    assert mgt1.run("nodelist") == "n1\n" and host.seen() == []


def test_a_group_that_is_not_there_is_told_and_keeps_nobody_from_starting(world):
    (mgt1,) = world.collective(1)
    mgt1.config["api"] = {"read_group": "nosuchgroup"}
    mgt1.restart()
    mgt1.process.wait_for_line(
        "group 'nosuchgroup' does not exist on this system (groupadd nosuchgroup)")
    wait_until(mgt1.is_active, "it to be active")


@pytest.mark.usefixtures("short_leases")
def test_a_disk_that_hangs_does_not_stop_the_loop(world, host):
    (mgt1,) = world.collective(1)
    start_on(host, mgt1)
    host.hang(host.disk)
    invite = mgt1.spawn("invite", "mgt2")
    world.etcd.put(world.key("nodes/n1/groups"), "")
    holds_for(mgt1.is_active, 2 * mgt1.ttl, "it is active, and answers")
    assert invite.poll() is None, "an invitation is given out when it is on the disk"
    os.unlink(host.disk)
    assert invite.wait(EVENTUALLY) == 0
    world.tokens.append(invite.communicate()[0].strip())


@pytest.mark.usefixtures("short_leases")
def test_an_agent_that_is_told_to_end_while_it_adopts_ends(world, host):
    (mgt1,) = world.collective(1)
    start_on(host, mgt1)
    host.hang(host.disk)
    invite = mgt1.spawn("invite", "mgt9")
    wait_until(lambda: "mgt9" in mgt1.collective("invite", "--list").out, "a write to be under way")
    world.cluster.members[0].replace()
    wait_until(lambda: not mgt1.raw_show()["quorum"], "the other cluster to be noticed")
    adopt = mgt1.session()
    adopt.send({"collective": {"operation": "adopt"}})
    mgt1.raw_show()
    mgt1.process.expected_exit = True
    mgt1.process.signal(15)
    mgt1.process.wait_for_line("stopping")
    os.unlink(host.disk)
    assert "stopping" in adopt.receive()["collective"]["error"]
    assert mgt1.process.ended(10) == 0
    adopt.close()
    world.tokens.append(invite.communicate(timeout=EVENTUALLY)[0].strip() or "none was given out")


def test_nothing_on_the_loop_asks_for_names_or_waits_for_a_disk(world, host):
    """What members do in a life, with a witness."""
    mgt1, mgt2 = world.collective(2)
    start_on(host, mgt1)
    start_on(host, mgt2)
    mgt3 = world.agent("mgt3", start=False)
    mgt3.env.update(host.env)
    mgt3.start()
    assert mgt3.join(mgt1, mgt1.invite("mgt3")).rc == 0
    members = [mgt1, mgt2, mgt3]
    world.settled(members)
    world.etcd.put(world.key("nodes/n1/groups"), "")
    for member in members:
        member.config["failover"] = {"delay": 7}
        reload(member, "failover.delay")
        assert member.collective("gencert").rc == 0
    assert mgt2.collective("rekey").rc == 0
    assert world.settled(members).collective("resign").rc == 0
    assert mgt3.collective("adopt").rc == 1
    world.settled(members)
    assert host.seen() == []


def test_a_slow_worker_can_use_openssl_while_the_agent_exits(world, host):
    (member,) = world.collective(1)
    host.env["SLOW_HOST_EXIT"] = "1"
    start_on(host, member)
    assert member.term() == 0
