UNIT_TESTS += %D%/test_controller %D%/test_disk_speed %D%/test_health %D%/test_host %D%/test_host_address \
	%D%/test_host_attempts %D%/test_host_move %D%/test_host_repair %D%/test_host_trouble %D%/test_local \
	%D%/test_reach %D%/test_revoked
%C%_test_controller_SOURCES = %D%/test_controller.c %D%/cluster_world.c %D%/cluster_world_fakes.c \
	%D%/cluster_world.h
%C%_test_health_SOURCES = %D%/test_health.c %D%/cluster_world.c %D%/cluster_world_fakes.c \
	%D%/cluster_world.h
%C%_test_revoked_SOURCES = %D%/test_revoked.c %D%/cluster_world.c %D%/cluster_world_fakes.c \
	%D%/cluster_world.h
%C%_test_host_SOURCES = %D%/test_host.c %D%/host_rig.c %D%/host_rig.h %D%/fake_kernel.c %D%/fake_kernel.h
%C%_test_host_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=worker_write
%C%_test_host_move_SOURCES = %D%/test_host_move.c %D%/host_rig.c %D%/host_rig.h %D%/fake_kernel.c %D%/fake_kernel.h
%C%_test_host_move_LDFLAGS = $(%C%_test_host_LDFLAGS)
%C%_test_host_address_SOURCES = %D%/test_host_address.c %D%/fake_kernel.c %D%/fake_kernel.h
%C%_test_host_address_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=worker_write,--wrap=clock_boot
