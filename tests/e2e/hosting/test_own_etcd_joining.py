"""A server that has configured no etcd, from its first node to its place in a collective."""

import json
import os
import re
import signal
import socket
import subprocess
import threading

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.etcd import detached
from harness.etcd.hosting import BuiltIn
from harness.network.networks import Namespaces
from harness.standins.standin import StandIn

STANDALONE = "Collective mode not enabled on this system"


def listening(address, port):
    try:
        with socket.create_connection((address, port), 2):
            return True
    except ConnectionRefusedError:
        return False


# ---- a server alone ----


def test_a_join_waits_for_a_founding_that_is_under_way(new_site):
    site = new_site(confluent=None)
    mgt1, token = site.found()
    mgt2 = site.agent("mgt2", name="mgt2")
    with mgt2.session() as session:
        session.send({"collective": {"operation": "invite", "name": "mgt3"}})
        mgt2.process.wait_for_line("builtin: idle -> starting")
        answer = mgt2.join(mgt1, token)
    assert answer.rc == 0, answer
    site.settled([mgt1, mgt2])


@pytest.mark.smoke
def test_a_single_server_has_nodes_and_no_collective(new_site):
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1")
    assert mgt1.run("nodelist") == mgt1.run("nodelist everything") == mgt1.run("nodeattrib everything") == ""
    assert mgt1.run("nodegrouplist") == "everything\n"
    assert "n1 not a recognized node" in mgt1.request("retrieve", "/noderange/n1/nodes/")[0]["error"]
    assert not mgt1.etcd.config, "reading founds nothing"
    assert mgt1.run("nodedefine n1-n4") == "n1: created\nn2: created\nn3: created\nn4: created\n"
    for _ in range(2):
        assert mgt1.run("nodelist") == "n1\nn2\nn3\nn4\n"
        assert mgt1.collective("show").out == STANDALONE + "\n"
        for command in ("resign", "history", "delete mgt2", "plan", "pause"):
            answer = mgt1.collective(*command.split())
            assert answer.rc == 1 and STANDALONE in answer.err, answer
        wait_until(lambda: mgt1.ask("hardware")["writable"], "its nodes to be writable")
        assert mgt1.ask("hardware")["nodes"] == 4
        assert listening(mgt1.config["member"]["address"], mgt1.port), "members may call a server from an image"
        mgt1.run("nodeattrib n1 location.u=3")
        mgt1.restart()
    mgt1.run("noderemove n4")
    assert mgt1.history("removed") == ["removed: 1 node (n4) was removed by root on mgt1"]


def test_a_single_server_says_why_nothing_can_be_changed(new_site):
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1")
    mgt1.run("nodedefine n1")
    wait_until(lambda: os.path.exists(os.path.join(mgt1.state_dir, "copy", "db")), "the copy on disk")
    mgt1.term()
    detached.kill(mgt1.home)
    os.rename(mgt1.etcd_path("data"), mgt1.etcd_path("kept"))
    mgt1.start()
    wait_until(lambda: "etcd has no data" in str(mgt1.request("create", "/nodes/", {"name": "n2"})),
               "the reason to be told")


def test_a_backup_may_be_the_first_thing_that_a_server_gets(new_site, tmp_path):
    site = new_site(confluent=None)
    mgt1, mgt2 = (site.agent(title, name=title) for title in ("mgt1", "mgt2"))
    mgt1.run("nodedefine n1-n2 location.u=7")
    folder = str(tmp_path / "backup")
    for member, command in ((mgt1, "dump --unprotected"), (mgt2, "restore")):
        answer = member.collective(*command.split(), folder)
        assert answer.rc == 0, answer
    assert mgt2.run("nodeattrib n1-n2 location.u") == "n1: location.u: 7\nn2: location.u: 7\n"


def test_many_first_changes_found_one_collective(new_site):
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1")
    threads = [threading.Thread(target=mgt1.run, args=(f"nodedefine n{n}",)) for n in range(8)]
    token = []
    threads.append(threading.Thread(target=lambda: token.append(mgt1.invite("mgt2"))))
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert mgt1.run("nodelist").split() == [f"n{n}" for n in range(8)]
    assert token and len(re.findall("founded collective", mgt1.text)) == 1


