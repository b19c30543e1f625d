#include "agent/coordinate/spec/shared_servers.h"

#include <stdio.h>
#include <xxhash.h>

#include "agent/change/neighbour_keys.h"
#include "agent/coordinate/spec/options.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/single_check.h"

enum { WARNINGS_MAX = 20 };

struct shared_servers {
	bool shares_servers;
	uint64_t told;		    /* hash of what shared_servers_wake_neighbours() saw last */
	uint64_t read_in_pass;	    /* read_neighbour() has succeeded in this pass */
	struct address_set written; /* the ring that was last written for a spec ... */
	uint64_t written_as;	    /* ... and managed_pool.write_count after that; 0: none */
};

/* --- which pools use a server ---------------------------------------------------------------- */

bool shared_servers_same_data(const struct pool_spec *p, const struct server_spec *a,
			      const struct pool_spec *q, const struct server_spec *b)
{
	return servers_share_address(a, b) && p->protocol == q->protocol &&
	       p->redis_db == q->redis_db;
}

static bool ring_uses(const struct topology *t, const struct address_set *addresses,
		      const struct pool_spec *pool, const struct server_spec *s)
{
	const struct pool_spec *p = t && address_set_has(addresses, pool, s) ? &t->pools[0] : NULL;
	for (uint32_t i = 0; p && i < p->server_count; i++)
		if (shared_servers_same_data(p, &p->servers[i], pool, s)) return true;
	return false;
}

/* The other ring of the pool's transition; NULL: there is none, or it is not read. */
static const struct topology *next_ring(const struct managed_pool *n)
{
	const struct state_transition *t = n->has_state ? n->state.transition : NULL;
	return t && strcmp(t->next, n->next_hex) == 0 ? n->next_body : NULL;
}

static bool surely_uses(const struct managed_pool *n, const struct pool_spec *pool,
			const struct server_spec *s)
{
	return ring_uses(n->body, &n->body_addresses, pool, s) ||
	       ring_uses(next_ring(n), &n->next_addresses, pool, s);
}

static bool may_use(const struct managed_pool *n, const struct pool_spec *pool,
		    const struct server_spec *s)
{
	if (ring_uses(n->body, &n->body_addresses, pool, s)) return true;
	/* While a state is read again after a write, both of its rings may be in use. */
	if (n->has_state && !n->state.transition) return false;
	if (n->next_body || !n->has_state)
		return ring_uses(n->next_body, &n->next_addresses, pool, s);
	/* Its next ring is not read, and may have any server of the same protocol and database. */
	return !n->body || (n->body->pools[0].protocol == pool->protocol &&
			    n->body->pools[0].redis_db == pool->redis_db);
}

static bool is_rival(const struct managed_pool *mp, bool store, const struct managed_pool *n)
{
	return n != mp && n->has_spec && (store || options_is_store(n));
}

const struct managed_pool *shared_servers_find_neighbour(const struct managed_pool *mp, bool store,
							 const struct pool_spec *pool,
							 const struct server_spec *s)
{
	for (const struct managed_pool *n = mp->c->pools; n; n = n->next)
		if (is_rival(mp, store, n) && may_use(n, pool, s)) return n;
	return NULL;
}

/* The server of `t` that has one of the addresses of `s`, in any database; or NULL. */
static const struct server_spec *same_process(const struct topology *t, const struct server_spec *s)
{
	const struct pool_spec *p = t ? &t->pools[0] : NULL;
	for (uint32_t i = 0; p && p->protocol == PROTOCOL_REDIS && i < p->server_count; i++)
		if (servers_share_address(&p->servers[i], s)) return &p->servers[i];
	return NULL;
}

static bool uses_process(const struct managed_pool *n, const struct pool_spec *pool,
			 const struct server_spec *s)
{
	return (address_set_has(&n->body_addresses, pool, s) && same_process(n->body, s)) ||
	       (address_set_has(&n->next_addresses, pool, s) && same_process(next_ring(n), s));
}

static bool has_managed_replicas(const struct pool_spec *pool, const struct server_spec *s)
{
	return s && s->replicas.count > 0 && pool_is_coordinated(pool);
}

static bool shares_replicas_already(const struct topology *own, const struct server_spec *s,
				    const struct managed_pool *other)
{
	const struct server_spec *was = same_process(own, s);
	return was && has_managed_replicas(own->pools, was) && uses_process(other, own->pools, was);
}

const struct managed_pool *shared_servers_replicas_rival(const struct managed_pool *mp,
							 const struct pool_spec *pool,
							 const struct server_spec *s)
{
	if (!has_managed_replicas(pool, s)) return NULL;
	const struct managed_pool *n = shared_servers_find_neighbour(mp, true, pool, s);
	if (n || options_is_recovered(mp)) return n;
	for (n = mp->c->pools; n; n = n->next)
		if (is_rival(mp, true, n) && uses_process(n, pool, s) &&
		    !shares_replicas_already(mp->body, s, n) &&
		    !shares_replicas_already(next_ring(mp), s, n))
			return n;
	return NULL;
}

