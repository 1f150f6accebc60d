"""What happens in a machine room.

An event is a generator. It begins before its `yield`, and its cause ends after it: power returns, or a typing error is
corrected. Damage that remains is left to the remedies. The events of a round begin in the order of this file, so
those that need a sound site are at the top."""

import collections
import contextlib
import os
import re
import signal
import time

from ..base.small_disk import fill
from ..base.wait import wait_until
from ..confluent.real import BMC_PASSWORD, BMC_USER, CONFLUENT
from ..deployment.installer import together
from ..deployment.real_nodes import ip
from . import administrator, reach
from .server import TEMPLATE
from .site import NODES, RACKS
from .use import NO_DEPLOYMENT
from .work import Day

Event = collections.namedtuple("Event", "play alone")
EVENTS = {}
UNITS = {"agent": "collectived", "etcd": "collectived-etcd", "bridge": "collectived-bridge",
         "guard": "collectived-guard", "confluent": "confluent"}
ROLES = "/etc/confluent/authorization.yaml"
DENIAL = "deniedbyrole: {Operator: {delete: [/node*]}}"
KEEPALIVED = ("mkdir -p /etc/keepalived && "
              "sed s/=eth0/=wire/ $(find /usr/share /usr/local/share -path '*/collective/floating/keepalived.conf') "
              ">/etc/keepalived/keepalived.conf && systemctl enable --now keepalived")


def event(name, real=False, alone=False):
    """The function takes the room, the server that was drawn, and a source of chance. real: the stand-in for confluent
    can't have it. alone: it is a round of its own."""
    def add(function):
        if CONFLUENT or not real:
            EVENTS[name] = Event(contextlib.contextmanager(function), alone)
        return function
    return add


def change(name, line, back=None, **options):
    """An administrator's command, in which {server} is the one that was drawn."""
    @event(name, **options)
    def play(room, server, _):
        server.boot.type(line.replace("{server}", server.name))
        yield
        room.changes += [back] if back else []


def command(name, line, back=None, **options):
    """A command on the server that was drawn."""
    @event(name, **options)
    def play(_room, server, _):
        server.attempt(line)
        yield
        if back:
            server.attempt(back)


def boot_in_any_order(room, servers, chance):
    for server in chance.sample(servers, len(servers)):
        server.power_on()
        room.let_pass(chance.choice([0, 0, 3, 15]))


def restart_agents(room):
    together(lambda server: server.attempt("systemctl --no-block restart collectived"), room.members)


def cut_power(room, server, chance):
    """Returns the servers that have lost it: that one, and some or all others. What earlier events have written is on
    the disks by then, but not what the services write in the last seconds."""
    others = [one for one in room.members if one is not server]
    lost = [server, *chance.sample(others, chance.choice([0, 1, 2, 3, 3]))]
    for one in lost:
        for disk in one.disks:
            disk.sync()
    room.let_pass(chance.choice([1, 5, 20]))
    for one in lost:
        one.cut_power(keep_journal=chance.choice([True, False]))
    return lost


@contextlib.contextmanager
def failing_requests(servers):
    """The stand-in for confluent talks to no BMC, so it has to be told."""
    markers = [] if CONFLUENT else [one.system / "root/etc/confluent/follower/no-bmcs" for one in servers]
    for marker in markers:
        marker.touch()
    yield
    for marker in markers:
        marker.unlink(missing_ok=True)


@contextlib.contextmanager
def without_bmcs(room, servers):
    with failing_requests(servers), room.links_down([one.host for one in servers], room.bmc_hosts(NODES)):
        yield


@contextlib.contextmanager
def defect(room, text):
    room.defects.add(text)
    yield
    room.defects.remove(text)


@contextlib.contextmanager
def on_each(servers, line, back):
    for one in servers:
        one.attempt(line)
    yield
    for one in servers:
        one.attempt(back)


def head_for(room, server):
    return server if server in room.heads else room.heads[0]


# work that the manual describes


@event("heads-replaced", alone=True)
def _(room, _server, _chance):
    """Meanwhile the service node is off."""
    room.service_node.power_off()
    for index, old in enumerate(room.heads):
        inviter = room.heads[index - 1]
        old.power_off()
        room.former.append(old)
        new = room.members[index] = room.new_server(f"mgt{len(room.former) + 3}")
        room.publish_names()
        new.install()
        new.enable()
        room.join(new, inviter)
        new.initialize()
        inviter.boot.type(f"collective delete {old} && {room.assignment()}")
        inviter.boot.type(f"collective status --wait --ignore offline --timeout {administrator.RECOVERY}")
    room.service_node.power_on()
    yield


