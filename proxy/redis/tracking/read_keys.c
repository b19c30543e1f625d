#include "proxy/redis/tracking/read_keys.h"

#include <sys/param.h>

#include "proxy/redis/tracking/key_servers.h"
#include "proxy/redis/tracking/own_writes.h"
#include "proxy/session/replies.h"

/* The workers divide `tracking_max` among themselves. A key that is longer than 1/16 of a worker's
 * part is not tracked. */
enum { KEY_SHARE = 16 };

struct key_at_server {
	struct tracked_key tracked; /* must be first */
	struct read_key *key;
	struct dest *dest; /* the server; read_keys_adopt() drops the key if that changes */
};

/* One key of one client. The database's number and the key's name are stored after `servers`.
 * Together they are the key of the hash table. */
struct read_key {
	UT_hash_handle hh;
	TAILQ_ENTRY(read_key) by_age;
	TAILQ_ENTRY(read_key) by_read; /* in tracking.cached, while `generation` is not 0 */
	struct tracking *owner;
	/* The value that tracking.generation had when the client last read the key. The generation
	 * rises whenever the client is told to invalidate everything. 0 means that the client has
	 * not cached the key. */
	uint64_t generation;
	uint64_t read_us, awaited_until_us;
	uint16_t listener; /* the listener that leads to the key's pool */
	uint8_t prefix_bytes;
	uint8_t server_count;
	bool is_read_plainly; /* the key was read by a plain command, not only by scripts */
	struct key_at_server servers[];
};

static struct worker_tracking *all_of(const struct tracking *t)
{
	return t->client->worker->tracking;
}

static struct slice name_of(const struct read_key *k)
{
	return k->servers[0].tracked.name;
}

static size_t bytes_of(const struct read_key *k)
{
	return sizeof(*k) + k->hh.keylen +
	       k->server_count * (sizeof(k->servers[0]) + TRACKED_KEY_BYTES + name_of(k).n);
}

static bool is_cached(const struct read_key *k)
{
	return k->generation != 0;
}

static void set_uncached(struct read_key *k)
{
	if (is_cached(k)) TAILQ_REMOVE(&k->owner->cached, k, by_read);
	k->generation = 0;
}

/* Returns the client's entry for `key`, or NULL. This function builds the entry's name, the
 * database number followed by `key`, in worker_tracking.name. It leaves the name there for
 * add(). */
static struct read_key *find(const struct tracking *t, struct slice key)
{
	struct scratch *name = &all_of(t)->name;
	struct read_key *k = NULL;
	scratch_clear(name);
	/* With `distribution: single`, a client's SELECT chooses one of the server's own databases.
	 * Redis tracks a key by its name alone, whatever the database. So in that case we always
	 * use the number 0, and one entry covers the name in all databases. */
	const uint32_t database =
	    t->client->session.server_database ? 0 : t->client->session.database;
	char *text = scratch_reserve(name, sizeof(database) + key.n);
	memcpy(mempcpy(text, &database, sizeof(database)), key.p, key.n);
	name->n = sizeof(database) + key.n;
	HASH_FIND(hh, t->keys, name->p, name->n, k);
	return k;
}

static void drop(struct read_key *k)
{
	struct tracking *t = k->owner;
	for (uint32_t i = 0; i < k->server_count; i++) tracked_key_forget(&k->servers[i].tracked);
	all_of(t)->key_bytes -= bytes_of(k);
	TAILQ_REMOVE(&all_of(t)->keys, k, by_age);
	set_uncached(k);
	HASH_DELETE(hh, t->keys, k);
	t->key_count--;
	metric_sub(&t->metrics[POOL_tracking_keys], 1);
	if (t->is_waiting) client_look_again(t->client);
	free(k);
}

static void invalidate(struct read_key *k)
{
	if (is_cached(k))
		invalidate_key(k->owner, key_behind(name_of(k), k->prefix_bytes),
			       INVALIDATION_REPORTED);
	drop(k);
}

void read_keys_invalidate(struct tracking *t, uint64_t since_us, enum invalidation_cause cause)
{
	for (struct read_key *k;
	     (k = TAILQ_LAST(&t->cached, cached_keys)) && k->read_us >= since_us;) {
		invalidate_key(t, key_behind(name_of(k), k->prefix_bytes), cause);
		set_uncached(k);
	}
}

void read_keys_invalidate_all(struct tracking *t, enum invalidation_cause cause)
{
	read_keys_invalidate(t, 0, cause);
	invalidate_all(t, cause);
}

void read_keys_on_flush(struct tracking *t, enum invalidation_cause cause)
{
	read_keys_invalidate(t, invalidations_open_since_us(t), cause);
	invalidate_all(t, cause);
}

static void on_event(struct tracked_key *tracked, enum track_event event)
{
	struct read_key *k = ((struct key_at_server *)tracked)->key;
	struct tracking *t = k->owner;
	if (tracked->state == TRACK_ON) {
		if (t->is_waiting) client_look_again(t->client);
		return;
	}
	/* The client's read has not been sent yet, so it will return the changed value. */
	if (tracked->state == TRACK_ASKED && !is_cached(k)) return;
	/* With NOLOOP, the change may be the client's own write. own_writes_check() then reads the
	 * key to find out. That read makes the server track the key again, so the entry can
	 * stay. */
	if (event == TRACK_CHANGED &&
	    own_writes_check(t, tracked_key_link(tracked), name_of(k), k->prefix_bytes))
		return;
	if (event != TRACK_FLUSHED) {
		invalidate(k);
		return;
	}
	if (k->generation == t->generation) read_keys_on_flush(t, INVALIDATION_REPORTED);
	drop(k);
}

