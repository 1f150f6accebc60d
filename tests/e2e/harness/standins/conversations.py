"""What confluent's commands send for hardware, and what confluent answers: (command, requests), each request with its
frames. The forms are those that were measured with confluent 3.15 and simulated BMCs.

follower_hardware.py answers from this table, node by node, and test_hardware.py plays the commands."""

COMMANDS = [
    ("nodepower r1-r2 status", [
        ("retrieve", "/noderange/r1-r2/power/state", None, [
            {"databynode": {"r1": {"state": {"value": "on"}}}},
            {"databynode": {"r2": {"state": {"value": "on"}}}}])]),
    ("nodepower r1 off", [
        ("update", "/noderange/r1/power/state", {"state": "off"}, [
            {"databynode": {"r1": {"state": {"value": "off"}}}}])]),
    ("nodehealth r1,r3", [
        ("retrieve", "/noderange/r1,r3/health/hardware", None, [
            {"databynode": {"r1": {"health": {"value": "ok"}}}},
            {"databynode": {"r1": {"sensors": []}}},
            {"databynode": {"r3": {"health": {"value": "critical"}}}},
            {"databynode": {"r3": {"sensors": [
                {"name": "Fan 1", "value": None, "units": None, "states": ["Failed"], "state_ids": [1],
                 "health": "critical", "type": "Fan"}]}}}])]),
    ("nodesensors r5", [
        ("retrieve", "/noderange/r5/sensors/hardware/all/all", None, [
            {"databynode": {"r5": {"sensors": [
                {"name": "Ambient Temp", "value": 23.0, "units": "°C", "states": [], "state_ids": [],
                 "health": "ok", "type": "Temperature"}]}}}])]),
    ("nodesetboot r1 network", [
        ("update", "/noderange/r1/boot/nextdevice",
         {"bootmode": "uefi", "persistent": False, "nextdevice": "network"}, [
             {"databynode": {"r1": {"nextdevice": {"value": "network"}, "bootmode": {"value": "unspecified"},
                                    "persistent": {"value": False}}}}])]),
    ("nodeeventlog r3", [
        ("retrieve", "/noderange/r3/nodes/", None, [{"item": {"href": "r3/"}}]),
        ("retrieve", "/noderange/r3/events/hardware/log", None, [{"databynode": {"r3": {"events": []}}}])]),
    ("nodeinventory r1, which fails", [
        ("retrieve", "/noderange/r1/inventory/hardware/all/all", None, [
            {"databynode": {"r1": {"errorcode": 500, "error": "Request data field length limit exceeded"}}}])]),
    ("nodepower r1,r4,r6 status, with a wrong password and a BMC that is gone", [
        ("retrieve", "/noderange/r1,r4,r6/power/state", None, [
            {"databynode": {"r4": {"errorcode": 502, "error": "bad credentials"}}},
            {"databynode": {"r1": {"state": {"value": "on"}}}},
            {"databynode": {"r6": {"errorcode": 504, "error": "timeout"}}}])]),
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
