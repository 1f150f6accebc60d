UNIT_TESTS += %D%/test_builtin_etcd
