#include "proxy/retry/write_check.h"

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_replies.h"

struct write_origin write_origin_of(const struct server_copy *primary)
{
	struct write_origin origin = { .term = primary->term };
	memcpy(origin.process, primary->process, sizeof(origin.process));
	memcpy(origin.history, primary->history, sizeof(origin.history));
	return origin;
}

static bool is_text(const struct answer *a)
{
	return a->err == ERR_NONE && a->kind == REPLY_HIT;
}

static void on_replication(struct frame *f, struct request *req, const struct answer *a)
{
	struct write_check *q = f->owner;
	struct core *core = req->view->core;
	if (is_text(a) && q->is_open && q->replication == NULL)
		q->replication = buf_hold(&core->bufs, a->buf, a->bytes, &q->text);
	request_drop(core, req);
}

static void on_label(struct frame *f, struct request *req, const struct answer *a)
{
	struct write_check *q = f->owner;
	struct buf *replication = q->replication;
	struct write_findings found = { .replication = q->text, .has_run_id = q->asks_run_id };
	const bool has_found =
	    replication != NULL && is_text(a) && label_parse(resp_text(a->bytes), &found.label);
	q->replication = NULL;
	q->is_open = false;
	q->on_end(q, has_found ? &found : NULL);
	if (replication != NULL) buf_unref(replication);
	request_drop(req->view->core, req);
}

/* Send one request of the write check. Returns false if it failed before it reached a
 * connection. */
static bool ask(struct dest *d, uint32_t lane, struct frame bottom, struct slice head)
{
	/* Every request of a write check is created as RESP_LABEL, whatever its command is. That
	 * works because each of them returns one string. */
	struct request *req =
	    request_new_own(d->core, &resp_command_at(RESP_LABEL)->op, bottom, head);
	request_enter_view(req, d->pool, d->core->view);
	req->lane = lane;
	req->is_retry = req->is_write_check = true;
	dest_send_direct(d, req);
	return req->err == ERR_NONE;
}

/* GET of the label is sent last. Replies come in order, so its reply ends the write check. */
void write_check_begin(struct write_check *q, struct dest *d, uint32_t lane)
{
	const struct frame last = { .reply = on_label, .owner = q };
	struct scratch get = { 0 };
	q->is_open = true;
	q->asks_run_id = d->server->copy == NULL;
	resp_put_get_label(&get);
	const bool has_room = dest_has_room(d, lane, 2);
	if (has_room &&
	    ask(d, lane, (struct frame){ .reply = on_replication, .owner = q },
		q->asks_run_id ? SLICE(RESP_REQUEST_INFO) : SLICE(RESP_REQUEST_INFO_REPLICATION))) {
		ask(d, lane, last, scratch_slice(&get));
	} else {
		struct request *req = request_new_own(d->core, &resp_command_at(RESP_LABEL)->op,
						      last, (struct slice){ 0 });
		request_enter_view(req, d->pool, d->core->view);
		request_fail_later(d->core, req, ERR_UNREACHABLE, NULL);
	}
	scratch_fini(&get);
}

/* Call it only if the current primary is the process that ran the write. Returns true if that
 * process has been the primary ever since the write. Either of two facts is enough as proof:
 * - The term has grown by at most one. Each promotion increments the term, and the process would
 *   need two promotions to lose the role and regain it.
 * - The process still has the replication id that it had when it ran the write. INFO shows that id
 *   as master_replid or master_replid2. So the process has not replicated from another primary. */
static bool has_stayed_primary(const struct write_findings *found, const struct write_origin *write)
{
	if (found->label.term <= write->term + 1) return true;
	return write->history[0] != '\0' &&
	       (redis_info_is(found->replication, "master_replid", write->history) ||
		redis_info_is(found->replication, "master_replid2", write->history));
}

bool write_check_proves(const struct write_findings *found, const struct write_origin *write)
{
	const struct label *label = &found->label;
	if (write->process[0] == '\0' || label->term < write->term) return false;
	if (found->has_run_id && (label->process[0] == '\0' ||
				  !redis_info_is(found->replication, "run_id", label->process)))
		return false;
	if (strcmp(label->process, write->process) == 0) return has_stayed_primary(found, write);
	return strcmp(label->heir_of, write->process) == 0 && label->heir_since <= write->term;
}
