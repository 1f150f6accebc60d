/*
 * States, each left when its change of the invitation is on disk:
 *
 *     binding     redeem_ask() binds the invitation to the joiner's key
 *     asked       ops.redeem registers the member
 *     noting      enroll_redeem_done() marks the invitation used; the waiters get the bundle
 *     releasing   instead of noting: enroll_redeem_fail() releases the invitation, if that is safe;
 *                 then the waiters get the reason
 *
 * If a program dies:
 *
 * - The inviter, before the binding is on disk: nothing has happened; any key may redeem the
 *   invitation.
 * - The inviter, after the binding: the invitation stays bound to the key, which may ask again;
 *   registering the same key twice has no further effect. No other key has got the bundle, and none
 *   will.
 * - The inviter, after the invitation is marked as used: the same key gets the answer again until
 *   the invitation expires.
 * - The joiner, at any time: the registration is completed all the same, and the same key may ask
 *   again.
 *
 * A registration that certainly did not take place releases the invitation, but only if this redeem
 * bound it: an earlier attempt of unknown outcome may have registered the key.
 *
 * If the disk can't be written: without a binding nobody is registered, without a mark of use no
 * bundle is sent, and without a release the invitation stays bound to its key.
 */
#include "config.h"
#include "enroll/redeem.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "io/clock.h"
#include "trust/csr.h"

enum redeem_state { REDEEM_BINDING, REDEEM_ASKED, REDEEM_NOTING, REDEEM_RELEASING };

struct redeem {
	struct enroll_redeem pub;
	struct redeems *all;
	struct list link;
	struct list waiters; /* struct redeem_waiter */
	struct enroll_request request;
	unsigned char identity[INVITATION_IDENTITY_LEN];
	char name[NAME_MAX_LEN + 1];
	char key[PRIVKEY_HASH_LEN + 1];
	char *peer, *reached;
	bool bound_here;
	enum redeem_state state;
	struct invitations_wait disk; /* used in all states but REDEEM_ASKED */
	struct enroll_answer answer;  /* sent when the change is on disk */
};

void redeems_init(struct redeems *all, struct invitations *invitations,
	const struct enroll_server_ops *ops, void *arg)
{
	*all = (struct redeems){.invitations = invitations, .ops = *ops, .arg = arg};
	list_init(&all->all);
}

static void redeem_free(struct redeem *r)
{
	invitations_leave(&r->disk);
	list_del(&r->link);
	r->all->count--;
	enroll_request_done(&r->request);
	free(r->peer);
	free(r->reached);
	enroll_answer_done(&r->answer);
	free(r);
}

void redeem_leave(struct redeem_waiter *waiter)
{
	list_del(&waiter->link);
}

void redeems_done(struct redeems *all)
{
	struct redeem_waiter *w;
	struct redeem *r;

	while ((r = list_first(&all->all, struct redeem, link))) {
		while ((w = list_first(&r->waiters, struct redeem_waiter, link)))
			redeem_leave(w);
		if (r->state == REDEEM_ASKED)
			all->ops.cancel(&r->pub, all->arg);
		redeem_free(r);
	}
}

/* Returns the redeem whose answer a new connection with the same key must wait for. One that is
 * releasing its invitation will not be answered with a bundle, so it does not count. */
static struct redeem *redeem_find(struct redeems *all, const unsigned char *identity)
{
	struct redeem *r;

	list_foreach (r, &all->all, link) {
		if (r->state != REDEEM_RELEASING &&
			memcmp(r->identity, identity, sizeof(r->identity)) == 0)
			return r;
	}
	return NULL;
}

static struct redeem *redeem_new(struct redeems *all, const unsigned char *identity,
	const struct invitation *invitation, struct enroll_request *request, const char *key,
	const char *peer, const char *reached)
{
	struct redeem *r = xcalloc(1, sizeof(*r));

	r->all = all;
	list_init(&r->waiters);
	memcpy(r->identity, identity, sizeof(r->identity));
	snprintf(r->name, sizeof(r->name), "%s", invitation->name);
	snprintf(r->key, sizeof(r->key), "%s", key);
	r->request = *request;
	*request = (struct enroll_request){0};
	r->peer = xstrdup(peer);
	r->reached = xstrdup(reached);
	r->pub = (struct enroll_redeem){
		.name = r->name,
		.voting = invitation->voting,
		.request = &r->request,
		.key = r->key,
		.peer = r->peer,
		.reached = r->reached,
	};
	list_add_tail(&all->all, &r->link);
	all->count++;
	return r;
}

static void redeem_answer_all(struct redeem *r)
{
	struct redeem_waiter *w;

	while ((w = list_first(&r->waiters, struct redeem_waiter, link))) {
		list_del(&w->link);
		w->answer(w, &r->answer);
	}
	redeem_free(r);
}

static void redeem_refuse(struct redeem *r, enum enroll_code code, const char *text)
{
	enroll_answer_done(&r->answer);
	r->answer = (struct enroll_answer){.code = code, .text = xstrdup(text)};
}

