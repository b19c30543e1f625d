#include "proxy/routes/gutter/gutter_redis.h"

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_prefix.h"
#include "proxy/routes/gutter/gutter_keys.h"
#include "proxy/spool/spool_delete.h"

static void put_name(const void *pool, struct slice key, struct scratch *out)
{
	struct scratch name = { 0 };
	gutter_name_put(pool, key, &name);
	resp_put_bulk(out, scratch_slice(&name));
	scratch_fini(&name);
}

void gutter_redis_put_request(const struct pool_spec *pool, const struct request *req,
			      struct scratch *out)
{
	struct parser p = { .learnt = req->view->core->parser.learnt };
	struct slice rest = req->head;
	struct command cmd;
	while (resp_next_command(&p, &req->pool->limits, &rest, &cmd)) {
		if (gutter_redis_ttl_ms(&cmd) == 0) {
			resp_put_renamed(&p, &cmd, put_name, pool, out);
			continue;
		}
		resp_put_head(out, '*', 2);
		resp_put_bulk(out, cmd.info->id == RESP_GETEX ? SLICE("GET") : SLICE("EXISTS"));
		put_name(pool, cmd.key, out);
	}
	parser_fini(&p);
}

void gutter_redis_put_transaction_reply(struct slice request, struct slice results,
					struct scratch *out)
{
	scratch_puts(out, SLICE("+OK\r\n"));
	for (uint64_t left = resp_count_commands(request); left > 2; left--)
		scratch_puts(out, SLICE("+QUEUED\r\n"));
	scratch_puts(out, results);
}