@event("not-initialized", real=True, alone=True)
def _(room, _server, _chance):
    """The manual allows that for a member that is no node's candidate, so no remedy is due."""
    server, head = room.service_node, room.heads[0]
    head.boot.type(f"nodeattrib everything collective.managercandidates={','.join(map(str, room.heads))} "
                   f"collective.preferredmanager={head} collective.manager={head}")
    server.boot.shell("mkdir /root/kept; cd /etc/confluent; mv ssh tls /root/kept; systemctl stop httpd\n"
                      "systemctl restart collectived")
    server.boot.type(f"collective status --wait --timeout {administrator.RECOVERY}")
    server.boot.shell("mv /root/kept/* /etc/confluent; rmdir /root/kept; systemctl start httpd")
    head.boot.type(room.assignment())
    yield


@event("bad-update", real=True, alone=True)
def _(room, _server, _chance):
    """The web server fails at its next start. The heads are rebooted in turn, for as long as the stops are granted."""
    dropin = "/etc/systemd/system/httpd.service.d/update.conf"
    update = f"printf '[Service]\\nExecStartPre=false\\n' | install -D -m 644 /dev/stdin {dropin}"
    with on_each(room.heads, update, f"rm {dropin}; systemctl daemon-reload"):
        for head in room.heads:
            if head.attempt(f"collective drain {head} --stop --timeout 60s") != 0:
                break
            head.shut_down()
            head.power_on()
            wait_until(lambda one=head: one.attempt(f"collective undrain {one} --stop --if-needed") == 0,
                       f"{head} to return", every=2)
        assert NO_DEPLOYMENT not in room.users.use()
        yield


# ways back


def go_back(room, day, line, takes_back=frozenset()):
    """Types a command that has to mend the day's mistake. takes_back: the nodes and users whose later changes it
    takes back too, and so has to name. Returns all that it has printed."""
    server = day.server
    lost_before = room.work.lost(server).keys()
    with room.users.ledger.pause:
        status, out, err = server.boot.login(line)
    room.note(f"[root@{server}]# {line}\n{out}{err}(status {status})")
    assert status in (0, administrator.KEPT) and day.is_mended(), f"{line}\n{out}{err}"
    named = takes_back & set(re.findall(r"\w+", out + err))
    room.work.judge(server, administrator.LASTING, lost_before | named)
    return out + err


def restore(name, options, takes_back):
    """The restore turns out to be a mistake itself. Its printed way back is typed when the other events have ended,
    and has to bring back all later changes, and to keep what a colleague has done meanwhile."""
    @event(name)
    def play(room, server, _):
        day = Day(room, server)
        backup = f"/root/backup{day.number}"
        server.boot.type(f"collective dump --skipkeys {backup}")
        day.go_on()
        printed = go_back(room, day, f"collective restore {backup} {options.format(day=day)}", takes_back(day))
        way_back, = re.findall(r"^To undo this restore: (.*)", printed, re.MULTILINE)
        day.write("nodedefine", f"after-{day.new}", "evening")
        day.write("nodeattrib", day.spoiled, "evening")
        yield
        room.changes.append(way_back)


@event("undo")
def _(room, server, _chance):
    day = Day(room, server)
    go_back(room, day, f"collective undo {day.go_on()}")
    yield


restore("restore-only", "--only {day.nodes}", lambda day: {day.edited})
restore("restore-merge", "--merge", lambda day: {day.edited, day.leaver})
restore("restore-replace", "--replace", lambda day: {day.edited, day.leaver, day.new, day.newcomer})


