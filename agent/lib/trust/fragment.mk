agent_libagent_a_SOURCES += \
	%D%/bundle.c %D%/bundle.h \
	%D%/ca.c %D%/ca.h \
	%D%/cert.c %D%/cert.h \
	%D%/confluent_keys.c %D%/confluent_keys.h \
	%D%/csr.c %D%/csr.h \
	%D%/digest.c %D%/digest.h \
	%D%/etcd_ca.c %D%/etcd_ca.h \
	%D%/hashed.c %D%/hashed.h \
	%D%/issue.c %D%/issue.h \
	%D%/kdf.c %D%/kdf.h \
	%D%/keyset.c %D%/keyset.h \
	%D%/ossl.c %D%/ossl.h \
	%D%/privkey.c %D%/privkey.h \
	%D%/record.c %D%/record.h \
	%D%/seal.c %D%/seal.h \
	%D%/token.c %D%/token.h \
	%D%/wrap.c %D%/wrap.h
