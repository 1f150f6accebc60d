"""The files by which an agent knows keepalived's addresses, and the addresses of the guide's recipe."""

import os
import pathlib
import stat
import tempfile


HEALTH = "/usr/libexec/keepalived/collective-serves-nodes"


def floating(server):
    """The address that this server prefers in the guide's example."""
    return f"10.1.0.1{server.name[3]}"


def for_server(server, line):
    """Adapts a line of the manual, which is written for mgt2."""
    for address in ("10.1.0.2/", "10.1.0.12/"):
        line = line.replace(address, f"{address[:-2]}{server.name[3]}/")
    return line.replace("eth0", "lan")


def mount_configuration(agent, *addresses, script="/bin/true", named="", enabled=True):
    """Returns the shell command that shows them in a mount namespace of the agent. `umount /etc` ends that.
    named: the address that the web server gives to nodes. enabled: keepalived starts at boot."""
    folder = pathlib.Path(tempfile.mkdtemp(dir=agent.home))
    folder.chmod(0o755)
    configuration = [f"script {script}", "virtual_ipaddress {", *addresses, "}"]
    for name, text in {"keepalived/keepalived.conf": "\n".join(configuration),
                       "httpd/conf.d/floating.conf": f'Substitute "s/^deploy_server: .*/deploy_server: {named}/"',
                       "systemd/system/multi-user.target.wants/keepalived.service": ""}.items():
        (folder / name).parent.mkdir(parents=True)
        (folder / name).write_text(text)
    if not enabled:
        # This is how an overlay hides a file, which the host may have, too.
        link = folder / "systemd/system/multi-user.target.wants/keepalived.service"
        link.unlink()
        os.mknod(link, stat.S_IFCHR)
    return f"mount -n -t overlay -o lowerdir={folder}:/etc overlay /etc"
