/* primaries_node.h - gives the coordinator exclusive write access to the node pools/P/primaries.
 * That node has a record for each server with replicas. The record names the server's primary, and
 * the replicas that follow that primary.
 *
 * A coordinator first "takes" the node. To do so, it reads the node, confirms that it is still the
 * elected coordinator, and writes the node back with a token that identifies its own election. That
 * write changes the node's version. So if the previous coordinator still sends a write, that write
 * fails. From then on the coordinator writes by compare-and-set, one write at a time. Each write
 * carries all changes since the previous write.
 *
 * If a write fails, or another writer appears, the coordinator has "lost" the node, and must take
 * it again.
 *
 * The node has a serial number, which each write increments. If this agent has seen a higher serial
 * than the node now has, the tree was restored from a backup. The records may then name outdated
 * primaries, so all of them are marked as unverified (`is_doubted`).
 *
 * Threads:   the event loop's thread. Callbacks never come from within a call.
 * Ownership: the store, the leadership and the serial memory are borrowed. Call
 *            primaries_node_free() after the store is freed.
 * Errors:    primaries_node_problem() says why the node cannot be taken.
 */
#ifndef TWINRING_AGENT_PROMOTE_PRIMARIES_NODE_H
#define TWINRING_AGENT_PROMOTE_PRIMARIES_NODE_H

#include "agent/promote/replica_link.h"
#include "agent/promote/serial_memory.h"

struct primaries_node_events {
	void (*on_taken)(void *ctx);
	/* Called when all changes made so far are in the tree. */
	void (*on_written)(void *ctx);
	/* Called when the node is lost. Decisions that were based on its records are no longer
	 * valid. Also called when primaries_node_problem() changes. */
	void (*on_lost)(void *ctx);
	void *ctx;
};

struct primaries_node_home {
	struct io_loop *loop;
	struct store *store;
	const struct leadership *leadership;
	const struct serial_memory *serials;
	/* the fleet's id (lineage); the caller may change this string in place later */
	const char *cluster;
};

struct primaries_node;

struct primaries_node *primaries_node_new(const struct primaries_node_home *home, const char *pool,
					  const struct primaries_node_events *events);
/* Take the node, unless it is already taken or being taken. */
void primaries_node_open(struct primaries_node *l);
/* Release the node, and drop changes that are not written. No callback follows. */
void primaries_node_close(struct primaries_node *l);
/* Check whether somebody else has written the node. Call this when the node has changed. */
void primaries_node_check(struct primaries_node *l);
/* Returns the records as they were last written to the tree, or NULL if the node is not taken. */
const struct primaries *primaries_node_records(const struct primaries_node *l);
/* Set the record of `server`, or delete it if `record` is NULL. The node must be taken. */
void primaries_node_change(struct primaries_node *l, const char *server,
			   const struct primary_record *record);
/* True while a change is not in the tree yet. */
bool primaries_node_is_writing(const struct primaries_node *l);
/* Returns why the node cannot be taken, or NULL if there is no problem. */
const char *primaries_node_problem(const struct primaries_node *l);
/* Sets *l to NULL; does nothing for NULL. */
void primaries_node_free(struct primaries_node **primaries_node);

#endif
