#include "agent/coordinate/spec/split_gate.h"

#include <stdio.h>

#include "agent/change/split_change.h"
#include "agent/coordinate/spec/options.h"

bool split_gate_holds_target(const struct managed_pool *mp, char waits_for[SPLIT_GATE_WAIT_SIZE])
{
	const struct pool_spec *wanted = options_wanted(mp)->pool;
	if (mp->has_state || wanted->split_from == NULL) return false;
	const struct managed_pool *source = managed_pool_find(mp->c, wanted->split_from);
	if (source == NULL || (source->known && !source->has_spec)) return false;
	if (source->body != NULL && split_change_is_done(source->body->pools, wanted)) return false;
	if (source->handed_database != 0 && source->handed_database == wanted->redis_db &&
	    options_wanted(source) != NULL &&
	    split_change_is_done(options_wanted(source)->pool, wanted))
		return false;
	snprintf(waits_for, SPLIT_GATE_WAIT_SIZE, "the split of database %u from pool %.200s",
		 wanted->redis_db, source->name);
	return true;
}

bool split_gate_admits_source(struct managed_pool *mp, const struct pool_spec *current,
			      char waits_for[SPLIT_GATE_WAIT_SIZE])
{
	const struct database_spec *d = split_change_find(current, options_wanted(mp)->pool);
	const struct managed_pool *target = managed_pool_find(mp->c, d->pool);
	struct err_at at = { 0 };
	if (target == NULL || !target->has_spec || options_wanted(target) == NULL) {
		snprintf(waits_for, SPLIT_GATE_WAIT_SIZE, "a valid spec of pool %.200s", d->pool);
		return false;
	}
	if (!split_change_is_valid(current, options_wanted(mp), options_wanted(target), &at)) {
		options_refuse(mp, &at);
		return false;
	}
	snprintf(waits_for, SPLIT_GATE_WAIT_SIZE, "the split of database %u", d->number);
	return true;
}