def test_a_server_named_localhost_founds_nothing(new_site):
    mgt1 = new_site(confluent=None).agent("mgt1", name="localhost")
    frames = mgt1.request("create", "/nodes/", {"name": "n1"})
    assert "hostnamectl set-hostname" in frames[0]["error"]
    assert not mgt1.etcd.config


def test_a_single_server_that_is_called_otherwise_is_told_its_name_and_keeps_its_nodes(new_site):
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1")
    mgt1.run("nodedefine n1")
    mgt1.config["member"]["name"] = "mgt9"
    mgt1.restart()

    def told():
        (frame, *_) = mgt1.request("create", "/nodes/", {"name": "n2"})
        assert "joined as mgt1: set member.name" in frame.get("error", ""), frame
        return True
    wait_until(told, "it to be told", every=0.2)
    mgt1.config["member"]["name"] = "mgt1"
    mgt1.restart()
    mgt1.run("nodedefine n2")
    assert mgt1.run("nodelist") == "n1\nn2\n"


def test_beside_confluents_own_database_nothing_is_founded(new_site):
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1", start=False)
    os.makedirs(mgt1.path("cfg"), exist_ok=True)
    with open(mgt1.path("cfg", "globals"), "w", encoding="ascii"):
        pass
    mgt1.start()
    assert mgt1.request("retrieve", "/nodes/")[0]["error"] == STANDALONE, "confluent may have nodes"
    assert mgt1.request("create", "/nodes/", {"name": "n1"})[0]["error"] == STANDALONE
    assert not mgt1.etcd.config


def test_a_port_that_is_in_use_is_named(new_site):
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1")
    with socket.create_server((mgt1.config["member"]["address"], 13002)):
        error = mgt1.request("create", "/nodes/", {"name": "n1"})[0]["error"]
        assert "13002" in error and "etcd.client_port" in error
    mgt1.run("nodedefine n1")


def test_an_etcd_that_was_configured_since_the_start_is_not_ignored(new_site):
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1")
    mgt1.config["etcd"]["endpoints"] = ["http://127.0.0.1:1"]
    mgt1.write_config()
    error = mgt1.request("create", "/nodes/", {"name": "n1"})[0]["error"]
    assert "restart collectived" in error, error
    assert not mgt1.etcd.config


def test_an_interrupted_founding_goes_on(new_site):
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1")
    with mgt1.session() as session:
        session.send({"operation": "create", "path": "/nodes/", "parameters": {"name": "n1"}})
        wait_until(lambda: mgt1.etcd.running, "etcd to be started", every=0.01)
        mgt1.kill()
    mgt1.start()
    mgt1.run("nodedefine n2")
    assert "n2\n" in mgt1.run("nodelist")
    assert len(list(detached.find(mgt1.home, detached.ETCD))) == 1


def test_a_server_that_begins_anew_is_not_in_its_own_way(new_site):
    """etcd goes on without the agent, also when the bundle is removed."""
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1")
    mgt1.run("nodedefine n1")
    mgt1.term()
    os.remove(mgt1.path("cfg", "collective"))
    mgt1.start()
    mgt1.run("nodedefine n2")
    assert mgt1.run("nodelist") == "n2\n"


def test_the_nodes_of_a_single_server_are_its_own_before_and_after_the_invitation(new_site):
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1", start=False)
    path = os.path.join(mgt1.home, "hardware", "api.sock")
    mgt1.config["hardware"] = {"socket": path}
    program = StandIn(path)
    mgt1.start()
    mgt1.run("nodedefine n1-n2")
    mgt1.run("nodeattrib n2 collective.manager=mgt9")

    def served(names):
        frames = mgt1.request("retrieve", "/noderange/n1-n2/power/state")
        return sorted(n for f in frames for n, v in f.get("databynode", {}).items() if "state" in v) == names
    wait_until(lambda: served(["n1", "n2"]), "both nodes to have power")
    mgt1.invite("mgt2")
    assert "n1: collective.manager: mgt1" in mgt1.run("nodeattrib n1 collective.manager")
    assert served(["n1"]) and "n1" in program.nodes()


