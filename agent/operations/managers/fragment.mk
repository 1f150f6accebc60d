agent_libagent_a_SOURCES += \
	%D%/command_apikey.c \
	%D%/command_claim.c \
	%D%/command_drain.c \
	%D%/command_nodes.c \
	%D%/command_orders.c \
	%D%/command_plan.c \
	%D%/command_rebalance.c
