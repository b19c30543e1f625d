#include "proxy/redis/transaction/wait_replicas.h"

#include "common/model/pool/replication.h"
#include "common/proto/redis/redis_replies.h"
#include "proxy/redis/reply.h"
#include "proxy/redis/transaction/watch.h"
#include "proxy/routes/multi_all.h"
#include "proxy/server/base/retry_hooks.h"
#include "proxy/session/holds.h"
#include "proxy/session/replies.h"

/* Once the client's earlier requests are answered, each server gets a WAIT on an own lane. The
 * client does not say where it has written, so all servers are asked, one after the other, and the
 * least counts. A server is asked again and again for a short while, as a connection that is silent
 * for long would be given up. Each is asked once, also when the client's time is over, as replicas
 * need a moment to say what they have.
 *
 * The own lane has not carried the client's writes. Before Redis 7.2, WAIT covers all that the
 * server had done at the connection's last command. Since then it covers only what the server had
 * done at the connection's last change. So the lane first sends a command that counts as a change
 * and changes nothing: see enum replica_step.
 *
 * WAITAOF also counts whether the server itself has written all to its disk. Of both numbers the
 * least counts. */

enum { REPLICAS_STEP_MS = 50, OLD_VIEW_MS = 250 };

/* What a client waits for, and what a server says. */
struct replica_counts {
	int64_t local; /* WAITAOF: servers with all on their disk, 0 or 1; WAIT: 0 */
	int64_t replicas;
};

/* What one server is sent, in this order. A step that succeeds leads to STEP_WAIT. */
enum replica_step {
	STEP_VERSION, /* HELLO, which every user may send; enough before Redis 7.2 */
	STEP_RESTORE, /* FUNCTION RESTORE of nothing: no subscriber hears it, and it needs no key */
	STEP_PUBLISH, /* for a server that is full or refuses writes: hidden_channel.h */
	STEP_WAIT,
};

struct wait_replicas_state {
	struct request_state base;
	const struct route *entry;
	uint32_t server;
	enum replica_step step;
	bool is_old; /* the server knows neither HELLO nor FUNCTION */
	struct replica_counts wanted, least;
	uint32_t step_ms;	    /* for one question                    */
	uint64_t until_us;	    /* 0: for ever                         */
	uint64_t old_view_until_us; /* 0: the topology has not changed */
	bool watches;		    /* keys: it had its lane before, and keeps it */
};

struct leaf_search {
	const struct snapshot_view *view;
	uint32_t left;
	const struct route *found;
};

static void find_leaf(const struct route *leaf, void *ctx)
{
	struct leaf_search *s = ctx;
	/* A node that has just joined a Cluster has no replica, and none of the client's writes. */
	if (all_leaf_is_keyless(leaf) && !retry_has_tried(s->view->dests[leaf->leaf])) return;
	if (s->left-- == 0) s->found = leaf;
}

static struct wait_replicas_state *wait_replicas_state_of(const struct request *req)
{
	return (struct wait_replicas_state *)req->state;
}

static void replicas_end(struct request *req, const struct answer *a)
{
	struct client_conn *c = req->bottom.owner;
	if (c->guard) c->guard->carries_wait = false;
	/* guards_adopt() skips a guard during a WAIT, so it may have servers of an old topology. */
	if (c->guard && req->view != c->worker->core.view) guard_leave(c->guard);
	if (!wait_replicas_state_of(req)->watches) client_end_guard(c);
	req->via = lane_shared(c->session.resp);
	client_end_walk(req, a);
}

static void replicas_tell(struct request *req, struct replica_counts counts)
{
	struct scratch text = { 0 };
	if (req->info->id == RESP_WAITAOF) {
		resp_put_head(&text, '*', 2);
		scratch_printf(&text, ":%lld\r\n", (long long)counts.local);
	}
	scratch_printf(&text, ":%lld\r\n", (long long)counts.replicas);
	replicas_end(req, &(struct answer){ .bytes = scratch_slice(&text), .kind = REPLY_HIT });
	scratch_fini(&text);
}

/* A client that waits for no replica asks how many there are. They need a moment to confirm the
 * lane's own change, so the server must wait for them all the same. */
static int64_t replicas_to_await(const struct request *req, const struct dest *d)
{
	const int64_t wanted = wait_replicas_state_of(req)->wanted.replicas;
	return wanted > 0 || req->info->id == RESP_WAITAOF ? wanted
							   : d->server->spec->replicas.count;
}

