#include "agent/ctl/doctor/placement.h"

#include <stdlib.h>

#include "agent/ctl/doctor/found_share.h"
#include "agent/ctl/doctor/leftovers.h"
#include "agent/ctl/doctor/other_ring.h"
#include "common/base/memory.h"

enum { KEYS_LEAST = 50, STRAYS_PERCENT = 5, FAILING_PERCENT = 10, MISPLACED_PERCENT = 20 };

/* While a server is ejected, about 1 in N keys of a pool of N servers still goes to its own server,
 * even with `modula`. This is the least part of that. */
static const double ejection_leaves_least = 0.5;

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
	const double duplicate_part = found_share_duplicates(&p->keys);
	p->found_share = found_share(&p->keys, duplicate_part);
	if (p->keys.pool->spec->server_count > 1) {
		p->other_ring = other_ring_find(&p->keys);
		if (p->other_ring == NULL)
			leftovers_mark(&p->keys, fits, duplicate_part, p->was_out);
	}
	for (size_t i = 0; i < p->keys.count; i++) p->counts[p->keys.items[i].class]++;
	return fits;
}

/* True if ejections can explain the leftovers. The pool must have `auto_eject_hosts`. Also,
 * each server that was out of the ring must have keys: an ejected server would have received keys
 * after its return. And an ejection leaves some keys in place. */
static bool may_show_ejections(const struct placement *p)
{
	const struct checked_pool *pool = p->keys.pool;
	for (uint32_t i = 0; i < pool->spec->server_count; i++)
		if (p->was_out[i] && pool->samples[i]->key_count == 0) return false;
	return pool->spec->auto_eject_hosts &&
	       p->found_share * pool->spec->server_count >= ejection_leaves_least;
}

/* The share of keys that the proxy would miss, without those that ejections explain. */
static double missed_share(const struct placement *p)
{
	const double left = (double)p->counts[KEY_LEFTOVER],
		     rest = (double)p->counts[KEY_UNEXPLAINED];
	if (left > 0 && may_show_ejections(p)) return (1 - p->found_share) * rest / (left + rest);
	return 1 - p->found_share;
}

/* True if the running proxy may have a different list of servers than the file: the missed keys are
 * leftovers. If the ring does not fit at all, several absences can explain any keys by chance. */
static bool shows_other_servers(const struct placement *p, bool fits)
{
	uint32_t out_count = 0;
	for (uint32_t i = 0; i < p->keys.pool->spec->server_count; i++) out_count += p->was_out[i];
	return p->counts[KEY_LEFTOVER] > p->counts[KEY_UNEXPLAINED] && (fits || out_count == 1);
}

static enum pool_verdict judge_keys(struct placement *p)
{
	const bool fits = explain_keys(p);
	const size_t count = p->keys.count - p->counts[KEY_OF_OTHER_POOL];
	const size_t unexplained = p->counts[KEY_UNEXPLAINED];
	const bool has_choice = p->keys.pool->spec->server_count > 1 || unexplained > 0;
	p->missed_share = missed_share(p);
	const double missed_percent = 100 * p->missed_share;
	if (p->other_ring != NULL) return POOL_OTHER_RING;
	if (p->keys.count == 0) return POOL_EMPTY;
	if ((p->keys.count < KEYS_LEAST && has_choice) ||
	    (count < KEYS_LEAST && missed_percent > 0))
		return POOL_TOO_FEW;
	if (missed_percent >= STRAYS_PERCENT && shows_other_servers(p, fits))
		return POOL_OTHER_SERVERS;
	if (!fits && missed_percent >= MISPLACED_PERCENT) return POOL_MISPLACED;
	if (missed_percent >= STRAYS_PERCENT ||
	    (unexplained > 0 && unexplained * 100 >= count * STRAYS_PERCENT))
		return POOL_STRAYS;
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
		out->verdict = judge_keys(out);
	}
	if (has_keys_in_db0(c, pool)) out->verdict = POOL_OTHER_DATABASE;
	if ((out->failed_count > 0 || pool->why != NULL) && out->verdict < POOL_NOT_SAMPLED)
		out->verdict = POOL_NOT_SAMPLED;
}

bool placement_is_ok(const struct placement *p)
{
	return p->verdict < POOL_STRAYS ||
	       (p->verdict < POOL_NOT_SAMPLED && 100 * p->missed_share <= FAILING_PERCENT);
}

void placement_fini(struct placement *p)
{
	found_keys_fini(&p->keys);
	free(p->was_out);
	json_decref(p->other_ring);
}
