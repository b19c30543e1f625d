#include "proxy/redis/transaction/watched_exec.h"

#include <assert.h>

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_replies.h"
#include "proxy/redis/transaction/queued.h"
#include "proxy/redis/transaction/results.h"
#include "proxy/redis/transaction/watch.h"
#include "proxy/retry/replica_readers.h"
#include "proxy/routes/late_parts.h"
#include "proxy/routes/moving/dual.h"
#include "proxy/routes/multi_all.h"
#include "proxy/session/replies.h"

struct exec_part {
	const struct route *leaf;
	bool watched, asked, sent;
	bool is_late;	  /* late_parts.h */
	bool on_spare;	  /* the spare lane watches its keys now, and runs it */
	bool has_preface; /* its text begins with a command of ours: exec_find_part() */
	uint32_t commands;
	struct scratch text;  /* MULTI, the commands, EXEC             */
	struct scratch reply; /* to each command, one after the other */
};

struct guarded_exec {
	struct guard *guard;
	struct guard *spare; /* holds a spare lane; or NULL */
	struct request *req; /* the client's */
	struct snapshot_view *view;
	const struct server_pool *pool;
	uint32_t lane;	 /* the client's: request.lane */
	bool has_run;	 /* a server has run its part  */
	bool has_waited; /* for a slow replica */
	uint32_t command_count, part_count, now;
	uint32_t asking;   /* the part whose server is asked whether a key has changed */
	uint32_t *part_of; /* [command_count] */
	struct exec_part *parts;
};

static uint32_t exec_find_part(struct guarded_exec *x, const struct route *leaf)
{
	for (uint32_t i = 0; i < x->part_count; i++)
		if (x->parts[i].leaf == leaf) return i;
	x->parts = xreallocarray(x->parts, x->part_count + 1, sizeof(*x->parts));
	const struct guarded_server *s = guard_find(x->guard, leaf);
	struct exec_part *p = &x->parts[x->part_count];
	*p = (struct exec_part){ .leaf = leaf, .watched = s != NULL };
	scratch_puts(&p->text, resp_multi);
	/* A node of a Cluster does not notice that a watched key is made at another node. It
	 * refuses the transaction only if a command of it names that key. */
	if (s && s->key_count > 0 && leaf->pool->slots) {
		resp_put_head(&p->text, '*', 1 + (uint64_t)s->key_count);
		resp_put_bulk(&p->text, SLICE("EXISTS"));
		scratch_puts(&p->text, scratch_slice(&s->keys));
	}
	if (s && guard_must_select(x->guard, s->dest)) {
		resp_put_select(&p->text, x->guard->client->session.server_database);
		guard_forget_database(x->guard, s->dest);
	}
	p->has_preface = p->text.n > resp_multi.n;
	return x->part_count++;
}

static void exec_free(struct guarded_exec *x)
{
	for (uint32_t i = 0; i < x->part_count; i++) {
		scratch_fini(&x->parts[i].text);
		scratch_fini(&x->parts[i].reply);
	}
	if (x->spare) guard_free(x->spare);
	view_unref(x->view);
	free(x->parts);
	free(x->part_of);
	free(x);
}

/* `whole`: the answer to EXEC; empty: each command has its own. */
static void exec_finish(struct guarded_exec *x, struct slice whole)
{
	struct guard *g = x->guard;
	struct client_conn *c = g->client;
	struct scratch out = { 0 };
	struct slice *rest = xcalloc(x->part_count + 1, sizeof(*rest));
	for (uint32_t i = 0; i < x->part_count; i++) rest[i] = scratch_slice(&x->parts[i].reply);
	if (whole.n == 0) {
		resp_put_head(&out, '*', x->command_count);
		for (uint32_t i = 0; i < x->command_count; i++)
			scratch_puts(&out, resp_next_value(&rest[x->part_of[i]]));
		whole = scratch_slice(&out);
	}
	g->exec = NULL;
	if (c) {
		client_end_guard(c);
		client_tell_results(
		    x->req,
		    &(struct answer){ .bytes = whole,
				      .kind = resp_is_error(whole) ? REPLY_ERROR : REPLY_HIT });
	} else {
		guard_free(g);
	}
	free(rest);
	scratch_fini(&out);
	exec_free(x);
}

/* The server has not run its part: say so in place of each command's reply, if others have run
 * theirs. True: none has, and this is the answer to EXEC. */
static bool exec_fail(struct guarded_exec *x, struct slice why)
{
	struct exec_part *p = &x->parts[x->now];
	if (!x->has_run) {
		exec_finish(x, why);
		return true;
	}
	if (resp_is_nil(why))
		why = SLICE("-EXECABORT a watched key has changed, so this server has not run its "
			    "part\r\n");
	if (pool_tells_outcome(x->pool) && answer_says_try_again(ERR_NONE, why))
		why = SLICE("-UNCONFIRMED the request may have run in part\r\n");
	for (uint32_t i = 0; i < p->commands; i++) scratch_puts(&p->reply, why);
	return false;
}

