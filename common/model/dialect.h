/* dialect.h - how the proxy must differ from its own ways, to stand in for another program.
 *
 * An importer sets these options; users cannot. They count for all pools of the process, also for
 * those that an agent sends. Each option names one difference, so that no other code has to know
 * which program it stands in for. A zeroed struct gives our own behaviour.
 *
 * Threads:   part of a configuration or a snapshot, which never change.
 * Ownership: texts are constants.
 * Errors:    none; this header has only types.
 */
#ifndef TWINRING_COMMON_MODEL_DIALECT_H
#define TWINRING_COMMON_MODEL_DIALECT_H

#include <stdbool.h>

enum wording { WORDING_OWN, WORDING_MCROUTER };

struct dialect {
	enum wording refusals;	    /* of the errors for malformed memcached requests */
	enum wording stats_names;   /* in the answer to memcached's `stats` */
	const char *version_suffix; /* behind the answer to `version`; or NULL */

	/* Count how each key's request to each server has ended. This costs time on every reply. */
	bool counts_results;
	/* Pools of the file that have the same server use the same connections. */
	bool pools_share_connections;
	/* `server_connections` is for the whole process, not for each worker. */
	bool divides_connections;
	/* A listener's route need not lead to any pool. */
	bool allows_route_without_pool;
	/* A failed incr or decr is an error, not NOT_FOUND. */
	bool arithmetic_errors_stay;
	/* Every error of a server or a route becomes "remote error". */
	bool groups_errors;
	/* No listener leads anywhere: every request gets this error, also PING. NULL: they serve.
	 */
	const char *refuses_all;
};

#endif
