/* Sends requests to gutter servers. */
#include "proxy/routes/gutter/gutter_route.h"

#include <stdlib.h>

#include "common/model/pool/own_names.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/retry/replica_readers.h"
#include "proxy/routes/fan.h"
#include "proxy/routes/gutter/gutter_ttl.h"
#include "proxy/routes/gutter/gutter_mc.h"
#include "proxy/routes/gutter/gutter_redis.h"
#include "proxy/routes/gutter/gutter_way.h"
#include "proxy/spool/delete_ahead.h"

struct gutter_route {
	struct route base;
	struct route leaves[]; /* one for each server; `leaf` is the server's index in its pool */
};

/* One attempt to run a request at one server. This struct is the private state of a fan (../fan.h).
 * A fan is an object that holds the client's request while we send requests on the client's
 * behalf. */
struct gutter_try {
	const struct server_pool *pool;
	uint32_t server;
	bool is_for_gutter; /* the server is a gutter server; false: it is the keys' own server */
	/* ERR_NONE at first. If this server fails and the request goes on to the next server, `err`
	 * keeps this server's error. If the next server fails too, the client gets `err`. */
	enum err err;
	bool was_down;
	struct gutter_keys keys; /* the keys point into the fan's copy of the request */
};

static void on_answer(struct fan *f, const struct answer *a);

static void try_fini(struct fan *f)
{
	gutter_keys_fini(&((struct gutter_try *)fan_state(f))->keys);
}

static const struct handle_type try_type = { .fan_state_bytes = sizeof(struct gutter_try),
					     .on_answer = on_answer,
					     .fan_fini = try_fini,
					     .sees_shutdown = true };
static const struct tree_route try_handle = { .type = &try_type };

static struct fan *try_new(const struct server_pool *pool, uint32_t server, struct request *req)
{
	struct fan *f = fan_new(&try_handle, req);
	struct gutter_try *t = fan_state(f);
	t->pool = pool;
	t->server = server;
	gutter_keys_read(&t->keys, req, f->info, f->head);
	return f;
}

/* --- replies ------------------------------------------------------------------------------- */

static void fail(struct fan *f, enum err e)
{
	const struct gutter_try *t = fan_state(f);
	for (uint32_t i = 0; i < t->keys.count; i++)
		if (t->keys.at[i].change != CHANGE_NONE && !t->keys.at[i].takes_lock)
			gutter_record_failed(t->pool, f->core, &t->keys.at[i]);
	fan_answer(f, &(struct answer){ .kind = REPLY_ERROR,
					.err = e,
					.was_down = t->was_down,
					.server = t->pool->servers[t->server].spec->ring_name });
}

static void go_on(struct fan *f, const struct answer *a)
{
	struct gutter_try *t = fan_state(f);
	t->err = a->err;
	t->was_down = a->was_down;
	struct request *req = fan_request(f, FAN_AWAITED, f->info, f->head, f->body, f->in);
	req->start_us = f->parent->start_us;
	fan_route(t->pool->gutter, req);
}

/* True if the request may go to the next gutter server after the error `e`. Retries after
 * ERR_CLOSED cannot go on for ever: a server whose connection closes twice becomes unavailable, and
 * is no longer chosen. */
static bool may_fail_over(struct fan *f, enum err e)
{
	const struct gutter_try *t = fan_state(f);
	const uint64_t waited_us = core_now(f->core) - f->parent->start_us;
	if (e == ERR_SHUTDOWN) return false;
	if (!t->is_for_gutter) return true;
	return (e == ERR_CLOSED || gutter_is_unavailable(&t->pool->servers[t->server])) &&
	       waited_us < 2 * t->pool->policy.silence_us;
}

static void answer_with(struct fan *f, const struct answer *a, const struct scratch *text)
{
	struct answer changed = *a;
	changed.bytes = scratch_slice(text);
	changed.chain = NULL;
	changed.buf = NULL;
	fan_answer(f, &changed);
}

/* Pass the next server's answer on to the client. If the gutter has split a transaction over
 * several servers, `a` has only the reply to EXEC. The client also expects the replies to MULTI and
 * to each queued command, so add them. */
static void pass_answer(struct fan *f, const struct answer *a)
{
	if (!a->chain || f->info != &resp_command_at(RESP_TRANSACTION_PARTS)->op) {
		fan_answer(f, a);
		return;
	}
	struct answer whole = *a;
	struct scratch text = { 0 };
	struct buf *joined = answer_join(f->core, &whole);
	gutter_redis_put_transaction_reply(f->head, whole.bytes, &text);
	answer_with(f, a, &text);
	scratch_fini(&text);
	buf_unref(joined);
}