/* The request of the current step. */
static void replicas_put_step(const struct request *req, const struct dest *d, struct scratch *out)
{
	/* The dump of no functions: RDB version 10, and its checksum. */
	const struct slice dump = SLICE("\x0a\x00\x5d\x9b\x5c\x40\x0f\x7f\xa2\xda");
	const struct wait_replicas_state *r = wait_replicas_state_of(req);
	switch (r->step) {
	case STEP_VERSION: scratch_puts(out, SLICE("HELLO\r\n")); break;
	case STEP_RESTORE:
		resp_put_command(out, RESP_WORDS(SLICE("FUNCTION"), SLICE("RESTORE"), dump));
		break;
	case STEP_PUBLISH:
		scratch_puts(out, SLICE("PUBLISH " REDIS_COPIES_CHANNEL " \"\"\r\n"));
		break;
	case STEP_WAIT:
		if (req->info->id == RESP_WAITAOF)
			scratch_printf(out, "WAITAOF %lld ", (long long)r->wanted.local);
		else scratch_puts(out, SLICE("WAIT "));
		scratch_printf(out, "%lld %u\r\n", (long long)replicas_to_await(req, d),
			       r->step_ms);
		break;
	}
}

/* The servers of the old topology have the client's writes. But a WAIT may last for ever, and
 * ring changes and ejections wait until no request uses that topology. */
static bool has_outlived_view(struct core *core, struct request *req)
{
	struct wait_replicas_state *r = wait_replicas_state_of(req);
	if (req->view == core->view) return false;
	if (r->old_view_until_us == 0) r->old_view_until_us = core_now(core) + OLD_VIEW_MS * 1000;
	return core_now(core) >= r->old_view_until_us;
}

static void replicas_ask(struct request *req)
{
	struct client_conn *c = req->bottom.owner;
	struct core *core = &c->worker->core;
	struct wait_replicas_state *r = wait_replicas_state_of(req);
	struct leaf_search s = { .view = req->view, .left = r->server };
	r->entry->type->each(r->entry, find_leaf, &s);
	struct guard *g = c->guard;
	if (!s.found || !g || g->lane == NO_LANE || has_outlived_view(core, req)) {
		/* All were asked; or the topology has changed, and nobody knows. */
		static const struct replica_counts none;
		replicas_tell(req, s.found ? none : r->least);
		return;
	}
	struct dest *d = req->view->dests[s.found->leaf];
	/* Note a lost connection now: a new one watches nothing, but may get the same pointer. */
	if (r->watches) g->broken = guard_is_torn(g);
	else guard_add(g, s.found, d);
	/* A new connection would wait for nothing. */
	if (r->step == STEP_WAIT && !dest_own_conn(d, g->via)) r->step = STEP_VERSION;
	scratch_clear(&core->text);
	replicas_put_step(req, d, &core->text);
	req->top = &req->bottom;
	req->deadline_us = 0;
	req->head = scratch_slice(&core->text);
	req->body = (struct slice){ 0 };
	req->via = g->via;
	route_send(s.found, req);
	if (!r->watches) guard_find(g, s.found)->conn = dest_own_conn(d, g->via);
}

/* What a server has said. False: it is an error. */
static bool replicas_read(struct slice reply, struct replica_counts *out)
{
	struct resp_cursor rest;
	*out = (struct replica_counts){ 0 };
	if (resp_integer(reply, &out->replicas)) return true;
	if (!resp_enter(reply, &rest) || rest.left != 2) return false;
	return resp_integer(resp_next(&rest), &out->local) &&
	       resp_integer(resp_next(&rest), &out->replicas);
}

/* `hello`: a server's reply to HELLO. False also if it names no version. */
static bool is_before_7_2(struct slice hello)
{
	const struct slice version = resp_text(resp_member(hello, SLICE("version")));
	return slice_begins(version, SLICE("6.")) || slice_begins(version, SLICE("7.0."));
}

