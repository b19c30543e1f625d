#include "proxy/server/conn_redis.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_replies.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/server/conn_role.h"
#include "proxy/server/late_writes.h"

/* --- earlier connections ------------------------------------------------------------------- */

static void dest_drop_abandoned(struct dest *d, uint64_t id)
{
	for (uint32_t i = 0; i < d->abandoned_count; i++)
		if (d->abandoned[i].id == id)
			d->abandoned[i--] = d->abandoned[--d->abandoned_count];
}

bool conn_redis_has_writes(const struct conn *c)
{
	for (const struct request *req = c->head; req; req = req->dest_next)
		if (req->info->access == OP_WRITE && req->queued_at < c->sent_bytes) return true;
	return false;
}

void conn_redis_abandon(const struct conn *c)
{
	struct dest *d = c->dest;
	if (!c->server_id || !conn_redis_has_writes(c)) return;
	dest_drop_abandoned(d, c->server_id);
	size_t size = (d->abandoned_count + 1) * sizeof(*d->abandoned);
	d->abandoned = xrealloc(d->abandoned, size);
	d->abandoned[d->abandoned_count++] = (struct abandoned_conn){ c->server_id, c->process };
}

void conn_redis_forget(const struct conn *c)
{
	if (c->server_id) dest_drop_abandoned(c->dest, c->server_id);
}

/* A server that restarts counts its connections anew, so an old number may belong to another client
 * now. In doubt the connection is closed: a late write would do more harm. */
static bool is_from_before_restart(const struct abandoned_conn *old, const struct conn *c)
{
	return (c->server_id && old->id >= c->server_id) ||
	       (old->process && c->process && old->process != c->process);
}

static void conn_drop_restarted(const struct conn *c)
{
	struct dest *d = c->dest;
	for (uint32_t i = 0; i < d->abandoned_count; i++)
		if (is_from_before_restart(&d->abandoned[i], c))
			d->abandoned[i--] = d->abandoned[--d->abandoned_count];
}

static uint64_t process_of(struct slice info)
{
	const struct slice run_id = redis_info_field(info, SLICE("run_id"));
	return run_id.n > 0 ? XXH3_64bits(run_id.p, run_id.n) : 0;
}

/* The server has closed it, or would not. If it has, no reply will come: do not wait for one. */
static void dest_on_killed(struct dest *d, uint64_t id, bool closed)
{
	struct conn *old, *next;
	dest_drop_abandoned(d, id);
	if (!closed) return;
	LIST_FOREACH_SAFE (old, &d->quarantine, quarantine, next) {
		if (old->server_id != id) continue;
		old->server_id = 0; /* no connection of the server's any more */
		late_writes_rule_out(old);
		conn_close(old, ERR_NONE);
	}
}

enum err conn_refusal(struct slice reply)
{
	static const struct {
		struct slice begin;
		enum err e;
	} known[] = {
		{ { "-NOAUTH ", 8 }, ERR_NOAUTH },
		{ { "-WRONGPASS ", 11 }, ERR_WRONGPASS },
		{ { "-ERR invalid password", 21 }, ERR_WRONGPASS }, /* before 6.0 */
		{ { "-ERR AUTH ", 10 }, ERR_NO_PASSWORD },
		{ { "-ERR Client sent AUTH", 21 }, ERR_NO_PASSWORD }, /* before 6.0 */
		{ { "-ERR SELECT is not allowed", 26 }, ERR_NO_DB },  /* a node of a cluster */
		{ { "-ERR DB index ", 14 }, ERR_NO_DB },
		{ { "CLIENT_ERROR unauthenticated", 28 }, ERR_NOAUTH },
		{ { "CLIENT_ERROR authentication failure", 35 }, ERR_WRONGPASS },
	};
	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
		if (slice_begins(reply, known[i].begin)) return known[i].e;
	return ERR_CONNECT;
}

