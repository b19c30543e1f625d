#include "agent/store/ephemeral.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"

enum { RETRY_US = 1000000 };

struct kept {
	char *path;
	struct keeper *keeper;
	char *data;
	size_t n;
	int64_t checked_at; /* see keeper_check() */
	bool ephemeral, wanted;
	bool founding; /* any content will do */
	bool there;    /* as far as we know, with the data and of this session */
	bool made;     /* it has been there since the session was last established */
	bool busy;     /* a write is under way            */
	bool again;    /* what is wanted changed during it */
	UT_hash_handle hh;
};

struct keeper {
	struct store *store;
	struct kept *kept;
	struct io_timer retry;
	bool connected;
};

static void kept_work(struct kept *x);

static void kept_free(struct kept *x)
{
	HASH_DEL(x->keeper->kept, x);
	free(x->path);
	free(x->data);
	free(x);
}

static void kept_done(struct kept *x, bool good)
{
	struct keeper *k = x->keeper;
	x->busy = false;
	bool again = x->again;
	x->again = false;
	if (good && !again) {
		x->there = x->made = x->wanted;
		if (!x->wanted) kept_free(x);
		return;
	}
	if (again && good) {
		x->there = false;
		kept_work(x);
		return;
	}
	x->there = false;
	if (!io_timer_armed(&k->retry)) io_timer_set(&k->retry, RETRY_US);
}

static void kept_on_deleted(void *ctx, enum store_rc rc, const struct store_stat *stat,
			    const char *path)
{
	(void)stat;
	(void)path;
	struct kept *x = ctx;
	bool gone = rc == STORE_OK || rc == STORE_NO_NODE;
	if (gone && x->wanted) {
		/* Another session's node stood in the way. */
		x->busy = false;
		x->again = false;
		kept_work(x);
		return;
	}
	kept_done(x, gone);
}

static void kept_on_put(void *ctx, enum store_rc rc, const struct store_stat *stat,
			const char *path)
{
	(void)stat;
	(void)path;
	kept_done(ctx, rc == STORE_OK);
}

static void kept_on_found(void *ctx, enum store_rc rc, struct slice data,
			  const struct store_stat *stat)
{
	struct kept *x = ctx;
	struct store *s = x->keeper->store;
	if (rc != STORE_OK) kept_done(x, false);
	else if (x->ephemeral && !stat->mine)
		store_delete(s, x->path, stat->version, kept_on_deleted, x);
	/* One that outlives sessions is written even so: its version says that we are back. */
	else if (x->founding ||
		 (x->ephemeral && data.n == x->n && memcmp(data.p, x->data, x->n) == 0))
		kept_done(x, true);
	else
		store_put(s, x->path, (struct slice){ x->data, x->n }, STORE_ANY_VERSION,
			  kept_on_put, x);
}

static void kept_on_created(void *ctx, enum store_rc rc, const struct store_stat *stat,
			    const char *path)
{
	(void)stat;
	(void)path;
	struct kept *x = ctx;
	if (rc == STORE_NODE_EXISTS) {
		store_get(x->keeper->store, x->path, false, kept_on_found, x);
		return;
	}
	if (rc != STORE_OK && rc != STORE_AWAY)
		log_warn("%s cannot be written: %s", x->path, store_rc_text(rc));
	kept_done(x, rc == STORE_OK);
}

static void kept_work(struct kept *x)
{
	struct store *s = x->keeper->store;
	if (x->busy) {
		x->again = true;
		return;
	}
	if (!x->keeper->connected) return;
	x->busy = true;
	if (!x->wanted) store_delete(s, x->path, STORE_ANY_VERSION, kept_on_deleted, x);
	else
		store_create(s, x->path, (struct slice){ x->data, x->n },
			     STORE_PARENTS | (x->ephemeral ? STORE_EPHEMERAL : 0), kept_on_created,
			     x);
}

static void keeper_on_retry(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct keeper *k = owner;
	struct kept *x, *next;
	HASH_ITER (hh, k->kept, x, next) {
		if (!x->there && !x->busy) kept_work(x);
	}
}

struct keeper *keeper_new(struct io_loop *l, struct store *s)
{
	struct keeper *k = calloc(1, sizeof(*k));
	if (!k) return NULL;
	k->store = s;
	io_timer_init(&k->retry, l, keeper_on_retry, k);
	return k;
}

static struct kept *kept_add(struct keeper *k, const char *path)
{
	struct kept *x = calloc(1, sizeof(*x));
	if (!x || !(x->path = strdup(path))) abort();
	x->keeper = k;
	HASH_ADD_KEYPTR(hh, k->kept, x->path, strlen(x->path), x);
	return x;
}

