agent_libagent_a_SOURCES += \
	%D%/address.c %D%/address.h \
	%D%/certmaker.c %D%/certmaker.h \
	%D%/floating.c %D%/floating.h \
	%D%/identity.c %D%/identity.h \
	%D%/install.c %D%/install.h \
	%D%/keyring.c %D%/keyring.h \
	%D%/own_address.c %D%/own_address.h \
	%D%/relocate.c %D%/relocate.h \
	%D%/runtime.h
