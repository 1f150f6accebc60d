agent_libagent_a_SOURCES += \
	%D%/client.c %D%/client.h \
	%D%/data_version.c %D%/data_version.h \
	%D%/ending.c %D%/ending.h \
	%D%/environment.c %D%/environment.h \
	%D%/folder.c %D%/folder.h \
	%D%/installed.c %D%/installed.h \
	%D%/launch.c %D%/launch.h \
	%D%/message.c %D%/message.h \
	%D%/etcdlog.c %D%/etcdlog.h \
	%D%/process.c %D%/process.h \
	%D%/restorer.c %D%/restorer.h \
	%D%/server.c %D%/server.h \
	%D%/status.h \
	%D%/supervisor.c %D%/supervisor.h
