#include "proxy/server/conn/conn_own.h"

#include "common/proto/redis/codec_resp.h"
#include "proxy/server/base/dest_facts.h"
#include "proxy/server/base/open_writes.h"
#include "proxy/server/conn/conn_queue.h"

/* The interval between reads of the label while the server has no label. The servers of a cache
 * pool never have one, and the servers of a storage pool have none at first. */
enum { NO_LABEL_REREAD_MS = 1000 };

struct request *conn_queue_own(struct conn *c, const struct op_info *info, struct frame bottom,
			       struct slice head, uint64_t deadline_us)
{
	const struct dest *d = c->dest;
	if (c->redis.label_due_us) conn_reread_label(c, deadline_us);
	struct request *req = request_new_own(c->core, info, bottom, head);
	req->deadline_us = deadline_us;
	req->via.dialect = conn_dialect(c);
	conn_queue_plain(c, req);
	if (d->pool->has_local_cache) open_writes_add(&c->writes, c->core, d->pool, d->id, req);
	return req;
}

static void on_nudge_answer(struct frame *f, struct request *req, const struct answer *)
{
	request_drop(f->owner, req);
}

void conn_nudge(struct conn *c, const struct request *awaited)
{
	/* Otherwise a distant server would get one PING after the other. */
	if (awaited->bottom.reply == on_nudge_answer) return;
	const struct frame bottom = { .reply = on_nudge_answer, .owner = c->core };
	conn_queue_own(c, &resp_command_at(RESP_PING)->op, bottom, SLICE(RESP_REQUEST_PING), 0);
}

bool conn_needs_script_for_own_keys(const struct conn *c)
{
	return c->redis.database != 0;
}

static void on_label_reread(struct frame *f, struct request *req, const struct answer *a)
{
	struct dest *d = f->owner;
	struct label label;
	/* The GET has timed out, and is still in the queue. Arrange for this callback to run again
	 * if the reply arrives after all. A server that answers the GET late may also answer the
	 * requests behind it, so the label still matters. */
	if (req->flags & REQ_QUEUED) {
		req->wants_late = true;
		req->top = &req->bottom;
		return;
	}
	struct slice text = { 0 };
	if (!a->err) text = resp_text(a->bytes);
	request_drop(d->core, req);
	if (text.n == 0 || !label_parse(text, &label) || label_is_of_next_step(&label, d->pool))
		return;
	const enum err e = dest_learn_label(d, text);
	if (e == ERR_NONE) return;
	dest_ref(d); /* closing the connections may drop the last other reference */
	conn_report_failure(d, SIGN_OLD_TOPOLOGY, e, 0);
	d->core->conns.events->close_old(d, 0, e);
	d->core->conns.events->release(d);
}

void conn_begin_rereading(struct conn *c)
{
	c->redis.label_due_us = core_now(c->core) + LABEL_REREAD_MS * 1000ull;
	c->inspects_requests = true;
}

void conn_reread_label(struct conn *c, uint64_t deadline_us)
{
	struct scratch head = { 0 };
	if (core_now(c->core) < c->redis.label_due_us) return;
	c->redis.label_due_us =
	    core_now(c->core) +
	    (dest_label(c->dest) ? LABEL_REREAD_MS : NO_LABEL_REREAD_MS) * 1000ull;
	const struct op_info *info = &resp_command_at(RESP_LABEL)->op;
	if (conn_needs_script_for_own_keys(c))
		resp_put_get_in_database(&head, SLICE(REDIS_LABEL_KEY), 0);
	else resp_put_get_label(&head);
	const struct frame bottom = { .reply = on_label_reread, .owner = c->dest };
	conn_queue_own(c, info, bottom, scratch_slice(&head), deadline_us);
	scratch_fini(&head);
}
