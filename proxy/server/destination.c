#include "proxy/server/destination.h"

#include <assert.h>

#include "common/base/memory.h"
#include "proxy/server/base/host_name.h"
#include "proxy/server/base/outcome.h"
#include "proxy/server/conn/conn.h"
#include "proxy/server/conn/conn_abandoned.h"
#include "proxy/server/conn/conn_login.h"
#include "proxy/server/conn/conn_socket.h"
#include "proxy/server/conn/late_writes.h"
#include "proxy/server/site_link.h"
#include "proxy/shared/pending_writes.h"

static uint32_t no_alarms; /* for a server without any; stays 0 */

/* --- from snapshot to snapshot ------------------------------------------------------------- */

struct dest *dest_new(struct core *core, const struct server_pool *pool,
		      const struct pool_server *server)
{
	struct dest *d = xcalloc(1, sizeof(*d) + pool->lanes * sizeof(d->lanes[0]));
	d->core = core;
	d->id = server->id;
	d->refs = 1;
	d->lanes = d->first_lanes;
	d->lane_count = pool->lanes;
	LIST_INIT(&d->quarantine);
	dest_health_init(d);
	dest_update(d, pool, server);
	return d;
}

/* The timeout is shorter now: requests with the longer one must not delay those behind them. */
static void dest_shorten(struct dest *d, const struct pool_spec *was, const struct pool_spec *is)
{
	if (!is->timeout_ms || (was->timeout_ms && was->timeout_ms <= is->timeout_ms)) return;
	uint64_t deadline_us = core_now(d->core) + is->timeout_ms * 1000ull;
	const bool has_slow_lane = d->pool->codec->protocol == PROTOCOL_MEMCACHED;
	for (uint32_t i = 0; i < d->lane_count; i++)
		if (d->lanes[i] && !(has_slow_lane && i == d->pool->lanes - 1))
			conn_shorten(d->lanes[i], deadline_us);
}

/* The pool may have got its first replica, or a local cache, while `c` was open. */
static void conn_follow_pool(struct conn *c)
{
	if (!c) return;
	conn_confirm_begin(c, conn_deliver_at);
	c->inspects_requests |= c->dest->pool->has_local_cache && c->state != CONN_QUARANTINE;
}

/* The numbers of our connections at the old address belong to other clients at the new one. */
static void dest_forget_connections(struct dest *d)
{
	struct conn *c;
	LIST_FOREACH (c, &d->quarantine, quarantine) {
		conn_drop_server_id(c);
		late_writes_rule_out(c);
	}
	late_writes_settle(d);
	abandoned_clear(d);
}

/* Follow the server's name to the address that is in use now. Answers no request. */
static void dest_follow_name(struct dest *d)
{
	struct address_list addresses;
	host_name_read(d->server->name, &addresses);
	for (uint32_t i = 0; i < d->lane_count; i++)
		if (d->lanes[i]) conn_follow_name(d->lanes[i], &addresses);
	/* A probe that is under way at the old address is dealt with when it ends. */
	if (d->probe && d->probe->state != CONN_READY) conn_follow_name(d->probe, &addresses);
	if (addresses.count == 0) return;
	d->has_one_address = addresses.count == 1;
	if (net_addr_equal(&d->addr, &addresses.items[0])) return;
	/* Two addresses that a name has at the same time lead to one server. */
	if (!address_list_has(&addresses, &d->addr)) dest_forget_connections(d);
	if (d->addr.len > 0) quirks_forget(&d->quirks, d->server);
	d->addr = addresses.items[0];
	d->address_skip = 0;
	dest_forget_label(d);
	dest_take_step(d, health_on_new_address(&d->health, dest_health_input(d)));
}

