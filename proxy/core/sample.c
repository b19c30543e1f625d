#include "proxy/core/sample.h"

#include <xxhash.h>

#include "common/proto/memcached/codec_mc.h"

/* --- slow requests ------------------------------------------------------------------------- */

/* The first key in what a memcached server was sent: "get KEY ...", but "gat SECONDS KEY ...". */
static struct slice request_sent_key(const struct request *req)
{
	const char *p = req->sent.p, *end = p + req->sent.n;
	for (int skip = strncmp(req->info->name, "gat", 3) == 0 ? 2 : 1; skip > 0 && p < end;
	     skip--) {
		p = memchr(p, ' ', (size_t)(end - p));
		p = p ? p + 1 : end;
	}
	return (struct slice){ p, (size_t)(mc_span(p, end) - p) };
}

static struct noted_key request_noted_key(const struct request *req)
{
	if (req->sent.n > 0 && req->pool->codec->protocol == PROTOCOL_MEMCACHED)
		return noted_key(request_sent_key(req));
	return noted_key((struct slice){ req->kept_key, req->key.n });
}

/* When a server stalls, thousands of requests are slow: no printing here. */
void request_note_slow(struct core *core, const struct request *req, const struct answer *a,
		       const struct net_addr *client, const char *name)
{
	const struct stats_pool *stats = req->pool->stats;
	uint64_t took_us = core_now(core) - req->start_us;
	struct slow_request r = { .at_ms = clock_wall_us() / 1000,
				  .took_us = took_us,
				  .server_us = took_us - req->waited_us,
				  .info = req->info,
				  .err = a->err,
				  .key_count = req->key_count,
				  .key = request_noted_key(req),
				  .client = *client };
	if (a->server) strlcpy(r.server, a->server, sizeof(r.server));
	if (name) strlcpy(r.client_name, name, sizeof(r.client_name));
	metric_add(&stats->slots[core->index].m[POOL_slow_requests], 1);
	notable_add_slow(stats->notable, &r);
}

/* --- hot keys ------------------------------------------------------------------------------ */

enum {
	SAMPLES_MAX = 128,
	SAMPLE_US = 50000, /* from one sample to the next, at least */
	/* Clients often send the same requests in the same order. So it is not always the first
	 * that has come that is looked at. */
	SAMPLE_SKIP_MAX = 16,
	SAMPLE_KEYS = 8, /* of one request */
};

/* Keys that were sampled in this second. */
struct samples {
	uint32_t count;
	struct notable *pools[SAMPLES_MAX];
	struct hot_key keys[SAMPLES_MAX];
};

void request_sample(struct core *core, const struct request *req)
{
	const struct command *cmd = req->cmd;
	if (core->now_us < core->inspection.sample_us || cmd->key_count == 0) return;
	if (core->inspection.sample_skip > 0) {
		core->inspection.sample_skip--;
		return;
	}
	core->inspection.sample_us = core->now_us + SAMPLE_US;
	core->inspection.sample_skip = (uint32_t)(core_random(core) % SAMPLE_SKIP_MAX);
	core->inspection.is_due = core->inspection.traces;
	if (!core->inspection.samples)
		core->inspection.samples = xcalloc(1, sizeof(*core->inspection.samples));
	struct samples *s = core->inspection.samples;
	/* Of many keys some stand for all. */
	uint32_t each = (cmd->key_count + SAMPLE_KEYS - 1) / SAMPLE_KEYS;
	for (uint32_t i = (uint32_t)(core_random(core) % each); i < cmd->key_count; i += each) {
		if (s->count == SAMPLES_MAX) return;
		struct slice key = i == 0 ? cmd->key : command_key(cmd, i);
		s->pools[s->count] = req->pool->stats->notable;
		s->keys[s->count++] = (struct hot_key){ .hash = XXH3_64bits(key.p, key.n),
							.count = each,
							.key = noted_key(key) };
	}
}

void samples_hand_over(struct core *core)
{
	struct samples *s = core->inspection.samples;
	uint32_t begin = 0;
	if (!s) return;
	for (uint32_t i = 1; i <= s->count; i++) {
		if (i < s->count && s->pools[i] == s->pools[begin]) continue;
		notable_add_hot(s->pools[begin], &s->keys[begin], i - begin, core_now(core));
		begin = i;
	}
	s->count = 0;
}
