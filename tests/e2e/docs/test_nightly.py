"""The nightly archive of docs/backup.md, and the line that sites have copied from release 0.7.0."""

import json
import os
import pathlib
import shlex
import shutil
import tarfile
import time

from harness.manual.pages import blocks
from harness.manual.typist import Room
from harness.member.clock import Clock

# etcd has the real clock, and refuses certificates of the future. So here the real time is the wrong one.
RIGHT = -20 * 86400
FORMER = ('collective snapshot >/dev/null && tar -czPf - /etc/confluent /etc/collective '
          '"$(ls -t /var/lib/collectived-etcd/snapshots/* | head -n 1)" | '
          'ssh backup "umask 077; cat >$(hostname -s)-$(date +%a).tar.gz"')


def cron_line(room):
    """Types the page on mgt1, and returns the command that cron would run."""
    room.shell(" && ".join(blocks("Each night, to another host", "backup.md")[0]), "mgt1")
    _, user, line = (room.folder / "mgt1/etc/cron.d/collective").read_text().strip().split(" ", 2)
    assert user == "root"
    return line


def test_a_wrong_clock_spoils_no_later_archive(new_site, tmp_path):
    site, clock = new_site(confluent=None), Clock(tmp_path)
    member = site.agent("mgt1", start=False, name="mgt1")
    member.env.update(clock.env)
    clock.set_wall(RIGHT)
    member.start().run("nodedefine n1")
    room = Room(site, tmp_path, [member])
    backup = tmp_path / "backup"
    nightly = cron_line(room)

    def cron(line):
        """Returns the exit status. Unlike the shell of the room, that of cron has no pipefail."""
        line = line.replace("/etc/collective", member.config_dir).replace("/etc/confluent", member.config_file)
        line = line.replace("/var/lib/collectived-etcd/snapshots", member.etcd_path("snapshots"))
        return int(room.shell(f"sh -c {shlex.quote(line)}; echo $?", "mgt1"))

    def archived():
        with tarfile.open(max(backup.glob("*.tar.gz"), key=os.path.getmtime)) as archive:
            (name,) = (os.path.basename(name) for name in archive.getnames() if "/snapshots/" in name)
        return name

    def snapshot(*options):
        return json.loads(member.collective("snapshot", "--json", *options).out)

    clock.set_wall(0)
    wrong = snapshot()["made"]
    # The kernel has the real clock, too. Under a wrong one, it dates the file later than all that follow.
    os.utime(member.etcd_path("snapshots", wrong), (time.time() - RIGHT,) * 2)
    clock.set_wall(RIGHT)
    for number, line in enumerate((FORMER, nightly), 2):
        member.run(f"nodedefine n{number}")
        assert cron(line) == 0
        rows = snapshot("--list")["snapshots"]
        assert next(row for row in rows if row["name"] == archived())["nodes"] == number
        assert rows[0]["nodes"] == number and wrong in [row["name"] for row in rows]

    good = archived()
    member.run("nodedefine later")
    assert cron(f"{nightly} {tmp_path}/missing") != 0
    (backup / "up").unlink()
    assert cron(nightly) != 0
    (backup / "up").touch()
    shutil.rmtree(member.etcd_path("snapshots"))
    os.symlink(backup, member.etcd_path("snapshots"))
    assert cron(nightly) != 0
    assert archived() == good


def test_the_archive_follows_links_and_is_read_back(new_site, tmp_path):
    site = new_site(confluent=None)
    member = site.agent("mgt1", name="mgt1")
    member.run("nodedefine n1")
    room = Room(site, tmp_path, [member])
    etc, disk = tmp_path / "mgt1/etc", tmp_path / "disk"
    files = {disk / "confluent/ssh/ca": "authority", disk / "web key": "key", disk / "web.pem": "certificate",
             etc / "keepalived/keepalived.conf": "vrrp", etc / "httpd/logs/access_log": "no configuration",
             etc / "httpd/conf.d/ssl.conf": f'SSLCertificateFile "{disk}/web.pem"\n#SSLCertificateFile {disk}/old\n',
             etc / "nginx/nginx.conf": f"  ssl_certificate_key {disk}/web.key;\nssl_certificate /sample.pem;\n",
             etc / "apache2/mods-available/ssl.load": "module"}
    followed = {etc / "confluent": disk / "confluent", disk / "web.key": "web key",
                member.path("privkey.pem"): disk / "privkey.pem"}
    kept = {etc / "apache2/mods-enabled/ssl.load": "../mods-available/ssl.load",
            etc / "nginx/modules": "/usr/share/misc"}
    disk.mkdir()
    (etc / "confluent").rename(disk / "confluent")
    shutil.move(member.path("privkey.pem"), disk)
    for path, text in files.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    for link, target in (followed | kept).items():
        pathlib.Path(link).parent.mkdir(exist_ok=True)
        os.symlink(target, link)

    (etc / "confluent/web.pem").symlink_to(disk / "web.pem")
    nightly = cron_line(room)
    assert room.errors == ""
    (path,) = tmp_path.glob("backup/*.tar.gz")
    with tarfile.open(path) as archive:
        contents = {one.name: archive.extractfile(one).read() for one in archive if one.isfile()}
        assert {one.name: one.linkname for one in archive if one.issym()} == {str(k): v for k, v in kept.items()}
    for name in (etc / "confluent/ssh/ca", etc / "keepalived/keepalived.conf", etc / "httpd/conf.d/ssl.conf",
                 etc / "confluent/web.pem", disk / "web.pem", disk / "web.key", member.path("privkey.pem")):
        assert contents[str(name)] == pathlib.Path(name).read_bytes()
    assert not any("access_log" in name for name in contents)

    def assert_refused(text):
        before = path.read_bytes()
        room.shell(nightly, "mgt1", status=1)
        assert text in room.errors and list(tmp_path.glob("backup/*.tar.gz")) == [path] and path.read_bytes() == before

    (etc / "confluent/tls").symlink_to(disk / "not mounted")
    assert_refused(f"{etc}/confluent/tls leads nowhere")
    (etc / "confluent/tls").unlink()
    # A host that takes the archive, and keeps nothing of it.
    for day in ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"):
        (tmp_path / f"backup/mgt1-{day}.tar.gz.new").symlink_to(os.devnull)
    assert_refused("cannot write")
    # The same host, but it confirms the sync.
    (tmp_path / "bin/sync").symlink_to(shutil.which("true"))
    assert_refused("can't be read back")


def test_the_archive_of_a_site_with_an_external_etcd_has_no_snapshot(world, tmp_path):
    member, _ = world.found()
    cron_line(Room(world, tmp_path, [member]))
    with tarfile.open(*tmp_path.glob("backup/*.tar.gz")) as archive:
        assert member.path("cfg", "collective") in archive.getnames()
        assert not any("snapshots" in name for name in archive.getnames())
