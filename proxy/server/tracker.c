#include "proxy/server/tracker.h"

#include <stdlib.h>

#include "common/base/log.h"
#include "common/client/server_conn.h"
#include "common/proto/redis/codec_resp.h"

enum {
	TICK_US = 1000000,
	UNUSED_TICKS = 3, /* without keys, until the connection closes */
	PING_TICKS = 5,	  /* without a word from the server, until it gets a PING */
	ANSWER_TICKS = 5, /* without an answer that is owed, until the connection is given up */
	RETRY_MIN_US = 100000,
	RETRY_MAX_US = 30000000,
	ERROR_SHOWN_BYTES = 160,
};

/* All users of one key name. */
struct key_users {
	UT_hash_handle hh;
	struct tracker *tracker;
	LIST_HEAD(, tracked_key) keys;
	char name[];
};

struct tracker {
	struct garbage garbage; /* must be first */
	UT_hash_handle hh;
	uint64_t server_id;
	struct core *core;
	struct dest *dest; /* the newest view holds it */
	bool is_open;
	struct net_addr addr;
	/* Callbacks of a connection must not free it: after a failure it stays until the tick. */
	struct server_conn *conn;
	struct io_timer tick;

	struct key_users *by_name;
	TAILQ_HEAD(, tracked_key) asked;      /* in the order of their commands */
	uint64_t command_count, answer_count; /* of EXISTS, on this connection */

	uint32_t unused_ticks, silent_ticks;
	uint64_t retry_us, retry_at_us;
	bool has_tracked; /* this connection has confirmed a key */
	bool has_warned;  /* the log says that this server is polled */
};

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
}

void tracked_key_forget(struct tracked_key *key)
{
	struct key_users *users = key->users;
	if (!users) return;
	struct tracker *t = users->tracker;
	if (key->state == TRACK_ASKED) TAILQ_REMOVE(&t->asked, key, asked);
	key->state = TRACK_OFF;
	key->users = NULL;
	LIST_REMOVE(key, by_name);
	if (!LIST_EMPTY(&users->keys)) return;
	HASH_DELETE(hh, t->by_name, users);
	free(users);
}

bool tracked_key_is_on(const struct tracked_key *key, const struct dest *d)
{
	return key->state == TRACK_ON && key->users->tracker->dest == d;
}

static void users_tell_change(const struct key_users *users)
{
	for (struct tracked_key *key = LIST_FIRST(&users->keys); key;
	     key = LIST_NEXT(key, by_name)) {
		if (key->state == TRACK_ON) key->state = TRACK_OFF;
		key->on_event(key, TRACK_CHANGED);
	}
}

/* --- closing ------------------------------------------------------------------------------- */

static void tracker_close(struct tracker *t)
{
	if (!t->is_open) return;
	t->is_open = false;
	io_timer_set(&t->tick, 0);
	while (t->by_name) {
		struct tracked_key *key = LIST_FIRST(&t->by_name->keys);
		tracked_key_forget(key);
		key->on_event(key, TRACK_LOST);
	}
}

/* A connection that has worked may simply have been closed, as at each step of a ring change. The
 * log gets a line only if the next one fails, too. */
static void tracker_fail(struct tracker *t, struct slice why)
{
	const struct dest *d = t->dest;
	if (!t->has_tracked && !t->has_warned) {
		struct scratch shown = { 0 };
		scratch_put_printable(&shown, why, ERROR_SHOWN_BYTES);
		log_warn("pool %s: server %s does not report changes of keys (CLIENT TRACKING), so "
			 "blocking commands poll it: %.*s",
			 d->pool->spec->name, d->server->spec->ring_name, (int)shown.n, shown.p);
		scratch_fini(&shown);
		t->has_warned = true;
	}
	t->retry_at_us = core_now(d->core) + t->retry_us;
	t->retry_us = t->retry_us * 2 < RETRY_MAX_US ? t->retry_us * 2 : RETRY_MAX_US;
	tracker_close(t);
}

/* The log has the cause without the step at which the connection failed. */
static void tracker_on_down(void *ctx, const char *why)
{
	struct tracker *t = ctx;
	const char *colon = strstr(why, ": ");
	const char *cause = colon ? colon + 2 : why;
	if (!t->is_open) return;
	if (server_conn_errno(t->conn) != 0) cause = strerror(server_conn_errno(t->conn));
	else if (strcmp(cause, SERVER_CLOSED) == 0) cause = "it has closed the connection";
	else if (strcmp(cause, SERVER_INVALID) == 0)
		cause = "its reply is not legal, or over reply_max";
	tracker_fail(t, slice_of(cause));
}

