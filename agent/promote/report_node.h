/* report_node.h - writes pools/P/copies, as replica_report.h describes it.
 *
 * Threads:   the loop's.
 * Ownership: the store is borrowed; reports are copied. Free the node after the store.
 * Errors:    a write that fails is tried again.
 */
#ifndef TWINRING_AGENT_PROMOTE_REPORT_NODE_H
#define TWINRING_AGENT_PROMOTE_REPORT_NODE_H

#include "agent/store/store.h"
#include "common/model/pool/replica_report.h"

struct report_node;

struct report_node *report_node_new(struct io_loop *loop, struct store *store, const char *pool);
/* Write nothing until this server has a report. The previous coordinator's complete report is
 * better than a partial one. */
void report_node_expect(struct report_node *n, const char *server);
/* `report` NULL: leave the server out. */
void report_node_set(struct report_node *n, const char *server,
		     const struct replica_set_report *report);
/* The member "servers" as it is known now: a new reference. */
json_t *report_node_servers(const struct report_node *n);
/* Write from now on. */
void report_node_start(struct report_node *n);
/* Write no more, and forget all reports. */
void report_node_stop(struct report_node *n);
/* Sets *n to NULL; does nothing for NULL. */
void report_node_free(struct report_node **n);

#endif
