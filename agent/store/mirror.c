#include "agent/store/mirror.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/memory.h"

enum { GATHER_US = 5000, RETRY_US = 500000 };

enum entry_kind { ENTRY_DATA = 'd', ENTRY_LIST = 'l' };

struct mirror_entry {
	char *key; /* the kind, then the path */
	struct mirror *mirror;
	struct mirror_node node;
	bool reading, stale; /* a read is under way; it is out of date already */
	bool refresh;	     /* and what it finds is of no use                 */
	bool forgotten;	     /* swept while being read: freed when the read ends */
	uint64_t round;
	uint32_t noted;		      /* how often notes have it */
	uint64_t content, changed_at; /* a hash; mirror.changes when it became that */
	UT_hash_handle hh;
};

struct mirror {
	struct store *store;
	struct mirror_entry *entries;
	uint64_t round, changes;
	struct mirror_notes *notes; /* being taken; or NULL */
	struct io_timer gather;
	struct io_timer retry;
	void (*on_change)(void *ctx);
	void *ctx;
};

static void entry_clear(struct mirror_entry *e)
{
	free((char *)e->node.data.p);
	for (uint32_t i = 0; i < e->node.count; i++) free(e->node.names[i]);
	free(e->node.names);
	e->node = (struct mirror_node){ 0 };
}

static void entry_free(struct mirror_entry *e)
{
	entry_clear(e);
	free(e->key);
	free(e);
}

static void entry_read(struct mirror_entry *e);

static void mirror_tell(struct mirror *m)
{
	if (!io_timer_armed(&m->gather)) io_timer_set(&m->gather, GATHER_US);
}

/* true: the entry goes on; false: it is gone, or nothing was learnt. */
static bool entry_done(struct mirror_entry *e, enum store_rc rc)
{
	struct mirror *m = e->mirror;
	e->reading = false;
	if (e->forgotten) {
		entry_free(e);
		return false;
	}
	if (rc != STORE_OK && rc != STORE_NO_NODE) {
		/* What was known stays; ask again before long. */
		e->stale = true;
		if (!io_timer_armed(&m->retry)) io_timer_set(&m->retry, RETRY_US);
		return false;
	}
	entry_clear(e);
	if (e->refresh && e->stale) return true;
	e->refresh = false;
	e->node.state = rc == STORE_OK ? MIRROR_OK : MIRROR_NONE;
	return true;
}

/* A read has ended. Many find what was known before. */
static void entry_arrived(struct mirror_entry *e)
{
	const struct mirror_node *n = &e->node;
	const int64_t numbers[] = { n->state, n->stat.version, n->stat.mzxid };
	uint64_t hash =
	    XXH3_64bits_withSeed(n->data.p, n->data.n, XXH3_64bits(numbers, sizeof(numbers)));
	for (uint32_t i = 0; i < n->count; i++)
		hash = XXH3_64bits_withSeed(n->names[i], strlen(n->names[i]), hash);
	if (n->state != MIRROR_PENDING && hash != e->content) {
		e->content = hash;
		e->changed_at = ++e->mirror->changes;
	}
	mirror_tell(e->mirror);
	if (e->stale) entry_read(e);
}

static void entry_on_data(void *ctx, enum store_rc rc, struct slice data,
			  const struct store_stat *stat)
{
	struct mirror_entry *e = ctx;
	if (!entry_done(e, rc)) return;
	if (rc == STORE_OK && e->node.state == MIRROR_OK) {
		char *copy = xmalloc(data.n + 1);
		memcpy(copy, data.n ? data.p : "", data.n);
		copy[data.n] = 0;
		e->node.data = (struct slice){ copy, data.n };
		e->node.stat = *stat;
	}
	entry_arrived(e);
}

static void entry_on_list(void *ctx, enum store_rc rc, const char *const *names, uint32_t count)
{
	struct mirror_entry *e = ctx;
	if (!entry_done(e, rc)) return;
	if (e->node.state == MIRROR_OK && count > 0) {
		e->node.names = xcalloc(count, sizeof(*e->node.names));
		for (uint32_t i = 0; i < count; i++)
			if ((e->node.names[i] = strdup(names[i])) == NULL) abort();
		e->node.count = count;
	}
	entry_arrived(e);
}

static void entry_read(struct mirror_entry *e)
{
	if (e->reading) {
		e->stale = true;
		return;
	}
	e->reading = true;
	e->stale = false;
	struct store *s = e->mirror->store;
	if (e->key[0] == ENTRY_DATA) store_get(s, e->key + 1, true, entry_on_data, e);
	else store_list(s, e->key + 1, true, entry_on_list, e);
}

static void mirror_on_gathered(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct mirror *m = owner;
	m->on_change(m->ctx);
}

static void mirror_on_retry(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct mirror *m = owner;
	for (struct mirror_entry *e = m->entries; e; e = e->hh.next)
		if (e->stale) entry_read(e);
}

