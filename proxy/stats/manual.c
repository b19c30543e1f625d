#include "proxy/stats/manual.h"

#include "proxy/stats/prometheus.h"
#include "proxy/stats/user_stats.h"

/* The documentation of every metric, from the tables that make them. */

static void doc_rows(struct scratch *out, const char *title, const char *scope,
		     const struct metric_info *rows, uint32_t count)
{
	scratch_printf(out, "\n## %s\n\n| name | meaning |\n|---|---|\n", title);
	for (uint32_t i = 0; i < count; i++) {
		scratch_puts(out, SLICE("| `"));
		prom_row_name(out, scope, &rows[i]);
		scratch_printf(out, "` | %s |\n", rows[i].help);
	}
}

void stats_render_doc(struct scratch *out)
{
	scratch_puts(
	    out,
	    SLICE("# Metrics\n\n"
		  "The proxy serves its metrics to Prometheus at `/metrics`, and as JSON on "
		  "the `stats` port. `/metrics/brief` omits most per-server series. As in "
		  "twemproxy, the JSON has an object for each pool, which contains an object "
		  "for each server. Names that end in `_total` are counters, and the others are "
		  "gauges, unless they are called histograms.\n\n"
		  "The JSON, and the rest of this manual, omit `_total` and the prefix "
		  "`twinring_pool_` or `twinring_server_`, as in `pops_lost`. Names for workers "
		  "begin with `worker_`. A server's `server_eof`, `server_err`, "
		  "`server_timedout`, `server_connections` and `server_ejected_at` are spelled as "
		  "in twemproxy.\n\n"
		  "A *worker* is a thread of the proxy. The *topology* is the proxy's set of "
		  "pools and routes. With [racks](racks.md), each pool is one rack. "
		  "The [glossary](glossary.md) explains the other terms.\n"));
	scratch_puts(
	    out, SLICE("\n"
		       "The JSON's top level describes the process. These JSON fields are not in "
		       "the tables:\n\n"
		       "- `latency_p50_us`, `latency_p99_us`, `latency_p999_us`, `latency_sum_us` "
		       "and `latency_count` cover the time since startup, per pool and server.\n"
		       "- `recent_p50_us` and `recent_p99_us` cover the last minute. Without "
		       "recent replies, they are 0.\n"
		       "- `cmd_NAME` counts each command that was used.\n"
		       "- `local_cache_limit_bytes` is the size of a pool's `local_cache`.\n"));
	doc_rows(out, "Per pool (label `pool`)", "pool", stats_pool_metrics, POOL_METRIC_MAX);
	doc_rows(out, "Per server (labels `pool`, `server`)", "server", stats_server_metrics,
		 SERVER_METRIC_MAX);
	doc_rows(out, "Per worker (label `worker`; the JSON has the sums)", "worker",
		 stats_worker_metrics, WORKER_METRIC_MAX);
	scratch_puts(out, SLICE("\n## Prometheus only\n\n"
				"| name | labels | meaning |\n|---|---|---|\n"));
	for (uint32_t i = 0; i < prom_family_count; i++) {
		const struct prom_family *f = &prom_families[i];
		scratch_printf(out, "| `%s` | %s | %s%s |\n", f->name, f->labels,
			       strcmp(f->type, "histogram") == 0 ? "histogram: " : "", f->help);
	}
	for (uint32_t i = 0; i < USER_METRIC_MAX; i++) {
		scratch_puts(out, SLICE("| `"));
		prom_row_name(out, "user", &stats_user_metrics[i]);
		scratch_printf(out, "` | pool, user | %s |\n", stats_user_metrics[i].help);
	}
}

static void describe_rows(struct scratch *out, const char *title, const struct metric_info *rows,
			  uint32_t count)
{
	scratch_printf(out, "%s stats:\n", title);
	for (uint32_t i = 0; i < count; i++)
		scratch_printf(out, "  %-21s \"%s\"\n", rows[i].name, rows[i].help);
	scratch_puts(out, SLICE("\n"));
}

void stats_render_description(struct scratch *out)
{
	describe_rows(out, "pool", stats_pool_metrics, POOL_METRIC_MAX);
	describe_rows(out, "server", stats_server_metrics, SERVER_METRIC_MAX);
	describe_rows(out, "worker", stats_worker_metrics, WORKER_METRIC_MAX);
}
