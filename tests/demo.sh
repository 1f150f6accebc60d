#!/bin/sh
# demo.sh BUILD [--keep]: three servers become a collective, and one of them loses power.
#
# All of it is on this host: each server is an agent with an address of its own on the loopback interface, and with its
# own folders below one temporary folder. Everything is ended by process id and the folder removed, unless --keep was
# given. Called by `./bootstrap demo`.
set -eu

build=$1
keep=${2-}
ttl=5
# With the default, the demo would stand still for a minute after mgt1 has returned.
hold_down=5
# The agent finds a bundled etcd by itself.
etcd_program=$(command -v etcd | sed 's/.*/program = "&";/')

home=$(mktemp -d "${TMPDIR:-/tmp}/collective-demo.XXXXXX")
chmod 700 "$home"

# processes MEMBER: those of that server, or of all ("mgt"): what they run with is below its folder.
processes() {
	for one in /proc/[0-9]*; do
		! tr '\0' ' ' 2>/dev/null <"$one/cmdline" | grep -qF "$home/$1" || printf '%s ' "${one#/proc/}"
	done
}

# lose_power MEMBER: all that runs there is gone at one moment.
lose_power() {
	while pids=$(processes "$1") && [ -n "$pids" ]; do
		# shellcheck disable=SC2086
		kill -9 $pids 2>/dev/null || :
		sleep 0.01
	done
}

end_all() {
	lose_power mgt
	rm -rf "$home"
}

failed() {
	printf '\ndemo: %s\n' "$*" >&2
	tail -n 15 "$home"/*/log "$home"/*/etcd/log >&2 2>/dev/null || :
	exit 1
}

trap end_all EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# A network and a port that nobody uses: another demo may have been kept.
number=1
while grep -qsi ": [0-9A-F]*:$(printf %04X $((23000 + number))) [0-9A-F]*:0000 0A" /proc/net/tcp /proc/net/tcp6; do
	number=$((number + 1))
done

address_of() {
	echo "127.0.$number.${1#mgt}"
}

# until_ok WHAT COMMAND...: tries until the command succeeds, for a minute: the machine may be busy.
until_ok() {
	tries=600
	what=$1
	shift
	while ! "$@" >/dev/null 2>&1; do
		tries=$((tries - 1))
		[ "$tries" -gt 0 ] || failed "timed out waiting for $what"
		sleep 0.1
	done
}

note() {
	printf '\n# %s\n' "$*"
}

# on MEMBER COMMAND WORDS...: what really runs.
on() {
	CONFLUENT_HOST=$home/$1/api.sock
	export CONFLUENT_HOST
	program=$build/$2
	shift 2
	"$program" "$@"
}

# typed MEMBER COMMAND WORDS...: shows the command as an administrator would type it, and runs it.
typed() {
	member=$1
	shift
	printf '[root@%s]# %s\n' "$member" "$*"
	on "$member" "$@"
}

# invite_and_join MEMBER NAME: shows the line for real servers. Here it needs no ssh, and an address in place of the name.
invite_and_join() {
	echo "[root@$1]# collective invite $2 | ssh $2 /usr/bin/collective join $1 -i -"
	on "$1" collective invite "$2" | on "$2" collective join "$(address_of "$1"):$((23000 + number))" -i -
}

power_on() {
	mkdir -p "$home/$1/config"
	chmod 700 "$home/$1/config"
	cat >"$home/$1/collective.conf" <<END
member: { name = "$1"; address = "$(address_of "$1")"; port = $((23000 + number)); ttl = $ttl; };
failover: { hold_down = $hold_down; };
etcd: { $etcd_program supervisor = "$home/$1/etcd.sock"; };
paths: { config_dir = "$home/$1/config"; state_dir = "$home/$1/state"; etcd_dir = "$home/$1/etcd";
         socket = "$home/$1/api.sock"; };
END
	setsid "$build/collectived" -c "$home/$1/collective.conf" >>"$home/$1/log" 2>&1 &
	until_ok "the agent of $1" on "$1" collective show
}

# shows MEMBER PATTERN COMMAND...: does that command print such a line?
shows() {
	there=$1
	line=$2
	shift 2
	on "$there" "$@" 2>/dev/null | grep -qE "$line"
}

