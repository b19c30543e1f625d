/* Decides which requests go to the gutter. */
#include "proxy/routes/gutter/gutter_gate.h"

#include "common/proto/memcached/codec_mc.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/routes/fan.h"
#include "proxy/routes/gutter/gutter_ttl.h"
#include "proxy/routes/gutter/gutter_route.h"
#include "proxy/routes/gutter/gutter_way.h"
#include "proxy/routes/multi.h"
#include "proxy/routes/pool.h"
#include "proxy/spool/delete_ahead.h"
#include "proxy/spool/pending_deletes.h"

/* The state of one decision about a request. */
struct gate_visit {
	/* The pool of the request's server, as it is in the request's snapshot of the
	 * configuration. NULL if no gutter applies to the request. */
	const struct server_pool *pool;
	const struct request *req;
	struct gutter_keys keys;
	bool is_passed_over; /* a route has skipped the pool, and sends the request elsewhere */
};

/* Find the right version of `pool` for this request, and read the request's keys.
 *
 * A pool has one version in each snapshot, and during a ring change it has a second version with
 * the future ring. The argument `pool` may be any of these. We need the version that is in the
 * request's snapshot and has the current ring. Usually that is req->pool. But if a route has
 * forwarded the request from req->pool to a different pool, the version is looked up by name. */
static struct gate_visit visit_begin(const struct server_pool *pool, const struct request *req)
{
	struct gate_visit v = { .pool = req->pool, .req = req };
	if (v.pool->stats != pool->stats || !v.pool->gutter) {
		const struct route *root = view_pool_root(req->view, pool->spec->name);
		v.pool = root && root->pool->gutter ? root->pool : NULL;
	}
	if (req->skips_gutter) v.pool = NULL;
	if (v.pool) gutter_keys_read(&v.keys, req, req->info, req->head);
	return v;
}

/* --- what kind of request is it? ----------------------------------------------------------- */

/* True if the reply goes to a client, and not to an internal operation of the proxy. */
static bool is_for_client(const struct request *req)
{
	return req->cmd || req->is_retry || req->stands_for_client || multi_parent(req) ||
	       fan_is_child(req);
}

static bool is_flush(const struct gate_visit *v)
{
	const uint16_t id = v->req->info->id;
	if (v->pool->spec->protocol == PROTOCOL_MEMCACHED) return id == MC_FLUSH_ALL;
	return id == RESP_FLUSHALL || id == RESP_FLUSHDB;
}

/* True if the request is a flush that the proxy may acknowledge at once, and replay on the server
 * later. The late replay must have the same effect. That rules out a flush with a delay, and any
 * flush while keys move between servers. */
static bool is_flush_for_later(const struct gate_visit *v)
{
	const struct slice head = v->req->head;
	return is_flush(v) && !v->pool->in_transition &&
	       (v->pool->spec->protocol == PROTOCOL_REDIS ||
		slice_eq(head, SLICE("flush_all\r\n")) || slice_eq(head, SLICE("flush_all 0\r\n")));
}

/* If the server `d` owns the key, and the key is not moving to another server, returns the index of
 * `d` in the pool. Otherwise returns RING_NONE. */
static uint32_t resting_place(const struct gate_visit *v, const struct dest *d, struct slice key)
{
	const struct route *leaf = route_locate(v->pool->root, key, &d->core->rng);
	const uint32_t i = route_leaf_server(leaf, v->pool);
	return i != UINT32_MAX && v->pool->servers[i].notes == d->server->notes ? i : RING_NONE;
}

/* True if the gutter supports the request, and all its keys belong to `d` and are not moving. */
static bool has_resting_keys(const struct gate_visit *v, const struct dest *d)
{
	if (!v->pool || !v->keys.is_taken || v->req->via.kind != LANE_SHARED) return false;
	for (uint32_t i = 0; i < v->keys.count; i++)
		if (resting_place(v, d, v->keys.at[i].key) == RING_NONE) return false;
	return true;
}

/* True if the request comes from a failover route or from the local cache. Both handle a failure
 * themselves. */
static bool has_fallback(const struct request *req)
{
	return req->retry_mode == RETRY_MODE_ONE_TRY;
}

static bool withholds_lock(const struct gate_visit *v, const struct dest *d)
{
	for (uint32_t i = 0; i < v->keys.count; i++)
		if (gutter_withholds_lock(v->pool, d->core, &v->keys.at[i])) return true;
	return false;
}

