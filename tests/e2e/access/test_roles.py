"""Login accounts have the roles that confluent gives them. With CONFLUENT, the table is also checked against it."""

import concurrent.futures
import contextlib
import http.server
import json
import os
import pathlib
import re
import resource
import socket
import ssl
import subprocess
import textwrap
import threading

import pytest

from harness import EVENTUALLY
from harness.base.paths import TOP
from harness.base.terminal import read_until
from harness.base.wait import wait_until
from harness.confluent.confluents import followers
from harness.confluent.following import make_certificate
from harness.confluent.real import CONFLUENT, is_older_than, since
from harness.etcd.hosting import External
from harness.member.agent import COMMAND
from harness.member.findings import wait_finding, wait_no_finding
from harness.member.wire import TEXT, Session

pytestmark = [pytest.mark.confluent, pytest.mark.needs("root")]

RULES = """
allowedbyrole:
  Power:
    retrieve: &power ['/node*/power/stat?']
    update: *power
    start: ['/nodes/n[!3]/console/session']
  Editor: {update: ['/node*/attributes/all'], retrieve: ['/noderange/rack/*']}
deniedbyrole:
  Power: {update: ['/nodes/[a-m]*', '/noderange/[a-m]*']}
"""
USERGROUPS = {"watchers": "Monitor", "CORP\\operators": "Operator"}
# The letter in the table: login name, role in confluent, groups. The first group is the primary one.
ACCOUNTS = {
    "A": ("ada", "Administrator", ["plain"]),
    "O": ("otto", "Operator", ["plain"]),
    "M": ("mona", "Monitor", ["plain", "CORP\\operators"]),
    "P": ("pia", "Power", ["plain"]),
    "E": ("ed", "Editor", ["plain"]),
    "g": ("gus", None, ["plain", "CORP\\operators"]),
    "f": ("fay", None, ["watchers", "CORP\\operators"]),
    "s": ("stu", "Stub", ["plain", "watchers"]),
    " ": ("stranger", None, ["plain"]),
    "_": ("stub", "Stub", ["plain"]),
    "c": ("chris", None, ["plain"]),
    "r": ("rita", None, ["nogroup"]),
}
UIDS = {name: 61000 + i for i, (name, _, _) in enumerate(ACCOUNTS.values())}
GIDS = {"CORP\\operators": 62000, "watchers": 62001, "plain": 62002, "nogroup": 65534}
COLUMNS = "AOMPEgfs"

# Who is not refused, as confluent 3.15.6 answers. The names do not exist, so nothing is changed.
TABLE = [
    ("AOM..gfs", "retrieve", "/"),
    ("AO...g..", "retrieve", "/version"),
    ("AOM..gfs", "retrieve", "/nodes/"),
    ("AO...g..", "retrieve", "/nodes"),
    ("AOM..gfs", "retrieve", "/noderange/x/nodes/"),
    ("AOM..gfs", "retrieve", "/noderange/x/attributes/all"),
    ("AOM..gfs", "retrieve", "/nodegroups/x/attributes/current"),
    ("AO...g..", "retrieve", "/nodegroups/"),
    ("AOMP.gfs", "retrieve", "/noderange/x/power/state"),
    ("AOMP.gfs", "retrieve", "/noderange/x/nodes/x/power/state"),
    ("AO...g..", "retrieve", "/nodes/x/power/state/"),
    ("AOM..gfs", "retrieve", "/nodes/x/sensors/hardware/all/all"),
    ("AOM..gfs", "retrieve", "/nodes/x/health/hardware"),
    ("AO...g..", "retrieve", "/nodes/x/inventory/hardware/all/all"),
    ("AO...g..", "retrieve", "/nodes/x/configuration/management_controller/users/all"),
    ("AO..Eg..", "retrieve", "/noderange/rack/identify"),
    ("AO...g..", "retrieve", "/discovery/"),
    ("AO...g..", "retrieve", "/users/"),
    ("AO.P.g..", "update", "/nodes/x/power/state"),
    ("AO...g..", "update", "/nodes/backup/power/state"),
    ("AO...g..", "update", "/nodes/x/boot/nextdevice"),
    ("AO..Eg..", "update", "/noderange/x/attributes/all"),
    ("AO...g..", "update", "/nodes/x/attributes/rename"),
    ("A.......", "update", "/nodes/x/deployment/lock"),
    ("AO...g..", "update", "/nodes/x/media/detach"),
    ("AO...g..", "update", "/nodes/x/configuration/system/all"),
    ("A.......", "update", "/nodes/x/configuration/management_controller/users/2"),
    ("A.......", "update", "/deployment/profiles/x"),
    ("A.......", "update", "/users/x"),
    ("AO...g..", "create", "/nodes/"),
    ("AO...g..", "create", "/noderange/x/attributes/expression"),
    ("AO...g..", "create", "/nodes/x/inventory/firmware/updates/active"),
    ("A.......", "create", "/noderange/x/abbreviate"),
    ("A.......", "create", "/nodegroups/"),
    ("A.......", "create", "/usergroups/"),
    ("AO...g..", "delete", "/nodes/x"),
    ("AO...g..", "delete", "/nodegroups/x"),
    ("A.......", "delete", "/users/x"),
    ("AO.P.g..", "start", "/nodes/nx/console/session"),
    ("AO...g..", "start", "/nodes/x/shell/sessions/"),
    ("........", "shutdown", "/"),
]


