#!/bin/bash
# Tests etc/completion/collective: calls it as bash would, with a `collective` that answers "show --json" like
# a member of a collective.
built=$(cd "${top_builddir:-.}" && pwd)/collective
cd "${top_srcdir:-.}" || exit 99
# shellcheck source=etc/completion/collective
source etc/completion/collective || exit 1
completer=_collective
# shellcheck source=tests/unit/cli/completion.bash
source tests/unit/cli/completion.bash

# shellcheck disable=SC2317 # called by the completion
collective()
{
	case $* in
	--words | --finding-words | help\ *)
		"$built" "$@"
		return
		;;
	'snapshot --list')
		[[ $CONFLUENT_HOST != hangs ]] || return 124
		printf '%s\n' 'SNAPSHOT       AGE     SIZE   NODES  SERVERS' \
			"mgt1@2026-r1$CONFLUENT_HOST    2h 3m    20 kB      12  mgt1, mgt2" \
			'mgt1@2026-r2  unknown  20.5 MB       ?  mgt1 (damaged)' \
			'The snapshots on mgt3 are not known: timed out'
		return
		;;
	'rescue --snapshot')
		printf '%s\n' 'Snapshots and archived data on this server:' \
			'    mgt1@2026-r1     2h 3m old, 0.1 MB, revision 7' '    old/db   age unknown, 0.1 MB'
		return
		;;
	esac
	printf '{"name": "mgt1", "leader":"mgt2","active": ["mgt3","mgt10"],\n "offline":%s,\n' "$offline"
	printf '"nonvoting": ["mgt10"], "quorum": true}\n'
}

# shellcheck disable=SC2317 # called by the completion
nodelist()
{
	printf '%s\n' n1 n2 other
}

# shellcheck disable=SC2317
nodeattrib()
{
	printf '%s: %s\n' "$1" 'location.u: 5' "$1" 'secret.ipmikg: ********' \
		"$1" "custom.nodesecret.$CONFLUENT_HOST: ********"
}

offline='["mgt4", "mgt5.example"]'
expect 'invite' collective inv
expect 'show' collective -s /tmp/x sh
expect 'mgt4 mgt5.example' collective delete ''
expect 'mgt5.example' collective delete mgt5
expect 'mgt4' collective -s /tmp/x delete mgt4
expect '--ttl' collective invite --t
expect '--token-file' collective join mgt1 --to
expect '' collective join mgt1 -i ''
expect '--json' collective show --j
expect 'get seal' collective secret ''
expect 'n1 n2' collective secret get n
expect 'secret.ipmikg custom.nodesecret.x' collective -s x secret get n1 ''
expect 'secret.ipmikg' collective secret get n1 sec
expect '' collective secret get n1 secret.x ''
expect '--json' collective secret --
expect 'enable' collective hardware en
expect '--yes' collective hardware enable --y
offline='[]'
expect '' collective delete ''
expect 'debug' collective log etcd d
expect 'mgt2 mgt3 mgt10' collective drain m
expect '' collective drain mgt2 --reason ''
expect '--can-stop' collective status --c
expect 'mgt2 mgt3 mgt10' collective status --can-stop m
expect '' collective watch --since ''
expect 'mgt2 mgt3 mgt10' collective on m
expect 'nodelist' collective on mgt2 nodelis
expect '' collective on mgt2 nodelist ''
expect 'drain' collective help dr
expect 'help' collective hel
expect 'show enable disable' collective help hardware ''
expect '' collective help drain ''
expect 'builtin external stop' collective migrate ''
expect 'paused' collective status --wait --ignore pau
expect 'draining,paused' collective status --wait --ignore draining,pau
expect 'paused' collective status --wait --ignore = pau
expect '' collective status --wait --ignore quoru
expect 'mgt1@2026-r1 mgt1@2026-r2' collective restore --merge mgt
expect 'mgt1@2026-r1x' collective restore --socket = x mgt1@2026-r1
expect 'mgt1@2026-r1' collective -s hangs restore mgt
expect '@2026-r1 @2026-r2' collective restore mgt1 @
expect '@2026-r1' collective rescue --snapshot mgt1 @ 20
expect '' collective restore Th
expect 'README.md' collective restore READ
expect 'mgt1@2026-r1 old/db' collective rescue --snapshot ''
expect '' collective rescue ''
expect 'mgt2,mgt3' collective rescue --lost mgt2,mgt3
expect 'mgt2,mgt10' collective status --can-stop mgt2,mgt1

expect 'show' collective show
expect '--status --json' collective rekey --
exit "$failed"
