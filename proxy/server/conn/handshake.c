#include "proxy/server/conn/handshake.h"

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"
#include "common/client/redis_role.h"
#include "common/model/pool/replication.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_replies.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/server/base/dest_facts.h"
#include "proxy/server/base/dest_signals.h"
#include "proxy/server/base/outcome.h"
#include "proxy/server/conn/conn_abandoned.h"
#include "proxy/server/conn/conn_own.h"
#include "proxy/server/conn/conn_queue.h"
#include "proxy/server/conn/conn_socket.h"
#include "proxy/stats/faults.h"

/* What a fresh connection asks after the codec's steps, in this order. */
enum conn_question {
	CONN_ASKS_NOTHING, /* those steps are still under way, or nothing is to be asked */
	CONN_ASKS_VERSION, /* memcached: dest.meta */
	CONN_ASKS_NO_TOUCH,
	CONN_ASKS_ID,
	CONN_ASKS_MAY_KILL,
	CONN_ASKS_PROCESS,
	CONN_ASKS_KILL,
	CONN_ASKS_LABEL,
	CONN_ASKS_NODE, /* only in a Cluster */
	CONN_ASKS_ROLE,
	CONN_HAS_ASKED,
};

struct handshake {
	uint32_t step;		     /* of the codec: so many are answered */
	const struct op_info *info;  /* of the request under way, or NULL */
	enum conn_question question; /* that is under way */
	bool awaits_step;	     /* it will ask for the label again */
	uint64_t step_due_us;	     /* and does so no longer than this; 0: it never had to */
	uint64_t kill_id;	     /* CONN_ASKS_KILL: which connection is to be closed */
	struct outq out;
	struct handshake_trial trial;
	bool is_selecting; /* the last step is under way */
};

struct handshake *handshake_new(void)
{
	return xcalloc(1, sizeof(struct handshake));
}

/* The trial goes on at the next socket. */
void handshake_reset(struct conn *c)
{
	outq_clear(&c->core->bufs, &c->handshake->out);
	*c->handshake = (struct handshake){ .trial = c->handshake->trial };
}

struct outq *handshake_output(const struct conn *c)
{
	return &c->handshake->out;
}

const struct op_info *handshake_awaited(const struct conn *c)
{
	return c->handshake->info;
}

bool handshake_is_at_start(const struct conn *c)
{
	return c->handshake->step == 0;
}

bool handshake_pauses(const struct conn *c)
{
	return c->handshake->awaits_step;
}

/* --- is it the server that the search has found? ------------------------------------------- */

/* The process behind an address may have been restarted or demoted since the search last asked. So
 * the last question of the greeting is INFO. A replica must be the same process. A primary must be
 * a master. In a pool with a coordinator its label, which the connection has just read, must also
 * name this process and a term that is not older than ours. If the label is missing, the process
 * must be the master that the search has verified.
 *
 * A node of a Redis Cluster must have its id. Another Cluster's node, or a plain Redis, may have
 * got its address, and would take the writes. */
static const struct op_info *conn_role_ask(const struct dest *d, struct scratch *out)
{
	if (d->server->copy == NULL) return NULL;
	/* The nodes of a Cluster redirect what is not theirs. A replica has to be told to serve. */
	if (d->pool->slots != NULL) {
		if (!d->server->copy->is_replica) return NULL;
		scratch_puts(out, SLICE(RESP_REQUEST_READONLY));
		return &resp_command_at(RESP_READONLY)->op;
	}
	/* Redis 6 takes one section only; without any it tells both that we need. */
	scratch_puts(out, SLICE(RESP_REQUEST_INFO));
	return &resp_command_at(RESP_LABEL)->op; /* its reply is a text, too */
}

static bool is_expected(const struct dest *d, struct slice reply)
{
	const struct server_copy *copy = d->server->copy;
	struct redis_role role = { 0 };
	redis_role_read(&role, reply);
	if (copy->is_replica)
		return (role.is_replica || role.is_master) &&
		       strcmp(role.process, copy->process) == 0;
	/* During a long script a client must still be able to send SCRIPT KILL. */
	if (!pool_is_coordinated(d->pool->spec))
		return role.is_master || slice_begins(reply, SLICE("-BUSY "));
	const struct label *label = dest_label(d);
	if (label == NULL) return redis_role_stays_master(&role, copy->process, copy->history);
	return label->term >= copy->term && redis_role_is_labelled_primary(&role, label);
}

