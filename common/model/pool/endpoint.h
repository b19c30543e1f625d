/* endpoint.h - where a server listens, as the user wrote it: a host and a port, or a path.
 *
 * A server is a named member of a ring. Its endpoint says how to reach it. Code that only needs to
 * connect is given an endpoint, and knows nothing of the ring. The host may be a DNS name with
 * several addresses (common/net/resolver.h): they all belong to the same endpoint.
 *
 * Threads:   any; nothing is shared.
 * Ownership: assigning the struct borrows `host`. endpoint_copy() makes an endpoint that owns its
 *            `host`.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_ENDPOINT_H
#define TWINRING_COMMON_MODEL_POOL_ENDPOINT_H

#include <stdbool.h>
#include <stdint.h>

struct endpoint {
	char *host;    /* as typed; the path of a unix socket when port is 0 */
	uint16_t port; /* 0: unix socket */
};

/* Compares the texts. Two names of one machine are different endpoints. */
bool endpoint_equal(const struct endpoint *a, const struct endpoint *b);

/* The caller frees the result with endpoint_fini(). */
struct endpoint endpoint_copy(const struct endpoint *e);
void endpoint_fini(struct endpoint *e);

#endif
