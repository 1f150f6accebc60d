"""Booted machines (confluent_machine.py) without confluent, which have the unpacked release tarball.

They share that folder, so that only the first one has to compile."""

import os
import subprocess

from .. import EVENTUALLY
from ..etcd.cluster import EtcdCluster
from ..etcd.hosting import WireEtcd
from . import confluent_machine


class TlsEtcd(WireEtcd):
    def __init__(self, cluster, name, host):
        super().__init__(cluster, name, host)
        cluster.authority.issue("server", "/O=etcd", f"IP:127.0.0.1,IP:{host.ip}")

    @property
    def member_url(self):
        return super().member_url.replace("http:", "https:")

    @property
    def listen_urls(self):
        return super().listen_urls.replace("http:", "https:")


class Server(confluent_machine.Server):
    def software(self):
        return ({"etc/passwd": "root:x:0:0::/root:/bin/bash\n", "etc/group": "root:x:0:\n"},
                [f"--bind={self.room.folder}/tree:/root/tree"])

    def type_in_tree(self, line):
        """With clang, as the README says for Debian 12. The host's settings for it may name files outside /usr."""
        status, out, err = self.ask("env", "-C", "/root/tree", "CC=clang-22 --no-default-config", "CFLAGS=-O0",
                                    f"MAKEFLAGS=-j{os.cpu_count()}", "sh", "-c", line, timeout=4 * EVENTUALLY)
        assert status == 0, f"[root@{self.name}]# {line}\n{out[-2000:]}{err[-2000:]}"


class Room(confluent_machine.Room):
    etcd = None

    def boot(self):
        subprocess.run(["make", "-s", "-C", confluent_machine.BUILD, "distdir", f"distdir={self.folder}/tree"],
                       check=True)
        for name in self.NAMES:
            self.switch_on(name)

    def switch_on(self, name, host=None):
        server = self.servers[name] = Server(self, name, host)
        server.wait().write("/usr/bin/ssh", confluent_machine.SSH, "0755")
        return server

    def reboot(self, name):
        server = self.servers.pop(name)
        server.kill()
        server.names.close()
        return self.switch_on(name, server.host)

    def start_etcd(self):
        self.etcd = EtcdCluster(f"{self.folder}/etcd", tls="server", auth=True,
                                make=lambda cluster, name: TlsEtcd(cluster, name, self.wire.host(name)))
        return self.etcd

    def close(self):
        print("".join(server.dump() for server in self.servers.values()))
        if self.etcd:
            self.etcd.shut_down()
        super().close()
