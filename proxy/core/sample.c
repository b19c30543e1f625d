#include "proxy/core/sample.h"

#include <math.h>
#include <xxhash.h>

#include "common/proto/memcached/codec_mc.h"
#include "common/proto/redis/resp_commands.h"

/* --- keys and their servers ---------------------------------------------------------------- */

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

/* False: only the answer can tell which server a key has. */
static bool ring_decides(const struct route *entry)
{
	const struct server_pool *pool = entry->pool;
	return !entry->is_handle && pool->ring && !pool->in_transition && !pool->reads_replicas;
}

/* NULL: not known. */
static const char *server_by_ring(struct core *core, const struct route *entry, struct slice key)
{
	if (entry->is_handle || !entry->pool->ring) return NULL;
	const uint32_t i = ring_lookup(entry->pool->ring, key, &core->rng);
	if (i == RING_NONE || entry->pool->servers[i].spec->ejected) return NULL;
	return entry->pool->servers[i].spec->ring_name;
}

/* The server of the request's only key, or NULL. If the answer knows better, it says so. */
static const char *only_server(struct core *core, const struct route *entry, struct request *req)
{
	const char *server = ring_decides(entry) ? server_by_ring(core, entry, req->key) : NULL;
	req->is_sample = server == NULL;
	return server;
}

void request_note_server(const struct request *req, const struct answer *a)
{
	if (a->server == NULL || a->err) return;
	const struct noted_key key = request_noted_key(req);
	notable_set_server(req->pool->stats->notable, &key, a->server);
	heavy_set_server(req->pool->stats->heavy, &key, a->server);
}

/* --- slow requests ------------------------------------------------------------------------- */

void request_keep_script(struct request *req)
{
	const struct command *cmd = req->cmd;
	const uint16_t id = cmd->info->id;
	if (cmd->argc < 2 || (id != RESP_EVALSHA && id != RESP_EVALSHA_RO && id != RESP_FCALL &&
			      id != RESP_FCALL_RO))
		return;
	const struct slice name = cmd->argv[1];
	memset(req->kept_script, 0, sizeof(req->kept_script));
	memcpy(req->kept_script, name.p,
	       name.n < sizeof(req->kept_script) ? name.n : sizeof(req->kept_script));
	req->has_script = true;
}

bool request_count_slow(struct core *core, const struct request *req, const struct answer *a,
			uint32_t client, struct noted_slow *noted)
{
	const uint16_t command = req->info->id;
	auto place = &noted->places[(client * 7 + command) % NOTED_SLOW_PLACES];
	metric_add(&req->pool->stats->slots[core->index].m[POOL_slow_requests], 1);
	if (place->turn_us == core_now(core) && place->client == client &&
	    place->command == command && place->err == a->err && place->start_us <= req->start_us)
		return false;
	*place = (typeof(*place)){ core_now(core), req->start_us, client, command, a->err };
	return true;
}

/* When a server stalls, thousands of requests are slow: no printing here. */
void request_note_slow(struct core *core, const struct request *req, const struct answer *a,
		       const struct notable_client *client)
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
	if (a->server && (a->err || !req->waited_elsewhere))
		strlcpy(r.server, a->server, sizeof(r.server));
	if (req->has_script) memcpy(r.script, req->kept_script, sizeof(req->kept_script));
	notable_add_slow(stats->notable, &r);
	heavy_add_slow(stats->heavy, &r, core_now(core));
}

/* --- large values -------------------------------------------------------------------------- */

enum { LARGE_NOTES = 16 }; /* in a second, before the size that counts begins to rise */

static void note_large(struct core *core, const struct request *req, struct large_value *v,
		       const char *server)
{
	struct core_inspection *in = &core->inspection;
	v->at_ms = clock_wall_us() / 1000;
	v->info = req->info;
	v->key_count = req->key_count;
	if (server) strlcpy(v->server, server, sizeof(v->server));
	heavy_add_large(req->pool->stats->heavy, v, core_now(core));
	if (++in->large_count >= LARGE_NOTES) in->large_bytes = v->bytes + v->bytes / 8;
}

