/* fault_watch.h - checks all pools and servers for faults, and reports them.
 *
 * A fault is a problem that makes requests keep failing at a server or in a pool. stats/faults.h
 * decides when a fault begins and ends. This module also reports racks that need a repair, and
 * pools whose hit rate has collapsed. A snapshot is the version of the configuration that the
 * workers use.
 *
 * The parameter `config` is the configuration file that defines the pools, or NULL if an agent has
 * sent the pools. A report needs it to suggest a repair command.
 *
 * Threads:   main only.
 * Ownership: the state is in the statistics of pools and servers. Reports are new references.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_PROCESS_FAULT_WATCH_H
#define TWINRING_PROXY_PROCESS_FAULT_WATCH_H

#include "common/model/config.h"
#include "proxy/snapshot/snapshot.h"

/* Initialize it with zeros. Times are monotonic. */
struct fault_watch {
	uint64_t checked_us;
	uint64_t sampled_us; /* when the last point was added to the history */
};

/* Checks for faults, and logs the changes. Call it at least once a second. It also drives the other
 * periodic statistics: stats/history.h, stats/slowness.h and stats/command_times.h. */
void fault_watch_run(struct fault_watch *w, const struct config *config, const struct snapshot *s);

/* Returns {POOL: REPORT} for the pools that have anything to report (fault_report.h). A report may
 * have no fault, for example if only requests for the keys of an ejected server fail. */
json_t *fault_watch_report(const struct config *config, const struct snapshot *s);

/* True if `server` has a fault now. */
bool fault_watch_is_failing(const struct pool_server *server);

#endif
