/* replica_link.h - the coordinator's connection to one instance: it polls the instance, and sends
 * it orders.
 *
 * Two coordinators must not give orders to one instance. So a link first names its connection. It
 * then waits until this agent's leadership has been confirmed again. Last, it closes the
 * connections of all other coordinators to that instance. Only after that does the link trust the
 * instance's replies, or send it an order. A coordinator that was deposed gets no confirmation, so
 * it cannot come back.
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
	/* True if a check that began after `boot_us` (clock_boot_us()) has confirmed that this
	 * agent is the coordinator. Otherwise it starts such a check, so call it again later. */
	bool (*is_confirmed_since)(void *ctx, uint64_t boot_us);
	void *ctx;
	char token[COPY_TOKEN_SIZE]; /* differs for each time that an agent is elected */
};

struct replica_link_events {
	/* The facts in `copy` have changed. `done` is the order that has just succeeded, or
	 * STEP_NONE. The view already shows the effect of that order. */
	void (*on_news)(void *ctx, struct copy *copy, enum step_kind done);
	void *ctx;
};

struct replica_link;

struct replica_link *replica_link_new(struct io_loop *loop, const struct server_peer *peer,
				      const struct leadership *leadership, struct copy *copy,
				      const struct replica_link_events *events);
/* Poll the instance, unless a poll is in flight. */
void replica_link_ask(struct replica_link *link);
/* Send an order. The instance must answer and not be busy. It is busy from now until it has been
 * polled again. */
void replica_link_order(struct replica_link *link, enum step_kind kind,
			const struct batch *commands);
/* The last reply to ACL USERS; valid until the loop runs again. */
struct slice replica_link_users(const struct replica_link *link);
/* The last reply to ACL LIST; valid until the loop runs again. It is newer than the last order, and
 * at most some seconds old. */
struct slice replica_link_user_rules(const struct replica_link *link);
/* Sets *link to NULL; does nothing for NULL. */
void replica_link_free(struct replica_link **link);

#endif
