#include "agent/coordinate/eject/flushing.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/coordinate/spec/options.h"
#include "agent/coordinate/spec/shared_servers.h"
#include "agent/health/verdict.h"
#include "agent/move/mover.h"
#include "agent/server/probe_flush.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"
#include "common/model/pool/replication.h"

enum { FLUSH_TIMEOUT_MS = 3000, FLUSH_RETRY_MS = 2000, SET_UP_MS = 2000 };

/* --- may a server be flushed? -------------------------------------------------------------- */

/* A cache's server that was out of the ring has missed deletes, so it is flushed before it serves
 * again. But a storage pool has the only copy of its keys. So a server is flushed only if its pool
 * is known to be a cache. If other pools use the same server, they must be known to be caches too.
 * As a last check on Redis, the script of rejoin_flush() looks for a label, the key that marks a
 * server as part of a storage pool. */

/* Returns the name of a pool whose state is invalid or is being read again, or NULL if there is
 * none. The servers of such a pool are unknown, so it may use any server. */
static const char *find_unknown_pool(const struct coordination *c)
{
	for (const struct managed_pool *n = c->pools; n; n = n->next)
		if (n->has_spec && !n->has_state && (n->problem.why[0] || n->body)) return n->name;
	return NULL;
}

/* Write to `why` the reason that forbids a flush of this server, or "" if a flush is allowed. */
static void check_may_empty(const struct managed_pool *of, const struct server_spec *s,
			    char why[VERDICT_WHY_MAX])
{
	const struct spec *options = options_in_force(of);
	const char *other;
	why[0] = 0;
	if (!options || !of->body)
		snprintf(why, VERDICT_WHY_MAX, "it is not known whether pool %.80s is a cache",
			 of->name);
	else if (pool_is_cluster(&of->body->pools[0]))
		snprintf(why, VERDICT_WHY_MAX, "pool %.80s is a Redis Cluster", of->name);
	else if (MUTATED(FLUSHSTORE)) return;
	else if (options->mode != MODE_CACHE)
		snprintf(why, VERDICT_WHY_MAX, "pool %.80s is a storage pool", of->name);
	/* memcached is never a storage pool */
	else if (of->body->pools[0].protocol != PROTOCOL_REDIS) return;
	else if (!shared_servers_know_neighbours(of))
		snprintf(why, VERDICT_WHY_MAX, "not all pools have been read yet");
	else if ((other = find_unknown_pool(of->c)) != NULL)
		snprintf(why, VERDICT_WHY_MAX, "it is not known whether pool %.80s uses it, too",
			 other);
	else if ((other = shared_servers_other_pool(of, s)) != NULL)
		snprintf(why, VERDICT_WHY_MAX, "pool %.80s uses it, too, and may be a storage pool",
			 other);
}

bool flushing_is_allowed(const struct managed_pool *mp, const struct server_spec *s)
{
	char why[VERDICT_WHY_MAX];
	check_may_empty(mp, s, why);
	return !why[0];
}

/* --- flushing ------------------------------------------------------------------------------ */

/* A server that is being flushed, or has been. */
struct flushing {
	struct flushing *next;
	/* The pool whose list has this entry. This is either the server's own pool (`pool`), or a
	 * pool that hands its keys over to the server's pool. */
	struct managed_pool *owner;
	char *pool, *server;
	struct probe *probe; /* the flush in flight, or NULL */
	bool clean;
	bool is_unflushed; /* the server has refused the flush, but has no keys */
	/* does the work of flushing_set_up(); NULL before and after that work */
	struct mover *set_up;
	uint64_t set_up_until_us; /* the deadline of the set-up; 0 until it begins */
	uint64_t retry_us;	  /* the next attempt starts no earlier, by clock_now_us() */
	/* Why the last attempt failed or was not allowed, or "". */
	char why[VERDICT_WHY_MAX];
};

static void flushing_failed(struct flushing *e, const char *what, const char *why)
{
	char text[VERDICT_WHY_MAX];
	snprintf(text, sizeof(text), "%s: %.160s", what, why);
	if (strcmp(text, e->why) != 0) log_warn("pool %s: server %s %s", e->pool, e->server, text);
	memcpy(e->why, text, sizeof(text));
	e->retry_us = clock_now_us() + FLUSH_RETRY_MS * 1000ULL;
}

static void flushing_on_done(void *ctx, const struct probe_result *result)
{
	struct flushing *e = ctx;
	e->probe = NULL;
	e->clean = result->outcome == PROBE_GOOD;
	e->is_unflushed = result->is_unflushed;
	if (!e->clean) flushing_failed(e, "cannot be flushed", result->why);
	managed_pool_run_in(e->owner, 0);
}

