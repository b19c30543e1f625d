#include "proxy/server/tracker.h"

#include <errno.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "common/net/tls.h"
#include "common/proto/redis/codec_resp.h"

enum {
	TICK_US = 1000000,
	UNUSED_TICKS = 3, /* without keys, until the connection closes */
	PING_TICKS = 5,	  /* without a word from the server, until it gets a PING */
	ANSWER_TICKS = 5, /* without an answer that is owed, until the connection is given up */
	RETRY_MIN_US = 100000,
	RETRY_MAX_US = 30000000,
	READ_BYTES = 4096,
	KEPT_BYTES = 16384, /* of each buffer, after a burst */
	ERROR_SHOWN_BYTES = 160,
};

enum tracker_state { TRACKER_CLOSED, TRACKER_CONNECTING, TRACKER_OPEN };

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
	enum tracker_state state;
	struct net_addr addr;
	struct io_watch watch;
	struct io_timer tick, flush;
	struct scratch in, out;
	size_t out_sent;
	struct reply_resume resume;

	struct key_users *by_name;
	TAILQ_HEAD(, tracked_key) asked; /* in the order of their commands */
	/* Commands are numbered from 1. HELLO is the first, and CLIENT TRACKING ends the greeting.
	 */
	uint64_t command_count, answer_count, greeting_count;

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
	if (t->state == TRACKER_CLOSED) return;
	t->state = TRACKER_CLOSED;
	io_watch_stop(&t->watch);
	io_close(io_watch_fd(&t->watch));
	io_timer_stop(&t->tick);
	io_timer_stop(&t->flush);
	scratch_fini(&t->in);
	scratch_fini(&t->out);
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

static void tracker_fail_errno(struct tracker *t, int number)
{
	tracker_fail(t, slice_of(strerror(number)));
}

/* --- sending ------------------------------------------------------------------------------- */

static void tracker_write(struct tracker *t)
{
	while (t->out_sent < t->out.n) {
		const struct iovec iov = { t->out.p + t->out_sent, t->out.n - t->out_sent };
		const ssize_t n = io_writev(io_watch_fd(&t->watch), &iov, 1);
		if (n >= 0) {
			t->out_sent += (size_t)n;
		} else if (errno == EAGAIN) {
			io_watch_set(&t->watch, IO_READ | IO_WRITE);
			return;
		} else if (errno != EINTR) {
			tracker_fail_errno(t, errno);
			return;
		}
	}
	t->out_sent = 0;
	scratch_clear(&t->out);
	io_watch_set(&t->watch, IO_READ);
}

static void tracker_on_flush(int fd, short what, void *owner)
{
	struct tracker *t = owner;
	(void)fd, (void)what;
	if (t->state == TRACKER_OPEN) tracker_write(t);
}

/* Commands leave together in the next turn, after the pops that clients are waiting for. */
static void tracker_queue(struct tracker *t, const struct slice *words, uint32_t count)
{
	resp_put_command(&t->out, words, count);
	if (t->command_count++ == t->answer_count) t->silent_ticks = 0;
	if (!io_timer_armed(&t->flush)) io_timer_set(&t->flush, 0);
}

/* --- receiving ----------------------------------------------------------------------------- */

/* ["invalidate", [key, ...]]. After FLUSHALL a nil stands in place of the keys. */
static void tracker_on_push(const struct tracker *t, struct slice push)
{
	size_t head = 0;
	uint64_t count = 0;
	if (!resp_array(push, &head, &count) || count != 2) return;
	struct slice rest = { push.p + head, push.n - head };
	if (!slice_eq(resp_text(resp_next_value(&rest)), SLICE("invalidate"))) return;
	if (!resp_array(rest, &head, &count)) {
		for (const struct key_users *users = t->by_name; users; users = users->hh.next)
			users_tell_change(users);
		return;
	}
	rest = (struct slice){ rest.p + head, rest.n - head };
	for (; count > 0; count--) {
		const struct slice name = resp_text(resp_next_value(&rest));
		const struct key_users *users = NULL;
		if (name.p) HASH_FIND(hh, t->by_name, name.p, name.n, users);
		if (users) users_tell_change(users);
	}
}

