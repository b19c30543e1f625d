/* suspects.h - writes pools/P/suspects/S/A when a proxy of this host has had a server marked down,
 * on all of its workers, for two seconds.
 *
 * Threads:   the loop's.
 * Ownership: borrows the keeper and the id.
 * Errors:    the keeper repeats writes that fail.
 */
#ifndef TWINRING_AGENT_HEALTH_SUSPECTS_H
#define TWINRING_AGENT_HEALTH_SUSPECTS_H

#include <jansson.h>

#include "agent/store/ephemeral.h"

struct suspicion;

/* The owner sets the first two fields. */
struct suspects {
	struct keeper *keeper;
	const char *agent_id;
	struct suspicion *first;
};

/* Takes the event "health" of a proxy. */
void suspects_note(struct suspects *all, const char *proxy, const json_t *event);
/* Call it once a second: it writes the nodes, and forgets proxies that have gone silent. */
void suspects_check(struct suspects *all);
void suspects_fini(struct suspects *all);

#endif
