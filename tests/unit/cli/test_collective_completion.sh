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
	if [[ $1 == --words ]]; then
		"$built" --words
		return
	fi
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

expect 'show' collective show
expect '--status --json' collective rekey --
exit "$failed"
