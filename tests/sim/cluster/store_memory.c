#include "tests/sim/cluster/store_memory.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/store/store_backend.h"
#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/memory.h"

enum { ANSWER_MIN_US = 200, ANSWER_SPREAD_US = 300 };

struct session;

struct node {
	char *path, *data;
	size_t bytes;
	struct store_stat stat;
	const struct session *owner; /* of an ephemeral node; NULL: none */
	uint64_t next_number;	     /* of sequential children           */
	UT_hash_handle hh;
};

struct watch {
	LIST_ENTRY(watch) link;
	bool children;
	bool fired;
	char path[STORE_PATH_MAX];
};

struct session {
	struct store store; /* first: store_free() frees it */
	struct memory_tree *tree;
	LIST_ENTRY(session) link;
	LIST_HEAD(, watch) watches;
	uint32_t session_ms;
	bool connected, expired;
	struct io_timer work;	/* on the loop of its owner */
	struct io_timer expiry; /* on the tree's            */
};

struct memory_tree {
	struct io_loop *loop;
	struct node *nodes; /* by path; the root has none */
	int64_t zxid;
	LIST_HEAD(, session) sessions;
	void (*on_change)(void *ctx, const char *path, struct slice data);
	void *ctx;
};

/* --- watches ------------------------------------------------------------------------------- */

static void session_wake(struct session *s)
{
	if (!io_timer_armed(&s->work))
		io_timer_set(&s->work, ANSWER_MIN_US + random_below(ANSWER_SPREAD_US));
}

static void tree_fire(struct memory_tree *t, const char *path, bool children)
{
	struct session *s;
	struct watch *w;
	LIST_FOREACH (s, &t->sessions, link) {
		LIST_FOREACH (w, &s->watches, link) {
			if (w->fired || w->children != children || strcmp(w->path, path) != 0)
				continue;
			w->fired = true;
			if (s->connected) session_wake(s);
		}
	}
}

static void session_watch(struct session *s, const char *path, bool children)
{
	struct watch *w;
	LIST_FOREACH (w, &s->watches, link) {
		if (!w->fired && w->children == children && strcmp(w->path, path) == 0) return;
	}
	w = calloc(1, sizeof(*w));
	if (!w) abort();
	w->children = children;
	snprintf(w->path, sizeof(w->path), "%s", path);
	LIST_INSERT_HEAD(&s->watches, w, link);
}

static void session_tell_watches(struct session *s)
{
	struct watch *w, *next;
	LIST_FOREACH_SAFE (w, &s->watches, link, next) {
		if (!w->fired) continue;
		LIST_REMOVE(w, link);
		s->store.events.on_change(s->store.events.ctx, w->path);
		free(w);
	}
}

static void session_forget_watches(struct session *s)
{
	struct watch *w;
	while ((w = LIST_FIRST(&s->watches))) {
		LIST_REMOVE(w, link);
		free(w);
	}
}

/* --- nodes --------------------------------------------------------------------------------- */

static struct node *node_find(const struct memory_tree *t, const char *path)
{
	struct node *n;
	HASH_FIND_STR(t->nodes, path, n);
	return n;
}

static void parent_of(const char *path, char out[STORE_PATH_MAX])
{
	const char *slash = strrchr(path, '/');
	snprintf(out, STORE_PATH_MAX, "%.*s", slash ? (int)(slash - path) : 0, path);
}

/* The name of `n` if it is a child of `path`. */
static const char *child_name(const struct node *n, const char *path)
{
	size_t length = strlen(path);
	const char *name = n->path;
	if (length && (strncmp(name, path, length) != 0 || name[length] != '/')) return NULL;
	if (length) name += length + 1;
	return strchr(name, '/') ? NULL : name;
}

static uint32_t node_children(const struct memory_tree *t, const char *path)
{
	uint32_t count = 0;
	for (const struct node *n = t->nodes; n; n = n->hh.next)
		if (child_name(n, path)) count++;
	return count;
}

static void node_stat(const struct session *s, const struct node *n, struct store_stat *out)
{
	*out = n->stat;
	out->mine = n->owner && n->owner == s;
	out->children = node_children(s->tree, n->path);
}

static void node_set(struct memory_tree *t, struct node *n, struct slice data)
{
	char *copy = malloc(data.n + 1);
	if (!copy) abort();
	if (data.n) memcpy(copy, data.p, data.n);
	copy[data.n] = 0;
	free(n->data);
	n->data = copy;
	n->bytes = data.n;
	n->stat.mzxid = ++t->zxid;
	if (t->on_change) t->on_change(t->ctx, n->path, (struct slice){ copy, data.n });
	tree_fire(t, n->path, false);
}