void dest_update(struct dest *d, const struct server_pool *pool, const struct pool_server *server)
{
	const struct server_pool *was = d->pool;
	struct server_slot *stats = &server->stats->slots[d->core->index];
	assert(d->lane_count >= pool->lanes && d->id == server->id);
	if (was) dest_shorten(d, was->spec, pool->spec);
	/* Own lanes are in another database than the pool's clients now count on. */
	if (was && pool_is_single(was->spec) != pool_is_single(pool->spec))
		dest_close_own_lanes(d, 0);
	if (was) conn_login_on_update(d, pool, server);
	if (was && stats != d->stats) dest_move_gauges(d, stats);
	d->pool = pool;
	d->server = server;
	d->stats = stats;
	conn_confirm_configure(d);
	d->alarms = server->alarms ? server->alarms : &no_alarms;
	d->sees_replies |= pool->counts_results;
	d->fast_count_max = pool->spec->server_connections == 1 ? pool->spec->inflight_max : 0;
	struct conn *c;
	for (uint32_t i = 0; i < d->lane_count; i++) conn_follow_pool(d->lanes[i]);
	conn_follow_pool(d->probe);
	LIST_FOREACH (c, &d->quarantine, quarantine) conn_follow_pool(c);
	const bool is_replica = server->copy && server->copy->is_replica;
	d->detour = pool->reads_replicas && !is_replica ? DETOUR_READS : DETOUR_NONE;
	if (d->detour || server->copy || pool->has_local_cache) d->fast_count_max = 0;
	if (!d->detour && pool->slots) d->detour = DETOUR_SLOTS;
	const bool is_primary = server->copy && !is_replica && !server->copy->is_lost;
	d->primary_count_max =
	    is_primary && !d->detour && !pool->has_local_cache ? pool->spec->inflight_max : 0;
	if (server->name) dest_follow_name(d);
	if (was)
		dest_take_step(
		    d, health_on_new_policy(&d->health, dest_health_input(d), &was->policy));
	const enum err e = dest_label_verdict(d);
	if (e == ERR_NONE && dest_state(d) == DEST_FENCED)
		dest_take_step(d, health_on_recovery(&d->health, "there is a newer topology"));
	if (e != ERR_NONE && dest_state(d) == DEST_READY)
		dest_on_failure(d, (struct health_failure){ SIGN_OLD_TOPOLOGY, e, 0, 0 });
}

void dest_retire(struct dest *d, struct snapshot_life *last_snapshot)
{
	snapshot_life_ref(last_snapshot);
	d->last_snapshot = last_snapshot;
	d->primary_count_max = 0;
	/* New requests must not overtake these at the next primary. */
	dest_on_trouble(d);
}

void dest_depose(struct dest *d)
{
	/* A Cluster's primary that wakes up acknowledges writes until it hears of its successor. */
	const bool may_lie = d->pool->slots && d->server->copy->has_failed;
	const uint64_t deadline_us = core_now(d->core) + (may_lie ? 0 : DEPOSED_US);
	struct conn *c;
	d->detour = DETOUR_DEPOSED;
	d->fast_count_max = d->primary_count_max = 0;
	for (uint32_t i = 0; i < d->lane_count; i++) {
		c = d->lanes[i];
		if (c && c->state == CONN_READY && !may_lie) conn_retire(c, DEPOSED_US);
		else if (c) conn_close(c, ERR_NO_PRIMARY);
	}
	if (d->probe) conn_close(d->probe, ERR_NO_PRIMARY);
	LIST_FOREACH (c, &d->quarantine, quarantine)
		if (c->deadline_us > deadline_us) c->deadline_us = deadline_us;
}

void dest_fail_all(struct dest *d, enum err e)
{
	dest_ref(d);
	health_end_break(&d->health);
	for (uint32_t i = 0; i < d->lane_count; i++)
		if (d->lanes[i] && d->lanes[i]->count > 0) conn_close(d->lanes[i], e);
	while (!LIST_EMPTY(&d->quarantine)) conn_close(LIST_FIRST(&d->quarantine), e);
	dest_unref(d);
}

void dest_doubt_idle(struct dest *d)
{
	for (uint32_t i = 0; i < d->lane_count; i++) {
		struct conn *c = d->lanes[i];
		if (!c || c->state != CONN_READY || c->count > 0 || dest_lane_is_own(d, i))
			continue;
		if (d->pool->checks_labels) dest_reconnect_soon(d);
		conn_record_failure(c);
		conn_close(c, ERR_NONE);
	}
}

/* --- the events of its connections --------------------------------------------------------- */

