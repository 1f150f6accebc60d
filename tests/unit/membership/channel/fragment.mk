UNIT_TESTS += %D%/test_channel %D%/test_fanout %D%/test_link %D%/test_link_hostile
%C%_test_channel_SOURCES = %D%/test_channel.c %D%/channel_world.c %D%/channel_world.h
%C%_test_fanout_SOURCES = %D%/test_fanout.c %D%/channel_world.c %D%/channel_world.h
%C%_test_link_SOURCES = %D%/test_link.c %D%/link_rig.c %D%/link_rig.h
%C%_test_link_hostile_SOURCES = %D%/test_link_hostile.c %D%/link_rig.c %D%/link_rig.h
