"""Servers whose disks are copies: of an image, of a single server, and of a member that still runs."""

import os
import pathlib
import re
import shutil
import threading

import pytest

from harness import EVENTUALLY
from harness.base.wait import holds_for, wait_until
from harness.member.findings import wait_finding, wait_no_finding
from harness.network.firewall import firewall, on
from harness.network.networks import Namespaces
from harness.releases.released import use_released


def key_of(server):
    with open(server.path("privkey.pem"), encoding="ascii") as f:
        return f.read()


def with_key_of(site, original, title, released=False):
    """A server from an image that has the key and the certificate of the original."""
    made = use_released(site.agent(title, start=False), released, "0.2.0")
    for name in ("privkey.pem", "srvcert.pem"):
        shutil.copy(original.path(name), made.path(name))
    return made.start()


def copy_of(site, original, title):
    """All that the original has on its disks now, on a server with another address."""
    made = site.agent(title, start=False)
    paused = [original, original.etcd.process] if original.running and original.etcd.running else []
    for process in paused:
        process.stop()
    for folder in ("config_dir", "state_dir", "etcd_folder"):
        shutil.rmtree(getattr(made, folder), ignore_errors=True)
        shutil.copytree(getattr(original, folder), getattr(made, folder))
    for process in paused:
        process.cont()
    return made


def delete(server, member):
    member.term()
    wait_until(lambda: server.collective("delete", member.title).rc == 0, "the deletion", every=0.3)


