/* dead_proxies.h - the proxies that should run on this host, and do not.
 *
 * A proxy that has crashed or was killed leaves its lock file behind. It is dead until a process
 * takes that lock again, or somebody deletes the file. A proxy that was stopped cleanly leaves no
 * file. Such a proxy counts as dead only while the host has no other proxy. The agent forgets it
 * when the agent itself exits.
 *
 * Threads:   the loop's.
 * Ownership: begin with a zeroed struct, and end with dead_proxies_fini().
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_FOLLOW_DEAD_PROXIES_H
#define TWINRING_AGENT_FOLLOW_DEAD_PROXIES_H

#include <jansson.h>

#include "agent/follow/push.h"
#include "agent/follow/run_dir.h"

struct dead_proxies {
	json_t *missed; /* {NAME: {"at_us", "since"}}: when each was first found missing */
	json_t *report; /* [{"name", "since", "lock"}]; "lock": the file that it left, or null */
	char last_running[RUN_DIR_NAME_MAX]; /* "": this host has had no proxy */
};

/* Bring d->report up to date. Call it at least once a second. */
void dead_proxies_update(struct dead_proxies *d, const struct push *push, const char *run_dir);
void dead_proxies_fini(struct dead_proxies *d);

#endif