static void exec_go_on(struct guarded_exec *x);

/* `by`: whose lane carries it, if the part has watched keys. */
static void exec_send(struct guarded_exec *x, const struct exec_part *p, const struct guard *by,
		      enum resp_id id, struct slice text,
		      void (*reply)(struct frame *, struct request *, const struct answer *))
{
	struct core *core = &x->guard->worker->core;
	const struct frame bottom = { .reply = reply, .owner = x };
	struct request *req = request_new_own(core, &resp_command_at(id)->op, bottom, text);
	const struct transition *t = p->leaf->pool->label_spec->transition;
	request_enter_view(req, x->pool, x->view);
	req->lane = x->lane;
	req->outlives_client = x->has_run;
	req->via = p->watched ? by->via : lane_shared(by->via.dialect);
	/* The route that would refuse it is above this one. */
	if (t && core_is_fenced(core, t)) request_fail_later(core, req, ERR_FENCED, NULL);
	else if (x->guard->worker->stopping) request_fail_later(core, req, ERR_SHUTDOWN, NULL);
	else if (p->watched) guard_send(guard_find(by, p->leaf), req);
	else route_send(p->leaf, req);
}

/* False: the wait has failed, and that is the answer to EXEC. */
static bool exec_end_wait(struct guarded_exec *x, struct request *req, const struct answer *a)
{
	struct scratch why = { 0 };
	const bool has_failed = a->err != ERR_NONE;
	if (has_failed)
		codec_resp.encode_failure(&resp_command_at(RESP_TRANSACTION)->op,
					  err_is_unconfirmed(a->err) ? ERR_NO_COPY : a->err,
					  a->server, x->pool->spec->on_error, 0, &why);
	request_drop(&x->guard->worker->core, req);
	if (has_failed) exec_finish(x, scratch_slice(&why));
	scratch_fini(&why);
	return !has_failed;
}

static void exec_on_replica_in_step(struct frame *f, struct request *req, const struct answer *a)
{
	struct guarded_exec *x = f->owner; /* `f` goes with the request */
	if (exec_end_wait(x, req, a)) exec_go_on(x);
}

/* The refused EXEC has ended the watch, so only the client can try again. Libraries do that after
 * nil. */
static void exec_on_writable(struct frame *f, struct request *req, const struct answer *a)
{
	struct guarded_exec *x = f->owner;
	if (exec_end_wait(x, req, a)) exec_finish(x, resp_no_result(x->guard->via.dialect));
}

/* The connection that watches keys has no retry queue. So a write without effect waits in the place
 * of the transaction, until the primary takes writes and a replica confirms them. */
static void exec_await_replica(struct guarded_exec *x,
			       void (*reply)(struct frame *, struct request *,
					     const struct answer *))
{
	const struct exec_part unwatched = { .leaf = x->parts[x->now].leaf };
	exec_send(x, &unwatched, x->guard, RESP_PERSIST, SLICE(RESP_REQUEST_PERSIST_COPIES), reply);
}

static void exec_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct guarded_exec *x = f->owner;
	struct core *core = &x->guard->worker->core;
	struct exec_part *p = &x->parts[x->now];
	struct slice result = { 0 };
	struct scratch why = { 0 };
	struct resp_cursor values;
	replica_readers_on_reply(core, req);
	if (a->err == ERR_NO_REPLICAS && p->watched && !x->has_run) {
		request_drop(core, req);
		exec_await_replica(x, exec_on_writable);
		return;
	}
	if (!a->err) result = resp_exec_result(req->sent, a->bytes);
	/* The keys may change at the next primary, where nobody watches them. */
	if ((a->err == ERR_READONLY || guard_is_turned_away(req, a)) && p->watched && !x->has_run) {
		result = resp_no_result(x->guard->via.dialect);
	} else if (a->err) {
		codec_resp.encode_failure(req->info, a->err, a->server, x->pool->spec->on_error, 0,
					  &why);
		result = scratch_slice(&why);
	}
	bool over = false;
	if (resp_enter(result, &values) && values.left == p->commands + p->has_preface) {
		if (p->has_preface) resp_next(&values);
		scratch_puts(&p->reply, values.bytes);
		x->has_run |= p->commands > 0;
		if (p->watched && x->guard->count > 0)
			guard_find(x->guard, p->leaf)->has_ended = true;
	} else {
		over = exec_fail(x, result);
	}
	scratch_fini(&why);
	request_drop(core, req);
	if (!over) exec_go_on(x);
}

/* First the servers that only watch, then those that watch and run, then the others. Among
 * equals, the late parts come last. */