/* A client that uses CLIENT TRACKING must not cache a gutter value, because no server will send an
 * invalidation for it. So tell the tracking code that the gutter has answered this read. */
static void tell_tracking_client(struct fan *f)
{
	const struct gutter_try *t = fan_state(f);
	const struct reading_client *reader = replica_readers_find(f->core, f->parent->lane);
	bool has_read = false;
	for (uint32_t i = 0; i < t->keys.count; i++)
		has_read |= t->keys.at[i].change == CHANGE_NONE;
	if (has_read && reader && reader->on_fallback)
		reader->on_fallback(f->core, f->parent->lane, t->pool, f->head);
}

static void answer_from_gutter(struct fan *f, const struct answer *a)
{
	const struct gutter_try *t = fan_state(f);
	const struct pool_spec *spec = t->pool->spec;
	struct scratch text = { 0 };
	const bool is_error = a->kind == REPLY_ERROR;
	if (is_error &&
	    memmem(a->bytes.p, a->bytes.n, OWN_GUTTER_PREFIX, strlen(OWN_GUTTER_PREFIX))) {
		fail(f, ERR_UNFIT); /* the error names a gutter key, which clients must never see */
		return;
	}
	const bool is_refused = is_error && t->pool->codec->is_servers_fault(a->bytes);
	for (const struct gutter_key *k = t->keys.at; k < t->keys.at + t->keys.count; k++) {
		if (is_refused && k->change != CHANGE_NONE)
			gutter_record_failed(t->pool, f->core, k);
		else if (k->change == CHANGE_WRITE)
			gutter_record_written(t->pool, k->key, t->server);
	}
	if (spec->protocol == PROTOCOL_REDIS) tell_tracking_client(f);
	else if (gutter_mc_put_reply(spec, f->info, &t->keys, a->bytes, &text))
		answer_with(f, a, &text);
	if (f->parent) fan_answer(f, a);
	scratch_fini(&text);
}

static void on_answer(struct fan *f, const struct answer *a)
{
	const struct gutter_try *t = fan_state(f);
	if (t->err != ERR_NONE && a->err != ERR_NONE) fail(f, t->err);
	else if (t->err != ERR_NONE) pass_answer(f, a);
	else if (a->err == ERR_NONE) answer_from_gutter(f, a);
	else if (may_fail_over(f, a->err)) go_on(f, a);
	else fail(f, a->err);
}

/* --- requests ------------------------------------------------------------------------------ */

/* Make the attempt `f` fail with `e` at the end of the loop iteration, without asking a server.
 * on_answer() handles that like a server's failure. */
static void fail_later(struct fan *f, enum err e)
{
	struct request *req = fan_request(f, FAN_AWAITED, f->info, f->head, f->body, f->in);
	req->was_down = f->parent->was_down;
	request_fail_later(f->core, req, e, NULL);
}

void gutter_route_take(const struct server_pool *pool, uint32_t server, struct request *req,
		       enum err e)
{
	request_trace(req, "gutter_route_take", "%s", err_text(e));
	metric_add(&pool->stats->slots[req->view->core->index].m[POOL_gutter_requests], 1);
	if (req->ends) req->ends->known = false;
	fail_later(try_new(pool, server, req), e);
}

/* Prepare the gutter server `d` for the request. For a write, record pending deletes for the
 * unavailable servers that will miss the write. If `d` has a stale gutter value of a key, send a
 * delete of that value ahead of the request.
 *
 * Returns false if the request must not go to `d`: a key now has another gutter server, other hosts
 * reach a server that it skips, a stalled server may hold its lock, its pending delete cannot be
 * saved, or its stale gutter value cannot be deleted. */
static bool prepare_gutter_keys(struct fan *f, struct dest *d)
{
	const struct gutter_try *t = fan_state(f);
	const bool has_pending = pool_server_alarms(d->server) & ALARM_NOTES;
	for (const struct gutter_key *k = t->keys.at; k < t->keys.at + t->keys.count; k++) {
		const struct gutter_way way = gutter_way_of(t->pool, k->key);
		if (way.server != t->server || gutter_withholds_lock(t->pool, f->core, k) ||
		    gutter_is_cut_off(t->pool, f->core, k->key))
			return false;
		if (k->change != CHANGE_NONE && !gutter_record_skipped(t->pool, f->core, k, &way))
			return false;
		if (has_pending &&
		    !delete_ahead_send(d, t->pool, f->parent,
				       (struct pending_name){ PENDING_GUTTER_VALUE, k->key }))
			return false;
	}
	return true;
}

