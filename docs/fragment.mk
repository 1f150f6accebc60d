# docs
dist_man_MANS += docs/man/collectived.8 docs/man/collective.1 docs/man/collective.conf.5 docs/man/noderange.5 \
	docs/man/nodeattrib.8 docs/man/nodegroupattrib.8 docs/man/nodelist.8 docs/man/nodegrouplist.8 \
	docs/man/nodedefine.8 docs/man/nodegroupdefine.8 docs/man/noderemove.8 docs/man/nodegroupremove.8 \
	docs/man/noderename.8 docs/man/nodegrouprename.8 docs/man/nodeattribexpressions.5 docs/man/nodeattributes.5
dist_doc_DATA += docs/setup.md docs/switching.md docs/nodes.md docs/users.md docs/managers.md docs/hardware.md \
	docs/deployment.md docs/monitoring.md docs/automation.md docs/hooks.md docs/secrets.md docs/backup.md \
	docs/operation.md docs/trouble.md docs/status-page.png docs/NEWS docs/CONTRIBUTING.md

# The pages are installed in the folders that they have here, so that their links work.
referencedir = $(docdir)/reference
dist_reference_DATA = docs/reference/etcd.md docs/reference/findings.md docs/reference/protocol.md \
	docs/reference/keyspace.md docs/reference/states.md docs/reference/compatibility.md docs/reference/figures.md \
	docs/reference/confluent-upgrade.md \
	docs/reference/confluent.md docs/reference/README.md docs/reference/platforms.md docs/reference/limits.md \
	docs/reference/playbook.md \
	docs/reference/failover.md docs/reference/check.md docs/reference/metrics.md docs/reference/following.md \
	docs/reference/installers.md docs/reference/deployment-state.md \
	docs/reference/included-hooks.md docs/reference/security.md docs/reference/backups.md docs/reference/undo.md \
	docs/reference/builtin-etcd.md docs/reference/discovery.md
internalsdir = $(docdir)/internals
dist_internals_DATA = docs/internals/architecture.md docs/internals/source.md docs/internals/dependencies.md \
	docs/internals/decisions.md docs/internals/failover-rules.md \
	docs/internals/following-rules.md docs/internals/versions.md docs/internals/member-protocol.md \
	docs/internals/records.md docs/internals/maintenance-rules.md

# The agent prints the tables in docs/reference/states.md and docs/reference/findings.md; tests/lint/docs.sh reports outdated ones.
.PHONY: regen-docs
regen-docs: collectived
	sed '/^<!-- BEGIN STATES -->$$/q' $(srcdir)/docs/reference/states.md > states.md.new
	./collectived --dump-states=markdown >> states.md.new
	sed -n '/^<!-- END STATES -->$$/,$$p' $(srcdir)/docs/reference/states.md >> states.md.new
	mv states.md.new $(srcdir)/docs/reference/states.md
	sed '/^<!-- BEGIN FINDINGS -->$$/q' $(srcdir)/docs/reference/findings.md > findings.md.new
	./collectived --dump-findings >> findings.md.new
	mv findings.md.new $(srcdir)/docs/reference/findings.md
