#include "agent/change/split_change.h"

#include <stdio.h>

#include "common/model/pool/replication.h"

static const struct database_spec *find_from(const struct pool_spec *from,
					     const struct pool_spec *to,
					     const struct database_spec *first)
{
	for (const struct database_spec *d = first; d < to->databases + to->database_count; d++)
		if (pool_database(from, d->number) == NULL) return d;
	return NULL;
}

const struct database_spec *split_change_find(const struct pool_spec *from,
					      const struct pool_spec *to)
{
	if (from == NULL || !pool_is_single(from) || !pool_is_single(to) || to->database_count == 0)
		return NULL;
	return find_from(from, to, to->databases);
}

bool split_change_is_done(const struct pool_spec *source, const struct pool_spec *target)
{
	const struct database_spec *d = pool_database(source, target->redis_db);
	return d != NULL && d->pool != NULL && strcmp(d->pool, target->name) == 0;
}

static bool has_other_promoter(const struct pool_spec *p)
{
	return pool_is_replicated(p) && !pool_is_coordinated(p);
}

static const char *find_fault(const struct pool_spec *from, const struct spec *to,
			      const struct spec *target)
{
	const struct database_spec *d = split_change_find(from, to->pool);
	const struct pool_spec *p = target->pool;
	if (find_from(from, to->pool, d + 1) != NULL) return "split one database at a time";
	if (p->split_from == NULL || strcmp(p->split_from, from->name) != 0 ||
	    p->redis_db != d->number)
		return "its keys would be unreachable at once, because that pool was not made for "
		       "a split";
	if (to->mode != MODE_STORAGE || target->mode != MODE_STORAGE)
		return "both pools need `mode: storage`";
	if (has_other_promoter(from) || has_other_promoter(p))
		return "the coordinator must manage the replicas of both pools: see `promoted_by`";
	if (p->server_count != 1 || pool_is_cluster(p))
		return "the new pool must begin with one server. Expand it after the split";
	if (servers_share_address(from->servers, p->servers))
		return "the new pool needs instances of its own";
	return from->restoring != NULL ? "a restore has not ended" : NULL;
}

bool split_change_is_valid(const struct pool_spec *from, const struct spec *to,
			   const struct spec *target, struct err_at *why_out)
{
	const char *fault = find_fault(from, to, target);
	if (fault == NULL) return true;
	snprintf(why_out->where, sizeof(why_out->where), "databases");
	snprintf(why_out->why, sizeof(why_out->why), "database %u cannot move to pool %.60s: %s",
		 split_change_find(from, to->pool)->number, target->pool->name, fault);
	return false;
}
