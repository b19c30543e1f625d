/* dialect.h - how the proxy must change its behaviour, to stand in for another program.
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
#include <stdint.h>

enum wording { WORDING_OWN, WORDING_MCROUTER };

/* A client of a Dynomite node can choose one of these routes in place of its listener's. */
enum side_route {
	SIDE_NONE,
	SIDE_SITE,  /* for a node of another site: to all racks of this site */
	SIDE_LEVEL, /* plus an enum consistency: reads and writes have that level */
	SIDE_ROUTE_MAX = SIDE_LEVEL + 4
};

struct dialect {
	enum wording refusals;	    /* of the errors for malformed memcached requests */
	enum wording stats_names;   /* in the answer to memcached's `stats` */
	const char *version_suffix; /* appended to the answer to `version`; or NULL */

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
	/* SCRIPT FLUSH does not need `allow_flush`. */
	bool allows_script_flush;
	/* The file has no keys for our options, so errors must not advise them. */
	bool hides_options;
	/* PING and /readyz fail while the server of this pool is down. NULL: they ask no server. */
	const char *store_pool;
	/* The names of the side routes; NULL: there is no such route. */
	const char *side_routes[SIDE_ROUTE_MAX];
	/* The pool_spec.site_digest that a node of another site must have for SIDE_SITE. */
	uint32_t site_digest;
	/* No listener leads anywhere: every request gets this error, also PING. NULL: they serve.
	 */
	const char *refuses_all;
};

#endif
