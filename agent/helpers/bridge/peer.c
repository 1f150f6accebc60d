#include "config.h"
#include "bridge/peer.h"

#include <errno.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "io/stream.h"
#include "io/tls.h"
#include "trust/cert.h"

int peer_add_certificate(struct stream *stream, struct buf *der, struct err *err)
{
	CLEANUP(freep) char *pem = NULL;
	int rc = tls_peer_certificate(stream_tls(stream), &pem, err);

	return rc < 0 ? rc : cert_der(pem, der, err);
}

/* The file is read each time: `collective gencert` of confluent replaces it. */
int peer_check(const char *folder, struct stream *stream, struct err *err)
{
	CLEANUP(freep) char *path = file_join(folder, "srvcert.pem");
	CLEANUP(buf_done) struct buf pem = BUF_INIT(PEER_CERTIFICATE_MAX);
	CLEANUP(buf_done) struct buf known = BUF_INIT(PEER_CERTIFICATE_MAX);
	CLEANUP(buf_done) struct buf shown = BUF_INIT(PEER_CERTIFICATE_MAX);
	int rc = file_read(path, &pem, err);

	if (rc == 0)
		rc = cert_der(buf_cstr(&pem), &known, err);
	if (rc == 0)
		rc = peer_add_certificate(stream, &shown, err);
	if (rc == 0 && (known.len != shown.len || memcmp(known.data, shown.data, known.len) != 0))
		rc = err_set(err, -EACCES, "its certificate is not the one in %s", path);
	return rc;
}
