"""The disks that lose their power: what a cut takes, that it can hit nothing else, and that nothing of them remains."""

import glob
import os
import pathlib
import subprocess
import sys

import pytest

from harness.base.disk import disks  # noqa: F401 (a fixture)
from harness.base.paths import E2E
from harness.base.process import Process
from harness.base.renames import RenameGate
from harness.base.wait import wait_until


def test_a_cut_takes_what_was_not_synced(disk, tmp_path):
    one = disk(tmp_path / "disk")
    gate = RenameGate(tmp_path)
    script = "echo 1 >a; sync a; mv a synced; echo 2 >b; mv b unsynced; echo 3 >c; mv c late"
    with gate.cut_at(2, one) as cut:
        subprocess.run(["sh", "-c", script], cwd=one.folder, env=os.environ | gate.env, check=False)
    one.restart()
    assert cut.name == "unsynced"
    assert {path.name: path.read_text() for path in one.folder.iterdir()} == {"synced": "1\n", "unsynced": ""}

    (one.folder / "synced").unlink()
    one.cut()
    one.restart()
    assert (one.folder / "synced").exists()


def test_a_disk_shuts_down_no_other_file_system(disk, tmp_path):
    one, other = disk(tmp_path / "one"), disk(tmp_path / "other")
    subprocess.run(["mount", "-n", "--bind", other.folder, one.folder], check=True)
    with pytest.raises(RuntimeError, match="is not shut down"):
        one.cut()
    subprocess.run(["umount", "-n", one.folder], check=True)
    (other.folder / "file").write_text("still works")


def test_nothing_remains_of_a_killed_test(disk, tmp_path):
    def loop_devices():
        return [path for path in glob.glob("/sys/block/loop*/loop/backing_file")
                if name in pathlib.Path(path).read_text("utf-8")]

    disk(tmp_path / "probe")  # ends the test where there are no disks
    script = ("import signal, sys; from harness.base.disk import Disk; "
              "print('made', Disk(sys.argv[1]).name, flush=True); signal.pause()")
    test = Process("test", [sys.executable, "-c", script, str(tmp_path / "disk")], cwd=E2E)
    name = test.wait_for_line("made")[1].split()[1]
    assert wait_until(loop_devices, "its loop device") and not os.path.ismount(tmp_path / "disk")
    test.kill()
    wait_until(lambda: not loop_devices(), "its loop device to go")
