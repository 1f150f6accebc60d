"""Disks that can lose their power. A process that is killed leaves its writes in the page cache; a cut takes them.

A Disk is XFS on a loop device, whose image is in memory. Nothing of it outlasts the test's processes, however they end:
it is mounted in a mount namespace of their own, the loop device detaches itself, and the image has no name."""

import ctypes
import errno
import fcntl
import os
import pathlib
import shutil
import struct
import subprocess
import tempfile
import uuid

import pytest

from .required import missing
from .wait import wait_until

SIZE = 1 << 30
CLONE_NEWNS = 0x20000
LOOP_CONFIGURE, LOOP_CTL_GET_FREE, LO_FLAGS_AUTOCLEAR = 0x4C0A, 0x4C82, 4
LOOP_CONFIG = struct.Struct("=I56xI240x")  # of struct loop_config, fd and info.lo_flags

_own_namespaces = set()


def _run(*argv, **kwargs):
    done = subprocess.run(argv, capture_output=True, text=True, check=False, **kwargs)
    assert done.returncode == 0, f"{' '.join(map(str, argv))}: {done.stderr}"


def enter_own_mounts():
    """Moves this thread, and all that it starts from now on, into a mount namespace that passes no mount to the host.
    A namespace that is made from it with `unshare --propagation slave` gets the disks."""
    if os.readlink("/proc/thread-self/ns/mnt") in _own_namespaces:
        return
    if not (shutil.which("mkfs.xfs") and shutil.which("xfs_io")):
        missing("xfsprogs is not installed")
    if not os.access("/dev/loop-control", os.W_OK) or ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
        missing("no loop device can be mounted here")
    _run("mount", "--make-rslave", "/")
    _run("mount", "--make-rshared", "/")
    _own_namespaces.add(os.readlink("/proc/thread-self/ns/mnt"))


def _attach(image):
    """Returns an open loop device. It stays attached while it is open or mounted."""
    with open("/dev/loop-control", "rb") as control:
        while True:
            # pylint: disable=consider-using-with
            device = open(f"/dev/loop{fcntl.ioctl(control, LOOP_CTL_GET_FREE)}", "r+b", buffering=0)
            try:
                fcntl.ioctl(device, LOOP_CONFIGURE, LOOP_CONFIG.pack(image, LO_FLAGS_AUTOCLEAR))
                return device
            except OSError as error:
                device.close()
                if error.errno != errno.EBUSY:  # another test has taken it
                    raise


class Disk:
    """Mounted on the folder, whose files move onto it. Make it before the processes that use the folder."""

    def __init__(self, folder):
        enter_own_mounts()
        self.folder = pathlib.Path(folder)
        self.name = f"disk-{uuid.uuid4().hex}"
        self.image = os.memfd_create(self.name)
        self.device = None  # its number, while it is mounted
        os.ftruncate(self.image, SIZE)
        with _attach(self.image) as device:
            _run("mkfs.xfs", "-q", device.name)
        self.folder.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory() as files:
            _run("cp", "-a", f"{self.folder}/.", files)
            shutil.rmtree(self.folder)
            self._mount()
            _run("cp", "-a", f"{files}/.", self.folder)
        self.sync()

    def _mount(self):
        enter_own_mounts()
        self.folder.mkdir()
        with _attach(self.image) as device:
            _run("mount", "-n", "-t", "xfs", device.name, self.folder)
            self.device = os.fstat(device.fileno()).st_rdev

    def _unmount(self):
        """Removing the mount point also ends the copies of the mount in other namespaces."""
        _run("umount", "-n", "--lazy", self.folder)
        self.folder.rmdir()
        device, self.device = self.device, None
        return device

    def _has_image(self, device):
        backing = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
        try:
            return backing.read_text("utf-8").startswith(f"/memfd:{self.name} ")
        except OSError:
            return False

    def sync(self):
        """For what the test has prepared, and what a server would have written long ago."""
        _run("sync", "--file-system", self.folder)

    def cut(self, keep_journal=False):
        """From now on nothing reaches the disk, and each access fails. keep_journal: the file system has just written
        its journal, as it does for any sync of any file. So all renames last, but contents that nobody has synced are
        lost."""
        folder = os.open(self.folder, os.O_RDONLY | os.O_DIRECTORY)
        try:
            # xfs_io gets the descriptor that was checked: by then the path might lead to the host's file system.
            if not self._has_image(os.fstat(folder).st_dev):
                raise RuntimeError(f"{self.folder} is not on the loop device of this test, and is not shut down")
            _run("xfs_io", "-x", "-r", "-c", "shutdown -f" if keep_journal else "shutdown", f"/proc/self/fd/{folder}",
                 pass_fds=[folder])
        finally:
            os.close(folder)

    def restart(self):
        """Mounts what a cut has left. End all processes that use the disk before, and all mounts of its folders."""
        device = self._unmount()
        wait_until(lambda: not self._has_image(device), f"the last user of {self.folder} to end")
        self._mount()

    def close(self):
        if self.device:
            self._unmount()
        os.close(self.image)


@pytest.fixture(name="disk")
def disks():
    """disk(folder) makes a Disk. Name it before `new_site` among a test's arguments, so that it outlasts the site."""
    made = []

    def make(folder):
        made.append(Disk(folder))
        return made[-1]
    yield make
    for one in made:
        one.close()
