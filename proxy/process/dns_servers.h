/* dns_servers.h - takes the servers of pools in the proxy's own file from DNS.
 *
 * The ring changes at once, and no key is moved. A pool that DNS has not answered for yet has one
 * server that cannot be reached, because the data path needs a server in each pool. Once an agent
 * has sent a topology, the pools of the file do not count, and nothing here has an effect.
 *
 * Threads:   main only.
 * Ownership: struct proxy owns its `struct dns_servers`.
 * Errors:    the pool keeps its servers; the log and dns_servers_add_troubles() say why.
 */
#ifndef TWINRING_PROXY_PROCESS_DNS_SERVERS_H
#define TWINRING_PROXY_PROCESS_DNS_SERVERS_H

#include "proxy/process/state.h"

/* `t` is a new copy of the topology of `c`. Its pools with `dns` get the servers that they have in
 * `running`, which may be NULL. */
void dns_servers_carry_over(const struct config *c, const struct topology *running,
			    struct topology *t);
/* p->config is new: watch its names. */
void dns_servers_follow(struct proxy *p);
/* Run the event loop until each name has been looked up once, but no longer than `ms`. */
void dns_servers_wait(struct proxy *p, uint32_t ms);
/* The name of a pool that has no servers yet; NULL: all have some. */
const char *dns_servers_missing(const struct proxy *p);
/* Set {POOL: TEXT} for each pool that does not follow DNS now. */
void dns_servers_add_troubles(const struct proxy *p, json_t *texts);
void dns_servers_stop(struct proxy *p);

/* For a command that does not serve: ask DNS once for the servers of this pool of `c`, if it takes
 * them from there. Blocks. Returns why there are none, or NULL. */
const char *dns_servers_look_up(struct config *c, const char *pool);

#endif
