#include "proxy/server/tracking/report_link.h"

#include <stdlib.h>

#include "common/base/log.h"
#include "common/base/mutation.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/server/base/host_name.h"

enum {
	TICK_US = 1000000,
	GUARD_TICK_US = 250000,
	/* After this time without use, a link closes. A link with `keeps_id` stays open instead,
	 * but sends PINGs less often. */
	UNUSED_US = 3000000,
	PING_US = 5000000,   /* an idle link sends a PING after this time */
	ANSWER_US = 5000000, /* the connection is closed if a reply takes this long */
	GUARD_HANDSHAKE_US = 2000000,
	RETRY_MIN_US = 100000,
	RETRY_MAX_US = 30000000,
	GUARD_RETRY_MAX_US = 1000000,
	ERROR_SHOWN_BYTES = 160,
};

/* --- waiting for reports ------------------------------------------------------------------- */

static void link_on_unsent(void *ctx)
{
	struct report_link *l = ctx;
	if (l->is_dirty) return;
	l->is_dirty = true;
	l->dirty_next = l->core->conns.dirty_links;
	l->core->conns.dirty_links = l;
}

/* True if a wait needs a new PING, and one may be sent now. Only a few PINGs may be in flight. The
 * reply to a PING advances fresh_us to that PING's send time, and ping_us holds only the last
 * TIMED_PINGS send times. */
static bool link_owes_ping(const struct report_link *l)
{
	return l->is_ready && l->awaited_ping > l->ping_count &&
	       l->ping_count - l->pong_count < TIMED_PINGS / 2;
}

void report_link_await(struct report_link *l, struct report_wait *wait, uint64_t ping)
{
	report_wait_cancel(wait);
	wait->ping = ping;
	LIST_INSERT_HEAD(&l->waits, wait, of_link);
	if (ping > l->awaited_ping) l->awaited_ping = ping;
	if (link_owes_ping(l)) link_on_unsent(l);
}

void report_wait_cancel(struct report_wait *wait)
{
	if (wait->ping > 0) LIST_REMOVE(wait, of_link);
	wait->ping = 0;
}

/* Collect the finished waits first, because a callback may begin or cancel any wait. */
static void link_end_waits(struct report_link *l)
{
	struct report_waits over = LIST_HEAD_INITIALIZER(over);
	struct report_wait *wait = NULL, *next = NULL;
	LIST_FOREACH_SAFE (wait, &l->waits, of_link, next) {
		if (l->is_open && wait->ping > l->pong_count) continue;
		LIST_REMOVE(wait, of_link);
		LIST_INSERT_HEAD(&over, wait, of_link);
	}
	while ((wait = LIST_FIRST(&over))) {
		report_wait_cancel(wait);
		wait->on_end(wait);
	}
	if (link_owes_ping(l)) link_on_unsent(l);
}

/* --- closing ------------------------------------------------------------------------------- */

static void link_close(struct report_link *l)
{
	if (!l->is_open) return;
	l->is_open = l->is_ready = false;
	l->pong_count = l->ping_count;
	io_timer_set(&l->tick, 0);
	l->ops->on_loss(l);
	link_end_waits(l);
}

static void link_free_conn(struct report_link *l)
{
	server_conn_end_requests(l->conn, "closed");
	server_conn_free(&l->conn);
}

static bool is_lasting_refusal(struct slice why)
{
	if (slice_begins(why, SLICE("-ERR max number"))) return false;
	return slice_begins(why, SLICE("-ERR")) || slice_begins(why, SLICE("-NOPERM")) ||
	       slice_begins(why, SLICE("-NOPROTO"));
}

/* If this connection has worked, its failure is not logged, because the cause may be harmless. For
 * example, each step of a ring change closes the connections. A real problem is logged when the
 * next connection fails too. */
