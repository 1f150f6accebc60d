UNIT_TESTS += %D%/test_invitations %D%/test_fakes %D%/test_hostile %D%/test_join %D%/test_message %D%/test_sort
%C%_test_invitations_SOURCES = %D%/test_invitations.c %D%/test_invitations.h %D%/test_invitation_store.c
%C%_test_join_SOURCES = %D%/test_join.c %D%/test_join.h %D%/test_join_disk.c
