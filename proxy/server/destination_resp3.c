#include "proxy/server/destination_resp3.h"

#include "common/base/log.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/server/conn.h"
#include "proxy/server/conn_redis.h"

enum {
	ANSWER_HOLDS_US = 1000000,
	/* A server that needed long is left alone so many times as long. Otherwise most clients
	 * would wait for a server that stands still. */
	PAUSE_FACTOR = 10,
};

/* The first of the shared lanes for RESP3. */
static uint32_t asking_lane(const struct dest *d)
{
	return d->pool->spec->server_connections;
}

static void end_question(struct dest *d)
{
	struct core *core = d->core;
	const uint64_t now = core_now(core), asked_us = d->resp3.asked_us;
	d->resp3.until_us = now + ANSWER_HOLDS_US + (asked_us ? now - asked_us : 0) * PAUSE_FACTOR;
	d->resp3.asked_us = 0;
	if (asked_us && core->servers.on_resp3) core->servers.on_resp3(core);
}

static void ask(struct dest *d)
{
	struct conn **lane = &d->lanes[asking_lane(d)];
	enum err e = ERR_NONE;
	if (!*lane) *lane = conn_open(d, asking_lane(d), &e);
	if (!*lane) {
		end_question(d);
		dest_on_failure(d, e);
	} else if ((*lane)->greeting == 0) { /* HELLO is not answered yet */
		d->resp3.asked_us = core_now(d->core);
	}
}

enum resp3_verdict dest_resp3_verdict(struct dest *d)
{
	if (!d->resp3.asked_us && d->state == DEST_READY && core_now(d->core) >= d->resp3.until_us)
		ask(d);
	if (d->resp3.asked_us) return RESP3_ASKED;
	return d->resp3.is_lacking ? RESP3_LACKING : RESP3_ABLE;
}

/* Other errors concern the password or the server's state. */
static bool refuses_resp3(struct slice reply)
{
	if (slice_begins(reply, SLICE("-NOPROTO")) || slice_begins(reply, SLICE("-NOPERM ")))
		return true;
	return slice_begins(reply, SLICE("-ERR ")) && conn_refusal(reply) == ERR_CONNECT &&
	       !resp_is_servers_fault(reply);
}

bool dest_resp3_on_hello(struct dest *d, struct slice reply)
{
	const bool is_lacking = refuses_resp3(reply);
	/* The reply stays out of the log: it repeats the arguments, and so the password. */
	if (is_lacking && !d->resp3.is_lacking)
		log_notice("pool %s: HELLO 3 is refused, as server %s does not speak RESP3",
			   d->pool->spec->name, d->server->spec->ring_name);
	if (is_lacking || reply.p[0] != '-') d->resp3.is_lacking = is_lacking;
	end_question(d);
	return is_lacking;
}

void dest_resp3_on_conn_gone(struct dest *d, const struct conn *c)
{
	if (d->resp3.asked_us && d->lanes[asking_lane(d)] == c) end_question(d);
}
