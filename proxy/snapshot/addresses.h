/* addresses.h - keeps the addresses of the servers' DNS names up to date.
 *
 * A *snapshot* is one version of the configuration, as the workers use it. To *watch* a server
 * means to look up its name periodically.
 *
 * Threads:   main only. Workers find the addresses in their snapshots, and through host_name.h.
 * Ownership: borrows the loop and `ctx` until addresses_free().
 * Errors:    a name that does not resolve has an address of length 0.
 */
#ifndef TWINRING_PROXY_SNAPSHOT_ADDRESSES_H
#define TWINRING_PROXY_SNAPSHOT_ADDRESSES_H

#include "common/model/pool/server_set.h"
#include "common/net/resolver.h"
#include "proxy/core/server_pool.h"

struct addresses;

struct addresses_events {
	/* Called soon after addresses change, once for a burst of changes. */
	void (*on_change)(void *ctx);
	void (*on_lookup)(void *ctx); /* called when lookups that workers wait for have finished */
	void *ctx;
};

/* Names are looked up again every `refresh_ms`. A worker can also request a lookup, by sending
 * MAIN_LOOKUP to the main thread's mailbox `main`. */
struct addresses *addresses_new(struct io_loop *l, struct mailbox *main, uint32_t refresh_ms,
				const struct addresses_events *events);
/* Watch all servers of `t`. A server that is not in `t` stays watched for as long as a snapshot has
 * it. `before` is the `t` of the previous call, or NULL for the first call. */
void addresses_want(struct addresses *a, const struct topology *t, const struct topology *before);
/* addresses_hold() watches `servers` in addition to those of the topology. A server stays watched
 * until each addresses_hold() for it has been undone by an addresses_release(). */
void addresses_hold(struct addresses *a, struct server_set servers);
void addresses_release(struct addresses *a, struct server_set servers);
/* Stop watching the names that are no longer needed. Call it when a snapshot has been freed. */
void addresses_prune(struct addresses *a);
/* Sets the address of `server` to that of `endpoint`. Implements snapshot_input.resolve. */
void addresses_resolve(const struct addresses *a, const struct endpoint *endpoint,
		       struct pool_server *server);
/* True if a server of the pool has got another address since `since_us`. Implements
 * snapshot_input.has_moved. */
bool addresses_have_moved(const struct addresses *a, const struct server_pool *pool,
			  uint64_t since_us);
/* A name is *overdue* if its lookups have been failing for too long. The limit is `refresh_ms`,
 * clamped to between 1 s and 30 s. If the endpoint's name is overdue, this returns the resolver's
 * last answer for it. Otherwise it returns NULL. */
const struct resolver_answer *addresses_overdue(const struct addresses *a,
						const struct endpoint *endpoint);
bool addresses_any_overdue(const struct addresses *a);
/* Handles a worker's MAIN_LOOKUP. */
void addresses_on_request(struct addresses *a, uint32_t id);
/* Run the loop until every name is known, but not longer than `ms`. */
void addresses_wait(struct addresses *a, uint32_t ms);
/* Sets *a to NULL; NULL is a no-op. */
void addresses_free(struct addresses **a);

#endif