@event("rescue", alone=True)
def _(room, server, chance):
    """Two heads are lost, and the third one goes on from the morning's snapshot. They return all the same."""
    survivor = server if server in room.heads else chance.choice(room.heads)
    lost = [head for head in room.heads if head is not survivor]
    day = Day(room, survivor)
    snapshot = re.search(r"Made the snapshot (\S+)", survivor.boot.type("collective snapshot"))[1]
    day.go_on()
    began = time.monotonic()
    for head in lost:
        head.power_off()
    room.users.ledger.excuse(began - 0.5)  # as the manual allows
    rescue = f"collective rescue --yes --lost {','.join(map(str, lost))} --snapshot {snapshot}"
    wait_until(lambda: survivor.attempt(rescue) == 0, "the rescue", every=2)
    room.work.judge(survivor, administrator.RECOVERY, {day.edited, day.leaver, day.new, day.newcomer})
    assert day.is_mended()
    day.write("nodeattrib", day.edited, "evening")
    yield
    boot_in_any_order(room, lost, chance)
    administrator.recover(room)
    assert administrator.restore_saved_caches(room), "no member says how to get the later changes back"


@event("disabled", alone=True)
def _(room, server, chance):
    """Confluent goes on with the present database. The collective goes on, too, and the server's return must not
    bring it back to the time of the departure."""
    other = chance.choice([one for one in room.members if one is not server])
    Day(room, other).go_on()
    next_day = Day(room, other)
    room.work.judge(server, administrator.LASTING)
    room.standalone.append(server)
    server.boot.type("collective hardware disable --yes")
    lost = wait_until(lambda: [room.work.lost(server)], f"the confluent of {server} to answer", every=1)[0]
    assert not lost, f"the confluent of {server} goes on without {lost}"
    next_day.go_on()
    yield
    server.enable()
    room.standalone.remove(server)


# the database

change("drain", "collective drain {server}")
change("no-manager", "nodeattrib n1 collective.manager=")
change("mistyped-address", "nodegroupattrib compute bmc={nod}-bmc", "nodegroupattrib compute bmc={node}-bmc")
change("wrong-password", "nodegroupattrib compute bmcpass=wrong",
       f"nodegroupattrib compute bmcpass={BMC_PASSWORD}", real=True)
change("uncabled-rack", "nodedefine dark[1:12] bmc=10.77.0.{n1+200} console.method=ipmi hardwaremanagement.method=ipmi "
       f"bmcuser={BMC_USER} bmcpass={BMC_PASSWORD} "
       "collective.manager={server} collective.managercandidates={server} "
       "&& { nodepower dark[1:12]; :; }", "noderemove dark[1:12]", real=True)


@event("only-candidate")
def _(room, server, _chance):
    server.boot.type(f"nodeattrib n2 collective.managercandidates={server} collective.manager={server}")
    yield
    room.changes.append(room.assignment())


# disks that are not the ones that the server had a moment ago


def reinstall(room, server):
    """The data disk is kept, and the files of the member and of confluent come from the backup."""
    server.boot.shell("tar -C / -czf /srv/room/backup.tgz etc/collective etc/confluent etc/ssl/server.* "
                      "--ignore-failed-read")
    uid = server.boot.shell("id -u collective-etcd").strip()
    server.power_off()
    server.erase_system()
    server.power_on()
    room.publish_names()
    server.boot.shell(f"useradd --system --uid {uid} earlier")
    server.install()
    server.boot.shell("systemctl stop collectived confluent; tar -C / -xpzf /srv/room/backup.tgz\n"
                      "systemctl start collectived")
    server.attempt("collective hardware enable --yes" + (" && systemctl enable --now httpd" if CONFLUENT else ""))


@event("reinstalled")
def _(room, server, _chance):
    reinstall(room, server)
    yield


@event("keepalived-not-restored", real=True, alone=True)
def _(room, server, _chance):
    """No other server knows the addresses, as after the loss of all."""
    head = head_for(room, server)
    head.boot.type(KEEPALIVED)
    wait_until(lambda: head.boot.path("/etc/collective/floating").exists(), "the agent to notice keepalived")
    reinstall(room, head)
    with defect(room, "nobody holds the floating addresses"):
        yield


def put_back(room, servers, chance):
    """Each copy is a few writes newer than the one before."""
    copies, began = {}, time.monotonic()
    for server in chance.sample(servers, len(servers)):
        copies[server] = server.copy_disks()
        room.let_pass(5)
    for server in servers:
        server.power_off()
    if set(room.heads) <= set(servers):
        room.users.ledger.excuse(began)
    for server, copy in copies.items():
        server.put_back(copy)
    room.publish_names()
    return list(copies)


@event("old-disk")
def _(room, server, chance):
    put_back(room, [server], chance)
    server.power_on()
    yield


