#include "config.h"
#include "member/renewal.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "conf/conf.h"
#include "identity/address.h"
#include "identity/certmaker.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/member.h"
#include "identity/runtime.h"

#define CHECK_PERIOD (3600 * USEC_PER_SEC)
#define SOON	     (60 * USEC_PER_SEC)
#define DAY	     (86400 * USEC_PER_SEC)
#define ARCHIVED     " is kept in " CERTMAKER_ARCHIVE

struct renewal {
	struct renewal_config config;
	struct loop_timer *timer;
	struct certmaker *maker; /* NULL: no certificate is being made */
	const char *why;	 /* the certificate is due for renewal */
	struct err error;	 /* of the last attempt; "": it worked */
	int warned_days;	 /* the last warning was for so many days; 0: there was none */
};

static void warn_of_expiry(struct renewal *r, usec_t left)
{
	static const int days[] = {1, 7, 30};
	char text[NUM_DURATION_MAX];

	for (size_t i = 0; i < ARRAY_SIZE(days); i++) {
		if (left > days[i] * DAY)
			continue;
		if (r->warned_days == days[i])
			return;
		r->warned_days = days[i];
		if (left <= 0)
			log_error("certificate",
				"this server's certificate has expired: run collective gencert");
		else
			log_warning("certificate",
				"this server's certificate expires in %s: run collective gencert",
				num_format_duration(left, text));
		return;
	}
	r->warned_days = 0;
}

static bool renewal_is_due(const struct renewal *r, usec_t now, const char **ret_why)
{
	const struct identity *id = r->config.rt->identity;

	if (!id->bundle)
		return false;
	/* no certificate fits the key: only an active member has proved that the registry knows this key */
	if (!id->certificate && !(*r->config.member && member_active(*r->config.member)))
		return false;
	if (!id->certificate)
		*ret_why = "no certificate matched the key; any other" ARCHIVED;
	else if (cert_check_issuer(id->certificate, id->bundle->ca_certificate, NULL) < 0)
		*ret_why = "it was not issued by the collective's CA, as a member's must be; "
			   "it" ARCHIVED;
	else if (cert_renewal_due(id->facts, now))
		*ret_why = now < id->facts->not_before
				   ? "it was not valid yet: the clock was ahead when it was issued"
				   : "two thirds of its lifetime had passed";
	else
		return false;
	return true;
}

static void renewal_on_made(int rc, const char *error, void *arg)
{
	struct renewal *r = arg;

	r->maker = NULL;
	if (rc < 0) {
		if (!text_eq(error, r->error.text))
			log_error("certificate", "renewal is due (%s), but failed: %s", r->why,
				error);
		err_set(&r->error, rc, "%s", error);
		loop_timer_after(r->timer, SOON);
		return;
	}
	err_clear(&r->error);
	log_info("certificate", "renewed (%s), serial %s", r->why,
		r->config.rt->identity->facts->serial);
	r->config.renewed(r->config.arg);
}

/* at_once: within the call, because the loop does not run yet. */
static void renewal_begin(struct renewal *r, bool at_once)
{
	struct certmaker_config config;
	struct address_list addresses;
	struct err err = {""};

	address_list_init(&addresses, r->config.rt->address, NULL, 0);
	config = certmaker_config_of(r->config.rt, &addresses);
	if (at_once)
		renewal_on_made(certmaker_run(&config, &err), err.text, r);
	else
		r->maker = certmaker_new(&config, renewal_on_made, r);
	address_list_done(&addresses);
}

static void renewal_do_check(struct renewal *r, bool at_once)
{
	const struct identity *id = r->config.rt->identity;
	usec_t now = clock_wall();

	loop_timer_after(r->timer, CHECK_PERIOD);
	if (r->maker)
		return;
	if (!renewal_is_due(r, now, &r->why)) {
		err_clear(&r->error);
		if (id->facts)
			warn_of_expiry(r, id->facts->not_after - now);
		return;
	}
	if (r->config.busy(r->config.arg))
		loop_timer_after(r->timer, SOON);
	else
		renewal_begin(r, at_once);
}

void renewal_check(struct renewal *r)
{
	renewal_do_check(r, false);
}

void renewal_consider(struct renewal *r)
{
	const char *why;

	if (renewal_is_due(r, clock_wall(), &why) &&
		loop_timer_due(r->timer) > loop_now(r->config.rt->loop) + SOON)
		loop_timer_after(r->timer, *r->error.text ? SOON : 0);
}

const char *renewal_error(const struct renewal *r)
{
	const char *why;

	return *r->error.text && renewal_is_due(r, clock_wall(), &why) ? r->error.text : NULL;
}

static void renewal_on_timer(void *arg)
{
	renewal_check(arg);
}

struct renewal *renewal_new(const struct renewal_config *config)
{
	struct renewal *r = xcalloc(1, sizeof(*r));

	r->config = *config;
	r->timer = loop_timer_new(config->rt->loop, "certificate", renewal_on_timer, r);
	renewal_do_check(r, true);
	return r;
}

void renewal_stop(struct renewal *r)
{
	if (!r || !r->maker)
		return;
	certmaker_free(TAKE(r->maker));
	loop_timer_after(r->timer, SOON);
}

void renewal_free(struct renewal *r)
{
	if (!r)
		return;
	certmaker_free(r->maker);
	loop_timer_free(r->timer);
	free(r);
}
