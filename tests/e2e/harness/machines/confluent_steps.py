"""What an administrator does on a booted machine with the real confluent (confluent_machine.py)."""

from ..base.wait import wait_until

# With confluent's own code, and the master key in its own database.
SIGN = """setpriv --reuid confluent --regid confluent --clear-groups \
env PYTHONPATH=/opt/confluent/lib/python python3 -c '
import asyncio, subprocess, confluent.sshutil
phrase = confluent.sshutil.get_passphrase()
if asyncio.iscoroutine(phrase):
    phrase = asyncio.run(phrase)
subprocess.run(["ssh-keygen", "-y", "-P", phrase, "-f", "/etc/confluent/ssh/ca"], check=True)'
"""


def repeat(server, line):
    return wait_until(lambda: [server.type(line)], f"{server.name}# {line}", every=1)[0]


def install(server):
    """The agent is installed beside a running confluent, which goes on answering the commands."""
    server.shell("systemctl enable --now confluent")
    repeat(server, "nodelist")
    server.install_agent()


def enable(server):
    install(server)
    server.type("collective hardware enable --yes")