/* --- questions and answers ----------------------------------------------------------------- */

static void tracker_refused(struct tracker *t, struct slice answer)
{
	t->has_tracked = false;
	tracker_fail(t, slice_trim_newline(answer));
}

/* False: the tracker is closed, or is about to be. */
static bool tracker_accepts(struct tracker *t, const struct server_answer *a)
{
	if (a->why || !t->is_open) return false;
	t->silent_ticks = 0;
	if (resp_is_error(a->bytes)) tracker_refused(t, a->bytes);
	return t->is_open;
}

static void tracker_on_pong(void *ctx, const struct server_answer *a)
{
	tracker_accepts(ctx, a);
}

static void tracker_on_tracking(void *ctx, const struct server_answer *a)
{
	if (tracker_accepts(ctx, a) && !slice_eq(a->bytes, SLICE("+OK\r\n")))
		tracker_refused(ctx, a->bytes);
}

static void tracker_on_exists(void *ctx, const struct server_answer *a)
{
	struct tracker *t = ctx;
	if (!tracker_accepts(t, a)) return;
	t->answer_count++;
	struct tracked_key *key = TAILQ_FIRST(&t->asked);
	if (!key || key->command_number != t->answer_count) return; /* its user has left */
	TAILQ_REMOVE(&t->asked, key, asked);
	t->has_tracked = true;
	key->state = TRACK_ON;
	key->on_event(key, slice_eq(a->bytes, SLICE(":0\r\n")) ? TRACK_FOUND_MISSING
							       : TRACK_FOUND_PRESENT);
}

/* Commands leave together in the next turn, after the pops that clients are waiting for. */
static void tracker_ask(struct tracker *t, struct tracked_key *key)
{
	if (server_conn_asked(t->conn) == 0) t->silent_ticks = 0;
	key->command_number = ++t->command_count;
	server_conn_ask_words(t->conn, tracker_on_exists, t,
			      RESP_WORDS(SLICE("EXISTS"), key->name));
}

static void tracker_on_up(void *ctx)
{
	struct tracker *t = ctx;
	struct tracked_key *key = NULL;
	if (!t->is_open) return;
	t->silent_ticks = 0;
	server_conn_command(t->conn, tracker_on_tracking, t, "CLIENT", "TRACKING", "ON");
	TAILQ_FOREACH (key, &t->asked, asked) tracker_ask(t, key);
}

/* ["invalidate", [key, ...]]. After FLUSHALL a nil stands in place of the keys. */
static void tracker_on_push(void *ctx, struct slice push)
{
	const struct tracker *t = ctx;
	struct resp_cursor parts, names;
	if (!resp_enter(push, &parts) || parts.left != 2) return;
	if (!slice_eq(resp_text(resp_next(&parts)), SLICE("invalidate"))) return;
	if (!resp_enter(parts.bytes, &names)) {
		for (const struct key_users *users = t->by_name; users; users = users->hh.next)
			users_tell_change(users);
		return;
	}
	while (names.left > 0) {
		const struct slice name = resp_text(resp_next(&names));
		const struct key_users *users = NULL;
		if (name.p) HASH_FIND(hh, t->by_name, name.p, name.n, users);
		if (users) users_tell_change(users);
	}
}

/* --- the connection ------------------------------------------------------------------------ */

/* Where the shared connections go. For a DNS name, they have confirmed this address. */
static const struct net_addr *address_in_use(const struct dest *d)
{
	return d->server->name ? &d->addr : &d->server->addr;
}

static bool tracker_has_old_address(const struct tracker *t)
{
	return t->is_open && !net_addr_equal(&t->addr, address_in_use(t->dest));
}

static void tracker_on_tick(int fd, short what, void *owner)
{
	struct tracker *t = owner;
	(void)fd, (void)what;
	if (!t->is_open) {
		server_conn_free(&t->conn);
		return;
	}
	const bool is_owed = !server_conn_up(t->conn) || server_conn_asked(t->conn) > 0;
	io_timer_set(&t->tick, TICK_US);
	server_conn_trim(t->conn);
	if (t->has_tracked) {
		t->retry_us = RETRY_MIN_US;
		t->has_warned = false;
	}
	t->unused_ticks = t->by_name ? 0 : t->unused_ticks + 1;
	t->silent_ticks++;
	if (t->unused_ticks >= UNUSED_TICKS || tracker_has_old_address(t)) {
		tracker_close(t);
	} else if (is_owed && t->silent_ticks >= ANSWER_TICKS) {
		tracker_fail(t, SLICE("it does not answer"));
	} else if (!is_owed && t->silent_ticks >= PING_TICKS) {
		t->silent_ticks = 0;
		server_conn_command(t->conn, tracker_on_pong, t, "PING");
	}
}

