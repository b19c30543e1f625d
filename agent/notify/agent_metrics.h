/* agent_metrics.h - the agent's metrics, and the HTTP pages that show them.
 *
 * Code adds to a counter where the event happens. Gauges are computed by `fill` when a page is
 * read.
 *
 * Threads:   the loop's.
 * Ownership: embedded in struct agent. The entry of a pool lasts until the next
 *            agent_metrics_begin().
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_NOTIFY_AGENT_METRICS_H
#define TWINRING_AGENT_NOTIFY_AGENT_METRICS_H

#include <jansson.h>

#include "common/net/http_pages.h"
#include "common/base/metric.h"

/* clang-format off */
enum agent_metric {
#define AGENT(name) AGENT_METRIC_##name,
#define POOL(name)
#define MANAGED(name)
#define METRIC(scope, name, type, help) scope(name)
#include "agent/notify/agent_metrics.def"
#undef AGENT
#undef POOL
	AGENT_METRIC_MAX
};
enum agent_pool_metric {
#define AGENT(name)
#define POOL(name) AGENT_POOL_##name,
#include "agent/notify/agent_metrics.def"
#undef POOL
#undef MANAGED
	AGENT_POOL_METRIC_MAX
};
enum agent_managed_metric {
#define POOL(name)
#define MANAGED(name) AGENT_MANAGED_##name,
#include "agent/notify/agent_metrics.def"
#undef AGENT
#undef POOL
#undef MANAGED
#undef METRIC
	AGENT_MANAGED_METRIC_MAX
};
/* clang-format on */

struct agent_pool_metrics {
	char *name;
	uint64_t m[AGENT_POOL_METRIC_MAX];
	bool is_managed; /* this agent is the coordinator, and `managed` is set */
	uint64_t managed[AGENT_MANAGED_METRIC_MAX];
};

struct agent_metrics {
	uint64_t m[AGENT_METRIC_MAX];
	struct agent_pool_metrics *pools;
	uint32_t pool_count, pool_capacity;
	json_t *copies;	     /* see agent_metrics_copies(); may be NULL */
	uint64_t started_us; /* wall clock */
	/* Set the gauges; may be NULL. */
	void (*fill)(void *ctx, struct agent_metrics *m);
	void *ctx;
	http_page_fn status;  /* /status.json, which the web page shows */
	http_page_fn history; /* /history.json, for its charts */
	http_page_fn fleet;   /* /fleet.json, for the figures of all hosts */
	void *status_ctx;     /* of these three */
};

void agent_metrics_init(struct agent_metrics *m);
void agent_metrics_fini(struct agent_metrics *m);

static inline void agent_count(struct agent_metrics *m, enum agent_metric which)
{
	metric_add(&m->m[which], 1);
}

static inline void agent_gauge(struct agent_metrics *m, enum agent_metric which, uint64_t value)
{
	metric_set(&m->m[which], value);
}

/* Count a decision of the coordinator; `what` is the name of the event. */
void agent_count_decision(struct agent_metrics *m, const char *what);

/* For `fill`: drop all pools, then add each again. */
void agent_metrics_begin(struct agent_metrics *m);
/* The entry of a pool; a new one has zeros. Borrowed until the next call. */
struct agent_pool_metrics *agent_metrics_pool(struct agent_metrics *m, const char *name);

/* For `fill`: the servers of a pool, as "servers" in replica_report.h. Takes a reference. */
void agent_metrics_copies(struct agent_metrics *m, const char *pool, json_t *servers);

/* Append all metrics in Prometheus' text format 0.0.4. Calls `fill`. */
void agent_metrics_render(struct agent_metrics *m, struct scratch *out);
/* Append the list of all metrics in Markdown, for the manual. */
void agent_metrics_document(struct scratch *out);

/* /metrics, /healthz, /readyz, /status.json: their ctx is a struct agent_metrics. */
extern const struct http_page_row agent_pages[];

#endif