/* The steps between HELLO and CLIENT TRACKING may fail: the shared connections judge those. */
static bool tracker_accepts(const struct tracker *t, struct slice answer)
{
	if (t->answer_count == 1) return answer.p[0] == '%';
	if (t->answer_count < t->greeting_count) return true;
	if (t->answer_count == t->greeting_count) return slice_eq(answer, SLICE("+OK\r\n"));
	return t->answer_count <= t->command_count && !resp_is_error(answer);
}

static void tracker_on_answer(struct tracker *t, struct slice answer)
{
	t->answer_count++;
	t->silent_ticks = 0;
	if (!tracker_accepts(t, answer)) {
		t->has_tracked = false;
		tracker_fail(t, (struct slice){ answer.p, answer.n - 2 });
		return;
	}
	struct tracked_key *key = TAILQ_FIRST(&t->asked);
	if (!key || key->command_number != t->answer_count) return;
	TAILQ_REMOVE(&t->asked, key, asked);
	t->has_tracked = true;
	key->state = TRACK_ON;
	key->on_event(key, slice_eq(answer, SLICE(":0\r\n")) ? TRACK_FOUND_MISSING
							     : TRACK_FOUND_PRESENT);
}

/* Returns the length of the value at `data`. 0: it is not whole, or the connection is closed. */
static size_t tracker_parse_one(struct tracker *t, char *data, size_t n)
{
	const struct op_info *any_reply = &resp_command_at(RESP_SUBSCRIBE)->op;
	struct reply reply = { 0 };
	/* The codec refuses pushes. They have the form of arrays, which no command here gets. */
	if (data[0] == '>') data[0] = '*';
	const enum parse_result result =
	    resp_parse_reply(any_reply, (struct slice){ 0 }, data, n, &t->resume, &reply);
	if (result == PARSE_NEED && n <= t->core->reply_max) return 0;
	if (result != PARSE_OK) {
		tracker_fail(t, SLICE("its reply is not legal, or over reply_max"));
		return 0;
	}
	reply_resume_reset(&t->resume);
	const struct slice value = { data, reply.n };
	if (data[0] == '*' && t->answer_count > 0) tracker_on_push(t, value);
	else tracker_on_answer(t, value);
	return t->state == TRACKER_OPEN ? reply.n : 0;
}

static void tracker_read(struct tracker *t)
{
	char *room = scratch_reserve(&t->in, READ_BYTES);
	const ssize_t got = io_read(io_watch_fd(&t->watch), room, READ_BYTES);
	if (got == 0) tracker_fail(t, SLICE("it has closed the connection"));
	if (got < 0 && errno != EAGAIN && errno != EINTR) tracker_fail_errno(t, errno);
	if (got <= 0) return;
	t->in.n += (size_t)got;
	size_t at = 0;
	for (size_t n = 1; n > 0 && at < t->in.n; at += n)
		n = tracker_parse_one(t, t->in.p + at, t->in.n - at);
	if (t->state != TRACKER_OPEN || at == 0) return;
	t->in.n -= at;
	memmove(t->in.p, t->in.p + at, t->in.n);
}

static void tracker_on_event(int fd, short what, void *owner)
{
	struct tracker *t = owner;
	if (t->state == TRACKER_CONNECTING) {
		const int error = io_connect_result(fd);
		if (error != 0) tracker_fail_errno(t, error);
		else t->state = TRACKER_OPEN;
	}
	if (t->state == TRACKER_OPEN && (what & IO_WRITE)) tracker_write(t);
	if (t->state == TRACKER_OPEN && (what & IO_READ)) tracker_read(t);
}

/* --- the connection ------------------------------------------------------------------------ */

/* Where the shared connections go. For a DNS name, they have confirmed this address. */
static const struct net_addr *address_in_use(const struct dest *d)
{
	return d->server->name ? &d->addr : &d->server->addr;
}

static bool tracker_has_old_address(const struct tracker *t)
{
	return t->state != TRACKER_CLOSED && !net_addr_equal(&t->addr, address_in_use(t->dest));
}

