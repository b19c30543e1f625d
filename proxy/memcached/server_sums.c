#include "proxy/memcached/server_sums.h"

#include "common/proto/memcached/codec_mc.h"
#include "proxy/session/replies.h"

enum {
	WAIT_US = 500000, /* for a slow server; the worker's next tick then wakes the client */
	KEEP_US = 2000000,
};

static const char *const names[SERVER_SUMS] = { "curr_items", "total_items", "bytes",
						"limit_maxbytes", "evictions" };

static void add_reply(struct server_sums *sums, struct slice reply)
{
	for (uint32_t i = 0; i < SERVER_SUMS; i++) {
		char line[32];
		uint64_t value = 0;
		snprintf(line, sizeof(line), "STAT %s ", names[i]);
		slice_number_after(reply, line, &value);
		sums->values[i] += value;
	}
	sums->answered++;
}

static void on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct server_sums *sums = f->owner; /* the request's view keeps it */
	struct core *core = req->view->core;
	if (req->start_us == sums->asked_us) {
		if (!a->err && a->kind != REPLY_ERROR) add_reply(sums, a->bytes);
		if (--sums->awaited == 0) worker_look_at_paused(worker_of(core));
	}
	request_drop(core, req);
}

static void ask_server(const struct route *leaf, void *ctx)
{
	struct core *core = ctx;
	struct server_sums *sums = &leaf->pool->stats->slots[core->index].sums;
	const bool is_fenced = leaf == leaf->pool->root;
	if (is_fenced || core->view->dests[leaf->leaf]->state != DEST_READY) return;
	const struct frame bottom = { .reply = on_answer, .owner = sums };
	struct request *req =
	    request_new_own(core, &mc_ops[MC_SERVER_STATS], bottom, SLICE("stats\r\n"));
	request_enter_view(req, leaf->pool, core->view);
	req->start_us = sums->asked_us;
	sums->awaited++;
	route_send(leaf, req);
}

bool server_sums_must_wait(struct client_conn *c, const struct route *entry,
			   const struct command *cmd)
{
	struct core *core = &c->worker->core;
	if (cmd->info != &mc_ops[MC_STATS] || cmd->argc > 1 || !entry ||
	    core->view->snapshot->dialect.stats_names == WORDING_MCROUTER)
		return false;
	const struct route *root = entry->pool->root;
	struct server_sums *sums = &client_pool_slot(c, entry->pool)->sums;
	const uint64_t now_us = core_now(core);
	if (root && (sums->asked_us == 0 || now_us >= sums->asked_us + KEEP_US)) {
		*sums = (struct server_sums){ .asked_us = now_us };
		root->type->each(root, ask_server, core);
	}
	return sums->awaited > 0 && now_us < sums->asked_us + WAIT_US;
}

void server_sums_put(const struct server_sums *sums, struct scratch *out)
{
	for (uint32_t i = 0; sums->answered > 0 && i < SERVER_SUMS; i++)
		scratch_printf(out, "STAT %s %llu\r\n", names[i],
			       (unsigned long long)sums->values[i]);
}
