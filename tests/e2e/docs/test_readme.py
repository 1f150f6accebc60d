"""The first screen of the README is typed as it is written, and the manual's snippets of configuration are put into the
packaged file."""

import contextlib
import glob
import pathlib
import re
import subprocess

import pytest

from harness.base.paths import TOP
from harness.base.wait import wait_until
from harness.confluent.following import make_certificate
from harness.confluent.real import BMC_PASSWORD
from harness.deployment.installer import together
from harness.machines import confluent_machine, tarball_machine
from harness.manual.pages import blocks, literals, read_page
from harness.manual.typist import Room
from harness.member.agent import AGENT


def first_screen():
    """The commands before the power failure as (server, command), the command after it, and what that prints."""
    lines = literals(read_page("README.md"), "Three servers")
    failure = lines.index("(mgt3 loses power)")
    typed = [*lines[:failure], lines[failure + 1]]
    *before, after = [re.fullmatch(r"\[root@(\w+)\]# (.*)", line).groups() for line in typed]
    return before, after, lines[failure + 2:]


def screen(lines, confluent):
    """The words of a status without addresses, times and versions. Only a site with confluent has that column."""
    text = re.sub(r"since \d\d:\d\d|(?<=offline) \d+ (?:s|min)|\d+(?:\.\d+){2,3}\S*", "", "\n".join(lines))
    return [word for word in text.split() if confluent or word not in ("CONFLUENT", "-")]


def wait_for_screen(ask, wanted, confluent):
    def is_shown():
        out = ask()
        assert screen(out.splitlines(), confluent) == screen(wanted, confluent), out
        return True
    wait_until(is_shown, "the status that the README shows", every=0.5)


@pytest.mark.takes(20)
@pytest.mark.essential
@pytest.mark.usefixtures("short_leases")
def test_the_readme_works_as_typed_without_confluent(new_site, tmp_path):
    site = new_site(confluent=None)
    room = Room(site, tmp_path, [site.agent(name, name=name) for name in ("mgt1", "mgt2", "mgt3")])
    before, after, wanted = first_screen()
    for server, command in before:
        if not command.startswith(("collective hardware enable", "nodepower")):
            room.shell(command, server)
    assert sorted(site.managers().values()) == sorted(2 * list(room.servers))
    ((look,),) = blocks("Read the database with etcdctl", "../README.md")
    assert "/confluent/nodes/n1/collective.manager" in room.shell(look, "mgt1")
    room.lose("mgt3")
    wait_for_screen(lambda: room.shell(after[1], after[0]), wanted, confluent=False)


def expect_needed_at_boot(asked, server, unit, verb="disable"):
    """Each command objects at once, and the remedy ends that."""
    server.type(f"systemctl {verb} {unit}")
    for command in (f"status --can-stop {server.name}", f"drain {server.name} --stop", "check",
                    "status --wait --timeout 0"):
        status, out, err = asked.login(f"collective {command}")
        print(f"# collective {command}\n{out}{err}")
        assert status == 1 and re.search(f"{server.name} needs units that are .*{unit}", out + err)
    server.type(re.search(f"On {server.name}: (systemctl .*{unit})", out)[1])
    asked.type("collective status --wait --timeout 60")


@pytest.mark.takes(300)
def test_the_readme_works_as_typed_from_a_tarball_with_an_external_etcd():
    (installation,), (settings, (test,)) = [blocks(heading, "../README.md")
                                            for heading in ("From a tarball", "With an external etcd")]
    with contextlib.closing(tarball_machine.Room()) as room:
        room.boot()
        mgt1, mgt2, mgt3 = room.servers.values()
        for server in room.servers.values():
            for line in installation:
                server.type_in_tree(line)
        etcd = room.start_etcd()
        url = etcd.members[0].member_url
        options = "\n".join(settings).replace("https://10.0.0.11:2379", url).replace('"collective"', '"app"')
        conf = "/etc/confluent/collective.conf"
        mgt1.write(conf, mgt1.run("cat", conf).replace("\netcd:\n{\n", f"\netcd:\n{{\n{options}\n"))
        mgt1.write("/etc/collective/etcd-ca.pem", pathlib.Path(etcd.authority.ca).read_text("ascii"))
        mgt1.write("/etc/collective/etcd-password", "apppw\n", "0600")
        assert re.match(f"(?s)Collective is OK.*{url} +usable.*run: collective invite", mgt1.type(test))
        for server, command in first_screen()[0]:
            if not command.startswith(("collective hardware enable", "nodepower")):
                room.servers[server].type(command)
        assert re.search(f"e1 +{url} +voter, in sync", mgt3.type("collective status --wait"))
        expect_needed_at_boot(mgt1, mgt2, "collectived.service")
        expect_needed_at_boot(mgt1, mgt2, "collectived-hook.socket", "mask")
        mgt1.type("collective status --can-stop mgt2")
        assert room.reboot("mgt2").type("nodelist").split() == [f"n{number}" for number in range(1, 7)]

        # The built-in etcd needs the user and the folder that the second line makes.
        alone = room.switch_on("alone")
        for line in installation:
            alone.type_in_tree(line)
        alone.type("nodedefine n1")
        alone.type("collective status --wait --timeout 60 && systemctl mask collectived-etcd.socket")
        assert "systemctl unmask collectived-etcd.socket" in alone.login("collective status --wait --timeout 0")[1]