# ---- joining ----


def test_a_server_without_etcd_joins_and_is_told_what_to_install(new_site):
    site = new_site(confluent=None)
    mgt1, token = site.found()
    mgt2 = site.agent("mgt2", start=False)
    mgt2.config["etcd"]["program"] += "-that-is-missing"
    mgt2.start()
    answer = mgt2.join(mgt1, token)
    assert answer.rc == 0 and answer.out.endswith("Success\n"), answer
    assert "mgt2 can't host the" in answer.err and "etcd-server" in answer.err
    site.settled([mgt1, mgt2])
    mgt2.run("nodedefine n1")


@pytest.mark.slow
def test_a_server_whose_etcd_is_too_old_is_named(new_site):
    site = new_site(etcd=BuiltIn(installed=["3.5", "default"]), confluent=None)
    mgt1, token = site.found()
    mgt2 = site.agent("mgt2")
    answer = mgt2.join(mgt1, token)
    assert answer.rc == 0 and "too old" in answer.err, answer
    site.settled([mgt1, mgt2])
    wait_until(lambda: "mgt2 can't host the" in mgt1.collective("show").err, "show to name mgt2")


def test_the_command_for_the_firewall_opens_what_a_join_needs(new_site):
    """Until then nothing has changed."""
    site = new_site(network=Namespaces(), confluent=None)
    mgt1, token = site.found()
    mgt2 = site.agent("mgt2")
    subprocess.run([*mgt2.host.enter, "nft", "-f", "-"], check=True, text=True, input="""
        table inet filter {
            chain input {
                type filter hook input priority 0; policy drop
                iifname "lo" accept
                ct state established,related accept
            }
        }""")
    answer = mgt2.join(mgt1, token)
    assert answer.rc == 1, answer
    told = re.search(r"port 1300\d of mgt2 can't be reached from mgt1 at 10\.77\.0\.2 .*; on this server: (nft .*)", answer.err)
    assert told, answer
    assert mgt1.raw_show()["offline"] == [] and mgt1.raw_show()["active"] == []
    # the file for the next boot is this machine's own
    subprocess.run([*mgt2.host.enter, "sh", "-c", re.sub(r" >> \S+", "", told.group(1))], check=True)
    answer = mgt2.join(mgt1, token)
    assert answer.rc == 0, answer
    site.settled([mgt1, mgt2])


def test_a_database_out_of_reach_is_named_before_anything_has_changed(new_site):
    """The member that is asked does not keep it."""
    site = new_site(network=Namespaces(), confluent=None)
    mgt1, token = site.found()
    mgt2 = site.agent("mgt2", start=False)
    mgt2.config["etcd"]["program"] += "-that-is-missing"
    mgt2.start()
    assert mgt2.join(mgt1, token).rc == 0
    site.settled([mgt1, mgt2])
    mgt3 = site.agent("mgt3")
    token = mgt2.invite("mgt3")
    site.wire.between([mgt1.host], [mgt3.host], down=True)
    answer = mgt3.join(mgt2, token)
    assert answer.rc == 1 and f"cannot connect to {mgt1.host.ip} port 13002" in answer.err, answer
    assert mgt2.raw_show()["offline"] == []
    site.wire.between([mgt1.host], [mgt3.host])
    answer = mgt3.join(mgt2, token)
    assert answer.rc == 0, answer


