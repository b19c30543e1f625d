#include "proxy/server/tracking/tracker.h"

#include <stdlib.h>

#include "common/proto/redis/codec_resp.h"
#include "proxy/server/base/dest_signals.h"
#include "proxy/server/base/redirection.h"
#include "proxy/server/tracking/tracking_table.h"

/* One key name in one tracker, with the list of every struct tracked_key that has this name. */
struct key_users {
	UT_hash_handle hh;
	struct tracker *tracker;
	LIST_HEAD(, tracked_key) keys;
	char name[];
};

struct tracker {
	struct report_link link; /* must be first */
	struct garbage garbage;
	UT_hash_handle hh;
	uint64_t server_id;

	struct key_users *by_name;
	/* The keys in TRACK_ASKED, in the order in which their reads are sent. */
	TAILQ_HEAD(asked_keys, tracked_key) asked;
	/* How many reads of keys this connection has sent, and how many of them are answered. */
	uint64_t command_count, answer_count;
	struct tracking_table table;
	/* The last keys of `asked` wait for trackers_send_batches(). */
	SLIST_ENTRY(tracker) with_batch;
	bool has_batch;
	bool refuses_batches; /* on this connection, EXISTS has got an error */
};

enum { BATCH_KEYS_MAX = 256, NOT_SENT = 0 /* a tracked_key.command_number */ };

/* --- keys ---------------------------------------------------------------------------------- */

static void key_join(struct tracker *t, struct tracked_key *key)
{
	struct key_users *users = NULL;
	HASH_FIND(hh, t->by_name, key->name.p, key->name.n, users);
	if (!users) {
		users = xcalloc(1, sizeof(*users) + key->name.n);
		users->tracker = t;
		memcpy(users->name, key->name.p, key->name.n);
		HASH_ADD_KEYPTR(hh, t->by_name, users->name, key->name.n, users);
	}
	LIST_INSERT_HEAD(&users->keys, key, by_name);
	key->users = users;
	t->table.other_key_count += !key->is_of_local_cache;
}

void tracked_key_forget(struct tracked_key *key)
{
	struct key_users *users = key->users;
	if (!users) return;
	struct tracker *t = users->tracker;
	if (key->state == TRACK_ASKED) TAILQ_REMOVE(&t->asked, key, asked);
	key->state = TRACK_OFF;
	key->users = NULL;
	t->table.other_key_count -= !key->is_of_local_cache;
	LIST_REMOVE(key, by_name);
	if (!LIST_EMPTY(&users->keys)) return;
	HASH_DELETE(hh, t->by_name, users);
	free(users);
}

bool tracked_key_is_on(const struct tracked_key *key, const struct dest *d)
{
	return key->state == TRACK_ON && key->users->tracker->link.dest == d;
}

struct report_link *tracked_key_link(const struct tracked_key *key)
{
	return key->users ? &key->users->tracker->link : NULL;
}

static void users_tell(const struct key_users *users, enum track_event event)
{
	struct tracked_key *key = NULL, *next = NULL;
	LIST_FOREACH_SAFE (key, &users->keys, by_name, next) {
		if (key->state == TRACK_ON) key->state = TRACK_OFF;
		key->on_event(key, event);
	}
}

/* --- the link ------------------------------------------------------------------------------ */

static void tracker_on_answer(void *ctx, const struct server_answer *a)
{
	struct tracker *t = ctx;
	/* An ACL may forbid just this one key to the pool's Redis user. Such an error must not
	 * close the link. */
	const bool is_forbidden =
	    t->link.guards_caches && t->link.is_open && slice_begins(a->bytes, SLICE("-NOPERM "));
	/* The link also stays open if a node of a Cluster answers with a redirection for this
	 * key. */
	const bool is_elsewhere = t->link.is_open && !a->why && t->link.dest->pool->slots &&
				  redirection_read(a->bytes).kind != REDIRECTION_NONE;
	if (is_elsewhere) dest_recheck_role(t->link.dest);
	if (!is_forbidden && !is_elsewhere && !report_link_accepts(&t->link, a)) return;
	t->answer_count++;
	struct tracked_key *key = TAILQ_FIRST(&t->asked);
	/* Ignore the reply if its key has been forgotten since the read was sent. */
	if (!key || key->command_number != t->answer_count) return;
	if (!resp_integer(a->bytes, &key->ttl_ms)) {
		tracked_key_forget(key);
		key->on_event(key, TRACK_LOST);
		return;
	}
	TAILQ_REMOVE(&t->asked, key, asked);
	t->link.has_worked = true;
	key->state = TRACK_ON;
	const struct slice missing = t->link.guards_caches ? SLICE(":-2\r\n") : SLICE(":0\r\n");
	key->on_event(key, slice_eq(a->bytes, missing) ? TRACK_FOUND_MISSING : TRACK_FOUND_PRESENT);
}

