/* report_node.h - writes the node pools/P/copies, in which operators read the status of each server
 * with replicas. replica_report.h describes the node's format.
 *
 * Threads:   the event loop's thread.
 * Ownership: reports are copied. The store (the connection to the tree) is borrowed. Free the store
 *            before the struct report_node, because freeing the store runs the callback of a write
 *            in flight.
 * Errors:    a write that fails is tried again.
 */
#ifndef TWINRING_AGENT_PROMOTE_REPORT_NODE_H
#define TWINRING_AGENT_PROMOTE_REPORT_NODE_H

#include "agent/store/store.h"
#include "common/model/pool/replica_report.h"

struct report_node;

struct report_node *report_node_new(struct io_loop *loop, struct store *store, const char *pool);
/* Delay all writes of the node until report_node_set() has been called for this server. Until then
 * the node keeps the previous coordinator's reports. Those old reports are better than a node in
 * which this server is missing. */
void report_node_expect(struct report_node *n, const char *server);
/* Set the server's report. If `report` is NULL, leave the server out of the node. */
void report_node_set(struct report_node *n, const char *server,
		     const struct replica_set_report *report);
/* Returns a new reference to {SERVER: REPORT}, for the servers that have a report now. */
json_t *report_node_servers(const struct report_node *n);
/* Start writing the node. */
void report_node_start(struct report_node *n);
/* Stop writing the node, and forget all reports. */
void report_node_stop(struct report_node *n);
/* Sets *n to NULL; does nothing for NULL. */
void report_node_free(struct report_node **n);

#endif
