#include "agent/notify/agent_metrics.h"

#include <stdlib.h>

#include "agent/config/agent_config.h"
#include "agent/config/agent_events.h"
#include "agent/notify/replica_metrics.h"
#include "common/base/clock.h"
#include "common/base/daemon.h"
#include "common/base/memory.h"
#include "common/net/http_pages.h"
#include "common/net/tls.h"

/* clang-format off */
#define COUNTER METRIC_COUNTER
#define GAUGE METRIC_GAUGE
#define FRACTION METRIC_FRACTION
static const struct metric_info agent_rows[AGENT_METRIC_MAX] = {
#define AGENT(row) row
#define POOL(row)
#define MANAGED(row)
#define ROW(name, type, help) { name, type, help },
#define METRIC(scope, name, type, help) scope(ROW(#name, type, help))
#include "agent/notify/agent_metrics.def"
#undef AGENT
#undef POOL
};
static const struct metric_info pool_rows[AGENT_POOL_METRIC_MAX] = {
#define AGENT(row)
#define POOL(row) row
#include "agent/notify/agent_metrics.def"
#undef POOL
#undef MANAGED
};
static const struct metric_info managed_rows[AGENT_MANAGED_METRIC_MAX] = {
#define POOL(row)
#define MANAGED(row) row
#include "agent/notify/agent_metrics.def"
#undef AGENT
#undef POOL
#undef MANAGED
#undef METRIC
#undef ROW
};
/* clang-format on */

/* --- pools --------------------------------------------------------------------------------- */

void agent_metrics_copies(struct agent_metrics *m, const char *pool, json_t *servers)
{
	if (json_object_size(servers) == 0) return;
	if (!m->copies) m->copies = json_object();
	json_object_set(m->copies, pool, servers);
}

void agent_metrics_begin(struct agent_metrics *m)
{
	json_decref(m->copies);
	m->copies = NULL;
	for (uint32_t i = 0; i < m->pool_count; i++) free(m->pools[i].name);
	m->pool_count = 0;
}

struct agent_pool_metrics *agent_metrics_pool(struct agent_metrics *m, const char *name)
{
	for (uint32_t i = 0; i < m->pool_count; i++)
		if (strcmp(m->pools[i].name, name) == 0) return &m->pools[i];
	if (m->pool_count == m->pool_capacity) {
		m->pool_capacity = m->pool_capacity ? 2 * m->pool_capacity : 16;
		m->pools = xreallocarray(m->pools, m->pool_capacity, sizeof(*m->pools));
	}
	struct agent_pool_metrics *p = &m->pools[m->pool_count++];
	*p = (struct agent_pool_metrics){ .name = xstrdup(name) };
	return p;
}

static const struct {
	enum agent_event event;
	enum agent_metric metric;
} decisions[] = {
	{ AGENT_EVENT_APPLIED, AGENT_METRIC_specs_applied },
	{ AGENT_EVENT_REFUSED, AGENT_METRIC_specs_refused },
	{ AGENT_EVENT_EJECTED, AGENT_METRIC_ejections },
	{ AGENT_EVENT_RETURNED, AGENT_METRIC_returns },
	{ AGENT_EVENT_QUARANTINED, AGENT_METRIC_quarantines },
	{ AGENT_EVENT_PANIC_BEGUN, AGENT_METRIC_panics },
	{ AGENT_EVENT_BLIND_BEGUN, AGENT_METRIC_blind },
	{ AGENT_EVENT_DEREGISTERED, AGENT_METRIC_deregistrations },
	{ AGENT_EVENT_PROMOTED, AGENT_METRIC_promotions },
};

void agent_count_decision(struct agent_metrics *m, const char *what)
{
	for (size_t i = 0; i < sizeof(decisions) / sizeof(decisions[0]); i++)
		if (strcmp(what, agent_event_name(decisions[i].event)) == 0)
			agent_count(m, decisions[i].metric);
}

void agent_metrics_init(struct agent_metrics *m)
{
	*m = (struct agent_metrics){ .started_us = clock_wall_us() };
}

void agent_metrics_fini(struct agent_metrics *m)
{
	agent_metrics_begin(m);
	free(m->pools);
	m->pools = NULL;
	m->pool_capacity = 0;
}

/* --- Prometheus ---------------------------------------------------------------------------- */

static const char *row_type(const struct metric_info *row)
{
	return row->type == METRIC_COUNTER ? "counter" : "gauge";
}

