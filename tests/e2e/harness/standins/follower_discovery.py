"""The paths of discovery, for the stand-in of follower.py."""

import uuid

NOT_FOUND = [{"errorcode": 404, "error": "Target not found"}]
# After one of the first kind, any other selector may follow; after one of the second, only that of a device.
SELECTORS, NODE_SELECTORS = {"by-model", "by-state", "by-type", "by-uuid"}, {"by-node", "by-serial"}


def mac(number, separator=":"):
    return (b"\2\xd1" + number.to_bytes(4, "big")).hex(separator)


def devices(numbers):
    """For Control.see()."""
    return {mac(number): str(uuid.uuid5(uuid.NAMESPACE_OID, str(number))) for number in numbers}


def items(names):
    return [{"item": {"href": name}} for name in names]


def make_record(name, ident):
    """A device without a MAC address was registered by its IP address."""
    if "." in name:
        return {"nodename": "", "ipaddrs": [name], "uuid": ident, "macs": [""], "types": ["generic-ssh"]}
    return {"nodename": "", "ipaddrs": [], "uuid": ident, "macs": [name], "types": ["pxe-client"]}


def matches(record, filters):
    """Only a BMC gets to the state "discovered"."""
    values = {"by-node": record["nodename"], "by-type": record["types"][0], "by-uuid": record["uuid"],
              "by-state": "identified" if record["nodename"] else "unidentified"}
    return all(values.get(selector) == value for selector, value in filters.items())


class Discovery:
    def __init__(self, database, version):
        self.database = database
        self.device_selectors = {"by-mac"} if version < "4" else {"by-id", "by-mac"}
        self.see({})

    def see(self, seen):
        self.records = {name: make_record(name, ident) for name, ident in seen.items()
                        if "." not in name or "by-id" in self.device_selectors}
        self.fixed, self.requests, self.delay = {}, 0, 0

    def answer(self, operation, parts, parameters):
        self.requests += 1
        if "/".join(parts) in self.fixed:
            return self.fixed["/".join(parts)]
        if parts[-1] == "rescan":
            return [{"scanning": False} if operation == "retrieve" else {"rescan": "started"}]
        if parts[0] == "networking":
            return NOT_FOUND
        if parts == ["discovery", "alldata"]:
            return [dict(self.records)]
        return self.select(operation, parts[1:], parameters)

    def select(self, operation, parts, parameters):
        """parts: pairs of a selector and its value, and for a listing one more selector."""
        valid, filters = SELECTORS | NODE_SELECTORS | self.device_selectors, {}
        for selector, value in zip(parts[::2], parts[1::2]):
            if selector not in valid:
                return NOT_FOUND
            filters[selector] = value
            if selector in SELECTORS:
                valid = valid - {selector}
            else:
                valid = self.device_selectors if selector in NODE_SELECTORS else set()
        if name := filters.get("by-id", filters.get("by-mac")):
            return self.device(operation, name.replace("-", ":"), parameters.get("node"))
        if operation != "retrieve":
            return [{"errorcode": 400, "error": "Bad Request"}]
        if len(parts) % 2 == 0:
            return items(selector + "/" for selector in sorted(valid))
        if parts[-1] not in self.device_selectors:
            return NOT_FOUND
        found = [name for name, record in sorted(self.records.items()) if matches(record, filters)]
        return items(found if parts[-1] == "by-id" else (name.replace(":", "-") for name in found if "." not in name))

    def device(self, operation, address, node):
        if address not in self.records:
            return NOT_FOUND
        if operation == "retrieve":
            return [{key: value} for key, value in self.records[address].items()]
        if operation == "delete":
            del self.records[address]
            return [{"deleted": address}]
        if node not in self.database.nodes:
            return [{"errorcode": 400, "error": f"{node} is not a defined node"}]
        self.records[address]["nodename"] = node
        return [{"assigned": node}]
