#include "config.h"
#include "cli/commands.h"

const struct verb verbs[] = {
	{
		.name = "status",
		.args = "[--can-stop MEMBER ...]",
		.max = VERB_ANY,
		.help = "Show on one screen whether all is well: the verdict, the members, and what needs attention",
		.options =
			{
				{0, "can-stop", .among = true,
					.help = "Answer whether the MEMBERs may be stopped together: exit "
						"status 0 if quorum would hold and every node keep a manager"},
				{'a', "all",
					.help = "Show all members and findings, even if they do not fit on "
						"the screen or are silenced"},
				{0, "json", .help = "Print one line of JSON"},
			},
		.run = run_status,
	},
	{
		.name = "show",
		.args = "",
		.help = "Show the members of the collective, its leader, and whether it has quorum",
		.options =
			{
				{'v', "verbose",
					.help = "Add what the agent is doing and why: its "
						"state machines, etcd, certificate, "
						"counters"},
				{0, "json", .help = "Print one line of JSON"},
				{0, "watch", OPTION_MAYBE, "SECONDS",
					.help = "Keep running, and print again when something has "
						"changed; checks every SECONDS (default 2)"},
				{0, "check",
					.help = "Print one line and exit as monitoring "
						"plugins do: 0 all is well, 1 warning, "
						"2 critical"},
			},
		.run = run_show,
	},
	{
		.name = "check",
		.args = "",
		.help = "Ask all members whether they reach each other, and whether they agree in "
			"confluent's files, keys and versions",
		.options =
			{
				{0, "timeout", OPTION_VALUE, "SECONDS",
					.help = "How long a member may take to read its files (5 to "
						"600, default 8)"},
				{0, "json", .help = "Print one line of JSON"},
			},
		.run = run_check,
	},
	{
		.name = "watch",
		.args = "",
		.help = "Print changes of leader, quorum, members and managers as they happen",
		.options =
			{
				{0, "since", OPTION_VALUE, "REVISION",
					.help = "Begin with the changes after this revision "
						"instead of the present state"},
				{0, "json", .help = "Print one line of JSON for each"},
			},
		.run = run_watch,
	},
	{
		.name = "invite",
		.args = "NAME",
		.min = 1,
		.max = 1,
		.help = "Print an invitation with which the server NAME can join, once",
		.options =
			{
				{'n', "nonvoting", .help = "The new member will never lead"},
				{0, "ttl", OPTION_VALUE, "DURATION",
					.help = "How long the invitation is valid, such as 30m or "
						"12h (default 24h)"},
				{0, "list", .instead = true,
					.help = "List the invitations this member has given"},
				{0, "revoke", OPTION_VALUE, "NAME", .instead = true,
					.help = "Revoke the invitation of NAME"},
				{0, "json", .help = "With --list: print one line of JSON"},
			},
		.run = run_invite,
	},
	{
		.name = "join",
		.args = "SERVER",
		.min = 1,
		.max = 1,
		.help = "Join the collective of SERVER (a name or an address, with :PORT if need "
			"be)",
		.options =
			{
				{'i', "invitation", OPTION_VALUE, "TOKEN", .secret = true,
					.help = "The invitation, or - to read it from standard "
						"input; without an invitation the command asks for "
						"it"},
				{0, "token-file", OPTION_VALUE, "FILE",
					.help = "Read the invitation from FILE"},
				{0, "discard",
					.help = "Join although this server has nodes of its own; "
						"they are written to a backup first"},
			},
		.run = run_join,
	},
	{
		.name = "delete",
		.args = "NAME",
		.min = 1,
		.max = 1,
		.help = "Remove the member NAME, which must be offline, from the collective",
		.run = run_plain,
	},
	{
		.name = "gencert",
		.args = "",
		.help = "Make a new certificate for this server; outside a collective a new key, "
			"too",
		.run = run_gencert,
	},
	{
		.name = "resign",
		.args = "",
		.help = "Hand the leadership over to another member",
		.run = run_plain,
	},
	{
		.name = "adopt",
		.args = "",
		.help = "Accept etcd as it is now, after it was restored or replaced on purpose",
		.run = run_plain,
	},
	{
		.name = "history",
		.args = "",
		.help = "Show who changed what in the collective, when and why",
		.options =
			{
				{'n', NULL, OPTION_VALUE, "N",
					.help = "The latest N entries (default 50; 0: all)"},
				{0, "member", OPTION_VALUE, "NAME", .help = "Only entries that name this member"},
				{0, "node", OPTION_VALUE, "NAME", .help = "Only removals of this node"},
				{0, "json", .help = "Print one line of JSON"},
			},
		.run = run_history,
	},
	{
		.name = "pause",
		.args = "",
		.help = "Stop automatic moves of nodes between members, until resume",
		.options =
			{
				{0, "reason", OPTION_VALUE, "TEXT",
					.help = "The reason, which every command shows while moves "
						"are paused"},
				{0, "json", .help = "Print one line of JSON"},
			},
		.run = run_pause,
	},
	{
		.name = "resume",
		.args = "",
		.help = "Allow automatic moves again",
		.options = {{0, "json", .help = "Print one line of JSON"}},
		.run = run_plain,
	},
	{
		.name = "log",
		.args = "[MODULE] LEVEL",
		.min = 1,
		.max = 2,
		.help = "Set the agent's log level (error, warning, info, debug), of one module or "
			"all",
		.run = run_log,
	},
	{
		.name = "secret",
		.args = "get NODE ATTRIBUTE | seal",
		.min = 1,
		.max = 3,
		.help = "Print a secret attribute of a node in clear, or seal secrets that are in "
			"clear in etcd",
		.options = {{0, "json", .help = "Print one line of JSON"}},
		.run = run_secret,
	},
	{
		.name = "rekey",
		.args = "",
		.help = "Change the collective key, while the collective keeps working",
		.options =
			{
				{0, "status", .help = "Show the progress of the last change"},
				{0, "json", .help = "With --status: print one line of JSON"},
			},
		.run = run_rekey,
	},
	{
		.name = "rescue",
		.args = "[--snapshot [FILE]]",
		.max = 1,
		.help = "Let this server go on alone when the majority of those that keep the database "
			"was lost for good",
		.options =
			{
				{0, "snapshot", .among = true,
					.help = "Begin with the snapshot FILE of the database; without "
						"FILE: list the snapshots on this server"},
				{0, "lost", OPTION_VALUE, "NAMES",
					.help = "The servers that are given up, as mgt1,mgt2; the command "
						"asks for them otherwise"},
				{'y', "yes",
					.help = "Do not ask for confirmation; needs --lost if servers are "
						"given up"},
				{0, "json",
					.help = "Print one line of JSON; without --yes only what the members "
						"have"},
			},
		.run = run_rescue,
	},
	{
		.name = "migrate",
		.args = "builtin | external | stop",
		.min = 1,
		.max = 1,
		.help = "Move the collective to the built-in etcd, or to the external etcd in this "
			"server's collective.conf; stop ends that while it is under way",
		.run = run_migrate,
	},
	{
		.name = "dump",
		.args = "DIR",
		.min = 1,
		.max = 1,
		.help = "Write a backup of all nodes, groups and users to the folder DIR",
		.options =
			{
				{'p', "password-file", OPTION_VALUE, "FILE",
					.help = "Protect the keys of the secrets with the password "
						"in FILE, or - for standard input; without an "
						"option about the keys the command asks for a "
						"password"},
				{'u', "unprotected",
					.help = "Write the keys of the secrets in clear"},
				{0, "skipkeys",
					.help = "Leave the keys of the secrets out, so that only "
						"this collective can restore them"},
				{'r', "redact", .help = "Leave secrets and hashes out"},
				{0, "for-confluent", .help = "Write a backup for confluentdbutil restore, with its key in clear"},
				{0, "without-quorum",
					.help = "If there is no quorum, write what this server last "
						"knew"},
				{0, "force", .help = "Replace a backup that is in DIR already"},
				{0, "json", .help = "Print one line of JSON"},
			},
		.run = run_dump,
	},
	{
		.name = "snapshot",
		.args = "",
		.help = "Make a snapshot of the built-in etcd now, and list the snapshots on all members",
		.options =
			{
				{'l', "list", .help = "Only list the snapshots"},
				{0, "without-quorum", .help = "Without quorum, save what a voter last knew"},
				{0, "json", .help = "Print one line of JSON"},
			},
		.run = run_snapshot,
	},
	{
		.name = "restore",
		.args = "DIR | SNAPSHOT",
		.min = 1,
		.max = 1,
		.help = "Restore the nodes, groups and users of the dump in the folder DIR, or of a snapshot: a file, or a name from the list",
		.options =
			{
				{'p', "password-file", OPTION_VALUE, "FILE",
					.help = "Read the password of the backup from FILE, or - "
						"for standard input; without this option the "
						"command asks for it if it is needed"},
				{0, "merge",
					.help = "Replace the nodes and groups that are in the "
						"backup, and keep all others"},
				{0, "replace",
					.help = "Replace the nodes and groups that are in the "
						"backup, and delete all others"},
				{0, "without-secrets",
					.help = "Leave out secrets and hashes that can't be opened "
						"or were redacted"},
				{0, "keys", OPTION_VALUE, "FILE",
					.help = "Decrypt the secrets with the keys in FILE: a member's cfg/collective or cfg/snapshot-keys.json, or the keys.json of a dump"},
				{0, "prefix", OPTION_VALUE, "PREFIX",
					.help = "Of the collectives in the snapshot, restore the one below PREFIX"},
				{0, "json", .help = "Print one line of JSON"},
			},
		.run = run_restore,
	},
	{
		.name = "claim",
		.args = "NODERANGE",
		.min = 1,
		.max = 1,
		.objects = true,
		.help = "Make this member the manager of the nodes in NODERANGE that have none",
		.options = {{0, "json", .help = "Print one line of JSON"}},
		.run = run_claim,
	},
	{
		.name = "nodes",
		.args = "[MEMBER]",
		.max = 1,
		.help = "List which member manages which nodes, or the nodes of MEMBER, one a line",
		.options =
			{
				{0, "unmanaged", .instead = true,
					.help = "List the nodes that have no manager, one a line"},
				{0, "json", .help = "Print one line of JSON"},
			},
		.run = run_nodes,
	},
	{
		.name = "candidates",
		.args = "NODERANGE",
		.min = 1,
		.max = 1,
		.objects = true,
		.help = "List which members may manage each node",
		.options = {{0, "json", .help = "Print one line of JSON"}},
		.run = run_candidates,
	},
	{
		.name = "plan",
		.args = "[[--without] MEMBER ...]",
		.max = VERB_ANY,
		.help = "Show which nodes would be moved if the MEMBERs were gone, or as things "
			"are now",
		.options =
			{
				{0, "without", .among = true,
					.help = "May precede the MEMBERs, and has no other effect"},
				{0, "json", .help = "Print one line of JSON"},
			},
		.run = run_plan,
	},
	{
		.name = "drain",
		.args = "MEMBER",
		.min = 1,
		.max = 1,
		.help = "Move the nodes of MEMBER to their other candidates, and give it no new "
			"ones",
		.options =
			{
				{0, "reason", OPTION_VALUE,
					"TEXT", .help = "The reason, for the history and for other administrators"},
				{0, "force",
					.help = "Drain it even if some nodes have no other active "
						"candidate; those stay"},
				{0, "no-wait", .help = "Do not wait until the nodes are moved"},
				{0, "json", .help = "Print one line of JSON"},
			},
		.run = run_drain,
	},
	{
		.name = "undrain",
		.args = "MEMBER",
		.min = 1,
		.max = 1,
		.help = "Let MEMBER get nodes again; none is moved back automatically",
		.options = {{0, "json", .help = "Print one line of JSON"}},
		.run = run_plain,
	},
	{
		.name = "rebalance",
		.args = "",
		.help = "Spread the nodes evenly over the members, within the nodes' candidates",
		.options =
			{
				{0, "unmanaged", .help = "Instead, give a manager to the nodes that have candidates and no manager"},
				{0, "dry-run", .help = "Only print what would be moved, and why"},
				{0, "max-moves", OPTION_VALUE, "N",
					.help = "Move no more than N nodes"},
				{0, "json", .help = "Print one line of JSON"},
			},
		.run = run_rebalance,
	},
	{
		.name = "on",
		.args = "MEMBER COMMAND [ARGUMENT ...]",
		.min = 2,
		.max = VERB_ANY,
		.runs = true,
		.help = "Run COMMAND, such as nodediscover, with the agent of MEMBER instead of "
			"this "
			"server's",
		.run = run_on,
	},
	{
		.name = "etcdctl",
		.args = "ARGUMENT ...",
		.min = 1,
		.max = VERB_ANY,
		.passes = true,
		.help = "Run etcdctl with the endpoints and credentials of the collective's etcd",
		.options =
			{
				{0, "config", OPTION_VALUE, "FILE",
					.help = "Do not ask the agent, but read this collective.conf"},
			},
		.run = run_etcdctl,
	},
	{
		.name = "hardware",
		.args = "show | enable [DIR] | disable",
		.min = 1,
		.max = 2,
		.help = "Let confluent on this server drive the hardware of this member's nodes, and import "
			"its own nodes, or those of the dump in the folder DIR",
		.options =
			{
				{'y', "yes", .help = "Do not ask for confirmation"},
				{0, "dry-run", .help = "Only print what would be done"},
				{0, "feed",
					.help = "Give confluent only this member's nodes: no deployment, "
						"discovery or web interface"},
				{0, "without-secrets",
					.help = "Leave out secrets and hashes that can't be read"},
				{'p', "password-file", OPTION_VALUE, "FILE",
					.help = "Read the password of the dump from FILE, or - for "
						"standard input; without this option the command asks "
						"for it if it is needed"},
				{0, "json", .help = "Print one line of JSON"},
			},
		.run = run_hardware,
	},
	{.name = NULL},
};