def test_servers_from_one_image_that_join_at_once_get_keys_of_their_own(world):
    inviters = world.collective(2)
    image = world.agent("image")
    assert image.collective("gencert").rc == 0
    joiners = [with_key_of(world, image, f"new{n}") for n in range(4)]
    answers = []
    threads = [threading.Thread(target=lambda j=j, m=m, t=m.invite(j.title): answers.append(j.join(m, t)))
               for j, m in zip(joiners, inviters * 2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert [a.rc for a in answers] == [0] * 4, answers
    assert sum("has a new key" in a.err for a in answers) == 3, answers
    assert len({key_of(j) for j in joiners}) == 4
    assert not any(os.path.exists(j.path("cfg", "newkey")) for j in joiners)
    joiners[0].restart()
    world.settled(inviters + joiners)


def test_a_used_invitation_does_not_admit_a_second_server_with_the_same_key(new_site):
    site = new_site(confluent=None)
    mgt1, token = site.found()
    mgt2 = site.agent("mgt2")
    assert mgt2.join(mgt1, token).rc == 0
    site.settled([mgt1, mgt2])
    answer = with_key_of(site, mgt2, "twin").join(mgt1, token)
    assert answer.rc == 1 and f"mgt2 is active at {site.network.address(2)}" in answer.err, answer


@pytest.mark.takes(20)
@pytest.mark.usefixtures("short_leases")
def test_the_key_of_the_founder_or_of_a_deleted_member_is_replaced(new_site):
    site = new_site(confluent=None)
    mgt1, token = site.found()
    mgt2 = with_key_of(site, mgt1, "mgt2")
    answer = mgt2.join(mgt1, token)
    assert answer.rc == 0 and "the same privkey.pem as the member mgt1" in answer.err, answer
    site.settled([mgt1, mgt2])
    delete(mgt1, mgt2)
    mgt3 = with_key_of(site, mgt2, "mgt3")
    answer = mgt3.join(mgt1, mgt1.invite("mgt3"))
    assert answer.rc == 0 and "privkey.pem of the deleted member mgt2" in answer.err, answer
    assert len(site.etcd.list(site.key("etcd/revoked/"))) == 1, "the deleted member stays locked out"
    mgt3.run("nodedefine n1")


@pytest.mark.slow
@pytest.mark.usefixtures("short_leases")
def test_members_of_release_0_2_that_share_a_key_are_reported_and_can_be_separated(new_site):
    site = new_site(confluent=None)
    mgt1 = use_released(site.agent("mgt1", name="mgt1", start=False), release="0.2.0").start()
    with site.set_up():
        token = mgt1.invite("mgt2")
        mgt2 = with_key_of(site, mgt1, "mgt2", released=True)
        assert mgt2.join(mgt1, token).rc == 0
    site.wait_voters(1, 1)
    for member in (mgt2, mgt1):
        member.term()
    for member in (mgt1, mgt2):
        use_released(member, False).start()
    site.settled([mgt1, mgt2])
    answer = mgt1.collective("show", "--check")
    assert answer.rc == 1 and "mgt1 and mgt2 have the same key" in answer.out, answer
    delete(mgt1, mgt2)
    assert site.etcd.list(site.key("etcd/revoked/")) == []
    mgt1.restart()
    mgt1.run("nodedefine n1")
    answer = mgt2.start().join(mgt1, mgt1.invite("mgt2"))
    assert answer.rc == 0 and key_of(mgt2) != key_of(mgt1), answer
    site.wait_voters(1, 1)
    wait_until(lambda: mgt1.collective("show", "--check").rc == 0, "the check to pass")


@pytest.mark.parametrize("size", [pytest.param(2, marks=pytest.mark.takes(22)),
                                  pytest.param(3, marks=pytest.mark.takes(30))])
@pytest.mark.usefixtures("short_leases")
def test_a_copy_of_a_running_voter_does_nothing_until_it_joins_under_its_own_name(new_site, size):
    site = new_site(confluent=None)
    members = site.grown(size)
    members[0].run("nodedefine n1")
    site.saved(members)
    copy = copy_of(site, members[0], "mgt9").start()
    wait_until(lambda: "another agent named mgt1 is active" in copy.collective("show").err, "the refusal")
    assert members[0].raw_show()["state"] != "refused"
    assert copy.etcd.config["listen-peer-urls"] == members[0].etcd.config["listen-peer-urls"], "where it can't listen"
    answer = copy.join(members[1], members[1].invite("mgt9"))
    assert answer.rc == 0 and key_of(copy) != key_of(members[0]), answer
    site.settled(members + [copy])
    wait_until(lambda: any(name.startswith("data-") for name in os.listdir(copy.etcd_folder)),
               "the data of the original to be archived")
    if size == 3:
        os.remove(copy.etcd_path("etcd.json"))  # by which the harness would take it for the original
    assert site.wait_voters(3) == {server.title for server in (members + [copy])[:3]}
    copy.run("nodedefine n2")


@pytest.mark.takes(25)
@pytest.mark.usefixtures("short_leases")
def test_a_copy_of_the_only_voter_is_refused_although_its_first_requests_fail(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    members = site.grown(2)
    site.saved(members)
    copy = copy_of(site, members[0], "mgt9")
    copy.config["member"]["address"] = copy.host.ip
    firewall(copy, "output", "tcp dport 13002 reject with tcp reset")
    copy.start()
    holds_for(lambda: copy.host.ip not in copy.etcd.config["listen-peer-urls"], 8, "the copy starts no etcd")
    on(copy, "nft", "flush", "ruleset")
    wait_until(lambda: "another agent named mgt1 is active" in copy.collective("show").err, "the refusal")
    assert copy.etcd.config["listen-peer-urls"] == members[0].etcd.config["listen-peer-urls"], "where it can't listen"


def test_a_member_keeps_its_key_under_another_name(world):
    mgt1, mgt2 = world.collective(2)
    key = key_of(mgt2)
    answer = mgt2.join(mgt1, mgt1.invite("mgt7"))
    assert answer.rc == 0 and key_of(mgt2) == key, answer


@pytest.mark.takes(15)
@pytest.mark.usefixtures("short_leases")
def test_copies_of_a_single_server_that_have_diverged_form_a_collective(new_site):
    site = new_site(network=Namespaces(), confluent=None)
    mgt1 = site.agent("mgt1", name="mgt1")
    mgt1.run("nodedefine n1")
    copy = copy_of(site, mgt1, "mgt2").start()
    for number in range(30):
        wait_until(lambda n=number: copy.run(f"nodedefine other{n}"), "the copy to take a change")
    copy.restart()  # which writes its cache, with a higher revision than mgt1 has
    answer = copy.collective("join", mgt1.server, "--discard", "-i", mgt1.invite("mgt2"))
    assert answer.rc == 0 and key_of(copy) != key_of(mgt1), answer
    site.settled([mgt1, copy])
    site.wait_voters(1, 1)
    assert copy.run("nodelist") == mgt1.run("nodelist") == "n1\n"


def is_alone(server):
    return "alone yes" in pathlib.Path(server.path("cfg/collective")).read_text(encoding="ascii")


def grow_and_put_back(site, mgt1, folders, images, join):
    """Takes an image of these folders while mgt1 is alone, lets others join, and puts the image back. Returns them."""
    wait_until(lambda: mgt1.run("nodedefine n1-n2"), "the first change")
    mgt1.power_off()
    for number, folder in enumerate(folders):
        shutil.copytree(folder, images / str(number))
    mgt1.power_on()
    wait_until(lambda: mgt1.run("nodedefine n3"), "mgt1 to be back")
    others = join()
    site.settled([mgt1, *others])
    site.wait_voters(*((1, 1) if len(others) == 1 else (3,)))
    mgt1.run("nodeattrib n2 collective.manager=mgt2")
    site.saved([mgt1, *others])
    mgt1.power_off()
    for number, folder in enumerate(folders):
        shutil.rmtree(folder)
        shutil.copytree(images / str(number), folder)
    assert is_alone(mgt1)
    mgt1.power_on()
    return others


@pytest.mark.usefixtures("short_leases")
def test_a_founder_with_its_first_bundle_finds_the_others_in_etcd(new_site, tmp_path):
    """etcd's data are on a disk that the image does not cover."""
    site = new_site(confluent=None)
    mgt1 = site.agent("mgt1", name="mgt1")
    mgt2, = grow_and_put_back(site, mgt1, [mgt1.config_dir, mgt1.state_dir], tmp_path, lambda: [site.add(mgt1, "mgt2")])
    wait_until(lambda: not is_alone(mgt1), "the bundle to be saved")
    site.settled([mgt1, mgt2])
    assert mgt1.ask("hardware")["nodes"] == 2
    wait_until(lambda: mgt2.collective("on", "mgt1", mgt2.command, "show").rc == 0, "mgt1 to accept calls")


@pytest.mark.takes(30)
@pytest.mark.usefixtures("short_leases")
def test_a_founder_from_an_image_whose_etcd_catches_up_needs_no_remedy(new_site, tmp_path):
    site = new_site(confluent=None)
    mgt1 = site.agent("mgt1", name="mgt1")
    others = grow_and_put_back(site, mgt1, [mgt1.config_dir, mgt1.state_dir, mgt1.etcd_folder], tmp_path,
                               lambda: [site.add(mgt1, name) for name in ("mgt2", "mgt3")])
    wait_until(lambda: not is_alone(mgt1), "the bundle to be saved")
    site.settled([mgt1, *others])
    wait_no_finding(mgt1, "old_image")
    mgt1.run("nodedefine n4")
    assert mgt1.run("nodelist").split() == ["n1", "n2", "n3", "n4"]


@pytest.mark.takes(30)
@pytest.mark.essential
@pytest.mark.stand_in
@pytest.mark.usefixtures("short_leases")
@pytest.mark.parametrize("follows", [True, False], ids=["confluent", "no-confluent"])
def test_a_founder_from_an_image_gives_way_when_a_member_calls(new_site, tmp_path, follows):
    site = new_site(network=Namespaces()) if follows else new_site(network=Namespaces(), confluent=None)
    mgt1 = site.server("mgt1").agent.start() if follows else site.agent("mgt1", name="mgt1")

    def join():
        if not follows:
            return [site.add(mgt1, "mgt2")]
        second = site.server("mgt2").agent
        site.join(second.start())
        return [second]

    mgt2, = grow_and_put_back(site, mgt1, [mgt1.config_dir, mgt1.state_dir, mgt1.etcd_folder], tmp_path, join)
    remedy = wait_finding(mgt1, "old_image", deadline=EVENTUALLY)["remedy"]
    assert "before other servers joined" in mgt1.on_nodes("nodedefine", "n9").err
    assert mgt1.ask("hardware")["nodes"] == 0
    wait_until(lambda: not mgt2.has_quorum(), "mgt2 to miss its only voter")
    assert mgt2.raw_show()["state"] != "removed"
    assert "collective rescue" in remedy
    answer = mgt2.collective("rescue", "--yes", "--lost", "mgt1")
    # If mgt2 has reached the etcd of the image, it has put its own data aside, and the command names them.
    if advised := re.search(r"run the command again, with --snapshot (\S+)", answer.err):
        answer = mgt2.collective("rescue", "--yes", "--lost", "mgt1", "--snapshot", advised[1])
    assert answer.rc == 0, answer
    token = wait_until(lambda: mgt2.invite("mgt1"), "the former lease of mgt1 to end")
    answer = mgt1.collective(*remedy.split("here: collective ")[1].split(), "-i", token)
    assert answer.rc == 0, answer
    site.settled([mgt1, mgt2])
    wait_no_finding(mgt1, "old_image")
    assert mgt1.run("nodelist").split() == ["n1", "n2", "n3"]
