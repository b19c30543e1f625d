/* replica_metrics.h - the coordinator's metrics of servers with replicas, and of their instances.
 *
 * Threads:   the loop's.
 * Ownership: arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_NOTIFY_REPLICA_METRICS_H
#define TWINRING_AGENT_NOTIFY_REPLICA_METRICS_H

#include <jansson.h>

#include "common/base/scratch.h"

/* Append them in Prometheus' text format. `pools`: {POOL: "servers" of replica_report.h}, or NULL.
 */
void replica_metrics_render(json_t *pools, struct scratch *out);
/* Append their table in Markdown, for the manual. */
void replica_metrics_document(struct scratch *out);

#endif
