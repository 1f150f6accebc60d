"""collective console-log: the logs of one console from all members."""

import contextlib
import itertools
import json
import os
import pathlib
import random
import re
import shutil
import struct
import time

import pytest

from harness import EVENTUALLY
from harness.base.paths import TOP
from harness.base.wait import wait_until
from harness.confluent.confluents import followers
from harness.confluent.real import BMC_PASSWORD, BMC_USER
from harness.etcd.hosting import External
from harness.machines.confluent_machine import Room
from harness.member.agent import MEASURED
from harness.releases.released import use_released

T0 = 1700000000  # 2023-11-14 22:13:20 UTC
ATTACH, CONNECTED, ROTATION = 2, 5, 7


def folder(member):
    return pathlib.Path(member.home, "logs", "consoles")


def write(member, records, suffix="", node="n1"):
    """Appends (seconds after T0, bytes) or (seconds, bytes, event), and returns the paths of the text and the index."""
    paths = folder(member) / f"{node}{suffix}", folder(member) / f"{node}.cbl{suffix}"
    folder(member).mkdir(parents=True, exist_ok=True)
    with paths[0].open("ab", buffering=0) as text, paths[1].open("ab") as index:
        for at, data, *event in records:
            text.write(b"[11/14 22:13:20 " if event else b"")
            index.write(struct.pack(">BBIHIBBH", 16, 2 + len(event), text.tell(), len(data), T0 + at, sum(event), 0, 0))
            text.write(data + b"]" * len(event))
    return paths


def ask(member, *args, node="n1"):
    return member.collective("console-log", node, *args, env={"TZ": "CET-1"})


def texts(answer):
    return [line.split(": ", 1)[1] for line in answer.out.split("\n")[:-1]]


def log(member, *args, **kwargs):
    answer = ask(member, *args, **kwargs)
    assert (answer.rc, answer.err) == (0, "")
    return texts(answer)


def make(world, size):
    members = [world.agent(f"mgt{i + 1}", start=False, name=f"mgt{i + 1}") for i in range(size)]
    for member in members:
        member.config["hardware"] = {"logs": str(folder(member).parent)}
        member.env.update(MEASURED)
        member.start()
    for member in members[1:]:
        assert member.join(members[0], members[0].invite(member.title)).rc == 0
    world.settled(members)
    members[0].run("nodedefine n1,n1.1,n10")
    wait_until(lambda: all("n10" in member.run("nodelist") for member in members), "all to have the nodes")
    return members


@pytest.fixture(name="three", scope="module")
def make_three(shared_site):
    return make(shared_site(etcd=External(), confluent=None), 3)


@pytest.fixture(name="members")
def without_logs(three):
    for member in three:
        shutil.rmtree(folder(member).parent, ignore_errors=True)
    return three


@pytest.mark.smoke
def test_each_member_prints_all_logs_in_order_of_time(members):
    mgt1, mgt2, _ = members
    assert log(mgt1) == log(mgt1, "-n", "5") == []
    assert json.loads(ask(mgt1, "--json").out) == {"log": [], "complete": True}
    write(mgt2, [(0, b"boot\r\nKernel pa")], ".2023-11-14")
    write(mgt2, [(1, b"{}", ROTATION), (1, b"nic\r\nlast words"), (30, b"alice", ATTACH)])
    write(mgt1, [(10, b"console connected", CONNECTED), (11, b"login: "), (3600, b"oops")])
    for other in ("n1.1", "n10"):
        write(mgt1, [(5, b"another\n")], ".2023-11-14", other)
        write(mgt1, [(6, b"node\n")], node=other)
    for member in members:
        answer = ask(member)
        assert (answer.rc, answer.err, answer.out) == (0, "", (
            "2023-11-14 23:13:20 mgt2: boot\n"
            "2023-11-14 23:13:20 mgt2: Kernel panic\n"
            "2023-11-14 23:13:21 mgt2: last words\n"
            "2023-11-14 23:13:30 mgt1: [console connected]\n"
            "2023-11-14 23:13:31 mgt1: login: \n"
            "2023-11-14 23:13:50 mgt2: [connection by alice]\n"
            "2023-11-15 00:13:20 mgt1: oops\n"))
    assert log(mgt2, node="n1.1") == ["another", "node"]
    mgt2.process.wait_for_line("audit: collective console_log")


def test_logs_of_one_second_are_in_the_order_of_rotation(members):
    suffixes = [".2023-11-13", ".2023-11-14.2", ".2023-11-14.1", ".2023-11-14", ".10", ".2", ".1", ""]
    for suffix in sorted(suffixes):
        write(members[0], [(0, suffix.encode() + b"\n")], suffix)
    assert log(members[0]) == suffixes


