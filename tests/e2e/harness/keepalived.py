"""The files by which an agent knows keepalived's addresses."""

import pathlib
import tempfile


def mount_configuration(agent, *addresses):
    """Returns the shell command that shows them in a mount namespace of the agent. `umount /etc` ends that."""
    folder = pathlib.Path(tempfile.mkdtemp(dir=agent.home))
    folder.chmod(0o755)
    for name, text in {"keepalived/keepalived.conf": "\n".join(["virtual_ipaddress {", *addresses, "}"]),
                       "systemd/system/multi-user.target.wants/keepalived.service": ""}.items():
        (folder / name).parent.mkdir(parents=True)
        (folder / name).write_text(text)
    return f"mount -n -t overlay -o lowerdir={folder}:/etc overlay /etc"
