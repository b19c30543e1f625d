#include "agent/change/restore_change.h"

#include <stdio.h>

#include "common/model/pool/advice.h"
#include "common/model/pool/label.h"

bool restore_change_keeps_ring(const struct pool_spec *from, const struct pool_spec *to,
			       struct err_at *why_out)
{
	char was[LABEL_RING_CHARS + 1], is[LABEL_RING_CHARS + 1];
	if (from == NULL || (from->restoring == NULL && to->restoring == NULL)) return true;
	pool_label_ring(from, was);
	pool_label_ring(to, is);
	if (strcmp(was, is) == 0) return true;
	snprintf(why_out->where, sizeof(why_out->where), "restoring");
	snprintf(why_out->why, sizeof(why_out->why),
		 "the ring cannot change during a restore; %.270s",
		 ADVISE(ABANDON_RESTORE, .pool = from->name));
	return false;
}
