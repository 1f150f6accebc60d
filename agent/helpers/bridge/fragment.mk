agent_libagent_a_SOURCES += \
	%D%/allow.c %D%/allow.h \
	%D%/bridge.c %D%/bridge.h \
	%D%/bridge_private.h \
	%D%/ciphers.c %D%/ciphers.h \
	%D%/commit.c \
	%D%/console.c %D%/console.h \
	%D%/dialog.c %D%/dialog.h \
	%D%/enabled.c %D%/enabled.h \
	%D%/follower.c \
	%D%/greeting.c \
	%D%/invite.c \
	%D%/message.c %D%/message.h \
	%D%/mirror.c %D%/mirror.h \
	%D%/node_report.c %D%/node_report.h \
	%D%/pack.c %D%/pack.h \
	%D%/peer.c %D%/peer.h \
	%D%/splice.c \
	%D%/status.c %D%/status.h \
	%D%/translate.c %D%/translate.h
