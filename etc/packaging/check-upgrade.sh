# shellcheck shell=sh
# Ends an installation that would harm the running site, before any file is replaced. This text becomes part of the .deb's
# preinst and of the RPM's first script. rpm expands macros in it, so it has no percent sign.

# Prints the release of the installed agent if it is 0.8.0 or earlier. An agent that has no package counts, too.
old_release() {
	/usr/sbin/collectived --version 2>/dev/null | sed -n 's/^collectived \(0\.[0-8]\.[0-9]*\).*/\1/p'
}

# A unit that is about to be restarted counts as running, and so does one that has not finished stopping.
running_services() {
	[ -d /run/systemd/system ] || return 0
	for unit in collectived collectived-bridge collectived-guard collectived-etcd; do
		case $(systemctl is-active $unit.service 2>/dev/null) in
		active | activating | deactivating | reloading) echo $unit ;;
		esac
	done
}

keepalived_runs() {
	[ -d /run/systemd/system ] && systemctl --quiet is-active keepalived.service
}

# Prints where keepalived uses the health script of the recipe of 0.7.0, which this package would remove. Without the
# script the server would lose its only address in the nodes' subnet.
former_recipe_uses() {
	former='collective/serves-nodes|collective-only-address'

	keepalived_runs || systemctl --quiet is-enabled keepalived.service 2>/dev/null || return 0
	included=$(grep -RhsE '^[^#!]*include' /etc/keepalived | sed -n 's,.*include[a-z]*[[:space:]"]*\(/[^[:space:]"]*\).*,\1,p')
	# The included names are patterns, which the shell expands.
	# shellcheck disable=SC2086
	grep -RlsE "^[^#!]*($former)" /etc/keepalived $included | sort -u | grep . && return
	if ! keepalived_runs || [ ! -e /usr/share/collective/serves-nodes ]; then
		return 0
	fi
	# A keepalived that has not read its edited configuration still starts the former script, once a second.
	for _ in $(seq 60); do
		if systemctl status --full --lines=0 keepalived.service | grep -qE "$former"; then
			echo "the running keepalived, which has not read its configuration again"
			return
		fi
		sleep 0.05
	done
}

refused=
uses=$(former_recipe_uses)
if [ -n "$uses" ]; then
	refused=yes
	cat >&2 <<END
collective: NOT installed, because this server uses the keepalived recipe of release 0.7.0.
This release lacks its health script, so the server would lose its address. The script is used by:
$uses
Change over with release 0.8.0, which has both recipes; install that first if this server has an earlier one.
The present addresses stay the floating ones. On one server after the other:
  1. Give the server a spare, fixed address in the nodes' subnet, and allow it at the file server.
  2. Run /usr/share/collective/floating-certificate with all floating addresses.
  3. Install apache.conf or nginx.conf of /usr/share/collective/floating, with both addresses filled in.
  4. In keepalived's configuration, name the script /usr/libexec/keepalived/collective-serves-nodes.
     Move unused copies of the former configuration out of /etc/keepalived.
  5. Reboot the server.
Then point DHCP relays at the fixed addresses, and install this package again.
The commands are in reference/installers.md of release 0.8.0, under "From the recipe of 0.7.0".
END
fi

release=$(old_release)
running=$(running_services | paste -s -d ' ' -)
if [ -n "$release" ] && [ -n "$running" ]; then
	refused=yes
	cat >&2 <<END
collective: NOT installed, because release $release can't run beside this one. Still running: $running
Upgrade all members together:
  1. On one member:    collective pause
  2. On all members:   systemctl stop confluent   # only where it works for the collective
                       systemctl stop 'collectived*'
  3. On all members:   install this package
  4. On all members:   systemctl start collectived
                       systemctl start collectived-guard collectived-bridge confluent   # only where you stopped confluent
  5. On one member:    collective status   # until it shows all members again
                       collective resume
To keep the collective running instead, go through each release up to release 0.9.0, one member at a time, with the steps
in its reference/compatibility.md. Then restart collectived-guard, collectived-bridge and collectived-etcd.
END
fi
[ -z "$refused" ] || exit 1
