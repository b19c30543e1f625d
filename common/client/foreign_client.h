/* foreign_client.h - tells Twinring's own connections from foreign ones, in a Redis's CLIENT LIST.
 *
 * A foreign connection bypasses the proxies, so no replica confirms its writes.
 *
 * Threads:   any; the functions are pure.
 * Ownership: results are static, or point into the client's line.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_CLIENT_FOREIGN_CLIENT_H
#define TWINRING_COMMON_CLIENT_FOREIGN_CLIENT_H

#include "common/model/pool/topology.h"
#include "common/proto/redis/redis_replies.h"

/* The proxies and the coordinator begin their client names with this prefix, too. */
#define OWN_NAME_PREFIX	    "twinring-"
#define CONTROL_CLIENT_NAME OWN_NAME_PREFIX "control"

enum connection_kind {
	CONNECTION_OWN, /* it has one of Twinring's names, or is a replication link */
	/* Its last command touched no data. It is an exporter, one of Twinring's probes, or an
	 * application's idle connection. */
	CONNECTION_QUIET,
	CONNECTION_FOREIGN,
};

enum connection_kind foreign_client_kind(const struct listed_client *client);
/* The client's IP address, or the path of a Unix socket. */
struct slice foreign_client_host(const struct listed_client *client);

/* The name that keeps a connection of the agent or of twinringctl from counting as foreign. NULL
 * for a server without replicas: nothing looks for foreign connections there, and its ACL may
 * forbid CLIENT. */
const char *foreign_client_own_name(const struct server_spec *server);

#endif
