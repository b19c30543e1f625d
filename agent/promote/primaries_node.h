/* primaries_node.h - the coordinator's exclusive write access to pools/P/primaries, the node with
 * the records of a pool's servers.
 *
 * A coordinator first "takes" the node: it reads the node, has its own leadership confirmed, and
 * writes the node back with its own token. Any write that the previous coordinator had prepared
 * then fails. After that it writes by compare-and-set, one write at a time. Each write carries all
 * changes since the last one.
 *
 * If a write fails, or another writer appears, the coordinator has lost the node, and takes it
 * again. Each write raises the node's serial. A serial that is lower than one this agent has seen
 * means that the tree was restored from a backup. All records then become unverified
 * (`is_doubted`).
 *
 * Threads:   the loop's. Callbacks never come from within a call.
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
	/* All changes so far are in the tree. */
	void (*on_written)(void *ctx);
	/* The node is lost, so decisions based on its records are no longer valid. Also called when
	 * primaries_node_problem() changes. */
	void (*on_lost)(void *ctx);
	void *ctx;
};

struct primaries_node_home {
	struct io_loop *loop;
	struct store *store;
	const struct leadership *leadership;
	const struct serial_memory *serials;
	const char *cluster; /* the fleet's id (lineage); the text may change */
};

struct primaries_node;

struct primaries_node *primaries_node_new(const struct primaries_node_home *home, const char *pool,
					  const struct primaries_node_events *events);
/* Take the node, unless that is done or under way. */
void primaries_node_open(struct primaries_node *l);
/* Release the node, and drop changes that are not written. No callback follows. */
void primaries_node_close(struct primaries_node *l);
/* The node has changed, perhaps by our own write. */
void primaries_node_check(struct primaries_node *l);
/* The records as written to the tree. NULL: the node is not taken. */
const struct primaries *primaries_node_records(const struct primaries_node *l);
/* Change the record of `server`; NULL deletes it. The node must be taken. */
void primaries_node_change(struct primaries_node *l, const char *server,
			   const struct primary_record *record);
/* True while a change is not in the tree yet. */
bool primaries_node_is_writing(const struct primaries_node *l);
/* Why the node cannot be taken. NULL: there is no problem. */
const char *primaries_node_problem(const struct primaries_node *l);
/* Sets *l to NULL; does nothing for NULL. */
void primaries_node_free(struct primaries_node **primaries_node);

#endif
