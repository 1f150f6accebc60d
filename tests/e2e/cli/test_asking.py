"""A command asks whoever is at the terminal of its standard input, wherever its output goes."""

import os
import pathlib
import shlex
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.terminal import echoes, finish, on_terminal, read_until
from harness.base.wait import wait_until
from harness.member.agent import COMMAND
from harness.member.backup import collective
from harness.member.clock import Clock

CONTINUE = b"Continue (y/n)? "


@pytest.fixture(scope="module", name="shared")
def make_shared(shared_site):
    site = shared_site(confluent=None)
    member, = site.grown(1)
    member.run("nodedefine n1")
    collective(member, "dump", os.path.join(member.home, "backup"), "--unprotected")
    return member


@pytest.fixture(name="mgt1")
def make_member(shared):
    """Its latest command has defined x1 and x2, which the backup lacks."""
    collective(shared, "restore", os.path.join(shared.home, "backup"), "--replace")
    shared.run("nodedefine x1-x2")
    return shared


def environment(member, **more):
    return dict(os.environ, CONFLUENT_HOST=member.socket, BACKUP=os.path.join(member.home, "backup"), **more)


def shell(member, line, folder, *options, **env):
    """The line, on a terminal."""
    name, rest = line.split(" ", 1)
    script = f'cd {shlex.quote(str(folder))}; run() (exec -a "$1" {COMMAND} "${{@:2}}"); run {name} {rest}'
    return on_terminal("/bin/bash", ["bash", *options, "-o", "pipefail", "-c", script], environment(member, **env))


@pytest.mark.parametrize("line, question", [
    ("collective restore $BACKUP --replace 2>&1 | tee log", b"Would delete 2 nodes\r\n" + CONTINUE),
    ("collective undo 2>&1 | tee log", b"Would delete 2 nodes. Undo it? [y/N] "),
    ("collective undo </dev/tty >log 2>&1", b"x[1:2]: deleted\r\nWould delete 2 nodes. Undo it? [y/N] "),
    ("noderemove -m 1 x1-x2 >log 2>&1", b"affect 2 nodes, continue (y/n)? "),
], ids=["restore", "undo", "read-only", "maxnodes"])
def test_the_terminal_is_asked_although_the_output_is_redirected(mgt1, tmp_path, line, question):
    for typed, status, nodes, logged in ((b"n\n", 1, ["n1", "x1", "x2"], ""), (b"y\n", 0, ["n1"], "2")):
        pid, terminal = shell(mgt1, line + "; status=$?; echo ended; exit $status", tmp_path)
        read_until(terminal, question)
        os.write(terminal, typed)
        assert finish(pid, terminal, b"ended")[0] == status
        assert mgt1.run("nodelist").split() == nodes
        log = (tmp_path / "log").read_text()
        assert log and logged in log and "?" not in log


