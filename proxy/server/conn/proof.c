#include "proxy/server/conn/proof.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/own_names.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_import.h"
#include "common/proto/redis/redis_replies.h"
#include "proxy/server/base/progress.h"
#include "proxy/server/conn/conn_activity.h"
#include "proxy/server/conn/instance_link.h"

enum {
	SIDE_IDLE_US = 5000000,
	REFUSAL_US = 10000000, /* between two log lines, and two tries of what was refused */
	REFUSAL_SHOWN_BYTES = 160,
};

struct prover {
	struct dest *dest;
	uint32_t refs;
	const char *subscribe; /* the command that suits the primary's version */
	char channel[sizeof(REDIS_CONFIRM_PREFIX) + 16];
	struct scratch publish;	    /* the PUBLISH command, without its number */
	TAILQ_HEAD(, proof) proofs; /* the open ones, by number */
	uint64_t last_number;

	struct instance_link *replicas;
	uint32_t replica_count;
	bool is_late;
	uint64_t forbidden_until_us; /* the primary has refused the channel */

	struct instance_link side; /* opened on demand */
	struct io_timer side_end;
	uint64_t side_refused_until_us;
	bool counts; /* the side connection may not publish, so it raises the progress counter */
	/* Of the WAIT in flight: */
	bool is_waiting, is_void;
	enum progress_way way;
	enum proof_state result;
};

void proof_log_refusal(struct dest *d, const char *command, struct slice reply)
{
	reply = slice_trim_newline(reply);
	if (core_now(d->core) < d->confirms.log_us) return;
	d->confirms.log_us = core_now(d->core) + REFUSAL_US;
	log_warn("pool %s: server %s cannot confirm writes: it answers %s with %.*s",
		 d->pool->spec->name, d->server->spec->ring_name, command,
		 (int)MIN(reply.n, REFUSAL_SHOWN_BYTES), reply.p);
}

void proof_end(struct prover *p, struct proof *proof)
{
	if (proof->number != 0) TAILQ_REMOVE(&p->proofs, proof, link);
	proof->number = 0;
}

static void proof_decide(struct prover *p, struct proof *proof, enum proof_state state)
{
	proof_end(p, proof);
	proof->state = state;
	conn_mark_dirty(proof->conn);
}

/* --- by message ---------------------------------------------------------------------------- */

static bool link_may_prove(const struct instance_link *l, const struct conn *c)
{
	return l->process != 0 && c->redis.identity.process != 0 &&
	       l->process != c->redis.identity.process;
}

static void on_message(struct instance_link *l, struct slice text)
{
	struct prover *p = l->owner;
	struct proof *proof = TAILQ_FIRST(&p->proofs);
	uint64_t number = 0;
	if (!slice_number(text, &number)) return;
	while (proof != NULL && proof->number < number) proof = TAILQ_NEXT(proof, link);
	if (proof == NULL || proof->number != number || !link_may_prove(l, proof->conn)) return;
	p->is_late = false;
	metric_add(&p->dest->stats->m[SERVER_copy_messages], 1);
	proof_decide(p, proof, PROOF_GIVEN);
}

static bool may_get_message(const struct prover *p, const struct conn *c)
{
	for (const struct instance_link *l = p->replicas; l < p->replicas + p->replica_count; l++)
		if (link_may_prove(l, c)) return p->forbidden_until_us <= core_now(c->core);
	return false;
}

/* Returns WAIT_WITHOUT_CAUSE if messages come, or a link is at its first attempt to connect. */
static enum wait_cause cause_of_wait(const struct prover *p, const struct conn *c)
{
	enum wait_cause cause = WAIT_WITHOUT_REPLICA;
	if (p->forbidden_until_us > core_now(c->core)) return WAIT_FOR_LACK_OF_RIGHTS;
	for (const struct instance_link *l = p->replicas; l < p->replicas + p->replica_count; l++) {
		if (link_may_prove(l, c) || (l->process == 0 && l->cause == WAIT_WITHOUT_CAUSE))
			return p->is_late ? WAIT_FOR_LATE_MESSAGES : WAIT_WITHOUT_CAUSE;
		if (l->process == 0) cause = MAX(cause, l->cause);
	}
	return cause;
}

bool proof_put_publish(struct prover *p, struct proof *proof, struct scratch *out)
{
	proof->is_published = may_get_message(p, proof->conn);
	if (!proof->is_published) return false;
	scratch_puts(out, scratch_slice(&p->publish));
	redis_import_put_number(out, (int64_t)proof->number);
	return true;
}

