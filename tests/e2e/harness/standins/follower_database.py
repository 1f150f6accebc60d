"""The database of the stand-in in follower.py, with its consoles. It refuses what confluent refuses."""

import base64
import copy
import hashlib
import json
import re

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from ..base.paths import E2E
from .standin import Nodes

VERSIONS = ("3.15.6", "4.0.0")
ROLES = ("Administrator", "Operator", "Monitor", "Stub")
MANAGER, CANDIDATES = "collective.manager", "collective.managercandidates"
# The recording is older than the release, which also lists these attributes.
RELEASED_WITH_4 = [{"net.lease_time": {"value": None}}, {"snmp.authprotocol": {"value": None}},
                   *({f"secret.{name}": {"isset": False}} for name in (
                       "adminuser", "adminpassword", "initialhardwaremanagementuser",
                       "initialhardwaremanagementpassword"))]


def recorded(version):
    """See tests/e2e/recorded/README."""
    path = E2E / "recorded" / f"confluent-{version}.json"
    with open(path, encoding="ascii") as f:
        recording = json.load(f)
    if version == "4.0.0":
        recording["socket"]["attributes"] += RELEASED_WITH_4
    return recording


def replaced(value, words):
    """A recorded message with other names in it: each key or string that is in `words`."""
    if isinstance(value, dict):
        return {replaced(k, words): replaced(v, words) for k, v in value.items()}
    if isinstance(value, list):
        return [replaced(v, words) for v in value]
    return words.get(value, value) if isinstance(value, str) else value


def require(condition, error):
    if not condition:
        raise ValueError(error)


