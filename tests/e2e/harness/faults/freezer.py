"""A host that stands still."""

import os


class Freezer:
    """Stops all processes of a host at one moment, as a hypervisor stops a virtual machine: with the
    freezer of control groups where there is one, else with a signal to each."""

    def __init__(self, things):
        self.processes = [t.process for t in things]
        self.folder = self.file = None
        self.words = ("1", "0")
        for top, name, words in (("/sys/fs/cgroup/freezer", "freezer.state", ("FROZEN", "THAWED")),
                                 ("/sys/fs/cgroup/unified", "cgroup.freeze", ("1", "0")),
                                 ("/sys/fs/cgroup", "cgroup.freeze", ("1", "0"))):
            folder = os.path.join(top, f"collective-test-{os.getpid()}-{id(self):x}")
            try:
                os.mkdir(folder)
            except OSError:
                continue
            if os.path.exists(os.path.join(folder, name)) and self._enter(folder):
                self.folder, self.file, self.words = folder, os.path.join(folder, name), words
                break
            os.rmdir(folder)

    def _enter(self, folder):
        try:
            for process in self.processes:
                with open(os.path.join(folder, "cgroup.procs"), "w", encoding="ascii") as f:
                    f.write(str(process.pid))
        except OSError:
            return False
        return True

    def _say(self, word):
        with open(self.file, "w", encoding="ascii") as f:
            f.write(word)

    def freeze(self):
        for process in self.processes:
            process.stopped = True
            if not self.file:
                process.stop()
        if self.file:
            self._say(self.words[0])

    def thaw(self):
        if self.file:
            self._say(self.words[1])
        for process in self.processes:
            process.cont()

    def close(self):
        """Thawed, and the group is gone: its processes are back where this process is."""
        self.thaw()
        if not self.folder:
            return
        top = os.path.dirname(self.folder)
        for process in self.processes:
            if process.running:
                with open(os.path.join(top, "cgroup.procs"), "w", encoding="ascii") as f:
                    f.write(str(process.pid))
        os.rmdir(self.folder)
