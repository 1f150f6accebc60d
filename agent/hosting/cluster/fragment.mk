agent_libagent_a_SOURCES += \
	%D%/address_probe.c %D%/address_probe.h \
	%D%/aside.c %D%/aside.h \
	%D%/cluster.c %D%/cluster.h \
	%D%/controller.c %D%/controller.h \
	%D%/disk.c %D%/disk.h \
	%D%/disk_speed.c %D%/disk_speed.h \
	%D%/download.c %D%/download.h \
	%D%/endpoints.c %D%/endpoints.h \
	%D%/files.c %D%/files.h \
	%D%/host.c %D%/host.h \
	%D%/host_address.c %D%/host_address.h \
	%D%/host_attempts.c %D%/host_attempts.h \
	%D%/host_record.c %D%/host_record.h \
	%D%/host_repair.c %D%/host_repair.h \
	%D%/host_setup.c %D%/host_setup.h \
	%D%/host_trouble.c %D%/host_trouble.h \
	%D%/hosts.c %D%/hosts.h \
	%D%/links.c %D%/links.h \
	%D%/links_shared.c \
	%D%/local.c %D%/local.h \
	%D%/local_setup.c \
	%D%/next_bundle.c %D%/next_bundle.h \
	%D%/publish.c %D%/publish.h \
	%D%/reach.c %D%/reach.h \
	%D%/revoked.c %D%/revoked.h \
	%D%/rewrite.c %D%/rewrite.h \
	%D%/room.c %D%/room.h \
	%D%/silent.c %D%/silent.h \
	%D%/snapshot_keys.c %D%/snapshot_keys.h \
	%D%/snapshots.c %D%/snapshots.h \
	%D%/versions.c %D%/versions.h
