#include "config.h"
#include "bridge/ciphers.h"

#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/tls.h"
#include "wire/service_cfg.h"

#define OPTION	     "cipher_list"
#define DEFAULT_LIST "ECDHE+AESGCM"

int ciphers_apply(struct tls *tls, const char *folder, struct err *err)
{
	CLEANUP(freep) char *path = file_join(folder, SERVICE_CFG);
	CLEANUP(freep) char *list = NULL;
	char shown[TEXT_PRINTABLE_MAX];
	struct err why = {""};
	int rc = service_cfg_read(folder, "[security]", OPTION, &list, err);

	if (rc < 0)
		return rc;
	if (!list)
		return tls_restrict_ciphers(tls, DEFAULT_LIST, err);
	rc = tls_restrict_ciphers(tls, list, &why);
	if (rc == 0)
		return 0;
	return err_set(err, rc, "invalid " OPTION " '%s' in %s: %s",
		text_printable(list, strlen(list), shown), path, why.text);
}
