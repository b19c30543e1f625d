#include "proxy/server/dest_direct.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/server/base/database_lanes.h"
#include "proxy/server/base/dest_results.h"
#include "proxy/server/base/dest_signals.h"
#include "proxy/server/base/gutter_hooks.h"
#include "proxy/server/base/outcome.h"
#include "proxy/server/conn/conn_async.h"
#include "proxy/server/conn/conn_inspect.h"
#include "proxy/server/conn/late_writes.h"
#include "proxy/server/dest_health.h"
#include "proxy/server/dest_lanes.h"
#include "proxy/stats/faults.h"

/* A full connection that has received nothing for this long takes no more requests. */
enum { FULL_SILENCE_US = 1000000 };

/* Most servers never need an own lane, so they get room for these at the first use. */
static void dest_add_lanes(struct dest *d, uint32_t lane)
{
	struct conn **lanes = xcalloc(2 * (size_t)lane, sizeof(*lanes));
	memcpy(lanes, d->lanes, d->lane_count * sizeof(*lanes));
	if (d->lanes != d->first_lanes) free(d->lanes);
	d->lanes = lanes;
	d->lane_count = 2 * lane;
}

/* False: there is no gutter, or it does not take the request. */
static bool dest_leave_to_gutter(struct dest *d, struct request *req, enum err e)
{
	if (!dest_policy(d)->has_gutter || !req->view) return false;
	if ((dest_alarms(d) & ALARMS_AWAY) || d->server->spec->held) dest_give_back_open(d);
	return d->core->routes.gutter->on_failure(d, req, e);
}

void dest_fail_held(struct dest *d, struct request *req)
{
	if (!dest_leave_to_gutter(d, req, ERR_TKO))
		request_fail_later(d->core, req, ERR_TKO, d->server->spec->ring_name);
}

static __attribute__((noinline)) void dest_fail(struct dest *d, struct request *req, enum err e)
{
	dest_count_error(d, req, req->was_down ? RESULT_TKO : mcrouter_result_of_error(e));
	if (req->view) faults_count_unanswered(d->server->stats, d->core->index, e);
	if (pool_tells_outcome(d->pool) && req->view) e = outcome_of_unsent(e);
	if (d->pool->slots && req->view) dest_recheck_role(d);
	if (!dest_leave_to_gutter(d, req, e))
		request_fail_later(d->core, req, e, d->server->spec->ring_name);
}

/* There is no connection yet: open one. NULL: that failed, and the request will be answered with
 * the error. */
static __attribute__((noinline)) struct conn *dest_open_lane(struct dest *d, uint32_t lane,
							     struct request *req)
{
	enum err e = ERR_NONE;
	struct conn *c = d->lanes[lane] = dest_open_conn(d, lane, &e);
	if (c) return c;
	const enum health_sign sign = dest_policy(d)->has_gutter ? SIGN_SILENCE : SIGN_COUNTED;
	dest_on_failure(d, (struct health_failure){ sign, e, 1, 0 });
	dest_fail(d, req, e);
	return NULL;
}

/* The request may wait behind a probe, on the connection that later requests will use. */
static bool dest_send_after_probe(struct dest *d, struct request *req)
{
	const bool is_unheard = req->unheard_bytes > 0;
	const uint32_t lane = dest_lane_of(d, req);
	if (!health_lets_requests_probe(&d->health, dest_policy(d)) ||
	    !LIST_EMPTY(&d->quarantine) || (lane != 0 && !is_unheard) ||
	    late_writes_forbid(d, NULL, req))
		return false;
	if (health_on_probing_request(&d->health, dest_health_input(d), is_unheard)) dest_probe(d);
	if (!d->probe) return false;
	/* A request keeps its own lane, so that its client's later requests stay behind it. */
	struct conn *c = lane == 0 ? d->probe : d->lanes[lane];
	if (!c) c = dest_open_lane(d, lane, req);
	if (!c) return true;
	if (is_unheard ? !conn_takes_async(c, req) : c->count >= d->pool->spec->inflight_max)
		return false;
	conn_queue(c, req);
	return true;
}

/* The server is down. */
static __attribute__((noinline)) void dest_refuse(struct dest *d, struct request *req)
{
	req->was_down = true;
	if (dest_send_after_probe(d, req)) return;
	if (d->pool->codec->group(req->info) == OP_DELETE_LIKE)
		dest_take_step(d, health_on_refused_delete(&d->health, dest_health_input(d)));
	metric_add(&d->stats->m[SERVER_fast_fails], 1);
	dest_fail(d, req, health_last_error(&d->health));
}

/* At `inflight_max`, a server that answers still takes the request, and the client then pauses. An
 * error would leave a gap in the client's pipeline, because its later requests would run. */
static bool conn_takes_awaited(const struct conn *c)
{
	if (c->count < c->dest->pool->spec->inflight_max) return true;
	const uint64_t heard_us = MAX(c->read_us, c->head->start_us);
	if (dest_policy(c->dest)->marking->fails_when_full ||
	    core_now(c->core) >= heard_us + FULL_SILENCE_US)
		return false;
	c->core->conns.hold_sender(c->core);
	return true;
}

void dest_send_direct(struct dest *d, struct request *req)
{
	if ((dest_state(d) != DEST_READY || d->detour == DETOUR_DEPOSED) &&
	    !(health_takes_writes(&d->health) && req->info->access == OP_WRITE)) {
		if (d->detour == DETOUR_DEPOSED) dest_fail(d, req, ERR_NO_PRIMARY);
		else dest_refuse(d, req);
		return;
	}
	if (req->via.database != 0 && req->via.kind != LANE_OWN)
		database_lanes_reserve(d, req->via.database);
	uint32_t lane = dest_lane_of(d, req);
	if (lane >= d->lane_count) dest_add_lanes(d, lane);
	struct conn *c = d->lanes[lane];
	if (dest_late_count(d) > 0 && late_writes_forbid(d, c, req)) {
		metric_add(&d->stats->m[SERVER_fast_fails], 1);
		dest_fail(d, req, ERR_TIMEOUT);
		return;
	}
	if (!c) c = dest_open_lane(d, lane, req);
	if (!c) return;
	if (req->unheard_bytes ? conn_takes_async(c, req) : conn_takes_awaited(c))
		conn_queue(c, req);
	else dest_fail(d, req, ERR_QUEUE_FULL);
}

bool dest_keeps_away(struct dest *d, struct request *req)
{
	if (!req->view || !d->core->routes.gutter->keeps_away(d, req)) return false;
	req->was_down = true;
	metric_add(&d->stats->m[SERVER_fast_fails], 1);
	dest_fail(d, req,
		  dest_state(d) == DEST_READY ? ERR_TIMEOUT : health_last_error(&d->health));
	return true;
}
