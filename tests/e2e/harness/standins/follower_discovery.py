"""The paths of discovery, for the stand-in of follower.py."""

import uuid

NOT_FOUND = [{"errorcode": 404, "error": "Target not found"}]


def mac(number, separator=":"):
    return (b"\2\xd1" + number.to_bytes(4, "big")).hex(separator)


def devices(numbers):
    """For Control.see()."""
    return {mac(number): str(uuid.uuid5(uuid.NAMESPACE_OID, str(number))) for number in numbers}


class Discovery:
    def __init__(self, database):
        self.database = database
        self.see({})

    def see(self, seen):
        self.records = {address: {"nodename": "", "uuid": ident, "macs": [address], "types": ["pxe-client"]}
                        for address, ident in seen.items()}
        self.fixed, self.requests, self.delay = {}, 0, 0

    def answer(self, operation, parts, parameters):
        self.requests += 1
        if "/".join(parts) in self.fixed:
            return self.fixed["/".join(parts)]
        if parts[-1] == "rescan":
            return [{"scanning": False} if operation == "retrieve" else {"rescan": "started"}]
        if parts[0] == "networking":
            return NOT_FOUND
        if parts[-1] == "alldata":
            return [dict(self.records)]
        if parts[-1] == "by-mac":
            state = dict(zip(parts[1::2], parts[2::2])).get("by-state")
            return [{"item": {"href": address.replace(":", "-")}} for address, record in sorted(self.records.items())
                    if state in (None, "discovered" if record["nodename"] else "unidentified")]
        return self.device(operation, parts[-1].replace("-", ":"), parameters.get("node"))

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
