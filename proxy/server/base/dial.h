/* dial.h - which address a new connection tries, and when it has to wait for a lookup.
 *
 * A server with a numeric address has one address and never waits. For a name the rule is: nothing
 * is sent on a connection until a lookup that began after the connection was wanted has confirmed
 * its address. Another server may have taken over the old address, and must get no write. Only a
 * DNS that does not answer in time ends the wait without that proof (host_name_request()).
 *
 * A connection may be tried with an answer that is a little older. If it opens, it then waits for
 * the confirmation. So a server that refuses connections does not cause a lookup for each try.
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
	struct address_list *list; /* of a name, as it was at the first try; or NULL */
	uint64_t began_us;
	uint64_t since_us; /* it needs a lookup that began then or later */
	uint32_t tried;	   /* so many addresses have failed */
	enum err error;
	bool has_timed_out; /* at some address */
};

/* Begin, or begin again, with the first address. */
void dial_begin(struct dial *dial);
void dial_fini(struct dial *dial);

/* Returns until when to wait for a lookup; 0: do not wait. `timeout_us` is the connect timeout. */
uint64_t dial_wait(const struct dial *dial, const struct pool_server *server, uint64_t timeout_us);

/* Set dial->addr to the next address. The first try begins `skip` places into the list. False: all
 * have failed. */
bool dial_next(struct dial *dial, const struct pool_server *server, uint32_t skip);
/* True if another address follows the present one. */
bool dial_has_more(const struct dial *dial);
void dial_on_failure(struct dial *dial, enum err e);
/* The connection is open. Call dial_wait() again before it is used. */
void dial_on_connected(struct dial *dial);

#endif
