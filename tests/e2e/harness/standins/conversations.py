"""What confluent's commands send for hardware, and what confluent answers: (command, requests), each request with its
frames. The forms are those that were measured with confluent 3.15 and simulated BMCs.

standin.py --recorded answers from this table, node by node, and test_hardware.py plays the commands."""

COMMANDS = [
    ("nodepower n1-n2 status", [
        ("retrieve", "/noderange/n1-n2/power/state", None, [
            {"databynode": {"n1": {"state": {"value": "on"}}}},
            {"databynode": {"n2": {"state": {"value": "on"}}}}])]),
    ("nodepower n1 off", [
        ("update", "/noderange/n1/power/state", {"state": "off"}, [
            {"databynode": {"n1": {"state": {"value": "off"}}}}])]),
    ("nodehealth n1,n3", [
        ("retrieve", "/noderange/n1,n3/health/hardware", None, [
            {"databynode": {"n1": {"health": {"value": "ok"}}}},
            {"databynode": {"n1": {"sensors": []}}},
            {"databynode": {"n3": {"health": {"value": "critical"}}}},
            {"databynode": {"n3": {"sensors": [
                {"name": "Fan 1", "value": None, "units": None, "states": ["Failed"], "state_ids": [1],
                 "health": "critical", "type": "Fan"}]}}}])]),
    ("nodesensors n5", [
        ("retrieve", "/noderange/n5/sensors/hardware/all/all", None, [
            {"databynode": {"n5": {"sensors": [
                {"name": "Ambient Temp", "value": 23.0, "units": "°C", "states": [], "state_ids": [],
                 "health": "ok", "type": "Temperature"}]}}}])]),
    ("nodesetboot n1 network", [
        ("update", "/noderange/n1/boot/nextdevice",
         {"bootmode": "uefi", "persistent": False, "nextdevice": "network"}, [
             {"databynode": {"n1": {"nextdevice": {"value": "network"}, "bootmode": {"value": "unspecified"},
                                    "persistent": {"value": False}}}}])]),
    ("nodeeventlog n3", [
        ("retrieve", "/noderange/n3/nodes/", None, [{"item": {"href": "n3/"}}]),
        ("retrieve", "/noderange/n3/events/hardware/log", None, [{"databynode": {"n3": {"events": []}}}])]),
    ("nodeinventory n1, which fails", [
        ("retrieve", "/noderange/n1/inventory/hardware/all/all", None, [
            {"databynode": {"n1": {"errorcode": 500, "error": "Request data field length limit exceeded"}}}])]),
    ("nodepower n1,n4,n6 status, with a wrong password and a BMC that is gone", [
        ("retrieve", "/noderange/n1,n4,n6/power/state", None, [
            {"databynode": {"n4": {"errorcode": 502, "error": "bad credentials"}}},
            {"databynode": {"n1": {"state": {"value": "on"}}}},
            {"databynode": {"n6": {"errorcode": 504, "error": "timeout"}}}])]),
]


def recorded():
    """{(operation, path below the node): {node: the frames about it}}"""
    table = {}
    for _, requests in COMMANDS:
        for operation, path, _, frames in requests:
            rest = path.strip("/").split("/", 2)[2]
            for frame in frames:
                for node, about in frame.get("databynode", {}).items():
                    nodes = table.setdefault((operation, rest), {})
                    if about not in nodes.setdefault(node, []):
                        nodes[node].append(about)
    return table