/* --- the label ----------------------------------------------------------------------------- */

enum err dest_label_verdict(const struct dest *d)
{
	const struct server_pool *pool = d->pool;
	if (!pool->checks_labels || !d->has_told || MUTATED(NOLABELCHECK)) return ERR_NONE;
	if (!d->label) return pool->needs_labels ? ERR_STALE : ERR_NONE;
	return label_allows(d->label, pool->cluster, pool->label_spec, pool->ring_label)
		   ? ERR_NONE
		   : ERR_OLD_RING;
}

static void dest_learn_label(struct dest *d, struct slice text)
{
	struct label label;
	d->has_told = true;
	if (text.n == 0 || !label_parse(text, &label)) {
		free(d->label);
		d->label = NULL;
		return;
	}
	if (!d->label) d->label = xmalloc(sizeof(*d->label));
	*d->label = label;
}

static void dest_post_label(const struct dest *d)
{
	struct told_label *t = xcalloc(1, sizeof(*t));
	t->label = *d->label;
	snprintf(t->pool, sizeof(t->pool), "%s", d->pool->spec->name);
	snprintf(t->server, sizeof(t->server), "%s", d->server->spec->ring_name);
	mailbox_post(d->core->main, &(struct mail){ .kind = MAIN_LABEL, .p = t });
}

/* An operator wants to add a server that another cluster uses. Its label says nothing about our
 * topology, and the coordinator moves no key there. */
static bool dest_is_foreign_newcomer(const struct dest *d)
{
	const bool is_only_in_next_ring = d->pool->label_spec != d->pool->spec;
	return is_only_in_next_ring && strcmp(d->label->cluster, d->pool->cluster) != 0;
}

/* The label of a step is written just before the step is published, and the connections of proxies
 * that follow stay open. So one step behind is not too old. But a label that is written in PREPARE
 * is meant to stop every proxy that does not know its step. */
static bool label_is_of_next_step(const struct label *l, const struct server_pool *pool)
{
	const struct pool_spec *spec = pool->label_spec;
	if (!spec->transition || strcmp(l->cluster, pool->cluster) != 0 ||
	    label_compare(l, spec->ring_epoch, spec->ring_step + 1) != 0)
		return false;
	const struct transition_rules *r = &spec->transition->rules;
	return l->ring[0] || !transition_is_whole(r) || r->phases[0] != PHASE_PREPARE;
}

enum { STEP_WAIT_MAX_MS = 10000, STEP_POLL_US = 5000 };

/* A new connection that meets the label of the next step waits a little for that step. It carries
 * no request meanwhile, so a proxy that does not follow gains nothing. */
static bool conn_awaits_step(struct conn *c, struct slice text)
{
	const uint64_t now = core_now(c->core);
	const uint32_t half_ms = conn_connect_timeout_ms(c) / 2;
	struct label label;
	if (c->dest->state == DEST_FENCED || text.n == 0 || !label_parse(text, &label) ||
	    !label_is_of_next_step(&label, c->dest->pool))
		return false;
	if (!c->step_due_us)
		c->step_due_us =
		    now + (half_ms < STEP_WAIT_MAX_MS ? half_ms : STEP_WAIT_MAX_MS) * 1000ull;
	c->awaits_step = now < c->step_due_us;
	if (c->awaits_step) c->deadline_us = now + STEP_POLL_US;
	return c->awaits_step;
}

static enum err conn_judge_label(struct conn *c, struct slice bytes, const struct reply *reply)
{
	struct dest *d = c->dest;
	const struct slice text = reply->kind == REPLY_HIT ? resp_text(bytes) : (struct slice){ 0 };
	if (conn_awaits_step(c, text)) return ERR_NONE;
	dest_learn_label(d, text);
	enum err e = dest_label_verdict(d);
	/* Main keeps the whole pool from being served, or allows it again. */
	if (d->label && (e != ERR_NONE || d->state == DEST_FENCED) && !dest_is_foreign_newcomer(d))
		dest_post_label(d);
	dest_on_label(d);
	return e;
}