static struct node *node_add(struct memory_tree *t, const char *path, struct slice data)
{
	char parent[STORE_PATH_MAX];
	struct node *n = calloc(1, sizeof(*n));
	if (!n || !(n->path = strdup(path))) abort();
	HASH_ADD_KEYPTR(hh, t->nodes, n->path, strlen(n->path), n);
	node_set(t, n, data);
	n->stat.czxid = n->stat.mzxid;
	parent_of(path, parent);
	tree_fire(t, parent, true);
	tree_fire(t, path, true);
	return n;
}

static void node_remove(struct memory_tree *t, struct node *n)
{
	char parent[STORE_PATH_MAX];
	t->zxid++;
	HASH_DEL(t->nodes, n);
	if (t->on_change) t->on_change(t->ctx, n->path, (struct slice){ 0 });
	parent_of(n->path, parent);
	tree_fire(t, n->path, false);
	tree_fire(t, n->path, true);
	tree_fire(t, parent, true);
	free(n->path);
	free(n->data);
	free(n);
}

static void node_add_parents(struct memory_tree *t, const char *path)
{
	char parent[STORE_PATH_MAX];
	parent_of(path, parent);
	if (!*parent || node_find(t, parent)) return;
	node_add_parents(t, parent);
	node_add(t, parent, SLICE(""));
}

/* --- calls --------------------------------------------------------------------------------- */

static enum store_rc call_get(struct session *s, struct store_call *c)
{
	const struct node *n = node_find(s->tree, c->path);
	if (c->watch) session_watch(s, c->path, false);
	if (!n) return *c->path ? STORE_NO_NODE : STORE_OK;
	node_stat(s, n, &c->stat);
	c->data = malloc(n->bytes + 1);
	if (!c->data) abort();
	memcpy(c->data, n->data, n->bytes + 1);
	c->data_bytes = n->bytes;
	return STORE_OK;
}

static enum store_rc call_list(struct session *s, struct store_call *c)
{
	if (c->watch) session_watch(s, c->path, true);
	if (*c->path && !node_find(s->tree, c->path)) return STORE_NO_NODE;
	c->names = calloc(node_children(s->tree, c->path) + 1, sizeof(*c->names));
	if (!c->names) abort();
	for (const struct node *n = s->tree->nodes; n; n = n->hh.next) {
		const char *name = child_name(n, c->path);
		if (name && !(c->names[c->name_count++] = strdup(name))) abort();
	}
	store_names_sort(c);
	return STORE_OK;
}

static enum store_rc call_put(struct session *s, struct store_call *c)
{
	struct node *n = node_find(s->tree, c->path);
	if (!n) return STORE_NO_NODE;
	if (c->version >= 0 && c->version != n->stat.version) return STORE_BAD_VERSION;
	n->stat.version++;
	node_set(s->tree, n, (struct slice){ c->input, c->input_bytes });
	node_stat(s, n, &c->stat);
	return STORE_OK;
}

static enum store_rc call_create(struct session *s, struct store_call *c)
{
	char parent[STORE_PATH_MAX], path[STORE_PATH_MAX + 16];
	if (c->flags & STORE_PARENTS) node_add_parents(s->tree, c->path);
	parent_of(c->path, parent);
	struct node *above = node_find(s->tree, parent);
	if (*parent && !above) return STORE_NO_NODE;
	if (above && above->owner) return STORE_INVALID;
	snprintf(path, sizeof(path), "%s", c->path);
	if ((c->flags & STORE_SEQUENTIAL) && above)
		snprintf(path, sizeof(path), "%s%010llu", c->path,
			 (unsigned long long)above->next_number++);
	if (node_find(s->tree, path)) return STORE_NODE_EXISTS;
	struct node *n = node_add(s->tree, path, (struct slice){ c->input, c->input_bytes });
	if (c->flags & STORE_EPHEMERAL) n->owner = s;
	node_stat(s, n, &c->stat);
	if (!(c->made = strdup(path))) abort();
	return STORE_OK;
}

static enum store_rc call_delete(struct session *s, struct store_call *c)
{
	struct node *n = node_find(s->tree, c->path);
	if (!n) return STORE_NO_NODE;
	if (c->version >= 0 && c->version != n->stat.version) return STORE_BAD_VERSION;
	if (node_children(s->tree, c->path)) return STORE_NOT_EMPTY;
	node_remove(s->tree, n);
	return STORE_OK;
}

