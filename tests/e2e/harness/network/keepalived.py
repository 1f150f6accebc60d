"""The files by which an agent knows keepalived's addresses."""

import pathlib
import tempfile


HEALTH = "/usr/libexec/keepalived/collective-serves-nodes"
FORMER_HEALTH = "/usr/share/collective/serves-nodes"


def mount_configuration(agent, *addresses, script="/bin/true", named=""):
    """Returns the shell command that shows them in a mount namespace of the agent. `umount /etc` ends that.
    named: the address that the web server gives to nodes."""
    folder = pathlib.Path(tempfile.mkdtemp(dir=agent.home))
    folder.chmod(0o755)
    configuration = [f"script {script}", "virtual_ipaddress {", *addresses, "}"]
    for name, text in {"keepalived/keepalived.conf": "\n".join(configuration),
                       "httpd/conf.d/floating.conf": f'Substitute "s/^deploy_server: .*/deploy_server: {named}/"',
                       "systemd/system/multi-user.target.wants/keepalived.service": ""}.items():
        (folder / name).parent.mkdir(parents=True)
        (folder / name).write_text(text)
    return f"mount -n -t overlay -o lowerdir={folder}:/etc overlay /etc"
