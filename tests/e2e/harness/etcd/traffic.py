"""What clients have asked of etcd, by etcd's own counters."""

import typing
import urllib.request

from .. import EVENTUALLY


class Traffic(typing.NamedTuple):
    requests: float
    renewals: float  # those of the requests that renew a lease
    logins: float    # those that have a password checked
    size: float      # bytes of the messages in both directions, those of watches too; without HTTP and TLS

    @classmethod
    def of(cls, site):
        """The sums of all servers, since their start."""
        lines = []
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                             urllib.request.HTTPSHandler(context=site.cluster.client.context))
        for etcd in site.cluster.members:
            with opener.open(etcd.url + "/metrics", timeout=EVENTUALLY) as answer:
                lines += answer.read().decode().splitlines()

        def total(name, label=""):
            return sum(float(line.rsplit(" ", 1)[1]) for line in lines if line.startswith(name) and label in line)
        return cls(total("grpc_server_started_total"), total("grpc_server_started_total", "LeaseKeepAlive"),
                   total("grpc_server_started_total", "Authenticate"), total("etcd_network_client_grpc_"))

    def since(self, before):
        return Traffic(*(now - then for now, then in zip(self, before)))