@pytest.fixture(name="machines")
def make_machines():
    room = confluent_machine.Room()
    try:
        room.boot()
        yield room
    finally:
        print("".join(server.dump() for server in room.servers.values()))
        room.close()


@pytest.mark.real_confluent
@pytest.mark.takes(90)
def test_the_readme_works_as_typed_with_confluent(machines):
    hosts = "".join(f"{machines.bmc()} n{number}-bmc\n" for number in range(1, 7))

    def install(server):
        server.run("sh", "-c", "cat >>/etc/hosts", stdin=hosts)
        server.type("systemctl enable --now confluent")
        wait_until(lambda: server.request("retrieve", "/version"), "confluent to answer", every=0.5)
        server.install_agent()
    together(install, machines.servers.values())
    before, after, wanted = first_screen()
    for server, command in before:
        status, out = machines.servers[server].at_prompt(command.replace("bmcpass=secret", f"bmcpass={BMC_PASSWORD}"))
        print(f"[root@{server}]# {command}\n{out}")
        assert status == 0
    assert sorted(re.findall(r"^(n\d): .*on$", out, re.MULTILINE)) == [f"n{number}" for number in range(1, 7)]
    for unit in "confluent", "collectived-bridge", "collectived-guard":
        expect_needed_at_boot(machines.servers["mgt1"], machines.servers["mgt2"], f"{unit}.service")
    machines.servers["mgt3"].kill()
    wait_for_screen(lambda: machines.servers[after[0]].type(after[1]), wanted, confluent=True)


def snippets():
    """(page, the paragraph before it, snippet) for each block of the manual that sets options of collective.conf."""
    patterns = "README.md", "docs/*.md", "docs/*/*.md", "docs/man/*"
    for page in sorted(page for pattern in patterns for page in glob.glob(pattern, root_dir=TOP)):
        if page.endswith(".md"):
            found = re.findall(r"((?:^.+\n)+)\n((?:^ {4}.*\n)+)", read_page(page), re.MULTILINE)
        else:
            found = re.findall(r"^\.(?:Pp|Sh \w+)\n((?:(?!\.Pp|\.Sh|\.Bd).*\n)*)\.Bd -literal.*\n((?:(?!\.Ed).*\n)+)",
                               read_page(page), re.MULTILINE)
        yield from ((page, text, block) for text, block in found if re.search(r"\b[a-z_]+ = [^;\n]+;", block))


def test_each_snippet_of_configuration_works_in_the_packaged_file(tmp_path):
    packaged = read_page("etc/collective.conf.in").replace("@sysconfdir@", "/etc").replace("@localstatedir@", "/var")
    make_certificate(tmp_path)
    (tmp_path / "srvcert.pem").rename(tmp_path / "etcd-ca.pem")
    for name in ("etcd-password", "etcd-password2"):
        (tmp_path / name).write_text("secret\n")
        (tmp_path / name).chmod(0o600)
    for name in ("etc", "lib", "etcd"):
        (tmp_path / name).mkdir(0o700)
    found = list(snippets())
    assert len(found) >= 11, found
    for page, text, snippet in found:
        if "The whole file" in text:
            conf = snippet.replace("/srv/mgt2/", f"{tmp_path}/")
        else:
            sections = re.findall(r"section\s+(?:`|\.Ic )(\w+)", text)
            assert sections, f"{page} does not say into which section this goes: {snippet}"
            start = f"\n{sections[-1]}:\n{{\n"
            assert start in packaged, (page, sections)
            conf = packaged.replace(start, start + snippet)
        (tmp_path / "collective.conf").write_text(re.sub("/etc/(confluent|collective)/", f"{tmp_path}/", conf))
        done = subprocess.run([AGENT, "-c", tmp_path / "collective.conf", "-t"], capture_output=True, text=True,
                              check=False)
        assert done.returncode == 0 and "no problems" in done.stdout + done.stderr, (page, snippet, done)
