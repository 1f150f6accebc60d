"""File systems that a test can fill."""

import errno
import os
import subprocess

import pytest

from .required import missing

SIZE = 24 << 20
ETCD_SIZE = 160 << 20  # two files of its log, and some room


def fill(path):
    """Appends to the file until its disk is full."""
    with open(path, "ab", buffering=0) as f:
        for size in (1 << 20, 4096, 1):
            try:
                while f.write(b"x" * size):
                    pass
            except OSError as error:
                assert error.errno == errno.ENOSPC


class SmallDisk:
    """A tmpfs on a folder of a member, in a mount namespace that outlives the member's agent."""

    def __init__(self, member, folder, size):
        script = 'mount -t tmpfs -o "size=$1,mode=0700" none "$2" && echo mounted && exec cat'
        # pylint: disable=consider-using-with
        self.holder = subprocess.Popen(
            [*member.enter, "unshare", "-m", "sh", "-c", script, "sh", str(size), folder],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        if self.holder.stdout.readline() != b"mounted\n":
            self.holder.communicate()
            missing("no file system can be mounted here")
        member.enter = ["nsenter", "-m", "-n", "-w", "-t", str(self.holder.pid)]
        self.folder = f"/proc/{self.holder.pid}/root{folder}"
        self.filler = os.path.join(self.folder, "filler")

    def fill(self):
        fill(self.filler)

    def empty(self):
        os.unlink(self.filler)

    def close(self):
        self.holder.communicate()


@pytest.fixture(name="small_disk")
def small_disks():
    made = []

    def make(member, folder=None, size=SIZE):
        made.append(SmallDisk(member, folder or member.state_dir, size))
        return made[-1]
    yield make
    for disk in made:
        disk.close()