static void tracker_open(struct tracker *t)
{
	static const struct server_conn_events events = { tracker_on_up, tracker_on_down };
	const struct dest *d = t->dest;
	const struct credentials login = credentials_of(d->pool->spec, d->server->spec);
	t->addr = *address_in_use(d);
	t->has_tracked = false;
	if (t->addr.len == 0) return;
	const struct address_list addresses = { .items = { t->addr }, .count = 1 };
	const struct server_peer peer = {
		.addresses = &addresses,
		.endpoint.host = (char *)pool_server_host(d->server),
		.protocol = PROTOCOL_REDIS,
		/* The password is that of the snapshot: a worker reads no file. */
		.login = { .user = login.user,
			   .password = login.password,
			   .db = d->pool->spec->redis_db },
		.timeout_ms = 2 * ANSWER_TICKS * (TICK_US / 1000), /* the tick gives up first */
		.answer_max = t->core->reply_max,
		.on_push = tracker_on_push,
		.client_name = t->core->client_name,
		.speaks_resp3 = true,
		.lacks_keepalive = !d->pool->spec->keepalive,
		.quirks = &d->quirks.greeting,
		.tls = pool_server_tls(d->pool, d->server),
	};
	server_conn_free(&t->conn);
	t->conn = server_conn_new(&t->core->loop, &peer, &events, t);
	t->is_open = true;
	t->command_count = t->answer_count = 0;
	t->unused_ticks = t->silent_ticks = 0;
	io_timer_set(&t->tick, TICK_US);
}

/* --- all trackers of a worker -------------------------------------------------------------- */

/* A tracker stays as long as its server, to remember that the server has refused. */
static struct tracker *tracker_of(struct trackers *all, struct dest *d)
{
	struct tracker *t = NULL;
	HASH_FIND(hh, all->by_server, &d->id, sizeof(d->id), t);
	if (t) return t;
	t = xcalloc(1, sizeof(*t));
	t->server_id = d->id;
	t->core = d->core;
	t->dest = d;
	t->retry_us = RETRY_MIN_US;
	TAILQ_INIT(&t->asked);
	io_timer_init(&t->tick, &d->core->loop, tracker_on_tick, t);
	HASH_ADD(hh, all->by_server, server_id, sizeof(t->server_id), t);
	return t;
}

void trackers_add_key(struct trackers *all, struct dest *d, struct tracked_key *key)
{
	if (key->users && key->users->tracker->dest != d) tracked_key_forget(key);
	if (key->state != TRACK_OFF) return;
	struct tracker *t = key->users ? key->users->tracker : tracker_of(all, d);
	if (!t->is_open && core_now(d->core) >= t->retry_at_us) tracker_open(t);
	if (!t->is_open) return;
	if (!key->users) key_join(t, key);
	t->unused_ticks = 0;
	key->state = TRACK_ASKED;
	TAILQ_INSERT_TAIL(&t->asked, key, asked);
	if (server_conn_up(t->conn)) tracker_ask(t, key); /* else tracker_on_up() asks */
}

static void tracker_on_garbage(struct garbage *garbage)
{
	free(garbage);
}

static void tracker_free(struct trackers *all, struct tracker *t)
{
	tracker_close(t);
	io_timer_stop(&t->tick);
	server_conn_free(&t->conn);
	HASH_DELETE(hh, all->by_server, t);
	core_discard(t->core, &t->garbage, tracker_on_garbage);
}

static bool view_has_dest(const struct snapshot_view *view, const struct dest *d)
{
	const struct dest *other = NULL;
	for (uint32_t i = 0; (other = view_next_dest(view, &i));)
		if (other == d) return true;
	return false;
}

void trackers_adopt(struct trackers *all, const struct snapshot_view *view)
{
	struct tracker *t = NULL;
	struct tracker *next = NULL;
	HASH_ITER (hh, all->by_server, t, next) {
		if (!view_has_dest(view, t->dest)) tracker_free(all, t);
		else if (tracker_has_old_address(t)) tracker_close(t);
	}
}

void trackers_close(struct trackers *all)
{
	while (all->by_server) tracker_free(all, all->by_server);
}
