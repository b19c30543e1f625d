#include "agent/store/store.h"

#include <stdlib.h>

#include "agent/store/store_backend.h"
#include "common/base/memory.h"

uint64_t store_call_count(const struct store *s)
{
	return s->call_count;
}

bool store_has_answered(const struct store *s, uint64_t count)
{
	const struct store_call *c;
	TAILQ_FOREACH (c, &s->pending, entry)
		if (c->number < count) return false;
	TAILQ_FOREACH (c, &s->finished, entry)
		if (c->number < count) return false;
	return true;
}

const char *store_rc_text(enum store_rc rc)
{
	switch (rc) {
	case STORE_OK: return "ok";
	case STORE_NO_NODE: return "no such node";
	case STORE_NODE_EXISTS: return "the node exists already";
	case STORE_BAD_VERSION: return "somebody else has changed it";
	case STORE_NOT_EMPTY: return "the node has children";
	case STORE_AWAY: return "no connection";
	case STORE_BUSY: return "too many concurrent writes; nothing was written";
	case STORE_REFUSED: return "no permission";
	case STORE_TOO_LARGE: return "too large";
	case STORE_INVALID: return "invalid argument";
	case STORE_FULL: return "out of space: the tree's quota or its disk is full";
	}
	return "unknown error";
}

enum { CLOSING_ROUNDS_MAX = 16 };

void store_free(struct store **s)
{
	if (!*s) return;
	store_calls_fail(*s);
	(*s)->is_closed = true;
	(*s)->ops->free(*s);
	/* What the last callbacks have begun; each of these may begin another call. */
	for (int i = 0; i < CLOSING_ROUNDS_MAX; i++) store_calls_fail(*s);
	io_timer_stop(&(*s)->later);
	free(*s);
	*s = NULL;
}

/* --- what callers ask ---------------------------------------------------------------------- */

/* A call with what all have in common; an impossible one is finished already: NULL. */
static struct store_call *store_ask(struct store *s, enum store_op op, const char *path,
				    struct store_call what)
{
	if (*path == '/') path++;
	bool writes = op == STORE_PUT || op == STORE_CREATE || op == STORE_DELETE;
	bool ok = store_path_ok(path) && (*path || !writes);
	struct store_call *c = store_call_new(s, op, ok ? path : "");
	c->watch = what.watch;
	c->flags = what.flags;
	c->version = what.version;
	c->fn = what.fn;
	c->ctx = what.ctx;
	if (!ok) {
		store_call_finish(s, c, STORE_INVALID);
		return NULL;
	}
	if (what.input_bytes > STORE_DATA_MAX) {
		store_call_finish(s, c, STORE_TOO_LARGE);
		return NULL;
	}
	c->input = xmalloc(what.input_bytes + 1);
	if (what.input_bytes) memcpy(c->input, what.input, what.input_bytes);
	c->input_bytes = what.input_bytes;
	return c;
}

static void store_start(struct store *s, struct store_call *c)
{
	if (c && s->is_closed) store_call_finish(s, c, STORE_AWAY);
	else if (c) s->ops->start(s, c);
}

void store_get(struct store *s, const char *path, bool watch, store_data_fn fn, void *ctx)
{
	struct store_call what = { .watch = watch, .fn.data = fn, .ctx = ctx };
	store_start(s, store_ask(s, STORE_GET, path, what));
}

void store_list(struct store *s, const char *path, bool watch, store_list_fn fn, void *ctx)
{
	struct store_call what = { .watch = watch, .fn.list = fn, .ctx = ctx };
	store_start(s, store_ask(s, STORE_LIST, path, what));
}

void store_put(struct store *s, const char *path, struct slice data, int32_t version,
	       store_done_fn fn, void *ctx)
{
	struct store_call what = { .version = version, .fn.done = fn, .ctx = ctx };
	what.input = (char *)data.p;
	what.input_bytes = data.n;
	store_start(s, store_ask(s, STORE_PUT, path, what));
}

void store_create(struct store *s, const char *path, struct slice data, uint32_t flags,
		  store_done_fn fn, void *ctx)
{
	struct store_call what = { .flags = flags, .fn.done = fn, .ctx = ctx };
	what.input = (char *)data.p;
	what.input_bytes = data.n;
	store_start(s, store_ask(s, STORE_CREATE, path, what));
}

void store_delete(struct store *s, const char *path, int32_t version, store_done_fn fn, void *ctx)
{
	struct store_call what = { .version = version, .fn.done = fn, .ctx = ctx };
	store_start(s, store_ask(s, STORE_DELETE, path, what));
}

void store_sync(struct store *s, store_done_fn fn, void *ctx)
{
	struct store_call what = { .fn.done = fn, .ctx = ctx };
	store_start(s, store_ask(s, STORE_SYNC, "", what));
}

static void store_start_any_name(struct store *s, enum store_op op, const char *path,
				 struct store_call what)
{
	const bool fits = strlen(path) < STORE_PATH_MAX;
	struct store_call *c = store_call_new(s, op, fits ? path : "");
	c->fn = what.fn;
	c->ctx = what.ctx;
	if (fits) store_start(s, c);
	else store_call_finish(s, c, STORE_INVALID);
}

void store_get_access(struct store *s, const char *path, store_done_fn fn, void *ctx)
{
	store_start_any_name(s, STORE_GET_ACCESS, path,
			     (struct store_call){ .fn.done = fn, .ctx = ctx });
}

void store_restrict(struct store *s, const char *path, store_done_fn fn, void *ctx)
{
	store_start_any_name(s, STORE_RESTRICT, path,
			     (struct store_call){ .fn.done = fn, .ctx = ctx });
}

void store_list_any(struct store *s, const char *path, store_list_fn fn, void *ctx)
{
	store_start_any_name(s, STORE_LIST, path, (struct store_call){ .fn.list = fn, .ctx = ctx });
}