/* Queue the read that makes the server track the key. The queued reads are sent together, at the
 * end of this loop iteration or in the next one. So they do not delay clients' requests, such as
 * the pops of blocking commands. */
static void tracker_ask(struct tracker *t, struct tracked_key *key)
{
	const struct slice verb = t->link.guards_caches ? SLICE("PTTL") : SLICE("EXISTS");
	key->command_number = ++t->command_count;
	tracking_table_on_question(&t->table);
	report_link_ask(&t->link, tracker_on_answer, RESP_WORDS(verb, key->name));
}

/* After an error, each key gets its own PTTL. The user may lack EXISTS, or just one of the keys. */
static void tracker_on_batch_answer(void *ctx, const struct server_answer *a)
{
	struct tracker *t = ctx;
	const bool is_refused = t->link.is_open && !a->why && resp_is_error(a->bytes);
	if (!is_refused && !report_link_accepts(&t->link, a)) return;
	t->answer_count++;
	t->refuses_batches |= is_refused;
	for (struct tracked_key *key;
	     (key = TAILQ_FIRST(&t->asked)) && key->command_number == t->answer_count;) {
		TAILQ_REMOVE(&t->asked, key, asked);
		if (is_refused) {
			TAILQ_INSERT_TAIL(&t->asked, key, asked);
			tracker_ask(t, key);
			continue;
		}
		t->link.has_worked = true;
		key->state = TRACK_ON;
		key->on_event(key, TRACK_FOUND_PRESENT);
	}
}

/* Ask for `key` and the keys behind it with one command. Returns the first key that is left. */
static struct tracked_key *tracker_ask_batch(struct tracker *t, struct tracked_key *key)
{
	struct slice words[1 + BATCH_KEYS_MAX];
	size_t count = 0;
	words[count++] = SLICE("EXISTS");
	t->command_count++;
	for (; key && count <= BATCH_KEYS_MAX; key = TAILQ_NEXT(key, asked)) {
		key->command_number = t->command_count;
		words[count++] = key->name;
	}
	tracking_table_on_question(&t->table);
	report_link_ask(&t->link, tracker_on_batch_answer, words, count);
	return key;
}

static void tracker_send_batch(struct tracker *t)
{
	struct tracked_key *first = NULL;
	for (struct tracked_key *key = TAILQ_LAST(&t->asked, asked_keys);
	     key && key->command_number == NOT_SENT; key = TAILQ_PREV(key, asked_keys, asked))
		first = key;
	while (first && TAILQ_NEXT(first, asked)) first = tracker_ask_batch(t, first);
	if (first) tracker_ask(t, first);
}

/* Handles the reply to a PTTL that only tests whether PTTL is allowed. Close the link if the
 * command itself is refused. Keep the link if an ACL only denies the key that the test uses. */
static void tracker_on_trial(void *ctx, const struct server_answer *a)
{
	if (!a->why &&
	    (slice_begins(a->bytes, SLICE("-ERR ")) || memmem(a->bytes.p, a->bytes.n, "'pttl'", 6)))
		report_link_accepts(ctx, a);
}

static void tracker_on_up(struct report_link *l)
{
	struct tracker *t = (struct tracker *)l;
	struct tracked_key *key = NULL;
	t->command_count = t->answer_count = 0;
	t->refuses_batches = false;
	if (l->guards_caches) {
		report_link_ping(l);
		report_link_ask(l, tracker_on_trial,
				RESP_WORDS(SLICE("PTTL"), SLICE(RESP_OWN_PREFIX)));
	}
	tracking_table_begin(&t->table);
	TAILQ_FOREACH (key, &t->asked, asked) tracker_ask(t, key);
}

