/*
 * Fetches the validity of each endpoint's server certificate. That takes a handshake of its own: calls use only one
 * endpoint, and their connections outlive the replacement of a certificate.
 */
#include "config.h"
#include "etcd/client_private.h"

#include "base/mem.h"
#include "base/text.h"
#include "io/clock.h"
#include "io/loop.h"
#include "trust/cert.h"

#define TIMEOUT (4 * USEC_PER_SEC)
#define PERIOD	(600 * USEC_PER_SEC)
/* For a certificate that is unknown, may have changed, or is about to be replaced. */
#define PERIOD_SHORT (15 * USEC_PER_SEC)
#define END_NEAR     (30 * (86400 * USEC_PER_SEC))

static void certificate_on_answer(const struct http_response *response, void *arg)
{
	struct endpoint *endpoint = arg;

	endpoint->certificate.request = NULL;
	for (size_t i = 0; i < response->n_certificates; i++) {
		CLEANUP(cert_freep) struct cert *cert = NULL;

		if (cert_parse(&cert, response->certificates[i], NULL) < 0)
			return;
		/* An issuer counts if it expires earlier. One that has expired was not needed for this handshake. */
		if (i > 0 && (cert->not_after >= endpoint->certificate.not_after ||
				     cert->not_after < clock_wall()))
			continue;
		endpoint->certificate.not_before = cert->not_before;
		endpoint->certificate.not_after = cert->not_after;
		endpoint->certificate.failures = endpoint->failures;
	}
}

static bool certificate_is_due(const struct endpoint *endpoint, usec_t now)
{
	usec_t period = PERIOD;

	if (endpoint->certificate.request || !text_starts(endpoint->url, "https://"))
		return false;
	if (endpoint->certificate.not_after - clock_wall() < END_NEAR ||
		endpoint->certificate.failures != endpoint->failures)
		period = PERIOD_SHORT;
	return !endpoint->certificate.asked_at || now - endpoint->certificate.asked_at >= period;
}

void etcd_poll_certificates(struct etcd *etcd)
{
	usec_t now = loop_now(etcd->loop);

	for (size_t i = 0; i < etcd->n; i++) {
		struct endpoint *endpoint = etcd->endpoints[i];
		const struct etcd_http what = {
			.path = "//version",
			.timeout = TIMEOUT,
			.max_body = ETCD_SMALL_ANSWER,
			.pool = ETCD_SESSION_POOL,
			.certificates = true,
			.on_done = certificate_on_answer,
			.arg = endpoint,
		};

		if (!certificate_is_due(endpoint, now))
			continue;
		endpoint->certificate.asked_at = now;
		/* an endpoint that can't be asked is reported by the calls and by the polls of its health */
		(void)etcd_http_send(&endpoint->certificate.request, endpoint, &what, NULL);
	}
}
