UNIT_TESTS += %D%/test_member %D%/test_member_log %D%/test_moving %D%/test_reach
