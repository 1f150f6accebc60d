UNIT_TESTS += %D%/test_commit %D%/test_mirror %D%/test_pack %D%/test_translate %D%/test_writes
UNIT_TESTS += %D%/test_console %D%/test_dialog %D%/test_splice
%C%_test_splice_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=getpeername
%C%_test_commit_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=dialog_ask
%C%_test_dialog_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=net_connect_unix
