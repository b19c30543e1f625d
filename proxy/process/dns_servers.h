/* dns_servers.h - looks up the servers of a pool in DNS, if the pool is defined in the proxy's own
 * configuration file and has the option `dns`.
 *
 * When the DNS answer changes, the pool's ring changes at once. No data is moved, so a key that is
 * assigned to another server becomes a miss. Until DNS first answers, a pool has one unreachable
 * placeholder server, because the code that handles requests cannot deal with an empty pool.
 *
 * A topology is the set of all pools with their servers. Once an agent has sent a topology, the
 * pools of the file are not used, and this module has no effect.
 *
 * Threads:   main only.
 * Ownership: struct proxy owns its `struct dns_servers`.
 * Errors:    the pool keeps its servers; the log and dns_servers_add_troubles() say why.
 */
#ifndef TWINRING_PROXY_PROCESS_DNS_SERVERS_H
#define TWINRING_PROXY_PROCESS_DNS_SERVERS_H

#include "proxy/process/state.h"

/* Call it when the configuration `c` has been loaded or reloaded. `t` is a copy of c->topology, in
 * which the pools with the option `dns` have no servers yet. Each of these pools gets the servers
 * that it has in `running`, the topology in use so far. If `running` is NULL or does not have the
 * pool, the pool gets the placeholder. */
void dns_servers_carry_over(const struct config *c, const struct topology *running,
			    struct topology *t);
/* Watch the DNS names in p->config. Call it whenever that configuration is replaced. */
void dns_servers_follow(struct proxy *p);
/* Run the event loop until each name has been looked up once, but no longer than `ms`. */
void dns_servers_wait(struct proxy *p, uint32_t ms);
/* Returns the name of a pool that has no servers yet, or NULL if there is no such pool. */
const char *dns_servers_missing(const struct proxy *p);
/* Add {POOL: REASON} to `texts` for each pool whose servers cannot be updated from DNS at
 * present. */
void dns_servers_add_troubles(const struct proxy *p, json_t *texts);
void dns_servers_stop(struct proxy *p);

/* For a command-line action that does not serve clients. If the pool `pool` of `c` takes its
 * servers from DNS, look them up once. The call blocks. Returns the reason if no servers were
 * found, else NULL. */
const char *dns_servers_look_up(struct config *c, const char *pool);

#endif
