/* shard_status.h - the primary and the replicas of one server, as a status has them. The
 * coordinator's report (replica_report.h), a survey of the servers, and a proxy all write this
 * form.
 *
 * Threads:   any; the functions are pure.
 * Ownership: texts and arrays are in the arena.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_SHARD_STATUS_H
#define TWINRING_COMMON_MODEL_POOL_SHARD_STATUS_H

#include "common/model/document/schema.h"
#include "common/model/pool/topology.h"

struct instance_data {
	struct maybe_integer keys; /* known if the instance answers, and is not loading */
};

struct instance_status {
	const char *address, *rack;
	const char *role; /* replica_role_name() */
	struct maybe_integer lag_bytes;
	const char *problem;
	int64_t failing_since_ms;
	struct instance_data data;
	json_t *document;
};

struct instance_statuses {
	struct instance_status *items;
	size_t count;
};

/* The connections that bypass the proxies, at all instances. */
struct foreign_status {
	int64_t count;
	struct texts hosts;
	bool has_more_hosts;
};

struct shard_status {
	const char *server;
	const char *primary; /* empty: no instance takes writes now */
	int64_t term;
	bool is_protected; /* a failure of the primary would lose no write */
	const char *why;   /* it is not protected, or has no primary */
	bool needs_operator;
	struct instance_statuses instances;
	const char *newest;
	struct foreign_status *foreign; /* NULL: none */
	const char *help;
};

struct shard_statuses {
	struct shard_status *items;
	size_t count;
};

extern const struct schema instance_status_schema, shard_status_schema;

/* `servers` is {SERVER: REPORT}, or NULL. */
struct shard_statuses shard_statuses_read(struct arena *a, const json_t *servers);
/* A Redis server without replicas, which is its own primary. */
struct shard_status shard_status_of_plain_server(struct arena *a, const struct server_spec *s);
/* A server with replicas on which the coordinator has not reported. */
struct shard_status shard_status_not_reported(struct arena *a, const struct server_spec *s);

/* "HOST:PORT", as instances are named in reports. */
const char *instance_address(struct arena *a, const struct endpoint *endpoint);

#endif
