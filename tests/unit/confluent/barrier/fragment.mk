UNIT_TESTS += %D%/test_barrier %D%/test_rounds %D%/test_servers
%C%_test_barrier_SOURCES = %D%/test_barrier.c tests/unit/membership/channel/channel_world.c