bool shared_servers_keep_single_apart(const struct managed_pool *mp, const struct pool_spec *pool,
				      struct err_at *why_out)
{
	for (const struct managed_pool *n = mp->c->pools; n; n = n->next) {
		if (!is_rival(mp, true, n)) continue;
		if (n->body && !pools_keep_single_apart(pool, n->body->pools, why_out))
			return false;
		if (next_ring(n) && !pools_keep_single_apart(pool, next_ring(n)->pools, why_out))
			return false;
	}
	return true;
}

const char *shared_servers_verb(const struct managed_pool *other)
{
	return other->has_state && other->state.transition && !other->next_body ? "may be" : "is";
}

const struct server_spec *shared_servers_at_risk(const struct managed_pool *mp,
						 const struct pool_spec *from,
						 const struct pool_spec *to,
						 const struct managed_pool **other_out)
{
	const struct server_spec *s = NULL;
	for (const struct managed_pool *n = mp->c->pools; n && !s; n = n->next) {
		if (n == mp || !n->has_spec || !n->body) continue;
		s = neighbour_keys_at_risk(from, to, n->body->pools);
		if (!s && next_ring(n)) s = neighbour_keys_at_risk(from, to, next_ring(n)->pools);
		*other_out = n;
	}
	return s;
}

const char *shared_servers_other_pool(const struct managed_pool *mp, const struct server_spec *s)
{
	if (!mp->body) return NULL;
	const struct managed_pool *n =
	    shared_servers_find_neighbour(mp, options_is_store(mp), &mp->body->pools[0], s);
	return n ? n->name : NULL;
}

static bool rings_overlap(const struct managed_pool *n, const struct address_set *addresses)
{
	return address_sets_overlap(&n->body_addresses, addresses) ||
	       address_sets_overlap(&n->next_addresses, addresses);
}

bool shared_servers_were_found(const struct managed_pool *mp)
{
	return mp->shared->shares_servers;
}

void shared_servers_wake_neighbours(struct managed_pool *mp)
{
	char text[160];
	const bool moves = mp->has_state && mp->state.transition && mp->next_body;
	const int n =
	    snprintf(text, sizeof(text), "%.64s %.64s %d %d", mp->body ? mp->body_hex : "",
		     moves ? mp->next_hex : "", mp->has_spec, options_is_store(mp));
	const uint64_t hash = XXH3_64bits(text, (size_t)n);
	if (mp->shared->told == hash) return;
	mp->shared->told = hash;
	for (struct managed_pool *other = mp->c->pools; other; other = other->next)
		if (other != mp && other->is_at_rest &&
		    (options_is_store(mp) || options_is_store(other)) &&
		    rings_overlap(mp, &other->body_addresses))
			managed_pool_run_in(other, 0);
}

static void warn_of(const struct pool_spec *ring, const struct managed_pool *other, json_t *out)
{
	for (uint32_t i = 0; i < ring->server_count && json_array_size(out) < WARNINGS_MAX; i++) {
		const struct server_spec *s = &ring->servers[i];
		const char *harm = NULL;
		if (surely_uses(other, ring, s))
			harm = "while it is, no keys can be moved to or from it, and it is never "
			       "flushed";
		else if (has_managed_replicas(ring, s) && uses_process(other, ring, s))
			harm = "a promotion changes all its databases, so writes can be lost. Give "
			       "each "
			       "pool its own servers";
		else if (pool_is_single(ring) && uses_process(other, ring, s))
			harm =
			    "the clients of this pool can read and flush all its databases. Give "
			    "each pool its own servers";
		if (harm)
			json_array_append_new(out,
					      json_sprintf("server %s is used by pool %s, too: %s",
							   s->ring_name, other->name, harm));
	}
}

json_t *shared_servers_warnings(const struct managed_pool *mp)
{
	json_t *out = json_array();
	/* No key of a Redis Cluster is moved, so several pools may have the same seeds. */
	const bool may_share = mp->has_state && mp->body && !pool_is_cluster(&mp->body->pools[0]);
	for (const struct managed_pool *n = mp->c->pools; may_share && n; n = n->next)
		if (is_rival(mp, options_is_store(mp), n) && rings_overlap(n, &mp->body_addresses))
			warn_of(&mp->body->pools[0], n, out);
	mp->shared->shares_servers = json_array_size(out) > 0;
	return out;
}