static void tracker_on_tick(int fd, short what, void *owner)
{
	struct tracker *t = owner;
	const bool is_owed = t->answer_count < t->command_count;
	(void)fd, (void)what;
	io_timer_set(&t->tick, TICK_US);
	if (t->in.n == 0) scratch_trim(&t->in, KEPT_BYTES);
	if (t->out.n == 0) scratch_trim(&t->out, KEPT_BYTES);
	if (t->has_tracked) {
		t->retry_us = RETRY_MIN_US;
		t->has_warned = false;
	}
	t->unused_ticks = t->by_name ? 0 : t->unused_ticks + 1;
	t->silent_ticks++;
	const struct slice ping = SLICE("PING");
	if (t->unused_ticks >= UNUSED_TICKS || tracker_has_old_address(t)) tracker_close(t);
	else if (is_owed && t->silent_ticks >= ANSWER_TICKS)
		tracker_fail(t, SLICE("it does not answer"));
	else if (!is_owed && t->silent_ticks >= PING_TICKS) tracker_queue(t, &ping, 1);
}

static void tracker_greet(struct tracker *t)
{
	const struct dest *d = t->dest;
	const struct slice tracking[] = { SLICE("CLIENT"), SLICE("TRACKING"), SLICE("ON") };
	struct scratch step = { 0 };
	t->command_count = t->answer_count = 0;
	for (uint32_t i = 0; greeting_next(&codec_resp, d->pool->spec, d->server->spec,
					   &d->quirks.greeting, d->core->client_name, 3, &i, &step);
	     i++) {
		scratch_puts(&t->out, scratch_slice(&step));
		scratch_clear(&step);
		t->command_count++;
	}
	scratch_fini(&step);
	tracker_queue(t, tracking, 3);
	t->greeting_count = t->command_count;
}

static void tracker_open(struct tracker *t)
{
	const struct dest *d = t->dest;
	bool is_pending = false;
	t->addr = *address_in_use(d);
	t->has_tracked = false;
	if (t->addr.len == 0) return;
	const int fd = tls_connect(pool_server_tls(d->pool, d->server), pool_server_host(d->server),
				   &t->addr, d->pool->spec->keepalive, &is_pending);
	if (fd < 0) {
		tracker_fail_errno(t, errno);
		return;
	}
	t->state = is_pending ? TRACKER_CONNECTING : TRACKER_OPEN;
	t->out_sent = 0;
	t->unused_ticks = t->silent_ticks = 0;
	reply_resume_reset(&t->resume);
	io_watch_init(&t->watch, &d->core->loop, fd, tracker_on_event, t);
	io_watch_set(&t->watch, is_pending ? IO_WRITE : IO_READ);
	io_timer_set(&t->tick, TICK_US);
	tracker_greet(t);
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
	io_timer_init(&t->flush, &d->core->loop, tracker_on_flush, t);
	HASH_ADD(hh, all->by_server, server_id, sizeof(t->server_id), t);
	return t;
}

void trackers_add_key(struct trackers *all, struct dest *d, struct tracked_key *key)
{
	if (key->users && key->users->tracker->dest != d) tracked_key_forget(key);
	if (key->state != TRACK_OFF) return;
	struct tracker *t = key->users ? key->users->tracker : tracker_of(all, d);
	if (t->state == TRACKER_CLOSED && core_now(d->core) >= t->retry_at_us) tracker_open(t);
	if (t->state == TRACKER_CLOSED) return;
	if (!key->users) key_join(t, key);
	const struct slice exists[] = { SLICE("EXISTS"), key->name };
	tracker_queue(t, exists, 2);
	t->unused_ticks = 0;
	key->state = TRACK_ASKED;
	key->command_number = t->command_count;
	TAILQ_INSERT_TAIL(&t->asked, key, asked);
}

static void tracker_on_garbage(struct garbage *garbage)
{
	free(garbage);
}

static void tracker_free(struct trackers *all, struct tracker *t)
{
	tracker_close(t);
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
