"""`collective hardware disable` on a member that is cut off. test_enable_following.py has the command under systemd."""

import base64
import dbm
import json
import pathlib
import pickle
import re
import subprocess

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from harness import EVENTUALLY
from harness.base.paths import TOP
from harness.base.wait import wait_until
from harness.confluent.following_services import MASTER_KEY, FollowingServices
from harness.confluent.services import CONFLUENT
from harness.etcd import detached
from harness.member.backup import collective
from harness.member.users import ask
from harness.network.networks import Namespaces

pytestmark = pytest.mark.needs("root")


@pytest.mark.takes(30)
def test_the_cache_is_handed_over_without_armed_nodes_and_without_the_consoles_of_others(new_site, request, tmp_path):
    site = new_site(network=Namespaces(), confluent=None)
    head = site.found()[0]
    sn1 = site.agent("sn1", start=False, name="sn1")
    services = FollowingServices(sn1, lambda name: (TOP / "etc" / name).read_text("utf-8"))
    request.addfinalizer(services.close)
    (tmp_path / "public/os/image").mkdir(parents=True)
    (tmp_path / "public/os/image/rootimg.sfs").touch()
    sn1.config["hardware"]["files"] = str(tmp_path)
    sn1.write_config()
    services.make_certificate()
    services.systemctl("start", CONFLUENT)
    services.confluent.tell("former", {"location.u": "1"})
    services.hardware("enable", "--yes")
    collective(sn1, "join", head.server, "-i", head.invite("sn1", "-n"), "--discard")
    site.settled([head, sn1])

    ask(head, "create", "/users/", name="bob", role="admin", webauthid="AAAA", **{"secret.apikey": "key"})
    head.run("nodegroupdefine armed deployment.apiarmed=once secret.selfapiarmtoken=token")
    head.run("nodedefine pending groups=armed deployment.pendingprofile=alma9")
    head.run("nodedefine diskless deployment.pendingprofile=image deployment.apiarmed=continuous")
    head.run("nodedefine shared collective.manager=sn1 collective.managercandidates=mgt1,sn1")
    head.run("nodedefine own collective.manager=sn1 deployment.profile=alma9")
    wait_until(lambda: "own" in sn1.run("nodelist").split(), "sn1 to have the nodes")
    head.term()
    detached.end(head.home)
    wait_until(lambda: not sn1.ask("hardware")["writable"] and "Quorum: False" in sn1.collective("show").out,
               "sn1 to lose its quorum")

    done = subprocess.run([*sn1.enter, "env", f"PATH={sn1.env['PATH']}", sn1.command, "-s", sn1.socket,
                           "hardware", "disable", "--yes", "--json"],
                          capture_output=True, text=True, timeout=EVENTUALLY, check=False)
    print(done.stderr)
    assert done.returncode == 0 and "present database" in json.loads(done.stdout)["status"], done
    nodes = services.confluent.nodes()
    for node in nodes.values():
        del node["id.index"]
    assert nodes == {
        "pending": {"deployment.apiarmed": ""},
        "diskless": {"deployment.pendingprofile": "image", "deployment.apiarmed": "continuous"},
        "shared": {"collective.manager": "mgt1", "collective.managercandidates": "mgt1,sn1"},
        "own": {"collective.manager": "sn1", "deployment.profile": "alma9"}}
    assert re.findall(r": (nodeattrib .*)", done.stderr) == [
        "nodeattrib 'shared' collective.manager=sn1",
        "nodeattrib 'pending' deployment.pendingprofile=alma9 deployment.apiarmed=once"]
    with dbm.open(sn1.path("cfg", "users")) as users:
        bob = pickle.loads(users["bob"])
    nonce, text, tag, _ = bob["secret.apikey"]["cryptvalue"]
    assert AESGCM(base64.b64decode(MASTER_KEY)).decrypt(nonce, text + tag, None) == b"key"
    assert bob["webauthid"] == "AAAA"
    assert "from this member's cache" in done.stderr
    assert "former" in pathlib.Path(sn1.path("cfg.before-collective.1", "nodes")).read_text("utf-8")
