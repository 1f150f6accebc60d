# Fuzz targets. `make check` replays their corpora; after `./configure --enable-fuzzers CC=clang-22` they are libFuzzer
# programs, and `make fuzz FUZZ_SECONDS=60` fuzzes.
FUZZ_TARGETS = %D%/fuzz_apikey %D%/fuzz_backup %D%/fuzz_bundle %D%/fuzz_candidates %D%/fuzz_channel %D%/fuzz_cluster %D%/fuzz_conf %D%/fuzz_console %D%/fuzz_db %D%/fuzz_enroll \
	%D%/fuzz_expression %D%/fuzz_frames %D%/fuzz_gateway %D%/fuzz_hello %D%/fuzz_noderange %D%/fuzz_orders %D%/fuzz_paths \
	%D%/fuzz_registry %D%/fuzz_roles %D%/fuzz_seal %D%/fuzz_store %D%/fuzz_token %D%/fuzz_watch
check_PROGRAMS += $(FUZZ_TARGETS)
TESTS += %D%/corpora.sh
EXTRA_DIST += %D%/corpora.sh %D%/run.sh %D%/replay.c %D%/fuzz.h %D%/corpus

# Each has a single source, and main() from libFuzzer or from replay.c.
$(FUZZ_TARGETS): LDADD = $(FUZZ_MAIN) tests/lib/libtest.a $(AGENT_LIBS)
$(FUZZ_TARGETS): AM_LDFLAGS += $(FUZZ_LDFLAGS)
$(FUZZ_TARGETS): $(FUZZ_MAIN)

.PHONY: fuzz
if FUZZERS
fuzz: $(FUZZ_TARGETS)
	@abs_top_srcdir='$(abs_top_srcdir)' FUZZ_SECONDS='$(FUZZ_SECONDS)' \
		$(SHELL) $(srcdir)/%D%/run.sh $(FUZZ_TARGETS)
	$(RM) -r %D%/found
else
FUZZ_MAIN = %D%/libreplay.a
check_LIBRARIES += %D%/libreplay.a
%C%_libreplay_a_SOURCES = %D%/replay.c
fuzz:
	@echo 'make fuzz needs ./configure --enable-fuzzers CC=clang-22' >&2; exit 1
endif
