agent_libagent_a_SOURCES += \
	%D%/attribute.c %D%/attribute.h \
	%D%/attributes.def \
	%D%/catalog.c %D%/catalog.h \
	%D%/catalog_source.c %D%/catalog_source.h \
	%D%/expression.c %D%/expression.h \
	%D%/expression_field.c %D%/expression_field.h \
	%D%/expression_format.c %D%/expression_format.h \
	%D%/expression_int.c %D%/expression_int.h \
	%D%/expression_text.c %D%/expression_text.h \
	%D%/expression_value.c %D%/expression_value.h \
	%D%/former_name.c %D%/former_name.h
