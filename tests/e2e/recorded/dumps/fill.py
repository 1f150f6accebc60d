"""Fills the database of a stopped confluent with what a site can collect over the years. See README."""

import asyncio
import inspect
import os

import confluent.config.configmanager as cfm

MD5 = "$1$saltsalt$qjXMvbEw8oaL.CzflDtaK/"
GROUPS = {
    "everything": {"dns.domain": "example.com"},
    "rack1": {"deployment.lock": "locked", "location.rack": "1", "console.method": "telnet",
              "bmc": {"expression": "{node}-bmc"}, "bmcpass": "of the group",
              "crypted.rootpassword": {"hashvalue": MD5}, "deployment.client_ip": "10.0.0.1"},
    "spare": {"deployment.lock": "unlocked", "groups": ["rack1"]},
    "gpu+ib": {"info.note": "from a group with an odd name", "net.ib0:1.ipv4_address": {"expression": "10.1.0.{n1}"}},
    "gone": {},
    "dyn": {"noderange": "n1-n2"},
    "unparsed": {"noderange": "n[1-"},
}
NODES = {
    "n1": {"groups": ["rack1"], "type": "generic", "secret.ipmikg": "grün{n1}", "net.bootable": "yes",
           "location.u": {"expression": "{n1*2}"}, "location.row": {"expression": "{nosuch}"},
           "info.note": "literal {braces} and 😀", "net.switch": "sw:1", "deployment.client_ip": {"value": None}},
    "n2": {"groups": ["spare", "rack1", "gpu+ib"], "info.note": "from a file of Windows\r",
           "custom.list": ["a", "b"], "custom.number": {"value": 1.5},
           "custom.flag": {"value": True}, "custom.nan": {"value": float("nan")}, "custom.nul": "a\0b",
           "custom.größe": "XL", "custom.a b": "1", "custom.a_b": "2", "custom.": "no name"},
    "n3": {"groups": ["rack1", "rack1", "gone", "gone", "dyn"], "deployment.lock": "autolock",
           "crypted.rootpassword": {"hashvalue": "!"}, "bmcpass": "ends with\r", "bmcuser": "",
           "console.logging": {"expression": "{custom.logging}"}, "custom.logging": "none",
           "custom.nodesecret.token": "in clear before 4.0", "deployment.client_ip": "10.0.0.3"},
    "sw:1": {"type": "switch", "hardwaremanagement.method": "cnos"},
    "sw_1": {},
    "z1": {"custom.object": {"a": {"b": 1}}},  # the last one, because confluent's nodeattrib fails on it
    "_spare": {"crypted.grubpassword": "grub", "crypted.rootpassword": ""},
}


def known(attributes: dict) -> dict:
    return {name: value for name, value in attributes.items()
            if name in ("groups", "noderange") or not cfm.attribute_is_invalid(cfm._attraliases.get(name, name), value)}


async def done(result: object) -> None:
    if inspect.isawaitable(result):
        await result


async def fill() -> None:
    cfm.init()
    manager = cfm.ConfigManager(None)
    for name, attributes in GROUPS.items():
        await done(manager.add_group_attributes({name: known(attributes)}))
    for name, attributes in NODES.items():
        await done(manager.add_node_attributes({name: known(attributes)}))
    await done(manager.del_groups(["gone"]))
    # No call of today writes these: former attributes, a secret of a former master key, a number from a merge.
    manager._cfgstore["nodes"]["sw_1"].update({
        "virtualization.host": {"value": "kvm1"}, "secret.former": {"cryptvalue": cfm.crypt_value("former")},
        "secret.snmpcommunity": {"cryptvalue": cfm.crypt_value("lost", key=os.urandom(32))}, "id.index": {"value": 1}})
    cfm._validroles.append("RackAdmin")
    await done(manager.create_user("alice", "RackAdmin", attributemap={"password": "alice's", "e mail": "a@b"}))
    await done(manager.create_user("jürgen", "Stub", attributemap={
        "webauthid": "AAAA",
        "authenticators": {"challenges": None, "credentials": {"id": "AAAA", "signature_count": 3}}}))
    await done(manager.create_usergroup("CORP\\hpc-admins", "Operator"))
    await done(manager.create_usergroup("CORP/hpc users", "Monitor"))
    cfm.ConfigManager.wait_for_sync(True)


asyncio.run(fill())