# all_active MEMBER NAME...: does it see them all?
all_active() {
	seen=$(on "$1" collective show | sed '/^Offline/,$d')
	for name in "$@"; do
		printf '%s\n' "$seen" | grep -qE "(^    |^Leader: )$name\$" || return 1
	done
}

# balanced MEMBER: has it scanned the nodes since they got candidates and were moved? That can take some seconds.
balanced() {
	shows "$1" 'it can lose 1 server' collective status && ! shows "$1" 'a rebalance is due' collective status
}

cat <<END

Three simulated servers run on this host, without confluent, in $home
Two timers are shortened: member.ttl to $ttl s, and failover.hold_down to $hold_down s.
A line such as "[root@mgt1]# nodelist" actually runs
    CONFLUENT_HOST=$home/mgt1/api.sock $build/nodelist
END
for name in mgt1 mgt2 mgt3; do
	power_on "$name"
done

note "A single server needs no setup."
typed mgt1 nodedefine n1-n12

note "Two more servers join. Any member can invite."
invite_and_join mgt1 mgt2
invite_and_join mgt2 mgt3
until_ok "all to be active" all_active mgt3 mgt1 mgt2 mgt3
until_ok "mgt3 to have all nodes" shows mgt3 '^n12$' nodelist

note "So far mgt1 manages all nodes. Allow any server to take them over, and spread them evenly."
typed mgt3 nodegroupattrib everything collective.managercandidates=mgt1,mgt2,mgt3
typed mgt3 collective rebalance
typed mgt3 collective nodes

note "Within seconds, the database is replicated to all three servers."
until_ok "three servers to keep the database" shows mgt3 '^Collective is OK' collective status
until_ok "the loss of mgt1 to be safe" on mgt3 collective status --can-stop mgt1
until_ok "the status to reflect the rebalancing" balanced mgt3
typed mgt3 collective show
typed mgt3 collective status

note "mgt1 loses power. When its lease expires, the others take over its nodes."
"$build/collective" -s "$home/mgt2/api.sock" watch >"$home/watch" 2>&1 &
watch=$!
until_ok "the watch to begin" grep -q 'nodes' "$home/watch"
lose_power mgt1/
until_ok "its nodes to have other managers" shows mgt2 '^mgt1.*: no nodes' collective nodes
kill "$watch"
wait "$watch" 2>/dev/null || :
printf '[root@mgt2]# collective watch\n'
cat "$home/watch"
typed mgt2 collective status
typed mgt2 collective nodes
typed mgt2 collective status --can-stop mgt3 || :

note "The two remaining servers still accept changes."
typed mgt2 nodedefine n13 collective.manager=mgt3
until_ok "mgt3 to have it" shows mgt3 '^n13$' nodelist
typed mgt3 nodeattrib n13 collective.manager

note "mgt1 is back. Nodes return to it only when an administrator rebalances."
power_on mgt1
until_ok "mgt1 to be back" all_active mgt2 mgt1 mgt2 mgt3
typed mgt2 collective rebalance
typed mgt1 collective nodes
typed mgt1 collective history

note "Planned maintenance: move the nodes off mgt2, and check that it can be stopped."
until_ok "the collective to be redundant again" shows mgt1 'it can lose 1 server' collective status
typed mgt1 collective drain mgt2 --reason maintenance
until_ok "mgt1 to see it" shows mgt1 '^mgt2.*: no nodes' collective nodes
typed mgt1 collective nodes
until_ok "mgt1 to be ready" on mgt1 collective status --can-stop mgt2
typed mgt1 collective status --can-stop mgt2

if [ "$keep" = --keep ]; then
	trap - EXIT INT TERM
	cat >"$home/stop" <<END
#!/bin/sh
# Ends this demo, by process id, and removes its folder.
for _ in 1 2 3; do
	for one in /proc/[0-9]*; do
		! grep -qsF "$home/mgt" "\$one/cmdline" || kill -9 "\${one#/proc/}" 2>/dev/null
	done
done
rm -rf "$home"
END
	chmod 755 "$home/stop"
	cat <<END

The servers are still running. Try:
    export CONFLUENT_HOST=$home/mgt2/api.sock PATH=$build:\$PATH
    collective status
    collective watch
Logs: $home/mgt1/log and so on. To stop the demo:
    $home/stop
END
else
	note "Done; everything is stopped and removed. (--keep leaves it running.)"
fi