/* True if the gutter takes over the request when the server `d` fails. */
static bool is_taken(const struct gate_visit *v, const struct dest *d)
{
	if (!v->pool || !is_for_client(v->req) || v->req->wants_late || v->req->keeps_dest)
		return false;
	return is_flush_for_later(v) ||
	       (!has_fallback(v->req) && has_resting_keys(v, d) && !withholds_lock(v, d));
}

/* --- pending deletes ----------------------------------------------------------------------- */

/* A client's write has failed, and the gutter does not support the write's command. An example is a
 * script that should have released a lock. The key's gutter value is now stale, so this function
 * expires that value at once.
 *
 * Using a pending delete instead would not be safe, because a pending delete may be sent twice.
 * Another client could take the lock between the two deletes, and the second delete would remove
 * that client's lock. */
static void end_gutter_value(const struct gate_visit *v, struct slice key)
{
	const struct gutter_way way = gutter_way_of(v->pool, key);
	if (way.server != RING_NONE && !v->pool->in_transition &&
	    gutter_is_unavailable(&v->pool->servers[way.skipped[0]]))
		gutter_ttl_expire(v->pool, way.server, v->req, key);
}

/* Record pending deletes for the keys that a failed request should have changed. `e` is ERR_NONE if
 * the server itself replied with `error`.
 *
 * A write that was refused has changed nothing, so it gets no pending delete. This keeps a counter
 * or a lock from being deleted needlessly. A failed attempt to take a lock never gets one, because
 * another client may hold that lock.
 *
 * There is one exception. The key does get a pending delete if the refusal came from the proxy, not
 * from the server, and the write replaces the whole value, as `set` does. The client meant to
 * overwrite the previous value, so that value is stale. */
static void record_changes(const struct gate_visit *v, enum err e, struct slice error)
{
	const bool is_refused = e == ERR_NONE || answer_says_try_again(e, error);
	if (!v->pool || !is_for_client(v->req)) return;
	if (e == ERR_NONE && !v->pool->codec->is_servers_fault(error)) return;
	for (const struct gutter_key *k = v->keys.at; k < v->keys.at + v->keys.count; k++) {
		if (k->invalidates_value) end_gutter_value(v, k->key);
		if (k->change == CHANGE_NONE || (k->takes_lock && !has_fallback(v->req))) continue;
		if (k->change == CHANGE_WRITE && is_refused && !(k->replaces && e != ERR_NONE))
			continue;
		if (v->is_passed_over || has_fallback(v->req))
			gutter_record_rerouted(v->pool, v->req->view->core, k->key);
		else gutter_record_failed(v->pool, v->req->view->core, k);
		const uint32_t home = ring_lookup(v->pool->ring, k->key, NULL);
		if (e == ERR_NONE && home != RING_NONE)
			pending_delete_on_refusal(v->pool->servers[home].notes,
						  (struct pending_name){ PENDING_KEY, k->key });
	}
}

static void on_missed(const struct server_pool *pool, const struct pool_server *server,
		      const struct request *req, enum err e, struct slice error)
{
	struct gate_visit v = visit_begin(pool, req);
	if (v.pool && server && is_flush(&v) && (e || v.pool->codec->is_servers_fault(error)) &&
	    !pool_server_is_cut_off(server, core_now(req->view->core)))
		gutter_record_flush(v.pool, req->view->core, server);
	record_changes(&v, e, error);
	gutter_keys_fini(&v.keys);
}

static void on_passed_over(const struct server_pool *pool, const struct request *req)
{
	struct gate_visit v = visit_begin(pool, req);
	v.is_passed_over = true;
	record_changes(&v, ERR_TKO, SLICE(""));
	gutter_keys_fini(&v.keys);
}

/* --- the hooks ----------------------------------------------------------------------------- */

/* Send the pending deletes of the request's keys ahead of the request. Returns false if a key may
 * still have a stale value at `d`. */
static bool send_pending_deletes(const struct gate_visit *v, struct dest *d)
{
	const bool is_away = gutter_is_unavailable(d->server);
	if (pool_server_alarms(d->server) & ALARM_FLUSH && v->keys.count > 0) return false;
	for (const struct gutter_key *k = v->keys.at; k < v->keys.at + v->keys.count; k++) {
		const struct pending_name name = { PENDING_KEY, k->key };
		if (resting_place(v, d, k->key) == RING_NONE) continue;
		if (is_away ? pending_delete_exists(d->server->notes, name)
			    : !delete_ahead_send(d, v->pool, v->req, name))
			return false;
	}
	return true;
}

