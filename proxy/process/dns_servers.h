/* dns_servers.h - takes the servers of pools in the proxy's own file from DNS.
 *
 * When DNS changes, the ring changes at once, and no key is moved. Until DNS first answers, a pool
 * has one placeholder server that cannot be reached, because the data path needs a server in each
 * pool. Once an agent has sent a topology, the pools of the file are not used, and nothing here has
 * an effect.
 *
 * Threads:   main only.
 * Ownership: struct proxy owns its `struct dns_servers`.
 * Errors:    the pool keeps its servers; the log and dns_servers_add_troubles() say why.
 */
#ifndef TWINRING_PROXY_PROCESS_DNS_SERVERS_H
#define TWINRING_PROXY_PROCESS_DNS_SERVERS_H

#include "proxy/process/state.h"

/* `t` is a new copy of the topology of `c`. Give each of its pools with the option `dns` the
 * servers that the pool has in `running`, or else the placeholder. `running` may be NULL. */
void dns_servers_carry_over(const struct config *c, const struct topology *running,
			    struct topology *t);
/* Call it when p->config is new, to watch the DNS names in it. */
void dns_servers_follow(struct proxy *p);
/* Run the event loop until each name has been looked up once, but no longer than `ms`. */
void dns_servers_wait(struct proxy *p, uint32_t ms);
/* Returns the name of a pool that has no servers yet, or NULL if there is no such pool. */
const char *dns_servers_missing(const struct proxy *p);
/* Add {POOL: REASON} to `texts` for each pool that does not follow DNS at present. */
void dns_servers_add_troubles(const struct proxy *p, json_t *texts);
void dns_servers_stop(struct proxy *p);

/* For a command that does not serve clients. If this pool of `c` takes its servers from DNS, look
 * them up once. The call blocks. Returns why there are no servers, or NULL. */
const char *dns_servers_look_up(struct config *c, const char *pool);

#endif
