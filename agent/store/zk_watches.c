#include "agent/store/zk_watches.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/slice.h"

enum {
	LENGTH_BYTES = 4, /* the length field before each path in the packet */
	/* After all watches are removed, callers need at most this many ticks to set the watches
	 * that they still need. */
	SETTLING_TICKS = 3,
};

/* The key is the letter of the watch's kind, followed by the path. The hash tables keep their keys
 * in the order of insertion. */
struct watch_entry {
	UT_hash_handle hh;
	uint32_t count; /* in `folders`: the number of watches on the folder's children */
	char key[];
};

struct zk_watches {
	struct zk_watches_events events;
	struct watch_entry *watched, *folders, *polled;
	size_t bytes;
	/* ticks since the session began or all watches were removed; stops at SETTLING_TICKS */
	uint32_t ticks;
	uint32_t settled_count; /* the number of watches at SETTLING_TICKS */
};

static struct watch_entry *entry_find(struct watch_entry *table, struct slice key)
{
	struct watch_entry *e = NULL;
	HASH_FIND(hh, table, key.p, key.n, e);
	return e;
}

static struct watch_entry *entry_get(struct watch_entry **table, struct slice key)
{
	struct watch_entry *e = entry_find(*table, key);
	if (e != NULL) return e;
	e = xcalloc(1, sizeof(*e) + key.n + 1);
	memcpy(e->key, key.p, key.n);
	HASH_ADD_KEYPTR(hh, *table, e->key, key.n, e);
	return e;
}

static void entry_drop(struct watch_entry **table, struct watch_entry *e)
{
	HASH_DEL(*table, e);
	free(e);
}

/* Empties the table, and returns its first entry. The caller frees all entries by following
 * hh.next. */
static struct watch_entry *table_take(struct watch_entry **table)
{
	struct watch_entry *first = *table;
	HASH_CLEAR(hh, *table);
	return first;
}

static void table_clear(struct watch_entry **table)
{
	for (struct watch_entry *e = table_take(table), *next = NULL; e != NULL; e = next) {
		next = e->hh.next;
		free(e);
	}
}

static struct slice folder_of(const char *key)
{
	return (struct slice){ key, (size_t)(strrchr(key, '/') - key) };
}

static void watch_add(struct zk_watches *w, const char *key)
{
	if (entry_find(w->watched, slice_of(key)) != NULL) return;
	entry_get(&w->watched, slice_of(key));
	entry_get(&w->folders, folder_of(key))->count++;
	w->bytes += strlen(key) + LENGTH_BYTES;
}

static bool has_room(const struct zk_watches *w, const char *key)
{
	const struct watch_entry *folder = entry_find(w->folders, folder_of(key));
	return w->bytes < ZK_WATCHES_BYTES &&
	       (folder == NULL || folder->count < ZK_WATCHES_PER_FOLDER);
}

bool zk_watches_admit(struct zk_watches *w, enum zk_watch_kind kind, const char *path)
{
	char *key = xasprintf("%c%s", (char)kind, path);
	const bool is_admitted = has_room(w, key) || entry_find(w->watched, slice_of(key)) != NULL;
	if (is_admitted) watch_add(w, key);
	else entry_get(&w->polled, slice_of(key));
	free(key);
	return is_admitted;
}

void zk_watches_record(struct zk_watches *w, enum zk_watch_kind kind, const char *path)
{
	char *key = xasprintf("%c%s", (char)kind, path);
	watch_add(w, key);
	free(key);
}

void zk_watches_forget(struct zk_watches *w, enum zk_watch_kind kind, const char *path)
{
	char *key = xasprintf("%c%s", (char)kind, path);
	struct watch_entry *e = entry_find(w->watched, slice_of(key));
	if (e != NULL) {
		struct watch_entry *folder = entry_get(&w->folders, folder_of(key));
		if (--folder->count == 0) entry_drop(&w->folders, folder);
		w->bytes -= strlen(key) + LENGTH_BYTES;
		entry_drop(&w->watched, e);
	}
	free(key);
}

/* Report some of the polled paths as changed, the oldest first. */
static void poll_some(struct zk_watches *w)
{
	uint32_t left = HASH_COUNT(w->polled);
	if (left > ZK_POLLS_PER_TICK) left = ZK_POLLS_PER_TICK;
	for (; left > 0 && w->polled != NULL; left--) {
		char *path = xstrdup(w->polled->key + 1);
		entry_drop(&w->polled, w->polled);
		w->events.on_change(w->events.ctx, path);
		free(path);
	}
}

/* Remove all watches first, and only then report their paths as changed. Otherwise a removal could
 * hit a watch that a caller has just set again. */
static void remove_all(struct zk_watches *w)
{
	struct watch_entry *first = table_take(&w->watched);
	table_clear(&w->folders);
	w->bytes = 0;
	w->ticks = 0;
	for (const struct watch_entry *e = first; e != NULL; e = e->hh.next)
		w->events.remove(w->events.ctx, (enum zk_watch_kind)e->key[0], e->key + 1);
	for (struct watch_entry *e = first, *next = NULL; e != NULL; e = next) {
		next = e->hh.next;
		w->events.on_change(w->events.ctx, e->key + 1);
		free(e);
	}
}

/* True if all watches should be removed. Normally their number must first have doubled. But once
 * the watches fill ZK_WATCHES_BYTES, their number cannot grow, and so might never double. Unneeded
 * watches would then block new ones forever. So in that case, a growth by ZK_WATCHES_SPARE is
 * enough. */
static bool has_grown(const struct zk_watches *w)
{
	const uint32_t count = HASH_COUNT(w->watched);
	const uint32_t times = w->bytes < ZK_WATCHES_BYTES ? 2 : 1;
	return count > times * w->settled_count + ZK_WATCHES_SPARE;
}

void zk_watches_tick(struct zk_watches *w)
{
	if (w->ticks < SETTLING_TICKS) {
		w->ticks++;
		w->settled_count = HASH_COUNT(w->watched);
	} else if (has_grown(w)) {
		remove_all(w);
	}
	poll_some(w);
}

struct zk_watches *zk_watches_new(const struct zk_watches_events *events)
{
	struct zk_watches *w = xcalloc(1, sizeof(*w));
	w->events = *events;
	return w;
}

void zk_watches_clear(struct zk_watches *w)
{
	table_clear(&w->watched);
	table_clear(&w->folders);
	table_clear(&w->polled);
	*w = (struct zk_watches){ .events = w->events };
}

void zk_watches_free(struct zk_watches **w)
{
	if (*w == NULL) return;
	zk_watches_clear(*w);
	free(*w);
	*w = NULL;
}
