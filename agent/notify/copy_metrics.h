/* copy_metrics.h - the coordinator's metrics of servers with replicas, and of their copies.
 *
 * Threads:   the loop's.
 * Ownership: arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_NOTIFY_COPY_METRICS_H
#define TWINRING_AGENT_NOTIFY_COPY_METRICS_H

#include <jansson.h>

#include "common/base/scratch.h"

/* Append them in Prometheus' text format. `pools`: {POOL: "servers" of copies_report.h}, or NULL.
 */
void copy_metrics_render(json_t *pools, struct scratch *out);
/* Append their table in Markdown, for the manual. */
void copy_metrics_document(struct scratch *out);

#endif