static enum err conn_role_answer(struct dest *d, struct slice reply)
{
	/* The server may have lost its last replica since the question. */
	if (d->server->copy == NULL || d->pool->slots != NULL || is_expected(d, reply))
		return ERR_NONE;
	dest_recheck_address(d);
	return ERR_NO_PRIMARY;
}

static bool is_other_node(const struct server_copy *copy, struct slice reply)
{
	if (resp_is_error(reply))
		return slice_begins(reply,
				    SLICE("-ERR This instance has cluster support disabled"));
	return !slice_eq(resp_text(reply), slice_of(copy->process));
}

static enum err conn_role_answer_node(struct dest *d, struct slice reply)
{
	/* Seeds have no id, and get no requests. */
	if (d->pool->slots == NULL || !d->pool->slots->are_known ||
	    !is_other_node(d->server->copy, reply))
		return ERR_NONE;
	dest_recheck_address(d);
	return ERR_NO_PRIMARY;
}

/* --- the questions for Redis --------------------------------------------------------------- */

enum { STEP_WAIT_MAX_MS = 10000, STEP_POLL_US = 5000 };

/* A new connection that meets the label of the next step waits a little for that step. It carries
 * no request meanwhile, so a proxy that does not follow gains nothing. */
static bool conn_awaits_step(struct conn *c, struct slice text)
{
	struct handshake *h = c->handshake;
	const uint64_t now = core_now(c->core);
	const uint32_t half_ms = conn_connect_timeout_ms(c) / 2;
	struct label label;
	if (dest_state(c->dest) == DEST_FENCED || text.n == 0 || !label_parse(text, &label) ||
	    !label_is_of_next_step(&label, c->dest->pool))
		return false;
	if (!h->step_due_us)
		h->step_due_us =
		    now + (half_ms < STEP_WAIT_MAX_MS ? half_ms : STEP_WAIT_MAX_MS) * 1000ull;
	h->awaits_step = now < h->step_due_us;
	if (h->awaits_step) c->deadline_us = now + STEP_POLL_US;
	return h->awaits_step;
}

/* The connection may carry only requests that stay in database 0. While it rereads the label,
 * conn_queue_inspected() judges each further request. */
static enum err conn_confine(struct conn *c)
{
	if (c->redis.database > 0) return ERR_FENCED;
	for (const struct request *req = c->head; req; req = req->dest_next)
		if (outcome_may_change_database(req)) return ERR_FENCED;
	conn_begin_rereading(c);
	return ERR_NONE;
}

static enum err conn_judge_label(struct conn *c, struct slice bytes, const struct reply *reply)
{
	struct dest *d = c->dest;
	const struct slice text = reply->kind == REPLY_HIT ? resp_text(bytes) : (struct slice){ 0 };
	if (conn_awaits_step(c, text)) return ERR_NONE;
	const enum err e = dest_learn_label(d, text);
	if (e == ERR_NONE && dest_state(d) == DEST_FENCED) dest_tell_label(d);
	dest_on_label(d);
	return e == ERR_NONE && dest_may_hide_fence(d) ? conn_confine(c) : e;
}

static enum conn_question conn_next_question(const struct conn *c)
{
	const enum conn_question last = c->handshake->question;
	if (last == CONN_ASKS_NOTHING) return CONN_ASKS_ID;
	if (last == CONN_ASKS_PROCESS || last == CONN_ASKS_KILL)
		return conn_server_id(c) && abandoned_first(c->dest) ? CONN_ASKS_KILL
								     : CONN_ASKS_LABEL;
	if (last == CONN_ASKS_LABEL) return CONN_ASKS_ROLE;
	return last < CONN_HAS_ASKED ? last + 1 : last;
}

