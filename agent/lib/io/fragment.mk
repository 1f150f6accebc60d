agent_libagent_a_SOURCES += \
	%D%/bolt.c %D%/bolt.h \
	%D%/child.c %D%/child.h \
	%D%/clock.c %D%/clock.h \
	%D%/descriptors.c %D%/descriptors.h \
	%D%/exec_error.c %D%/exec_error.h \
	%D%/http.c %D%/http.h \
	%D%/http_error.c %D%/http_error.h \
	%D%/http_hosts.c %D%/http_hosts.h \
	%D%/http_pool.c %D%/http_pool.h \
	%D%/httpd.c %D%/httpd.h \
	%D%/lookup.c %D%/lookup.h \
	%D%/loop.c %D%/loop.h \
	%D%/net.c %D%/net.h \
	%D%/net_connect.c \
	%D%/spawn.c %D%/spawn.h \
	%D%/stream.c %D%/stream.h \
	%D%/tls.c %D%/tls.h \
	%D%/tls_io.h \
	%D%/worker.c %D%/worker.h \
	%D%/worker_pool.c %D%/worker_pool.h