void request_note_large(struct core *core, const struct route *entry, struct request *req,
			const struct notable_client *client)
{
	struct large_value v = { .bytes = req->cmd->consumed,
				 .key = noted_key(req->key),
				 .client = *client };
	note_large(core, req, &v, req->key_count == 1 ? only_server(core, entry, req) : NULL);
}

void request_note_large_reply(struct core *core, const struct request *req, const struct answer *a,
			      const struct notable_client *client)
{
	struct large_value v = { .bytes = a->chain ? a->chain->bytes : a->bytes.n,
				 .is_reply = true,
				 .key = request_noted_key(req),
				 .client = *client };
	note_large(core, req, &v, req->key_count == 1 ? a->server : NULL);
}

/* --- samples ------------------------------------------------------------------------------- */

enum {
	SAMPLES_PER_S = 20,
	SAMPLES_BEFORE_RISE = 30, /* in a second; then each second sample triples the gap */
	GAP_MAX = 1 << 20,
	SAMPLE_KEYS = 8, /* of one request */
};

/* Each request has the same chance, whatever came before it: clients often send the same requests
 * in the same order. */
static uint32_t draw_gap(struct core *core)
{
	const uint32_t mean = core->inspection.sample_gap;
	if (mean == 1) return 1;
	const double chance = (double)((core_random(core) >> 11) + 1) / 0x1p53;
	return 1 + (uint32_t)(log(chance) / log1p(-1.0 / mean));
}

static void count_down(struct core_inspection *in, uint32_t requests)
{
	in->countdown = in->traces ? 1 : requests;
	in->put_off = requests - in->countdown;
}

uint32_t sample_weight(struct core *core)
{
	struct core_inspection *in = &core->inspection;
	if (in->countdown > 0) return 0;
	if (in->put_off > 0) {
		count_down(in, in->put_off);
		return 0;
	}
	const uint32_t weight = in->sample_gap;
	in->sampled_requests += weight;
	if (++in->sample_count >= SAMPLES_BEFORE_RISE && in->sample_count % 2 == 0 &&
	    weight < GAP_MAX)
		in->sample_gap *= 3;
	count_down(in, draw_gap(core));
	return weight;
}

void request_sample(struct core *core, const struct route *entry, struct request *req,
		    const struct notable_client *client, uint32_t weight)
{
	const struct command *cmd = req->cmd;
	const struct stats_pool *stats = req->pool->stats;
	struct hot_key keys[SAMPLE_KEYS];
	uint32_t count = 0;
	heavy_add_client(stats->heavy, client, weight, core_now(core));
	if (cmd->key_count == 0) return;
	/* Of many keys some stand for all. */
	const uint32_t each = (cmd->key_count + SAMPLE_KEYS - 1) / SAMPLE_KEYS;
	for (uint32_t i = (uint32_t)(core_random(core) % each); i < cmd->key_count; i += each) {
		const struct slice key = i == 0 ? cmd->key : command_key(cmd, i);
		struct hot_key *sample = &keys[count++];
		sample->hash = XXH3_64bits(key.p, key.n);
		sample->count = (uint64_t)each * weight;
		sample->key = noted_key(key);
		sample->is_pool_read = cmd->info->access == OP_READ && !entry->is_handle;
		sample->server = cmd->key_count == 1 ? only_server(core, entry, req)
						     : server_by_ring(core, entry, key);
	}
	notable_add_hot(stats->notable, keys, count, core_now(core));
}

void samples_on_second(struct core *core)
{
	struct core_inspection *in = &core->inspection;
	uint64_t gap = in->sampled_requests / SAMPLES_PER_S;
	/* A pause of the clients says little about the next second. */
	if (gap < in->sample_gap / 4) gap = in->sample_gap / 4;
	in->sample_gap = gap < 1 ? 1 : gap > GAP_MAX ? GAP_MAX : (uint32_t)gap;
	in->sample_count = in->large_count = 0;
	in->sampled_requests = 0;
	in->large_bytes = LARGE_BYTES_LEAST;
	count_down(in, draw_gap(core));
}
