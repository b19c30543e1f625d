/* host_releases.h - keeps `older_host` of the coordination up to date with the registrations.
 *
 * Threads:   the agent's loop.
 * Ownership: the coordinator owns the struct. A zeroed one has read nothing.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_COORDINATE_HOST_RELEASES_H
#define TWINRING_AGENT_COORDINATE_HOST_RELEASES_H

#include "agent/coordinate/pool/managed_pool.h"

struct host_releases {
	struct mirror_notes changes;
	/* {AGENT: the modification id of a registration that has no older program}. These are not
	 * parsed again until they change. */
	json_t *upgraded;
};

/* Call it in each pass, before the pools' turns. If the result changes, every pool gets a turn. */
void host_releases_read(struct host_releases *h, struct coordination *c);
void host_releases_forget(struct host_releases *h, struct coordination *c);

#endif
