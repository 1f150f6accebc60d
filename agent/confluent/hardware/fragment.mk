agent_libagent_a_SOURCES += \
	%D%/backend.c %D%/backend.h \
	%D%/feed.c %D%/feed.h \
	%D%/feed_answer.c \
	%D%/feed_exchange.c %D%/feed_exchange.h \
	%D%/feed_nodes.c %D%/feed_nodes.h \
	%D%/feed_values.c %D%/feed_values.h \
	%D%/files.c %D%/files.h \
	%D%/followers.c %D%/followers.h \
	%D%/hardware.c %D%/hardware.h \
	%D%/lines.c %D%/lines.h \
	%D%/outage_watch.c %D%/outage_watch.h \
	%D%/outcome_file.c %D%/outcome_file.h \
	%D%/outcome_watch.c %D%/outcome_watch.h \
	%D%/outcomes.c %D%/outcomes.h \
	%D%/program.c %D%/program.h \
	%D%/program_session.c %D%/program_session.h \
	%D%/relay.c %D%/relay.h \
	%D%/serve.c %D%/serve.h \
	%D%/session.c %D%/session.h \
	%D%/setup.c %D%/setup.h \
	%D%/supply.h \
	%D%/tunnel.c %D%/tunnel.h \
	%D%/unit_user.c %D%/unit_user.h \
	%D%/user_connect.c %D%/user_connect.h \
	%D%/video.c %D%/video.h \
	%D%/video_pipe.c %D%/video_pipe.h