static void flushing_start(struct flushing *e, struct managed_pool *of, const struct server_spec *s)
{
	const struct pool_spec *pool = &of->body->pools[0];
	char why[VERDICT_WHY_MAX];
	struct probe_target t = { .kind = pool->protocol == PROTOCOL_REDIS ? PROBE_REDIS
									   : PROBE_MEMCACHED,
				  .endpoint = s->endpoint,
				  .pool = pool->name,
				  .server = s->ring_name,
				  .login = server_login_of(pool, s),
				  .timeout_ms = FLUSH_TIMEOUT_MS };
	const struct primary_place *primary = primary_watch_find(of->primary_watch, s);
	if (server_is_replicated(pool, s) && !primary) {
		flushing_failed(e, "cannot be flushed", "no primary is known");
		return;
	}
	if (server_is_replicated(pool, s)) {
		t.endpoint = primary->endpoint;
		t.addresses = &primary->addresses;
	}
	check_may_empty(of, s, why);
	if (why[0]) flushing_failed(e, "must not be flushed", why);
	else e->probe = rejoin_flush(of->c->loop, &t, flushing_on_done, e);
}

static struct flushing *flushing_find(const struct managed_pool *mp, const char *pool,
				      const char *server)
{
	for (struct flushing *e = mp->emptyings; e; e = e->next)
		if (strcmp(e->server, server) == 0 && strcmp(e->pool, pool) == 0) return e;
	return NULL;
}

static struct flushing *flushing_new(struct managed_pool *mp, const char *pool, const char *server)
{
	struct flushing *e = xcalloc(1, sizeof(*e));
	e->server = xstrdup(server);
	e->pool = xstrdup(pool);
	e->owner = mp;
	e->next = mp->emptyings;
	mp->emptyings = e;
	return e;
}

bool flushing_run(struct managed_pool *mp, struct managed_pool *of, const char *name,
		  const struct server_spec *s)
{
	struct flushing *e = flushing_find(mp, of->name, name);
	if (!e) e = flushing_new(mp, of->name, name);
	if (!e->probe && !e->clean && clock_now_us() >= e->retry_us) flushing_start(e, of, s);
	if (!e->probe && !e->clean) coordination_run_in(mp->c, FLUSH_RETRY_MS);
	if (!e->clean && e->why[0]) managed_pool_notice(mp, name, e->why);
	return e->clean;
}

bool flushing_is_done(const struct managed_pool *mp, const char *name)
{
	const struct flushing *e = flushing_find(mp, mp->name, name);
	return e && e->clean;
}

bool flushing_was_refused(const struct managed_pool *mp)
{
	for (const struct flushing *e = mp->emptyings; e; e = e->next)
		if (e->clean && e->is_unflushed) return true;
	return false;
}

bool flushing_has_failed(const struct managed_pool *mp, const char *name)
{
	const struct flushing *e = flushing_find(mp, mp->name, name);
	return e && !e->clean && e->why[0];
}

static void set_up_end(struct flushing *e, const char *why)
{
	if (why != NULL) log_warn("pool %s: server %s is not set up: %s", e->pool, e->server, why);
	mover_free(&e->set_up);
	managed_pool_run_in(e->owner, 0);
}

static void set_up_on_done(void *ctx, const struct failure *failure)
{
	set_up_end(ctx, failure != NULL ? failure->text : NULL);
}

static void set_up_start(struct flushing *e, const struct pool_member *m)
{
	static const struct mover_events events = { .on_done = set_up_on_done };
	const struct managed_pool *mp = e->owner;
	struct topology *from = tree_ring_copy(&mp->state, &mp->body->pools[0], m->pool, true);
	struct topology *to = topology_copy(from);
	if (!to) abort();
	to->pools[0].servers[m->server - m->pool->servers].ejected = false;
	const struct mover_plan plan = { .kind = MOVER_SCRUB_TARGETS,
					 .from = from->pools,
					 .to = to->pools,
					 .only_sets_up = true,
					 .primaries = mp->primary_watch };
	e->set_up = mover_new(mp->c->loop, &plan, &events, e);
	e->set_up_until_us = clock_now_us() + SET_UP_MS * 1000ULL;
	topology_free(&from);
	topology_free(&to);
}

bool flushing_set_up(struct managed_pool *mp, const struct pool_member *m)
{
	struct flushing *e = flushing_find(mp, mp->name, m->name);
	if (!e || !e->clean) return false;
	if (!e->set_up_until_us) set_up_start(e, m);
	if (e->set_up && clock_now_us() >= e->set_up_until_us)
		set_up_end(e, "not all servers answer");
	if (e->set_up) managed_pool_run_in(mp, SET_UP_MS / 4);
	return e->set_up == NULL;
}

void flushing_forget(struct managed_pool *mp, const char *pool, const char *name)
{
	for (struct flushing **at = &mp->emptyings; *at;) {
		struct flushing *e = *at;
		bool same = !pool ||
			    (strcmp(e->pool, pool) == 0 && (!name || strcmp(e->server, name) == 0));
		if (!same) {
			at = &e->next;
			continue;
		}
		*at = e->next;
		if (e->probe) probe_cancel(&e->probe);
		mover_free(&e->set_up);
		free(e->pool);
		free(e->server);
		free(e);
	}
}