static void redeem_after_binding(struct invitations_wait *wait, int rc, const char *why)
{
	struct redeem *r = CONTAINER_OF(wait, struct redeem, disk);
	struct redeems *all = r->all;
	struct err err;

	if (rc == 0) {
		r->state = REDEEM_ASKED;
		all->ops.redeem(&r->pub, all->arg);
		return;
	}
	err_set(&err, rc, "cannot record who is redeeming the invitation for %s: %s", r->name, why);
	all->ops.refused(r->peer, r->name, err.text, all->arg);
	redeem_refuse(r, ENROLL_UNAVAILABLE, err.text);
	redeem_answer_all(r);
}

static void redeem_after_noting(struct invitations_wait *wait, int rc, const char *why)
{
	struct redeem *r = CONTAINER_OF(wait, struct redeem, disk);
	struct redeems *all = r->all;
	struct err err = {""};

	if (rc == 0) {
		all->answered++;
	} else {
		err_set(&err, rc, "%s was registered but not admitted: %s", r->name, why);
		if (rc == -EKEYREVOKED)
			redeem_refuse(r, ENROLL_BAD_TOKEN, why);
		else
			redeem_refuse(r, ENROLL_UNAVAILABLE,
				"the server cannot write its invitations file; try again with the "
				"same invitation when that is fixed");
	}
	all->ops.answered(&r->pub, rc, err.text, all->arg);
	redeem_answer_all(r);
}

static void redeem_after_releasing(struct invitations_wait *wait, int rc, const char *why)
{
	struct redeem *r = CONTAINER_OF(wait, struct redeem, disk);
	struct redeems *all = r->all;

	/* on an error the invitation stays bound to this key, which may ask again */
	if (rc < 0)
		all->ops.refused(r->peer, r->name, why, all->arg);
	redeem_answer_all(r);
}

/* Enters a state that ends when all changes of the invitations are on disk. May free r. */
static void redeem_go_on(struct redeem *r, enum redeem_state state,
	void (*next)(struct invitations_wait *wait, int rc, const char *why))
{
	r->state = state;
	r->disk.done = next;
	if (!invitations_settle(r->all->invitations, &r->disk))
		next(&r->disk, 0, "");
}

int redeem_ask(struct redeems *all, const unsigned char identity[INVITATION_IDENTITY_LEN],
	struct enroll_request *request, const char *peer, const char *reached,
	struct redeem_waiter *waiter, struct err *err)
{
	char key[PRIVKEY_HASH_LEN + 1];
	usec_t now = clock_wall();
	struct invitation invitation;
	struct redeem *r;
	int rc;

	if (!invitations_find(
		    all->invitations, identity, INVITATION_IDENTITY_LEN, now, &invitation)) {
		err_set(err, -EACCES, "it was revoked just now");
		return -EACCES;
	}
	if (strcmp(invitation.name, request->name) != 0)
		return err_set(err, -EACCES, "it was issued for %s, not for %s", invitation.name,
			request->name);
	if (csr_check(request->csr, key, err) < 0)
		return err_wrap(err, -EBADMSG, "the certificate request was not accepted");
	rc = invitations_claim(all->invitations, identity, key, peer, now, err);
	if (rc == -EALREADY || rc == -EKEYEXPIRED || rc == -EKEYREVOKED || rc == -ENOENT)
		return -EACCES;
	if (rc < 0)
		return err_wrap(err, -EBADMSG, "the key was not accepted");
	r = redeem_find(all, identity);
	if (r) {
		list_add_tail(&r->waiters, &waiter->link);
		return 0;
	}
	r = redeem_new(all, identity, &invitation, request, key, peer, reached);
	r->bound_here = rc == 0;
	r->pub.used_before = rc == 2;
	list_add_tail(&r->waiters, &waiter->link);
	redeem_go_on(r, REDEEM_BINDING, redeem_after_binding);
	return 0;
}

void enroll_redeem_done(struct enroll_redeem *redeem, const char *certificate, const char *bundle)
{
	struct redeem *r = CONTAINER_OF(redeem, struct redeem, pub);
	struct err why;
	int rc = invitations_mark_used(r->all->invitations, r->identity, clock_wall(), &why);

	r->answer = (struct enroll_answer){
		.code = ENROLL_OK, .certificate = xstrdup(certificate), .bundle = xstrdup(bundle)};
	if (rc == 0)
		redeem_go_on(r, REDEEM_NOTING, redeem_after_noting);
	else
		redeem_after_noting(&r->disk, rc, why.text);
}

void enroll_redeem_fail(
	struct enroll_redeem *redeem, enum enroll_code code, bool applied_never, const char *text)
{
	struct redeem *r = CONTAINER_OF(redeem, struct redeem, pub);

	redeem_refuse(r, code, text);
	if (!applied_never || !r->bound_here) {
		redeem_answer_all(r);
		return;
	}
	invitations_release(r->all->invitations, r->identity, clock_wall());
	redeem_go_on(r, REDEEM_RELEASING, redeem_after_releasing);
}
