"""A site whose racks each have a network of BMCs (network/bmc_network.py).

    site = bmc_site.start(new_site, hardware={"delay": 5})
    a, b = site.add_rack("a"), site.add_rack("b", method="redfish", ipv6=True, named=True)
    with site.lost_route(mgt2):                 # or a.without_vlan(mgt2.host), a.dark(), a.losing(3), a.firewall()
        wait_until(lambda: not site.managed_by(mgt2), ...)

The BMCs are simulated with either kind of confluent, but only a real one talks to them."""

import contextlib
import pathlib
import shutil

from ..base.required import missing
from ..confluent.confluents import followers
from ..confluent.real import BMC_PASSWORD, BMC_USER
from ..network.bmc_network import BmcNetwork
from ..network.networks import Namespaces
from ..releases import released
from .results import power_errors

LOCALHOST = "127.0.0.1 localhost\n"


def give_hosts_file(server):
    """Sets server.hosts, its /etc/hosts as the test sees it."""
    if server.confluent:
        server.hosts = server.system.path("/etc/hosts")
        return
    server.hosts = pathlib.Path(server.agent.home, "hosts")
    server.hosts.write_text(LOCALHOST, "ascii")
    server.agent.enter = [*server.agent.enter, "unshare", "--mount", "sh", "-ec",
                          'mount -n --bind "$0" /etc/hosts; exec "$@"', str(server.hosts)]


class BmcSite:
    """All that it lacks is that of the Site. `names` is what /etc/hosts has on every server."""

    def __init__(self, site):
        self.site, self.racks, self.names = site, [], {}

    def __getattr__(self, name):
        return getattr(self.site, name)

    def add_rack(self, name, size=6, method="ipmi", ipv6=False, named=False, consoles=False, candidates=None):
        """Defines the group NAME with the nodes NAME1, NAME2, …, which the candidates manage by turns; by default all
        servers are. named: the BMCs are known as NODE-bmc."""
        rack = BmcNetwork(name, len(self.racks) + 1, self.folder, ipv6)
        self.cleanup.callback(rack.close)
        self.racks.append(rack)
        for server in self.servers:
            rack.plug(server.host)
        for number in range(1, size + 1):
            self.names[f"{name}{number}-bmc"] = rack.add(f"{name}{number}", method)
        for server in self.servers:
            server.hosts.write_text(LOCALHOST + "".join(f"{ip} {one}\n" for one, ip in self.names.items()), "ascii")
        candidates = candidates or self.servers
        address = "{node}-bmc" if named else rack.addresses[f"{name}1"][:-1] + "{n1}"
        self.run(f"nodegroupdefine {name} bmc={address} bmcuser={BMC_USER} bmcpass={BMC_PASSWORD}",
                 f"hardwaremanagement.method={method}", *(["console.method=ipmi"] if consoles else []),
                 f"collective.managercandidates={','.join(map(str, candidates))}")
        for index, server in enumerate(candidates[:size]):
            self.run(f"nodedefine {','.join(rack.nodes[index::len(candidates)])} groups={name}",
                     f"collective.manager={server}", f"collective.preferredmanager={server}")
        return rack

    def managed_by(self, server):
        return sorted(node for node, manager in self.managers().items() if manager == server.title)

    def manager_writes(self):
        """{node: revision}: unlike the values, these also show a node that has moved and come back."""
        return {key.key.split("/")[-2]: key.mod_revision for key in self.etcd.list(self.key("nodes/"))
                if key.key.endswith("/collective.manager")}

    def power_errors(self, server, groups):
        """Runs `nodepower` for these racks there, and returns {node: error}."""
        nodes = [node for rack in self.racks if rack.name in groups.split(",") for node in rack.nodes]
        return power_errors(server, nodes)

    @contextlib.contextmanager
    def lost_route(self, server):
        """To the networks of all racks."""
        marker = pathlib.Path(server.folder, "no-bmcs")  # for the stand-in
        with contextlib.ExitStack() as stack:
            for rack in self.racks:
                stack.enter_context(rack.without_route(server.host))
            marker.touch()
            yield
            marker.unlink()


def start(make_site, size=3, last_release=(), **arguments):
    """mgt1, mgt2, … without racks. last_release: the names of those that run its programs."""
    def prepare(server):
        give_hosts_file(server)
        if server.title in last_release:
            server.helper_program = released.use_released(server.agent, True).program

    for program in ("ipmi_sim", "nft"):
        if not shutil.which(program):
            missing(f"{program} is not installed")
    site = make_site(network=Namespaces(), confluent=followers(prepare), probes=True, **arguments)
    site.start_servers(size)
    site.run("nodedefine probe")
    site.confluents.identify("probe")
    site.heal()
    return BmcSite(site)
