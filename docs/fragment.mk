# docs
dist_man_MANS += docs/collectived.8 docs/collective.1 docs/collective.conf.5 docs/noderange.5
dist_man_MANS += docs/nodeattrib.8 docs/nodegroupattrib.8 docs/nodelist.8 docs/nodegrouplist.8 \
	docs/nodedefine.8 docs/nodegroupdefine.8 docs/noderemove.8 docs/nodegroupremove.8 \
	docs/noderename.8 docs/nodegrouprename.8
dist_man_MANS += docs/nodeattribexpressions.5
dist_man_MANS += docs/nodeattributes.5
dist_doc_DATA += docs/setup.md docs/etcd.md docs/nodes.md docs/managers.md docs/hardware.md docs/hooks.md docs/secrets.md docs/backup.md \
	docs/operation.md docs/trouble.md docs/compatibility.md docs/confluent.md docs/keyspace.md docs/protocol.md \
	docs/states.md docs/decisions.md docs/dependencies.md docs/faults.md docs/figures.md docs/source.md \
	docs/architecture.md docs/findings.md docs/switching.md docs/deployment.md
dist_doc_DATA += docs/automation.md docs/users.md docs/monitoring.md docs/status-page.png docs/NEWS

# The agent prints the tables in docs/states.md and docs/findings.md; tests/lint/docs.sh reports outdated ones.
.PHONY: regen-docs
regen-docs: collectived
	sed '/^<!-- BEGIN STATES -->$$/q' $(srcdir)/docs/states.md > states.md.new
	./collectived --dump-states=markdown >> states.md.new
	sed -n '/^<!-- END STATES -->$$/,$$p' $(srcdir)/docs/states.md >> states.md.new
	mv states.md.new $(srcdir)/docs/states.md
	sed '/^<!-- BEGIN FINDINGS -->$$/q' $(srcdir)/docs/findings.md > findings.md.new
	./collectived --dump-findings >> findings.md.new
	mv findings.md.new $(srcdir)/docs/findings.md