static bool exec_choose(struct guarded_exec *x)
{
	enum { NO_RANK = 6 };
	int least = NO_RANK;
	for (uint32_t i = 0; i < x->part_count; i++) {
		const struct exec_part *p = &x->parts[i];
		int rank = 2 * (!p->watched ? 2 : p->commands > 0) + p->is_late;
		if (p->sent || rank >= least) continue;
		least = rank;
		x->now = i;
	}
	return least < NO_RANK;
}

/* Whose connection watches the keys of this part. */
static const struct guard *exec_guard_of(const struct guarded_exec *x, const struct exec_part *p)
{
	return p->on_spare ? x->spare : x->guard;
}

/* Its connection was lost since EXEC came. A new one would watch nothing. */
static bool exec_has_lost(const struct guarded_exec *x, const struct exec_part *p)
{
	const struct guard *g = exec_guard_of(x, p);
	return p->watched && guard_has_lost(g, guard_find(g, p->leaf));
}

/* A watched key has changed, or may have. No server has run anything. */
static void exec_refuse(struct guarded_exec *x)
{
	exec_finish(x, resp_no_result(x->guard->via.dialect));
}

/* A server without CLIENT INFO tells only by EXEC whether a key has changed, and EXEC ends the
 * watch. So a spare lane begins to watch the same keys, and then the client's lane runs an empty
 * transaction. If that succeeds, no key has changed so far, and the spare lane runs the part. The
 * keys are watched all the time. */

static void exec_on_empty(struct frame *f, struct request *req, const struct answer *a)
{
	struct guarded_exec *x = f->owner;
	const bool has_run =
	    !a->err && slice_eq(resp_exec_result(req->sent, a->bytes), SLICE(RESP_EMPTY_ARRAY));
	request_drop(&x->guard->worker->core, req);
	x->parts[x->asking].on_spare = true;
	if (has_run) exec_go_on(x);
	else exec_refuse(x);
}

static void exec_on_spare_watching(struct frame *f, struct request *req, const struct answer *a)
{
	struct guarded_exec *x = f->owner;
	const struct exec_part *p = &x->parts[x->asking];
	const bool watches = !a->err && a->kind != REPLY_ERROR;
	request_drop(&x->guard->worker->core, req);
	if (!watches || exec_has_lost(x, p)) exec_refuse(x);
	else
		exec_send(x, p, x->guard, RESP_TRANSACTION,
			  SLICE(RESP_REQUEST_MULTI RESP_REQUEST_EXEC), exec_on_empty);
}

static void exec_take_spare(struct guarded_exec *x)
{
	struct guard *spare = x->spare = xcalloc(1, sizeof(*spare));
	spare->worker = x->guard->worker;
	spare->exec = x;
	spare->lane = own_lanes_lend_spare(spare->worker, spare);
	spare->via = dest_own_choice(spare->lane, x->guard->via.dialect);
}

static void exec_watch_on_spare(struct guarded_exec *x)
{
	const struct exec_part *p = &x->parts[x->asking];
	const struct guarded_server *s = guard_find(x->guard, p->leaf);
	struct scratch text = { 0 };
	if (x->guard->lacks_keys) {
		exec_refuse(x);
		return;
	}
	if (!x->spare) exec_take_spare(x);
	resp_put_head(&text, '*', 1 + (uint64_t)s->key_count);
	resp_put_bulk(&text, SLICE("WATCH"));
	scratch_puts(&text, scratch_slice(&s->keys));
	guard_add(x->spare, p->leaf, s->dest);
	exec_send(x, p, x->spare, RESP_WATCH, scratch_slice(&text), exec_on_spare_watching);
	guard_find(x->spare, p->leaf)->conn = dest_own_conn(s->dest, x->spare->via);
	scratch_fini(&text);
}

static void exec_on_info(struct frame *f, struct request *req, const struct answer *a)
{
	struct guarded_exec *x = f->owner;
	/* Since Redis 6.2 the flag 'd' says that a watched key has changed. */
	const struct slice flags = client_list_field(a->err ? SLICE("") : a->bytes, "flags");
	const bool has_told = flags.p != NULL;
	const bool may_have_changed = a->err || (has_told && memchr(flags.p, 'd', flags.n) != NULL);
	request_drop(&x->guard->worker->core, req);
	if (may_have_changed) exec_refuse(x);
	else if (has_told) exec_go_on(x);
	else exec_watch_on_spare(x);
}

/* Before the first server runs anything: is another one going to refuse its part, as a key has
 * changed there? False: all were asked. */
static bool exec_ask_others(struct guarded_exec *x)
{
	for (uint32_t i = 0; i < x->part_count; i++) {
		struct exec_part *p = &x->parts[i];
		if (!p->watched || p->sent || i == x->now) continue;
		if (exec_has_lost(x, p)) {
			exec_refuse(x);
			return true;
		}
		if (p->asked) continue;
		p->asked = true;
		x->asking = i;
		exec_send(x, p, x->guard, RESP_CLIENT_INFO, SLICE(RESP_REQUEST_CLIENT_INFO),
			  exec_on_info);
		return true;
	}
	return false;
}

