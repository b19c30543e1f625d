/* dial.h - chooses which address a new connection tries, and when it has to wait for a DNS lookup.
 *
 * A connection to a numeric address never waits. If the server has a DNS name, the address from an
 * earlier lookup may now belong to an unrelated server, which must not get our writes. So a new
 * connection sends nothing until a fresh lookup has confirmed its address. A lookup is fresh if it
 * began after the call of dial_begin() for this connection. If DNS does not answer in time, the
 * connection is used without that confirmation (host_name_request()).
 *
 * Connecting needs only a recent lookup, which may have begun up to HOST_NAME_RECENT_US before
 * dial_begin(). The worker asks for the fresh lookup only once the connection has opened. Otherwise
 * each attempt to reach a server that refuses connections would cause a lookup.
 *
 * Threads:   the worker's own.
 * Ownership: part of a connection, which calls dial_fini().
 * Errors:    dial.error says why the addresses have failed.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_DIAL_H
#define TWINRING_PROXY_SERVER_BASE_DIAL_H

#include "common/net/address_list.h"
#include "proxy/core/server_pool.h"

struct dial {
	struct net_addr addr;	   /* the address being tried, or connected */
	struct address_list *list; /* the DNS name's addresses at the first attempt; or NULL */
	uint64_t began_us;
	uint64_t since_us; /* the connection needs a lookup that began at this time or later */
	uint32_t tried;	   /* how many addresses have failed */
	enum err error;
	bool has_timed_out; /* connecting to some address has timed out */
};

/* Start, or restart, with the first address. */
void dial_begin(struct dial *dial);
void dial_fini(struct dial *dial);

/* Returns the time until which the connection must wait for a DNS lookup, or 0 if it need not wait.
 * `timeout_us` is the connect timeout. */
uint64_t dial_wait(const struct dial *dial, const struct pool_server *server, uint64_t timeout_us);

/* Set dial->addr to the next address. The first attempt starts at index `skip` in the list of
 * addresses. Returns false if all addresses have failed. */
bool dial_next(struct dial *dial, const struct pool_server *server, uint32_t skip);
/* True if another address follows the present one. */
bool dial_has_more(const struct dial *dial);
void dial_on_failure(struct dial *dial, enum err e);
/* Call it when the connection has opened. Then call dial_wait() again, and wait for the fresh
 * lookup before you use the connection. */
void dial_on_connected(struct dial *dial);

#endif
