"""What the files of etc/profile do at a prompt: the guard against globs, and the choice of program and manual page.

No agent runs, so a command that the guard lets pass fails to connect. Confluent's programs only print their name."""

import os
import shutil
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.paths import TOP
from harness.base.required import missing
from harness.member.agent import COMMAND

# This is what matters of confluent's confluent_env.sh and confluent_env.csh.
CONFLUENT_ENV = {
    "bash": """export PATH=/opt/confluent/bin:$PATH MANPATH=/opt/confluent/share/man:$MANPATH
alias nodeattrib='CURRENT_CMDLINE=$(HISTTIMEFORMAT= builtin history 1); export CURRENT_CMDLINE; nodeattrib'
""",
    "tcsh": "setenv PATH /opt/confluent/bin:$PATH\n",
}
SHELLS = {"bash": ["bash", "--norc", "--noprofile", "-i"], "tcsh": ["tcsh", "-f", "-i"]}
DROP_IN = "/etc/systemd/system/confluent.service.d/collective.conf"
REFUSED, PASSED = "n3 is a file here", "no-agent"

# These lines are typed in a folder that has a file n3.
LINES = {
    "bash": {
        "nodeattrib n[21-33] bmc": REFUSED,
        "retire() { nodeattrib n[21-33] bmc; }\nretire": REFUSED,
        "ls\n nodeattrib n[21-33] bmcpass=NEW": REFUSED,
        "range='n[21-33]'\nnodeattrib $range bmc": REFUSED,
        "for n in n[21-33]; do nodeattrib \"$n\" bmc; done": REFUSED,
        "show() { nodeattrib \"$1\" bmc; }\nshow n[21-33] | cat": REFUSED,
        "a=$(nodeattrib n[21-33] bmc)": REFUSED,
        "nodeattrib n3 bmc": PASSED,
        "nodeattrib 'n[21-33]' bmc": PASSED,
        "show() { nodeattrib $1 bmc; }\nshow n3": PASSED,
        "for n in n1 n3; do nodeattrib $n bmc; done": PASSED,
        "for x in $(nodeattrib n3 bmc); do :; done": PASSED,
        "nodeattrib n1 bmc >/dev/null 2>&1\n./script": PASSED,
    },
    "tcsh": {
        "nodeattrib n[21-33] bmc": REFUSED,
        "alias retire 'nodeattrib n[21-33] bmc'\nretire": REFUSED,
        "set range='n[21-33]'\nnodeattrib $range bmc": REFUSED,
        "foreach n (n3)\nnodeattrib n[21-33] bmc\nend": REFUSED,
        "foreach n (n[21-33])\nnodeattrib $n bmc\nend": REFUSED,
        "foreach n (n1 n3)\necho $n\nend\nforeach n (n[21-33])\nnodeattrib $n bmc\nend": REFUSED,
        "nodeattrib n3 -s /dev/stdin << EOF\nbmc=1\nEOF": PASSED,
        "nodeattrib n3 \"info.note=it's {node}\" | cat": PASSED,
        "nodeattrib 'n[21-33]' bmc": PASSED,
        "foreach n (n1 n3)\nnodeattrib $n bmc\nend": PASSED,
        "foreach m (a b)\nforeach n (n3)\nnodeattrib $n bmc\nend\nend": PASSED,
        "./script": PASSED,
    },
}