def test_a_server_with_nodes_keeps_them_until_it_may_discard_them(new_site):
    site = new_site(confluent=None)
    mgt1, token = site.found()
    mgt2 = site.agent("mgt2", name="mgt2")
    mgt2.run("nodegroupdefine racks")
    answer = mgt2.join(mgt1, token)
    assert answer.rc == 1 and "1 group of its own" in answer.err and "--discard" in answer.err, answer
    mgt2.run("nodedefine s1-s3")
    answer = mgt2.join(mgt1, token)
    assert answer.rc == 1 and "3 nodes and 1 group of its own" in answer.err, answer
    # a join that fails changes nothing
    answer = mgt2.collective("join", mgt1.server, "--discard", "-i", token[:-8] + "AAAAAAAA")
    assert answer.rc == 1, answer
    assert mgt2.run("nodelist") == "s1\ns2\ns3\n"
    answer = mgt2.collective("join", mgt1.server, "--discard", "-i", token)
    assert answer.rc == 0 and answer.out.endswith("Success\n"), answer
    folder = re.search("dumped 3 nodes and .* to (.*)", answer.out).group(1)
    with open(os.path.join(folder, "main.json"), encoding="utf-8") as f:
        assert sorted(json.load(f)["nodes"]) == ["s1", "s2", "s3"]
    site.settled([mgt1, mgt2])
    assert mgt2.run("nodelist") == "" and "racks" not in mgt2.run("nodegrouplist")
    answer = mgt2.collective("restore", folder)
    assert answer.rc == 0, answer
    wait_until(lambda: mgt1.run("nodelist") == "s1\ns2\ns3\n" and "racks" in mgt1.run("nodegrouplist"),
               "mgt1 to have what was restored on mgt2")


@pytest.mark.takes(45)
@pytest.mark.usefixtures("short_leases")
def test_the_survivor_of_a_lost_collective_keeps_its_nodes_too(new_site):
    """It still remembers the others as members that are there."""
    site = new_site(confluent=None)
    mgt1, mgt2 = site.grown(2)
    mgt1.run("nodedefine n1-n4")
    site.saved([mgt2])
    mgt1.power_off()
    mgt2.loses_quorum()
    other = site.agent("other", name="other")
    token = other.invite("mgt2")
    answer = mgt2.join(other, token)
    assert answer.rc == 1 and "4 nodes of its own" in answer.err, answer
    answer = mgt2.collective("join", other.server, "--discard", "-i", token)
    assert answer.rc == 0 and "dumped 4 nodes" in answer.out, answer


@pytest.mark.usefixtures("short_leases")
def test_a_server_that_has_lost_its_nodes_is_told_how_to_join(new_site):
    """It was reinstalled with the files of a collective that had no other server."""
    site = new_site(confluent=None)
    mgt1, token = site.found()
    mgt2 = site.agent("mgt2", name="mgt2")
    mgt2.run("nodedefine n1")
    mgt2.power_off()
    mgt2.reinstall()
    mgt2.power_on()
    bundle = mgt2.path("cfg", "collective")
    wait_until(lambda: f"remove {bundle}, restart collectived" in mgt2.collective(
        "join", mgt1.server, "--discard", "-i", token).err, "the remedy to be told")
    mgt2.term()
    os.remove(bundle)
    mgt2.start()
    answer = mgt2.join(mgt1, token)
    assert answer.rc == 0, answer
    site.settled([mgt1, mgt2])


