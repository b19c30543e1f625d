/* unlisted_replica.h - finds a Redis replica that a server's spec does not list.
 *
 * The coordinator lets only the listed instances replicate from a primary, and any of them can
 * become the primary. So another replica, such as one for backups, would get no more writes.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    the replicas of an instance that does not answer are not found.
 */
#ifndef TWINRING_COMMON_CLIENT_UNLISTED_REPLICA_H
#define TWINRING_COMMON_CLIENT_UNLISTED_REPLICA_H

#include "common/client/redis_role.h"

enum { REPLICA_LINKS_MAX = 32, REPLICA_LINK_IP_SIZE = 96 };

struct replica_address {
	char ip[REPLICA_LINK_IP_SIZE];
	uint16_t port; /* on which the replica listens */
};

/* The replicas that a Redis names in INFO, including those in a full sync. */
struct replica_links {
	struct replica_address items[REPLICA_LINKS_MAX];
	uint32_t count;
	/* The port on which that Redis listens. Behind NAT, the spec has another one. */
	uint16_t own_port;
};

void replica_links_read(struct replica_links *out, struct slice info);

/* A Redis that the spec lists for the server. */
struct listed_instance {
	const char *host;
	uint16_t port;
	/* Both are NULL if the instance does not answer. */
	const struct redis_role *role;
	const struct replica_links *links;
};

/* True if a Redis that is not among `listed` replicates from one of them. `why` then names it. */
bool unlisted_replica_find(const struct listed_instance *listed, uint32_t count, char *why,
			   size_t cap);

#endif