class Server:
    """The files of this package, and on request those of confluent, below one folder."""

    def __init__(self, root, shell, confluent):
        if not shutil.which(shell):
            missing(f"no {shell}")
        self.root, self.shell = root, shell
        suffix = "sh" if shell == "bash" else "csh"
        for name in (f"collective.{suffix}", f"zz-collective.{suffix}.in", "typed.in"):
            self.write(name.removesuffix(".in"), (TOP / "etc/profile" / name).read_text())
        self.write("confluent_env", CONFLUENT_ENV[shell] if confluent else "")
        self.profile = [f"collective.{suffix}", "confluent_env", f"zz-collective.{suffix}"]
        self.write("n3", "")
        self.write("script", "#!/bin/sh\n@bindir@/nodeattrib n3 bmc\n")
        for folder in ("typed.d", "build"):
            (root / folder).mkdir()
        (root / "typed.d/man").symlink_to("../typed")
        for name, section in (("collective", 1), ("nodeattrib", 8)):
            (root / "typed.d" / name).symlink_to("../typed")
            (root / "build" / name).symlink_to(os.path.abspath(COMMAND))
            self.write(f"usr/bin/{name}", f'#!/bin/sh\nCONFLUENT_HOST={root}/no-agent exec {root}/build/{name} "$@"\n')
            self.write(f"usr/share/man/man{section}/{name}.{section}", "page\n")
            if confluent:
                self.write(f"opt/confluent/bin/{name}", f"#!/bin/sh\necho {name} of confluent\n")
                self.write(f"opt/confluent/share/man/man{section}/{name}.{section}", "page\n")
        if confluent:
            self.write("opt/confluent/bin/confluent", "")
            self.write(DROP_IN[1:], "")

    def write(self, name, text):
        for old, new in (("/opt/confluent", "/opt/confluent"), (DROP_IN, DROP_IN), ("@pkgdatadir@", ""),
                         ("@bindir@", "/usr/bin"), ("@mandir@", "/usr/share/man")):
            text = text.replace(old, f"{self.root}{new}")
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text.replace("@NODE_COMMANDS@", "nodeattrib"))
        path.chmod(0o755)

    def type(self, lines):
        """Returns what the commands print in a new shell. Bash's echo of the lines is left out."""
        env = {"PATH": f"{self.root}/usr/bin:/usr/bin:/bin", "HOME": str(self.root), "HISTFILE": "/dev/null",
               "HISTCONTROL": "ignoreboth"}
        login = "".join(f"source ./{name}\n" for name in self.profile)
        said = subprocess.run(SHELLS[self.shell], cwd=self.root, env=env, input=f"{login}{lines}\n", text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=EVENTUALLY, check=False).stdout
        return "".join(line for line in said.splitlines(True) if not line.startswith("bash-"))


@pytest.mark.parametrize("shell", SHELLS)
@pytest.mark.parametrize("confluent", ["absent", "installed", "read again"])
def test_a_glob_is_refused_wherever_it_is_hidden(tmp_path, shell, confluent):
    server = Server(tmp_path, shell, confluent != "absent")
    if confluent == "read again":
        server.profile.append("confluent_env")
    for lines, expected in LINES[shell].items():
        said = server.type(lines)
        assert expected in said and (expected == REFUSED or REFUSED not in said), (lines, said)


def test_a_glob_is_refused_after_a_line_that_has_the_name(tmp_path):
    server = Server(tmp_path, "bash", False)
    for line in (" nodeattrib n[21-33] bmcpass=NEW", " echo | nodeattrib n[21-33] bmc", " a=$(nodeattrib n[21-33])"):
        assert "the shell expanded n[21-33]" in server.type(f"ls n3\n{line}"), line


@pytest.mark.parametrize("confluent", [False, True])
def test_behind_an_alias_that_ends_with_a_blank_the_command_is_as_typed(tmp_path, confluent):
    """Bash expands aliases in the word after it."""
    server = Server(tmp_path, "bash", confluent)
    server.write("usr/bin/sudo", '#!/bin/sh\nprintf "<%s>" "$@"\n')
    said = server.type("alias sudo='sudo '\nsudo nodeattrib n1 bmc\nsudo collective status\nnodeattrib n[21-33]")
    assert "<nodeattrib><n1><bmc>" in said and "<collective><status>" in said and said.count("<") == 5, said
    assert REFUSED in said


@pytest.mark.parametrize("confluent", [False, True])
def test_a_command_in_the_background_can_be_killed_by_its_pid(tmp_path, confluent):
    """It reads from the pipe until it ends, and only then does the shell's write fail."""
    server = Server(tmp_path, "bash", confluent)
    os.mkfifo(tmp_path / "pipe")
    said = server.type("nodeattrib n1 -s pipe &\nexec 7>pipe\nkill $!\n"
                       "(while echo >&7; do sleep 0.05; done); echo ended $?")
    assert "ended" in said and PASSED not in said, said


@pytest.mark.needs("man")
@pytest.mark.parametrize("shell", SHELLS)
@pytest.mark.parametrize("again", ["", "source ./confluent_env\n"])
def test_man_shows_the_page_of_the_program_that_the_prompt_runs(tmp_path, shell, again):
    server = Server(tmp_path, shell, True)
    opt_out = "export COLLECTIVE_COMMANDS=confluent" if shell == "bash" else "setenv COLLECTIVE_COMMANDS confluent"
    for before, ours in (("", True), (opt_out, False), (f"rm {tmp_path}{DROP_IN}", False)):
        said = server.type(f"{again}{before}\ncollective show\nnodeattrib n1\nman -w collective\nman -w nodeattrib")
        assert "collective of confluent" not in said and "/usr/share/man/man1/collective.1" in said, said
        assert ("nodeattrib of confluent" not in said) == ours, said
        assert f"/{'usr' if ours else 'opt/confluent'}/share/man/man8/nodeattrib.8" in said, said
    server.write(DROP_IN[1:], "")
    assert "nodeattrib of confluent" in server.type(f"{again}bash -c 'nodeattrib n1'")