class Database:
    """`data` has the form of a load. Methods that begin with _rpc_ or _true_ are the calls of the leader.

    `watched` are the nodes whose consoles follow their attributes: those that were this member's when they were loaded
    or created, or that had a session since."""

    def __init__(self, known):
        self.known = set(known) - {"nodes", "noderange"} | {"id.index"}
        self.name = None
        self.key = None  # the master key, from the last load
        self.members = {}
        self.data = {"nodegroups": {"everything": {}}, "nodes": {}, "users": {}, "usergroups": {}}
        self.ids = set()
        self.last_passwords = {}  # they stay valid after a change, until another one is tried
        self.watched = set()
        self.consoles = set()

    @property
    def nodes(self):
        return self.data["nodes"]

    def value(self, node, attribute):
        return self.nodes.get(node, {}).get(attribute, {}).get("value")

    def expand(self, noderange):
        if noderange in self.data["nodegroups"]:
            return sorted(n for n, entry in self.nodes.items() if noderange in entry["groups"])
        if "@~" in noderange:
            names, pattern = noderange.split("@~", 1)
            return [name for name in self.expand(names) if re.search(pattern, name)]
        if "=" in noderange:
            attribute, value = noderange.split("=", 1)
            return sorted(n for n in self.nodes if self.value(n, attribute) == value)
        return Nodes(True).expand(noderange)

    def is_own(self, node):
        return self.value(node, MANAGER) == self.name

    def password_fits(self, user, password, version):
        stored = self.data["users"].get(user, {}).get("cryptpass")
        if not stored:
            return False
        salt, digest = (base64.b64decode(part) for part in stored.split("!"))
        encoding = "latin-1" if version < "4" else "utf-8"
        fits = (self.last_passwords.pop(user, None) == password or
                hashlib.pbkdf2_hmac("sha256", password.encode(encoding), salt, 10000) == digest)
        if fits:
            self.last_passwords[user] = password
        return fits

    def watch(self, node):
        self.watched.add(node)
        self.update_console(node, [MANAGER])

    def update_console(self, node, changed):
        if not {MANAGER, "console.method"} & set(changed):
            return
        if MANAGER in changed and not self.is_own(node):
            self.watched.discard(node)
        # a method is the name of a plugin
        if node in self.watched and (self.value(node, "console.method") or "").isidentifier():
            self.consoles.add(node)
        else:
            self.consoles.discard(node)

    def load(self, data):
        """All or nothing. It opens consoles, and closes none."""
        fresh = Database(self.known)
        fresh.data["nodegroups"] = {}
        fresh._rpc_set_group_attributes(None, data.get("nodegroups", {}), True)
        fresh._rpc_set_node_attributes(None, data.get("nodes", {}), True)
        for name, entry in data.get("usergroups", {}).items():
            fresh._rpc_create_usergroup(None, name, entry.get("role"))
        for name, entry in data.get("users", {}).items():
            fresh._rpc_create_user(None, name, entry.get("role"), entry.get("id"), entry.get("displayname"))
            fresh.data["users"][name] |= {k: entry[k] for k in ("authid", "authenticators", "cryptpass") if k in entry}
        self.data, self.ids = fresh.data, fresh.ids
        for node in filter(self.is_own, set(self.nodes) - self.watched):
            self.watch(node)

    def checked(self, attribute, value):
        """The value as it is stored."""
        first, last = attribute.split(".")[0], attribute.split(".")[-1]
        general = f"{first}.{last}" if first in ("net", "power") else attribute
        require(first == "custom" or general in self.known, f"{attribute} is invalid")
        if general == "net.bootable" and isinstance(value, str):
            value = value.lower() in ("true", "1", "y", "yes")
        value = value if isinstance(value, dict) else {"value": value}
        if "cryptvalue" in value:
            nonce, text, tag, _ = value["cryptvalue"]
            value = {"value": AESGCM(self.key).decrypt(nonce, text + tag, None).decode()}
        require(general != "net.bootable" or isinstance(value.get("value"), bool), f"{attribute} is no boolean")
        require("expression" not in value, f"{attribute} is an expression, which confluent evaluates in its own way")
        return value

    def _rpc_set_node_attributes(self, _, changes, create):
        changes = copy.deepcopy(changes)
        for node, entry in changes.items():
            require(create is not False or node in self.nodes, f"node {node} does not exist")
            for group in entry.get("groups", ()):
                require(group in self.data["nodegroups"], f"group {group} does not exist")
                require(group not in ("expression", "cryptvalue"), f"group {group} is taken for a value")
            entry |= {k: self.checked(k, v) for k, v in entry.items() if k != "groups"}
        for node, entry in changes.items():
            changed = entry if node in self.nodes else [MANAGER]
            if node not in self.nodes:
                self.nodes[node] = {"groups": []}
                self.watched.add(node)
            self.nodes[node] |= entry
            if "everything" not in self.nodes[node]["groups"]:
                self.nodes[node]["groups"].append("everything")
            self.update_console(node, changed)

    def _rpc_clear_node_attributes(self, _, nodes, attributes):
        for node in self.nodes.keys() & nodes:
            self.nodes[node] = {k: v for k, v in self.nodes[node].items() if k not in attributes}
            self.update_console(node, attributes)

    def _rpc_del_nodes(self, _, nodes):
        for node in nodes:
            self.nodes.pop(node, None)
            self.update_console(node, [MANAGER])

    def _rpc_set_group_attributes(self, _, changes, create):
        groups, changes = self.data["nodegroups"], copy.deepcopy(changes)
        for group, entry in changes.items():
            require(create or group in groups, f"group {group} does not exist")
            require("noderange" not in entry or len(entry) == 1, "noderange has to be set by itself")
            entry |= {k: self.checked(k, v) for k, v in entry.items() if k != "noderange"}
        for group, entry in changes.items():
            stored = groups.setdefault(group, {})
            if entry.get("noderange"):
                require(not self.expand(group) and not stored.keys() - {"noderange"}, f"{group} takes no noderange")
            else:
                require(not stored.get("noderange"), f"{group} has a noderange")
            stored |= entry

    def _rpc_clear_group_attributes(self, _, groups, attributes):
        for group in self.data["nodegroups"].keys() & ([groups] if isinstance(groups, str) else groups):
            for attribute in attributes:
                self.data["nodegroups"][group].pop(attribute, None)

    def _rpc_del_groups(self, _, groups):
        for group in groups:
            self.data["nodegroups"].pop(group, None)
        for entry in self.nodes.values():
            entry["groups"] = [group for group in entry["groups"] if group not in groups]

    @staticmethod
    def role(name):
        found = [role for role in ROLES if role.lower().startswith((name or "Administrator").lower())]
        require(found, f"role {name} is unknown")
        return found[0]

    def _rpc_create_user(self, tenant, name, role=None, uid=None, displayname=None, attributes=None):
        require(uid not in self.ids, f"id {uid} was in use")
        require(name not in self.data["users"], f"user {name} exists")
        uid = uid or next(str(i) for i in range(100000, 200000) if str(i) not in self.ids)
        self.data["users"][name] = {"id": uid, "role": self.role(role)}
        self.ids.add(uid)
        self._rpc_set_user(tenant, name, ({"displayname": displayname} if displayname else {}) | (attributes or {}))

    def _rpc_set_user(self, _, name, attributes):
        user = self.data["users"][name]
        for key, value in attributes.items():
            if key == "cryptpass" and value:
                value = b"!".join(base64.b64encode(part) for part in value).decode()
            user[key] = self.role(value) if key == "role" else value

    def _rpc_del_user(self, _, name):
        self.data["users"].pop(name, None)

    def _rpc_create_usergroup(self, _, name, role=None):
        require(name not in self.data["usergroups"], f"user group {name} exists")
        self.data["usergroups"][name] = {"role": self.role(role)}

    def _rpc_set_usergroup(self, _, name, attributes):
        self.data["usergroups"][name] |= {k: self.role(v) if k == "role" else v for k, v in attributes.items()}

    def _rpc_del_usergroup(self, _, name):
        self.data["usergroups"].pop(name, None)

    def _true_add_collective_member(self, name, address, fingerprint, _=True, role=None):
        self.members[name] = {"address": address, "fingerprint": fingerprint, "role": role}

    def _true_del_collective_member(self, name, _=True):
        self.members.pop(name, None)
