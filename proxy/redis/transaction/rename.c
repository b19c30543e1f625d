#include "proxy/redis/transaction/rename.h"

#include <unistd.h>
#include <xxhash.h>

#include "common/proto/redis/lua/scripts.h"
#include "proxy/redis/blocking/wait_request.h"
#include "proxy/redis/transaction/queued.h"
#include "proxy/routes/moving/dual_redis.h"
#include "proxy/session/holds.h"
#include "proxy/session/replies.h"

#define LOCK_MS "10000" /* the lock's TTL, so that it expires if its proxy dies */

enum {
	PATIENCE_US = 11000000, /* how long to wait while another rename has the lock */
	PAUSE_US = 2000,	/* the pause before a retry is 1 to 8 times this long */
	ROUNDS_MAX = 50,	/* the most attempts if the source key keeps changing */
};

enum rename_step {
	RENAME_READ,
	RENAME_WRITE,
	RENAME_REMOVE,
	RENAME_UNDO,
	/* Releases the lock. Afterwards the client gets rename.reply. If rename.reply is empty, the
	 * rename restarts instead. */
	RENAME_UNLOCK,
};

struct key_copy {
	struct scratch value, ttl;
};

struct rename {
	struct wait_sender sender;
	char *pool;
	struct request *req; /* the client's request, or NULL if the client has disconnected */
	uint16_t id;	     /* the client's command, as an enum resp_id */
	enum rename_step step;
	bool replaces;	  /* an existing target key may be overwritten */
	bool has_written; /* the target key has been written */
	bool may_undo;	  /* this rename has held the lock all the time */
	uint32_t rounds;
	uint64_t until_us;
	char token[20];
	struct scratch source, target; /* the names of the keys */
	struct scratch source_stamp, target_stamp;
	struct key_copy copy, old; /* the source key's value, and the target key's previous value */
	struct scratch reply;
	struct io_timer pause;
};

struct rename_state {
	struct request_state base;
	struct rename *rename; /* NULL once the rename has ended */
};

static void rename_send(struct rename *r);

/* --- the end ------------------------------------------------------------------------------- */

static void rename_free(struct rename *r)
{
	struct scratch *const all[] = { &r->source,	  &r->target,	  &r->source_stamp,
					&r->target_stamp, &r->copy.value, &r->copy.ttl,
					&r->old.value,	  &r->old.ttl,	  &r->reply };
	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) scratch_fini(all[i]);
	io_timer_stop(&r->pause);
	free(r->pool);
	free(r);
}

static void rename_on_client_gone(struct request_state *state)
{
	struct rename *r = ((struct rename_state *)state)->rename;
	if (!r) return;
	r->req = NULL;
	if (io_timer_armed(&r->pause)) rename_free(r);
}

static void rename_tell(struct rename *r, const struct answer *a)
{
	struct core *core = &r->sender.worker->core;
	struct request *req = r->req;
	const struct route *root = core->view ? view_pool_root(core->view, r->pool) : NULL;
	if (req) ((struct rename_state *)req->state)->rename = NULL;
	if (req && root && root->pool->codec->protocol == PROTOCOL_REDIS) {
		request_enter_view(req, root->pool, core->view);
		client_end_walk(req, a);
	} else if (req) {
		client_close(req->bottom.owner); /* its pool is gone */
	}
	rename_free(r);
}

static void rename_say(struct rename *r, struct slice text)
{
	rename_tell(r, &(struct answer){ .bytes = text,
					 .kind = resp_is_error(text) ? REPLY_ERROR : REPLY_HIT });
}

static void keep(struct scratch *to, struct slice text)
{
	scratch_clear(to);
	scratch_puts(to, text);
}

static void rename_go(struct rename *r, enum rename_step step)
{
	r->step = step;
	rename_send(r);
}

/* Releases the lock, and then gives the client `reply`. If `reply` is empty, the rename restarts
 * instead. COPY holds no lock. */
static void rename_unlock(struct rename *r, struct slice reply)
{
	keep(&r->reply, reply);
	if (r->id == RESP_COPY) rename_say(r, scratch_slice(&r->reply));
	else rename_go(r, RENAME_UNLOCK);
}

static const struct slice in_part =
    SLICE("-UNCONFIRMED the rename has run in part: the target key is written, and the source key "
	  "may still exist\r\n");

static void rename_undo(struct rename *r, struct slice reply)
{
	keep(&r->reply, reply);
	if (r->may_undo) rename_go(r, RENAME_UNDO);
	else rename_unlock(r, in_part);
}

static void rename_on_pause(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	rename_send(owner);
}

/* Send `step` after a random pause, so that renames which block each other do not keep
 * colliding. */
