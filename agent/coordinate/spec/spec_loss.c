#include "agent/coordinate/spec/spec_loss.h"

#include <stdio.h>

#include "agent/config/agent_events.h"
#include "common/base/clock.h"
#include "common/model/pool/advice.h"

enum { TOMBSTONE_WAIT_US = 1000000, TOMBSTONE_POLL_MS = 200 };

static void tell_deletion(struct managed_pool *mp, const struct mirror_node *state)
{
	char kept[400];
	snprintf(kept, sizeof(kept), "agents keep the pool as it is; %.360s",
		 ADVISE(WRITE_SPEC_AGAIN, .pool = mp->name));
	managed_pool_announce(
	    mp, agent_event_name(AGENT_EVENT_SPEC_DELETED),
	    state->state == MIRROR_OK
		? kept
		: "the state is missing too; the pool will be restored if agents still use it");
	mp->spec_loss.is_told = true;
}

void spec_loss_check(struct managed_pool *mp, const struct mirror_node *spec,
		     const struct mirror_node *state)
{
	struct spec_loss *loss = &mp->spec_loss;
	char path[STORE_PATH_MAX];
	if (spec->state == MIRROR_PENDING || state->state == MIRROR_PENDING) return;
	if (spec->state == MIRROR_OK) {
		if (loss->missing_us != 0 && !loss->is_told) tell_deletion(mp, state);
		if (loss->is_told)
			managed_pool_announce(mp, agent_event_name(AGENT_EVENT_RESTORED),
					      "the pool has a spec again");
		*loss = (struct spec_loss){ .had_spec = true };
		return;
	}
	/* A missing spec is a loss only if the pool once had a spec. A state node proves that it
	 * had, even if the spec was deleted before this agent was elected. */
	if (!loss->had_spec && state->state != MIRROR_OK) return;
	snprintf(path, sizeof(path), "removed/%.200s", mp->name);
	const struct mirror_node *tombstone = mirror_data(mp->c->mirror, path);
	if (tombstone->state == MIRROR_OK) *loss = (struct spec_loss){ 0 };
	if (tombstone->state != MIRROR_NONE || loss->is_told) return;
	const uint64_t now = clock_now_us();
	if (loss->missing_us == 0) loss->missing_us = now;
	if (now - loss->missing_us >= TOMBSTONE_WAIT_US) tell_deletion(mp, state);
	else coordination_run_in(mp->c, TOMBSTONE_POLL_MS);
}
