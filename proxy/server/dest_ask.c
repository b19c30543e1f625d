#include "proxy/server/dest_ask.h"

#include "common/proto/redis/resp_commands.h"
#include "proxy/server/conn/conn_inspect.h"
#include "proxy/server/conn/handshake.h"
#include "proxy/server/dest_direct.h"
#include "proxy/server/dest_health.h"
#include "proxy/server/dest_lanes.h"

static void dest_on_meta_reply(struct frame *f, struct request *req, const struct answer *a)
{
	struct dest *d = f->owner;
	if (!a->err && !handshake_must_ask_again(a->bytes)) dest_on_version(d, a->bytes);
	/* The connection is still open, but whether the server knows meta commands is not known:
	 * ask again. */
	else if (d->meta == DEST_META_ASKED) dest_set_meta(d, DEST_META_UNASKED);
	request_drop(d->core, req);
}

void dest_ask_meta(struct dest *d)
{
	if (d->meta != DEST_META_UNASKED) return;
	d->meta = DEST_META_ASKED;
	dest_preconnect(d);
	struct conn *c = d->lanes[0];
	if (!c) d->meta = DEST_META_SILENT;
	/* Others ask before they carry requests. */
	const struct frame bottom = { .reply = dest_on_meta_reply, .owner = d };
	if (c && c->state == CONN_READY) conn_queue(c, dest_probe_request(d, bottom));
}

void dest_ask_first(struct dest *d)
{
	if (dest_state(d) != DEST_READY || !dest_await_label(d)) return;
	dest_preconnect(d);
	if (!d->lanes[0]) dest_on_label(d);
}

/* The first of the shared lanes for RESP3. */
static uint32_t asking_lane(const struct dest *d)
{
	return d->pool->spec->server_connections;
}

static void ask_resp3(struct dest *d)
{
	struct conn **lane = &d->lanes[asking_lane(d)];
	enum err e = ERR_NONE;
	if (!*lane) *lane = dest_open_conn(d, asking_lane(d), &e);
	if (!*lane) {
		dest_resp3_end_question(d);
		dest_on_failure(d, (struct health_failure){ SIGN_COUNTED, e, 1, 0 });
	} else if (handshake_is_at_start(*lane)) { /* HELLO is not answered yet */
		dest_resp3_begin_question(d);
	}
}

enum resp3_verdict dest_resp3_verdict(struct dest *d)
{
	if (dest_state(d) == DEST_READY && dest_resp3_is_due(d)) ask_resp3(d);
	return dest_resp3_known(d);
}

static void dest_on_info_reply(struct frame *f, struct request *req, const struct answer *a)
{
	struct dest *d = f->owner;
	dest_resp3_on_info(d, a->bytes);
	request_drop(d->core, req);
	dest_unref(d);
}

bool dest_version_is_awaited(struct dest *d)
{
	if (dest_resp3_verdict(d) == RESP3_LACKING && dest_resp3_begin_info(d)) {
		const struct frame bottom = { .reply = dest_on_info_reply, .owner = d };
		dest_ref(d);
		dest_send_direct(d, request_new_own(d->core,
						    &resp_command_at(RESP_ABOUT_SERVER)->op, bottom,
						    SLICE("*2\r\n$4\r\nINFO\r\n$6\r\nserver\r\n")));
	}
	return dest_resp3_known(d) == RESP3_ASKED;
}

void dest_end_questions(struct dest *d, const struct conn *c)
{
	dest_on_label(d);
	if (d->meta == DEST_META_ASKED && d->lanes[0] == c) dest_set_meta(d, DEST_META_SILENT);
	if (dest_resp3_is_in_flight(d) && d->lanes[asking_lane(d)] == c) dest_resp3_end_question(d);
}