void keeper_set(struct keeper *k, const char *path, struct slice data, bool ephemeral)
{
	struct kept *x;
	HASH_FIND_STR(k->kept, path, x);
	if (x && x->wanted && x->n == data.n && memcmp(x->data, data.p, data.n) == 0) return;
	if (!x) x = kept_add(k, path);
	free(x->data);
	x->data = xmalloc(data.n + 1);
	memcpy(x->data, data.p, data.n);
	x->n = data.n;
	x->ephemeral = ephemeral;
	x->wanted = true;
	x->there = false;
	kept_work(x);
}

void keeper_found(struct keeper *k, const char *path, struct slice data)
{
	struct kept *x;
	keeper_set(k, path, data, false);
	HASH_FIND_STR(k->kept, path, x);
	if (x) x->founding = true;
}

void keeper_check(struct keeper *k, const char *path, int64_t version)
{
	struct kept *x;
	HASH_FIND_STR(k->kept, path, x);
	if (!x || !x->wanted || x->checked_at == version) return;
	const bool is_first = x->checked_at == 0;
	x->checked_at = version;
	if (is_first) return;
	x->there = false;
	kept_work(x);
}

void keeper_unset(struct keeper *k, const char *path)
{
	struct kept *x;
	HASH_FIND_STR(k->kept, path, x);
	if (!x || !x->wanted) return;
	x->wanted = false;
	x->there = false;
	kept_work(x);
}

void keeper_sweep(struct keeper *k, const char *path)
{
	struct kept *x;
	HASH_FIND_STR(k->kept, path, x);
	if (x) keeper_unset(k, path);
	else kept_work(kept_add(k, path));
}

bool keeper_has_deleted(const struct keeper *k, const char *path)
{
	const struct kept *x;
	HASH_FIND_STR(k->kept, path, x);
	return !x;
}

void keeper_each(struct keeper *k, const char *prefix, void (*fn)(void *ctx, const char *path),
		 void *ctx)
{
	struct kept *x, *next;
	HASH_ITER (hh, k->kept, x, next) {
		if (x->wanted && strncmp(x->path, prefix, strlen(prefix)) == 0) fn(ctx, x->path);
	}
}

bool keeper_wants(const struct keeper *k, const char *path)
{
	const struct kept *x;
	HASH_FIND_STR(k->kept, path, x);
	return x && x->wanted;
}

bool keeper_has(const struct keeper *k, const char *path)
{
	const struct kept *x;
	HASH_FIND_STR(k->kept, path, x);
	return x && x->wanted && x->made && k->connected;
}

bool keeper_has_written(const struct keeper *k, const char *path)
{
	const struct kept *x;
	HASH_FIND_STR(k->kept, path, x);
	return x && x->there && k->connected;
}

void keeper_session(struct keeper *k, enum store_session session)
{
	struct kept *x, *next;
	k->connected = session != STORE_LOST;
	if (!k->connected) return;
	HASH_ITER (hh, k->kept, x, next) {
		/* Even in the same session: an operator may have removed it meanwhile. */
		x->there = x->made = false;
		kept_work(x);
	}
}

/* After the store: nothing is under way any more. */
void keeper_free(struct keeper **k)
{
	if (!*k) return;
	struct kept *x, *next;
	HASH_ITER (hh, (*k)->kept, x, next) {
		kept_free(x);
	}
	io_timer_stop(&(*k)->retry);
	free(*k);
	*k = NULL;
}

struct election {
	struct store *store;
	char *dir, *id;
	char tag[32];			  /* "n-TAG-": our nodes, whatever session made them */
	char own[STORE_PATH_MAX];	  /* our node; empty: none yet */
	char predecessor[STORE_PATH_MAX]; /* that we watch; empty: none */
	bool connected, busy, again, won;
	struct io_timer retry;
	void (*on_change)(void *ctx, bool elected);
	void *ctx;
};

static void election_work(struct election *e);

static void election_set(struct election *e, bool won)
{
	if (e->won == won) return;
	e->won = won;
	log_notice(won ? "%s: elected" : "%s: no longer elected", e->dir);
	e->on_change(e->ctx, won);
}

static void election_done(struct election *e, enum store_rc rc)
{
	bool again = e->again;
	e->busy = e->again = false;
	if (rc != STORE_OK) io_timer_set(&e->retry, RETRY_US);
	else if (again) election_work(e);
}

static void election_on_predecessor(void *ctx, enum store_rc rc, struct slice data,
				    const struct store_stat *stat)
{
	(void)data;
	(void)stat;
	struct election *e = ctx;
	/* Gone between the list and the watch: look again. */
	if (rc == STORE_NO_NODE) e->again = true;
	election_done(e, rc == STORE_NO_NODE ? STORE_OK : rc);
}

/* A create whose answer was lost may have worked: then the node is there, and ours. */
static void election_adopt(struct election *e, const char *const *names, uint32_t count)
{
	for (uint32_t i = 0; i < count && !e->own[0]; i++)
		if (strncmp(names[i], e->tag, strlen(e->tag)) == 0)
			snprintf(e->own, sizeof(e->own), "%.200s/%.200s", e->dir, names[i]);
}

