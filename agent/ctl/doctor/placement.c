#include "agent/ctl/doctor/placement.h"

#include <stdlib.h>

#include "agent/ctl/doctor/leftovers.h"
#include "agent/ctl/doctor/other_ring.h"
#include "common/base/memory.h"

enum { KEYS_LEAST = 50, STRAYS_PERCENT = 5, MISPLACED_PERCENT = 20 };

static bool is_not_of_other_pool(const struct found_key *k)
{
	return k->class != KEY_OF_OTHER_POOL;
}

/* True if twemproxy has put the keys into database 0 although the file sets `redis_db`. twemproxy
 * sends SELECT before AUTH, so a server with a password refuses the SELECT. */
static bool has_keys_in_db0(const struct checkup *c, const struct checked_pool *pool)
{
	const struct pool_spec *spec = pool->spec;
	if (c->config->syntax != CONFIG_NUTCRACKER || spec->redis_db == 0 ||
	    spec->auth_password == NULL)
		return false;
	for (uint32_t i = 0; i < spec->server_count; i++)
		if (pool->samples[i]->keys_in_db0 > 0 && !pool->samples[i]->has_no_password)
			return true;
	return false;
}

/* Search for the cause of misplaced keys, and count the keys of each class. Returns true if the
 * file's ring fits. */
static bool explain_keys(struct placement *p)
{
	struct found_keys own = found_keys_select(&p->keys, is_not_of_other_pool);
	const bool fits = found_keys_fit(&own, p->keys.pool->ring);
	found_keys_fini(&own);
	if (p->keys.pool->spec->server_count > 1) {
		p->other_ring = other_ring_find(&p->keys);
		if (p->other_ring == NULL)
			p->leftovers_are_copies = leftovers_mark(&p->keys, fits, p->was_out);
	}
	for (size_t i = 0; i < p->keys.count; i++) p->counts[p->keys.items[i].class]++;
	return fits;
}

/* True if ejections can explain the leftovers. The pool must have `auto_eject_hosts`. Also, each
 * server that was out of the ring must have keys: an ejected server would have received keys after
 * its return. */
static bool may_show_ejections(const struct placement *p)
{
	const struct checked_pool *pool = p->keys.pool;
	for (uint32_t i = 0; i < pool->spec->server_count; i++)
		if (p->was_out[i] && pool->samples[i]->key_count == 0) return false;
	return pool->spec->auto_eject_hosts;
}

/* True if the running twemproxy may have a different list of servers than the file. That is likely
 * if two things hold. First, there are many leftovers that ejections cannot explain. Second, those
 * keys do not also exist on the servers where the file expects them. */
static bool shows_other_servers(const struct checkup *c, const struct placement *p)
{
	return c->config->syntax == CONFIG_NUTCRACKER && !may_show_ejections(p) &&
	       !p->leftovers_are_copies &&
	       p->counts[KEY_LEFTOVER] * 100 >= p->keys.count * STRAYS_PERCENT;
}

static enum pool_verdict judge_keys(const struct checkup *c, struct placement *p)
{
	const bool fits = explain_keys(p);
	const size_t count = p->keys.count, unexplained = p->counts[KEY_UNEXPLAINED];
	const bool has_choice = p->keys.pool->spec->server_count > 1 || unexplained > 0;
	if (p->other_ring != NULL) return POOL_OTHER_RING;
	if (count == 0) return POOL_EMPTY;
	if (count < KEYS_LEAST && has_choice) return POOL_TOO_FEW;
	if (!fits && unexplained * 100 >= count * MISPLACED_PERCENT) return POOL_MISPLACED;
	if (shows_other_servers(c, p)) return POOL_OTHER_SERVERS;
	if (unexplained * 100 >= count * STRAYS_PERCENT) return POOL_STRAYS;
	return p->counts[KEY_LEFTOVER] > 0 ? POOL_LEFTOVERS : POOL_IN_PLACE;
}

void placement_judge(const struct checkup *c, const struct checked_pool *pool,
		     struct placement *out)
{
	const struct pool_spec *spec = pool->spec;
	*out = (struct placement){ .verdict = spec->server_count > 0 ? POOL_NO_RING : POOL_EMPTY,
				   .was_out = xcalloc(spec->server_count + 1, sizeof(bool)) };
	for (uint32_t i = 0; i < spec->server_count; i++)
		out->failed_count += sample_has_failed(pool->samples[i]);
	if (pool->ring != NULL && !pool_is_cluster(spec) && spec->distribution != RING_RANDOM) {
		found_keys_init(&out->keys, c, pool);
		out->verdict = judge_keys(c, out);
	}
	if (has_keys_in_db0(c, pool)) out->verdict = POOL_OTHER_DATABASE;
	if ((out->failed_count > 0 || pool->why != NULL) && out->verdict < POOL_NOT_SAMPLED)
		out->verdict = POOL_NOT_SAMPLED;
}

void placement_fini(struct placement *p)
{
	found_keys_fini(&p->keys);
	free(p->was_out);
	json_decref(p->other_ring);
}