/* "twinring_agent_reads_total", "twinring_agent_pool_ejected"; ends in NUL. */
static void row_name(struct scratch *out, const char *prefix, const struct metric_info *row)
{
	scratch_clear(out);
	scratch_printf(out, "%s%s%s", prefix, row->name,
		       row->type == METRIC_COUNTER ? "_total" : "");
	scratch_put(out, "", 1);
}

#define AGENT_PREFIX "twinring_agent_"
#define POOL_PREFIX  "twinring_agent_pool_"
#define TLS_EXPIRY   AGENT_PREFIX "tls_certificate_expiry_timestamp_seconds"

static void render_value(const struct metric_info *row, uint64_t value, struct scratch *out)
{
	if (row->type == METRIC_FRACTION) prom_seconds(out, value);
	else prom_value(out, value);
}

/* A row of a table per pool. `managed`: it is one of those that only the coordinator has. */
static void render_pools(const struct agent_metrics *m, const struct metric_info *row,
			 uint32_t index, bool managed, struct scratch *name, struct scratch *out)
{
	bool begun = false;
	row_name(name, POOL_PREFIX, row);
	for (uint32_t i = 0; i < m->pool_count; i++) {
		const struct agent_pool_metrics *p = &m->pools[i];
		if (managed && !p->is_managed) continue;
		if (!begun) prom_head(out, name->p, row_type(row), row->help);
		begun = true;
		prom_series(out, name->p, "", "pool", p->name, NULL);
		render_value(row, managed ? p->managed[index] : p->m[index], out);
	}
}

static void render_rows(const struct agent_metrics *m, struct scratch *name, struct scratch *out)
{
	for (uint32_t i = 0; i < AGENT_METRIC_MAX; i++) {
		row_name(name, AGENT_PREFIX, &agent_rows[i]);
		prom_head(out, name->p, row_type(&agent_rows[i]), agent_rows[i].help);
		prom_series(out, name->p, "", NULL);
		render_value(&agent_rows[i], metric_get(&m->m[i]), out);
	}
	for (uint32_t i = 0; i < AGENT_POOL_METRIC_MAX; i++)
		render_pools(m, &pool_rows[i], i, false, name, out);
	for (uint32_t i = 0; i < AGENT_MANAGED_METRIC_MAX; i++)
		render_pools(m, &managed_rows[i], i, true, name, out);
}

/* What Prometheus calls the same in every program. */
static const struct {
	const char *name, *type, *help;
	size_t field; /* of struct usage */
	bool seconds; /* it is microseconds */
} process_rows[] = {
	{ "process_cpu_seconds_total", "counter", "user and system time",
	  offsetof(struct usage, cpu_us), true },
	{ "process_resident_memory_bytes", "gauge", "memory in RAM",
	  offsetof(struct usage, resident_bytes), false },
	{ "process_virtual_memory_bytes", "gauge", "address space",
	  offsetof(struct usage, virtual_bytes), false },
	{ "process_open_fds", "gauge", "open file descriptors", offsetof(struct usage, open_fds),
	  false },
	{ "process_max_fds", "gauge", "limit of file descriptors", offsetof(struct usage, max_fds),
	  false },
};
enum { PROCESS_ROWS = sizeof(process_rows) / sizeof(process_rows[0]) };

static void render_process(const struct agent_metrics *m, struct scratch *out)
{
	struct usage u;
	usage_read(&u);
	prom_head(out, AGENT_PREFIX "build_info", "gauge", "always 1");
	prom_series(out, AGENT_PREFIX "build_info", "", "version", TWINRING_VERSION, NULL);
	prom_value(out, 1);
	prom_head(out, "process_start_time_seconds", "gauge", "unix time");
	prom_series(out, "process_start_time_seconds", "", NULL);
	prom_seconds(out, m->started_us);
	prom_head(out, TLS_EXPIRY, "gauge", TLS_EXPIRY_HELP);
	tls_put_expiry(TLS_EXPIRY, out);
	for (int i = 0; i < PROCESS_ROWS; i++) {
		uint64_t v =
		    *(const uint64_t *)(const void *)((const char *)&u + process_rows[i].field);
		prom_head(out, process_rows[i].name, process_rows[i].type, process_rows[i].help);
		prom_series(out, process_rows[i].name, "", NULL);
		if (process_rows[i].seconds) prom_seconds(out, v);
		else prom_value(out, v);
	}
}

