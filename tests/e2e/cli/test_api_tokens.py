"""A token of the real confluent works after each move of its database, and a revoked one after none. Nor does anything
else of the past come back when confluent returns to the collective."""

import base64
import contextlib
import http.client
import json
import re

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from harness.base.wait import wait_until
from harness.confluent.real import since
from harness.machines.confluent_machine import Room
from harness.machines.confluent_steps import repeat

pytestmark = [pytest.mark.real_confluent, since(4, why="it has no API keys")]

KEYS = "/sessions/current/apikey/"
PASSWORD = "secret.hardwaremanagementpassword"


@pytest.fixture(name="servers")
def make_servers(request):
    room = Room()
    room.NAMES = Room.NAMES[:getattr(request, "param", 2)]
    try:
        room.boot_servers()
        yield list(room.servers.values())
    finally:
        print("".join(server.dump() for server in room.servers.values()))
        room.close()


def web(server, authorization, path, body=None):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", 4005)) as connection:
        connection.sock = server.host.connect(("127.0.0.1", 4005), 60)
        headers = {"Authorization": authorization, "Accept": "application/json", "Content-Type": "application/json"}
        connection.request("POST" if body else "GET", path, body and json.dumps(body), headers)
        answer = connection.getresponse()
        return answer.status, answer.read()


def new_token(server, user):
    login = "Basic " + base64.b64encode(f"{user}:password".encode()).decode()
    status, body = web(server, login, KEYS + "create", {"expiration": False})
    assert status == 200, body
    return "Bearer " + json.loads(body)["jws"]


def expect(server, statuses):
    wait_until(lambda: {token: web(server, token, "/nodes/")[0] for token in statuses} == statuses,
               f"{server.name} to answer {list(statuses.values())}", every=0.5)


@pytest.mark.takes(120)
def test_tokens_survive_and_revoked_ones_do_not_return(servers):
    mgt1, mgt2 = servers
    for server in servers:
        server.type("chown -R confluent: /etc/confluent; systemctl enable --now confluent")
        wait_until(lambda s=server: s.request("retrieve", "/version"), "confluent to answer", every=0.5)
    for user in ("alice", "bob"):
        mgt1.request("create", "/users/", {"name": user, "role": "Administrator", "password": "password",
                                           "later": "field", "secret.later": "text-of-a-secret"})
    alice, bob = (wait_until(lambda u=user: new_token(mgt1, u), "a token") for user in ("alice", "bob"))
    mgt1.type("confluentdbutil -u dump /srv/backup/own")

    for server in servers:
        server.install_agent()
        server.type("collective hardware enable --yes")
    token = wait_until(lambda: mgt1.type("collective invite mgt2"), "an invitation", every=1).strip()
    mgt2.type(f"echo {token} | collective join mgt1 -i - --discard")
    for server in servers:
        expect(server, {alice: 200, bob: 200})

    mgt1.type("collective dump --skipkeys /srv/backup/before")
    assert "text-of-" not in mgt1.type("cat /srv/backup/before/main.json")
    assert web(mgt2, bob, KEYS + "revokeall", {"all": True})[0] == 200
    expect(mgt1, {alice: 200, bob: 401})
    for dump in ("before", "own"):
        mgt1.request("delete", "/users/alice")
        expect(mgt2, {alice: 401})
        assert "for user bob: secret.apikey" in mgt1.type(f"collective restore /srv/backup/{dump} --merge 2>&1")
        expect(mgt2, {alice: 200, bob: 401})

    later = new_token(mgt2, "bob")
    expect(mgt1, {later: 200})
    mgt1.type("collective hardware disable --yes")
    expect(mgt1, {alice: 200, bob: 401, later: 200})
    user = json.loads(mgt1.type("confluentdbutil -u dump /root/own && cat /root/own/main.json"))["users"]["alice"]
    assert user["later"] == "field" and list(user["secret.later"]) == ["cryptvalue"]


@pytest.mark.takes(90)
@pytest.mark.parametrize("servers", [1], indirect=True)
def test_confluent_returns_with_what_it_has_done_alone(servers):
    def secrets():
        mgt1.type("collective dump --force --for-confluent /root/check")
        main, keys = (json.loads(mgt1.type(f"cat /root/check/{name}.json")) for name in ("main", "keys"))
        key = base64.b64decode(keys["cryptkey"].split(":")[1])
        nonce, text, tag, _ = map(base64.b64decode, main["nodegroups"]["compute"][PASSWORD]["cryptvalue"].split("!"))
        return AESGCM(key).decrypt(nonce, text + tag, None), list(main["users"])

    mgt1, = servers
    mgt1.type("chown -R confluent: /etc/confluent; systemctl enable --now confluent")
    repeat(mgt1, "nodelist")
    mgt1.type(f"nodegroupdefine compute 'location.u={{n1*2}}' net.bootable=true crypted.rootpassword=root "
              f"{PASSWORD}=old")
    mgt1.type("nodedefine n1-n3 groups=compute; nodegroupdefine odd noderange=n1,n3")
    mgt1.type("nodeattrib n1 deployment.pendingprofile=alma9 deployment.apiarmed=once")
    for user in ("alice", "bob", "carol"):
        mgt1.request("create", "/users/", {"name": user, "role": "Administrator", "password": "password"})
    alice, bob = (wait_until(lambda u=user: new_token(mgt1, u), "a token") for user in ("alice", "bob"))
    mgt1.install_agent()
    mgt1.type("collective hardware enable --yes")

    mgt1.type("collective hardware disable --yes")
    assert "Since 'hardware disable'" not in mgt1.type("collective hardware enable --dry-run 2>&1")
    mgt1.type("nodeattrib n1 -c deployment.pendingprofile; nodeattrib n1 deployment.apiarmed= deployment.profile=alma9")
    mgt1.type(f"noderemove n2; nodedefine n4 groups=compute; nodegroupattrib compute {PASSWORD}=new")
    mgt1.request("delete", "/users/carol")
    assert wait_until(lambda: web(mgt1, bob, KEYS + "revokeall", {"all": True}), "the web API", every=0.5)[0] == 200
    alone = mgt1.type("nodeattrib everything --blame | grep -v collective.manager:")

    said = mgt1.type("collective hardware enable --yes 2>&1")
    print(said)
    assert mgt1.type("nodeattrib everything --blame | grep -v collective.manager:") == alone
    assert secrets() == (b"new", ["alice", "bob"])
    expect(mgt1, {alice: 200, bob: 401})

    mgt1.type(re.search(r"collective undo \S+", said)[0] + " --yes || [ $? = 4 ]")
    assert mgt1.type("nodelist").split() == ["n1", "n2", "n3"] and secrets() == (b"old", ["alice", "bob", "carol"])
    assert "once" not in mgt1.type("nodeattrib n1 deployment.apiarmed")
    expect(mgt1, {alice: 200, bob: 401})
