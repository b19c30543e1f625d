#include "proxy/server/conn/conn_position.h"

#include "common/base/clock.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_import.h"
#include "proxy/server/base/outcome.h"
#include "proxy/server/base/progress.h"
#include "proxy/server/conn/conn_own.h"
#include "proxy/server/conn/conn_scripts.h"

static void on_marker_answer(struct frame *f, struct request *req, const struct answer *a)
{
	(void)a;
	request_drop(f->owner, req);
}

bool conn_position_is_marker(const struct request *req)
{
	return req->bottom.reply == on_marker_answer;
}

/* A connection that is reserved for one client, as after WATCH, sends no markers. Such a connection
 * may be short-lived, and its writes are never retried. */
static bool sends_markers(const struct conn *c, const struct conn_position *p)
{
	const struct dest *d = c->dest;
	return pool_is_single(d->pool->spec) && progress_is_kept(d) && c->state == CONN_READY &&
	       !p->is_refused && !dest_lane_is_own(d, c->lane);
}

void conn_position_mark(struct conn *c, struct conn_position *p)
{
	if (!sends_markers(c, p)) return;
	struct scratch head = { 0 };
	const bool selects = conn_needs_script_for_own_keys(c);
	while (p->id == 0) {
		random_bytes(&p->id, sizeof(p->id));
		p->id &= INT64_MAX;
	}
	/* Queue the periodic GET twinring:label now, if it is due. Otherwise conn_queue_own() would
	 * insert that GET before the marker, and the offset in the marker would be wrong. */
	if (c->label_due_us) conn_reread_label(c, 0);
	resp_put_head(&head, '*', selects ? 7 : 6);
	resp_put_bulk(&head, SLICE("EVAL"));
	resp_put_bulk(&head, slice_of(lua_position_mark));
	resp_put_bulk(&head, SLICE("1"));
	resp_put_bulk(&head, SLICE(REDIS_POSITIONS_KEY));
	redis_import_put_number(&head, (int64_t)p->id);
	redis_import_put_number(&head, (int64_t)c->queued_bytes);
	if (selects) resp_put_bulk(&head, SLICE("0"));
	const struct frame bottom = { .reply = on_marker_answer, .owner = c->core };
	conn_look_for_scripts(
	    c, conn_queue_own(c, &resp_command_at(RESP_EVAL)->op, bottom, scratch_slice(&head), 0));
	scratch_fini(&head);
}

void conn_position_on_reply(struct conn_position *p, const struct request *marker,
			    struct slice reply)
{
	const enum progress_result result = redis_progress_result(reply);
	p->answered = result == PROGRESS_RAISED ? marker->queued_at : 0;
	p->is_refused |= result == PROGRESS_TRY_NEXT;
}

struct write_position conn_position_of(const struct conn_position *p, const struct request *req)
{
	const bool may_run_again = !req->via.is_poll && !p->is_refused;
	return (struct write_position){ .connection = p->id,
					.offset = req->queued_at,
					.marker = may_run_again ? p->answered : 0 };
}

void conn_position_share(const struct conn *c, const struct conn_position *p,
			 const struct request *first, bool is_host_silent)
{
	struct early_reply none = { .position = { .connection = p->id, .marker = p->answered } };
	if (p->id == 0 || p->is_refused) return;
	for (const struct request *req = first; req != NULL; req = req->dest_next) {
		if (conn_position_is_marker(req)) none.position.marker = req->queued_at;
		if (!req->view || req->via.is_poll || outcome_effect(req) != EFFECT_WRITE) continue;
		/* This write may have crashed the primary, so it is not retried. Later writes are
		 * not retried either, because they would overtake it. */
		if (!is_host_silent && !outcome_is_simple(req)) return;
		if (none.position.marker > 0 && req->is_retry && (req->flags & REQ_AWAITED))
			c->core->retry.hooks->on_held(req, &none);
	}
}
