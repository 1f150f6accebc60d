agent_libagent_a_SOURCES += \
	%D%/batch.c %D%/batch.h \
	%D%/call.c \
	%D%/care.c %D%/care.h \
	%D%/caretaker.c %D%/caretaker.h \
	%D%/certificate.c \
	%D%/client.c %D%/client.h \
	%D%/client_private.h \
	%D%/cluster.c %D%/cluster.h \
	%D%/cluster_codec.c %D%/cluster_codec.h \
	%D%/codec.c %D%/codec.h \
	%D%/codec_json.h \
	%D%/codec_request.c \
	%D%/dbfile.c %D%/dbfile.h \
	%D%/frames.c %D%/frames.h \
	%D%/guard.c %D%/guard.h \
	%D%/health.c %D%/health.h \
	%D%/hedge.c %D%/hedge.h \
	%D%/probe.c %D%/probe.h \
	%D%/refusals.c %D%/refusals.h \
	%D%/session.c \
	%D%/snapshot.c \
	%D%/sync.c %D%/sync.h \
	%D%/sync_core.c %D%/sync_core.h \
	%D%/txn.c %D%/txn.h \
	%D%/usage.c %D%/usage.h \
	%D%/watch.c %D%/watch.h