void proof_on_refused_publish(struct prover *p, struct proof *proof, struct slice error)
{
	proof->is_published = false;
	if (!redis_must_ask_again(error))
		p->forbidden_until_us = core_now(p->dest->core) + REFUSAL_US;
}

/* --- by WAIT ------------------------------------------------------------------------------- */

static void side_wait(struct prover *p);

void proof_on_wait(struct prover *p, struct proof *proof)
{
	const enum wait_cause cause = cause_of_wait(p, proof->conn);
	if (cause != WAIT_WITHOUT_CAUSE)
		wait_watch_record(&p->dest->server->stats->wait_watch, cause);
	proof_decide(p, proof, PROOF_GIVEN);
}

bool proof_needs_own_wait(const struct prover *p, const struct proof *proof)
{
	if (proof->is_published && !p->is_late) return false;
	return p->side_refused_until_us > core_now(p->dest->core) ||
	       (p->side.conn == NULL && cause_of_wait(p, proof->conn) == WAIT_WITHOUT_CAUSE);
}

/* Since Redis 7.2, WAIT waits only for the changes that its own connection has made. So the side
 * connection first makes a change. Replication keeps the order, so a replica that has this change
 * has all earlier ones too. If the change is refused, the WAIT proves nothing. */
static void side_on_change(void *ctx, const struct server_answer *a)
{
	struct prover *p = ctx;
	p->is_void = a->why != NULL || resp_is_error(a->bytes);
	if (a->why != NULL || !p->is_void) return;
	if (p->way == PROGRESS_NOT_COUNTED && progress_is_kept(p->dest) &&
	    progress_way_now(p->dest) != PROGRESS_NOT_COUNTED && !redis_must_ask_again(a->bytes)) {
		p->counts = true;
	} else if (p->way == PROGRESS_NOT_COUNTED ||
		   progress_on_reply(p->dest, p->way, a->bytes) != PROGRESS_TRY_NEXT) {
		proof_log_refusal(p->dest,
				  p->way == PROGRESS_NOT_COUNTED ? "PUBLISH " REDIS_COPIES_CHANNEL
								 : "INCR " REDIS_PROGRESS_KEY,
				  a->bytes);
		p->result = PROOF_REFUSED;
		p->counts = false;
	}
}

static void side_on_wait(void *ctx, const struct server_answer *a)
{
	struct prover *p = ctx;
	int64_t replicas = 0;
	if (a->why != NULL) return;
	if (!resp_integer(a->bytes, &replicas)) {
		proof_log_refusal(p->dest, "WAIT", a->bytes);
		p->result = PROOF_REFUSED;
	} else if (replicas > 0 && !p->is_void) {
		p->result = PROOF_GIVEN;
	}
}

static void side_on_info(void *ctx, const struct server_answer *a)
{
	struct prover *p = ctx;
	const struct redis_identity now = redis_identity_of(a->why == NULL ? a->bytes : SLICE(""));
	struct proof *proof = NULL, *next = NULL;
	p->is_waiting = false;
	TAILQ_FOREACH_SAFE (proof, &p->proofs, link, next) {
		const bool was_in_wait = proof->is_in_wait;
		proof->is_in_wait = false;
		if (!was_in_wait || p->result == PROOF_OPEN) continue;
		if (p->result == PROOF_REFUSED) {
			proof_decide(p, proof, PROOF_REFUSED);
		} else if (redis_identity_has_lasted(&proof->conn->redis.identity, &now)) {
			proof_on_wait(p, proof);
		} else if (a->why == NULL) {
			proof_decide(p, proof, PROOF_REFUSED);
		}
	}
	if (a->why == NULL) side_wait(p);
}

static void side_open(struct prover *p, const struct conn *c)
{
	const struct dest *d = p->dest;
	if (p->side_refused_until_us > core_now(d->core)) return;
	instance_link_open(&p->side, d, d->server->name != NULL ? &c->dial.addr : &d->server->addr,
			   pool_server_host(d->server));
	io_timer_set(&p->side_end, SIDE_IDLE_US);
}

static void side_on_end(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct prover *p = owner;
	instance_link_close(&p->side);
}

/* The server may be at `maxclients`, where its replicas need the connections more than we do. */
static void side_on_failure(struct instance_link *l)
{
	struct prover *p = l->owner;
	p->side_refused_until_us = core_now(p->dest->core) + REFUSAL_US;
	io_timer_set(&p->side_end, 0);
}

