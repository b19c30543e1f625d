#include "agent/ctl/spec/order_guard.h"

#include "agent/change/split_change.h"
#include "agent/ctl/ctl.h"
#include "common/model/pool/advice.h"

bool order_guard_allows(const struct pool_view *now, const struct pool_spec *wanted)
{
	if (now->spec == NULL) return true;
	const struct pool_spec *stated = now->spec->pool;
	const struct database_spec *split = split_change_find(view_pool(now), stated);
	const struct database_spec *kept =
	    split != NULL ? pool_database(wanted, split->number) : NULL;
	if (stated->restoring != NULL && !text_eq(stated->restoring, wanted->restoring))
		ctl_say("%s is being restored, and this change would open it too early; %s",
			now->name, ADVISE(ABANDON_RESTORE, .pool = now->name));
	else if (split != NULL && (kept == NULL || !text_eq(kept->pool, split->pool)))
		ctl_say("%s: this change would end the split of database %u; %s", now->name,
			split->number, ADVISE(ABORT_SPLIT, .pool = now->name));
	else return true;
	return false;
}
