#include "proxy/routes/types/lifetime.h"

#include <stdio.h>

#include "common/base/log.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/resp_effects.h"
#include "proxy/routes/types/redis_request.h"

bool lifetime_applies(const struct tree_route *t, const struct op_info *info)
{
	if (!tree_is_redis(t)) return mc_has_exptime(info);
	return info->access == OP_WRITE && route_kind_of(t, info) != ROUTE_DELETES;
}

struct slice lifetime_put(struct lifetime l, const struct op_info *info, struct slice head,
			  struct scratch *out)
{
	mc_put_exptime(info, head, l.seconds, l.only_shorten, clock_wall_us() / 1000000, out);
	return scratch_slice(out);
}

static void limit_key(struct fan *f, uint32_t child, struct slice key, int32_t exptime,
		      bool only_shortens)
{
	char text[16];
	snprintf(text, sizeof(text), "%d", exptime);
	const struct slice seconds = slice_of(text);
	if (only_shortens && exptime != 0)
		redis_request(f, child, FAN_FOLLOWS, RESP_EVAL, key,
			      (struct slice[]){ SLICE("EVAL"), slice_of(lua_shorten_lifetime),
						SLICE("1"), key, seconds },
			      5);
	else if (exptime != 0)
		redis_request(f, child, FAN_FOLLOWS, RESP_EXPIRE, key,
			      (struct slice[]){ SLICE("EXPIRE"), key, seconds }, 3);
	else if (!only_shortens)
		redis_request(f, child, FAN_FOLLOWS, RESP_PERSIST, key,
			      (struct slice[]){ SLICE("PERSIST"), key }, 2);
}

/* Command by command: a transaction may only read some of its keys. */
static void redis_limit_lifetimes(struct fan *f, uint32_t child, struct lifetime l)
{
	struct parser p = { .learnt = f->core->parser.learnt };
	struct slice rest = f->head;
	struct command cmd;
	while (resp_next_command(&p, &f->parent->pool->limits, &rest, &cmd)) {
		if (!lifetime_applies(f->by, cmd.info)) continue;
		/* A client that fails to get or to release a lock must not renew it. */
		const bool only_shortens = l.only_shorten || resp_may_keep_value(&cmd);
		for (uint32_t i = 0; i < cmd.key_count; i++)
			limit_key(f, child, command_key(&cmd, i), l.seconds, only_shortens);
	}
	parser_fini(&p);
}

void lifetime_on_followed(const struct fan *f, const struct request *req, const struct answer *a)
{
	if (class_of(a) != CLASS_FAILED) return;
	metric_add(&req->pool->stats->slots[f->core->index].m[POOL_lifetimes_failed], 1);
	/* A server that is down has its own line in the log. */
	if (a->err || a->bytes.n < 3) return;
	log_warn("a key keeps its own TTL, because the server refused the route's TTL: %.*s",
		 (int)a->bytes.n - 3, a->bytes.p + 1);
}

void lifetime_ask(struct fan *f, uint32_t child, enum fan_wait wait, struct lifetime l)
{
	const bool applies = lifetime_applies(f->by, f->info), is_redis = tree_is_redis(f->by);
	struct scratch changed = { 0 };
	const struct slice head =
	    applies && !is_redis ? lifetime_put(l, f->info, f->head, &changed) : f->head;
	fan_send(f, child, wait, f->info, head, f->body, f->in);
	if (applies && is_redis) redis_limit_lifetimes(f, child, l);
	scratch_fini(&changed);
}
