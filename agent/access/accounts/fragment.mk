agent_libagent_a_SOURCES += \
	%D%/account.c %D%/account.h \
	%D%/accounts.c %D%/accounts.h \
	%D%/accounts_change.c %D%/accounts_change.h \
	%D%/roles.c %D%/roles.h