/* The answer to a step before STEP_WAIT. */
static void replicas_on_step(struct request *req, const struct answer *a)
{
	static const struct slice refused =
	    SLICE("-ERR cannot wait for earlier writes: a server allows the pool's user neither "
		  "FUNCTION RESTORE nor PUBLISH on the channel " REDIS_COPIES_CHANNEL "\r\n");
	static const struct slice refused_by_node = SLICE(
	    "-ERR cannot wait for earlier writes: a node of the Cluster refuses FUNCTION "
	    "RESTORE; it is full, takes no writes, or does not allow it to the pool's user\r\n");
	struct wait_replicas_state *r = wait_replicas_state_of(req);
	const bool has_failed = a->kind == REPLY_ERROR;
	if (r->step == STEP_VERSION) {
		r->is_old = has_failed;
		r->step = is_before_7_2(a->bytes) ? STEP_WAIT : STEP_RESTORE;
	} else if (r->step == STEP_RESTORE && has_failed && req->pool->slots) {
		/* A Cluster passes PUBLISH on by its bus, so that would not count as a change. */
		replicas_end(req,
			     &(struct answer){ .bytes = refused_by_node, .kind = REPLY_ERROR });
		return;
	} else if (r->step == STEP_RESTORE) {
		r->is_old &= slice_begins(a->bytes, SLICE("-ERR unknown command"));
		r->step = has_failed ? STEP_PUBLISH : STEP_WAIT;
	} else if (has_failed && !r->is_old) {
		replicas_end(req, &(struct answer){ .bytes = refused, .kind = REPLY_ERROR });
		return;
	} else {
		r->step = STEP_WAIT;
	}
	replicas_ask(req);
}

static void replicas_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct core *core = &((struct client_conn *)f->owner)->worker->core;
	struct wait_replicas_state *r = wait_replicas_state_of(req);
	struct replica_counts now;
	/* A server that is busy or loads its data would refuse every step: the client gets its
	 * error. */
	const bool is_unfit = redis_must_ask_again(a->bytes);
	if (r->step != STEP_WAIT && !is_unfit && (!a->err || a->err == ERR_NO_REPLICAS)) {
		replicas_on_step(req, a);
		return;
	}
	if (a->err || !replicas_read(a->bytes, &now)) {
		replicas_end(req, a);
		return;
	}
	bool enough = now.local >= r->wanted.local && now.replicas >= r->wanted.replicas;
	if (enough || (r->until_us && core_now(core) >= r->until_us)) {
		if (r->server == 0 || now.local < r->least.local) r->least.local = now.local;
		if (r->server == 0 || now.replicas < r->least.replicas)
			r->least.replicas = now.replicas;
		r->server++;
		r->step = STEP_VERSION;
	}
	replicas_ask(req);
}

/* The arguments of WAIT or WAITAOF. NULL, or what is wrong with them. */
static const char *replicas_arguments(const struct command *cmd, struct replica_counts *wanted,
				      int64_t *ms)
{
	const bool both = cmd->info->id == RESP_WAITAOF;
	if ((both && !arg_integer(cmd->argv[1], &wanted->local)) ||
	    !arg_integer(cmd->argv[1 + both], &wanted->replicas))
		return "-ERR value is not an integer or out of range\r\n";
	if (wanted->local < 0 || wanted->local > 1)
		return "-ERR value is out of range, value must between 0 and 1\r\n";
	if (both && wanted->replicas < 0) return "-ERR value is out of range, must be positive\r\n";
	if (!arg_integer(cmd->argv[2 + both], ms))
		return "-ERR timeout is not an integer or out of range\r\n";
	return arg_timeout_error((long double)*ms);
}

void client_await_replicas(struct client_conn *c, const struct route *entry,
			   const struct command *cmd)
{
	struct core *core = &c->worker->core;
	struct wait_replicas_state r = { .entry = entry,
					 .step_ms = REPLICAS_STEP_MS,
					 .watches = c->guard != NULL };
	uint32_t timeout_ms = entry->pool->spec->timeout_ms;
	int64_t ms = 0;
	const char *wrong = replicas_arguments(cmd, &r.wanted, &ms);
	if (wrong) {
		client_say(c, cmd->info, slice_of(wrong));
		return;
	}
	if (timeout_ms && timeout_ms / 2 < r.step_ms) r.step_ms = 1 + timeout_ms / 2;
	if (ms > 0 && ms < r.step_ms) r.step_ms = (uint32_t)ms;
	const uint64_t timeout_us = arg_timeout_us((long double)ms);
	if (timeout_us > 0) r.until_us = core_now(core) + timeout_us;
	if (guard_of(c)->lane == NO_LANE && !r.watches) {
		client_end_guard(c);
		client_say(c, cmd->info, guard_denied);
		return;
	}
	c->guard->carries_wait = true;
	struct request *req = client_request(c, entry, cmd, NULL);
	c->holds |= HOLD_WALK;
	req->bottom.reply = replicas_on_answer;
	*(struct wait_replicas_state *)request_new_state(req, sizeof(r), NULL) = r;
	/* The client may have written to this server before it was ejected, or to its stand-in. */
	const char *ejected = all_unlisted_server(entry->pool);
	if (ejected) request_fail_later(core, req, ERR_TKO, ejected);
	else replicas_ask(req);
}
