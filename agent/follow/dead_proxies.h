/* dead_proxies.h - tracks the proxies that should be running on this host, but are not.
 *
 * A proxy that has crashed or was killed leaves its lock file behind. The proxy counts as dead
 * until a process takes that lock again, or somebody deletes the file.
 *
 * A proxy that was stopped cleanly leaves no file. Such a proxy counts as dead only while no other
 * proxy runs on the host. The agent remembers it only in memory, and so stops reporting it after a
 * restart of the agent.
 *
 * Threads:   the event loop's thread.
 * Ownership: begin with a zeroed struct, and end with dead_proxies_fini().
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_FOLLOW_DEAD_PROXIES_H
#define TWINRING_AGENT_FOLLOW_DEAD_PROXIES_H

#include <jansson.h>

#include "agent/follow/push.h"
#include "agent/follow/run_dir.h"

struct dead_proxies {
	/* When each proxy was first found missing: {NAME: {"at_us": monotonic time, "since": Unix
	 * time in ms}}. */
	json_t *missed;
	/* The dead proxies: [{"name", "since", "lock"}]. "lock" is the path of the lock file that
	 * the proxy left, or null. */
	json_t *report;
	char last_running[RUN_DIR_NAME_MAX]; /* the name of the last proxy seen running, or "" */
};

/* Bring d->report up to date. Call it at least once a second. */
void dead_proxies_update(struct dead_proxies *d, const struct push *push, const char *run_dir);
void dead_proxies_fini(struct dead_proxies *d);

#endif