@event("old-disks")
def _(room, _server, chance):
    boot_in_any_order(room, put_back(room, chance.choice([room.heads, room.members]), chance), chance)
    yield


@event("old-disks-newest-last")
def _(room, _server, chance):
    *older, newest = put_back(room, room.heads, chance)
    boot_in_any_order(room, older, chance)
    room.let_pass(20)
    newest.power_on()
    yield


# configuration management


@event("template")
def _(_room, server, _chance):
    server.boot.path("/etc/confluent/service.cfg").write_text(TEMPLATE, "ascii")
    server.attempt("systemctl --no-block restart confluent")
    yield


command("drop-ins-purged", "rm -rf /etc/systemd/system/*.service.d; systemctl daemon-reload")
# The stand-in has its database in a folder that the real confluent lacks, and that no remedy covers.
command("owned-by-root", "find /etc/confluent -name follower -prune -o -exec chown -h root: {} +")
command("readable-by-all", "chmod -R a+rX /etc/confluent /etc/collective")
# A running confluent notices none of these.
command("tab-in-roles", rf"printf 'deniedbyrole: {{}}\t# none\n' >{ROLES}", f"rm -f {ROLES}", real=True)
command("secret-roles", f"echo '{DENIAL}' >{ROLES}; chmod 600 {ROLES}", f"rm -f {ROLES}", real=True)
command("repeated-section", "echo '[log] # again' >>/etc/confluent/service.cfg",
        "sed -i '/# again/d' /etc/confluent/service.cfg", real=True)


# servers that differ


@event("roles-missing")
def _(room, server, _chance):
    others = [one for one in room.members if one is not server]
    with on_each(others, f"echo '{DENIAL}' >{ROLES}", f"rm -f {ROLES}"), \
            defect(room, f"an Operator may delete nodes at {server}"):
        yield


@event("hook-missing")
def _(room, server, _chance):
    hook = "/etc/collective/hooks.d/manager-gained"
    others = [one for one in room.members if one is not server]
    with on_each(others, f"install -D /usr/bin/true {hook}", f"rm -f {hook}"), \
            defect(room, f"no hook would run for nodes that move to {server}"):
        yield


@event("hook-misplaced")
def _(room, server, _chance):
    """Without a folder of its own for hooks, the agent would move this one there at its next start."""
    with on_each([server], "mkdir -p /etc/collective/hooks.d; install -D /usr/bin/true /etc/confluent/hooks.d/leader",
                 "rm -rf /etc/confluent/hooks.d"), defect(room, f"the hook of {server} never runs"):
        yield


@event("keepalived-on-one", real=True)
def _(room, server, _chance):
    with on_each([head_for(room, server)], KEEPALIVED, "systemctl disable --now keepalived"), \
            defect(room, "the floating addresses can't move"):
        yield


@event("web-servers-dead", real=True)
def _(room, server, _chance):
    for head in room.heads:
        if head is not server:
            head.attempt("systemctl stop httpd")
    yield


# power


@event("power-cut")
def _(room, server, chance):
    boot_in_any_order(room, cut_power(room, server, chance), chance)
    yield


@event("late-addresses")
def _(room, server, chance):
    lost = cut_power(room, server, chance)
    late = chance.sample(lost, chance.randint(1, len(lost)))
    for one in late:
        one.host.drop_address()
    boot_in_any_order(room, lost, chance)
    yield
    for one in late:
        one.host.readdress(one.host.ip)


@event("late-names")
def _(room, server, chance):
    lost = cut_power(room, server, chance)
    for one in lost:
        (one.system / "root/etc/hosts").write_text("127.0.0.1 localhost\n", "ascii")
    boot_in_any_order(room, lost, chance)
    yield
    room.publish_names()


@event("late-share")
def _(room, server, chance):
    lost = cut_power(room, server, chance)
    for one in lost:
        (one.outside / "share-is-late").touch()
    boot_in_any_order(room, lost, chance)
    yield
    for one in lost:
        (one.outside / "share-is-late").unlink()


@event("late-bmcs")
def _(room, server, chance):
    lost = cut_power(room, server, chance)
    with without_bmcs(room, room.members):
        boot_in_any_order(room, lost, chance)
        yield


@event("reboot")
def _(_room, server, _chance):
    server.shut_down()
    server.power_on()
    yield


