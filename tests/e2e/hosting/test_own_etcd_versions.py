"""Servers with different versions of etcd, and what etcd inherits. Later versions are relabelled copies of 3.4."""

import os
import re
import shutil
import signal
import socket

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.etcd.cluster import etcd_binary, etcd_version
from harness.etcd.hosting import BuiltIn, Migrating
from harness.etcd.relabelled import archived, relabelled, runs, shows, wrapped
from harness.releases.released import use_released

pytestmark = pytest.mark.etcd_34


@pytest.fixture(autouse=True)
def default_is_3_4():
    if not etcd_version(etcd_binary()).startswith("3.4."):
        pytest.skip("the default etcd is not 3.4")


def install(site, server, minor):
    folder, version = relabelled(site, minor)
    server.use_programs(folder)
    return version


@pytest.mark.takes(15)
def test_an_etcd_that_is_two_versions_ahead_does_not_join(new_site):
    site = new_site(confluent=None)
    mgt1, token = site.found()
    mgt2 = site.agent("mgt2", start=False)
    version = install(site, mgt2, "3.6")
    answer = mgt2.start().join(mgt1, token)
    reason = f"mgt2 can't host the collective's database: its etcd {version} is too new"
    assert answer.rc == 0 and reason in answer.err and "install etcd 3.4 or 3.5" in answer.err, answer
    shows(mgt1, reason, "install etcd 3.4 or 3.5")
    assert "adding etcd on mgt2" not in mgt1.text and not mgt2.etcd.config

    version = install(site, mgt2, "3.5")
    site.wait_voters(1, 1)
    runs(mgt2, version)


@pytest.mark.takes(20)
def test_a_replaced_program_does_not_start_on_data_that_are_two_versions_behind(new_site):
    site = new_site(confluent=None)
    mgt1, _ = site.found()
    mgt1.run("nodedefine n1")
    former = mgt1.etcd.process
    version = install(site, mgt1, "3.6")
    reason = f"etcd {version} is too new for the data, which was written by etcd 3.4: install etcd 3.5"
    shows(mgt1, reason)
    assert former.running

    # the supervisor alone, then a boot
    mgt1.term()
    former.signal(signal.SIGKILL)
    wait_until(lambda: reason in mgt1.etcd.log[0].text, "the supervisor to refuse the program")
    mgt1.power_off()
    mgt1.power_on()
    shows(mgt1, reason)
    assert f"etcd {version} is running" not in mgt1.etcd.log[0].text

    runs(mgt1, install(site, mgt1, "3.5"))
    wait_until(mgt1.has_quorum, "quorum")
    assert mgt1.run("nodelist") == "n1\n" and not archived(mgt1)


@pytest.mark.takes(25)
def test_the_data_and_the_supervisor_of_release_0_2_are_protected_too(new_site):
    site = new_site(confluent=None)
    mgt1 = use_released(site.agent("mgt1", start=False, name="mgt1"), release="0.2.0").start()
    with site.set_up():
        mgt1.invite("mgt2")
    former = mgt1.etcd.process
    use_released(mgt1, False).restart()
    version = install(site, mgt1, "3.6")
    shows(mgt1, f"mgt1: its etcd {version} is too new")
    assert former.running and "restarting etcd" not in mgt1.text
    mgt1.power_off()
    mgt1.power_on()
    shows(mgt1, f"etcd {version} is too new for the data, which was written by etcd 3.4")
    assert f"etcd {version} is running" not in mgt1.etcd.log[0].text


