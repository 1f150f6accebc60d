agent_libagent_a_SOURCES += \
	%D%/bundle_order.c %D%/bundle_order.h \
	%D%/peers.c %D%/peers.h \
	%D%/peers_call.c \
	%D%/peers_private.h \
	%D%/peers_search.c \
	%D%/peers_serve.c \
	%D%/peers_state.c %D%/peers_state.h \
	%D%/places.c %D%/places.h \
	%D%/snapshot_file.h \
	%D%/snapshot_list.c %D%/snapshot_list.h \
	%D%/snapshot_reader.c \
	%D%/snapshot_writer.c \
	%D%/source_check.c %D%/source_check.h \
	%D%/sources.c %D%/sources.h