static void link_fail(struct report_link *l, struct slice why, bool is_refusal)
{
	const struct dest *d = l->dest;
	const uint64_t most_us = l->guards_caches ? GUARD_RETRY_MAX_US : RETRY_MAX_US;
	struct scratch shown = { 0 };
	scratch_put_printable(&shown, why, ERROR_SHOWN_BYTES);
	scratch_put(&shown, "", 1);
	if (!l->has_worked && !l->has_warned) {
		log_warn("pool %s: server %s does not report changes of keys (CLIENT TRACKING), so "
			 "%s: %s",
			 d->pool->spec->name, d->server->spec->ring_name,
			 l->guards_caches ? "its keys are not cached" : "blocking commands poll it",
			 shown.p);
		l->has_warned = true;
	}
	free(l->refusal);
	l->refusal = is_refusal ? xstrdup(shown.p) : NULL;
	scratch_fini(&shown);
	l->keeps_failing = !l->is_ready;
	l->retry_at_us = core_now(l->core) + l->retry_us;
	l->retry_us = l->retry_us * 2 < most_us ? l->retry_us * 2 : most_us;
	link_close(l);
}

/* `why` is "STEP: CAUSE". Only the cause is logged. */
static void link_on_down(void *ctx, const char *why)
{
	struct report_link *l = ctx;
	const char *colon = strstr(why, ": ");
	const char *cause = colon ? colon + 2 : why;
	if (!l->is_open) return;
	/* twemproxy and Dynomite refuse a command by closing the connection. */
	const bool hangs_up =
	    strcmp(why, "hello: " SERVER_CLOSED) == 0 && (l->dest->quirks.handshake.left_out != 0);
	if (server_conn_errno(l->conn) != 0) cause = strerror(server_conn_errno(l->conn));
	else if (strcmp(cause, SERVER_CLOSED) == 0) cause = "it has closed the connection";
	else if (strcmp(cause, SERVER_INVALID) == 0)
		cause = "its reply is invalid, or over reply_max";
	link_fail(l, slice_of(cause), hangs_up || is_lasting_refusal(slice_of(cause)));
}

/* --- questions and answers ----------------------------------------------------------------- */

static void link_on_refusal(struct report_link *l, struct slice answer)
{
	l->has_worked = false;
	link_fail(l, slice_trim_newline(answer), is_lasting_refusal(answer));
}

bool report_link_accepts(struct report_link *l, const struct server_answer *a)
{
	if (a->why || !l->is_open) return false;
	l->silent_us = 0;
	if (resp_is_error(a->bytes)) link_on_refusal(l, a->bytes);
	return l->is_open;
}

void report_link_ask(struct report_link *l, server_answer_fn fn, const struct slice *words,
		     size_t count)
{
	if (server_conn_asked(l->conn) == 0) l->silent_us = 0;
	server_conn_ask_words(l->conn, fn, l, words, count);
}

/* Set fresh_us to the time when the PING was sent, not to the time when its reply has arrived. Say
 * the server answers the PING at time 1, a key changes at time 2, and the reply reaches us at time
 * 3, behind many earlier reports. The report of the change at time 2 comes after the reply, so at
 * time 3 we have not seen that report yet. */
static void link_on_pong(void *ctx, const struct server_answer *a)
{
	struct report_link *l = ctx;
	if (!report_link_accepts(l, a)) return;
	const uint64_t asked_us = l->ping_us[++l->pong_count % TIMED_PINGS];
	if (l->pong_count + TIMED_PINGS > l->ping_count && asked_us > l->fresh_us)
		l->fresh_us = asked_us;
	l->keeps_failing &= !l->is_ready;
	link_end_waits(l);
}

uint64_t report_link_ping(struct report_link *l)
{
	report_link_ask(l, link_on_pong, RESP_WORDS(SLICE("PING")));
	l->ping_us[++l->ping_count % TIMED_PINGS] = core_now(l->core);
	return l->ping_count;
}

static void link_on_tracking(void *ctx, const struct server_answer *a)
{
	struct report_link *l = ctx;
	if (!report_link_accepts(l, a)) return;
	if (!slice_eq(a->bytes, SLICE("+OK\r\n"))) {
		link_on_refusal(l, a->bytes);
		return;
	}
	if (!l->is_ready) l->fresh_us = core_now(l->core);
	l->is_ready = true;
	l->has_worked |= l->guards_caches;
	l->keeps_failing = false;
	free(l->refusal);
	l->refusal = NULL;
}