/* Append the next question to `out`. NULL: all is asked. */
static const struct op_info *conn_redis_ask(struct conn *c, struct scratch *out)
{
	struct handshake *h = c->handshake;
	const struct server_copy *copy = c->dest->server->copy;
	if (h->question == CONN_ASKS_NOTHING && dest_lane_is_for_looks(c->dest, c->lane) &&
	    !(c->dest->quirks.handshake.left_out & HANDSHAKE_NO_TOUCH)) {
		h->question = CONN_ASKS_NO_TOUCH;
		return resp_put_no_touch(out);
	}
	if (!c->dest->pool->checks_labels && !copy) return NULL;
	h->question = conn_next_question(c);
	if (!c->dest->pool->checks_labels && h->question < CONN_ASKS_ROLE)
		h->question = c->dest->pool->slots ? CONN_ASKS_NODE : CONN_ASKS_ROLE;
	/* A coordinator closes connections only at primaries. */
	if (h->question == CONN_ASKS_LABEL && copy && copy->is_replica) conn_begin_rereading(c);
	if (h->question < CONN_ASKS_LABEL &&
	    (c->dest->quirks.handshake.left_out & (HANDSHAKE_ID | HANDSHAKE_KILL))) {
		h->question = CONN_ASKS_LABEL;
		conn_begin_rereading(c);
	}
	switch (h->question) {
	case CONN_ASKS_ID: return resp_put_own_id(out);
	case CONN_ASKS_MAY_KILL: return resp_put_kill_id(out, INT64_MAX);
	case CONN_ASKS_PROCESS:
		scratch_puts(out, SLICE(RESP_REQUEST_INFO_SERVER));
		return &resp_command_at(RESP_LABEL)->op; /* its reply is a text, too */
	case CONN_ASKS_KILL:
		h->kill_id = abandoned_first(c->dest);
		return resp_put_kill_id(out, h->kill_id);
	case CONN_ASKS_LABEL: return resp_put_get_label(out);
	case CONN_ASKS_NODE:
		scratch_puts(out, SLICE("*2\r\n$7\r\nCLUSTER\r\n$4\r\nMYID\r\n"));
		return &resp_command_at(RESP_LABEL)->op;
	case CONN_ASKS_ROLE: return conn_role_ask(c->dest, out);
	case CONN_ASKS_NOTHING:
	case CONN_ASKS_VERSION:
	case CONN_ASKS_NO_TOUCH:
	case CONN_HAS_ASKED: break;
	}
	return NULL;
}

static enum err conn_redis_ask_later(const struct conn *c, struct slice reply)
{
	log_info("server %s cannot answer the handshake yet: %.*s",
		 c->dest->server->spec->ring_name, reply.n > 120 ? 120 : (int)reply.n, reply.p);
	return quirks_refusal_of(reply);
}

static bool conn_must_ask_again(const struct conn *c, struct slice reply)
{
	struct handshake *h = c->handshake;
	/* conn_role_answer() judges the answer to INFO. */
	if (h->question == CONN_ASKS_ROLE && !c->dest->pool->slots) return false;
	if (h->question == CONN_ASKS_NO_TOUCH) return false;
	if (redis_must_ask_again(reply)) return true;
	/* While an old connection is to be closed, only a clear refusal lets us go on. */
	const bool is_about_kill =
	    h->question <= CONN_ASKS_KILL && h->question != CONN_ASKS_PROCESS;
	return is_about_kill && abandoned_first(c->dest) && resp_is_error(reply) &&
	       !redis_refuses_command(reply);
}

/* Other than ERR_NONE: the connection must not be used. After ERR_OLD_RING or ERR_STALE, nor must
 * the server. */
static enum err conn_redis_answer(struct conn *c, struct slice bytes, const struct reply *reply)
{
	struct handshake *h = c->handshake;
	int64_t number = 0;
	bool known = resp_integer(bytes, &number);
	if (conn_must_ask_again(c, bytes)) return conn_redis_ask_later(c, bytes);
	switch (h->question) {
	case CONN_ASKS_ID:
		conn_learn_server_id(c, known && number > 0 ? (uint64_t)number : 0);
		break;
	case CONN_ASKS_MAY_KILL:
		if (known) break;
		conn_drop_server_id(c); /* the next connection could not close this one */
		conn_begin_rereading(c);
		h->question = CONN_ASKS_PROCESS; /* skip it: it only serves CLIENT KILL */
		break;
	case CONN_ASKS_PROCESS: conn_learn_process(c, bytes); break;
	case CONN_ASKS_KILL:
		abandoned_remove(c->dest, h->kill_id);
		/* If the server has closed it, no reply will come: do not wait for one. */
		if (known) c->core->conns.events->close_old(c->dest, h->kill_id, ERR_NONE);
		break;
	case CONN_ASKS_LABEL: return conn_judge_label(c, bytes, reply);
	case CONN_ASKS_NODE: return conn_role_answer_node(c->dest, bytes);
	case CONN_ASKS_ROLE:
		c->redis.identity = redis_identity_of(bytes);
		return conn_role_answer(c->dest, bytes);
	case CONN_ASKS_NOTHING:
	case CONN_ASKS_VERSION:
	case CONN_ASKS_NO_TOUCH: /* Redis before 7.2 refuses it */
	case CONN_HAS_ASKED: break;
	}
	return ERR_NONE;
}

