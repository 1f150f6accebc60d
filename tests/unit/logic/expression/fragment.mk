UNIT_TESTS += %D%/test_attribute %D%/test_catalog %D%/test_expression %D%/test_expression_parts
EXTRA_DIST += %D%/cases.tsv

# The list in nodeattributes(5) is made from the catalogue; test_attribute tells when it is old.
check_PROGRAMS += %D%/attribute_print
.PHONY: regen-attributes
regen-attributes: %D%/attribute_print
	%D%/attribute_print > attributes.mdoc
	$(SED) -e '/BEGIN ATTRIBUTES/r attributes.mdoc' \
		-e '/BEGIN ATTRIBUTES/,/END ATTRIBUTES/{/ATTRIBUTES$$/!d;}' \
		$(srcdir)/docs/man/nodeattributes.5 > nodeattributes.5
	cp nodeattributes.5 $(srcdir)/docs/man/nodeattributes.5
	rm -f attributes.mdoc nodeattributes.5
