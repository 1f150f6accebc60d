"""The system's TLS policy and confluent's cipher_list hold, with the exceptions of security.md."""

import pathlib
import re
import socket
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.tls_policy import CONFIGURATION, ONLY_256, ONLY_TLS13, SUITE_128, SUITE_256
from harness.base.wait import wait_until
from harness.confluent.confluents import StandIns
from harness.etcd.hosting import External

AES_128, AES_256, CHACHA = (
    f"ECDHE-ECDSA-{name}" for name in ("AES128-GCM-SHA256", "AES256-GCM-SHA384", "CHACHA20-POLY1305"))
MEMBER = "-alpn", "collective-member/1"


@pytest.fixture(name="policy")
def make_policy(tmp_path, monkeypatch):
    """Sets it for the processes that start afterwards."""
    def policy(text):
        path = tmp_path / "openssl.cnf"
        path.write_text(CONFIGURATION + text)
        monkeypatch.setenv("OPENSSL_CONF", str(path))
    return policy


def accepted(agent, *options, address="127.0.0.1"):
    """The ciphers with which a handshake at the agent's port succeeds."""
    found = set()
    for cipher in (SUITE_128, SUITE_256, AES_128, AES_256, CHACHA):
        offer = ("-tls1_3", "-ciphersuites") if cipher.startswith("TLS") else ("-tls1_2", "-cipher")
        done = subprocess.run(["env", "OPENSSL_CONF=/dev/null", "openssl", "s_client", "-connect",
                               f"{address}:{agent.port}", *offer, cipher, *options],
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=EVENTUALLY, check=False)
        found.update(re.findall(r"Cipher is ([\w-]+)", done.stdout.decode("latin-1")))
    return found


def reach_each_other(*agents):
    return all("ok        each member answers" in agent.collective("check").out for agent in agents)


@pytest.mark.parametrize("text, allowed", [
    (ONLY_256, {SUITE_256, AES_256}), (ONLY_TLS13, {SUITE_128, SUITE_256})], ids=["AES-256", "TLS 1.3"])
def test_the_policy_holds_for_members_remote_commands_and_the_bridge(new_site, each_etcd, policy, text, allowed):
    policy(text)
    site = new_site(etcd=each_etcd, confluent=StandIns()).start(1)
    server = site.servers[0]
    site.join(site.agent("mgt2", name="mgt2"))
    site.settled(site.agents)
    assert reach_each_other(*site.agents)
    assert accepted(server.agent) == allowed
    local = accepted(server.agent, address="127.13.0.1")
    assert AES_256 in local and (SUITE_128 in local) == (SUITE_128 in allowed)
    assert accepted(server.agent, *MEMBER) == allowed - {AES_256}
    pathlib.Path(server.folder, "service.cfg").write_text(f"[security]\ncipher_list = {AES_128}\n", "ascii")
    assert accepted(server.agent) == allowed & {SUITE_128}


def test_remote_commands_obey_the_cipher_list(new_site, each_etcd, policy):
    policy("")
    server = new_site(etcd=each_etcd, confluent=StandIns()).start(1).servers[0]
    settings = pathlib.Path(server.folder, "service.cfg")
    for text, allowed in (
            (f"[security]\ncipher_list = {AES_256}", {AES_256}),
            (f"[security] \r\n  a = b\r\n  Cipher_List:{CHACHA} \r\n  c = d\r\n", {CHACHA}),
            (f"[security]\ncipher_list =\n {AES_256}:\n # {AES_128}\n\t{CHACHA}\n[http]\n", {AES_256, CHACHA}),
            (f"[DEFAULT]\ncipher_list = {AES_256}\n[security]\n", {AES_256}),
            (f"[security]\n;cipher_list = {CHACHA}\n[http]\ncipher_list = {CHACHA}\n", {AES_128, AES_256})):
        settings.write_text(text, "ascii")
        suites = {suite for cipher, suite in ((AES_128, SUITE_128), (AES_256, SUITE_256)) if cipher in allowed}
        assert accepted(server.agent) == allowed | suites, text
    for text in ("[security]\ncipher_list = AES265\n", f"\ufeff[security]\ncipher_list = {AES_256}\n"):
        settings.write_text(text, "utf-8")
        assert not accepted(server.agent), text
    server.process("bridge").wait_for_line("invalid cipher_list 'AES265'")


def test_the_built_in_etcd_works_under_a_strict_policy(new_site, policy):
    policy(ONLY_256 + ONLY_TLS13)
    first, second = new_site(confluent=None).grown(2)
    second.run("nodedefine n1")
    wait_until(lambda: first.run("nodelist") == "n1\n", "the node to be known")


def test_an_external_etcd_is_offered_only_what_the_policy_allows(new_site, policy):
    policy(ONLY_256 + ONLY_TLS13)
    agent = new_site(etcd=External(), confluent=None).agent("mgt1", start=False, name="mgt1")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(EVENTUALLY)
        agent.config["etcd"]["endpoints"] = [f"https://127.0.0.1:{listener.getsockname()[1]}"]
        with agent.start().session() as session:
            session.send({"collective": {"operation": "invite", "name": "mgt2"}})
            with listener.accept()[0] as connection:
                hello = connection.recv(4096)
    # After the session id: the length of the suites, then the suites. 00ff only signals secure renegotiation.
    rest = hello[44 + hello[43]:]
    assert rest[2:2 + int.from_bytes(rest[:2], "big")].hex() in ("1302", "130200ff")