@pytest.mark.takes(25)
def test_one_of_three_voters_is_not_restarted_two_versions_ahead(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2, mgt3 = site.grown(3)
    version = install(site, mgt3, "3.6")
    shows(mgt1, f"mgt3: etcd {version} is too new for the data")
    mgt3.etcd.process.signal(signal.SIGKILL)
    wait_until(lambda: "too new for the data" in mgt3.etcd.log[0].text, "the supervisor to refuse the program")
    shows(mgt2, f"mgt3: etcd {version} is too new for the data")
    assert f"etcd {version} is running" not in mgt3.etcd.log[0].text
    mgt1.run("nodedefine n1")
    runs(mgt3, install(site, mgt3, "3.5"))
    site.wait_voters(3)


@pytest.mark.takes(90)
def test_upgrades_in_quick_succession_wait_for_the_log_and_do_not_go_back(new_site):
    site = new_site(confluent=None)
    mgt1, _ = site.found()
    mgt1.run("nodedefine n1")
    for minor in ("3.5", "3.6"):
        runs(mgt1, install(site, mgt1, minor))
    version = install(site, mgt1, "3.7")
    assert not os.listdir(mgt1.etcd_path("data", "member", "snap"))[1:], "etcd has made no snapshot yet"
    runs(mgt1, version, 2 * EVENTUALLY)
    assert "replacing them with a snapshot" in mgt1.text
    assert [name for name in os.listdir(mgt1.etcd_path("data", "member", "snap")) if name.endswith(".snap")]
    assert mgt1.run("nodelist") == "n1\n"
    shows(mgt1, f"etcd {install(site, mgt1, '3.5')} is too old for the data")


@pytest.mark.takes(25)
@pytest.mark.usefixtures("short_leases")
def test_a_rescue_does_not_restore_for_a_program_that_is_two_versions_ahead(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2 = site.grown(2)
    mgt1.run("nodedefine n1")
    version = install(site, mgt2, "3.6")
    shows(mgt2, "too new for the data")
    mgt1.power_off()
    mgt2.loses_quorum()
    answer = mgt2.collective("rescue", "-y", "--lost", "mgt1")
    assert answer.rc == 1 and f"etcd {version} is too new for the data" in answer.err, answer
    starts = mgt2.etcd.log[0].text.count(" is running (process")
    # with a tool, it is the supervisor that refuses
    os.symlink("/bin/false", os.path.join(relabelled(site, "3.6")[0], "etcdutl"))
    answer = mgt2.collective("rescue", "-y", "--lost", "mgt1")
    assert answer.rc == 1 and f"etcd {version} is too new for the data" in answer.err, answer
    mgt2.install("default")
    wait_until(lambda: mgt2.etcd.log[0].text.count(" is running (process") > starts, "the former etcd")
    wait_until(lambda: "too new" not in mgt2.collective("show").err, "the error to go, also without quorum")
    answer = mgt2.collective("rescue", "-y", "--lost", "mgt1")
    assert answer.rc == 0, answer
    wait_until(lambda: mgt2.has_quorum() and mgt2.run("nodelist") == "n1\n", "the rescued data")


@pytest.mark.takes(25)
@pytest.mark.usefixtures("short_leases")
@pytest.mark.skipif(shutil.which("etcdutl") is not None, reason="etcdutl is installed")
def test_a_rescue_with_3_6_asks_for_etcdutl_first(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2 = (site.agent(name, start=False, name=name) for name in ("mgt1", "mgt2"))
    for server in (mgt1, mgt2):
        install(site, server, "3.5")
        server.start()
    with site.set_up():
        assert mgt2.join(mgt1, mgt1.invite("mgt2")).rc == 0
    site.wait_voters(1, 1)
    version = install(site, mgt2, "3.6")
    mgt1.power_off()
    mgt2.loses_quorum()

    def refused():
        answer = mgt2.collective("rescue", stdin="no\n")
        assert answer.rc == 1 and f"{version} can only be restored with etcdutl" in answer.err, answer
        assert not answer.out, answer
        return True
    wait_until(refused, "the supervisor to find the new etcd")


@pytest.mark.takes(15)
def test_failed_attempts_are_paused_and_reported_and_push_out_no_data(new_site):
    site = new_site(confluent=None)
    mgt1, token = site.found()
    mgt2 = site.agent("mgt2", start=False)
    real = [f"data-2020010{day}-000000" for day in (1, 2, 3)]
    for name in real:
        os.makedirs(mgt2.etcd_path(name, "member", "wal"))
    mgt2.use_programs(wrapped(site, "panics", f"""[ "$1" = --version ] || {{
        mkdir -p {mgt2.etcd_path("data", "member", "wal", "0.wal")}; echo 'panic: unknown entry'; exit 2; }}"""))
    assert mgt2.start().join(mgt1, token).rc == 0
    shows(mgt1, "mgt2: its etcd failed to join 2 times and is paused for 15 s", "unknown entry")
    wait_until(lambda: len(archived(mgt2)) == 5, "the data of both attempts")
    assert archived(mgt2)[:3] == real and mgt1.text.count("adding etcd on mgt2") == 2
    mgt2.install("default")
    mgt2.restart()
    site.wait_voters(1, 1)


@pytest.mark.takes(20)
@pytest.mark.parametrize("installed", ["default", pytest.param("3.5", marks=pytest.mark.slow)])
def test_etcd_inherits_no_proxy_and_a_join_logs_no_warning(new_site, installed):
    with socket.create_server(("127.0.0.1", 0)) as proxy:
        url = f"http://127.0.0.1:{proxy.getsockname()[1]}"
        names = ("https_proxy", "HTTPS_PROXY", "http_proxy", "all_proxy", "ALL_PROXY")
        site = new_site(etcd=BuiltIn(installed=[installed]), confluent=None,
                        env={**dict.fromkeys(names, url), "no_proxy": "", "GOMAXPROCS": "1"})
        mgt1, mgt2 = site.grown(2)
        mgt2.run("nodedefine n1")
        proxy.setblocking(False)
        with pytest.raises(BlockingIOError):
            proxy.accept()
    for server in (mgt1, mgt2):
        # Go takes no proxy for loopback addresses, so a working etcd proves nothing here
        with open(f"/proc/{server.etcd.process.pid}/environ", encoding="utf-8") as f:
            assert {one.split("=")[0] for one in f.read().split("\0") if one} == {"PATH", "ETCD_UNSUPPORTED_ARCH"}
        assert not re.search("rejected connection|grpc server", server.etcd.log[0].text)


@pytest.mark.takes(10)
def test_a_migration_does_not_add_a_server_that_is_two_versions_ahead(new_site):
    site = new_site(etcd=Migrating(), confluent=None, ttl=20)
    mgt1, mgt2 = site.collective(2)
    version = install(site, mgt2, "3.6")
    answer = mgt1.collective("migrate", "own")
    assert answer.rc == 0, answer
    site.cluster = site.hosting.built_in
    shows(mgt1, f"mgt2 can't host the collective's database: its etcd {version} is too new")
    assert "adding etcd on mgt2" not in mgt1.text
