#include "proxy/server/base/open_writes.h"

#include "common/base/mutation.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_effects.h"
#include "proxy/shared/flush_times.h"
#include "proxy/shared/stale_marks.h"
#include "proxy/shared/write_stamps.h"

enum { KEPT_BYTES = 16384 };

struct open_write {
	uint64_t queued_at;
	uint32_t stamp;
	uint32_t flush_delay_s; /* the delay of a `flush_all`; 0 for other writes */
	uint64_t start_us;
};

struct open_writes {
	struct scratch queue; /* an array of struct open_write, oldest first */
	size_t settled;	      /* how many writes at the start of `queue` have ended */
	struct parser parser;
};

/* The request that is being added. */
struct new_write {
	struct open_writes *all;
	struct core *core;
	const struct server_pool *pool;
	const struct request *req;
	uint32_t flush_delay_s;
};

static void add_stamp(const struct new_write *w, uint32_t stamp)
{
	const struct open_write open = { w->req->queued_at, stamp, w->flush_delay_s,
					 w->req->start_us };
	stamp_begin_write(stamp);
	scratch_put(&w->all->queue, &open, sizeof(open));
}

static void add_key(const struct new_write *w, struct slice key)
{
	if (local_cache_covers(&w->pool->spec->local_cache, key))
		add_stamp(w, stamp_of_key(stamp_hash(key)));
}

/* Mark the stamps of the request's keys. Returns false if the request may also write keys that it
 * does not name, as a script can. */
static bool add_redis_keys(const struct new_write *w)
{
	struct command cmd;
	for (struct slice rest = w->req->head; rest.n > 0;) {
		if (!resp_next_command(&w->all->parser, &w->pool->limits, &rest, &cmd))
			return false;
		if (cmd.info->route == OP_REFUSED || cmd.info->id == RESP_LEARNT ||
		    resp_runs_script(cmd.info))
			return false;
		if (cmd.info->access != OP_WRITE) continue;
		if (cmd.key_count == 0) return false;
		for (uint32_t i = 0; i < cmd.key_count; i++) add_key(w, command_key(&cmd, i));
	}
	return true;
}

/* Returns the first line of a memcached request, without the command name. */
static struct slice arguments_of(const struct request *req)
{
	const char *end = memchr(req->head.p, '\r', req->head.n);
	struct slice line = { req->head.p, end ? (size_t)(end - req->head.p) : req->head.n };
	mc_next_word(&line);
	return line;
}

static bool has_flag(struct slice flags, const char *letters)
{
	for (struct slice flag; (flag = mc_next_word(&flags)).n > 0;)
		if (strchr(letters, flag.p[0])) return true;
	return false;
}

static void mark_if_stale(const struct new_write *w, struct slice key, struct slice flags)
{
	const uint16_t id = w->req->info->id;
	if (!local_cache_covers(&w->pool->spec->local_cache, key)) return;
	if ((id == MC_MD || id == MC_MS) && has_flag(flags, "I"))
		stale_mark_set(stamp_hash(key), core_now(w->core));
	else if (id == MC_SET || id == MC_MS) stale_mark_clear(stamp_hash(key));
}

/* Mark the stamps of the request's keys. Returns false if the request may write any key, as
 * `flush_all` does. */
static bool add_memcached_keys(struct new_write *w)
{
	const struct op_info *info = w->req->info;
	struct scratch *decoded = &w->all->parser.tmp;
	struct slice rest = arguments_of(w->req), word = mc_next_word(&rest);
	if (info->id == MC_FLUSH_ALL) {
		uint64_t argument = 0;
		if (slice_number(word, &argument)) w->flush_delay_s = flush_delay_s(argument);
		return false;
	}
	if (info->id == MC_GAT || info->id == MC_GATS) {
		while ((word = mc_next_word(&rest)).n > 0) add_key(w, word);
		return true;
	}
	if (mc_shape_is_meta(info->shape) && has_flag(rest, "b")) {
		scratch_clear(decoded);
		if (!mc_base64(word, decoded)) return false;
		word = scratch_slice(decoded);
	}
	add_key(w, word);
	mark_if_stale(w, word, rest);
	return true;
}

bool request_may_write(const struct request *req, enum protocol protocol)
{
	const uint16_t id = req->info->id;
	if (protocol == PROTOCOL_REDIS) {
		/* Exclude the proxy's own commands. Such a command either has no `view`, or has the
		 * route OP_REFUSED, which keeps clients from sending it. These commands write only
		 * the twinring:* keys, or keys that are moving between servers, and the local cache
		 * holds neither. */
		return req->info->access == OP_WRITE && req->view && req->info->route != OP_REFUSED;
	}
	if (id != MC_MG) return req->info->access == OP_WRITE || id == MC_GAT || id == MC_GATS;
	struct slice rest = arguments_of(req);
	mc_next_word(&rest);
	return has_flag(rest, "TN");
}

/* Mark the server's stamp, for a write that may change any of its keys.
 *
 * In a Cluster that is not always enough. Suppose that a slot has moved from server A to server B,
 * and the proxy's slot map still names A. A redirection sends a script to B. The local cache has
 * read the slot's values from A, so it would keep serving them: B's stamp does not apply to them,
 * and B sends no invalidation for them. So if the write goes to a server other than the slot's
 * owner in the map, mark the slot's stamp too. */
static void add_unknown_keys(const struct new_write *w, uint64_t server_id)
{
	const struct server_pool *pool = w->pool;
	const uint32_t slot = w->req->slot;
	add_stamp(w, stamp_of_server(server_id));
	if (pool->slots && slot != 0 &&
	    pool->servers[pool->slots->owners[slot - 1]].id != server_id)
		add_stamp(w, stamp_of_slot(slot));
}

void open_writes_add(struct open_writes **writes, struct core *core, const struct server_pool *pool,
		     uint64_t server_id, const struct request *req)
{
	const enum protocol protocol = pool->spec->protocol;
	if (!request_may_write(req, protocol) || MUTATED(NOSTAMP)) return;
	if (!*writes) *writes = xcalloc(1, sizeof(**writes));
	struct new_write w = { .all = *writes, .core = core, .pool = pool, .req = req };
	w.all->parser.learnt = core->parser.learnt;
	if (!(protocol == PROTOCOL_REDIS ? add_redis_keys(&w) : add_memcached_keys(&w)))
		add_unknown_keys(&w, server_id);
	parser_trim(&w.all->parser);
}

static void end_write(const struct open_write *open)
{
	if (open->flush_delay_s > 0)
		flush_times_add(open->stamp, open->start_us, open->flush_delay_s);
	stamp_end_write(open->stamp);
}

void open_writes_settle(struct open_writes *writes, const struct request *oldest)
{
	struct open_write *queue = (struct open_write *)writes->queue.p;
	const size_t count = writes->queue.n / sizeof(*queue);
	const uint64_t open_from = oldest ? oldest->queued_at : UINT64_MAX;
	while (writes->settled < count && queue[writes->settled].queued_at < open_from)
		end_write(&queue[writes->settled++]);
	if (writes->settled <= count / 2) return;
	writes->queue.n -= writes->settled * sizeof(*queue);
	memmove(queue, queue + writes->settled, writes->queue.n);
	writes->settled = 0;
	if (writes->queue.n == 0) scratch_trim(&writes->queue, KEPT_BYTES);
}

void open_writes_free(struct open_writes **writes)
{
	if (!*writes) return;
	open_writes_settle(*writes, NULL);
	scratch_fini(&(*writes)->queue);
	parser_fini(&(*writes)->parser);
	free(*writes);
	*writes = NULL;
}