/* --- the label again, where connections cannot be closed ----------------------------------- */

enum { NO_LABEL_REREAD_MS = 1000 }; /* a cache, or a store that gets its first label */

static void on_label_reread(struct frame *f, struct request *req, const struct answer *a)
{
	struct dest *d = f->owner;
	struct label label;
	if (req->flags & REQ_QUEUED) { /* a timeout: requests behind it may still be answered */
		req->wants_late = true;
		req->top = &req->bottom;
		return;
	}
	struct slice text = { 0 };
	if (!a->err) text = resp_text(a->bytes);
	request_drop(d->core, req);
	if (text.n == 0 || !label_parse(text, &label) || label_is_of_next_step(&label, d->pool))
		return;
	dest_learn_label(d, text);
	const enum err e = dest_label_verdict(d);
	if (e == ERR_NONE) return;
	if (!dest_is_foreign_newcomer(d)) dest_post_label(d);
	dest_on_later_label(d, e);
}

static void conn_begin_rereading(struct conn *c)
{
	c->label_due_us = core_now(c->core) + LABEL_REREAD_MS * 1000ull;
	c->inspects_requests = true;
}

void conn_redis_reread_label(struct conn *c, const struct request *req)
{
	struct scratch head = { 0 };
	if (core_now(c->core) < c->label_due_us) return;
	c->label_due_us =
	    core_now(c->core) + (c->dest->label ? LABEL_REREAD_MS : NO_LABEL_REREAD_MS) * 1000ull;
	const struct op_info *info = resp_put_get_label(&head);
	const struct frame bottom = { .reply = on_label_reread, .owner = c->dest };
	struct request *get = request_new_own(c->core, info, bottom, scratch_slice(&head));
	get->deadline_us = req->deadline_us;
	get->via.dialect = c->resp;
	conn_queue(c, get);
	scratch_fini(&head);
}

/* --- the questions ------------------------------------------------------------------------- */

static enum conn_question conn_next_question(const struct conn *c)
{
	switch ((enum conn_question)c->question) {
	case CONN_ASKS_NOTHING:
	case CONN_ASKS_NO_TOUCH: return CONN_ASKS_ID;
	case CONN_ASKS_ID: return CONN_ASKS_MAY_KILL;
	case CONN_ASKS_MAY_KILL: return CONN_ASKS_PROCESS;
	case CONN_ASKS_PROCESS:
	case CONN_ASKS_KILL:
		if (c->server_id && c->dest->abandoned_count > 0) return CONN_ASKS_KILL;
		return CONN_ASKS_LABEL;
	case CONN_ASKS_LABEL:
	case CONN_ASKS_NODE: return CONN_ASKS_ROLE;
	case CONN_ASKS_ROLE:
	case CONN_ASKS_VERSION:
	case CONN_HAS_ASKED: break;
	}
	return CONN_HAS_ASKED;
}

