# What tests share. The first library only has its object made, which each unit test links whole: an archive's member
# would be left out where a sanitizer has functions of the same names.
check_LIBRARIES += tests/lib/libtestclock.a tests/lib/libtest.a
tests_lib_libtestclock_a_SOURCES = tests/lib/test_clock.c
tests_lib_libtest_a_CFLAGS = $(AM_CFLAGS) $(CHECK_CFLAGS)
tests_lib_libtest_a_SOURCES = \
	tests/lib/action_name.h tests/lib/conf_string.h \
	tests/lib/suite.h tests/lib/test_clock.h \
	tests/unit/lib/conf/conf_dump.h tests/unit/lib/conf/conf_golden.h \
	tests/unit/storage/etcd/etcd_setup.h \
	tests/unit/storage/etcd/sync_help.h \
	tests/unit/lib/trust/bundle_help.h \
	tests/unit/lib/trust/trust_help.h \
	tests/lib/etcd_fake.c tests/lib/etcd_fake.h \
	tests/lib/etcd_kv.c tests/lib/etcd_kv.h \
	tests/lib/fixture.c tests/lib/fixture.h \
	tests/lib/names.c tests/lib/names.h \
	tests/unit/access/api/api_client.c tests/unit/access/api/api_client.h \
	tests/unit/access/api/api_fixture.c tests/unit/access/api/api_fixture.h \
	tests/unit/access/api/fake_database.c tests/unit/access/api/fake_database.h \
	tests/unit/cli/cli_agent.c tests/unit/cli/cli_agent.h \
	tests/unit/membership/enroll/enroll_world.c tests/unit/membership/enroll/enroll_world.h \
	tests/unit/storage/etcd/dbfile_help.c tests/unit/storage/etcd/dbfile_help.h \
	tests/unit/storage/etcd/etcd_server.c tests/unit/storage/etcd/etcd_server.h \
	tests/unit/logic/expression/attribute_mdoc.c tests/unit/logic/expression/attribute_mdoc.h \
	tests/unit/lib/io/io_cert.c tests/unit/lib/io/io_cert.h \
	tests/unit/logic/model/db_help.c tests/unit/logic/model/db_help.h \
	tests/unit/logic/noderange/noderange_world.c tests/unit/logic/noderange/noderange_world.h \
	tests/unit/logic/plan/plan_rig.c tests/unit/logic/plan/plan_rig.h \
	tests/unit/storage/store/store_help.c tests/unit/storage/store/store_help.h
