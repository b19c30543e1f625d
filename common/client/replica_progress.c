#include "common/client/replica_progress.h"

void replica_progress_record(struct replica_progress *p, uint64_t offset, uint64_t primary_offset,
			     uint64_t primary_us)
{
	if (p->goal_us != 0 && offset < p->goal) return;
	if (p->goal_us > p->proven_us) p->proven_us = p->goal_us;
	if (offset >= primary_offset) p->proven_us = primary_us;
	p->goal = primary_offset;
	p->goal_us = primary_us;
}
