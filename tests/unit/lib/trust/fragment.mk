UNIT_TESTS += %D%/test_backup_keys %D%/test_bundle %D%/test_bundle_keys %D%/test_bundle_own %D%/test_ca %D%/test_cert \
	%D%/test_confluent_keys %D%/test_etcd_ca %D%/test_hashed %D%/test_privkey %D%/test_record %D%/test_seal \
	%D%/test_token %D%/test_wrap