const struct server_spec *shared_servers_find(const struct managed_pool *mp, bool store,
					      const struct pool_spec *pool, bool moving,
					      const struct managed_pool **other_out)
{
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct managed_pool *n =
		    shared_servers_find_neighbour(mp, store, pool, &pool->servers[i]);
		if (!n || (moving && n->has_state && !n->state.transition)) continue;
		*other_out = n;
		return &pool->servers[i];
	}
	return NULL;
}

static const struct server_spec *find_shared_in_transition(const struct managed_pool *mp,
							   const struct managed_pool **other_out)
{
	const struct server_spec *s = shared_servers_find(
	    mp, options_is_store(mp), &mp->next_body->pools[0], false, other_out);
	return s ? s
		 : shared_servers_find(mp, options_is_store(mp), &mp->body->pools[0], false,
				       other_out);
}

bool shared_servers_may_move(struct managed_pool *mp)
{
	const struct managed_pool *other;
	char why[256];
	if (!find_shared_in_transition(mp, &other)) return true;
	/* Perhaps only because the other pool's next ring is not read yet: that is no alarm. */
	if (!other->next_body && !shared_servers_read_neighbours(mp)) return false;
	const struct server_spec *s = find_shared_in_transition(mp, &other);
	if (!s) return true;
	snprintf(why, sizeof(why),
		 "server %.60s %s used by pool %.60s, too: no keys can move until one of the pools "
		 "is removed",
		 s->ring_name, shared_servers_verb(other), other->name);
	managed_pool_set_problem(mp, "transition", why);
	return false;
}

/* --- reading the other pools ----------------------------------------------------------------- */

bool shared_servers_know_neighbours(const struct managed_pool *mp)
{
	for (const struct managed_pool *n = mp->c->pools; n; n = n->next)
		if (n != mp && !n->known) return false;
	return true;
}

/* Which servers `n` uses, and whether its keys are moving, as the tree says now: in this pass it
 * may not have had its turn. False: that is being written or read at this moment. */
static bool read_neighbour(struct managed_pool *n)
{
	char path[STORE_PATH_MAX];
	if (n->writing) return false;
	if (n->shared->read_in_pass == n->c->pass_count) return true;
	pool_path(path, n->name, "state");
	const struct mirror_node *state = mirror_data(n->c->mirror, path);
	if (state->state == MIRROR_PENDING) return false;
	managed_pool_read_state(n, state);
	if (!managed_pool_knows_rings(n)) return false;
	n->shared->read_in_pass = n->c->pass_count;
	return true;
}

bool shared_servers_read_neighbours(const struct managed_pool *mp)
{
	for (struct managed_pool *n = mp->c->pools; n; n = n->next)
		if (n != mp && n->has_spec && !read_neighbour(n)) return false;
	return true;
}

/* Must it have its servers for itself, now or by its spec? */
static bool may_need_own_servers(const struct managed_pool *mp)
{
	const struct spec *spec = options_wanted(mp);
	return !spec || spec->mode == MODE_STORAGE || options_is_store(mp) ||
	       pool_is_replicated(spec->pool);
}

/* The state of `n` is being written or read back. True if that cannot concern the spec of `mp`,
 * which wants these addresses: we are applying a spec of `n`, and the two pools are on other
 * servers. */
static bool is_far(const struct managed_pool *mp, const struct address_set *wanted,
		   const struct managed_pool *n)
{
	const struct address_set *own[] = { wanted, &mp->body_addresses };
	if (!n->shared->written_as || n->shared->written_as != n->write_count ||
	    (n->has_state && n->state.transition))
		return false;
	for (size_t i = 0; i < sizeof(own) / sizeof(*own); i++)
		if (rings_overlap(n, own[i]) || address_sets_overlap(&n->shared->written, own[i]))
			return !may_need_own_servers(mp) && !may_need_own_servers(n);
	return true;
}

bool shared_servers_read_near_neighbours(const struct managed_pool *mp)
{
	struct address_set wanted = { 0 };
	bool are_read = true;
	for (struct managed_pool *n = mp->c->pools; are_read && n; n = n->next) {
		if (n == mp || !n->has_spec || read_neighbour(n)) continue;
		if (!wanted.hashes) address_set_fill(&wanted, options_wanted(mp)->pool);
		are_read = is_far(mp, &wanted, n);
	}
	address_set_fini(&wanted);
	return are_read;
}

void shared_servers_note_written(struct managed_pool *mp, const struct pool_spec *ring)
{
	address_set_fill(&mp->shared->written, ring);
	mp->shared->written_as = mp->write_count;
}

void shared_servers_note_read_back(struct managed_pool *mp)
{
	mp->shared->written_as = 0;
}

/* --- life ------------------------------------------------------------------------------------ */

struct shared_servers *shared_servers_new(void)
{
	return xcalloc(1, sizeof(struct shared_servers));
}

void shared_servers_forget(struct managed_pool *mp)
{
	mp->shared->written_as = 0;
	address_set_fini(&mp->shared->written);
}
