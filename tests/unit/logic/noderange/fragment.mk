UNIT_TESTS += %D%/test_natsort %D%/test_noderange %D%/test_noderange_laws \
	%D%/test_noderange_limits %D%/test_regex
EXTRA_DIST += %D%/cases.tsv %D%/fixture.tsv
