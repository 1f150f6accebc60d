"""Tests invent addresses and names for BMCs, which no agent must contact. So agents probe only on request."""

FINDING = "bmcs_out_of_reach"


def set_silence(agent, ids, probes=False):
    """Sets status.silence to these ids, and to the one that turns off the probes unless they are wanted."""
    status = agent.config.get("status", {}) | {"silence": ", ".join(filter(None, [ids, not probes and FINDING]))}
    agent.config["status"] = {option: value for option, value in status.items() if value}


def set_probing(agent, probes):
    """Keeps the other ids."""
    ids = agent.config.get("status", {}).get("silence", "").split(", ")
    set_silence(agent, ", ".join(one for one in ids if one != FINDING), probes)
