"""Commands and firewall rules on a server of a wire."""

import subprocess


def on(server, *argv, text=None):
    return subprocess.run([*server.enter, *argv], check=True, text=True, input=text, stdout=subprocess.PIPE).stdout


def rules(hook, rule, kind="filter"):
    return f"flush ruleset\ntable inet {kind} {{\nchain {hook} {{\ntype {kind} hook {hook} priority 0\n{rule}\n}}\n}}\n"


def firewall(server, *args):
    on(server, "nft", "-f", "-", text=rules(*args))