void report_link_track(struct report_link *l, const struct slice *words, size_t count)
{
	report_link_ask(l, link_on_tracking, words, count);
}

void report_links_flush(struct core *core)
{
	for (struct report_link *l; (l = core->conns.dirty_links);) {
		core->conns.dirty_links = l->dirty_next;
		if (link_owes_ping(l)) report_link_ping(l);
		l->is_dirty = false;
		if (l->is_open) server_conn_flush(l->conn);
	}
}

static void link_on_up(void *ctx)
{
	struct report_link *l = ctx;
	if (l->is_open) l->ops->on_up(l);
}

/* A report has the form ["invalidate", [key, ...]]. After FLUSHALL it has nil instead of the list
 * of keys. */
static void link_on_push(void *ctx, struct slice push)
{
	struct report_link *l = ctx;
	struct resp_cursor parts, names;
	if (!l->is_open || (l->guards_caches && MUTATED(NOREPORT))) return;
	if (!resp_enter(push, &parts) || parts.left != 2) return;
	if (!slice_eq(resp_text(resp_next(&parts)), SLICE("invalidate"))) return;
	l->push_count++;
	if (!resp_enter(parts.bytes, &names)) l->ops->on_change(l, (struct slice){ 0 });
	while (names.left > 0) {
		const struct slice name = resp_text(resp_next(&names));
		if (name.p) l->ops->on_change(l, name);
	}
}

/* --- the connection ------------------------------------------------------------------------ */

/* Returns the address that the server's ordinary connections use. If the server has a DNS name,
 * those connections have already checked this address with a lookup. */
static const struct net_addr *address_in_use(const struct dest *d)
{
	return d->server->name ? &d->addr : &d->server->addr;
}

static bool is_denied_by_dns(const struct dest *d)
{
	struct address_list addresses;
	if (!d->server->name) return false;
	host_name_read(d->server->name, &addresses);
	return addresses.count == 0;
}

/* A server is fenced (taken out of use) when its label, a key that the coordinator writes, shows
 * that our topology is outdated. The server's keys may then have moved to another server, and this
 * link would not report changes on that other server. */
static bool link_is_fenced(const struct report_link *l)
{
	return l->guards_caches && dest_state(l->dest) == DEST_FENCED;
}

static bool link_is_misplaced(const struct report_link *l)
{
	return l->is_outdated || link_is_fenced(l) ||
	       !net_addr_equal(&l->addr, address_in_use(l->dest));
}

/* True while cached values may depend on the link. */
static bool link_is_alert(const struct report_link *l)
{
	return l->guards_caches && l->unused_us < UNUSED_US;
}

static uint64_t link_tick_us(const struct report_link *l)
{
	return link_is_alert(l) ? GUARD_TICK_US : TICK_US;
}

static bool link_is_needless(const struct report_link *l)
{
	const uint64_t idle_us = l->dest->pool->spec->server_idle_timeout_ms * UINT64_C(1000);
	return l->unused_us >= UNUSED_US &&
	       (!l->keeps_id || (idle_us > 0 && l->unused_us >= idle_us));
}

static bool link_is_owed(const struct report_link *l)
{
	return !server_conn_up(l->conn) || server_conn_asked(l->conn) > 0;
}

static bool link_is_silent(const struct report_link *l)
{
	if (!l->guards_caches || (l->keeps_id && l->is_ready))
		return link_is_owed(l) && l->silent_us >= ANSWER_US;
	return l->is_ready ? !report_link_is_fresh(l) : l->silent_us >= GUARD_HANDSHAKE_US;
}

/* Send the periodic PING. If the link has been silent for too long, first make the owner drop all
 * its keys. The link then counts as fresh again, because keys that the owner adds from now on have
 * missed no report. */
static void link_keep_fresh(struct report_link *l)
{
	if (!l->is_ready) return;
	if (core_now(l->core) >= l->fresh_us + REPORTS_SILENCE_US) {
		l->fresh_us = core_now(l->core);
		l->keeps_failing = true;
		l->ops->on_loss(l);
	}
	if (l->ping_count - l->pong_count < TIMED_PINGS) report_link_ping(l);
}

