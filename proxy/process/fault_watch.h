/* fault_watch.h - checks all pools and servers of the snapshot for faults, and reports them.
 *
 * The parameter `config` is the file that defines the pools. Reports name it in the repair command
 * that they suggest. It is NULL if an agent has sent the pools.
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
	uint64_t looked_us;
	uint64_t sampled_us; /* when the last point was added to the history */
};

/* Call it at least once a second. It also logs faults, adds to the servers' history, and
 * ends the steps of slowness.h and command_times.h. */
void fault_watch_run(struct fault_watch *w, const struct config *config, const struct snapshot *s);

/* Returns {"failed_percent": N, "faults": [FAULT...]}, with faults as in fault.h, or NULL if all is
 * well. The list can be empty: for example, if only the keys of an ejected server fail, or if the
 * pool is a rack that lacks data. See fault_rack_sentences(). */
json_t *fault_watch_pool(const struct config *config, const struct server_pool *pool);
/* {POOL: fault_watch_pool()} for all pools that have a report. */
json_t *fault_watch_report(const struct config *config, const struct snapshot *s);

/* True if `server` has a fault now. */
bool fault_watch_is_failing(const struct pool_server *server);

#endif