/* --- step by step -------------------------------------------------------------------------- */

/* Learn from the last reply of the handshake which server process is behind the connection. */
static void conn_learn_tag(struct conn *c, struct slice reply)
{
	const struct server_pool *pool = c->dest->pool;
	const struct server_spec *server = c->dest->server->spec;
	if (!pool->spec->cas_tags || !pool->codec->tag || MUTATED(CASTAG)) return;
	struct scratch name = { 0 };
	scratch_printf(&name, "%s %s:%u", server->ring_name, server->endpoint.host,
		       server->endpoint.port);
	c->tag = pool->codec->tag(reply, scratch_slice(&name));
	scratch_fini(&name);
}

static const struct op_info *conn_ask(struct conn *c, struct scratch *out)
{
	const struct codec *codec = c->dest->pool->codec;
	if (!codec->knows_meta) return conn_redis_ask(c, out);
	if (c->dest->meta == DEST_META_UNASKED || c->handshake->question == CONN_HAS_ASKED)
		return NULL;
	if (c->dest->quirks.handshake.left_out & HANDSHAKE_VERSION) return NULL;
	c->handshake->question = CONN_ASKS_VERSION;
	return codec->probe(out);
}

static void conn_begin_carrying(struct conn *c)
{
	conn_set_state(c, CONN_READY);
	c->deadline_us = 0;
	c->is_responsive = true;
	if (c->tag) conn_tag_queue(c);
	conn_mark_dirty(c);
}

/* Send the next handshake request, or begin to carry requests when there is none left. */
static void conn_greet(struct conn *c)
{
	struct handshake *h = c->handshake;
	struct core *core = c->core;
	scratch_clear(&core->aside);
	const struct server_pool *pool = c->dest->pool;
	h->info = h->trial.owes_check
		      ? handshake_put_check(pool->codec, &core->aside)
		      : handshake_next(pool->codec, pool->spec, c->dest->server->spec,
				       &c->dest->quirks.handshake, core->client_name,
				       conn_dialect(c), &h->step, &core->aside);
	if (!h->info) h->info = conn_ask(c, &core->aside);
	h->is_selecting = !h->info && c->redis.database > 0;
	if (h->is_selecting) h->info = resp_put_select(&core->aside, (uint32_t)c->redis.database);
	if (!h->info) {
		conn_begin_carrying(c);
		return;
	}
	conn_set_state(c, CONN_GREETING);
	outq_copy(&core->bufs, &h->out, core->aside.p, core->aside.n, BUF_SMALL);
	conn_mark_dirty(c);
}

/* A client has chosen the number, so a refusal is no fault of the server. */
static enum err conn_on_select(struct conn *c, struct slice bytes)
{
	if (redis_must_ask_again(bytes)) return conn_redis_ask_later(c, bytes);
	if (resp_is_error(bytes))
		return quirks_refusal_of(bytes) == ERR_NO_DB ? ERR_DB_RANGE : ERR_DB_DENIED;
	conn_begin_carrying(c);
	return ERR_NONE;
}

void handshake_begin(struct conn *c)
{
	handshake_trial_on_connected(&c->handshake->trial);
	conn_greet(c);
}

void handshake_resume(struct conn *c)
{
	c->handshake->awaits_step = false;
	c->handshake->question = CONN_ASKS_PROCESS; /* the question before it */
	c->deadline_us = core_now(c->core) + conn_connect_timeout_ms(c) * 1000ull;
	conn_greet(c);
}

static bool conn_holds_meta(const struct conn *c)
{
	for (const struct request *req = c->head; req; req = req->dest_next)
		if (mc_shape_is_meta(req->info->shape)) return true;
	return false;
}

/* The waiting requests may hold meta commands, as the server was thought to know them. An old
 * memcached would run their values as commands, so the connection has to be closed. */
