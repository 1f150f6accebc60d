"""The nightly line of docs/backup.md, and the one that sites have copied from release 0.7.0."""

import json
import os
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


def test_a_wrong_clock_spoils_no_later_archive(new_site, tmp_path):
    site, clock = new_site(confluent=None), Clock(tmp_path)
    member = site.agent("mgt1", start=False, name="mgt1")
    member.env.update(clock.env)
    clock.set_wall(RIGHT)
    member.start().run("nodedefine n1")
    room = Room(site, tmp_path, [member])
    backup = tmp_path / "backup"
    backup.mkdir()
    (backup / "up").touch()
    ((nightly,),) = blocks("Each night, to another host", "backup.md")

    def cron(line, confluent=member.config_file):
        """Returns the exit status. Unlike the shell of the room, that of cron has no pipefail."""
        line = line.replace("/etc/collective", member.config_dir).replace("/etc/confluent", confluent)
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
    assert cron(nightly, confluent=str(tmp_path / "missing")) != 0
    (backup / "up").unlink()
    assert cron(nightly) != 0
    (backup / "up").touch()
    shutil.rmtree(member.etcd_path("snapshots"))
    os.symlink(backup, member.etcd_path("snapshots"))
    assert cron(nightly) != 0
    assert archived() == good