/* Write a marker key, which says that this server has gutter values. With the option
 * `broadcast_scripts`, the proxy can run a client's script on all servers, and first deletes all
 * gutter values. That cleanup skips the servers without a marker.
 *
 * The marker must not expire before the gutter value. So the marker is written after the value,
 * with the longest TTL that a gutter value can have. */
static void write_gutter_marker(struct fan *f, struct dest *d)
{
	const struct gutter_try *t = fan_state(f);
	const struct pool_spec *spec = t->pool->spec;
	bool writes = false;
	for (uint32_t i = 0; i < t->keys.count; i++) writes |= t->keys.at[i].change == CHANGE_WRITE;
	if (!writes || spec->protocol != PROTOCOL_REDIS) return;
	struct scratch head = { 0 };
	char *name = xasprintf(REDIS_GUTTER_USED_PREFIX "%s", spec->name);
	char *ms = xasprintf("%u", gutter_value_ms(spec));
	resp_put_strings(&head, RESP_STRINGS("PSETEX", name, ms, "1"));
	struct request *req =
	    request_new_child_in(f->parent->view, t->pool, f->parent,
				 &resp_command_at(RESP_PSETEX)->op, request_unheeded(f->core));
	req->head = scratch_slice(&head);
	req->key_count = 1;
	req->skips_gutter = true;
	dest_send(d, req);
	scratch_fini(&head);
	free(name);
	free(ms);
}

static void leaf_send(const struct route *r, struct request *req)
{
	const struct server_pool *pool = r->pool;
	struct dest *d = req->view->dests[pool->dest_base + r->leaf];
	struct fan *f = try_new(pool, r->leaf, req);
	struct gutter_try *t = fan_state(f);
	t->is_for_gutter = true;
	if (!t->keys.is_taken || !prepare_gutter_keys(f, d)) {
		fail_later(f, ERR_TKO);
		return;
	}
	struct scratch head = { 0 };
	const struct op_info *info = f->info;
	if (pool->spec->protocol == PROTOCOL_REDIS)
		gutter_redis_put_request(pool->spec, req, &head);
	else info = gutter_mc_put_request(pool->spec, info, f->head, &t->keys, &head);
	struct request *copy =
	    fan_request(f, FAN_AWAITED, info, scratch_slice(&head), f->body, f->in);
	copy->skips_gutter = true;
	dest_send(d, copy);
	for (uint32_t i = 0; i < t->keys.count; i++)
		gutter_ttl_limit(pool, r->leaf, req, &t->keys.at[i]);
	if (pool->spec->broadcast_scripts) write_gutter_marker(f, d);
	scratch_fini(&head);
}

static const struct route *gutter_locate(const struct route *r, struct slice key, uint64_t *rng)
{
	(void)rng;
	const uint32_t server = gutter_way_of(r->pool, key).server;
	return server == RING_NONE ? r : &((const struct gutter_route *)r)->leaves[server];
}

static void gutter_send(const struct route *r, struct request *req)
{
	const struct route *leaf = gutter_locate(r, req->key, NULL);
	if (leaf != r) {
		leaf_send(leaf, req);
		return;
	}
	struct fan *f = try_new(r->pool, ring_lookup(r->pool->ring, req->key, NULL), req);
	/* There is no gutter server. Setting `err` makes on_answer() fail the request instead of
	 * trying again. */
	((struct gutter_try *)fan_state(f))->err = ERR_TKO;
	fail_later(f, ERR_TKO);
}

static void gutter_free(struct route *r)
{
	free(r);
}

static const struct route_ops leaf_ops = { .name = "GutterServerRoute", .send = leaf_send };
static const struct route_ops gutter_ops = {
	.name = "GutterRoute", .send = gutter_send, .locate = gutter_locate, .free = gutter_free
};

struct route *route_gutter_new(const struct server_pool *pool)
{
	const uint32_t count = pool->spec->server_count;
	struct gutter_route *g = xcalloc(1, sizeof(*g) + count * sizeof(g->leaves[0]));
	g->base = (struct route){ .type = &gutter_ops, .pool = pool };
	for (uint32_t i = 0; i < count; i++)
		g->leaves[i] = (struct route){ .type = &leaf_ops, .pool = pool, .leaf = i };
	return &g->base;
}