static void exec_go_on(struct guarded_exec *x)
{
	if (!exec_choose(x)) {
		exec_finish(x, (struct slice){ 0 });
		return;
	}
	struct exec_part *p = &x->parts[x->now];
	if (p->watched && p->commands > 0 && !x->has_run && !x->has_waited &&
	    dest_replica_lags(guard_find(x->guard, p->leaf)->dest)) {
		x->has_waited = true;
		exec_await_replica(x, exec_on_replica_in_step);
		return;
	}
	if (p->commands > 0 && !x->has_run && exec_ask_others(x)) return;
	p->sent = true;
	if (exec_has_lost(x, p)) {
		if (!exec_fail(x, resp_no_result(x->guard->via.dialect))) exec_go_on(x);
		return;
	}
	scratch_puts(&p->text, resp_exec);
	exec_send(x, p, exec_guard_of(x, p), RESP_TRANSACTION, scratch_slice(&p->text),
		  exec_on_answer);
}

/* Give each command to the server of its keys. NULL: done; else the answer to EXEC. */
static const char *exec_assign(struct guarded_exec *x, const struct route *entry, struct slice text)
{
	struct core *core = &x->guard->worker->core;
	struct parser p = { .learnt = core->parser.learnt };
	struct command cmd;
	const char *wrong = NULL;
	bool is_allowed = true;
	for (uint32_t i = 0; i < x->guard->count; i++) exec_find_part(x, x->guard->servers[i].leaf);
	resp_next_command(&p, &entry->pool->limits, &text, &cmd); /* MULTI */
	while (!wrong && resp_next_command(&p, &entry->pool->limits, &text, &cmd)) {
		assert(x->parts); /* a watched key has made one */
		const struct route *leaf = x->parts[0].leaf;
		is_allowed &= resp_may_be_queued(cmd.info);
		for (uint32_t i = 0; i < cmd.key_count && !wrong; i++) {
			const struct route *at =
			    dual_locate_owner(entry, command_key(&cmd, i), &core->rng);
			if (i > 0 && at != leaf) wrong = transaction_watched_cross_slot(x->pool).p;
			leaf = at;
		}
		uint32_t part = exec_find_part(x, leaf);
		if (cmd.info->id == RESP_SELECT)
			guard_forget_database(x->guard, x->guard->servers[0].dest);
		x->parts[part].commands++;
		x->parts[part].is_late |= late_parts_announces(cmd.info);
		all_put_command(entry->pool, cmd.info, cmd.head, &x->parts[part].text);
		x->part_of = xreallocarray(x->part_of, x->command_count + 1, sizeof(uint32_t));
		x->part_of[x->command_count++] = part;
	}
	parser_fini(&p);
	if (!wrong && (text.n > 0 || !is_allowed))
		wrong = "-EXECABORT Transaction discarded because the pool no longer allows one of "
			"its commands\r\n";
	/* Nor may a key change on one server while another runs the commands. */
	if (!wrong && x->command_count > 0 && x->part_count > 1 &&
	    x->pool->spec->transactions != TRANSACTIONS_PER_SERVER)
		wrong = transaction_watched_cross_slot(x->pool).p;
	return wrong;
}

/* Keys that belong together are apart while their slices change hands one by one. Libraries repeat
 * a transaction after nil. */
static bool may_be_apart_for_now(const struct server_pool *pool, const char *wrong)
{
	return wrong == transaction_watched_cross_slot(pool).p && pool->in_transition &&
	       !transition_is_whole(&pool->spec->transition->rules);
}

void run_guarded(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct guard *g = c->guard;
	if (guard_is_torn(g)) {
		const struct slice error = scratch_slice(&g->fetch.error);
		client_say(c, cmd->info, error.n > 0 ? error : resp_no_result(c->session.resp));
		return;
	}
	struct guarded_exec *x = xcalloc(1, sizeof(*x));
	*x = (struct guarded_exec){
		.guard = g, .pool = entry->pool, .lane = c->id, .view = c->worker->core.view
	};
	x->view->refs++;
	struct transaction *t = transaction_of(c);
	const char *wrong = exec_assign(x, entry, transaction_text_to_run(c, entry));
	if (wrong) {
		client_say(c, cmd->info,
			   may_be_apart_for_now(entry->pool, wrong)
			       ? resp_no_result(c->session.resp)
			       : slice_of(wrong));
		exec_free(x);
		return;
	}
	x->req = client_request(c, entry, cmd, NULL);
	transaction_expect_results(x->req, entry, t);
	g->exec = x;
	exec_go_on(x);
}
