/* wishes.h - reads what an operator wants of a transition, and keeps the wishes that last.
 *
 * Threads:   the agent's loop.
 * Ownership: a zeroed struct wishes is empty. The JSON that is returned stays in it.
 * Errors:    a wish that cannot be parsed counts as none.
 */
#ifndef TWINRING_AGENT_COORDINATE_TRANSITION_WISHES_H
#define TWINRING_AGENT_COORDINATE_TRANSITION_WISHES_H

#include <jansson.h>

#include "agent/coordinate/pool/managed_pool.h"
#include "agent/coordinate/transition/transition.h"

struct wishes {
	/* pools/P/wish as read in this pass: which server it means; "": all. */
	char server[LOST_ENTRY_MAX];
	/* An operator says that what the targets of this transition hold is of no use. */
	uint64_t discard_epoch;
	json_t *discard; /* names of targets; empty: all */
	/* An operator gives up the keys that are to move to these lost servers. */
	uint64_t abandoned_epoch;
	bool abandoned_back;
	json_t *abandoned;
};

/* pools/P/wish: {"epoch": E, "wish": WORD, "server": NAME, "incoming": true}; it means that
 * transition and no other. */
enum transition_wish wishes_read(struct wishes *w, struct managed_pool *mp, bool *pending_out);
/* WISH_DISCARD counts for as long as nothing has moved, though another wish may follow. */
void wishes_note_discard(struct wishes *w, const struct managed_pool *mp,
			 enum transition_wish wish);
/* `discard`, if it is about this transition; else NULL. */
const json_t *wishes_discard(const struct wishes *w, const struct managed_pool *mp);
/* `abandoned`. The names count for one direction of one transition. A successor has to be told
 * again. */
json_t *wishes_abandoned(struct wishes *w, const struct managed_pool *mp);
void wishes_forget(struct wishes *w);

#endif
