/* spool.c - SpoolRoute: a delete that fails is kept on disk until its server is back. */
#include "proxy/routes/fan.h"
#include "proxy/spool/spool.h"

struct spool_request {
	uint32_t note;			 /* of spool_note() */
	const struct server_spec *noted; /* the server that the note names */
	uint64_t start_us;
};

/* Must a SpoolRoute know whether this fails? That is so for deletes; and for other writes when no
 * client learns that they failed: the old value has to go at least. */
static bool spool_takes(const struct ask *ask)
{
	const enum op_group group = mc_group(ask->info);
	return group == OP_DELETE_LIKE || (ask->is_unheard && group == OP_UPDATE_LIKE);
}

static uint32_t spool_choose(const struct tree_route *t, const struct ask *ask)
{
	(void)t;
	return spool_takes(ask) ? SEES_ITSELF : 0;
}

/* The delete of the fan's key, for the server `named`, or else for the key's own. Returns the pool
 * below; NULL: there is none. */
static const struct server_pool *spool_describe(const struct fan *f, const char *named,
						struct kept_delete *out,
						const struct server_spec **server_out)
{
	const struct route *below = tree_pool_below(f->by->to[0]);
	if (tree_of(below) || f->key.n == 0 || f->key.n > MC_KEY_MAX) return NULL;
	const struct server_pool *pool = below->pool;
	const struct server_spec *server = spool_find_server(pool, named);
	const uint32_t i = server ? 0 : ring_lookup(pool->ring, f->key, &f->core->rng);
	if (!server) server = &pool->spec->servers[i != RING_NONE ? i : 0];
	*server_out = server;
	kept_delete_init(out, pool->spec->name, server, f->key);
	return pool;
}

/* The client may get its answer before the server's comes, so a kill must not lose the request. */
static void spool_begin(struct fan *f)
{
	struct spool_request *request = fan_state(f);
	struct kept_delete d;
	if (f->is_unheard && spool_describe(f, NULL, &d, &request->noted))
		request->note = spool_note(f->core, &d);
	request->start_us = core_now(f->core);
	fan_ask(f, 0, FAN_AWAITED);
}

/* The client may forget a delete that is kept: it will be done. Of another write only the old value
 * is deleted, and whoever waits for the answer has to know that it failed. So has a route that
 * counts its copies. */
static void spool_on_answer(struct fan *f, const struct answer *a)
{
	struct spool_request *request = fan_state(f);
	struct kept_delete d;
	const bool is_held = a->err == ERR_MOVING || a->err == ERR_FENCED || a->err == ERR_STALE;
	const bool is_missed = is_held || fan_error_of(f, a) != ROUTE_ERROR_MAX;
	/* The write may have come behind a newer one of another proxy. */
	const bool is_late = f->is_copy && core_now(f->core) - request->start_us > COPY_LATE_US;
	const struct server_spec *server = NULL;
	const struct server_pool *pool =
	    is_missed || is_late ? spool_describe(f, a->server, &d, &server) : NULL;
	/* The note is on disk already, and a copy's answer does not depend on the spool. */
	if (is_missed && f->is_copy && request->note && server == request->noted) {
		spool_keep_note(f->core, request->note, &d);
		fan_answer(f, a);
		return;
	}
	const bool is_kept = pool && (is_missed ? spool_keep(f->core->spool, &d)
						: spool_keep_late(f->core->spool, &d));
	spool_forget(f->core, request->note);
	if (pool)
		metric_add(&pool->stats->slots[f->core->index]
				.m[is_kept ? POOL_kept_deletes : POOL_lost_deletes],
			   1);
	/* Otherwise a server that is up may have the key, and serve it until the delete is done. */
	const bool is_hidden =
	    is_kept && !pool->in_transition && spool_find_server(pool, a->server);
	if (is_hidden && !f->is_copy && mc_group(f->info) == OP_DELETE_LIKE)
		fan_answer_empty(f, f->by->spec->options.spool.delete_policy == DELETE_POLICY_BOTH);
	else fan_answer(f, a);
}

const struct handle_type spool_handle = {
	.choose = spool_choose,
	.key_use = KEY_USE_NONE,
	.fan_state_bytes = sizeof(struct spool_request),
	.begin = spool_begin,
	.on_answer = spool_on_answer,
	.sees_shutdown = true,
	.shortcut = spool_choose,
	.keeps = spool_takes,
};
