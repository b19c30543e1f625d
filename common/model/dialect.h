/* dialect.h - options that make the proxy behave like the program that it replaces, such as
 * mcrouter or Dynomite.
 *
 * Users cannot set these options. An importer sets them when it reads the other program's
 * configuration file. The options apply to all pools of the process, including the pools that an
 * agent sends. Each option names one difference, so that other code need not know which program the
 * proxy is replacing. A zeroed struct gives our own behaviour.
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

/* Requests normally take the route of their listener. When the proxy stands in for a Dynomite node,
 * a client can instead select one of these "side routes" for its connection. */
enum side_route {
	SIDE_NONE,
	/* A node of another site (datacenter) selects this route when it wants us to pass its
	 * writes on to all racks of our site. */
	SIDE_SITE,
	SIDE_LEVEL, /* SIDE_LEVEL + an enum consistency: reads and writes use that level */
	SIDE_ROUTE_MAX = SIDE_LEVEL + 4
};

struct dialect {
	enum wording refusals;	    /* the wording of errors for malformed memcached requests */
	enum wording stats_names;   /* the names in the reply to memcached's `stats` */
	const char *version_suffix; /* appended to the answer to `version`; or NULL */

	/* For mcrouter's `stats`, count how the requests to each server have ended: found, not
	 * found, stored, and so on. A request with three keys counts three times. This costs time
	 * on every reply. */
	bool counts_results;
	/* If several pools in the configuration file list the same server, they share their
	 * connections to that server. */
	bool pools_share_connections;
	/* `server_connections` counts the connections of the whole process, not those of each
	 * worker thread. */
	bool divides_connections;
	/* A listener's route need not lead to any pool. */
	bool allows_route_without_pool;
	/* A failed incr or decr is an error, not NOT_FOUND. */
	bool arithmetic_errors_stay;
	/* Every error of a server or a route becomes "remote error". */
	bool groups_errors;
	/* A failure of a Redis request begins with -ERR, not with -UNAVAILABLE. */
	bool failures_say_err;
	/* SCRIPT FLUSH does not need `allow_flush`. */
	bool allows_script_flush;
	/* Error messages must not suggest Twinring's options, because the other program's file
	 * cannot set them. */
	bool hides_options;
	/* The name of the pool whose only server is this Dynomite node's own Redis or memcached; or
	 * NULL. PING and /readyz fail while that server is down. */
	const char *store_pool;
	/* The names of the side routes; NULL: there is no such route. */
	const char *side_routes[SIDE_ROUTE_MAX];
	/* A hash of this site's racks and tokens. A node of another site may use SIDE_SITE only if
	 * it has computed the same hash (pool_spec.site_digest). */
	uint32_t site_digest;
	/* If not NULL, every request on every listener gets this error, even PING. */
	const char *refuses_all;
};

#endif
