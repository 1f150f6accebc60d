agent_libagent_a_SOURCES += \
	%D%/attributes.c \
	%D%/audit.c %D%/audit.h \
	%D%/change.c \
	%D%/conn.c %D%/conn.h \
	%D%/database.h \
	%D%/evaluate.c \
	%D%/file.c %D%/file.h \
	%D%/hardware.c %D%/hardware.h \
	%D%/listing.c \
	%D%/logins.c %D%/logins.h \
	%D%/outlets.c %D%/outlets.h \
	%D%/peer_login.c %D%/peer_login.h \
	%D%/request.c \
	%D%/resource_request.h \
	%D%/resources.c %D%/resources.h \
	%D%/resume.c \
	%D%/server.c %D%/server.h \
	%D%/stream.c \
	%D%/trail.c \
	%D%/users.c \
	%D%/video.c %D%/video.h \
	%D%/write.c
