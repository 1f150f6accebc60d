UNIT_TESTS += %D%/test_barrier %D%/test_rounds
%C%_test_barrier_SOURCES = %D%/test_barrier.c tests/unit/membership/channel/channel_world.c