static void tracker_on_change(struct report_link *l, struct slice name)
{
	struct tracker *t = (struct tracker *)l;
	struct key_users *users = NULL, *next = NULL;
	tracking_table_on_report(&t->table);
	if (!name.p) {
		HASH_ITER (hh, t->by_name, users, next) users_tell(users, TRACK_FLUSHED);
		return;
	}
	HASH_FIND(hh, t->by_name, name.p, name.n, users);
	if (users) users_tell(users, TRACK_CHANGED);
}

static void tracker_on_loss(struct report_link *l)
{
	const struct tracker *t = (struct tracker *)l;
	while (t->by_name) {
		struct tracked_key *key = LIST_FIRST(&t->by_name->keys);
		tracked_key_forget(key);
		key->on_event(key, TRACK_LOST);
	}
}

static bool tracker_is_used(const struct report_link *l)
{
	return ((const struct tracker *)l)->by_name != NULL;
}

/* --- all trackers of a worker -------------------------------------------------------------- */

/* Returns the server's tracker, and creates it if needed. A tracker lives as long as its server is
 * in the topology, so that the tracker remembers whether the server has refused tracking. */
static struct tracker *tracker_of(struct trackers *all, struct dest *d)
{
	static const struct report_link_ops ops = { tracker_on_up, tracker_on_change,
						    tracker_on_loss, tracker_is_used };
	struct tracker *t = NULL;
	HASH_FIND(hh, all->by_server, &d->id, sizeof(d->id), t);
	if (t) return t;
	t = xcalloc(1, sizeof(*t));
	t->server_id = d->id;
	report_link_init(&t->link, &ops, d, all->guard_caches);
	TAILQ_INIT(&t->asked);
	t->table.link = &t->link;
	HASH_ADD(hh, all->by_server, server_id, sizeof(t->server_id), t);
	return t;
}

struct report_link *trackers_link(struct trackers *all, struct dest *d)
{
	return &tracker_of(all, d)->link;
}

void trackers_add_key(struct trackers *all, struct dest *d, struct tracked_key *key)
{
	if (key->users && key->users->tracker->link.dest != d) tracked_key_forget(key);
	if (key->state != TRACK_OFF) return;
	struct tracker *t = key->users ? key->users->tracker : tracker_of(all, d);
	if (!report_link_use(&t->link)) return;
	if (!key->is_of_local_cache && !tracking_table_takes_other_key(&t->table, key->name))
		return;
	if (!key->users) key_join(t, key);
	key->state = TRACK_ASKED;
	TAILQ_INSERT_TAIL(&t->asked, key, asked);
	/* If the connection is not up yet, tracker_on_up() sends the read later. */
	if (!server_conn_up(t->link.conn)) return;
	/* The local cache needs each key's TTL, and a Cluster refuses keys of several slots. */
	if (!all->guard_caches || key->is_of_local_cache || d->pool->slots || t->refuses_batches) {
		tracker_ask(t, key);
		return;
	}
	key->command_number = NOT_SENT;
	if (!t->has_batch) SLIST_INSERT_HEAD(&all->with_batch, t, with_batch);
	t->has_batch = true;
}

void trackers_send_batches(struct trackers *all)
{
	for (struct tracker *t; (t = SLIST_FIRST(&all->with_batch));) {
		SLIST_REMOVE_HEAD(&all->with_batch, with_batch);
		t->has_batch = false;
		tracker_send_batch(t);
	}
}

bool tracker_takes_cached_key(struct report_link *l, struct slice key)
{
	return tracking_table_takes_cached_key(&((struct tracker *)l)->table, key);
}

static void tracker_on_garbage(struct garbage *garbage)
{
	free((char *)garbage - offsetof(struct tracker, garbage));
}

static void tracker_free(struct trackers *all, struct tracker *t)
{
	report_link_fini(&t->link);
	tracking_table_fini(&t->table);
	HASH_DELETE(hh, all->by_server, t);
	core_discard(t->link.core, &t->garbage, tracker_on_garbage);
}

void trackers_adopt(struct trackers *all, const struct snapshot_view *view)
{
	struct tracker *t = NULL;
	struct tracker *next = NULL;
	HASH_ITER (hh, all->by_server, t, next) {
		if (!report_link_adopt(&t->link, view)) tracker_free(all, t);
	}
}

void trackers_close(struct trackers *all)
{
	while (all->by_server) tracker_free(all, all->by_server);
}
