UNIT_TESTS += %D%/test_feed %D%/test_files %D%/test_followers %D%/test_outcomes %D%/test_program %D%/test_relay %D%/test_session
UNIT_TESTS += %D%/test_unit_user
%C%_test_program_SOURCES = %D%/test_program.c %D%/fake_program.c %D%/fake_program.h
%C%_test_relay_SOURCES = %D%/test_relay.c %D%/relay_fixture.c %D%/relay_fixture.h %D%/fake_program.c %D%/fake_program.h
%C%_test_session_SOURCES = %D%/test_session.c %D%/relay_fixture.c %D%/relay_fixture.h %D%/fake_program.c %D%/fake_program.h
%C%_test_feed_SOURCES = %D%/test_feed.c %D%/feed_rig.c %D%/feed_rig.h