def write_accounts(server, **other_groups):
    groups = {name: other_groups.get(name, own) for name, _, own in ACCOUNTS.values()}
    (server.etc / "passwd").write_text("root:x:0:0::/root:/bin/sh\n" + "".join(
        f"{name}:x:{uid}:{GIDS[groups[name][0]]}::/tmp:/bin/sh\n" for name, uid in UIDS.items()))
    (server.etc / "group").write_text("root:x:0:\n" + "".join(
        f"{group}:x:{gid}:{','.join(name for name in groups if group in groups[name][1:])}\n"
        for group, gid in GIDS.items()))


def write_rules(server, text):
    pathlib.Path(server.folder, "authorization.yaml").write_text(text, encoding="ascii")


def add_accounts(server):
    """Gives it the accounts and the rules, and a name service like `files sss` without sssd."""
    server.etc = server.system.path("/etc") if CONFLUENT else pathlib.Path(server.agent.home, "accounts")
    if not CONFLUENT:
        server.etc.mkdir()
        server.agent.enter = ["unshare", "--mount", "sh", "-ec",
                              'for f in passwd group; do mount -n --bind "$0/$f" /etc/$f; done; exec "$@"',
                              str(server.etc)]
    server.agent.env.update(LD_PRELOAD=os.environ.get("SLOW_HOST", ""), SLOW_HOST_NO_SSSD="1",
                            SLOW_HOST_LDAP=os.path.join(server.agent.home, "ldap-hangs"),
                            ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
    write_accounts(server)
    write_rules(server, RULES)
    for folder in (server.agent.world.folder, server.agent.home):
        os.chmod(folder, 0o711)


def create(site, area, name, role):
    frames = site.agents[0].request("create", f"/{area}/", {"name": name, "role": role})
    assert {"item": {"href": name}} in frames, frames


@pytest.fixture(scope="module", name="site")
def make_site(shared_site, any_etcd):
    site = shared_site(etcd=any_etcd, confluent=followers(add_accounts), api={"read_group": "nogroup"})
    if not CONFLUENT:
        # The stand-in is like a confluent that was started before the rules were written.
        site.confluents.complaint = "failure:(?!.*role .* is unknown)|Traceback"
    site.start(2)
    for name, role in USERGROUPS.items():
        create(site, "usergroups", name, role)
    for name, role, _ in ACCOUNTS.values():
        if role:
            create(site, "users", name, role)
    site.serving()
    wait_until(lambda: os.path.exists(through(site)), "mgt1 to have a socket for mgt2")
    return site


def through(site, member="mgt2"):
    """The socket of `collective on` on mgt1."""
    return os.path.join(site.agents[0].home, "members", f"{member}.sock")


def connect_as(user, path, count):
    """The credentials of a connection are those of the process that has connected it."""
    sockets = [socket.socket(socket.AF_UNIX) for _ in range(count)]
    child = os.fork()
    if child == 0:
        try:
            os.setgroups([])
            os.setgid(GIDS["nogroup" if user == "rita" else "plain"])
            os.setuid(UIDS.get(user, 61999))
            for sock in sockets:
                sock.connect(path)
        finally:
            os._exit(0)
    os.waitpid(child, 0)
    return sockets


class Login(Session):
    def __init__(self, path, user, sock=None):  # pylint: disable=super-init-not-called
        self.sock = sock or connect_as(user, path, 1)[0]
        self.sock.settimeout(EVENTUALLY)
        self.banner, self.passed = self.receive(), self.receive()["authpassed"]

    def refuses(self, operation, path, parameters=None):
        """The text of the refusal; None: there is none."""
        frames = self.ask(operation, path, parameters)
        return frames[0]["error"] if frames and frames[0].get("errorcode") == 403 else None


def here(site, user):
    return Login(site.agents[0].socket, user)


# ---- the table ----


def column(path, letter):
    """The letter, or a dot, for each row."""
    found, user = [], ACCOUNTS[letter][0]
    with Login(path, user) as login:
        assert login.passed == 1, user
        for _, operation, target in TABLE:
            if operation == "start":
                with Login(path, user) as session:
                    session.send({"operation": operation, "path": target})
                    refusal = session.receive().get("error")
            else:
                refusal = login.refuses(operation, target)
            found.append("." if refusal == "Forbidden" else letter)
    return found


def test_a_console_log_is_for_those_who_may_open_the_console(site):
    def error(path, user, node):
        with Login(path, user) as login:
            return login.collective(operation="console_log", node=node).get("error", "")

    for path in (site.agents[0].socket, through(site)):
        for user in ("ada", "otto", "gus", "pia"):
            assert error(path, user, "n1") == "", user
        for user, node in (("mona", "n1"), ("ed", "n1"), ("rita", "n1"), ("pia", "probe"), ("pia", "n3")):
            assert error(path, user, node).startswith("Forbidden"), user

    mgt1 = site.servers[0]
    logs = mgt1.confluent.logs if CONFLUENT else pathlib.Path(mgt1.agent.home, "logs")
    if not CONFLUENT:
        pathlib.Path(mgt1.folder, "service.cfg").write_text(f"[globals]\nlogdirectory = {logs}\n", "ascii")
    (logs / "consoles").mkdir(parents=True, exist_ok=True)
    for name in ("gone", "gone.cbl"):
        (logs / "consoles" / name).touch()
    assert mgt1.agent.collective("console-log", "gone").rc == 0
    assert error(mgt1.agent.socket, "ada", "gone") == "unknown node gone"


@pytest.mark.parametrize("where", ["mgt1", "mgt2", "collective on"] + [
    pytest.param("confluent", marks=since(3, 15, 5, why="its roles lack two rules"))] * bool(CONFLUENT))
def test_each_role_may_request_what_confluent_allows_it(site, where):
    server = site.servers[where in ("mgt2", "collective on")]
    path = {"collective on": through(site), "confluent": server.socket}.get(where, server.agent.socket)
    expected = list(TABLE)
    for i, (_, operation, target) in enumerate(TABLE):
        if server.version >= "4" and target.startswith("/user") and operation != "retrieve":
            expected[i] = ("........", operation, target)
    rows = zip(*(column(path, letter) for letter in COLUMNS))
    assert [("".join(row), *request[1:]) for row, request in zip(rows, TABLE)] == expected
    for user in ("stranger", "stub"):
        with Login(path, user) as login:
            assert login.passed == 0
    for operation in ("show", "invite", "delete", "rekey", "dump", "secret"):
        with Login(path, "ada") as login:
            assert login.collective(operation=operation, name="mgt2") == {
                "error": "collective management commands may only be used by root"}


def test_no_other_spelling_gets_around_a_rule(site):
    with here(site, "mona") as login:
        assert login.refuses("retrieve", "/noderange/sensors/nodes/n1/inventory/hardware/all/all")
    with here(site, "pia") as login:
        assert login.refuses("update", "/noderange/x/nodes/backup/power/state")
    with here(site, "ed") as login:
        assert login.refuses("retrieve", "/noderange/rack/nodes/n1/attributes/all")
        assert not login.refuses("update", "/nodes/x/attributes/changed")
    for user in ("mona", "rita"):
        with here(site, user) as login:
            login.send(b'{"operation":"retrieve","path":"/nodes/n1/power/state","operation":"update"}')
            assert "appear twice" in login.answer()[0]["error"]


def test_the_rule_of_the_guide_does_what_the_guide_says(site):
    guide = (TOP / "docs/users.md").read_text(encoding="utf-8")
    write_rules(site.servers[0], textwrap.dedent(re.search(r"    allowedbyrole:\n(.+\n)+", guide)[0]))
    try:
        with here(site, "pia") as login:
            for nodes in ("nodes/storage1", "noderange/storage1", "noderange/x,storage[1:2]"):
                assert login.refuses("update", f"/{nodes}/power/state", {"state": "off"}), nodes
            assert not login.refuses("update", "/noderange/x/power/state", {"state": "off"})
        if CONFLUENT:
            assert "Forbidden" in site.servers[0].tool("nodepower", "storage1", "off", user="pia").err
            assert site.servers[0].tool("nodepower", "n1", "on", user="pia").out == "n1: on\n"
    finally:
        write_rules(site.servers[0], RULES)


@contextlib.contextmanager
def without_group(server, name):
    group = server.etc / "group"
    group.write_text(re.sub(f"(?m)^{name}:.*\n", "", group.read_text()))
    try:
        yield
    finally:
        write_accounts(server)


def test_a_missing_name_is_no_failure_of_the_name_service(site):
    with without_group(site.servers[0], "plain"), here(site, "gus") as login:
        assert {"item": {"href": "n1/"}} in login.ask("retrieve", "/nodes/")
    with here(site, "no account") as login:
        assert login.passed == 0


@pytest.mark.parametrize("settings, admitted", [
    ("bindgroup = watchers", ["ada", "fay", "stu", "gus"]),
    ("bindgroup = watchers\nbindperms = 0660", ["fay", "stu"]),
    ("bindgroup = missing\nbindperms = rw-rw----", []),
    ("bindgroup = watchers\nbindperms = 0600", [])], ids=["open", "group", "missing group", "closed"])
def test_the_site_keeps_the_same_accounts_away_as_from_confluents_socket(site, settings, admitted):
    def has_role(path, user):
        with Login(path, user) as login:
            return login.passed and not login.refuses("retrieve", "/nodes/")

    file = pathlib.Path(site.servers[0].folder, "service.cfg")
    former = file.read_text("ascii") if file.exists() else ""
    file.write_text(f"{former}\n[DEFAULT]\n{settings}\n", "ascii")
    try:
        for path in (site.agents[0].socket, through(site)):
            assert [user for user in ("ada", "fay", "stu", "gus") if has_role(path, user)] == admitted
            assert has_role(path, "rita"), "api.read_group is the agent's own option"
    finally:
        file.write_text(former, "ascii")


def test_the_owner_of_the_folder_is_an_administrator_if_confluent_follows(site):
    os.chown(site.servers[0].folder, UIDS["stranger"], -1)
    try:
        with here(site, "stranger") as login:
            assert login.passed == 1 and not login.refuses("delete", "/users/x")
    finally:
        os.chown(site.servers[0].folder, 0, -1)


def test_the_owner_of_the_folder_has_no_role_if_confluent_does_not_follow(shared_site):
    world = shared_site(etcd=External(), confluent=None)
    folder = os.path.join(world.folder, "confluent")
    os.mkdir(folder)
    os.chown(folder, UIDS["stranger"], -1)
    world.options["hardware"] = {"folder": folder}
    (mgt1,) = world.collective(1)
    for path in (world.folder, mgt1.home):
        os.chmod(path, 0o711)
    with Login(mgt1.socket, "stranger") as login:
        assert login.passed == 0


# ---- requests that are carried out ----


@pytest.mark.smoke
def test_an_operator_switches_the_nodes_of_all_members(site):
    def states(frames):
        return {node: about["state"]["value"] for frame in frames for node, about in frame["databynode"].items()}
    for state in ("off", "on"):
        with here(site, "gus") as login:
            states(login.ask("update", "/noderange/n1,n2/power/state", {"state": state}))
        with here(site, "mona") as login:
            assert states(login.ask("retrieve", "/noderange/n1,n2/power/state")) == {"n1": state, "n2": state}


def test_our_commands_work_with_a_role(site):
    def run(user, *argv, stderr=subprocess.PIPE):
        # through its descriptor, because the folder of the build may be closed to others
        with open(COMMAND, "rb") as f:
            done = subprocess.run(argv, executable=f"/proc/self/fd/{f.fileno()}", pass_fds=[f.fileno()], text=True,
                                  user=UIDS[user], group=GIDS["plain"], extra_groups=[], stdout=subprocess.PIPE,
                                  stderr=stderr, env=os.environ | {"CONFLUENT_HOST": site.agents[0].socket},
                                  timeout=EVENTUALLY, check=False)
        return done.stdout + (done.stderr or "")
    assert run("otto", "nodedefine", "v1") == "v1: created\n"
    assert run("otto", "nodeattrib", "v1", "location.u=3") == "v1: 3\n"
    assert run("mona", "nodeattrib", "v1", "location.u") == "v1: location.u: 3\n"
    assert run("mona", "nodelist", "v1") == "v1\n"
    assert "Forbidden" in run("mona", "nodeattrib", "v1", "location.u=4")
    for command in (["nodelist"], ["nodeattrib", "v1"], ["nodedefine", "v2"], ["noderemove", "v1"]):
        assert "run this command as root, as a user with a role, or as a member" in run("stranger", *command)
    assert "only be used by root" in run("stranger", "collective", "show")
    assert "only be used by root" in run("ada", "collective", "drain", "mgt2")
    assert run("otto", "collective", "on", "mgt2", "printenv", "CONFLUENT_HOST") == through(site) + "\n"
    assert "only be used by root" in run("otto", "collective", "undo")
    screen, terminal = os.openpty()
    with open(screen, "rb", 0) as shown, open(terminal, "wb", 0) as stderr:
        assert run("otto", "noderemove", "v1", stderr=stderr) == "v1: deleted\n"
        stderr.write(b"end\n")
        assert b"undo" not in read_until(shown.fileno(), b"end\r\n")


def test_an_operator_gets_no_secret(site):
    with here(site, "otto") as login:
        login.ask("update", "/nodes/probe/attributes/all", {"secret.snmpcommunity": "hunter2"})
        frames = login.ask("create", "/nodes/probe/attributes/expression", {"expression": "{secret.snmpcommunity}"})
        assert frames == [{"value": ""}]
        frames = login.ask("retrieve", "/nodes/probe/attributes/current")
        assert {"secret.snmpcommunity": {"isset": True}} in frames


def test_a_request_within_a_console_needs_its_own_permission(site):
    def answer(login):
        while not isinstance(frame := login.receive(), dict) or not {"error", "state"} & frame.keys():
            pass
        return frame
    with here(site, "pia") as login:
        login.send({"operation": "start", "path": "/nodes/n2/console/session"})
        assert login.receive() == {"started": 1}
        login.send({"operation": "resize", "width": 80, "height": 24})
        for request in ({"operation": "delete", "path": "/nodes/n1"}, {"operation": "shutdown", "path": "/"},
                        {"operation": "start", "path": "/nodes/n2/console/session"},
                        {"operation": "update", "path": "/nodes/n2/power/state", "parameters": {"filename": "/x"}}):
            login.send(request)
            assert answer(login)["error"] == "Forbidden"
        if CONFLUENT:
            login.send({"operation": "retrieve", "path": "/nodes/n2/power/state"})
            assert answer(login) == {"state": {"value": "on"}}
            site.servers[1].has_consoles("n2")
        else:
            login.send(b"typed", TEXT)
            assert login.receive() == {"_requestdone": 1} and login.receive() == "typed"


NAMED_FILES = since(3, 15, 6, why="it would open a named file for everybody")
NAMED_SHELLS = since(3, 12, 3, why="it ignores the name of a shell")
FIRMWARE = "/nodes/{}/inventory/firmware/updates/active"


@contextlib.contextmanager
def without_account(server, user):
    passwd = server.etc / "passwd"
    passwd.write_text(passwd.read_text().replace(f"{user}:", "another:"))
    try:
        yield
    finally:
        write_accounts(server)


def open_console(site, user, node):
    with here(site, user) as login:
        login.send({"operation": "start", "path": f"/nodes/{node}/console/session"})
        assert login.receive() == {"started": 1}
        # Confluent 4 attaches a client, and logs it, only after it has sent the screen.
        while CONFLUENT and not re.match(r"{'clientcount': \d+}", str(login.receive())):
            pass


@pytest.mark.real_confluent
@pytest.mark.parametrize("node", ["n1", "n2"])
def test_the_log_of_a_console_names_the_user(site, node):
    log = site.servers[node == "n2"].confluent.logs / "consoles" / node
    for user in ("otto", "gus"):
        open_console(site, user, node)
    lines = [f" {event} by {user}]".encode() for event in ("connection", "disconnection") for user in ("otto", "gus")]
    wait_until(lambda: log.exists() and all(line in log.read_bytes() for line in lines), f"{lines} in {log}")


@pytest.mark.takes(12)
def test_a_hanging_ldap_server_delays_only_those_whose_role_depends_on_it(site):
    mgt1, mgt2 = site.servers

    def answer(user, path=mgt1.agent.socket):
        with Login(path, user) as login:
            return str(login.ask("retrieve", "/nodes/"))

    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as undo:
        # On mgt2, only LDAP could know ada.
        undo.callback(write_accounts, mgt2)
        (mgt2.etc / "passwd").write_text((mgt2.etc / "passwd").read_text().replace("ada:", "adam:"))
        for agent in site.agents:
            pathlib.Path(agent.env["SLOW_HOST_LDAP"]).touch()
            undo.callback(os.unlink, agent.env["SLOW_HOST_LDAP"])
        undo.enter_context(here(site, "ada")).send({"operation": "start", "path": "/nodes/n2/console/session"})
        for text in pool.map(answer, ("gus", "only in LDAP")):
            assert "your role can't be determined" in text
        for user in ("otto", "fay"):
            assert "n1/" in answer(user) and "n1/" in answer(user, through(site))
        with here(site, "otto") as login:
            frames = login.ask("create", "/nodes/n2/media/uploads/", {"filename": "/missing"})
            assert "name service" not in str(frames)
        create(site, "users", "gus", "Monitor")
        undo.callback(mgt1.agent.request, "delete", "/users/gus")
        assert "n1/" in answer("gus")
    assert "n1/" in answer("gus")


def test_a_console_opens_although_confluent_does_not_accept_the_user(site):
    with without_account(site.servers[1], "otto"):
        open_console(site, "otto", "n2")
    with without_group(site.servers[1], "plain"):
        open_console(site, "gus", "n2")
    write_rules(site.servers[0], "allowedbyrole: {Monitor: {start: ['*']}}")
    try:
        open_console(site, "mona", "n2")
    finally:
        write_rules(site.servers[0], RULES)


def test_a_manager_without_the_account_takes_only_files_that_the_user_has_opened(site):
    def refused(operation, path, **parameters):
        why = "confluent there is starting, or older" if is_older_than(3, 15, 6) else "you have no account there"
        return f"mgt2 can't use this file with your permissions - {why}" in str(login.ask(operation, path, parameters))
    firmware, data = FIRMWARE.format("n2"), "/nodes/n2/support/servicedata/"
    with without_account(site.servers[1], "otto"), here(site, "otto") as login, open(__file__, "rb") as f:
        for name in ("/passed", "/etc/./shadow", "/n1.bin"):
            login.send_descriptor({"filename": name, "mode": "rb"}, f.fileno())
        for name in ("/etc/shadow", "/etc/./shadow", "/{node}.bin", "/var/lib/confluent/client_assets/../private/x"):
            assert refused("create", firmware, filename=name), name
        assert refused("create", firmware, url="x://../etc/shadow")
        assert refused("create", data, filename="/passed") and refused("create", data, filename="/var/lib/confluent")
        login.send_descriptor({"filename": "/n2.bin", "mode": "rb"}, f.fileno())
        if CONFLUENT:
            # no such files exist, so confluent has got the passed ones
            frames = login.ask("create", "/noderange/n1,n2/inventory/firmware/updates/active",
                               {"filename": "/{node}.bin"})
            assert sorted(frame["created"].split("/")[1] for frame in frames) == ["n1", "n2"], frames
        assert not refused("create", data, filename="/tmp")
        assert not refused("update", "/nodes/n2/media/attach", url="http://127.0.0.1/x.iso")


@pytest.mark.parametrize("node", ["n1", "n2"])
@NAMED_FILES
def test_a_named_file_is_left_to_confluent_and_the_agent_stays_root(site, node):
    with here(site, "otto") as login:
        assert "your permissions" not in str(login.ask("create", FIRMWARE.format(node), {"filename": "/etc/passwd"}))
    for status in pathlib.Path(f"/proc/{site.agents[node == 'n2'].process.pid}/task").glob("*/status"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            assert "Uid:\t0\t0\t0\t0\n" in status.read_text()


@pytest.mark.real_confluent
@pytest.mark.parametrize("node", ["n1", "n2"])
@NAMED_FILES
def test_a_named_file_is_read_with_the_rights_of_the_user(site, node):
    site.servers[node == "n2"].system.run(
        "sh", "-ec", "umask 077; echo x >/opt/own.bin; echo x >/opt/roots.bin; chown otto /opt/own.bin")

    def ask(user, name):
        with here(site, user) as login:
            return str(login.ask("create", FIRMWARE.format(node), {"filename": name}))
    assert "'created'" in ask("otto", "/opt/own.bin")
    assert "not readable by otto" in ask("otto", "/opt/roots.bin")
    assert "not readable by gus" in ask("gus", "/opt/own.bin")


class Redfish(http.server.BaseHTTPRequestHandler):
    """A BMC that has service data. One document answers every request."""

    LINK = {"@odata.id": "/redfish/v1/1"}
    BODY = json.dumps({
        "Systems": LINK, "Managers": LINK, "Members": [LINK], "Vendor": "Lenovo", "Oem": {"Lenovo": {"x": 1}},
        "Links": {"ManagedBy": [LINK], "OEM": {"Lenovo": {"Inventory": ["hdd", "hostMAC", "backPlane"]}}},
        "UUID": "0", "CSRFToken": "x", "status": 2}).encode()

    def answer(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("X-Auth-Token", "x")
        self.send_header("Content-Length", str(len(self.BODY)))
        self.end_headers()
        self.wfile.write(self.BODY)

    do_GET = do_POST = do_DELETE = answer


@pytest.mark.real_confluent
@NAMED_FILES
def test_a_download_belongs_to_the_user(site, tmp_path):
    make_certificate(tmp_path)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "srvcert.pem", tmp_path / "privkey.pem")
    outside = site.confluents.outside
    with outside.run(lambda: http.server.ThreadingHTTPServer((outside.ip, 443), Redfish)) as bmc:
        bmc.socket = tls.wrap_socket(bmc.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=bmc.serve_forever, daemon=True).start()
        try:
            for server in site.servers[:2]:
                site.run(f"nodedefine r-{server} collective.manager={server} hardwaremanagement.method=redfish",
                         f"hardwaremanagement.manager={outside.ip}", "secret.hardwaremanagementuser=a",
                         "secret.hardwaremanagementpassword=b")
                server.system.run("install", "-d", "-o", "otto", "-m", "700", "/opt/saved")
                server.confluent.inside("allow_downloads")
            answer = site.servers[0].tool("nodesupport", "r-mgt1,r-mgt2", "servicedata", "/opt/saved", user="otto")
        finally:
            bmc.shutdown()
    for server in site.servers[:2]:
        assert [(f.stat().st_uid, f.read_bytes()) for f in server.system.path("/opt/saved").iterdir()] == [
            (UIDS["otto"], Redfish.BODY)], answer
    site.run("noderemove r-mgt1,r-mgt2")


@pytest.mark.real_confluent
@pytest.mark.parametrize("slash", ["/", ""])
@NAMED_SHELLS
def test_a_shell_starts_without_a_name(site, slash):
    path = "/nodes/n1/shell/sessions/"
    with site.agents[0].session() as root, here(site, "ada") as ada, here(site, "ada") as again:
        before = again.ask("retrieve", path)
        for session in (root, ada):
            session.send({"operation": "start", "path": path[:-1] + slash})
            assert session.receive() == {"started": 1}
        assert len([item for item in again.ask("retrieve", path) if item not in before]) == 1


@pytest.mark.real_confluent
def test_an_account_without_a_role_gets_what_confluent_gives_it(site):
    server = site.servers[0]
    for command in (["nodepower", "n1"], ["nodelist"], ["nodeattrib", "n1"]):
        ours, its = (server.tool(*command, user="stranger", direct=direct) for direct in (False, True))
        assert (ours.rc, ours.out, ours.err) == (its.rc, its.out, its.err) and "Unauthenticated" in ours.err


@pytest.mark.real_confluent
@NAMED_SHELLS
def test_shells_of_others_are_out_of_reach(site):
    with site.agents[0].session() as root, here(site, "otto") as otto, here(site, "gus") as gus:
        for session, name in ((root, "a"), (otto, "b")):
            session.send({"operation": "start", "path": f"/nodes/n2/shell/sessions/{name}"})
            assert session.receive() == {"started": 1}
        assert gus.ask("retrieve", "/nodes/n2/shell/sessions/") == []
        with here(site, "otto") as again:
            assert again.ask("retrieve", "/nodes/n2/shell/sessions/") == [{"item": {"href": "b"}}]


@pytest.mark.real_confluent
def test_the_commands_of_confluent_work_without_a_password(site):
    server = site.servers[0]
    assert sorted(server.tool("nodepower", "n1,n2", user="mona").out.splitlines()) == ["n1: on", "n2: on"]
    for command in (["nodepower", "n2", "off"], ["nodeattrib", "n2", "location.u=1"], ["noderemove", "n2"]):
        answer = server.tool(*command, user="mona")
        assert answer.rc != 0 and "Forbidden" in answer.err and "Traceback" not in answer.err, answer
    assert server.tool("nodeattrib", "n2", "location.u=1", user="otto").out == "n2: 1\n"


# ---- changes ----


def test_a_changed_role_counts_from_the_next_request(site):
    mgt1, power = site.agents[0], ("/nodes/n2/power/state", {"state": "on"})
    write_accounts(site.servers[0])
    create(site, "users", "chris", "mon")
    with here(site, "chris") as login, here(site, "rita") as reader:
        assert login.refuses("update", *power) and not login.refuses("retrieve", power[0])
        mgt1.request("update", "/users/chris", {"role": "pow"})
        assert not login.refuses("update", *power)
        known = "Power" if CONFLUENT else None
        wait_until(lambda: site.servers[0].state()["users"].get("chris", {}).get("role") == known,
                   "confluent to lose the former role")
        mgt1.request("delete", "/users/chris")
        assert login.refuses("retrieve", power[0])
        write_accounts(site.servers[0], chris=["plain", "watchers"])
        assert not login.refuses("retrieve", power[0])
        assert reader.ask("retrieve", power[0]) and reader.refuses("update", *power)
        create(site, "users", "rita", "Power")
        assert reader.ask("update", *power) == [{"state": {"value": "on"}}]
        assert not reader.refuses("retrieve", "/nodegroups/")
        mgt1.request("delete", "/users/rita")


def test_the_role_null_allows_nothing_and_is_not_replaced_by_that_of_a_group(site):
    mgt1 = site.agents[0]
    write_accounts(site.servers[0], chris=["watchers"])
    session = mgt1.ask("restore", step="begin", mode="add")["session"]
    mgt1.ask("restore", step="add", session=session, kind="user", objects=[{"name": "chris", "entry": {"role": None}}])
    mgt1.ask("restore", step="commit", session=session)
    assert {"role": {"value": None}} in mgt1.request("retrieve", "/users/chris")
    with here(site, "chris") as login:
        assert login.passed == 1 and login.refuses("retrieve", "/")
    mgt1.request("delete", "/users/chris")


def test_a_changed_file_counts_at_once_and_a_broken_one_allows_nothing(site):
    server = site.servers[0]
    with here(site, "mona") as mona, here(site, "ada") as ada:
        write_rules(server, RULES + "  Monitor: {retrieve: [/nodes/]}\n")
        assert mona.refuses("retrieve", "/nodes/") and not mona.refuses("retrieve", "/")
        write_rules(server, "allowedbyrole:\n  Monitor: {retrieve: [*]}\n")
        assert "authorization.yaml: line 2" in mona.refuses("retrieve", "/")
        server.agent.process.wait_for_line("all roles but Administrator are refused")
        assert not ada.refuses("retrieve", "/")
        assert "authorization.yaml: line 2" in str(wait_finding(server.agent, "roles_invalid", "mgt1"))
        write_rules(server, "allowedbyrole:\n  Monitor: {retrieve: /node*/power/state}\n")
        assert mona.refuses("retrieve", "/users/") and not mona.refuses("retrieve", "/nodes/n1/power/state")
        assert "which allows everything" in str(wait_finding(site.agents[1], "roles_mistake", "mgt1"))
        wait_no_finding(server.agent, "roles_invalid")
        write_rules(server, RULES)
        assert not mona.refuses("retrieve", "/nodes/")
        wait_no_finding(server.agent, "roles_mistake")
        write_rules(server, "deniedbyrole: {Operator: {update: ['/nodes/storage*']}}")
        assert not mona.refuses("retrieve", "/nodes/")
        assert "instead of /nodes/" in str(wait_finding(server.agent, "roles_mistake", "mgt1"))
        with here(site, "otto") as otto:
            assert otto.refuses("update", "/nodes/x/configuration/management_controller/users/2")
        write_rules(server, RULES)


def test_one_user_cannot_take_all_connections(site):
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    path = site.agents[0].socket
    logins = [Login(path, "mona", sock) for _ in range(64) for sock in connect_as("mona", path, 32)]
    logins.append(here(site, "mona"))
    try:
        assert logins[2000].passed == 1 and logins[-1].passed == 0
        with here(site, "otto") as login:
            assert login.passed == 1 and site.agents[0].answers()
    finally:
        for login in logins:
            login.close()