static void link_on_tick(int fd, short what, void *owner)
{
	struct report_link *l = owner;
	(void)fd, (void)what;
	if (!l->is_open) {
		link_free_conn(l);
		return;
	}
	io_timer_set(&l->tick, link_tick_us(l));
	server_conn_trim(l->conn);
	if (l->has_worked) {
		l->retry_us = RETRY_MIN_US;
		l->has_warned = false;
	}
	l->unused_us = l->ops->is_used(l) ? 0 : l->unused_us + link_tick_us(l);
	l->silent_us += link_tick_us(l);
	if (link_is_needless(l) || link_is_misplaced(l)) link_close(l);
	else if (link_is_silent(l)) link_fail(l, SLICE("it does not answer"), false);
	else if (link_is_alert(l)) link_keep_fresh(l);
	else if (!link_is_owed(l) && l->silent_us >= PING_US) report_link_ping(l);
}

static void link_open(struct report_link *l)
{
	static const struct server_conn_events events = { link_on_up, link_on_down };
	const struct dest *d = l->dest;
	const struct credentials login = credentials_of(d->pool->spec, d->server->spec);
	l->addr = *address_in_use(d);
	l->has_worked = l->is_outdated = false;
	l->lacks_ttls[TIMED_HASH] = l->lacks_ttls[TIMED_SET] = false;
	if (l->addr.len == 0 || link_is_fenced(l) || is_denied_by_dns(d)) return;
	const struct address_list addresses = { .items = { l->addr }, .count = 1 };
	const struct server_peer peer = {
		.addresses = &addresses,
		.endpoint.host = (char *)pool_server_host(d->server),
		.protocol = PROTOCOL_REDIS,
		/* Use the password from the snapshot, because workers read no files. */
		.login = { .user = login.user,
			   .password = login.password,
			   .db = d->pool->spec->redis_db },
		/* Longer than ANSWER_US, so that link_on_tick() notices a silence first. */
		.timeout_ms = 2 * ANSWER_US / 1000,
		.answer_max = l->core->reply_max,
		.on_push = link_on_push,
		.on_unsent = l->guards_caches ? link_on_unsent : NULL,
		.client_name = l->core->client_name,
		.speaks_resp3 = true,
		.lacks_keepalive = !d->pool->spec->keepalive,
		.quirks = &d->quirks.handshake,
		.tls = pool_server_tls(d->pool, d->server),
	};
	link_free_conn(l);
	l->conn = server_conn_new(&l->core->loop, &peer, &events, l);
	l->is_open = true;
	l->silent_us = l->unused_us = 0;
	io_timer_set(&l->tick, link_tick_us(l));
}

bool report_link_use(struct report_link *l)
{
	if (!l->is_open && core_now(l->core) >= l->retry_at_us) link_open(l);
	if (l->unused_us >= UNUSED_US && l->is_open && l->guards_caches) {
		/* The link was unused, so it has sent few PINGs, and fresh_us is old. It is safe to
		 * advance fresh_us: no key was cached meanwhile, so no report can have been
		 * missed. */
		l->fresh_us = core_now(l->core);
		io_timer_set(&l->tick, GUARD_TICK_US);
	}
	l->unused_us = 0;
	return l->is_open;
}

void report_link_renew(struct report_link *l)
{
	l->is_outdated = true;
	io_timer_set(&l->tick, 0);
}

bool report_link_adopt(struct report_link *l, const struct snapshot_view *view)
{
	const struct dest *d = NULL;
	for (uint32_t i = 0; (d = view_next_dest(view, &i));)
		if (d == l->dest) break;
	if (d && link_is_misplaced(l)) link_close(l);
	return d != NULL;
}

void report_link_init(struct report_link *l, const struct report_link_ops *ops, struct dest *d,
		      bool guards_caches)
{
	*l = (struct report_link){ .ops = ops,
				   .core = d->core,
				   .dest = d,
				   .guards_caches = guards_caches,
				   .retry_us = RETRY_MIN_US };
	io_timer_init(&l->tick, &d->core->loop, link_on_tick, l);
}

void report_link_fini(struct report_link *l)
{
	link_close(l);
	io_timer_stop(&l->tick);
	link_free_conn(l);
	free(l->refusal);
}