# disks, clock and share


@event("read-only-disk")
def _(room, server, _chance):
    """The check of the file system has failed at a boot."""
    server.power_off()
    room.mounts.run(f"mount -n -o remount,ro {server.data}")
    server.power_on()
    yield
    server.shut_down()
    room.mounts.run(f"mount -n -o remount,rw {server.data}")
    server.power_on()


@contextlib.contextmanager
def filled(folder):
    """A disk that is read-only takes nothing."""
    with contextlib.suppress(OSError), open(folder / "filler", "wb") as filler:
        free = os.statvfs(folder)
        os.posix_fallocate(filler.fileno(), 0, max(1, free.f_bavail * free.f_frsize - (1 << 20)))
        filler.seek(0, os.SEEK_END)
        fill(folder / "filler")
    yield
    with contextlib.suppress(OSError):
        (folder / "filler").unlink()


@event("full-disk")
def _(room, server, _chance):
    with filled(room.mounts.path(server.data)):
        yield


@event("full-log-disk")
def _(room, server, _chance):
    with filled(room.mounts.path(server.logs)):
        yield


@event("clock")
def _(room, server, chance):
    step = chance.choice([-1, 1]) * chance.choice([60, 3600, 3 * 86400])
    room.note(f"the clock of {server} is stepped by {step} s")
    server.clock.set_wall(step)
    yield


@event("frozen-share")
def _(room, _server, _chance):
    room.share.signal(signal.SIGSTOP)
    yield
    room.share.signal(signal.SIGCONT)


# the network


@event("new-address")
def _(room, server, chance):
    """Excluded: consoles that were open at the old address. A simulated BMC goes on answering their sessions, but sends
    the text to that address, which neither confluent nor the agent can notice. So confluent is restarted."""
    taken = {host.ip for host in room.wire.hosts}
    address = chance.choice([one for number in range(100, 200) if (one := f"10.77.0.{number}") not in taken])
    room.note(f"{server} gets the address {address}")
    room.wire.readdress(server.host, address)
    room.addresses[server.name] = address
    room.publish_names()
    server.attempt("systemctl --no-block try-restart confluent")
    yield


@event("cut-off")
def _(room, server, _chance):
    """It still reaches the BMCs."""
    with room.links_down([server.host], [one.host for one in room.members]):
        yield


@event("lost-bmcs")
def _(room, server, _chance):
    with without_bmcs(room, [server]):
        yield


@event("lost-route", alone=True)
def _(room, server, _chance):
    routes = [f"unreachable {host.ip}" for host in room.bmc_hosts(NODES)]
    before = reach.managers(room)
    ip(server.host, *(f"route add {route}" for route in routes))
    with failing_requests([server]):
        reach.judge_handover(room, server, NODES, before)
        yield
    ip(server.host, *(f"route delete {route}" for route in routes))


@event("lost-vlan", alone=True)
def _(room, server, chance):
    head, rack, before = head_for(room, server), chance.choice(RACKS[:2]), reach.managers(room)
    with room.links_down([head.host], room.bmc_hosts(rack)):
        reach.judge_handover(room, head, rack, before)
        yield


@event("dark-rack", alone=True)
def _(room, _server, _chance):
    """It is the service node's. A few dark nodes among working ones would leave the status OK, as they should."""
    before = reach.managers(room)
    with failing_requests([room.service_node]), \
            room.links_down([one.host for one in room.members], room.bmc_hosts(RACKS[-1])):
        reach.judge_calm(room, before)
        yield


# services

for service, unit in UNITS.items():
    command(f"{service}-restarted", f"systemctl --no-block try-restart {unit}")
    command(f"{service}-killed", f"systemctl kill --signal=KILL {unit}")
for service in ("confluent", "bridge", "guard"):
    command(f"{service}-stopped", f"systemctl --no-block stop {UNITS[service]}")
for service in ("agent", "confluent", "etcd"):
    command(f"{service}-stalls", f"systemctl kill --signal=STOP {UNITS[service]}",
            f"systemctl kill --signal=CONT {UNITS[service]}")
command("etcd-hangs", "pkill -STOP -x etcd")


@event("all-agents-restarted")
def _(room, _server, _chance):
    restart_agents(room)
    yield


@event("off")
def _(_room, server, _chance):
    server.power_off()
    yield
    server.power_on()
