UNIT_TESTS += %D%/test_bundle_order %D%/test_peers %D%/test_places %D%/test_snapshot_list %D%/test_snapshots %D%/test_sources
%C%_test_peers_SOURCES = %D%/test_peers.c %D%/peers_world.c %D%/peers_world.h \
	tests/unit/membership/channel/channel_world.c tests/unit/membership/channel/channel_world.h
%C%_test_snapshots_SOURCES = %D%/test_snapshots.c %D%/peers_world.c %D%/peers_world.h \
	tests/unit/membership/channel/channel_world.c tests/unit/membership/channel/channel_world.h