def test_the_latest_lines_are_those_of_all_members(members):
    choice = random.Random(1)
    for i in range(600):
        write(choice.choice(members), [(i, b"line "), (i, b"%d\r\n" % i)], [".3", ".2", ""][i // 200])
    lines = [f"line {i}" for i in range(600)]
    for count in (0, 1, 2, 8, 201, 599, 600, 601):
        assert log(members[0], "-n", str(count)) == lines[-count:]
    assert log(members[0], "-n", "20", "--since", f"@{T0 + 590}") == lines[590:]


def test_since_and_wrong_arguments(members):
    mgt1 = members[0]
    write(members[1], [(39, b"a\n"), (40, b"b\n"), (int(time.time()) - T0 - 3600, b"c\n")])
    for since in ("2023-11-14 23:14", "2023-11-14T23:14:00", "2023-11-14T22:14Z", "2023-11-14 17:14:00 -0500",
                  "2023-11-14 22:14:00 UTC"):
        assert log(mgt1, "--since", since) == ["b", "c"], since
    assert log(mgt1, "--since", "2h") == log(mgt1, "--since", "2023-11-15") == ["c"]
    assert log(mgt1, "--since", "30m") == log(mgt1, "--since", "23:59") == []
    for since in ("", "20231114", "2023-02-30", "23-11-14", "25:00", "2023-11-14 x"):
        assert ask(mgt1, "--since", since).rc == 2, since
    assert ask(mgt1, "-n", "-1").rc == ask(mgt1, node="n1,n10").rc == 2
    assert ask(mgt1, node="n2").err == "unknown node n2\n"
    assert "../audit" in mgt1.ask("console_log", node="../audit")["error"]


def test_control_characters_are_harmless(members):
    data = ("\x1b[2J\x1b[1;31mred\x1b(B\x1b]0;title\a\x1b[5;1Hnext\r\r\n"
            "a\tb\0\b\a\x7f\x9b\u202eé\n\rshown\rtoo\n\n\x1b]52;endless\n").encode() + b"\xff\xc3\n"
    long = "x" * 4095 + "€"
    write(members[1], [(0, bytes([byte])) for byte in data] + [(0, f"{long}y".encode()), (0, b"\x1bc\n", ATTACH)])
    assert log(members[0]) == ["red", "next", "a       ???é", "shown", "too", "", "", "??", long, "y",
                               "[connection by ?c?]"]
    write(members[1], [(1, random.Random(1).randbytes(65535))])
    assert not re.search("[\0-\x1f\x7f-\x9f]", "".join(log(members[0])))


def test_corrections_are_applied_but_no_message_is_overwritten(members):
    write(members[0], [(0, b"\x1b[9;1Hin 15 s\x1b[9;4H14\x1b[9;4H13")])
    assert log(members[0]) == ["in 15 s", "in 14 s", "in 13 s"]


# The serial port of QEMU with Debian 12's firmware. Each "reboot" was typed with two corrections.
RECORDINGS = {
    "ovmf-shell": ["UEFI Interactive Shell v2.2", "Shell> echo reboot", "reboot"],
    "ovmf-setup": ["Shell> exit", "   Select Language            <Standard English>", " > Device Manager",
                   " > Boot Manager", "   Continue", "  ^v=Move Highlight", f"+{'-' * 78}+"],
    "grub": [f" +{'-' * 76}+", "  *Install compute node", "   Rescue system", "  *Rescue system",
             "grub> echo reboot", "grub> exit"],
    "ipxe": ["iPXE> echo reboot", "  mac............ 52:54:00:12:34:56", "iPXE> exit", "No bootable device."],
}


@pytest.mark.parametrize("name", RECORDINGS)
def test_firmware_and_boot_loaders_are_readable(members, name):
    data = (TOP / "tests/fuzz/corpus/console" / name).read_bytes()
    write(members[1], [(0, data[i:i + 7]) for i in range(0, len(data), 7)])
    lines = log(members[0])
    rest = iter(lines)
    assert [line for line in RECORDINGS[name] if line not in rest] == []
    assert [line for line in lines if "?" in line or len(line) > 80 and not line.startswith("BdsDxe")] == []
    for count in (1, 5, 20):
        assert log(members[0], "-n", str(count)) == lines[-count:]


def test_since_takes_the_earlier_of_a_repeated_time(members):
    zone, since, at = "CET-1CEST,M3.5.0,M10.5.0/3", "2023-10-29 02:30", 1698539400
    write(members[0], [(at - T0 - 1, b"a\n"), (at - T0, b"b\n")])
    assert texts(members[0].collective("console-log", "n1", "--since", since, env={"TZ": zone})) == ["b"]


@pytest.mark.parametrize("sharing", [2, 3])
def test_a_line_on_shared_storage_is_printed_once(members, sharing):
    shared = write(members[0], [(2, b"same\nsame\n")], ".1") + write(members[0], [(3, b"a\n"), (3, b"b\nc\n")])
    for member in members[1:]:
        write(member, [(1, b"own\n")], ".2")
    for member in members[1:sharing]:
        for path in shared:
            os.link(path, folder(member) / path.name)
    for count in range(9):
        assert log(members[2], "-n", str(count)) == ["own", "own", "same", "same", "a", "b", "c"][-count:]


def test_the_latest_lines_of_a_growing_shared_log_have_no_gap(members):
    numbers = itertools.count()
    for path in write(members[0], [(0, b"%d\n" % next(numbers)) for _ in range(10)]):
        for member in members[1:]:
            folder(member).mkdir(parents=True, exist_ok=True)
            os.link(path, folder(member) / path.name)
    for _ in range(5):
        with members[2].spawn("console-log", "n1", "-n", "10") as command:
            while command.poll() is None:
                write(members[0], [(0, b"%d\n" % next(numbers))])
            lines = [int(line.split()[-1]) for line in command.stdout]
        assert lines == list(range(lines[0], lines[0] + 10))


def test_root_reads_the_log_of_a_node_that_is_gone(members):
    mgt1 = members[0]
    write(members[1], [(0, b"last words\n")], node="gone")
    for command in ("noderemove gone", "noderename gone other"):
        mgt1.run("nodedefine gone")
        mgt1.run(command)
        assert log(mgt1, node="gone") == ["last words"]
    assert log(mgt1, "--since", "1h", node="gone") == []
    answer = ask(mgt1, "--json", node="gon")
    assert (answer.rc, answer.out, answer.err) == (1, "", "unknown node gon\n")


@pytest.mark.parametrize("suffix", [".old", ".0", "-2023-11-14", "~", "." + "x" * 99])
def test_a_log_with_any_suffix_is_read_or_named(members, suffix):
    mgt1 = members[0]
    text, index = write(mgt1, [(0, b"a\n")], suffix)
    write(mgt1, [(1, b"b\n")])
    for other in ("n1-bmc", "n1.cblx"):
        write(mgt1, [(0, b"other\n")], suffix, other)
    assert log(mgt1) == ["a", "b"]
    index.unlink()
    answer = ask(mgt1)
    assert (answer.rc, texts(answer)) == (1, ["b"]) and f"{text} was skipped because it has no index" in answer.err


@pytest.mark.needs("root")
def test_logdirectory_and_the_default_folder_are_one_log(world):
    mgt1 = world.agent("mgt1", start=False, name="mgt1")
    default, settings = pathlib.Path(mgt1.home, "var-log/confluent"), pathlib.Path(mgt1.home, "service.cfg")
    write(mgt1, [(0, b"0\n")], ".1")
    write(mgt1, [(1, b"1\n"), (2, b"2\n")])
    shutil.copytree(folder(mgt1).parent, default)
    for times in ((3, 6, 7), (4, 5, 8)):
        write(mgt1, [(at, b"%d\n" % at) for at in times])
        # The two folders change places.
        replace(default, folder(mgt1).parent.rename)
        default.with_name("elsewhere").rename(folder(mgt1).parent)
    mgt1.enter = ["unshare", "--mount", "sh", "-ec", 'mount -n --bind "$0" /var/log; exec "$@"', str(default.parent)]
    mgt1.config["hardware"] = {"folder": mgt1.home}
    mgt1.start()
    mgt1.invite("mgt2")
    mgt1.run("nodedefine n1")
    assert log(mgt1) == list("012458")
    settings.write_text(f"[globals]\r\nLogDirectory: {folder(mgt1).parent}/ \r\n", "ascii")
    for count in range(11):
        assert log(mgt1, "-n", str(count)) == list("012345678")[-count:]
    settings.write_text("[globals]\nlogdirectory = logs\n", "ascii")
    answer = ask(mgt1)
    assert (answer.rc, texts(answer)) == (1, list("012458")) and "invalid logdirectory 'logs'" in answer.err


def replace(path, make_other):
    path.rename(path.with_name("elsewhere"))
    make_other(path)


DAMAGE = {
    "no index": (lambda text, index: index.unlink(), ""),
    "no text": (lambda text, index: text.unlink(), ""),
    "empty index": (lambda text, index: os.truncate(index, 0), ""),
    "noise": (lambda text, index: index.write_bytes(random.Random(1).randbytes(9999)), ""),
    "short index": (lambda text, index: os.truncate(index, 24), "b"),
    "short text": (lambda text, index: os.truncate(text, 3), "bc"),
    "torn record": (lambda text, index: index.write_bytes(index.read_bytes()[:21] + index.read_bytes()[32:]), "bd"),
    "wrong time": (lambda text, index: index.write_bytes(
        index.read_bytes().replace(struct.pack(">I", T0 + 1), b"\xff" * 4)), "cd"),
    "linked text": (lambda text, index: replace(text, lambda path: path.symlink_to("elsewhere")), ""),
    "linked index": (lambda text, index: replace(index, lambda path: path.symlink_to("elsewhere")), ""),
    "fifo": (lambda text, index: replace(index, os.mkfifo), ""),
}


@pytest.mark.parametrize("kind", DAMAGE)
def test_a_damaged_file_costs_only_its_own_lines(members, kind):
    damage, left = DAMAGE[kind]
    write(members[1], [(0, b"a\n")], ".3")
    damage(*write(members[1], [(1, b"b\n"), (2, b"c\n"), (3, b"d\n")], ".2"))
    write(members[1], [(4, b"e\n")])
    for args in ((), ("-n", "9")):
        answer = ask(members[0], *args)
        assert (answer.rc, texts(answer)) == (1, ["a", *left, "e"])
        assert re.fullmatch(r"Warning: mgt2: .*/n1(\.cbl)?\.2\b.*\n", answer.err)


@pytest.mark.parametrize("suffix", [".2.gz", ".2023-11-14.xz", ".2023-11-14.1.zst", "-20231114.gz"])
def test_a_compressed_log_is_named_if_its_lines_are_wanted(members, suffix):
    mgt1, mgt2, _ = members
    for path in write(mgt2, [(0, b"old\n")], suffix):
        os.utime(path, (T0, T0))
    write(mgt2, [(10, b"new\n")] * 9)
    for args in ((), ("-n", "10")):
        answer = ask(mgt1, *args)
        assert (answer.rc, texts(answer)) == (1, ["new"] * 9)
        assert re.fullmatch(f"Warning: mgt2: .*/n1{suffix} was skipped because it is compressed.*\n", answer.err)
    assert log(mgt1, "--since", f"@{T0 + 1}") == ["new"] * 9
    assert log(mgt1, "-n", "1") == ["new"]
    assert log(mgt1, node="n10") == []


@pytest.mark.needs("root")
def test_confluents_user_gets_no_file_of_root(members):
    mgt1 = members[0]
    for path in (*write(mgt1, [(0, b"own\n")], ".2"), folder(mgt1)):
        os.chown(path, 65534, 65534)
        path.chmod(0o700)
    write(mgt1, [(1, b"of root\n")])[0].chmod(0o600)
    answer = ask(mgt1)
    assert texts(answer) == ["own"] and "its owner differs" in answer.err
    replace(folder(mgt1), lambda path: path.symlink_to("elsewhere"))
    answer = ask(mgt1)
    assert texts(answer) == [] and "links are not followed" in answer.err


def bulk(megabytes):
    """1,000 lines in each."""
    return ((i, (b"x" * 999 + b"\n") * 50) for i in range(20 * megabytes))


def peak_kib(member):
    return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{member.process.pid}/status").read_text())[1])


def has_open_log(member):
    return any("/consoles" in os.path.realpath(fd) for fd in pathlib.Path(f"/proc/{member.process.pid}/fd").iterdir())


def test_a_slow_reader_costs_no_memory_and_misses_no_rotated_log(members):
    mgt1, mgt2, _ = members
    write(mgt2, bulk(2), ".2023-11-14", "n10")
    log(mgt1, node="n10")
    before = [peak_kib(member) for member in members]
    write(mgt2, bulk(40), ".2023-11-14")
    current = write(mgt2, [(9000, b"last\n")])
    with mgt1.spawn("console-log", "n1") as command:
        command.stdout.readline()
        assert log(mgt1, "-n", "1") == ["last"]
        for path in current:
            path.rename(f"{path}.2023-11-15")
        write(mgt2, [(9001, b"later\n")])
        assert [line[-5:] for line in command.stdout] == ["xxxx\n"] * 39999 + ["last\n"]
        assert command.wait() == 0
    assert max(peak_kib(member) - kib for member, kib in zip(members, before)) < 20000


def test_reading_ends_with_the_command(members):
    for member in members:
        write(member, bulk(4))
    with members[0].spawn("console-log", "n1") as command:
        command.stdout.readline()
        assert all(map(has_open_log, members))
        command.kill()
    wait_until(lambda: not any(map(has_open_log, members)), "the logs to be closed")


def test_members_that_cannot_be_asked_are_named(world):
    mgt1, mgt2 = make(world, 2)
    write(mgt1, [(9000, b"here\n")])
    write(mgt2, bulk(4))
    with mgt1.spawn("console-log", "n1") as command:
        command.stdout.readline()
        assert mgt2.term() == 0
        out, err = command.communicate(timeout=EVENTUALLY)
    assert out.endswith("mgt1: here\n") and err.startswith("Warning: mgt2: the rest of its log is missing: ")
    answer = ask(mgt1, "-n", "1")
    assert (answer.rc, texts(answer)) == (1, ["here"])
    assert answer.err.startswith("Warning: mgt2: could not be queried: ")
    assert json.loads(ask(mgt1, "--json").out) == {
        "log": [{"at": T0 + 9000, "member": "mgt1", "text": "here"}], "complete": False}
    use_released(mgt2).start()
    world.settled([mgt1, mgt2])
    assert log(mgt1, "-n", "2") == log(mgt2, "-n", "2") == ["x" * 999, "here"]


@pytest.mark.usefixtures("short_leases")
def test_it_needs_no_quorum(world):
    mgt1, mgt2 = make(world, 2)
    write(mgt2, [(0, b"there\n")])
    for member in (mgt1, mgt2):
        member.network("blackhole")
    mgt1.loses_quorum()
    assert log(mgt1) == ["there"]


def rotate_logs(server):
    settings = pathlib.Path(server.folder, "service.cfg")
    settings.write_text(re.sub("logdirectory = .*", r"\g<0>/moved", settings.read_text("ascii")), "ascii")
    with open(settings, "a", encoding="ascii") as f:
        f.write(f"[log]\nwhen = {'D' if server.title == 'mgt1' else 'S'}\nmax_bytes = 8192\nbackup_count = 999\n")


@pytest.mark.confluent
@pytest.mark.real_confluent
@pytest.mark.takes(60)
def test_what_confluent_has_written_and_rotated(new_site):
    """mgt1 rotates by size, and mgt2 by time. Their logdirectory is not confluent's default."""
    site = new_site(confluent=followers(rotate_logs)).start(2)
    agent, expected = site.agents[0], []

    def is_logged_by(server):
        site.confluents.serial.print("ready")
        return f"{server}: ready" in ask(agent, "-n", "3").out

    for server, rounds in zip(site.servers, (5, 2)):
        site.run(f"nodeattrib n1 collective.manager={server}")
        wait_until(lambda s=server: is_logged_by(s), f"{server} to log the console", every=1)
        for _ in range(rounds):
            line = f"line {len(expected)} " + "é" * 900
            site.confluents.serial.print(f"\x1b[1m{line}\x1b[0m")
            expected.append(f"{server}: {line}")
            wait_until(lambda: expected[-1] in ask(agent, "-n", "3").out, "the line", every=0.3)
        assert list(server.confluent.logs.glob("moved/consoles/n1.cbl.*"))
    for member in site.agents:
        answer = ask(member)
        assert (answer.rc, answer.err) == (0, "") and "mgt2: [console connected]" in answer.out
        assert re.findall(r"mgt.: line .*", answer.out) == expected and "previouslogfile" not in answer.out


@pytest.mark.real_confluent
@pytest.mark.takes(60)
def test_a_single_server_under_systemd_reads_the_files_of_confluents_user():
    with contextlib.closing(Room()) as room:
        room.NAMES = ("mgt1",)
        room.boot()
        server = room.servers["mgt1"]
        server.type("systemctl start confluent")
        wait_until(lambda: server.login("nodelist")[0] == 0, "confluent to answer", every=1)
        server.install_agent()
        server.type("/usr/bin/collective hardware enable --yes")
        server.type(f"nodedefine n1 console.method=ipmi bmc={room.bmc()} bmcuser={BMC_USER} bmcpass={BMC_PASSWORD}")

        def is_logged():
            room.serial.print("last words")
            return "mgt1: last words" in server.type("/usr/bin/collective console-log n1 -n 3")
        wait_until(is_logged, "the line", every=1)
        assert server.type("stat -c '%U %a' /var/log/confluent/consoles") == "confluent 700\n"