static enum store_rc call_do(struct session *s, struct store_call *c)
{
	switch (c->op) {
	case STORE_GET: return call_get(s, c);
	case STORE_LIST: return call_list(s, c);
	case STORE_PUT: return call_put(s, c);
	case STORE_CREATE: return call_create(s, c);
	case STORE_DELETE: return call_delete(s, c);
	case STORE_SYNC: return STORE_OK;
	case STORE_GET_ACCESS:
	case STORE_RESTRICT: break;
	}
	return STORE_INVALID;
}

/* --- sessions ------------------------------------------------------------------------------ */

static void session_drop_nodes(struct session *s)
{
	struct node *n, *next;
	HASH_ITER (hh, s->tree->nodes, n, next) {
		if (n->owner == s) node_remove(s->tree, n);
	}
}

static void session_on_expiry(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct session *s = owner;
	s->expired = true;
	session_drop_nodes(s);
}

static void session_connect(struct session *s)
{
	bool anew = s->expired;
	s->connected = true;
	s->expired = false;
	io_timer_stop(&s->expiry);
	s->store.events.on_session(s->store.events.ctx, anew ? STORE_NEW_SESSION : STORE_CONNECTED);
}

/* What has changed is told before the answers that show it. */
static void session_on_work(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct session *s = owner;
	if (!s->connected) {
		session_connect(s);
		return;
	}
	session_tell_watches(s);
	const struct store_call *last = TAILQ_LAST(&s->store.pending, store_calls);
	for (struct store_call *c = NULL; last && c != last;) {
		c = TAILQ_FIRST(&s->store.pending);
		store_call_finish(&s->store, c, call_do(s, c));
	}
	store_run_finished(&s->store);
}

static void session_start(struct store *store, struct store_call *c)
{
	struct session *s = (struct session *)store;
	if (s->connected) session_wake(s);
	else store_call_finish(store, c, STORE_AWAY);
}

static void session_end(struct session *s)
{
	io_timer_stop(&s->work);
	io_timer_stop(&s->expiry);
	session_drop_nodes(s);
	session_forget_watches(s);
	LIST_REMOVE(s, link);
}

static void session_free(struct store *store)
{
	struct session *s = (struct session *)store;
	s->connected = false;
	session_end(s);
}

struct store *store_memory_new(struct memory_tree *t, struct io_loop *l, uint32_t session_ms,
			       const struct store_events *events)
{
	static const struct store_ops ops = { session_start, session_free };
	struct session *s = calloc(1, sizeof(*s));
	if (!s) abort();
	store_init(&s->store, &ops, l, events);
	s->tree = t;
	s->session_ms = session_ms;
	s->expired = true; /* the first is a new one */
	LIST_INIT(&s->watches);
	LIST_INSERT_HEAD(&t->sessions, s, link);
	io_timer_init(&s->work, l, session_on_work, s);
	io_timer_init(&s->expiry, t->loop, session_on_expiry, s);
	session_wake(s);
	return &s->store;
}

void store_memory_abandon(struct store *store)
{
	struct session *s = (struct session *)store;
	s->connected = false;
	io_timer_stop(&s->work);
	io_timer_set(&s->expiry, s->session_ms * 1000ull);
	session_forget_watches(s);
}

void store_memory_cut(struct store *store, bool cut)
{
	struct session *s = (struct session *)store;
	if (cut != s->connected) return;
	if (!cut) {
		session_wake(s);
		return;
	}
	store_memory_abandon(store);
	store_calls_fail(store);
	store->events.on_session(store->events.ctx, STORE_LOST);
}

/* --- the tree ------------------------------------------------------------------------------ */

struct memory_tree *
memory_tree_new(struct io_loop *l,
		void (*on_change)(void *ctx, const char *path, struct slice data), void *ctx)
{
	struct memory_tree *t = calloc(1, sizeof(*t));
	if (!t) abort();
	*t = (struct memory_tree){ .loop = l, .on_change = on_change, .ctx = ctx };
	LIST_INIT(&t->sessions);
	return t;
}

void memory_tree_free(struct memory_tree **t)
{
	struct session *s;
	struct node *n, *next;
	(*t)->on_change = NULL;
	while ((s = LIST_FIRST(&(*t)->sessions))) session_end(s);
	HASH_ITER (hh, (*t)->nodes, n, next) {
		node_remove(*t, n);
	}
	free(*t);
	*t = NULL;
}

void memory_tree_write(struct memory_tree *t, const char *path, const char *text)
{
	struct node *n = node_find(t, path);
	if (n) {
		n->stat.version++;
		node_set(t, n, slice_of(text));
		return;
	}
	node_add_parents(t, path);
	node_add(t, path, slice_of(text));
}

const char *memory_tree_read(const struct memory_tree *t, const char *path)
{
	const struct node *n = node_find(t, path);
	return n ? n->data : NULL;
}
