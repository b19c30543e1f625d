#include "proxy/server/dest_lanes.h"

#include "proxy/server/base/database_lanes.h"
#include "proxy/server/conn/conn.h"
#include "proxy/server/conn/conn_gutter.h"

static void conn_add_gauges(const struct conn *c, uint64_t *sums)
{
	sums[SERVER_server_connections]++;
	sums[SERVER_in_queue] += c->unsent;
	sums[SERVER_out_queue] += c->count - c->unsent;
	sums[SERVER_in_queue_bytes] += c->queued_bytes - c->sent_bytes;
	if (c->head && c->head->queued_at < c->sent_bytes)
		sums[SERVER_out_queue_bytes] += c->sent_bytes - c->head->queued_at;
	for (const struct request *req = c->head; req; req = req->dest_next)
		if (req->flags & REQ_EXPIRED) sums[SERVER_unresolved]++;
}

static void dest_sum_gauges(const struct dest *d, uint64_t *sums)
{
	const struct conn *c;
	for (uint32_t i = 0; i < d->lane_count; i++)
		if (d->lanes[i]) conn_add_gauges(d->lanes[i], sums);
	if (d->probe) conn_add_gauges(d->probe, sums);
	LIST_FOREACH (c, &d->quarantine, quarantine) conn_add_gauges(c, sums);
}

/* Bring the figures of bytes that wait to be sent, and for replies, up to date. Returns the number
 * of connections. */
static uint64_t dest_count_bytes(struct dest *d)
{
	uint64_t sums[SERVER_METRIC_MAX] = { 0 };
	dest_sum_gauges(d, sums);
	/* Other servers may count under the same name. */
	metric_add(&d->stats->m[SERVER_in_queue_bytes],
		   sums[SERVER_in_queue_bytes] - d->gauges.in_queue_bytes);
	metric_add(&d->stats->m[SERVER_out_queue_bytes],
		   sums[SERVER_out_queue_bytes] - d->gauges.out_queue_bytes);
	d->gauges.in_queue_bytes = sums[SERVER_in_queue_bytes];
	d->gauges.out_queue_bytes = sums[SERVER_out_queue_bytes];
	return sums[SERVER_server_connections];
}

void dest_move_gauges(struct dest *d, struct server_slot *to)
{
	uint64_t sums[SERVER_METRIC_MAX] = { 0 };
	dest_count_bytes(d);
	dest_sum_gauges(d, sums);
	sums[SERVER_tko_workers] = dest_state(d) == DEST_TKO;
	sums[SERVER_fenced_workers] = dest_state(d) == DEST_FENCED;
	for (uint32_t m = 0; m < SERVER_METRIC_MAX; m++) {
		if (sums[m] == 0) continue;
		metric_sub(&d->stats->m[m], sums[m]);
		metric_add(&to->m[m], sums[m]);
	}
}

struct conn *dest_open_conn(struct dest *d, uint32_t lane, enum err *err_out)
{
	struct conn *c = conn_open(d, lane, err_out);
	if (!c || d->gauges.is_connected) return c;
	LIST_INSERT_HEAD(&d->core->servers.connected, d, gauges.connected);
	d->gauges.is_connected = true;
	return c;
}

void dest_close_conns(struct dest *d)
{
	for (uint32_t i = 0; i < d->lane_count; i++)
		if (d->lanes[i]) conn_close(d->lanes[i], ERR_SHUTDOWN);
	if (d->probe) conn_close(d->probe, ERR_SHUTDOWN);
	while (!LIST_EMPTY(&d->quarantine)) conn_close(LIST_FIRST(&d->quarantine), ERR_SHUTDOWN);
	dest_count_bytes(d);
	if (d->gauges.is_connected) LIST_REMOVE(d, gauges.connected);
}

static void dest_close_idle(struct dest *d)
{
	const struct pool_spec *spec = d->pool->spec;
	const uint64_t now = core_now(d->core);
	if (!spec->server_idle_timeout_ms || spec->preconnect || d->pool->in_transition) return;
	for (uint32_t i = 0; i < d->lane_count; i++) {
		struct conn *c = d->lanes[i];
		if (c && c->state == CONN_READY && !dest_lane_is_own(d, i) &&
		    conn_check_idle_us(c, now) >= spec->server_idle_timeout_ms * 1000ull)
			conn_close(c, ERR_NONE);
	}
}

void dests_on_second(struct core *core)
{
	struct dest *d, *next;
	LIST_FOREACH_SAFE (d, &core->servers.connected, gauges.connected, next) {
		if (d->last_snapshot) continue;
		dest_close_idle(d);
		if (dest_count_bytes(d) > 0) continue;
		LIST_REMOVE(d, gauges.connected);
		d->gauges.is_connected = false;
	}
}

void dest_on_trouble(struct dest *d)
{
	for (uint32_t i = 0; i < d->lane_count; i++)
		if (d->lanes[i]) conn_on_trouble(d->lanes[i]);
	if (d->probe) conn_on_trouble(d->probe);
}

void dest_give_back_open(struct dest *d)
{
	struct conn *c;
	LIST_FOREACH (c, &d->quarantine, quarantine) conn_give_back_open(c);
	for (uint32_t i = 0; i < d->lane_count; i++)
		if (d->lanes[i]) conn_give_back_open(d->lanes[i]);
}

static uint32_t dest_own_lane(const struct dest *d, struct lane_choice via)
{
	return dest_first_own_lane(d) + 4 * (uint32_t)via.own + (via.dialect & 1);
}

uint32_t dest_choose_lane(const struct dest *d, uint32_t client, struct lane_choice via)
{
	uint32_t n = d->pool->spec->server_connections;
	if (via.kind == LANE_OWN) return dest_own_lane(d, via);
	if (via.database != 0) return database_lanes_find(d, client, via);
	if (via.kind == LANE_SLOW) return d->pool->lanes - 1;
	if (via.kind == LANE_LOOK) return 2 * n + (via.dialect & 1);
	return client % n + (via.dialect == 3 ? n : 0);
}

struct conn *dest_conn(const struct dest *d, uint32_t client, struct lane_choice via)
{
	const uint32_t lane = dest_choose_lane(d, client, via);
	return lane < d->lane_count ? d->lanes[lane] : NULL;
}

void dest_close_own_lanes(struct dest *d, uint32_t first)
{
	for (uint32_t i = dest_own_lane(d, dest_own_choice(first, 2)); i < d->lane_count; i++)
		if (d->lanes[i] && dest_lane_is_own(d, i)) conn_retire(d->lanes[i], CONN_OWED_US);
}

bool dest_has_room(const struct dest *d, uint32_t lane, uint32_t count)
{
	const struct pool_spec *spec = d->pool->spec;
	const struct conn *c = d->lanes[lane % spec->server_connections];
	if (dest_state(d) != DEST_READY) c = d->probe;
	return (c ? c->count : dest_state(d) != DEST_READY) + count <= spec->inflight_max;
}

const struct request *dest_oldest_request(const struct dest *d, const struct request *req)
{
	const struct conn *c = dest_conn(d, req->lane, req->via);
	return c ? c->head : NULL;
}

uint16_t dest_tag(const struct dest *d, const struct request *req)
{
	const struct conn *c = dest_conn(d, req->lane, req->via);
	return c && c->state == CONN_READY ? c->tag : 0;
}