struct mirror *mirror_new(struct io_loop *l, struct store *s, void (*on_change)(void *ctx),
			  void *ctx)
{
	struct mirror *m = calloc(1, sizeof(*m));
	if (!m) return NULL;
	*m = (struct mirror){ .store = s, .on_change = on_change, .ctx = ctx };
	io_timer_init(&m->gather, l, mirror_on_gathered, m);
	io_timer_init(&m->retry, l, mirror_on_retry, m);
	return m;
}

static void notes_add(struct mirror_notes *notes, struct mirror_entry *e)
{
	if (notes->count == notes->room) {
		notes->room = notes->room ? 2 * notes->room : 32;
		notes->entries =
		    xreallocarray(notes->entries, notes->room, sizeof(*notes->entries));
	}
	notes->entries[notes->count++] = e;
	notes->saw_pending |= e->node.state == MIRROR_PENDING;
	e->noted++;
}

static void hints_clear(struct mirror_notes *notes)
{
	while (notes->count > 0) notes->entries[--notes->count]->noted--;
	notes->saw_pending = false;
}

void mirror_note(struct mirror *m, struct mirror_notes *notes)
{
	m->notes = notes;
	if (!notes) return;
	hints_clear(notes);
	notes->changes = m->changes;
}

bool mirror_has_news(const struct mirror_notes *notes)
{
	for (uint32_t i = 0; i < notes->count; i++)
		if (notes->entries[i]->changed_at > notes->changes) return true;
	return notes->saw_pending;
}

void mirror_notes_fini(struct mirror_notes *notes)
{
	hints_clear(notes);
	free(notes->entries);
	*notes = (struct mirror_notes){ 0 };
}

static struct mirror_entry *mirror_find(const struct mirror *m, enum entry_kind kind,
					const char *path, char key[STORE_PATH_MAX + 1])
{
	struct mirror_entry *e;
	snprintf(key, STORE_PATH_MAX + 1, "%c%s", (char)kind, path);
	HASH_FIND_STR(m->entries, key, e);
	return e;
}

static const struct mirror_node *mirror_ask(struct mirror *m, enum entry_kind kind,
					    const char *path)
{
	char key[STORE_PATH_MAX + 1];
	struct mirror_entry *e = mirror_find(m, kind, path, key);
	if (!e) {
		e = calloc(1, sizeof(*e));
		if (!e || !(e->key = strdup(key))) abort();
		e->mirror = m;
		HASH_ADD_KEYPTR(hh, m->entries, e->key, strlen(e->key), e);
		entry_read(e);
	}
	e->round = m->round;
	if (m->notes) notes_add(m->notes, e);
	return &e->node;
}

const struct mirror_node *mirror_data(struct mirror *m, const char *path)
{
	return mirror_ask(m, ENTRY_DATA, path);
}

const struct mirror_node *mirror_list(struct mirror *m, const char *path)
{
	return mirror_ask(m, ENTRY_LIST, path);
}

bool mirror_lists(const struct mirror_node *list, const char *name)
{
	uint32_t from = 0, to = list->count;
	while (from < to) {
		uint32_t at = from + (to - from) / 2;
		int cmp = strcmp(name, list->names[at]);
		if (cmp == 0) return true;
		if (cmp < 0) to = at;
		else from = at + 1;
	}
	return false;
}

void mirror_mark(struct mirror *m)
{
	m->round++;
}

void mirror_sweep(struct mirror *m)
{
	struct mirror_entry *e, *next;
	HASH_ITER (hh, m->entries, e, next) {
		if (e->round == m->round || e->noted > 0) continue;
		HASH_DEL(m->entries, e);
		if (e->reading) e->forgotten = true;
		else entry_free(e);
	}
}

/* Call `fn` for the data and for the children of `path`, as far as they have been asked for. */
static void mirror_visit(struct mirror *m, const char *path, void (*fn)(struct mirror_entry *e))
{
	char key[STORE_PATH_MAX + 1];
	struct mirror_entry *data = mirror_find(m, ENTRY_DATA, path, key);
	struct mirror_entry *list = mirror_find(m, ENTRY_LIST, path, key);
	if (data) fn(data);
	if (list) fn(list);
}

void mirror_changed(struct mirror *m, const char *path)
{
	if (path) mirror_visit(m, path, entry_read);
	for (struct mirror_entry *e = m->entries; !path && e; e = e->hh.next) entry_read(e);
}

static void entry_refresh(struct mirror_entry *e)
{
	entry_clear(e);
	e->refresh = e->reading;
	entry_read(e);
}

void mirror_refresh(struct mirror *m, const char *path)
{
	mirror_visit(m, path, entry_refresh);
}

/* After the store, whose last callbacks have come: nothing is being read any more. */
void mirror_free(struct mirror **m)
{
	if (!*m) return;
	struct mirror_entry *e, *next;
	HASH_ITER (hh, (*m)->entries, e, next) {
		HASH_DEL((*m)->entries, e);
		entry_free(e);
	}
	io_timer_stop(&(*m)->gather);
	io_timer_stop(&(*m)->retry);
	free(*m);
	*m = NULL;
}
