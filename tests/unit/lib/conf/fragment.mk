UNIT_TESTS += %D%/test_conf %D%/test_table
EXTRA_DIST += $(wildcard $(srcdir)/%D%/*.conf $(srcdir)/%D%/*.ok)

# The committed files that are made from the table of options; test_table tells when they are old.
check_PROGRAMS += %D%/conf_print
.PHONY: regen-conf
regen-conf: %D%/conf_print
	%D%/conf_print sample | $(SED) -e 's,"/etc/,"@'sysconfdir'@/,; s,"/var/,"@'localstatedir'@/,' > $(srcdir)/etc/collective.conf.in
	%D%/conf_print mdoc > options.mdoc
	$(SED) -e '/BEGIN OPTIONS/r options.mdoc' -e '/BEGIN OPTIONS/,/END OPTIONS/{/OPTIONS$$/!d;}' \
		$(srcdir)/docs/man/collective.conf.5 > collective.conf.5
	cp collective.conf.5 $(srcdir)/docs/man/collective.conf.5
	rm -f options.mdoc collective.conf.5
