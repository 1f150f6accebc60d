UNIT_TESTS += %D%/test_child %D%/test_http %D%/test_httpd %D%/test_https %D%/test_loop %D%/test_net \
	%D%/test_stream %D%/test_tls %D%/test_worker
%C%_test_http_SOURCES = %D%/test_http.c %D%/test_http.h %D%/test_http_failures.c \
	%D%/test_http_hosts.c
