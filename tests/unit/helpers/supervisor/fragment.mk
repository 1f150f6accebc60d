UNIT_TESTS += %D%/test_ending %D%/test_etcd %D%/test_etcdlog %D%/test_installed %D%/test_message %D%/test_orders %D%/test_supervisor
%C%_test_etcd_SOURCES = %D%/test_etcd.c %D%/rig.c %D%/rig.h
%C%_test_orders_SOURCES = %D%/test_orders.c %D%/rig.c %D%/rig.h
%C%_test_supervisor_SOURCES = %D%/test_supervisor.c %D%/rig.c %D%/rig.h