/* Adds an entry for the key. Call it right after find(), which has set worker_tracking.name.
 * Returns NULL if the key cannot be tracked. */
static struct read_key *add(struct tracking *t, const struct route *entry, struct slice key)
{
	const struct worker *w = t->client->worker;
	struct worker_tracking *all = w->tracking;
	struct dest *dests[KEY_SERVERS_MAX];
	const uint64_t most = worker_limits(w)->tracking_max_bytes / w->shared->threads;
	const uint32_t count = key_servers_find(w->core.view, entry, key, dests);
	if (count == 0 || key.n > most / KEY_SHARE) return NULL;
	struct read_key *k = xmalloc(sizeof(*k) + count * sizeof(k->servers[0]) + all->name.n);
	*k = (struct read_key){ .owner = t,
				.listener = t->client->listener,
				.prefix_bytes = t->client->session.prefix_bytes,
				.server_count = (uint8_t)count };
	const char *name = memcpy(&k->servers[count], all->name.p, all->name.n);
	const struct tracked_key tracked = { .name = { name + all->name.n - key.n, key.n },
					     .on_event = on_event };
	for (uint32_t i = 0; i < count; i++)
		k->servers[i] = (struct key_at_server){ tracked, k, dests[i] };
	HASH_ADD_KEYPTR(hh, t->keys, name, all->name.n, k);
	t->key_count++;
	metric_add(&t->metrics[POOL_tracking_keys], 1);
	all->key_bytes += bytes_of(k);
	while (all->key_bytes > most && !TAILQ_EMPTY(&all->keys))
		invalidate(TAILQ_FIRST(&all->keys));
	TAILQ_INSERT_TAIL(&all->keys, k, by_age);
	return k;
}

enum key_question read_keys_prepare(struct tracking *t, const struct route *entry, struct slice key)
{
	struct read_key *k = find(t, key);
	enum key_question question = QUESTION_NONE;
	if (!k) k = add(t, entry, key);
	for (uint32_t i = 0; k && i < k->server_count; i++) {
		struct key_at_server *s = &k->servers[i];
		if (s->tracked.state == TRACK_ASKED) question = MAX(question, QUESTION_OPEN);
		if (s->tracked.state != TRACK_OFF) continue;
		trackers_add_key(&t->client->worker->trackers, s->dest, &s->tracked);
		if (s->tracked.state != TRACK_ASKED) continue;
		k->awaited_until_us = tracking_now(t) + report_link_wait_us(s->dest->pool);
		question = QUESTION_NEW;
	}
	return question;
}

uint64_t read_keys_awaited_until(const struct tracking *t, struct slice key)
{
	const struct read_key *k = find(t, key);
	for (uint32_t i = 0; k && i < k->server_count; i++) {
		const struct tracked_key *tracked = &k->servers[i].tracked;
		if (tracked->state == TRACK_ASKED && !tracked_key_link(tracked)->keeps_failing)
			return k->awaited_until_us;
	}
	return 0;
}

static bool is_tracked(const struct read_key *k)
{
	for (uint32_t i = 0; i < k->server_count; i++)
		if (k->servers[i].tracked.state != TRACK_ON) return false;
	return true;
}

void read_keys_on_read(struct tracking *t, struct slice key, bool by_script)
{
	struct read_key *k = find(t, key);
	if (!k || !is_tracked(k)) {
		invalidate_key(t, key_behind(key, t->client->session.prefix_bytes),
			       INVALIDATION_OF_COMMAND);
		if (k) drop(k);
		return;
	}
	set_uncached(k);
	k->generation = t->generation;
	k->read_us = tracking_now(t);
	TAILQ_INSERT_TAIL(&t->cached, k, by_read);
	k->is_read_plainly |= !by_script;
	TAILQ_REMOVE(&all_of(t)->keys, k, by_age);
	TAILQ_INSERT_TAIL(&all_of(t)->keys, k, by_age);
}

bool read_keys_has(const struct tracking *t, struct slice key, bool beside_scripts)
{
	const struct read_key *k = find(t, key);
	return k && is_cached(k) && (k->is_read_plainly || !beside_scripts);
}

void read_keys_forget(struct tracking *t, struct slice key)
{
	struct read_key *k = find(t, key);
	if (k) drop(k);
}

/* True if the key had one server, and still has only that server. A key with two servers is being
 * moved, and always gives false: a step of the move may change the key without an invalidation. */
static bool has_same_server(const struct read_key *k)
{
	const struct worker *w = k->owner->client->worker;
	const struct route *entry = worker_entry(w, k->listener);
	struct dest *dests[KEY_SERVERS_MAX];
	return entry && k->server_count == 1 &&
	       key_servers_find(w->core.view, entry, name_of(k), dests) == 1 &&
	       dests[0] == k->servers[0].dest;
}

void read_keys_adopt(struct tracking *t)
{
	struct read_key *k = NULL, *next = NULL;
	HASH_ITER (hh, t->keys, k, next) {
		if (!has_same_server(k)) invalidate(k);
	}
}

bool read_keys_clear(struct tracking *t)
{
	bool had_any = false;
	while (t->keys) {
		had_any |= is_cached(t->keys);
		drop(t->keys);
	}
	return had_any;
}
