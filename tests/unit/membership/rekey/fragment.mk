UNIT_TESTS += %D%/test_rekeyer
%C%_test_rekeyer_SOURCES = %D%/test_rekeyer.c %D%/rekeyer_world.c %D%/rekeyer_world.h
%C%_test_rekeyer_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=worker_write -Wl,--wrap=worker_forget