const struct op_info *conn_redis_ask(struct conn *c, struct scratch *out)
{
	const struct server_copy *copy = c->dest->server->copy;
	if (c->question == CONN_ASKS_NOTHING && dest_lane_is_for_looks(c->dest, c->lane) &&
	    !(c->dest->quirks.greeting.left_out & GREETING_NO_TOUCH)) {
		c->question = CONN_ASKS_NO_TOUCH;
		return resp_put_no_touch(out);
	}
	if (!c->dest->pool->checks_labels && !copy) return NULL;
	c->question = (uint8_t)conn_next_question(c);
	if (!c->dest->pool->checks_labels && c->question < CONN_ASKS_ROLE)
		c->question = c->dest->pool->slots ? CONN_ASKS_NODE : CONN_ASKS_ROLE;
	/* A coordinator closes connections only at primaries. */
	if (c->question == CONN_ASKS_LABEL && copy && copy->is_replica) conn_begin_rereading(c);
	if (c->question < CONN_ASKS_LABEL &&
	    (c->dest->quirks.greeting.left_out & (GREETING_ID | GREETING_KILL))) {
		c->question = CONN_ASKS_LABEL;
		conn_begin_rereading(c);
	}
	switch ((enum conn_question)c->question) {
	case CONN_ASKS_ID: return resp_put_own_id(out);
	case CONN_ASKS_MAY_KILL: return resp_put_kill_id(out, INT64_MAX);
	case CONN_ASKS_PROCESS:
		scratch_puts(out, SLICE(RESP_REQUEST_INFO_SERVER));
		return &resp_command_at(RESP_LABEL)->op; /* its reply is a text, too */
	case CONN_ASKS_KILL:
		c->kill_id = c->dest->abandoned[0].id;
		return resp_put_kill_id(out, c->kill_id);
	case CONN_ASKS_LABEL: return resp_put_get_label(out);
	case CONN_ASKS_NODE: return conn_role_ask_node(out);
	case CONN_ASKS_ROLE: return conn_role_ask(c->dest, out);
	case CONN_ASKS_NOTHING:
	case CONN_ASKS_VERSION:
	case CONN_ASKS_NO_TOUCH:
	case CONN_HAS_ASKED: break;
	}
	return NULL;
}

enum err conn_redis_ask_later(const struct conn *c, struct slice reply)
{
	log_info("server %s cannot answer our greeting yet: %.*s", c->dest->server->spec->ring_name,
		 reply.n > 120 ? 120 : (int)reply.n, reply.p);
	return conn_refusal(reply);
}

static bool conn_must_ask_again(const struct conn *c, struct slice reply)
{
	/* conn_role.c judges the answer to INFO. */
	if (c->question == CONN_ASKS_ROLE && !c->dest->pool->slots) return false;
	if (c->question == CONN_ASKS_NO_TOUCH) return false;
	if (redis_must_ask_again(reply)) return true;
	/* While an old connection is to be closed, only a clear refusal lets us go on without that.
	 */
	const bool is_about_kill =
	    c->question <= CONN_ASKS_KILL && c->question != CONN_ASKS_PROCESS;
	return is_about_kill && c->dest->abandoned_count > 0 && resp_is_error(reply) &&
	       !redis_refuses_command(reply);
}

enum err conn_redis_answer(struct conn *c, struct slice bytes, const struct reply *reply)
{
	int64_t number = 0;
	bool known = resp_integer(bytes, &number);
	if (conn_must_ask_again(c, bytes)) return conn_redis_ask_later(c, bytes);
	switch ((enum conn_question)c->question) {
	case CONN_ASKS_ID:
		if (known && number > 0) c->server_id = (uint64_t)number;
		c->process = 0;
		conn_drop_restarted(c);
		break;
	case CONN_ASKS_MAY_KILL:
		if (known) break;
		c->server_id = 0; /* the next connection could not close this one */
		conn_begin_rereading(c);
		c->question = CONN_ASKS_PROCESS; /* skip it: it only serves CLIENT KILL */
		break;
	case CONN_ASKS_PROCESS:
		c->process = process_of(bytes);
		conn_drop_restarted(c);
		break;
	case CONN_ASKS_KILL: dest_on_killed(c->dest, c->kill_id, known); break;
	case CONN_ASKS_LABEL: return conn_judge_label(c, bytes, reply);
	case CONN_ASKS_NODE: return conn_role_answer_node(c->dest, bytes);
	case CONN_ASKS_ROLE: return conn_role_answer(c->dest, bytes);
	case CONN_ASKS_NOTHING:
	case CONN_ASKS_VERSION:
	case CONN_ASKS_NO_TOUCH: /* Redis before 7.2 refuses it */
	case CONN_HAS_ASKED: break;
	}
	return ERR_NONE;
}