static void election_create(struct election *e);

static void election_on_list(void *ctx, enum store_rc rc, const char *const *names, uint32_t count)
{
	struct election *e = ctx;
	if (rc != STORE_OK && rc != STORE_NO_NODE) {
		election_done(e, rc);
		return;
	}
	if (!e->own[0]) election_adopt(e, names, count);
	if (!e->own[0]) {
		election_create(e);
		return;
	}
	const char *mine = election_sequence(e->own), *before = NULL;
	bool there = false;
	for (uint32_t i = 0; i < count; i++) {
		int order = strcmp(election_sequence(names[i]), mine);
		there |= order == 0;
		if (order < 0 &&
		    (!before || strcmp(election_sequence(names[i]), election_sequence(before)) > 0))
			before = names[i];
	}
	if (!there) {
		/* Somebody removed our node: stand again. */
		e->own[0] = 0;
		e->again = true;
		election_set(e, false);
		election_done(e, STORE_OK);
		return;
	}
	e->predecessor[0] = 0;
	if (before)
		snprintf(e->predecessor, sizeof(e->predecessor), "%.200s/%.200s", e->dir, before);
	election_set(e, !before);
	/* Its own node is watched by the first, which has none before it. */
	store_get(e->store, before ? e->predecessor : e->own, true, election_on_predecessor, e);
}

static void election_on_created(void *ctx, enum store_rc rc, const struct store_stat *stat,
				const char *path)
{
	(void)stat;
	struct election *e = ctx;
	if (rc == STORE_OK) {
		snprintf(e->own, sizeof(e->own), "%s", path);
		e->again = true;
	}
	election_done(e, rc);
}

static void election_work(struct election *e)
{
	if (!e->connected) return;
	if (e->busy) {
		e->again = true;
		return;
	}
	e->busy = true;
	store_list(e->store, e->dir, false, election_on_list, e);
}

static void election_create(struct election *e)
{
	char path[STORE_PATH_MAX], data[300];
	snprintf(path, sizeof(path), "%.400s/%s", e->dir, e->tag);
	snprintf(data, sizeof(data), "{\"id\":\"%.250s\"}", e->id);
	store_create(e->store, path, slice_of(data),
		     STORE_EPHEMERAL | STORE_SEQUENTIAL | STORE_PARENTS, election_on_created, e);
}

static void election_on_retry(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	election_work(owner);
}

/* Unlike that of any other agent, or of an earlier session of ours. */
static void election_new_tag(struct election *e)
{
	snprintf(e->tag, sizeof(e->tag), "n-%x%llx-", (unsigned)getpid(),
		 (unsigned long long)clock_wall_us());
}

struct election *election_new(struct io_loop *l, struct store *s, const char *dir, const char *id,
			      void (*on_change)(void *ctx, bool elected), void *ctx)
{
	struct election *e = calloc(1, sizeof(*e));
	if (!e) return NULL;
	*e = (struct election){ .store = s, .on_change = on_change, .ctx = ctx };
	if (!(e->dir = strdup(dir)) || !(e->id = strdup(id))) abort();
	election_new_tag(e);
	io_timer_init(&e->retry, l, election_on_retry, e);
	return e;
}

bool election_won(const struct election *e)
{
	return e->won;
}

void election_session(struct election *e, enum store_session session)
{
	e->connected = session != STORE_LOST;
	/* Who cannot write cannot coordinate; another may have been elected meanwhile. */
	if (session != STORE_CONNECTED) election_set(e, false);
	if (session == STORE_NEW_SESSION) {
		e->own[0] = 0;
		election_new_tag(e);
	}
	election_work(e);
}

static void election_on_left(void *ctx, enum store_rc rc, const struct store_stat *stat,
			     const char *path)
{
	(void)stat;
	(void)path;
	struct election *e = ctx;
	/* The watch on our node tells, too; what matters is to stand anew. */
	if (rc == STORE_OK) election_work(e);
}

static void election_on_others(void *ctx, enum store_rc rc, const char *const *names,
			       uint32_t count)
{
	(void)names;
	struct election *e = ctx;
	if (rc != STORE_OK || count < 2 || !e->won || !e->own[0]) return;
	log_notice("%s: another has to lead", e->dir);
	store_delete(e->store, e->own, STORE_ANY_VERSION, election_on_left, e);
}

void election_stand_back(struct election *e)
{
	if (e->won) store_list(e->store, e->dir, false, election_on_others, e);
}

void election_changed(struct election *e, const char *path)
{
	if (strcmp(path, e->predecessor) == 0 || strcmp(path, e->own) == 0) election_work(e);
}

void election_free(struct election **e)
{
	if (!*e) return;
	io_timer_stop(&(*e)->retry);
	free((*e)->dir);
	free((*e)->id);
	free(*e);
	*e = NULL;
}
