/* primaries_node.h - the coordinator's exclusive write access to pools/P/primaries.
 *
 * A coordinator first takes the node: it reads it, has its leadership confirmed, and writes it back
 * with its own token. A write that its predecessor had prepared then fails. From there on it writes
 * by compare-and-set, one write at a time, with all the changes that have come up meanwhile.
 *
 * If a write fails, or another writer appears, the coordinator has lost the node, and takes it
 * again. If the serial is lower than one that this agent has seen, the tree comes from a backup,
 * and all records become unverified ("doubted").
 *
 * Threads:   the loop's. Callbacks never come from within a call.
 * Ownership: the store, the leadership and the memory are borrowed. Call primaries_node_free()
 *            after the store is freed.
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
	/* Decisions based on the records are no longer valid. Also called when the problem
	 * changes. */
	void (*on_lost)(void *ctx);
	void *ctx;
};

struct primaries_node_home {
	struct io_loop *loop;
	struct store *store;
	const struct leadership *leadership;
	const struct serial_memory *serials;
	const char *cluster; /* the lineage; its text may change */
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
/* What is in the tree; NULL: the node is not taken. */
const struct primaries *primaries_node_records(const struct primaries_node *l);
/* Change the record of `server`; NULL deletes it. The node is taken. */
void primaries_node_change(struct primaries_node *l, const char *server,
			   const struct primary_record *record);
/* True while a change is not in the tree yet. */
bool primaries_node_is_writing(const struct primaries_node *l);
/* NULL: there is none. */
const char *primaries_node_problem(const struct primaries_node *l);
/* Sets *l to NULL; does nothing for NULL. */
void primaries_node_free(struct primaries_node **primaries_node);

#endif