static enum err conn_on_version(struct conn *c, struct slice bytes)
{
	struct dest *d = c->dest;
	bool was_lacking = d->meta == DEST_META_LACKING;
	if (handshake_must_ask_again(bytes)) return quirks_refusal_of(bytes);
	c->handshake->question = CONN_HAS_ASKED;
	dest_on_version(d, bytes);
	if (d->meta == DEST_META_LACKING && !was_lacking && conn_holds_meta(c)) return ERR_NO_META;
	conn_greet(c);
	return ERR_NONE;
}

enum err handshake_on_reply(struct conn *c, struct slice bytes, const struct reply *reply)
{
	struct handshake *h = c->handshake;
	struct dest *d = c->dest;
	const enum handshake_step step = handshake_step_of(d->pool->spec, d->server->spec, h->info);
	/* A server that answers each step makes progress. A probe waits for all of them. */
	conn_record_progress(c, core_now(c->core));
	c->deadline_us = core_now(c->core) + conn_connect_timeout_ms(c) * 1000ull;
	conn_report(c, CONN_GOT_GREETING);
	if (h->is_selecting) return conn_on_select(c, bytes);
	if (!handshake_trial_on_reply(&d->quirks.handshake, &h->trial, step, bytes)) {
		conn_greet(c);
		return ERR_NONE;
	}
	quirks_see_error(d->pool, d->server, bytes);
	/* Of a step that may be left out, an error is no REPLY_ERROR. */
	const enum fault f = faults_record_reply(d->server->stats, bytes);
	if (f == FAULT_NOPERM && step == HANDSHAKE_NEEDED && h->question == CONN_ASKS_NOTHING)
		faults_record_no_right(d->server->stats);
	/* The server is about to hang up, and this step is not the reason. */
	if (f == FAULT_MAXCLIENTS || f == FAULT_DENIED) return ERR_CLOSED;
	/* A coordinator knows the connections of a proxy by their name. */
	if (step == HANDSHAKE_SETNAME && d->pool->checks_labels && handshake_must_ask_again(bytes))
		return conn_redis_ask_later(c, bytes);
	if (h->question == CONN_ASKS_VERSION) return conn_on_version(c, bytes);
	if (h->question != CONN_ASKS_NOTHING) {
		enum err e = conn_redis_answer(c, bytes, reply);
		if (e == ERR_OLD_RING || e == ERR_STALE) {
			conn_report(c, CONN_IS_GONE);
			conn_report_failure(d, SIGN_OLD_TOPOLOGY, e, 0);
		}
		if (e == ERR_NONE && !h->awaits_step) conn_greet(c);
		return e;
	}
	if (h->info == &resp_command_at(RESP_HELLO)->op && dest_resp3_on_hello(d, bytes))
		return ERR_NO_RESP3;
	if (reply->kind == REPLY_ERROR &&
	    !quirks_forgive_error(&d->quirks, d->pool, d->server, h->info, bytes)) {
		int n = bytes.n > 120 ? 120 : (int)bytes.n;
		log_warn("server %s refused our %s: %.*s", d->server->spec->ring_name,
			 h->info->name, n, bytes.p);
		return quirks_refusal_of(bytes);
	}
	conn_learn_tag(c, bytes);
	h->step++;
	conn_greet(c);
	return ERR_NONE;
}

bool handshake_on_hangup(struct conn *c, enum err *err_out)
{
	struct handshake *h = c->handshake;
	struct dest *d = c->dest;
	const bool is_greeting = c->state == CONN_GREETING;
	const enum handshake_step step =
	    is_greeting ? handshake_step_of(d->pool->spec, d->server->spec, h->info)
			: HANDSHAKE_NEEDED;
	if (!quirks_on_hangup(&d->quirks, d->pool, d->server, &h->trial, step) || !is_greeting)
		return false;
	const unsigned left_out = h->trial.proven;
	if (left_out == HANDSHAKE_VERSION) dest_on_version(d, SLICE("ERROR\r\n"));
	if (left_out == HANDSHAKE_HELLO) dest_resp3_on_hello(d, SLICE("-NOPROTO\r\n"));
	if (left_out == HANDSHAKE_HELLO) *err_out = ERR_NO_RESP3;
	else if (left_out == HANDSHAKE_VERSION && conn_holds_meta(c)) *err_out = ERR_NO_META;
	return true;
}

/* A server that serves nothing even without those steps has hung up for another reason. */
void handshake_on_failure(const struct conn *c)
{
	if (c->handshake->trial.refused == HANDSHAKE_NEEDED)
		c->dest->quirks.handshake = (struct handshake_quirks){ 0 };
}