static void rename_wait(struct rename *r, enum rename_step step)
{
	const uint64_t now_us = core_now(&r->sender.worker->core);
	r->step = step;
	if (r->req && now_us < r->until_us)
		io_timer_set(&r->pause,
			     PAUSE_US * (1 + XXH3_64bits_withSeed(r->token, 16, now_us) % 8));
	else if (r->has_written) rename_unlock(r, in_part);
	else rename_say(r, SLICE("-TRYAGAIN another rename uses one of these keys\r\n"));
}

/* --- answers ------------------------------------------------------------------------------- */

static struct slice next_text(struct slice *values)
{
	return values->n > 0 ? resp_text(resp_next_value(values)) : SLICE("");
}

static struct slice reply_of_success(const struct rename *r)
{
	return r->id == RESP_RENAME ? SLICE("+OK\r\n") : SLICE(":1\r\n");
}

static void rename_on_source(struct rename *r, struct slice word, struct slice values)
{
	const struct slice no_key =
	    r->id == RESP_COPY ? SLICE(":0\r\n") : SLICE("-ERR no such key\r\n");
	const bool had_lock = slice_eq(next_text(&values), SLICE("1"));
	r->may_undo = !r->has_written || (r->may_undo && had_lock);
	if (slice_eq(word, SLICE("done"))) {
		rename_say(r, reply_of_success(r));
	} else if (slice_eq(word, SLICE("missing"))) {
		if (r->has_written) rename_undo(r, no_key);
		else rename_say(r, no_key);
	} else if (!slice_eq(word, SLICE("value"))) {
		if (r->has_written) rename_say(r, in_part);
		else rename_wait(r, RENAME_READ);
	} else if (r->has_written && ++r->rounds == ROUNDS_MAX) {
		rename_undo(r, SLICE("-TRYAGAIN the source key keeps changing\r\n"));
	} else {
		keep(&r->copy.value, next_text(&values));
		keep(&r->copy.ttl, next_text(&values));
		keep(&r->source_stamp, next_text(&values));
		rename_go(r, RENAME_WRITE);
	}
}

static void rename_on_target(struct rename *r, struct slice word, struct slice values)
{
	if (!slice_eq(word, SLICE("done"))) {
		const bool exists = slice_eq(word, SLICE("differs"));
		rename_unlock(r, r->has_written ? in_part : exists ? SLICE(":0\r\n") : SLICE(""));
	} else if (r->id == RESP_COPY) {
		rename_say(r, reply_of_success(r));
	} else if (r->step == RENAME_UNDO) {
		rename_go(r, RENAME_UNLOCK);
	} else {
		keep(&r->target_stamp, next_text(&values));
		if (!r->has_written) {
			keep(&r->old.value, next_text(&values));
			keep(&r->old.ttl, next_text(&values));
		}
		r->has_written = true;
		rename_go(r, RENAME_REMOVE);
	}
}

static void rename_on_failure(struct rename *r, const struct answer *a)
{
	if (r->has_written && answer_says_try_again(a->err, a->bytes)) {
		rename_wait(r, r->step);
	} else if (r->has_written) {
		rename_unlock(r, in_part);
	} else if (r->step == RENAME_READ || r->id == RESP_COPY) {
		rename_tell(r, a);
	} else {
		struct scratch text = { 0 };
		if (a->err)
			codec_resp.encode_failure(&resp_command_at(r->id)->op, a->err, a->server,
						  ON_ERROR_ERROR, 1, &text);
		rename_unlock(r, a->err ? scratch_slice(&text) : a->bytes);
		scratch_fini(&text);
	}
}

static void rename_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct rename *r = f->owner;
	struct worker *w = r->sender.worker;
	struct answer whole = *a;
	struct buf *joined = answer_join(&w->core, &whole);
	struct slice values = resp_elements(whole.bytes);
	if (w->stopping) {
		rename_tell(r, &(struct answer){ .err = ERR_SHUTDOWN });
	} else if (r->step == RENAME_UNLOCK) {
		if (r->reply.n > 0) rename_say(r, scratch_slice(&r->reply));
		else rename_wait(r, RENAME_READ);
	} else if (a->err || a->kind == REPLY_ERROR) {
		rename_on_failure(r, &whole);
	} else if (values.n == 0) {
		rename_on_failure(r, &(struct answer){ .err = ERR_DESYNC });
	} else {
		const struct slice word = next_text(&values);
		if (r->step == RENAME_READ || r->step == RENAME_REMOVE)
			rename_on_source(r, word, values);
		else rename_on_target(r, word, values);
	}
	if (joined) buf_unref(joined);
	wait_request_drop(w, req);
}

/* --- requests ------------------------------------------------------------------------------ */

