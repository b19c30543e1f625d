/* replica_link.h - the coordinator's connection to one instance: it polls the instance, and sends
 * it batches of commands.
 *
 * A poll, or probe, is a fixed batch of commands that reads the instance's state. Its parsed result
 * is the instance's view.
 *
 * Two coordinators must not send commands to one instance. So each new connection goes through a
 * handshake:
 * 1. The link names its connection with CLIENT SETNAME, so that a later coordinator can find it.
 * 2. The link waits until the tree has confirmed again that this agent is the coordinator.
 * 3. The link closes all other coordinators' connections to the instance.
 *
 * Until the handshake is done, the link sends no batch, and does not trust the instance's replies.
 * A former coordinator that reconnects gets no confirmation in step 2, so it can send no more
 * batches.
 *
 * Threads:   the agent's loop. Callbacks must not free the link.
 * Ownership: the link updates the fields under "Facts" in its `instance`. The peer is copied; the
 *            leadership is borrowed.
 * Errors:    the instance's `why` has the reason. The link connects again by itself.
 */
#ifndef TWINRING_AGENT_PROMOTE_REPLICA_LINK_H
#define TWINRING_AGENT_PROMOTE_REPLICA_LINK_H

#include "agent/promote/step_commands.h"
#include "common/client/server_conn.h"

struct leadership {
	/* True if a check that began after `boot_us` (clock_boot_us()) has confirmed that this
	 * agent is the coordinator. Otherwise the function starts such a check and returns false;
	 * call it again later. */
	bool (*is_confirmed_since)(void *ctx, uint64_t boot_us);
	void *ctx;
	char token[COORDINATOR_TOKEN_SIZE]; /* unique for each election of an agent */
};

struct replica_link_events {
	/* Called when the facts in `instance` have changed. `done` is the batch that has just
	 * succeeded, or STEP_NONE. The view already shows the effect of that batch. */
	void (*on_news)(void *ctx, struct instance *instance, enum step_kind done);
	void *ctx;
};

struct replica_link;

struct replica_link *replica_link_new(struct io_loop *loop, const struct server_peer *peer,
				      const struct leadership *leadership,
				      struct instance *instance,
				      const struct replica_link_events *events);
/* Poll the instance, unless a poll is in flight. */
void replica_link_ask(struct replica_link *link);
/* The connection, for questions of the caller's own, which replica_link_ask() must follow. NULL
 * during the handshake, and while a poll is in flight. */
struct server_conn *replica_link_idle_conn(const struct replica_link *link);
/* Send a batch. The instance must be answering, and its `is_busy` must be false. The link sets
 * `is_busy`, and keeps it set until the instance has been polled after the batch. */
void replica_link_send_batch(struct replica_link *link, enum step_kind kind,
			     const struct batch *commands);
/* The last reply to ACL USERS; valid until the loop runs again. */
struct slice replica_link_users(const struct replica_link *link);
/* The last reply to ACL LIST; valid until the loop runs again. ACL LIST is sent again after each
 * batch, and otherwise every few seconds. */
struct slice replica_link_user_rules(const struct replica_link *link);
/* Sets *link to NULL; does nothing for NULL. */
void replica_link_free(struct replica_link **link);

#endif
