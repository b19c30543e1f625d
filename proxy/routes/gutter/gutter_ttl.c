#include "proxy/routes/gutter/gutter_ttl.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/proto/memcached/codec_mc.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/server/destination.h"
#include "proxy/spool/pending_deletes.h"
#include "proxy/spool/spool_delete.h"

/* STEP_SHORTEN sends PEXPIRE with LT. If the server rejects that, STEP_ASK reads the remaining TTL,
 * and STEP_SET sets the new one. memcached starts at STEP_ASK. */
enum ttl_step { STEP_SHORTEN, STEP_ASK, STEP_SET };

struct ttl_limit {
	struct request_state base;
	const struct server_pool *pool; /* the request's snapshot keeps it alive */
	uint32_t server;
	uint32_t ms;
	enum ttl_step step;
	struct slice key;
};

static const struct op_info *put_mc_step(const struct ttl_limit *l, struct slice name,
					 struct scratch *out)
{
	if (l->step == STEP_SET) {
		scratch_printf(out, "touch %.*s %" PRIu32 "\r\n", (int)name.n, name.p,
			       l->ms / 1000);
		return &mc_ops[MC_TOUCH];
	}
	scratch_printf(out, "mg %.*s t\r\n", (int)name.n, name.p);
	return &mc_ops[MC_MG];
}

static const struct op_info *put_redis_step(const struct ttl_limit *l, struct slice name,
					    struct scratch *out)
{
	char ms[16];
	snprintf(ms, sizeof(ms), "%" PRIu32, l->ms);
	const struct slice words[] = { l->step == STEP_ASK ? SLICE("PTTL") : SLICE("PEXPIRE"), name,
				       slice_of(ms), SLICE("LT") };
	resp_put_command(out, words, l->step == STEP_ASK ? 2 : l->step == STEP_SET ? 3 : 4);
	return &resp_command_at(l->step == STEP_ASK ? RESP_PTTL : RESP_PEXPIRE)->op;
}

static void on_answer(struct frame *frame, struct request *req, const struct answer *a);

static void send_step(const struct request *like, struct ttl_limit limit)
{
	const struct pool_spec *spec = limit.pool->spec;
	struct scratch name = { 0 }, head = { 0 };
	gutter_name_put(spec, limit.key, &name);
	const struct op_info *info = spec->protocol == PROTOCOL_REDIS
					 ? put_redis_step(&limit, scratch_slice(&name), &head)
					 : put_mc_step(&limit, scratch_slice(&name), &head);
	struct request *req = request_new_child_in(like->view, limit.pool, like, info,
						   (struct frame){ .reply = on_answer });
	struct ttl_limit *kept = request_new_state(req, sizeof(limit) + limit.key.n, NULL);
	*kept = limit;
	kept->key.p = memcpy(kept + 1, limit.key.p, limit.key.n);
	req->head = scratch_slice(&head);
	req->key_count = 1;
	req->skips_gutter = true;
	dest_send(req->view->dests[limit.pool->dest_base + limit.server], req);
	scratch_fini(&name);
	scratch_fini(&head);
}

/* True if the gutter value's remaining TTL exceeds the limit. `reply` is the answer to STEP_ASK. */
static bool lives_longer(const struct ttl_limit *l, struct slice reply)
{
	int64_t ms = 0;
	if (l->pool->spec->protocol == PROTOCOL_REDIS)
		return resp_integer(reply, &ms) && (ms == -1 || ms > l->ms);
	struct mc_item item;
	mc_item_parse(reply, &item);
	return mc_item_is(&item, "HD") && item.ttl * 1000 > l->ms;
}

static void on_answer(struct frame *frame, struct request *req, const struct answer *a)
{
	(void)frame;
	struct ttl_limit next = *(const struct ttl_limit *)req->state;
	if (a->err != ERR_NONE) {
		pending_delete_add(next.pool->servers[next.server].notes,
				   (struct pending_name){ PENDING_GUTTER_VALUE, next.key }, NULL);
	} else if (next.step == STEP_SHORTEN
		       ? a->kind == REPLY_ERROR
		       : next.step == STEP_ASK && lives_longer(&next, a->bytes)) {
		next.step++;
		send_step(req, next);
	}
	request_drop(req->view->core, req);
}

void gutter_ttl_limit(const struct server_pool *pool, uint32_t server, const struct request *like,
		      const struct gutter_key *k)
{
	const struct pool_spec *spec = pool->spec;
	const bool is_redis = spec->protocol == PROTOCOL_REDIS;
	const bool is_shorter = k->ttl_ms > 0 && k->ttl_ms < gutter_value_ms(spec);
	if (is_redis ? !is_shorter && k->change != CHANGE_WRITE
		     : !is_shorter || spec->meta_commands == META_REFUSED)
		return;
	send_step(like, (struct ttl_limit){ .pool = pool,
					    .server = server,
					    .ms = is_shorter ? (uint32_t)k->ttl_ms
							     : gutter_value_ms(spec),
					    .step = is_redis ? STEP_SHORTEN : STEP_ASK,
					    .key = k->key });
}

void gutter_ttl_expire(const struct server_pool *pool, uint32_t server, const struct request *like,
		       struct slice key)
{
	send_step(like,
		  (struct ttl_limit){
		      .pool = pool, .server = server, .ms = 0, .step = STEP_SET, .key = key });
}
