/* dial.h - chooses which address a new connection tries, and when it has to wait for a DNS lookup.
 *
 * A server with a numeric address never waits. With a DNS name, another server may have taken over
 * the old address, and must get no write. So a connection sends nothing until a fresh lookup has
 * confirmed its address. Fresh means that the lookup began after the connection was needed. Only if
 * DNS does not answer in time is the connection used without that proof (host_name_request()).
 *
 * Connecting may start with a slightly older DNS answer. If the connection opens, it then waits for
 * the fresh lookup. So a server that refuses connections does not cause a lookup for each attempt.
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
	struct address_list *list; /* the name's addresses as of the first attempt; or NULL */
	uint64_t began_us;
	uint64_t since_us; /* the connection needs a lookup that began at this time or later */
	uint32_t tried;	   /* how many addresses have failed */
	enum err error;
	bool has_timed_out; /* connecting to some address has timed out */
};

/* Begin, or begin again, with the first address. */
void dial_begin(struct dial *dial);
void dial_fini(struct dial *dial);

/* Returns the time until which to wait for a lookup, or 0 for no wait. `timeout_us` is the connect
 * timeout. */
uint64_t dial_wait(const struct dial *dial, const struct pool_server *server, uint64_t timeout_us);

/* Set dial->addr to the next address. The first attempt uses address number `skip` of the list.
 * Returns false if all addresses have failed. */
bool dial_next(struct dial *dial, const struct pool_server *server, uint32_t skip);
/* True if another address follows the present one. */
bool dial_has_more(const struct dial *dial);
void dial_on_failure(struct dial *dial, enum err e);
/* The connection is open. Call dial_wait() again before it is used. */
void dial_on_connected(struct dial *dial);

#endif
