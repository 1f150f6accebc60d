UNIT_TESTS += %D%/test_care %D%/test_client %D%/test_cluster %D%/test_codec %D%/test_dbfile %D%/test_frames %D%/test_guard %D%/test_health \
	%D%/test_hedge %D%/test_real %D%/test_real_authority %D%/test_real_cluster %D%/test_real_sync %D%/test_real_tls %D%/test_reconfigure \
	%D%/test_sync %D%/test_sync_core %D%/test_sync_live %D%/test_trust %D%/test_watch