static void on_event(struct conn *c, enum conn_event event)
{
	struct dest *d = c->dest;
	const struct health_input in = dest_health_input(d);
	switch (event) {
	case CONN_HAS_CONNECTED:
		if (health_on_connected(&d->health, in.now_us - c->dial.began_us) && d->probe == c)
			c->deadline_us = in.now_us + conn_connect_timeout_ms(c) * 1000ull;
		break;
	case CONN_HAS_ADDRESS: dest_follow_name(d); break;
	case CONN_GOT_GREETING:
		if (d->probe == c) dest_renew_probe(d);
		break;
	case CONN_GOT_EOF: /* perhaps for a new topology, which its label will show */
		if (d->pool->checks_labels) dest_reconnect_soon(d);
		break;
	case CONN_HAS_BROKEN:
		if (in.policy->marking->reconnects) dest_reconnect_soon(d);
		break;
	case CONN_IS_GONE:
		dest_end_questions(d, c);
		if (d->probe == c) d->probe = NULL;
		if (d->lanes[c->lane] == c) d->lanes[c->lane] = NULL;
		break;
	case CONN_HAS_DRAINED: dest_take_step(d, health_on_drained(&d->health, in)); break;
	}
}

static void on_reply(struct dest *d, const struct request *req, struct slice bytes, uint32_t hits)
{
	health_on_reply(&d->health);
	if (d->pool->counts_results) dest_count_reply(d, req, bytes, hits);
	else d->sees_replies = health_failures(&d->health) > 0;
}

static void close_old(struct dest *d, uint64_t server_id, enum err e)
{
	struct conn *old, *next;
	while (server_id == 0 && !LIST_EMPTY(&d->quarantine))
		conn_close(LIST_FIRST(&d->quarantine), e);
	LIST_FOREACH_SAFE (old, &d->quarantine, quarantine, next) {
		if (conn_server_id(old) != server_id) continue;
		conn_drop_server_id(old); /* no connection of the server's any more */
		late_writes_rule_out(old);
		conn_close(old, e);
	}
}

static struct conn *reopen(struct conn *c)
{
	struct dest *d = c->dest;
	enum err e;
	struct conn *fresh = d->lanes[c->lane] == c ? dest_open_conn(d, c->lane, &e) : NULL;
	if (fresh) d->lanes[c->lane] = fresh;
	return fresh;
}

const struct conn_events dest_conn_events = {
	.on_event = on_event,
	.on_reply = on_reply,
	.on_failure = dest_on_failure,
	.close_old = close_old,
	.reopen = reopen,
	.release = dest_unref,
};

/* --- sending ------------------------------------------------------------------------------- */

static __attribute__((noinline)) void dest_send_any(struct dest *d, struct request *req)
{
	if (d->cache) d->cache->keep_order(d->cache, req);
	if (dest_alarms(d) != 0 && dest_policy(d)->has_gutter && dest_keeps_away(d, req)) return;
	if (req->via.kind == LANE_SITE && site_link_take(d, req)) return;
	if ((d->detour || dest_can_fail_over(d)) && d->core->retry.hooks->take(d, req)) return;
	dest_send_direct(d, req);
}

/* While nothing is wrong at a primary, and no client of this worker waits or has left, the rules of
 * retry/intake.h let all requests but pops go direct. */
static __attribute__((noinline)) void dest_send_to_primary(struct dest *d, struct request *req)
{
	const struct core *core = d->core;
	const bool is_plain = req->via.kind == LANE_SHARED && req->view && !req->is_retry &&
			      req->unheard_bytes == 0 && !outcome_is_pop(req->info);
	struct conn *c = !is_plain		  ? NULL
			 : req->via.database == 0 ? dest_shared_conn(d, req)
						  : dest_conn(d, req->lane, req->via);
	if (c && c->is_responsive && c->count < d->primary_count_max &&
	    dest_state(d) == DEST_READY && !core->retry.queues && !core->departures &&
	    dest_alarms(d) == 0 && !dest_replica_lags(d) && !pending_writes_exist())
		conn_queue_kept(c, req);
	else dest_send_any(d, req);
}

/* The usual case needs no stack frame. That saves 1 % of the instructions at pipeline 16. */
void dest_send(struct dest *d, struct request *req)
{
	struct conn *c = d->lanes[0];
	if (dest_state(d) == DEST_READY && req->via.dialect == 2 && req->via.kind == LANE_SHARED &&
	    req->via.database == 0 && c && c->count < d->fast_count_max &&
	    (req->unheard_bytes | dest_alarms(d)) == 0)
		conn_queue(c, req);
	else if (d->primary_count_max > 0) dest_send_to_primary(d, req);
	else dest_send_any(d, req);
}