@pytest.mark.parametrize("line, question, instead", [
    ("collective restore {backup} --replace", CONTINUE, "--yes"),
    ("collective undo", b"[y/N] ", "--yes"),
    ("noderemove -m 1 x1-x2", b"(y/n)? ", "--maxnodes"),
    ("collective dump {folder}/new", b"Password of the backup: ", "--password-file"),
    ("nodeattrib n1 -p bmcpass", b"Enter value for bmcpass: ", "--environment"),
    ("collective join mgt1", b"Paste the invitation here: ", "--token-file"),
], ids=["restore", "undo", "maxnodes", "dump", "nodeattrib", "join"])
def test_a_terminal_that_nobody_watches_gets_a_minute(mgt1, tmp_path, line, question, instead):
    """As Ansible runs a command through ssh -tt: only standard input is a terminal."""
    clock = Clock(tmp_path)
    screen, terminal = os.openpty()
    words = line.format(backup=os.path.join(mgt1.home, "backup"), folder=tmp_path).split()
    with subprocess.Popen(words, executable=COMMAND, env=environment(mgt1, **clock.env), stdin=terminal,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as command:
        try:
            read_until(screen, question)
            clock.jump(60)
            # The promise is the minute of the clock, which is over. The real one is not.
            out, err = command.communicate(timeout=45)
        finally:
            command.kill()
    assert (command.returncode, out) == (1, "") and echoes(terminal)
    assert "No answer within a minute" in err and instead in err and "user request" not in err
    assert mgt1.run("nodelist").split() == ["n1", "x1", "x2"] and not (tmp_path / "new").exists()
    os.close(screen)
    os.close(terminal)


@pytest.mark.parametrize("redirection, seconds", [("", 3600), ("| cat", 15)])
def test_a_late_answer_counts(mgt1, tmp_path, redirection, seconds):
    clock = Clock(tmp_path)
    pid, terminal = shell(mgt1, f"collective undo {redirection}", tmp_path, **clock.env)
    read_until(terminal, b"[y/N] ")
    clock.jump(seconds)
    # Ctrl-D passes on the line so far, so the command looks at the clock before it has the whole answer.
    os.write(terminal, b"y\x04es\n")
    assert finish(pid, terminal, b"2 nodes are removed")[0] == 0


def test_a_job_in_the_background_is_not_stopped_by_its_question(mgt1, tmp_path):
    pid, terminal = shell(mgt1, "collective undo >log 2>&1 & wait $!; status=$?; echo ended; exit $status", tmp_path,
                          "-m")
    read_until(terminal, b"[y/N] ")
    os.write(terminal, b"y\n")
    assert finish(pid, terminal, b"ended")[0] == 1
    assert "use --yes" in (tmp_path / "log").read_text() and "x1" in mgt1.run("nodelist")


def test_a_job_in_the_background_is_not_stopped_by_a_password(mgt1, tmp_path):
    pid, terminal = shell(mgt1, "collective dump new >log 2>&1 & wait $!; status=$?; echo ended; exit $status",
                          tmp_path, "-m")
    assert finish(pid, terminal, b"ended")[0] == 1
    assert "use --password-file" in (tmp_path / "log").read_text() and not (tmp_path / "new").exists()


def test_a_script_without_a_terminal_is_not_asked(mgt1):
    assert "deleted 2 nodes" in collective(mgt1, "restore", os.path.join(mgt1.home, "backup"), "--replace").out


# ---- whose command a plain undo takes ----

def in_login(member, uid, *lines, ok=True):
    """Runs each line as sudo does: as root in a process session of its own, below a login of this uid. Without a uid,
    they share a process session, as in a container. Returns all output."""
    each = "" if uid is None else "setsid -w "
    script = "" if uid is None else f"echo -n {uid} >/proc/self/loginuid\n"
    script += "".join(f"{each}bash -c 'exec -a \"$0\" {COMMAND} \"$@\"' {line}\n" for line in lines)
    done = subprocess.run(["bash", "-ec", script], env=environment(member), stdin=subprocess.DEVNULL, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True,
                          timeout=EVENTUALLY, check=False)
    assert (done.returncode == 0) == ok, done.stdout
    return done.stdout


def test_without_a_question_undo_stays_in_its_session(mgt1):
    for line in ("collective undo", "collective undo --yes"):
        refusal = in_login(mgt1, None, line, ok=False)
        assert "another login session" in refusal and "by root on mgt1: x[1:2] defined" in refusal
    assert "1 node is back" in in_login(mgt1, None, "noderemove n1", "collective undo")
    assert mgt1.run("nodelist").split() == ["n1", "x1", "x2"]


@pytest.fixture(name="logins")
def need_login_uids():
    if subprocess.run(["sh", "-c", "echo 1 >/proc/self/loginuid"], capture_output=True, check=False).returncode:
        pytest.skip("this kernel lets no process set its login uid")


@pytest.mark.needs("root")
@pytest.mark.usefixtures("logins")
def test_behind_sudo_the_person_is_named(new_site):
    """The accounts daemon and bin stand for two colleagues; 61999 has no account."""
    site = new_site(confluent=None)
    mgt1, mgt2 = site.grown(2)
    mgt1.run("nodedefine n1-n4")
    in_login(mgt1, 1, "noderemove n1")
    in_login(mgt1, 2, "noderemove n2", "collective pause", "collective resume")
    in_login(mgt1, 61999, "noderemove n3")
    assert "audit: delete /noderange/n1, asked by daemon (uid 0 pid " in mgt1.text
    changes = collective(mgt1, "history", "--changes").out
    assert "by bin" in changes and "by uid 61999" in changes and "by bin" in collective(mgt1, "history").out

    assert "by daemon on mgt1: n1 removed" in in_login(mgt1, 1, "collective undo", ok=False)
    pid, terminal = on_terminal("/bin/sh", ["sh", "-ec", f"echo 1 >/proc/self/loginuid; exec {COMMAND} undo"],
                                environment(mgt2))
    assert b"by daemon on mgt1: n1 removed" in read_until(terminal, b"[y/N] ")
    os.write(terminal, b"y\n")
    assert finish(pid, terminal, b"1 node is back")[0] == 0

    # Person and session also get to another member.
    said = in_login(mgt1, 1, "noderemove n4", f"collective on mgt2 {COMMAND} undo")
    assert "by daemon on mgt1: n4 removed" in said and mgt2.run("nodelist").split() == ["n1", "n4"]
    wait_until(lambda: "(n4: created), asked by daemon (uid 0 pid " in mgt2.text, "the line of the audit")


@pytest.mark.needs("root")
@pytest.mark.usefixtures("logins")
def test_the_login_uid_of_another_user_grants_and_names_nothing(mgt1):
    for folder in (mgt1.home, pathlib.Path(mgt1.home).parent):
        os.chmod(folder, 0o711)
    for uid in (0, 1):
        with open(COMMAND, "rb") as program:
            script = (f"echo {uid} >/proc/self/loginuid; "
                      f"exec setpriv --reuid=61998 --regid=61998 --clear-groups /proc/self/fd/{program.fileno()} pause")
            done = subprocess.run(["sh", "-ec", script], env=environment(mgt1), pass_fds=[program.fileno()],
                                  capture_output=True, text=True, timeout=EVENTUALLY, check=False)
        assert done.returncode == 1 and "root" in done.stderr, done
    wait_until(lambda: mgt1.text.count("asked by uid 61998 (uid 61998 pid ") >= 2, "both refusals in the log")