/* Set the arguments of EVAL after the number of keys. Returns how many there are. */
static uint32_t put_arguments(const struct rename *r, struct slice *argv)
{
	const bool is_copy = r->id == RESP_COPY;
	if (r->step != RENAME_WRITE && r->step != RENAME_UNDO) {
		argv[0] = scratch_slice(&r->source);
		argv[1] = is_copy ? SLICE("") : slice_of(r->token);
		argv[2] = r->step == RENAME_UNLOCK ? SLICE("0") : SLICE(LOCK_MS);
		argv[3] = r->step == RENAME_REMOVE ? scratch_slice(&r->source_stamp) : SLICE("");
		return 4;
	}
	const struct key_copy *copy = r->step == RENAME_UNDO ? &r->old : &r->copy;
	argv[0] = scratch_slice(&r->target);
	argv[1] = is_copy ? SLICE("COPY") : SLICE("RENAME");
	argv[2] = r->replaces && !r->has_written ? SLICE("*") : scratch_slice(&r->target_stamp);
	argv[3] = scratch_slice(&copy->ttl);
	argv[4] = scratch_slice(&copy->value);
	return 5;
}

static void rename_send(struct rename *r)
{
	const bool at_target = r->step == RENAME_WRITE || r->step == RENAME_UNDO;
	struct slice argv[7] = { slice_of(at_target ? lua_rename_target : lua_rename_source),
				 SLICE("1") };
	const uint32_t argc = 2 + put_arguments(r, argv + 2);
	const struct wait_question q = { .id = RESP_EVAL,
					 .argv = argv,
					 .argc = argc,
					 .first_key = 2,
					 .key_count = 1,
					 .ends_with_client =
					     !r->has_written && r->step != RENAME_UNLOCK };
	const struct route *root = view_pool_root(r->sender.worker->core.view, r->pool);
	if (!wait_request_send_to(&r->sender, root, &q,
				  (struct frame){ .reply = rename_on_answer, .owner = r }))
		rename_tell(r, &(struct answer){ .err = ERR_NO_POOL });
}

/* --- beginning ----------------------------------------------------------------------------- */

bool rename_crosses_servers(const struct client_conn *c, const struct route *entry,
			    const struct op_info *info)
{
	return entry->pool->codec->protocol == PROTOCOL_REDIS &&
	       (info->id == RESP_RENAME || info->id == RESP_RENAMENX || info->id == RESP_COPY) &&
	       !c->session.in_transaction && transaction_splits_unwatched(entry) &&
	       entry->pool->spec->allow_scripts &&
	       /* Not in a Redis Cluster: the scripts' lock key may be in another slot. */
	       !entry->pool->slots;
}

static bool is_for_one_server(struct core *core, const struct route *entry,
			      const struct command *cmd)
{
	if (slice_eq(command_key(cmd, 0), command_key(cmd, 1))) return true;
	if (entry->pool->in_transition && !core->view->snapshot->fenced)
		return dual_redis_have_one_owner(entry, core->view, cmd);
	return route_locate(entry, command_key(cmd, 0), &core->rng) ==
	       route_locate(entry, command_key(cmd, 1), &core->rng);
}

bool client_rename(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct core *core = &c->worker->core;
	if (!rename_crosses_servers(c, entry, cmd->info) || is_for_one_server(core, entry, cmd))
		return false;
	for (uint32_t i = 3; i < cmd->argc; i++) {
		if (resp_is(cmd->argv[i], "replace")) continue;
		client_say(c, cmd->info, SLICE("-ERR syntax error\r\n"));
		return true;
	}
	struct rename *r = xcalloc(1, sizeof(*r));
	const uint64_t unique[] = { clock_wall_us(), (uint64_t)getpid(), (uintptr_t)r };
	snprintf(r->token, sizeof(r->token), "%016llx",
		 (unsigned long long)XXH3_64bits(unique, sizeof(unique)));
	r->sender = (struct wait_sender){ c->worker, c->listener, c->session.resp, c->id,
					  c->session.server_database };
	r->pool = xstrdup(entry->pool->spec->name);
	r->id = cmd->info->id;
	r->replaces = r->id == RESP_RENAME || cmd->argc > 3;
	r->until_us = core_now(core) + PATIENCE_US;
	keep(&r->source, command_key(cmd, 0));
	keep(&r->target, command_key(cmd, 1));
	io_timer_init(&r->pause, &core->loop, rename_on_pause, r);
	r->req = client_request(c, entry, cmd, NULL);
	struct rename_state *state =
	    request_new_state(r->req, sizeof(*state), rename_on_client_gone);
	state->rename = r;
	request_leave_view(r->req); /* a transition must not have to wait for the whole rename */
	c->holds |= HOLD_WALK;
	rename_send(r);
	return true;
}