/* Sends a WAIT if a proof needs one, and none is in flight. */
static void side_wait(struct prover *p)
{
	struct server_conn *side = p->side.conn;
	struct proof *proof = NULL;
	if (p->is_waiting || p->side.process == 0) return;
	TAILQ_FOREACH (proof, &p->proofs, link) {
		proof->is_in_wait =
		    proof->is_answered && proof->conn->redis.identity.process == p->side.process;
		p->is_waiting |= proof->is_in_wait && (p->is_late || !proof->is_published);
	}
	if (!p->is_waiting) return;
	p->result = PROOF_OPEN;
	p->way = p->counts ? progress_way_now(p->dest) : PROGRESS_NOT_COUNTED;
	server_conn_ask(side, SERVER_RESP,
			p->way == PROGRESS_NOT_COUNTED ? SLICE(RESP_REQUEST_PUBLISH_COPIES)
						       : redis_progress_request(p->way),
			side_on_change, p);
	server_conn_ask(side, SERVER_RESP, SLICE(PROOF_WAIT), side_on_wait, p);
	server_conn_ask(side, SERVER_RESP, SLICE(RESP_REQUEST_INFO_REPLICATION), side_on_info, p);
	metric_add(&p->dest->stats->m[SERVER_copy_waits], 1);
}

static void side_on_ready(struct instance_link *l)
{
	side_wait(l->owner);
}

static void prover_suspect_replicas(struct prover *p)
{
	for (uint32_t i = 0; i < p->replica_count; i++) instance_link_suspect(&p->replicas[i]);
}

void proof_on_answered(struct prover *p, struct proof *proof)
{
	proof->is_answered = true;
	if (proof->number == 0 || (proof->is_published && !p->is_late)) return;
	if (!proof_needs_own_wait(p, proof)) side_open(p, proof->conn);
	side_wait(p);
	prover_suspect_replicas(p);
}

void prover_on_late(struct prover *p, const struct conn *c)
{
	p->is_late = true;
	side_open(p, c);
	side_wait(p);
	prover_suspect_replicas(p);
}

/* --- the links ----------------------------------------------------------------------------- */

static void prover_close_replicas(struct prover *p)
{
	while (p->replica_count > 0) instance_link_close(&p->replicas[--p->replica_count]);
	free(p->replicas);
}

void prover_follow_pool(struct prover *p)
{
	const struct dest *d = p->dest;
	const struct server_copy *primary = d->server->copy;
	const uint32_t count = primary != NULL ? primary->other_count : 0;
	if (count != p->replica_count) {
		prover_close_replicas(p);
		p->replicas = xcalloc(count + 1, sizeof(*p->replicas));
		p->replica_count = count;
	}
	for (uint32_t i = 0; i < count; i++) {
		struct instance_link *l = &p->replicas[i];
		l->owner = p;
		l->on_message = on_message;
		l->channel = p->channel;
		l->subscribe = p->subscribe;
		instance_link_open(l, d, &primary->others[i].addr, primary->others[i].host);
	}
}

void proof_begin(struct prover *p, struct proof *proof, struct conn *c)
{
	*proof = (struct proof){ .conn = c, .number = ++p->last_number };
	TAILQ_INSERT_TAIL(&p->proofs, proof, link);
}

struct prover *prover_ref(const struct conn *c)
{
	struct prover *p = c->dest->confirms.prover;
	if (p == NULL) {
		uint64_t id = 0;
		random_bytes(&id, sizeof(id));
		p = c->dest->confirms.prover = xcalloc(1, sizeof(*p));
		p->dest = c->dest;
		p->side = (struct instance_link){ .owner = p,
						  .on_ready = side_on_ready,
						  .on_failure = side_on_failure };
		snprintf(p->channel, sizeof(p->channel), REDIS_CONFIRM_PREFIX "%016" PRIx64, id);
		/* Redis would match each PUBLISH against all patterns of the application. */
		p->subscribe = c->redis.identity.lacks_shard_channels ? "SUBSCRIBE" : "SSUBSCRIBE";
		resp_put_head(&p->publish, '*', 3);
		resp_put_bulk(&p->publish, c->redis.identity.lacks_shard_channels
					       ? SLICE("PUBLISH")
					       : SLICE("SPUBLISH"));
		resp_put_bulk(&p->publish, slice_of(p->channel));
		io_timer_init(&p->side_end, &c->core->loop, side_on_end, p);
		TAILQ_INIT(&p->proofs);
		prover_follow_pool(p);
	}
	p->refs++;
	return p;
}

void prover_unref(struct prover *p)
{
	if (--p->refs > 0) return;
	p->dest->confirms.prover = NULL;
	io_timer_stop(&p->side_end);
	instance_link_close(&p->side);
	prover_close_replicas(p);
	scratch_fini(&p->publish);
	free(p);
}
