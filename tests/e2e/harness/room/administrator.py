"""An administrator who reads the status, follows its remedies, and knows nothing of what has happened."""

import collections
import contextlib
import json
import re
import time

from ..deployment.installer import together

# A finding is acted on when it has lasted this long, and this long after the last action.
LASTING = 15  # seconds
# The site has this long to become OK, after the end of the events and after each remedy.
RECOVERY = 90  # seconds
# The exit status of a way back that has kept later changes.
KEPT = 4

Advice = collections.namedtuple("Advice", "id place text")

# A command runs to the end of its clause.
COMMAND = re.compile(r"(?:: |[Rr]un )((?:systemctl|collective|collectived|cd|chown|chmod|osdeploy) .*?)"
                     r"(?:[,;] |\. [A-Z]|\. $|$| \(|\)| on | there)")
SERVER = r"((?:mgt|sn)\d+)"
# These only show something, or are for a server that is lost for good, which none is.
NO_REMEDY = re.compile(r"collective (show|status|check|plan|on --here|etcdctl alarm|rescue|delete)|systemctl status")

# Remedies that are not a command, and what an administrator types for them. Other words need nothing that the end of an
# event has not done already, such as freeing up space.
WORDS = {
    r"Start it\b": "systemctl start collectived",
    r"start the web server and confluent": "systemctl start httpd confluent",
    r"of /etc/confluent/ssh/.* its mode to 600":
        "cd /etc/confluent/ssh; chown confluent ca automation; chmod 600 ca automation",
    r"if the site has given up its floating addresses": "rm /etc/collective/floating",
    r"timedatectl set-ntp true": "timedatectl set-ntp true",
}


def status(server):
    """The answer of `collective status --json`. If there is none, the command's error is the finding, and so is the
    reason why the agent does not start: systemctl refers to the log for that."""
    # The socket answers the same, for a fraction of the processor time.
    with contextlib.suppress(OSError, KeyError), server.boot.session(timeout=5) as session:
        answer = session.collective(operation="status")
        if "verdict" in answer:
            return answer
    _, out, err = server.boot.ask("collective", "status", "--json")
    if out:
        return json.loads(out)
    errors = {"no_answer": err.strip()}
    _, log, _ = server.boot.ask("journalctl", "--boot", "--lines=10", "--output=cat", "--unit=collectived")
    if refusals := re.findall(r"error: agent: (.*)", log):
        errors["no_start"] = refusals[-1] + " && systemctl start collectived"
    findings = [{"id": name, "level": "critical", "member": server.name, "text": text, "remedy": ""}
                for name, text in errors.items()]
    return {"verdict": "unknown", "findings": findings}


def statuses(room):
    """Notes the findings that are new, for the report of a failure."""
    running = room.running
    answers = dict(zip(running, together(status, running))) if running else {}
    findings = {advice[:2]: advice.text for advice in advice_of(answers)}
    for key in findings.keys() - room.findings:
        room.note(f"finding {key[0]}: {findings[key]}")
    for key in room.findings - findings.keys():
        room.note(f"finding {key[0]} of {key[1]} has ended")
    room.findings = set(findings)
    return answers


def can_stop(room, server):
    """Whether any member says that the server can be stopped, or is OK because it can lose any server. A warning
    withdraws that."""
    if any(answer["verdict"] == "ok" and answer["tolerated"] for answer in statuses(room).values()):
        return True
    refused, out, err = server.boot.ask("collective", "status", "--can-stop", server.name)
    room.note(out + err)
    return not refused and "Warning: " not in err


def advice_of(answers):
    """The worst first."""
    found = [(finding["level"], Advice(finding["id"], finding["member"] or server.name,
                                       f"{finding['text']}. {finding['remedy']}"))
             for server, answer in answers.items() for finding in answer["findings"] if finding["level"] != "notice"]
    return [advice for _, advice in sorted(found, key=lambda one: one[0])]


def action_for(room, advice):
    """(server, line), or None."""
    there = re.findall(SERVER, advice.text) if "etcd there" in advice.text else []
    place, *_ = re.findall(rf"\b[Oo]n {SERVER}", advice.text)[-1:] + there + [advice.place]
    server = next((one for one in room.running if one.name == place), None)
    lines = [line for words, line in WORDS.items() if re.search(words, advice.text)]
    lines += [line for line in COMMAND.findall(advice.text) if not NO_REMEDY.match(line)]
    # This one asks for confirmation.
    lines = [re.sub(r"hardware enable$", "hardware enable --yes", line) for line in lines]
    return (server, lines[0]) if server and lines else None


def is_ok(room, answers):
    """As the guide asks after a start of the site."""
    return (all(answer["verdict"] == "ok" for answer in answers.values()) and
            all(together(lambda one: one.boot.ask("collective", "status", "--wait", "--timeout", "1")[0] == 0,
                         room.members)))


def make_changes(room):
    """Returns whether one has succeeded."""
    for server in room.running:
        if room.changes and server.attempt(room.changes[0]) in (0, KEPT):
            room.changes.pop(0)
            return True
    return False


def restore_saved_caches(room):
    """Follows this notice of each member, and then removes the file. Returns how many there were."""
    advice = {(server, line) for server, answer in statuses(room).items() for finding in answer["findings"]
              if finding["id"] == "cache" and finding["member"] in ("", server.name)
              for line in COMMAND.findall(finding["remedy"])}
    for server, line in sorted(advice, key=str):
        with room.users.ledger.pause:
            status, out, err = server.boot.login(line)
            room.note(f"[root@{server}]# {line}\n{out}{err}(status {status})")
            if "use --replace with this file" in err:
                status = server.attempt(line.replace("--merge", "--replace"))
        assert status in (0, KEPT), f"the advice has failed on {server}: {line}"
        server.boot.type("rm " + re.search(r"/\S+", line)[0])
    return len(advice)


def recover(room):
    """Follows each remedy once, until all members say OK."""
    acted, first_seen, done = time.monotonic(), {}, set()
    while True:
        if make_changes(room):
            acted = time.monotonic()
        answers = statuses(room)
        if not room.changes and is_ok(room, answers):
            return
        now, advice = time.monotonic(), advice_of(answers)
        first_seen = {one[:2]: first_seen.get(one[:2], now) for one in advice}
        actions = [action_for(room, one) for one in advice if now > max(acted, first_seen[one[:2]]) + LASTING]
        if action := next((one for one in actions if one and one not in done), None):
            done.add(action)
            action[0].attempt(action[1])
            acted = time.monotonic()
        shown = "\n".join(dict.fromkeys(f"    {one.text} [{one.id}]" for one in advice))
        assert now < acted + RECOVERY, f"not OK after these remedies: {sorted(done, key=str)}\n{shown}"
        room.let_pass(2)
