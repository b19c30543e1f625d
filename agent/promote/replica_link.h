/* replica_link.h - the coordinator's connection to one instance: it polls the instance, and sends
 * it orders.
 *
 * Two coordinators must not give orders to one instance. So a link names its connection, then waits
 * until this agent's leadership has been confirmed again, then closes the connections of all other
 * coordinators there. Only after that does it trust the instance, or send it an order. A
 * coordinator that was deposed gets no confirmation, so it cannot come back.
 *
 * Threads:   the loop's. Callbacks must not free the link.
 * Ownership: the link writes the facts of its `copy`. The peer is copied; the name and the
 *            leadership are borrowed.
 * Errors:    the instance's `why` has the reason. The link connects again by itself.
 */
#ifndef TWINRING_AGENT_PROMOTE_REPLICA_LINK_H
#define TWINRING_AGENT_PROMOTE_REPLICA_LINK_H

#include "agent/promote/orders.h"
#include "common/client/server_conn.h"

struct leadership {
	/* True if this agent has been confirmed as the coordinator by a question that it sent after
	 * this time of clock_boot_us(). With false it asks, so call again. */
	bool (*is_confirmed_since)(void *ctx, uint64_t boot_us);
	void *ctx;
	char token[COPY_TOKEN_SIZE]; /* differs for each time that an agent is elected */
};

struct replica_link_events {
	/* The facts have changed. `done`: this order was carried out, and the view is from after
	 * it; else STEP_NONE. */
	void (*on_news)(void *ctx, struct copy *copy, enum step_kind done);
	void *ctx;
};

struct replica_link;

struct replica_link *replica_link_new(struct io_loop *loop, const struct server_peer *peer,
				      const struct leadership *leadership, struct copy *copy,
				      const struct replica_link_events *events);
/* Get a new view, unless a request is in flight. */
void replica_link_ask(struct replica_link *link);
/* The instance answers and is not busy. It is busy from now until it has a new view. */
void replica_link_order(struct replica_link *link, enum step_kind kind,
			const struct batch *commands);
/* The last reply to ACL USERS; valid until the loop runs again. */
struct slice replica_link_users(const struct replica_link *link);
/* The same for ACL LIST. It is from after the last order, and at most some seconds old. */
struct slice replica_link_user_rules(const struct replica_link *link);
/* Sets *link to NULL; does nothing for NULL. */
void replica_link_free(struct replica_link **link);

#endif
