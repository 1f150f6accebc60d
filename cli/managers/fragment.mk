cli_libcli_a_SOURCES += \
	%D%/claim.c \
	%D%/drain.c \
	%D%/managers.c \
	%D%/plan.c \
	%D%/rebalance.c
