#include "proxy/retry/gate.h"

#include "proxy/server/conn/conn_confirm.h"
#include "proxy/server/dest_lanes.h"

/* True for a request that never waits at the gate. There are three kinds:
 * - a request that must fail at once instead of waiting (RETRY_MODE_NONE);
 * - an asynchronous request, whose reply no client waits for;
 * - a request to a server whose writes get a longer timeout (`write_extra_ms`), as in a rack. */
static bool is_exempt(const struct dest *d, const struct request *req)
{
	return req->retry_mode == RETRY_MODE_NONE || req->unheard_bytes > 0 ||
	       dest_write_extra_us(d) > 0;
}

struct gate gate_for(const struct dest *d, const struct request *req, bool writes)
{
	struct gate gate = { .action = GATE_GO, .via = lane_like(req->via, LANE_SHARED) };
	gate.conn = dest_conn(d, req->lane, gate.via);
	const bool is_open = gate.conn != NULL && gate.conn->state == CONN_READY;
	if (is_open ? !gate.conn->is_responsive : writes) gate.action = GATE_PING;
	else if (writes && dest_replica_lags(d) && conn_confirm_needs_check(d, req))
		gate.action = GATE_AWAIT_REPLICA;
	if (gate.action != GATE_GO && is_exempt(d, req)) gate.action = GATE_GO;
	return gate;
}