@pytest.mark.takes(25)
def test_a_server_whose_etcd_others_need_has_to_be_deleted_before_it_joins_another_collective(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2 = site.grown(2)
    mgt3 = site.agent("mgt3", name="mgt3")
    mgt3.run("nodedefine n3")
    token = mgt3.invite("mgt1")
    # the collective notes a moment later than etcd that mgt2 has a copy, too
    wait_until(lambda: "run 'collective delete mgt1' on mgt2" in mgt1.join(mgt3, token).err, "the remedy to be told")
    mgt2.run("nodedefine n1")
    mgt1.term()
    wait_until(lambda: mgt2.collective("delete", "mgt1").rc == 0, "mgt1 to be deleted", every=0.3)
    mgt1.start()
    # it waits until mgt2's etcd has taken over
    answer = mgt1.join(mgt3, token)
    assert answer.rc == 0, answer
    mgt2.run("nodedefine n2")
    assert mgt2.run("nodelist") == "n1\nn2\n" and mgt1.run("nodelist") == "n3\n"


@pytest.mark.takes(25)
@pytest.mark.parametrize("away", ["etcd", "mgt2"])
@pytest.mark.usefixtures("short_leases")
def test_a_collective_that_is_away_for_a_moment_keeps_the_server_with_its_database(new_site, away):
    """It has no nodes, so nothing else would stop the join."""
    site = new_site(confluent=None)
    mgt1, mgt2 = site.grown(2)
    mgt3 = site.agent("mgt3", name="mgt3")
    token = mgt3.invite("mgt1")
    remedy = "run 'collective delete mgt1' on mgt2"
    wait_until(lambda: remedy in mgt1.join(mgt3, token).err, "the remedy to be told")
    paused = mgt1.etcd.process if away == "etcd" else mgt2
    paused.stop()
    if away == "etcd":
        mgt1.loses_quorum()
    else:
        wait_until(lambda: mgt1.raw_show()["offline"] == ["mgt2"], "mgt2 to be offline")
    with mgt1.session(timeout=EVENTUALLY) as session:
        session.send({"collective": {"operation": "join", "server": mgt3.server, "invitation": token}})
        mgt1.raw_show()  # the agent has read the request
        paused.cont()
        assert remedy in session.receive()["collective"].get("error", "")
    site.settled([mgt1, mgt2])
    mgt2.run("nodedefine n1")


def at_once(*commands):
    """The exit status and standard error of each, those that succeeded first."""
    errors = [command.communicate(timeout=EVENTUALLY)[1] for command in commands]
    return sorted(zip((command.returncode for command in commands), errors))


@pytest.mark.takes(45)
def test_a_voter_does_not_leave_while_the_etcd_of_an_active_member_hangs(new_site):
    site = new_site(confluent=None)
    _, mgt2, mgt3 = site.grown(3)
    other = site.agent("other", name="other")
    token = other.invite("mgt2")
    mgt3.etcd.process.stop()
    try:
        answer = mgt2.join(other, token)
    finally:
        mgt3.etcd.process.cont()
    # The members may have reported their broken links before the verdict is asked for.
    assert answer.rc == 1 and ("because the etcd of mgt3" in answer.err or "not reach mgt3" in answer.err), answer


@pytest.mark.takes(45)
def test_of_two_voters_that_leave_at_the_same_moment_one_is_refused(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2, mgt3 = site.grown(3)
    other = site.agent("other", name="other")
    tokens = [other.invite(m.title) for m in (mgt1, mgt2)]
    left, refused = at_once(*(m.spawn("join", other.server, "-i", token) for m, token in zip((mgt1, mgt2), tokens)))
    assert left[0] == 0 and refused[0] == 1, (left, refused)
    assert "is leaving the collective at the same time" in refused[1], refused
    wait_until(lambda: mgt3.on_nodes("nodedefine", "n1").rc == 0, "the others to go on")


@pytest.mark.takes(45)
@pytest.mark.usefixtures("short_leases")
def test_the_last_voters_are_not_deleted_at_the_same_moment(new_site):
    """Their etcds run on, and the servers that are left have none."""
    site = new_site(confluent=None)
    voters = site.grown(3)
    with site.set_up():
        others = [site.agent(name, name=name, which=None) for name in ("mgt4", "mgt5")]
        for member in others:
            assert member.join(voters[0], voters[0].invite(member.title)).rc == 0
    site.settled(voters + others)
    for member in voters:
        member.term()
    wait_until(lambda: all(len(m.raw_show()["offline"]) == 3 for m in others), "the voters to be offline")
    answers = at_once(*(others[i % 2].spawn("delete", m.title) for i, m in enumerate(voters)))
    assert answers[0][0] == 0 and answers[-1][0] == 1 and "the database" in answers[-1][1], answers
    others[0].knows(site.etcd.revision())
    answers = {name: others[0].collective("delete", name) for name in others[0].raw_show()["offline"]}
    wait_until(lambda: len(site.voters()[0]) == 1, "the deleted voters to be removed")
    (kept,), _ = site.voters()
    assert [name for name, answer in answers.items() if answer.rc] == [kept], answers
    assert f"only {kept} hosts the database of this" in answers[kept].err, answers
    wait_until(lambda: others[1].on_nodes("nodedefine", "n1").rc == 0, "the collective to go on")


@pytest.mark.takes(35)
@pytest.mark.usefixtures("short_leases")
def test_a_deletion_does_not_count_on_one_offline_voter(new_site):
    """A leader would be removing one of the last two voters. mgt4 is not eligible to lead, so both stay listed."""
    site = new_site(confluent=None)
    voters = site.grown(3)
    with site.set_up():
        mgt4 = site.agent("mgt4", name="mgt4", which=None)
        assert mgt4.join(voters[0], voters[0].invite("mgt4", "-n")).rc == 0
    site.settled([*voters, mgt4])
    for member in voters:
        member.term()
    wait_until(lambda: len(mgt4.raw_show()["offline"]) == 3, "the voters to be offline")
    assert mgt4.collective("delete", "mgt1").rc == 0
    mgt4.knows(site.etcd.revision())
    answer = mgt4.collective("delete", "mgt2")
    assert answer.rc == 1 and "only mgt2 and mgt3 host the database" in answer.err, answer
    voters[2].start()
    wait_until(lambda: "mgt3" not in mgt4.raw_show()["offline"], "mgt3 to be active")
    answer = mgt4.collective("delete", "mgt2")
    assert answer.rc == 0, answer


@pytest.mark.takes(55)
@pytest.mark.usefixtures("short_leases")
def test_of_three_servers_that_leave_one_after_the_other_the_second_is_refused(new_site):
    """The first one still has its lease then. It has to end within the 30 s that the second one waits."""
    site = new_site(confluent=None)
    mgt1, mgt2, mgt3 = site.grown(3)
    other = site.agent("other", name="other")
    tokens = [other.invite(m.title) for m in (mgt1, mgt2)]
    answer = mgt1.join(other, tokens[0])
    assert answer.rc == 0, answer
    answer = mgt2.join(other, tokens[1])
    assert answer.rc == 1 and "mgt3 needs the etcd voter on this server" in answer.err, answer
    mgt3.run("nodedefine n1")


def test_show_has_a_table_of_the_members_of_etcd(new_site):
    site = new_site(confluent=None)
    members = site.grown(3)

    def complete():
        rows = members[2].raw_show(True)["etcd_members"]
        assert {r["name"]: r["role"] for r in rows} == {"mgt1": "voter", "mgt2": "voter", "mgt3": "voter"}, rows
        return all(r["answers"] and r.get("size", 0) > 0 and r["version"].startswith("3.") for r in rows)
    wait_until(complete, "all members of etcd to have answered")
    text = members[2].collective("show", "-v").out
    assert re.search(r"\n    mgt1: https://\S+, voter, version 3\.\S+, database \d+ kB, last seen .* ago\n", text), text
    assert "etcd_members" not in members[2].raw_show()


@pytest.mark.takes(20)
def test_a_join_outlasts_an_etcd_that_the_inviter_still_lists(new_site):
    """So it is for a moment after a deletion, when etcd shrinks to one voter. Here the moment lasts until the
    joiner has asked again."""
    site = new_site(confluent=None)
    mgt1, mgt2, _ = site.grown(3)
    mgt4 = site.agent("mgt4")
    token = mgt2.invite("mgt4")
    supervisor, = detached.find(mgt2.home, detached.SUPERVISOR)
    supervisor.stop()
    try:
        mgt2.etcd.process.signal(signal.SIGKILL)
        wait_until(lambda: not mgt2.etcd.running, "etcd on mgt2 to end")
        joining = mgt4.spawn("join", mgt2.server, "-i", token)
        wait_until(lambda: joining.poll() is not None or "a port is closed" in mgt4.text, "the first attempt")
    finally:
        supervisor.cont()
    assert joining.communicate(timeout=EVENTUALLY) and joining.returncode == 0
    wait_until(lambda: "mgt4" in mgt1.raw_show()["active"], "mgt4 to be active")