static void metrics_fill(struct agent_metrics *m)
{
	if (m->fill) m->fill(m->ctx, m);
}

void agent_metrics_render(struct agent_metrics *m, struct scratch *out)
{
	struct scratch name = { 0 };
	metrics_fill(m);
	render_rows(m, &name, out);
	replica_metrics_render(m->copies, out);
	render_process(m, out);
	scratch_fini(&name);
}

/* --- the manual ---------------------------------------------------------------------------- */

static void document_rows(struct scratch *out, const char *title, const char *prefix,
			  const struct metric_info *rows, uint32_t count)
{
	struct scratch name = { 0 };
	scratch_printf(out, "\n## %s\n\n| name | meaning |\n|---|---|\n", title);
	for (uint32_t i = 0; i < count; i++) {
		row_name(&name, prefix, &rows[i]);
		scratch_printf(out, "| `%s` | %s |\n", name.p, rows[i].help);
	}
	scratch_fini(&name);
}

void agent_metrics_document(struct scratch *out)
{
	scratch_puts(out, SLICE("# Metrics of the agent\n\n"
				"The agent serves these metrics to Prometheus at `/metrics`. Names "
				"that end in `_total` are counters, and the others are gauges. A "
				"*topology* is the set of pools and routes that the agent sends to "
				"its proxies. The [glossary](glossary.md) explains the other "
				"terms.\n"));
	document_rows(out, "The agent", AGENT_PREFIX, agent_rows, AGENT_METRIC_MAX);
	document_rows(out, "Per pool (label `pool`)", POOL_PREFIX, pool_rows,
		      AGENT_POOL_METRIC_MAX);
	document_rows(out, "Per pool (label `pool`), only from the coordinator", POOL_PREFIX,
		      managed_rows, AGENT_MANAGED_METRIC_MAX);
	replica_metrics_document(out);
	scratch_puts(out, SLICE("\n## The process\n\n| name | meaning |\n|---|---|\n"
				"| `" AGENT_PREFIX "build_info` | always 1; label `version` "
				"|\n| `process_start_time_seconds` | unix time |\n"
				"| `" TLS_EXPIRY "` | " TLS_EXPIRY_HELP ". Label: `file` |\n"));
	for (int i = 0; i < PROCESS_ROWS; i++)
		scratch_printf(out, "| `%s` | %s |\n", process_rows[i].name, process_rows[i].help);
}

/* --- pages --------------------------------------------------------------------------------- */

static void page_metrics(void *ctx, struct http_page *page)
{
	page->type = HTTP_PROMETHEUS;
	agent_metrics_render(ctx, &page->body);
}

/* Alive: the loop answers. */
static void page_healthz(void *ctx, struct http_page *page)
{
	(void)ctx;
	scratch_puts(&page->body, SLICE("ok\n"));
}

/* Ready: proxies of this host get a topology. The store may be away all the same. */
static void page_readyz(void *ctx, struct http_page *page)
{
	struct agent_metrics *m = ctx;
	metrics_fill(m);
	if (!m->m[AGENT_METRIC_ready]) http_page_unavailable(page, SLICE("no topology yet\n"));
	else if (!m->m[AGENT_METRIC_store_connected])
		scratch_puts(&page->body, SLICE("ready, without the store\n"));
	else scratch_puts(&page->body, SLICE("ready\n"));
}

static void page_status(void *ctx, struct http_page *page)
{
	const struct agent_metrics *m = ctx;
	m->status(m->status_ctx, page);
}

static void page_fleet(void *ctx, struct http_page *page)
{
	const struct agent_metrics *m = ctx;
	m->fleet(m->status_ctx, page);
}

static void page_history(void *ctx, struct http_page *page)
{
	const struct agent_metrics *m = ctx;
	m->history(m->status_ctx, page);
}

const struct http_page_row agent_pages[] = {
	{ "/metrics", page_metrics, HTTP_FOR_ALL },
	{ "/healthz", page_healthz, HTTP_FOR_ALL },
	{ "/readyz", page_readyz, HTTP_FOR_ALL },
	{ "/status.json", page_status, HTTP_FOR_OUR_PAGE },
	{ "/history.json", page_history, HTTP_FOR_OUR_PAGE },
	{ "/fleet.json", page_fleet, HTTP_FOR_OUR_PAGE },
	{ 0 },
};
