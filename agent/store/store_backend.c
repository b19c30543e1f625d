#include "agent/store/store_backend.h"

#include <stdlib.h>

#include "common/base/memory.h"

static void store_call_tell(const struct store_call *c)
{
	switch (c->op) {
	case STORE_GET:
		c->fn.data(c->ctx, c->rc, (struct slice){ c->data ? c->data : "", c->data_bytes },
			   &c->stat);
		return;
	case STORE_LIST:
		c->fn.list(c->ctx, c->rc, (const char *const *)c->names, c->name_count);
		return;
	case STORE_PUT:
	case STORE_CREATE:
	case STORE_DELETE:
	case STORE_GET_ACCESS:
	case STORE_RESTRICT:
	case STORE_SYNC: c->fn.done(c->ctx, c->rc, &c->stat, c->made); return;
	}
}

static void store_call_free(struct store_call *c)
{
	for (uint32_t i = 0; i < c->name_count; i++) free(c->names[i]);
	free(c->names);
	free(c->input);
	free(c->data);
	free(c->made);
	free(c);
}

void store_run_finished(struct store *s)
{
	/* what callbacks start now waits for the next turn */
	struct store_calls now = TAILQ_HEAD_INITIALIZER(now);
	TAILQ_CONCAT(&now, &s->finished, entry);
	struct store_call *c;
	while ((c = TAILQ_FIRST(&now))) {
		TAILQ_REMOVE(&now, c, entry);
		store_call_tell(c);
		store_call_free(c);
	}
}

static void store_on_later(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	store_run_finished(owner);
}

void store_init(struct store *s, const struct store_ops *ops, struct io_loop *l,
		const struct store_events *events)
{
	s->ops = ops;
	s->events = *events;
	TAILQ_INIT(&s->pending);
	TAILQ_INIT(&s->finished);
	io_timer_init(&s->later, l, store_on_later, s);
}

struct store_call *store_call_new(struct store *s, enum store_op op, const char *path)
{
	struct store_call *c = xcalloc(1, sizeof(*c));
	c->number = s->call_count++;
	c->op = op;
	memcpy(c->path, path, strlen(path) + 1);
	c->version = STORE_ANY_VERSION;
	TAILQ_INSERT_TAIL(&s->pending, c, entry);
	return c;
}

void store_call_finish(struct store *s, struct store_call *c, enum store_rc rc)
{
	c->rc = rc;
	s->has_refused |= rc == STORE_REFUSED;
	TAILQ_REMOVE(&s->pending, c, entry);
	TAILQ_INSERT_TAIL(&s->finished, c, entry);
	if (!io_timer_armed(&s->later)) io_timer_set(&s->later, 0);
}

void store_call_run(struct store *s, struct store_call *c, enum store_rc rc)
{
	store_call_finish(s, c, rc);
	store_run_finished(s);
}

static int store_name_order(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

void store_names_sort(struct store_call *c)
{
	if (c->name_count) qsort(c->names, c->name_count, sizeof(*c->names), store_name_order);
}

void store_calls_fail(struct store *s)
{
	struct store_call *c;
	while ((c = TAILQ_FIRST(&s->pending))) store_call_finish(s, c, STORE_AWAY);
	store_run_finished(s);
}

bool store_path_ok(const char *path)
{
	if (!*path) return true;
	if (strlen(path) >= STORE_PATH_MAX) return false;
	for (const char *p = path;; p++) {
		if (*p == '/' || *p == '.' || *p == '\0') return false; /* at the start of a name */
		for (; *p && *p != '/'; p++) {
			if ((unsigned char)*p < 0x20 || *p == 0x7f) return false;
		}
		if (!*p) return true;
	}
}