static bool keeps_away(struct dest *d, const struct request *req)
{
	struct gate_visit v = visit_begin(d->pool, req);
	const bool goes_elsewhere =
	    gutter_is_unavailable(d->server) &&
	    (is_taken(&v, d) || (has_fallback(req) && has_resting_keys(&v, d)));
	const bool is_kept_away = goes_elsewhere || (v.pool && !send_pending_deletes(&v, d));
	gutter_keys_fini(&v.keys);
	return is_kept_away;
}

static bool ends_early(const struct dest *d, const struct request *req)
{
	/* Returns true if the request should stop waiting for the unavailable server `d`. A request
	 * with `skips_gutter` is already at a gutter server. It stops waiting only if
	 * gutter_route.c has sent it for a client, because only then can it go on to the next
	 * gutter server. */
	if (req->skips_gutter) return fan_is_child(req);
	struct gate_visit v = visit_begin(d->pool, req);
	const bool ends = is_taken(&v, d) || (has_fallback(req) && has_resting_keys(&v, d));
	gutter_keys_fini(&v.keys);
	return ends;
}

/* True if the error `e` means that the server did not answer. False for an error that the request
 * or the proxy has caused, and for the server's own error reply. */
static bool is_no_answer(const struct dest *d, enum err e)
{
	return e == ERR_TIMEOUT || e == ERR_CLOSED || e == ERR_LATE ||
	       (gutter_is_unavailable(d->server) && !err_is_final(e) && e != ERR_SHUTDOWN);
}

/* True if the request must fail, because other hosts would not see what the gutter does with it. */
static bool is_cut_off(const struct gate_visit *v, const struct dest *d)
{
	for (uint32_t i = 0; i < v->keys.count; i++)
		if (gutter_is_cut_off(v->pool, d->core, v->keys.at[i].key)) return true;
	return pool_server_is_cut_off(d->server, core_now(d->core));
}

static void take(struct gate_visit *v, const struct dest *d, struct request *req, enum err e)
{
	struct core *core = d->core;
	if (is_flush(v)) {
		const bool is_redis = v->pool->spec->protocol == PROTOCOL_REDIS;
		if (gutter_record_flush(v->pool, core, d->server))
			request_say_later(core, req, REPLY_HIT,
					  is_redis ? SLICE("+OK\r\n") : SLICE("OK\r\n"));
		else request_fail_later(core, req, e, d->server->spec->ring_name);
		return;
	}
	for (uint32_t i = 0; i < v->keys.count; i++)
		if (v->keys.at[i].change != CHANGE_NONE)
			gutter_record_key(v->pool, core, &v->keys.at[i]);
	req->key = v->keys.at[0].key;
	gutter_route_take(v->pool, resting_place(v, d, req->key), req, e);
}

static bool on_failure(struct dest *d, struct request *req, enum err e)
{
	struct gate_visit v = visit_begin(d->pool, req);
	const bool goes_on = is_no_answer(d, e) && is_taken(&v, d) && !is_cut_off(&v, d);
	if (goes_on) take(&v, d, req, e);
	else on_missed(d->pool, d->server, req, e, SLICE(""));
	gutter_keys_fini(&v.keys);
	return goes_on;
}

static bool grants_lock(struct slice reply)
{
	return slice_eq(reply, SLICE("+OK\r\n")) || slice_eq(reply, SLICE(":1\r\n")) ||
	       slice_eq(reply, SLICE("STORED\r\n")) || slice_begins(reply, SLICE("HD"));
}

/* The server has run a write after its timeout. A delete need not run again. A lock must be
 * released, because its client got an error and does not know that it holds the lock. */
static void on_late_reply(const struct dest *d, const struct request *req, struct slice reply)
{
	struct gate_visit v = visit_begin(d->pool, req);
	const bool is_one_line = memchr(reply.p, '\n', reply.n) == reply.p + reply.n - 1;
	for (uint32_t i = 0; is_one_line && i < v.keys.count; i++) {
		const struct gutter_key *k = &v.keys.at[i];
		if (k->change == CHANGE_DELETE)
			pending_delete_on_late_delete(d->server->notes, k->key);
		else if (k->takes_lock && grants_lock(reply) &&
			 resting_place(&v, d, k->key) != RING_NONE)
			gutter_record_key(v.pool, d->core, k);
	}
	gutter_keys_fini(&v.keys);
}

const struct gutter_hooks gutter_hooks = { .keeps_away = keeps_away,
					   .ends_early = ends_early,
					   .on_failure = on_failure,
					   .on_missed = on_missed,
					   .on_late_reply = on_late_reply,
					   .on_passed_over = on_passed_over };
