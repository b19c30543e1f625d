#include "proxy/routes/dialect.h"
#include "proxy/stats/faults.h"

/* What follows "SERVER_ERROR " for a request that has failed in the proxy. */
static void put_failure(enum err e, bool was_down, struct scratch *out)
{
	static const char *const texts[RESULT_MAX] = {
		[RESULT_TIMEOUT] = "Reply timeout",
		[RESULT_CONNECT_ERROR] = "connection error",
		[RESULT_CONNECT_TIMEOUT] = "connection timeout",
		[RESULT_REMOTE_ERROR] = "remote error",
		[RESULT_TKO] = "unavailable",
	};
	const enum mcrouter_result result = mcrouter_result_of_error(e);
	if (was_down)
		scratch_printf(out, "Server unavailable. Reason: mc_res_%s",
			       mcrouter_result_name(result));
	else if (e == ERR_SHUTDOWN) scratch_puts(out, SLICE("301 shutdown"));
	else scratch_puts(out, slice_of(texts[result] ? texts[result] : err_text(e)));
}

/* A counter that holds no number, or that is being moved, has not been lost. mcrouter has no meta
 * commands, so they follow the rules of any other pool. */
static bool becomes_miss(const struct request *req, const struct answer *a)
{
	if (mc_shape_is_values(req->info->shape)) return req->pool->spec->on_error == ON_ERROR_MISS;
	return req->info->shape == MC_SHAPE_COUNT && !req->pool->arithmetic_errors_stay &&
	       !err_is_final(a->err) && mc_is_servers_fault(a->bytes);
}

/* Append what the client gets instead of this error; nothing: it gets the error as it is. */
static enum reply_kind reword(const struct request *req, const struct answer *a,
			      struct scratch *out)
{
	const enum err e = a->err ? a->err : a->part_err;
	if (slice_begins(a->bytes, SLICE("SERVER_ERROR " TREE_NO_PREFIX))) {
		scratch_puts(out, SLICE("SERVER_ERROR local error\r\n"));
	} else if (slice_begins(a->bytes, SLICE("SERVER_ERROR " TREE_NO_ROUTE))) {
		scratch_printf(out, "SERVER_ERROR unexpected result mc_res_unknown (0) for %s\r\n",
			       req->info->name);
	} else if (becomes_miss(req, a)) {
		mc_put_empty(req->info, SLICE("\r\n"), req->key_count, out);
		return REPLY_MISS;
	} else if (req->pool->groups_errors && mc_is_servers_fault(a->bytes)) {
		scratch_puts(out, SLICE("SERVER_ERROR remote error\r\n"));
	} else if (e) {
		scratch_puts(out, SLICE("SERVER_ERROR "));
		put_failure(e, a->was_down, out);
		scratch_puts(out, SLICE("\r\n"));
	}
	return REPLY_ERROR;
}

static __attribute__((cold, noinline)) void dialect_on_error(struct request *req,
							     const struct answer *a)
{
	struct core *core = req->view->core;
	struct scratch text = { 0 };
	struct answer whole = *a;
	/* The client's frame makes a miss of these, as for any pool. */
	if (a->err && req->info->access == OP_READ &&
	    mc_failure_is_miss(a->err, req->pool->spec->on_error)) {
		request_reply(req, a);
		return;
	}
	struct buf *joined = answer_join(core, &whole);
	struct answer told = { .kind = reword(req, &whole, &text), .server = a->server };
	told.bytes = scratch_slice(&text);
	if (told.kind == REPLY_ERROR) dialect_count(req, COUNT_FAILED);
	if (a->err) metric_add(&req->pool->stats->slots[core->index].m[POOL_forward_error], 1);
	if (a->err) faults_count_pool(req->pool->stats, core->index, fault_of_error(a->err));
	request_reply(req, text.n > 0 ? &told : &whole);
	scratch_fini(&text);
	if (joined) buf_unref(joined);
}

static void dialect_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	(void)f;
	req->top = &req->bottom;
	dialect_count(req, COUNT_REPLIED);
	if (a->kind == REPLY_ERROR) dialect_on_error(req, a);
	else request_reply(req, a);
}

/* One frame serves all requests, as the next one is always the request's bottom frame. */
struct frame dialect_frame = { .reply = dialect_on_answer };
