UNIT_TESTS += %D%/test_floating %D%/test_identity %D%/test_keyring %D%/test_relocate
%C%_test_identity_SOURCES = %D%/test_identity.c %D%/test_identity.h %D%/test_install.c
%C%_test_identity_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=rename -Wl,--wrap=link -Wl,--wrap=unlink \
	-Wl,--wrap=fsync -Wl,--wrap=mkdir -Wl,--wrap=rmdir
%C%_test_relocate_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=rename,--wrap=renameat -Wl,--wrap=unlinkat -Wl,--wrap=fsync \
	-Wl,--wrap=mkdir -Wl,--wrap=rmdir
